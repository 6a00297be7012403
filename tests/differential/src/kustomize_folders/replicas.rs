//! A changed replica count is written to the entry that supplied it.

use serde_json::{Value, json};

use super::Rule;
use super::builder::{CaseBuilder, ROOT};
use super::case::{Case, Expect, Supplier};
use super::images::entries_at;
use crate::plain_folders::objects::Kind;
use crate::rng::Rng;

const WRITTEN: Expect = Expect::Written(Supplier::Replicas);

/// Kinds that `replicas:` entries apply to.
const GOVERNED: [Kind; 3] = [
    Kind::Deployment,
    Kind::StatefulSet,
    Kind::ReplicationController,
];

pub fn rules() -> Vec<Rule> {
    vec![
        Rule::new("OV-2 count", "kubectl scale changes the entry", |rng| {
            governed(rng, true)
        }),
        Rule::new("OV-10", "and the document stays without a count", |rng| {
            governed(rng, false)
        }),
        Rule::new(
            "OV-12",
            "the entry does not apply to a Rollout of the same name",
            custom_kind,
        ),
        Rule::new(
            "OV-8 count",
            "two kinds of one name share the entry",
            same_name,
        ),
        Rule::new(
            "OV-4 count",
            "a count without an entry goes to the document",
            in_document,
        ),
        Rule::new(
            "OV-11 count",
            "a count of a base gets an entry in the overlay",
            in_overlay,
        ),
        Rule::new("OV-14 count", "one entry under two roots", shared_by_roots),
    ]
}

fn count(rng: &mut Rng) -> Value {
    (50 + rng.below(40)).into()
}

/// Returns the name of an object.
pub(super) fn name_of(value: &Value) -> String {
    let name = value["metadata"]["name"].as_str();
    name.unwrap_or_default().to_owned()
}

fn scale(
    case: &mut Case,
    kind: Kind,
    name: &str,
    to: Value,
    expect: Expect,
    rng: &mut Rng,
) -> Option<()> {
    let was = case.rendered(kind, name);
    let mut is = was.clone();
    is["spec"]["replicas"] = to;
    (is != was).then(|| case.update(&was, is, expect, rng))
}

fn governed(rng: &mut Rng, written: bool) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    builder.unrelated_files();
    let folder = entries_at(&mut builder);
    let mut workloads = Vec::new();
    for _ in 0..builder.many() {
        let kind = builder.rng.one(&GOVERNED);
        let mut value = builder.object(kind);
        if !written {
            value["spec"].as_object_mut()?.remove("replicas");
        }
        let name = name_of(&value);
        let entry = json!({"name": name, "count": builder.rng.below(9)});
        builder.entry(&folder, "replicas", entry);
        builder.put(value);
        workloads.push((kind, name));
    }
    let path = builder.kustomization(&folder);
    let mut case = builder.finish()?;
    case.may_edit(&path);
    for (kind, name) in workloads {
        let to = count(rng);
        scale(&mut case, kind, &name, to, WRITTEN, rng)?;
    }
    Some(case)
}

fn custom_kind(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    builder.unrelated_files();
    let folder = entries_at(&mut builder);
    let value = builder.object(Kind::Deployment);
    let name = name_of(&value);
    let entry = json!({"name": name, "count": builder.rng.below(9)});
    builder.entry(&folder, "replicas", entry);
    builder.put(value);
    let mut rollout = builder.object(Kind::Rollout);
    rollout["metadata"]["name"] = name.as_str().into();
    let put = builder.put(rollout);
    let path = builder.kustomization(&folder);
    let mut case = builder.finish()?;
    case.may_edit(&put.path);
    let to = count(rng);
    scale(
        &mut case,
        Kind::Rollout,
        &name,
        to,
        Expect::Written(Supplier::Document),
        rng,
    )?;
    if rng.once_in(2) {
        case.may_edit(&path);
        let to = count(rng);
        scale(&mut case, Kind::Deployment, &name, to, WRITTEN, rng)?;
    }
    Some(case)
}

fn same_name(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    builder.unrelated_files();
    let folder = entries_at(&mut builder);
    let value = builder.object(Kind::Deployment);
    let name = name_of(&value);
    let entry = json!({"name": name, "count": builder.rng.below(9)});
    builder.entry(&folder, "replicas", entry);
    builder.put(value);
    let mut other = builder.object(Kind::StatefulSet);
    other["metadata"]["name"] = name.as_str().into();
    builder.put(other);
    let path = builder.kustomization(&folder);
    let mut case = builder.finish()?;
    case.may_edit(&path);
    let to = count(rng);
    if rng.once_in(2) {
        scale(&mut case, Kind::Deployment, &name, to.clone(), WRITTEN, rng)?;
        scale(&mut case, Kind::StatefulSet, &name, to, WRITTEN, rng)?;
    } else {
        scale(
            &mut case,
            Kind::Deployment,
            &name,
            to,
            Expect::Refused(None),
            rng,
        )?;
    }
    Some(case)
}

fn in_document(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    builder.unrelated_files();
    let mut workloads = Vec::new();
    for _ in 0..builder.many() {
        let kind = builder.rng.one(&GOVERNED);
        let value = builder.object(kind);
        let put = builder.put(value);
        workloads.push((kind, put));
    }
    let mut case = builder.finish()?;
    for (kind, put) in workloads {
        case.may_edit(&put.path);
        let to = count(rng);
        let expect = Expect::Written(Supplier::Document);
        scale(&mut case, kind, &name_of(&put.value), to, expect, rng)?;
    }
    Some(case)
}

fn in_overlay(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::overlay(rng);
    builder.unrelated_files();
    let mut workloads = Vec::new();
    for _ in 0..builder.many() {
        let kind = builder.rng.one(&GOVERNED);
        let mut value = builder.object(kind);
        if builder.rng.once_in(3) {
            value["spec"].as_object_mut()?.remove("replicas");
        }
        let name = name_of(&value);
        builder.put(value);
        workloads.push((kind, name));
    }
    if builder.rng.once_in(2) {
        let (_, name) = workloads.first()?;
        let entry = json!({"name": name, "count": builder.rng.below(9)});
        builder.entry(ROOT, "replicas", entry);
    }
    let path = builder.kustomization(ROOT);
    let mut case = builder.finish()?;
    case.may_edit(&path);
    for (kind, name) in workloads {
        let to = count(rng);
        scale(
            &mut case,
            kind,
            &name,
            to,
            Expect::Written(Supplier::NewEntry),
            rng,
        )?;
    }
    Some(case)
}

fn shared_by_roots(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::two_roots(rng);
    let home = builder.home.clone();
    let value = builder.object(Kind::Deployment);
    let name = name_of(&value);
    let entry = json!({"name": name, "count": builder.rng.below(9)});
    builder.entry(&home, "replicas", entry);
    builder.put(value);
    let paths = [&home, "live/dev"].map(|folder| builder.kustomization(folder));
    let mut case = builder.finish()?;
    let agree = rng.once_in(2);
    case.may_edit(&paths[usize::from(!agree)]);
    let expect = if agree {
        WRITTEN
    } else {
        Expect::Written(Supplier::NewEntry)
    };
    let count_of = 1 + usize::from(agree);
    let to = count(rng);
    for was in case.before.clone().into_iter().take(count_of) {
        let mut is = was.clone();
        is["spec"]["replicas"] = to.clone();
        (is != was).then(|| case.update(&was, is, expect, rng))?;
    }
    Some(case)
}
