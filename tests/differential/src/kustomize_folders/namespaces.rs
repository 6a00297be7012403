//! Namespaces set by kustomizations.

use serde_json::Value;

use super::Rule;
use super::builder::{CaseBuilder, ROOT};
use super::case::{Case, Expect, Supplier};
use super::context::new_object;
use super::replicas::name_of;
use crate::plain_folders::objects::{Kind, TEAM, object};
use crate::plain_folders::tweak::tweaked;
use crate::rng::Rng;

const WRITTEN: Expect = Expect::Written(Supplier::List);

pub fn rules() -> Vec<Rule> {
    vec![
        Rule::new(
            "NS-1",
            "a new document leaves out the namespace that is given",
            |rng| new(rng, None),
        ),
        Rule::new(
            "NS-2 true",
            "and carries it where the target says so",
            |rng| new(rng, Some(true)),
        ),
        Rule::new(
            "NS-2 false",
            "and lacks it where the target says so",
            |rng| new(rng, Some(false)),
        ),
        Rule::new(
            "NS-5",
            "a root of another namespace takes no new object",
            other_namespace,
        ),
        Rule::new(
            "NS-7",
            "a document keeps its namespace or the lack of it",
            existing_document,
        ),
        Rule::new(
            "NS-8",
            "an object without a namespace stays editable under one",
            cluster_scoped,
        ),
    ]
}

fn namespaced(builder: &mut CaseBuilder<'_>) -> Value {
    let kind = builder.rng.one(&Kind::PLAIN);
    let name = builder.name("new");
    object(kind, &name, builder.rng)
}

fn new(rng: &mut Rng, setting: Option<bool>) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    builder.policy.serialize_namespace = setting;
    builder.unrelated_documents();
    let is_there = setting.unwrap_or(!builder.gives_namespace);
    let created: Vec<Value> = (0..builder.many())
        .map(|_| namespaced(&mut builder))
        .collect();
    let path = builder.kustomization(ROOT);
    let mut case = builder.finish()?;
    case.may_edit(&path);
    case.new_text = Some(("namespace:", is_there));
    for value in created {
        case.create(value, WRITTEN, rng);
    }
    Some(case)
}

fn other_namespace(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::bare(rng);
    builder.gives_namespace = true;
    builder.set(ROOT, "namespace", "team-z".into());
    builder.unrelated_documents();
    let created: Vec<Value> = (0..builder.many())
        .map(|_| namespaced(&mut builder))
        .collect();
    let mut case = builder.finish()?;
    for value in created {
        case.create(value, Expect::Refused(None), rng);
    }
    Some(case)
}

fn existing_document(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::bare(rng);
    builder.gives_namespace = true;
    builder.set(ROOT, "namespace", TEAM.into());
    builder.unrelated_documents();
    let mut puts = Vec::new();
    for _ in 0..builder.many() {
        let kind = builder.rng.one(&Kind::PLAIN);
        let value = builder.object(kind);
        puts.push((kind, builder.put(value)));
    }
    let mut case = builder.finish()?;
    for (kind, put) in puts {
        case.may_edit(&put.path);
        let was = case.rendered(kind, &name_of(&put.value));
        let is = tweaked(&was, rng)?;
        case.update(&was, is, Expect::Written(Supplier::Document), rng);
    }
    Some(case)
}

fn cluster_scoped(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::bare(rng);
    builder.gives_namespace = true;
    builder.set(ROOT, "namespace", TEAM.into());
    builder.unrelated_documents();
    let mut puts = Vec::new();
    for _ in 0..builder.many() {
        let kind = builder
            .rng
            .one(&[Kind::Zone, Kind::Zone, Kind::ClusterRole]);
        let value = builder.object(kind);
        puts.push((kind, builder.put(value)));
    }
    let arrives = builder.rng.once_in(2).then(|| new_object(&mut builder));
    let path = builder.kustomization(ROOT);
    let mut case = builder.finish()?;
    for (kind, put) in puts {
        case.may_edit(&put.path);
        let was = case.rendered(kind, &name_of(&put.value));
        let is = tweaked(&was, rng)?;
        case.update(&was, is, Expect::Written(Supplier::Document), rng);
    }
    if let Some(value) = arrives {
        case.may_edit(&path);
        case.create(value, WRITTEN, rng);
    }
    Some(case)
}
