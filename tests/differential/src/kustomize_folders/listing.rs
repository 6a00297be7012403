//! Created and removed documents, and their `resources:` entries.

use manifests::Placement;
use model::Sensitivity;
use serde_json::{Value, json};

use super::Rule;
use super::builder::{CaseBuilder, Document, ROOT};
use super::case::{Case, Expect, Supplier};
use super::context::new_object;
use super::generators::generator;
use super::replicas::name_of;
use crate::plain_folders::objects::{Kind, object, word};
use crate::rng::Rng;

const WRITTEN: Expect = Expect::Written(Supplier::List);

pub fn rules() -> Vec<Rule> {
    vec![
        Rule::new(
            "RG-1",
            "a new file is listed by the nearest kustomization",
            nearest_root,
        ),
        Rule::new(
            "RG-2",
            "a new file is listed, in whatever style the list is",
            any_list_style,
        ),
        Rule::new(
            "RG-2 labelled",
            "a new object with or without the labels of the root",
            labelled_root,
        ),
        Rule::new("RG-5", "a list is made where there is none", missing_list),
        Rule::new(
            "RG-6",
            "a root is made, and lists all that is there",
            new_root,
        ),
        Rule::new(
            "RG-7",
            "a new object outside of the root is refused",
            outside_root,
        ),
        Rule::new(
            "RO-7",
            "a new object of an overlay is listed there",
            in_overlay,
        ),
        Rule::new(
            "DL-5",
            "one of several documents goes, the file stays listed",
            one_document,
        ),
        Rule::new("DL-6", "a deleted file is unlisted", whole_file),
        Rule::new(
            "DL-6 shared",
            "a file shared by two roots is not removed for one",
            shared_file,
        ),
        Rule::new("DL-7", "the last entry leaves an empty list", last_entry),
        Rule::new("DL-9", "a removal never breaks the build", orphaned_entry),
    ]
}

fn create_all(builder: CaseBuilder<'_>, created: Vec<Value>, path: &str) -> Option<Case> {
    let mut rng = builder.rng.clone();
    let mut case = builder.finish()?;
    case.may_edit(path);
    for value in created {
        case.create(value, WRITTEN, &mut rng);
    }
    Some(case)
}

fn new_objects(builder: &mut CaseBuilder<'_>) -> Vec<Value> {
    let count = builder.many();
    (0..count).map(|_| new_object(builder)).collect()
}

/// Declares where new documents go.
fn place(builder: &mut CaseBuilder<'_>, default: Option<&str>, use_kustomize: Option<bool>) {
    let none: [(&str, &str); 0] = [];
    let read = Placement::read(none, default, use_kustomize, &Sensitivity::default());
    builder.policy.placement = read.expect("the templates of a case are valid");
}

fn nearest_root(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    builder.home = ROOT.to_owned();
    builder.unrelated_documents();
    builder.list(ROOT, "below");
    builder.home = "live/below".to_owned();
    builder.set("live/below", "resources", json!([]));
    builder.unrelated_documents();
    let template = builder.rng.one(&[
        "below/{namespace}/{group}/{resource}/{name}.yaml",
        "below/{namespace}-{group}-{resource}-{name}.yaml",
    ]);
    place(&mut builder, Some(template), None);
    let created = new_objects(&mut builder);
    let path = builder.kustomization("live/below");
    create_all(builder, created, &path)
}

fn any_list_style(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    builder.unrelated_documents();
    let value = builder.object(Kind::ConfigMap);
    builder.put_alone(value);
    let created = new_objects(&mut builder);
    let path = builder.kustomization(ROOT);
    create_all(builder, created, &path)
}

fn labelled_root(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    builder.unrelated_documents();
    let of = word(builder.rng);
    match builder.rng.once_in(2) {
        true => builder.entry(ROOT, "labels", json!({"pairs": {"example.com/of": of}})),
        false => builder.set(ROOT, "commonAnnotations", json!({"example.com/of": of})),
    }
    // Annotations reach templates as well, so kinds without one are taken.
    let mut created = Vec::new();
    for _ in 0..builder.many() {
        let kind = builder.rng.one(&[
            Kind::ConfigMap,
            Kind::Service,
            Kind::ClusterRole,
            Kind::Widget,
        ]);
        created.push(builder.object(kind));
    }
    for new in &mut created {
        if builder.rng.once_in(2) {
            continue;
        }
        for map in ["labels", "annotations"] {
            new["metadata"][map]["example.com/of"] = of.as_str().into();
        }
    }
    let path = builder.kustomization(ROOT);
    create_all(builder, created, &path)
}

fn missing_list(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::bare(rng);
    match builder.rng.once_in(3) {
        true => builder.set(ROOT, "resources", Value::Null),
        false => builder.clear(ROOT, "resources"),
    }
    generator(&mut builder, ROOT, 1, true, true);
    let created = new_objects(&mut builder);
    let path = builder.kustomization(ROOT);
    create_all(builder, created, &path)
}

fn new_root(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::plain(rng);
    for _ in 0..builder.rng.below(4) {
        let kind = Kind::draw(builder.rng);
        let value = builder.object(kind);
        builder.put(value);
    }
    place(&mut builder, None, Some(true));
    let created = new_objects(&mut builder);
    create_all(builder, created, "live/kustomization.yaml")
}

fn outside_root(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::bare(rng);
    builder.move_root("live/below");
    builder.unrelated_documents();
    place(
        &mut builder,
        Some("elsewhere/{namespace}/{group}/{resource}/{name}.yaml"),
        Some(true),
    );
    let created = new_objects(&mut builder);
    let mut rng = builder.rng.clone();
    let mut case = builder.finish()?;
    for value in created {
        case.create(value, Expect::Refused(None), &mut rng);
    }
    Some(case)
}

fn in_overlay(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::overlay(rng);
    builder.unrelated_documents();
    let created = new_objects(&mut builder);
    let path = builder.kustomization(ROOT);
    create_all(builder, created, &path)
}

fn delete(case: &mut Case, put: &Document, expect: Expect) {
    let id = |value: &Value| (value["kind"].clone(), value["metadata"]["name"].clone());
    let objects = case.before.clone();
    for object in objects.iter().filter(|it| id(it) == id(&put.value)) {
        case.delete(object, expect);
    }
}

fn one_document(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    builder.unrelated_files();
    let mut all = Vec::new();
    for _ in 0..1 + builder.rng.below(2) {
        let first = builder.object(Kind::Service);
        let first = builder.put_alone(first);
        let mut puts = vec![first.clone()];
        for _ in 0..builder.many() {
            let kind = Kind::draw(builder.rng);
            let value = builder.object(kind);
            puts.push(builder.put_into(&first.path, value));
        }
        let stays = builder.rng.below(puts.len());
        puts.remove(stays);
        all.extend(puts);
    }
    let mut case = builder.finish()?;
    for put in all {
        case.may_edit(&put.path);
        delete(&mut case, &put, WRITTEN);
    }
    Some(case)
}

fn whole_file(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    builder.unrelated_files();
    let stays = builder.object(Kind::ConfigMap);
    builder.put_alone(stays);
    let mut puts = Vec::new();
    for _ in 0..builder.many() {
        let kind = Kind::draw(builder.rng);
        let value = builder.object(kind);
        puts.push(builder.put_alone(value));
    }
    let home = builder.home.clone();
    let path = builder.kustomization(&home);
    let mut case = builder.finish()?;
    case.may_edit(&path);
    for put in puts {
        case.may_edit(&put.path);
        delete(&mut case, &put, WRITTEN);
    }
    Some(case)
}

fn shared_file(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::two_roots(rng);
    let stays = builder.object(Kind::ConfigMap);
    builder.put_alone(stays);
    let value = builder.object(Kind::Service);
    let put = builder.put_alone(value);
    let home = builder.home.clone();
    let path = builder.kustomization(&home);
    let is_first = builder.rng.once_in(2);
    let mut case = builder.finish()?;
    case.may_edit(&path);
    case.may_edit(&put.path);
    delete(&mut case, &put, Expect::Refused(None));
    case.events.remove(usize::from(is_first));
    Some(case)
}

fn last_entry(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::bare(rng);
    let mut puts = Vec::new();
    for _ in 0..builder.many() {
        let kind = Kind::draw(builder.rng);
        let value = builder.object(kind);
        puts.push(builder.put_alone(value));
    }
    let path = builder.kustomization(ROOT);
    let mut case = builder.finish()?;
    case.may_edit(&path);
    for put in puts {
        case.may_edit(&put.path);
        delete(&mut case, &put, WRITTEN);
    }
    Some(case)
}

fn orphaned_entry(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    builder.unrelated_files();
    let mut puts = Vec::new();
    for _ in 0..1 + builder.rng.below(2) {
        let name = builder.name("scaled");
        let value = object(Kind::Deployment, &name, builder.rng);
        let put = builder.put_alone(value);
        match builder.rng.once_in(2) {
            true => {
                let entry = json!({"name": name_of(&put.value), "count": 3});
                builder.entry(ROOT, "replicas", entry);
            }
            false => {
                let body = json!({"spec": {"paused": true}});
                builder.patch(ROOT, &put, &body);
            }
        }
        puts.push(put);
    }
    let mut case = builder.finish()?;
    case.allows_any_file = true;
    for put in puts {
        delete(&mut case, &put, Expect::WrittenOrRefused(Supplier::List));
    }
    Some(case)
}
