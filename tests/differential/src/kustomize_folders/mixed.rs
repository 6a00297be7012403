//! Random changes in folders that combine all features.

use serde_json::{Map, Value, json};

use super::Rule;
use super::builder::{CaseBuilder, ROOT};
use super::case::{Case, Expect, Supplier};
use super::context::new_object;
use super::generators::generator;
use super::images::{Workload, tag};
use super::replicas::name_of;
use crate::plain_folders::objects::{Kind, sentence, word};
use crate::plain_folders::tweak::tweaked;
use crate::rng::Rng;

const OPEN: Expect = Expect::WrittenOrRefused(Supplier::Mixed);

pub fn rules() -> Vec<Rule> {
    vec![
        Rule::new(
            "E8 step 6",
            "any changes in a folder of every construct",
            |rng| {
                let builder = CaseBuilder::new(rng);
                random_changes(builder)
            },
        ),
        Rule::new(
            "E8 overlay",
            "any changes in an overlay of every construct",
            |rng| {
                let builder = CaseBuilder::overlay(rng);
                random_changes(builder)
            },
        ),
        Rule::new(
            "RV-1 batch",
            "objects change, come and go in one batch",
            batch,
        ),
    ]
}

/// Adds a random selection of kustomize features.
fn constructs(builder: &mut CaseBuilder<'_>) -> Option<()> {
    for _ in 0..2 + builder.rng.below(3) {
        let (_, value, reference) = Workload::draw(builder)?;
        let name = name_of(&value);
        if builder.rng.once_in(2) {
            let mut entry = json!({"name": reference.name, "newTag": tag(builder.rng)});
            if builder.rng.once_in(3) {
                entry["newName"] = word(builder.rng).into();
            }
            let folder = if builder.rng.once_in(2) {
                ROOT.to_owned()
            } else {
                builder.home.clone()
            };
            builder.entry(&folder, "images", entry);
        }
        let is_scaled = matches!(value["kind"].as_str(), Some("Deployment" | "StatefulSet"));
        if is_scaled && builder.rng.once_in(2) {
            let entry = json!({"name": name, "count": builder.rng.below(9)});
            builder.entry(ROOT, "replicas", entry);
        }
        let put = builder.put(value);
        if builder.rng.once_in(3) {
            let body =
                json!({"metadata": {"annotations": {"example.com/patched": word(builder.rng)}}});
            builder.patch(ROOT, &put, &body);
        }
    }
    for _ in 0..builder.rng.below(3) {
        let kind = Kind::draw(builder.rng);
        let value = builder.object(kind);
        builder.put(value);
    }
    if builder.rng.once_in(2) {
        generator(builder, ROOT, 1, true, true);
    }
    if builder.rng.once_in(3) {
        let pairs = json!({"example.com/all": word(builder.rng)});
        let entry = json!({"pairs": pairs, "includeSelectors": builder.rng.once_in(2)});
        builder.entry(ROOT, "labels", entry);
    }
    Some(())
}

/// Changes an object in any way.
fn changed(was: &Value, rng: &mut Rng) -> Option<Value> {
    if rng.once_in(4) {
        let mut is = was.clone();
        let metadata = is["metadata"].as_object_mut()?;
        let map = rng.one(&["labels", "annotations"]);
        let held = metadata.entry(map).or_insert_with(|| Map::new().into());
        let keys: Vec<String> = held.as_object()?.keys().cloned().collect();
        let key = rng.pick(&keys)?;
        held[key.as_str()] = sentence(rng).into();
        return (is != *was).then_some(is);
    }
    tweaked(was, rng)
}

fn random_changes(mut builder: CaseBuilder<'_>) -> Option<Case> {
    builder.unrelated_files();
    constructs(&mut builder)?;
    let new = builder.rng.once_in(3).then(|| new_object(&mut builder));
    let mut rng = builder.rng.clone();
    let rng = &mut rng;
    let mut case = builder.finish()?;
    case.allows_any_file = true;
    for was in case.before.clone() {
        match rng.below(6) {
            0 => case.delete(&was, OPEN),
            1 | 2 => {
                if let Some(is) = changed(&was, rng) {
                    case.update(&was, is, OPEN, rng);
                }
            }
            _ => {}
        }
    }
    if let Some(value) = new {
        case.create(value, OPEN, rng);
    }
    (!case.events.is_empty()).then_some(case)
}

fn batch(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    builder.unrelated_documents();
    let stays = builder.object(Kind::ConfigMap);
    builder.put_alone(stays);
    let mut puts = Vec::new();
    for _ in 0..2 + builder.rng.below(5) {
        let kind = Kind::draw(builder.rng);
        let value = builder.object(kind);
        puts.push((kind, builder.put(value)));
    }
    let new = new_object(&mut builder);
    let paths =
        [ROOT.to_owned(), builder.home.clone()].map(|folder| builder.kustomization(&folder));
    let mut case = builder.finish()?;
    paths.iter().for_each(|path| case.may_edit(path));
    for (kind, put) in puts {
        case.may_edit(&put.path);
        let was = case.rendered(kind, &name_of(&put.value));
        if rng.once_in(3) {
            case.delete(&was, Expect::Written(Supplier::List));
        } else {
            let is = tweaked(&was, rng)?;
            case.update(&was, is, Expect::Written(Supplier::Document), rng);
        }
    }
    case.create(new, Expect::Written(Supplier::List), rng);
    Some(case)
}
