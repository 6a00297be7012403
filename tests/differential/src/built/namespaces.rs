//! Namespaces set by kustomizations.

use serde_json::Value;

use super::Row;
use super::case::{Case, Promise, Supplier};
use super::context::newcomer;
use super::draft::{Draft, ROOT};
use super::replicas::name_of;
use crate::rng::Rng;
use crate::rows::objects::{Kind, TEAM, object};
use crate::rows::tweak::some;

const LANDS: Promise = Promise::Lands(Supplier::List);

pub fn rows() -> Vec<Row> {
    vec![
        Row::new(
            "NS-1",
            "a new document leaves out the namespace that is given",
            |rng| new(rng, None),
        ),
        Row::new(
            "NS-2 true",
            "and carries it where the target says so",
            |rng| new(rng, Some(true)),
        ),
        Row::new(
            "NS-2 false",
            "and lacks it where the target says so",
            |rng| new(rng, Some(false)),
        ),
        Row::new(
            "NS-5",
            "a root of another namespace takes no new object",
            ns_5,
        ),
        Row::new(
            "NS-7",
            "a document keeps its namespace or the lack of it",
            ns_7,
        ),
        Row::new(
            "NS-8",
            "an object without a namespace stays editable under one",
            ns_8,
        ),
    ]
}

fn namespaced(draft: &mut Draft<'_>) -> Value {
    let kind = draft.rng.one(&Kind::PLAIN);
    let name = draft.name("new");
    object(kind, &name, draft.rng)
}

fn new(rng: &mut Rng, setting: Option<bool>) -> Option<Case> {
    let mut draft = Draft::new(rng);
    draft.policy.serialize_namespace = setting;
    draft.bystanders();
    let is_there = setting.unwrap_or(!draft.gives_namespace);
    let news: Vec<Value> = (0..draft.many()).map(|_| namespaced(&mut draft)).collect();
    let path = draft.kustomization(ROOT);
    let mut case = draft.finish()?;
    case.touches(&path);
    case.new_text = Some(("namespace:", is_there));
    for value in news {
        case.comes(value, LANDS, rng);
    }
    Some(case)
}

fn ns_5(rng: &mut Rng) -> Option<Case> {
    let mut draft = Draft::bare(rng);
    draft.gives_namespace = true;
    draft.set(ROOT, "namespace", "team-z".into());
    draft.bystanders();
    let news: Vec<Value> = (0..draft.many()).map(|_| namespaced(&mut draft)).collect();
    let mut case = draft.finish()?;
    for value in news {
        case.comes(value, Promise::Refused(None), rng);
    }
    Some(case)
}

fn ns_7(rng: &mut Rng) -> Option<Case> {
    let mut draft = Draft::bare(rng);
    draft.gives_namespace = true;
    draft.set(ROOT, "namespace", TEAM.into());
    draft.bystanders();
    let mut puts = Vec::new();
    for _ in 0..draft.many() {
        let kind = draft.rng.one(&Kind::PLAIN);
        let value = draft.object(kind);
        puts.push((kind, draft.put(value)));
    }
    let mut case = draft.finish()?;
    for (kind, put) in puts {
        case.touches(&put.path);
        let was = case.built(kind, &name_of(&put.value));
        let is = some(&was, rng)?;
        case.becomes(&was, is, Promise::Lands(Supplier::Document), rng);
    }
    Some(case)
}

fn ns_8(rng: &mut Rng) -> Option<Case> {
    let mut draft = Draft::bare(rng);
    draft.gives_namespace = true;
    draft.set(ROOT, "namespace", TEAM.into());
    draft.bystanders();
    let mut puts = Vec::new();
    for _ in 0..draft.many() {
        let kind = draft.rng.one(&[Kind::Zone, Kind::Zone, Kind::ClusterRole]);
        let value = draft.object(kind);
        puts.push((kind, draft.put(value)));
    }
    let arrives = draft.rng.once_in(2).then(|| newcomer(&mut draft));
    let path = draft.kustomization(ROOT);
    let mut case = draft.finish()?;
    for (kind, put) in puts {
        case.touches(&put.path);
        let was = case.built(kind, &name_of(&put.value));
        let is = some(&was, rng)?;
        case.becomes(&was, is, Promise::Lands(Supplier::Document), rng);
    }
    if let Some(value) = arrives {
        case.touches(&path);
        case.comes(value, LANDS, rng);
    }
    Some(case)
}
