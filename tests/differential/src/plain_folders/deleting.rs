//! Documents whose object is gone.

use std::collections::BTreeSet;

use manifests::Intent;
use manifests::plan::PruneMode;
use model::{Collection, Namespace, Scope, Selector};
use serde_json::{Map, Value, json};

use super::Rule;
use super::case::{After, At, Case, CaseBuilder, Document, Expected, path};
use super::keyring::encrypt;
use super::objects::{Kind, TEAM, id_of, live, object};
use super::tweak::tweaked;
use super::yaml_writer::{Style, write};
use crate::rng::Rng;

pub fn rules() -> Vec<Rule> {
    vec![
        Rule::required(
            "DL-1 DL-11",
            "each prune mode, for delete events and sweeps",
            prune_modes,
        ),
        Rule::required("DL-2 DL-4", "a document is removed at any path", any_path),
        Rule::required(
            "DL-3",
            "a sweep covers its type and scope, in every namespace or one",
            sweep_scope,
        ),
        Rule::required(
            "DL-4 unknown",
            "an object without a document is a no-op",
            no_document,
        ),
        Rule::required(
            "DL-5",
            "one of several documents, the first or any",
            one_document,
        ),
        Rule::required(
            "DL-6 DL-14",
            "the last document deletes only its file",
            whole_file,
        ),
        Rule::required(
            "DL-8",
            "a document that nobody can edit, or that is encrypted",
            not_editable,
        ),
        Rule::required("DL-10", "unwatched namespaces are not swept", unwatched),
        Rule::required("DL-12", "a sweep keeps non-manifest files", other_files),
    ]
}

/// A snapshot of one kind with exactly these objects.
fn sweep(
    kind: Kind,
    scope: Scope,
    objects: &[Value],
    protected: &[Value],
    rng: &mut Rng,
) -> Intent {
    let collection = Collection {
        type_id: kind.served().type_id,
        scope,
        selector: Selector::everything(),
    };
    Intent::Sweep {
        collection,
        objects: objects
            .iter()
            .map(|value| std::sync::Arc::new(live(value, rng).into()))
            .collect(),
        protected: protected.iter().map(id_of).collect(),
    }
}

fn scope_of(kind: Kind) -> Scope {
    if kind.is_namespaced() {
        Scope::AllNamespaces
    } else {
        Scope::Cluster
    }
}

fn expect_removed(builder: &mut CaseBuilder<'_>, at: &At, value: &Value) {
    builder.expect_document(at, Expected::Removed(at.index, id_of(value)));
}

fn prune_modes(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    let mode = builder
        .rng
        .one(&[PruneMode::Never, PruneMode::OnEvent, PruneMode::Always]);
    let is_swept = builder.rng.once_in(2);
    builder.policy.prune = mode;
    let kind = Kind::draw(builder.rng);
    let (gone, stays) = (builder.object(kind), builder.object(kind));
    let wanted = tweaked(&stays, builder.rng)?;
    let file = builder.path();
    let at = builder.put(&file, gone.clone());
    let other = builder.put(&file, stays);
    if is_swept {
        let intent = sweep(
            kind,
            scope_of(kind),
            std::slice::from_ref(&wanted),
            &[],
            builder.rng,
        );
        builder.push_intent(intent);
    } else {
        builder.delete(&gone);
        builder.upsert(&wanted);
    }
    builder.expect_document(&other, Expected::Edited(other.index, wanted));
    match (mode, is_swept) {
        // No document here has a removal mark.
        (PruneMode::Never | PruneMode::Created, _) | (PruneMode::OnEvent, true) => {
            builder.expect_retained(&gone);
        }
        (PruneMode::OnEvent, false) | (PruneMode::Always, _) => {
            expect_removed(&mut builder, &at, &gone);
        }
    }
    Some(builder.finish())
}

fn any_path(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    builder.unrelated_files();
    for _ in 0..1 + builder.rng.below(3) {
        let kind = Kind::draw(builder.rng);
        let gone = builder.object(kind);
        let at = builder.put_anywhere(gone.clone());
        builder.delete(&gone);
        expect_removed(&mut builder, &at, &gone);
    }
    Some(builder.finish())
}

fn sweep_scope(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    builder.policy.prune = PruneMode::Always;
    let kind = builder.rng.one(&Kind::PLAIN);
    let one_namespace = builder.rng.once_in(2);
    let scope = if one_namespace {
        Scope::Namespace(Namespace::new(TEAM).ok()?)
    } else {
        Scope::AllNamespaces
    };
    let file = builder.path();
    let (mut objects, mut protected) = (Vec::new(), Vec::new());
    for _ in 0..3 + builder.rng.below(4) {
        let other = builder.rng.one(&Kind::PLAIN);
        let of_kind = if builder.rng.once_in(3) { other } else { kind };
        let mut value = builder.object(of_kind);
        let is_elsewhere = builder.rng.once_in(3);
        if is_elsewhere {
            value["metadata"]["namespace"] = json!("team-b");
        }
        let at = builder.put(&file, value.clone());
        let is_covered = of_kind == kind && !(is_elsewhere && one_namespace);
        match builder.rng.below(3) {
            0 if is_covered => objects.push(value),
            1 if is_covered => protected.push(value),
            _ if is_covered => expect_removed(&mut builder, &at, &value),
            _ => {}
        }
    }
    let intent = sweep(kind, scope, &objects, &protected, builder.rng);
    builder.push_intent(intent);
    Some(builder.finish())
}

fn no_document(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    builder.unrelated_files();
    let file = builder.path();
    builder.unrelated_documents(&file, 2);
    let kind = Kind::draw(builder.rng);
    let gone = builder.object(kind);
    builder.delete(&gone);
    Some(builder.finish())
}

fn one_document(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    let file = builder.path();
    let before = builder.rng.below(3);
    builder.unrelated_documents(&file, before);
    let kind = Kind::draw(builder.rng);
    let gone = builder.object(kind);
    let at = builder.put(&file, gone.clone());
    let behind = builder.rng.below(3);
    builder.unrelated_documents(&file, if before == 0 { behind + 1 } else { behind });
    builder.delete(&gone);
    expect_removed(&mut builder, &at, &gone);
    Some(builder.finish())
}

fn whole_file(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    builder.unrelated_files();
    builder.file("apps/README.md", "# Apps\n");
    builder.file("apps/.gitkeep", "");
    let file = path("apps/all.yaml");
    for _ in 0..1 + builder.rng.below(3) {
        let kind = Kind::draw(builder.rng);
        let gone = builder.object(kind);
        let at = builder.put(&file, gone.clone());
        builder.delete(&gone);
        expect_removed(&mut builder, &at, &gone);
    }
    Some(builder.finish())
}

/// Makes a document with a duplicate key, which cannot be edited safely.
pub(super) fn with_duplicate_key(value: &Value, rng: &mut Rng) -> Document {
    let mut value = value.clone();
    value["zeta"] = json!(1);
    let style = Style {
        shuffled: false,
        ..Style::draw(rng)
    };
    let written = write(value.as_object().unwrap_or(&Map::new()), style, 0, rng);
    Document::written(value, format!("{}zeta: 1\n", written.text))
}

fn not_editable(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    if builder.rng.once_in(2) {
        let secret = builder.object(Kind::Secret);
        let file = path("elsewhere/of-old.yaml");
        let seed = builder.rng.number();
        let text = encrypt(&id_of(&secret), &secret, false, seed);
        builder.file_at(&file, text.as_bytes());
        builder.delete(&secret);
        builder.expect_file(&file, After::Deleted);
        return Some(builder.finish());
    }
    let value = builder.object(Kind::ConfigMap);
    let file = builder.path();
    builder.unrelated_documents(&file, 1);
    let document = with_duplicate_key(&value, builder.rng);
    let at = builder.put_document(&file, document);
    builder.unrelated_documents(&file, 1);
    builder.delete(&value);
    expect_removed(&mut builder, &at, &value);
    Some(builder.finish())
}

/// The target follows one namespace now and followed two before.
fn unwatched(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    builder.policy.prune = PruneMode::Always;
    let kind = builder.rng.one(&Kind::PLAIN);
    let name = builder.name("elsewhere");
    let mut elsewhere = object(kind, &name, builder.rng);
    elsewhere["metadata"]["namespace"] = json!("team-b");
    let gone = builder.object(kind);
    let file = builder.path();
    builder.put(&file, elsewhere);
    let at = builder.put(&file, gone.clone());
    let scope = Scope::Namespace(Namespace::new(TEAM).ok()?);
    let intent = sweep(kind, scope, &[], &[], builder.rng);
    builder.push_intent(intent);
    expect_removed(&mut builder, &at, &gone);
    Some(builder.finish())
}

fn other_files(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    builder.policy.prune = PruneMode::Always;
    builder.file("README.md", "# Mirrored\n");
    builder.file(".gittargetignore", "# nothing\n");
    builder.file(".sops.yaml", "creation_rules: []\n");
    builder.file("apps/script.sh", "#!/bin/sh\n");
    let kinds: BTreeSet<usize> = (0..3)
        .map(|_| builder.rng.below(Kind::PLAIN.len()))
        .collect();
    for kind in kinds.into_iter().map(|index| Kind::PLAIN[index]) {
        let gone = builder.object(kind);
        let at = builder.put_alone(gone.clone());
        expect_removed(&mut builder, &at, &gone);
        let intent = sweep(kind, scope_of(kind), &[], &[], builder.rng);
        builder.push_intent(intent);
    }
    Some(builder.finish())
}
