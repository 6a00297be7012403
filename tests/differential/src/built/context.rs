//! Bases, patches, labels and annotations are read and never written.

use model::IssueKind;
use serde_json::{Value, json};

use super::Row;
use super::case::{Case, Promise, Supplier};
use super::draft::{Draft, Put, ROOT};
use super::images::{Subject, containers, tag};
use super::replicas::name_of;
use crate::rng::Rng;
use crate::rows::objects::{Kind, container, object, sentence, word};
use crate::rows::tweak::{Tweak, some};

const IN_DOCUMENT: Promise = Promise::Lands(Supplier::Document);

pub fn rows() -> Vec<Row> {
    vec![
        Row::new(
            "ED-2 built",
            "any change of an object of a build goes to its document",
            document,
        ),
        Row::new(
            "ED-2 nested",
            "and through kustomizations below each other",
            nested,
        ),
        Row::new(
            "RO-1, RO-2",
            "a field of a base is refused, and the base keeps its bytes",
            ro_2,
        ),
        Row::new("RO-3", "a field of a patch is refused", ro_3_patched),
        Row::new(
            "RO-3 other",
            "another field of a patched object is edited",
            ro_3_other,
        ),
        Row::new(
            "RO-3 image",
            "an image of a patched object reaches its entry",
            ro_3_image,
        ),
        Row::new(
            "RO-4",
            "a label or annotation of a kustomization is refused",
            ro_4,
        ),
        Row::new(
            "RO-4 other",
            "another field of a labelled object is edited",
            ro_4_other,
        ),
        Row::new(
            "RO-5",
            "what a patch adds is not copied into the document",
            ro_5,
        ),
        Row::new(
            "RO-6, OV-1",
            "what is built as it is live is not written",
            ro_6,
        ),
        Row::new(
            "RV-8",
            "one refused object does not hold the others up",
            rv_8,
        ),
    ]
}

/// Adds a few random documents.
fn documents(draft: &mut Draft<'_>) -> Vec<(Kind, Put)> {
    let count = draft.many();
    (0..count)
        .map(|_| {
            let kind = Kind::draw(draft.rng);
            let value = draft.object(kind);
            (kind, draft.put(value))
        })
        .collect()
}

fn change(case: &mut Case, kind: Kind, put: &Put, promise: Promise, rng: &mut Rng) -> Option<()> {
    case.touches(&put.path);
    let was = case.built(kind, &name_of(&put.value));
    let is = some(&was, rng)?;
    case.becomes(&was, is, promise, rng);
    Some(())
}

fn document(rng: &mut Rng) -> Option<Case> {
    let mut draft = Draft::new(rng);
    draft.bystanders();
    let puts = documents(&mut draft);
    let mut case = draft.finish()?;
    for (kind, put) in puts {
        change(&mut case, kind, &put, IN_DOCUMENT, rng)?;
    }
    Some(case)
}

fn nested(rng: &mut Rng) -> Option<Case> {
    let mut draft = Draft::bare(rng);
    draft.gives_namespace = true;
    let giver = draft.rng.one(&[ROOT, "live/a", "live/a/b"]);
    draft.set(giver, "namespace", "team-a".into());
    draft.list(ROOT, draft_entry(giver));
    draft.set("live/a", "resources", json!(["b/"]));
    draft.set("live/a/b", "resources", json!([]));
    draft.home = "live/a/b".to_owned();
    draft.bystanders();
    let puts = documents(&mut draft);
    let mut case = draft.finish()?;
    for (kind, put) in puts {
        change(&mut case, kind, &put, IN_DOCUMENT, rng)?;
    }
    Some(case)
}

/// A folder is listed with a slash at its end or without.
fn draft_entry(giver: &str) -> &'static str {
    match giver {
        ROOT => "a",
        _ => "./a/",
    }
}

fn ro_2(rng: &mut Rng) -> Option<Case> {
    let mut draft = Draft::overlay(rng);
    draft.surroundings();
    let puts = documents(&mut draft);
    let mut case = draft.finish()?;
    for (kind, put) in puts {
        let was = case.built(kind, &name_of(&put.value));
        let tweak = rng.one(&[
            Tweak::Label,
            Tweak::Annotate,
            Tweak::DataValue,
            Tweak::DataAdd,
            Tweak::Variable,
            Tweak::ItemAdd,
            Tweak::Scalar,
        ]);
        if let Some(is) = tweak.apply(&was, rng) {
            let refused = Promise::Refused(None);
            case.becomes(&was, is, refused, rng);
        }
    }
    (!case.happenings.is_empty()).then_some(case)
}

/// Adds a Deployment and a patch of one field; returns the document and the patch body.
fn patched(draft: &mut Draft<'_>) -> (Put, Value) {
    let value = draft.object(Kind::Deployment);
    let put = draft.put(value);
    let body = match draft.rng.below(3) {
        0 => json!({"spec": {"paused": true}}),
        1 => json!({"spec": {"template": {"spec": {"priorityClassName": word(draft.rng)}}}}),
        _ => json!({"metadata": {"annotations": {"example.com/patched": sentence(draft.rng)}}}),
    };
    let folder = match draft.rng.once_in(2) {
        true => draft.home.clone(),
        false => ROOT.to_owned(),
    };
    draft.patch(&folder, &put, &body);
    (put, body)
}

fn ro_3_patched(rng: &mut Rng) -> Option<Case> {
    let mut draft = Draft::new(rng);
    draft.surroundings();
    let count = draft.many();
    let made: Vec<_> = (0..count).map(|_| patched(&mut draft)).collect();
    let mut case = draft.finish()?;
    for (put, body) in made {
        let was = case.built(Kind::Deployment, &name_of(&put.value));
        let mut is = was.clone();
        if body.pointer("/spec/paused").is_some() {
            is["spec"]["paused"] = false.into();
        } else if body.pointer("/spec/template").is_some() {
            is["spec"]["template"]["spec"]["priorityClassName"] = word(rng).into();
        } else {
            is["metadata"]["annotations"]["example.com/patched"] = sentence(rng).into();
        }
        let refused = Promise::Refused(Some(IssueKind::KustomizeRenderRefused));
        case.becomes(&was, is, refused, rng);
    }
    Some(case)
}

fn ro_3_other(rng: &mut Rng) -> Option<Case> {
    let mut draft = Draft::new(rng);
    draft.surroundings();
    let count = draft.many();
    let made: Vec<_> = (0..count).map(|_| patched(&mut draft)).collect();
    let mut case = draft.finish()?;
    for (put, _) in made {
        let was = case.built(Kind::Deployment, &name_of(&put.value));
        let tweak = rng.one(&[
            Tweak::Image,
            Tweak::Replicas,
            Tweak::Variable,
            Tweak::VariableAdd,
            Tweak::VariableRemove,
            Tweak::ItemAdd,
            Tweak::Scalar,
            Tweak::Field,
        ]);
        if let Some(is) = tweak.apply(&was, rng) {
            case.touches(&put.path);
            case.becomes(&was, is, IN_DOCUMENT, rng);
        }
    }
    (!case.happenings.is_empty()).then_some(case)
}

fn ro_3_image(rng: &mut Rng) -> Option<Case> {
    let mut draft = Draft::new(rng);
    draft.surroundings();
    let mut subjects = Vec::new();
    for _ in 0..draft.many() {
        let (subject, value, reference) = Subject::draw(&mut draft)?;
        let entry = json!({"name": reference.name, "newTag": tag(draft.rng)});
        draft.entry(ROOT, "images", entry);
        let put = draft.put(value);
        let body = json!({"metadata": {"annotations": {"example.com/patched": "yes"}}});
        draft.patch(ROOT, &put, &body);
        subjects.push((subject, reference));
    }
    let path = draft.kustomization(ROOT);
    let mut case = draft.finish()?;
    case.touches(&path);
    for (subject, reference) in subjects {
        let was = case.built(subject.kind, &subject.name);
        let mut is = was.clone();
        let image = format!("{}:{}", reference.name, tag(rng));
        containers(&mut is)?[subject.container]["image"] = image.into();
        (is != was).then(|| case.becomes(&was, is, Promise::Lands(Supplier::Images), rng))?;
    }
    Some(case)
}

/// Adds a common label and a common annotation.
fn transformed(draft: &mut Draft<'_>) -> [&'static str; 2] {
    let folder = match draft.rng.once_in(2) {
        true => draft.home.clone(),
        false => ROOT.to_owned(),
    };
    let value = word(draft.rng);
    match draft.rng.below(3) {
        0 => draft.set(&folder, "commonLabels", json!({"example.com/of": value})),
        1 => {
            let entry = json!({"pairs": {"example.com/of": value}, "includeSelectors": true});
            draft.entry(&folder, "labels", entry);
        }
        _ => {
            let entry = json!({"pairs": {"example.com/of": value}});
            draft.entry(&folder, "labels", entry);
        }
    }
    let annotations = json!({"example.com/by": sentence(draft.rng)});
    draft.set(&folder, "commonAnnotations", annotations);
    ["labels", "annotations"]
}

fn ro_4(rng: &mut Rng) -> Option<Case> {
    let mut draft = Draft::new(rng);
    draft.bystanders();
    let puts = documents(&mut draft);
    transformed(&mut draft);
    let mut case = draft.finish()?;
    for (kind, put) in puts {
        let was = case.built(kind, &name_of(&put.value));
        let mut is = was.clone();
        let (map, key) = rng.one(&[
            ("labels", "example.com/of"),
            ("annotations", "example.com/by"),
        ]);
        match rng.once_in(3) {
            true => drop(is["metadata"][map].as_object_mut()?.remove(key)),
            false => is["metadata"][map][key] = word(rng).into(),
        }
        let refused = Promise::Refused(Some(IssueKind::KustomizeRenderRefused));
        case.becomes(&was, is, refused, rng);
    }
    Some(case)
}

fn ro_4_other(rng: &mut Rng) -> Option<Case> {
    let mut draft = Draft::new(rng);
    draft.bystanders();
    let puts = documents(&mut draft);
    transformed(&mut draft);
    let mut case = draft.finish()?;
    for (kind, put) in puts {
        case.touches(&put.path);
        let was = case.built(kind, &name_of(&put.value));
        let is = some(&was, rng)?;
        let given = |value: &Value| {
            let texts = value.to_string();
            (
                texts.matches("\"example.com/of\"").count(),
                texts.matches("\"example.com/by\"").count(),
                value["metadata"]["labels"]["example.com/of"].clone(),
                value["metadata"]["annotations"]["example.com/by"].clone(),
            )
        };
        if given(&was) == given(&is) {
            case.becomes(&was, is, IN_DOCUMENT, rng);
        }
    }
    (!case.happenings.is_empty()).then_some(case)
}

fn ro_5(rng: &mut Rng) -> Option<Case> {
    let mut draft = Draft::new(rng);
    draft.surroundings();
    let mut puts = Vec::new();
    for _ in 0..draft.many() {
        let value = draft.object(Kind::Deployment);
        let put = draft.put(value);
        let added = container("added-by-patch", draft.rng);
        let body = json!({"spec": {"template": {"spec": {
            "containers": [added],
            "volumes": [{"name": "added-by-patch", "emptyDir": {}}],
        }}}});
        draft.patch(ROOT, &put, &body);
        puts.push(put);
    }
    let mut case = draft.finish()?;
    for put in puts {
        case.touches(&put.path);
        let was = case.built(Kind::Deployment, &name_of(&put.value));
        let mut is = was.clone();
        let app = containers(&mut is)?
            .iter_mut()
            .find(|it| it["name"] == "app")?;
        match rng.below(3) {
            0 => app["args"] = json!([word(rng), word(rng)]),
            1 => app["env"][0]["value"] = sentence(rng).into(),
            _ => app["image"] = format!("{}:{}", word(rng), tag(rng)).into(),
        }
        case.becomes(&was, is, IN_DOCUMENT, rng);
    }
    Some(case)
}

fn ro_6(rng: &mut Rng) -> Option<Case> {
    let mut draft = match rng.once_in(3) {
        true => Draft::overlay(rng),
        false => Draft::new(rng),
    };
    draft.surroundings();
    documents(&mut draft);
    patched(&mut draft);
    let (_, value, reference) = Subject::draw(&mut draft)?;
    let entry = json!({"name": reference.name, "newTag": tag(draft.rng)});
    draft.entry(ROOT, "images", entry);
    let entry = json!({"name": name_of(&value), "count": draft.rng.below(9)});
    if matches!(value["kind"].as_str(), Some("Deployment" | "StatefulSet")) {
        draft.entry(ROOT, "replicas", entry);
    }
    draft.put(value);
    let mut case = draft.finish()?;
    for was in case.before.clone() {
        case.becomes(&was, was.clone(), IN_DOCUMENT, rng);
    }
    Some(case)
}

fn rv_8(rng: &mut Rng) -> Option<Case> {
    let mut draft = Draft::new(rng);
    draft.surroundings();
    let puts = documents(&mut draft);
    let (wrong, body) = patched(&mut draft);
    let mut case = draft.finish()?;
    for (kind, put) in puts {
        case.touches(&put.path);
        let was = case.built(kind, &name_of(&put.value));
        let tweak = rng.one(&[
            Tweak::DataValue,
            Tweak::Variable,
            Tweak::Scalar,
            Tweak::Image,
        ]);
        if let Some(is) = tweak.apply(&was, rng) {
            case.becomes(&was, is, IN_DOCUMENT, rng);
        }
    }
    let was = case.built(Kind::Deployment, &name_of(&wrong.value));
    let mut is = was.clone();
    match body.pointer("/spec/paused") {
        Some(_) => is["spec"]["paused"] = false.into(),
        None if body.pointer("/spec").is_some() => {
            is["spec"]["template"]["spec"]["priorityClassName"] = word(rng).into();
        }
        None => is["metadata"]["annotations"]["example.com/patched"] = word(rng).into(),
    }
    case.becomes(&was, is, Promise::Refused(None), rng);
    Some(case)
}

/// Makes an object that has no document.
pub(super) fn newcomer(draft: &mut Draft<'_>) -> Value {
    let kind = Kind::draw(draft.rng);
    let name = draft.name("new");
    object(kind, &name, draft.rng)
}
