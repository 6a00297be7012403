//! Bases, patches, labels and annotations are read and never written.

use model::IssueKind;
use serde_json::{Value, json};

use super::Rule;
use super::builder::{CaseBuilder, Document, ROOT};
use super::case::{Case, Expect, Supplier};
use super::images::{Workload, containers, tag};
use super::replicas::name_of;
use crate::plain_folders::objects::{Kind, container, object, sentence, word};
use crate::plain_folders::tweak::{Tweak, tweaked};
use crate::rng::Rng;

const IN_DOCUMENT: Expect = Expect::Written(Supplier::Document);

pub fn rules() -> Vec<Rule> {
    vec![
        Rule::new(
            "ED-2 built",
            "any change of an object of a build goes to its document",
            document,
        ),
        Rule::new(
            "ED-2 nested",
            "edits reach documents in nested kustomizations",
            nested,
        ),
        Rule::new(
            "RO-1, RO-2",
            "a field of a base is refused, and the base keeps its bytes",
            base_field,
        ),
        Rule::new("RO-3", "a field of a patch is refused", patched_field),
        Rule::new(
            "RO-3 other",
            "another field of a patched object is edited",
            unpatched_field,
        ),
        Rule::new(
            "RO-3 image",
            "an image of a patched object reaches its entry",
            patched_image,
        ),
        Rule::new(
            "RO-4",
            "a label or annotation of a kustomization is refused",
            common_metadata,
        ),
        Rule::new(
            "RO-4 other",
            "another field of a labelled object is edited",
            other_field,
        ),
        Rule::new(
            "RO-5",
            "what a patch adds is not copied into the document",
            patch_additions,
        ),
        Rule::new("RO-6, OV-1", "unchanged objects are not written", unchanged),
        Rule::new(
            "RV-8",
            "one refused object does not hold the others up",
            partial_refusal,
        ),
    ]
}

/// Adds a few random documents.
fn documents(builder: &mut CaseBuilder<'_>) -> Vec<(Kind, Document)> {
    let count = builder.many();
    (0..count)
        .map(|_| {
            let kind = Kind::draw(builder.rng);
            let value = builder.object(kind);
            (kind, builder.put(value))
        })
        .collect()
}

fn change(
    case: &mut Case,
    kind: Kind,
    put: &Document,
    expect: Expect,
    rng: &mut Rng,
) -> Option<()> {
    case.may_edit(&put.path);
    let was = case.rendered(kind, &name_of(&put.value));
    let is = tweaked(&was, rng)?;
    case.update(&was, is, expect, rng);
    Some(())
}

fn document(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    builder.unrelated_documents();
    let puts = documents(&mut builder);
    let mut case = builder.finish()?;
    for (kind, put) in puts {
        change(&mut case, kind, &put, IN_DOCUMENT, rng)?;
    }
    Some(case)
}

fn nested(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::bare(rng);
    builder.gives_namespace = true;
    let giver = builder.rng.one(&[ROOT, "live/a", "live/a/b"]);
    builder.set(giver, "namespace", "team-a".into());
    builder.list(ROOT, nested_entry(giver));
    builder.set("live/a", "resources", json!(["b/"]));
    builder.set("live/a/b", "resources", json!([]));
    builder.home = "live/a/b".to_owned();
    builder.unrelated_documents();
    let puts = documents(&mut builder);
    let mut case = builder.finish()?;
    for (kind, put) in puts {
        change(&mut case, kind, &put, IN_DOCUMENT, rng)?;
    }
    Some(case)
}

/// A folder is listed with a slash at its end or without.
fn nested_entry(giver: &str) -> &'static str {
    match giver {
        ROOT => "a",
        _ => "./a/",
    }
}

fn base_field(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::overlay(rng);
    builder.unrelated_files();
    let puts = documents(&mut builder);
    let mut case = builder.finish()?;
    for (kind, put) in puts {
        let was = case.rendered(kind, &name_of(&put.value));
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
            let refused = Expect::Refused(None);
            case.update(&was, is, refused, rng);
        }
    }
    (!case.events.is_empty()).then_some(case)
}

/// Adds a Deployment and a patch of one field; returns the document and the patch body.
fn patched(builder: &mut CaseBuilder<'_>) -> (Document, Value) {
    let value = builder.object(Kind::Deployment);
    let put = builder.put(value);
    let body = match builder.rng.below(3) {
        0 => json!({"spec": {"paused": true}}),
        1 => json!({"spec": {"template": {"spec": {"priorityClassName": word(builder.rng)}}}}),
        _ => json!({"metadata": {"annotations": {"example.com/patched": sentence(builder.rng)}}}),
    };
    let folder = match builder.rng.once_in(2) {
        true => builder.home.clone(),
        false => ROOT.to_owned(),
    };
    builder.patch(&folder, &put, &body);
    (put, body)
}

fn patched_field(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    builder.unrelated_files();
    let count = builder.many();
    let made: Vec<_> = (0..count).map(|_| patched(&mut builder)).collect();
    let mut case = builder.finish()?;
    for (put, body) in made {
        let was = case.rendered(Kind::Deployment, &name_of(&put.value));
        let mut is = was.clone();
        if body.pointer("/spec/paused").is_some() {
            is["spec"]["paused"] = false.into();
        } else if body.pointer("/spec/template").is_some() {
            is["spec"]["template"]["spec"]["priorityClassName"] = word(rng).into();
        } else {
            is["metadata"]["annotations"]["example.com/patched"] = sentence(rng).into();
        }
        let refused = Expect::Refused(Some(IssueKind::KustomizeRenderRefused));
        case.update(&was, is, refused, rng);
    }
    Some(case)
}

fn unpatched_field(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    builder.unrelated_files();
    let count = builder.many();
    let made: Vec<_> = (0..count).map(|_| patched(&mut builder)).collect();
    let mut case = builder.finish()?;
    for (put, _) in made {
        let was = case.rendered(Kind::Deployment, &name_of(&put.value));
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
            case.may_edit(&put.path);
            case.update(&was, is, IN_DOCUMENT, rng);
        }
    }
    (!case.events.is_empty()).then_some(case)
}

fn patched_image(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    builder.unrelated_files();
    let mut workloads = Vec::new();
    for _ in 0..builder.many() {
        let (workload, value, reference) = Workload::draw(&mut builder)?;
        let entry = json!({"name": reference.name, "newTag": tag(builder.rng)});
        builder.entry(ROOT, "images", entry);
        let put = builder.put(value);
        let body = json!({"metadata": {"annotations": {"example.com/patched": "yes"}}});
        builder.patch(ROOT, &put, &body);
        workloads.push((workload, reference));
    }
    let path = builder.kustomization(ROOT);
    let mut case = builder.finish()?;
    case.may_edit(&path);
    for (workload, reference) in workloads {
        let was = case.rendered(workload.kind, &workload.name);
        let mut is = was.clone();
        let image = format!("{}:{}", reference.name, tag(rng));
        containers(&mut is)?[workload.container]["image"] = image.into();
        (is != was).then(|| case.update(&was, is, Expect::Written(Supplier::Images), rng))?;
    }
    Some(case)
}

/// Adds a common label and a common annotation.
fn transformed(builder: &mut CaseBuilder<'_>) -> [&'static str; 2] {
    let folder = match builder.rng.once_in(2) {
        true => builder.home.clone(),
        false => ROOT.to_owned(),
    };
    let value = word(builder.rng);
    match builder.rng.below(3) {
        0 => builder.set(&folder, "commonLabels", json!({"example.com/of": value})),
        1 => {
            let entry = json!({"pairs": {"example.com/of": value}, "includeSelectors": true});
            builder.entry(&folder, "labels", entry);
        }
        _ => {
            let entry = json!({"pairs": {"example.com/of": value}});
            builder.entry(&folder, "labels", entry);
        }
    }
    let annotations = json!({"example.com/by": sentence(builder.rng)});
    builder.set(&folder, "commonAnnotations", annotations);
    ["labels", "annotations"]
}

fn common_metadata(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    builder.unrelated_documents();
    let puts = documents(&mut builder);
    transformed(&mut builder);
    let mut case = builder.finish()?;
    for (kind, put) in puts {
        let was = case.rendered(kind, &name_of(&put.value));
        let mut is = was.clone();
        let (map, key) = rng.one(&[
            ("labels", "example.com/of"),
            ("annotations", "example.com/by"),
        ]);
        match rng.once_in(3) {
            true => drop(is["metadata"][map].as_object_mut()?.remove(key)),
            false => is["metadata"][map][key] = word(rng).into(),
        }
        let refused = Expect::Refused(Some(IssueKind::KustomizeRenderRefused));
        case.update(&was, is, refused, rng);
    }
    Some(case)
}

fn other_field(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    builder.unrelated_documents();
    let puts = documents(&mut builder);
    transformed(&mut builder);
    let mut case = builder.finish()?;
    for (kind, put) in puts {
        case.may_edit(&put.path);
        let was = case.rendered(kind, &name_of(&put.value));
        let is = tweaked(&was, rng)?;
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
            case.update(&was, is, IN_DOCUMENT, rng);
        }
    }
    (!case.events.is_empty()).then_some(case)
}

fn patch_additions(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    builder.unrelated_files();
    let mut puts = Vec::new();
    for _ in 0..builder.many() {
        let value = builder.object(Kind::Deployment);
        let put = builder.put(value);
        let added = container("added-by-patch", builder.rng);
        let body = json!({"spec": {"template": {"spec": {
            "containers": [added],
            "volumes": [{"name": "added-by-patch", "emptyDir": {}}],
        }}}});
        builder.patch(ROOT, &put, &body);
        puts.push(put);
    }
    let mut case = builder.finish()?;
    for put in puts {
        case.may_edit(&put.path);
        let was = case.rendered(Kind::Deployment, &name_of(&put.value));
        let mut is = was.clone();
        let app = containers(&mut is)?
            .iter_mut()
            .find(|it| it["name"] == "app")?;
        match rng.below(3) {
            0 => app["args"] = json!([word(rng), word(rng)]),
            1 => app["env"][0]["value"] = sentence(rng).into(),
            _ => app["image"] = format!("{}:{}", word(rng), tag(rng)).into(),
        }
        case.update(&was, is, IN_DOCUMENT, rng);
    }
    Some(case)
}

fn unchanged(rng: &mut Rng) -> Option<Case> {
    let mut builder = match rng.once_in(3) {
        true => CaseBuilder::overlay(rng),
        false => CaseBuilder::new(rng),
    };
    builder.unrelated_files();
    documents(&mut builder);
    patched(&mut builder);
    let (_, value, reference) = Workload::draw(&mut builder)?;
    let entry = json!({"name": reference.name, "newTag": tag(builder.rng)});
    builder.entry(ROOT, "images", entry);
    let entry = json!({"name": name_of(&value), "count": builder.rng.below(9)});
    if matches!(value["kind"].as_str(), Some("Deployment" | "StatefulSet")) {
        builder.entry(ROOT, "replicas", entry);
    }
    builder.put(value);
    let mut case = builder.finish()?;
    for was in case.before.clone() {
        case.update(&was, was.clone(), IN_DOCUMENT, rng);
    }
    Some(case)
}

fn partial_refusal(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    builder.unrelated_files();
    let puts = documents(&mut builder);
    let (wrong, body) = patched(&mut builder);
    let mut case = builder.finish()?;
    for (kind, put) in puts {
        case.may_edit(&put.path);
        let was = case.rendered(kind, &name_of(&put.value));
        let tweak = rng.one(&[
            Tweak::DataValue,
            Tweak::Variable,
            Tweak::Scalar,
            Tweak::Image,
        ]);
        if let Some(is) = tweak.apply(&was, rng) {
            case.update(&was, is, IN_DOCUMENT, rng);
        }
    }
    let was = case.rendered(Kind::Deployment, &name_of(&wrong.value));
    let mut is = was.clone();
    match body.pointer("/spec/paused") {
        Some(_) => is["spec"]["paused"] = false.into(),
        None if body.pointer("/spec").is_some() => {
            is["spec"]["template"]["spec"]["priorityClassName"] = word(rng).into();
        }
        None => is["metadata"]["annotations"]["example.com/patched"] = word(rng).into(),
    }
    case.update(&was, is, Expect::Refused(None), rng);
    Some(case)
}

/// Makes an object that has no document.
pub(super) fn new_object(builder: &mut CaseBuilder<'_>) -> Value {
    let kind = Kind::draw(builder.rng);
    let name = builder.name("new");
    object(kind, &name, builder.rng)
}
