//! Whether documents carry their namespace.

use model::RefusalCode;
use serde_json::{Value, json};

use super::Rule;
use super::case::{Case, CaseBuilder, Expected};
use super::objects::{Kind, TEAM, kept, object};
use super::placing::built_in;
use super::tweak::tweaked;
use crate::rng::Rng;

pub fn rules() -> Vec<Rule> {
    vec![
        Rule::required(
            "NS-1 NS-7",
            "unset: new documents carry it, others keep what they have",
            unset,
        ),
        Rule::required(
            "NS-2 true",
            "every document that is written carries it",
            enabled,
        ),
        Rule::required("NS-2 false new", "no new document carries it", disabled_new),
        Rule::required(
            "NS-2 false edit",
            "documents without it are found and edited",
            disabled_edit,
        ),
        Rule::required(
            "NS-2 cluster",
            "cluster-scoped objects are unaffected",
            cluster_scoped,
        ),
        Rule::required(
            "NS-3",
            "switched to false, it goes with the next write",
            dropped_on_edit,
        ),
        Rule::required("NS-3 D54", "switching is no write by itself", setting_only),
        Rule::required(
            "NS-4",
            "nothing is inferred from where a file lies",
            not_inferred,
        ),
        Rule::required(
            "NS-6",
            "false, and objects of two namespaces",
            two_namespaces,
        ),
        Rule::required(
            "NS-7 cluster",
            "a namespace on a cluster-scoped document is kept",
            stray_namespace,
        ),
    ]
}

/// Returns the value without its namespace.
fn bare(value: &Value) -> Value {
    let mut value = value.clone();
    if let Some(metadata) = value["metadata"].as_object_mut() {
        metadata.remove("namespace");
    }
    value
}

fn namespaced(builder: &mut CaseBuilder<'_>) -> Value {
    let kind = builder.rng.one(&Kind::PLAIN);
    builder.object(kind)
}

fn unset(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    let held = namespaced(&mut builder);
    let wanted = tweaked(&held, builder.rng)?;
    let at = builder.put_anywhere(held);
    builder.edit(&at, wanted);
    let new = namespaced(&mut builder);
    let new = builder.upsert_new(&new);
    builder.expect_new(&built_in(&new), new);
    Some(builder.finish())
}

fn enabled(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    builder.policy.serialize_namespace = Some(true);
    let held = namespaced(&mut builder);
    let wanted = tweaked(&held, builder.rng)?;
    let at = builder.put_anywhere(held);
    builder.edit(&at, wanted);
    let new = namespaced(&mut builder);
    let new = builder.upsert_new(&new);
    builder.expect_new(&built_in(&new), new);
    Some(builder.finish())
}

fn disabled_new(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    builder.policy.serialize_namespace = Some(false);
    builder.unrelated_files();
    for _ in 0..1 + builder.rng.below(3) {
        let new = namespaced(&mut builder);
        let new = builder.upsert_new(&new);
        builder.expect_new(&built_in(&new), bare(&new));
    }
    Some(builder.finish())
}

fn disabled_edit(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    builder.policy.serialize_namespace = Some(false);
    builder.unrelated_files();
    let held = namespaced(&mut builder);
    let wanted = tweaked(&held, builder.rng)?;
    let at = builder.put_anywhere(bare(&held));
    builder.upsert(&wanted);
    builder.expect_document(&at, Expected::Edited(at.index, bare(&wanted)));
    Some(builder.finish())
}

fn cluster_scoped(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    builder.policy.serialize_namespace = builder.rng.one(&[None, Some(true), Some(false)]);
    let kind = builder.rng.one(&[Kind::ClusterRole, Kind::Zone]);
    let held = builder.object(kind);
    let wanted = tweaked(&held, builder.rng)?;
    let at = builder.put_anywhere(held);
    builder.edit(&at, wanted);
    let new = builder.object(kind);
    let new = builder.upsert_new(&new);
    builder.expect_new(&built_in(&new), new);
    Some(builder.finish())
}

fn dropped_on_edit(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    builder.policy.serialize_namespace = Some(false);
    let held = namespaced(&mut builder);
    let wanted = tweaked(&held, builder.rng)?;
    let at = builder.put_anywhere(held);
    builder.upsert(&wanted);
    builder.expect_document(&at, Expected::Edited(at.index, bare(&wanted)));
    Some(builder.finish())
}

fn setting_only(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    let with = builder.rng.once_in(2);
    builder.policy.serialize_namespace = Some(false);
    for _ in 0..1 + builder.rng.below(3) {
        let held = namespaced(&mut builder);
        let written = if with { held.clone() } else { bare(&held) };
        builder.put_anywhere(written);
        builder.upsert(&held);
    }
    Some(builder.finish())
}

/// A document without a namespace matches no object. An object of that name is refused, because a second document would
/// duplicate it.
fn not_inferred(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    builder.policy.serialize_namespace = builder.rng.one(&[None, Some(true)]);
    let held = namespaced(&mut builder);
    let path = super::case::path(&format!("{TEAM}/lies-here.yaml"));
    builder.put(&path, bare(&held));
    builder.upsert_new(&held);
    builder.expect_refusal(&held, RefusalCode::WriteBoundaryRefused);
    Some(builder.finish())
}

fn two_namespaces(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    builder.policy.serialize_namespace = Some(false);
    let held = namespaced(&mut builder);
    builder.put_anywhere(bare(&held));
    let kind = builder.rng.one(&Kind::PLAIN);
    let name = builder.name("other");
    let mut other = object(kind, &name, builder.rng);
    let is_one = builder.rng.once_in(2);
    if is_one {
        // With a single namespace both objects are accepted.
        let at = builder.put_anywhere(bare(&other));
        let wanted_other = tweaked(&other, builder.rng)?;
        builder.upsert(&wanted_other);
        builder.expect_document(&at, Expected::Edited(at.index, bare(&wanted_other)));
        builder.upsert(&held);
        return Some(builder.finish());
    }
    other["metadata"]["namespace"] = json!("team-b");
    for value in [&held, &other] {
        let object = kept(value, builder.rng);
        builder.push_intent(manifests::Intent::whole(object));
        builder.expect_refusal(value, RefusalCode::MultipleSourceNamespaces);
    }
    Some(builder.finish())
}

fn stray_namespace(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    let held = builder.object(Kind::ClusterRole);
    let wanted = tweaked(&held, builder.rng)?;
    let with = |value: &Value| {
        let mut value = value.clone();
        value["metadata"]["namespace"] = json!("of-no-effect");
        value
    };
    let at = builder.put_anywhere(with(&held));
    builder.upsert(&wanted);
    builder.expect_document(&at, Expected::Edited(at.index, with(&wanted)));
    Some(builder.finish())
}
