//! Removing and restoring generated and inherited objects.

use serde_json::{Value, json};

use super::Rule;
use super::builder::{CaseBuilder, ROOT};
use super::case::{Case, Expect, Supplier};
use super::generators::{Generator, generator};
use super::replicas::name_of;
use super::verify;
use crate::kustomize::ours;
use crate::plain_folders::objects::Kind;
use crate::rng::Rng;

const PATCHED: Expect = Expect::Written(Supplier::DeletePatch);

pub fn rules() -> Vec<Rule> {
    vec![
        Rule::new(
            "CG-11, CG-17",
            "removal deletes the generator entry and its inputs",
            generated_removed,
        ),
        Rule::new(
            "CG-11 shared",
            "an input that another generator reads stays",
            shared_input,
        ),
        Rule::new(
            "DP-1, DP-2",
            "a patch deletes an inherited object",
            inherited_removed,
        ),
        Rule::new(
            "DP-3",
            "the patch goes when the object is back",
            inherited_restored,
        ),
        Rule::new(
            "DP-8",
            "patches of objects of one name have files of their own",
            same_name,
        ),
        Rule::new(
            "DP-9",
            "an orphaned replicas entry is removed",
            orphaned_replicas,
        ),
    ]
}

fn delete(case: &mut Case, name: &str, expect: Expect) {
    let objects = case.before.clone();
    for object in objects.iter().filter(|it| name_of(it) == name) {
        case.delete(object, expect);
    }
}

fn generated_removed(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    builder.unrelated_files();
    let home = builder.home.clone();
    let count = builder.many();
    let made: Vec<Generator> = (0..count)
        .map(|_| {
            let (with_literals, with_files) =
                builder
                    .rng
                    .one(&[(true, true), (true, false), (false, true)]);
            generator(&mut builder, &home, 1, with_literals, with_files)
        })
        .collect();
    let stays = made.len() - builder.rng.below(2);
    let path = builder.kustomization(&home);
    let mut case = builder.finish()?;
    case.may_edit(&path);
    for generator in made.iter().take(stays) {
        generator.inputs().for_each(|input| case.may_edit(input));
        delete(&mut case, &generator.name, Expect::Written(Supplier::List));
    }
    (!case.events.is_empty()).then_some(case)
}

fn shared_input(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    builder.unrelated_files();
    let home = builder.home.clone();
    builder.file(&format!("{home}/shared.txt"), "kept\n");
    let mut names = Vec::new();
    for _ in 0..2 + builder.rng.below(3) {
        let name = builder.name("settings");
        let entry = json!({
            "name": name, "namespace": crate::plain_folders::objects::TEAM, "files": ["key=shared.txt"],
            "options": {"disableNameSuffixHash": true},
        });
        builder.entry(&home, "configMapGenerator", entry);
        names.push(name);
    }
    let stays = builder.rng.below(names.len());
    names.remove(stays);
    let path = builder.kustomization(&home);
    let mut case = builder.finish()?;
    case.may_edit(&path);
    for name in names {
        delete(&mut case, &name, Expect::Written(Supplier::List));
    }
    Some(case)
}

/// Puts objects into a base; returns their names.
fn inherited(builder: &mut CaseBuilder<'_>) -> Vec<String> {
    builder.unrelated_files();
    let stays = builder.object(Kind::ConfigMap);
    builder.put_alone(stays);
    let count = builder.many();
    let objects = (0..count).map(|_| {
        let kind = Kind::draw(builder.rng);
        let value = builder.object(kind);
        name_of(&builder.put(value).value)
    });
    objects.collect()
}

fn inherited_removed(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::overlay(rng);
    let names = inherited(&mut builder);
    let case = builder.finish()?;
    Some(delete_inherited(case, &names))
}

/// Deletes inherited objects and expects delete patches for them.
fn delete_inherited(mut case: Case, names: &[String]) -> Case {
    case.allows_any_file = true;
    for name in names {
        delete(&mut case, name, PATCHED);
    }
    case
}

fn inherited_restored(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::overlay(rng);
    let names = inherited(&mut builder);
    let mut rng = builder.rng.clone();
    let gone = delete_inherited(builder.finish()?, &names);
    let before = gone.before.clone();
    let planned = verify::check_plan(&gone).ok()?;
    let built = ours::objects(&planned.after, ROOT);
    let mut case = Case::new(planned.after, gone.roots, built, gone.policy)?;
    case.allows_any_file = true;
    let is_back = |object: &&Value| names.contains(&name_of(object));
    for object in before.iter().filter(is_back) {
        if !rng.once_in(4) {
            case.create(object.clone(), PATCHED, &mut rng);
        }
    }
    (!case.events.is_empty()).then_some(case)
}

fn same_name(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::overlay(rng);
    // A `namespace:` in the root would give both objects the same identity.
    (!builder.root_gives_namespace()).then_some(())?;
    builder.unrelated_documents();
    builder.gives_namespace = false;
    let mut names = Vec::new();
    for _ in 0..builder.many() {
        let kind = builder
            .rng
            .one(&[Kind::ConfigMap, Kind::Service, Kind::Deployment]);
        let mut value = builder.object(kind);
        for namespace in ["team-a", "team-b"] {
            value["metadata"]["namespace"] = namespace.into();
            builder.put_alone(value.clone());
        }
        names.push(name_of(&value));
    }
    let case = builder.finish()?;
    Some(delete_inherited(case, &names))
}

fn orphaned_replicas(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::overlay(rng);
    let names = inherited(&mut builder);
    let mut scaled = Vec::new();
    for _ in 0..1 + builder.rng.below(3) {
        let kind = builder.rng.one(&[Kind::Deployment, Kind::StatefulSet]);
        let value = builder.object(kind);
        let name = name_of(&builder.put(value).value);
        let entry = json!({"name": name, "count": builder.rng.below(9)});
        builder.entry(ROOT, "replicas", entry);
        scaled.push(name);
    }
    let case = builder.finish()?;
    scaled.extend(names.into_iter().take(2));
    Some(delete_inherited(case, &scaled))
}
