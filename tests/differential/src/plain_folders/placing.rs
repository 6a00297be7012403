//! Where the document of a new object goes.

use std::collections::BTreeMap;

use model::{RefusalCode, RepoPath};
use serde_json::{Value, json};

use super::Rule;
use super::case::{After, Case, CaseBuilder, path};
use super::objects::{Kind, id_of, word};
use super::tweak::{Tweak, tweaked};
use crate::rng::Rng;

pub fn rules() -> Vec<Rule> {
    vec![
        Rule::required(
            "PL-1 PL-18",
            "by type, else by default, else the built-in path",
            precedence,
        ),
        Rule::required("PL-2", "paths of siblings are ignored", siblings),
        Rule::required(
            "PL-3",
            "a key means exactly one type in one version",
            exact_key,
        ),
        Rule::required("PL-4", "namespace, group, resource, name", default_path),
        Rule::required(
            "PL-15",
            "several new objects share a file, in one order",
            new_bundle,
        ),
        Rule::refusable(
            "PL-16 MD-5",
            "a new object joins the file of others",
            appended,
        ),
        Rule::required(
            "PL-17",
            "what is placed stays, whatever its labels say later",
            relabelled,
        ),
        Rule::required(
            "PL-17 PI-7",
            "deleted and made again in one batch, it stays where it is",
            recreated,
        ),
        Rule::required(
            "PL-13 PL-19",
            "an invalid path is refused without a fallback",
            invalid_path,
        ),
        Rule::required(
            "RG-2",
            "a new file in a plain folder is registered nowhere",
            unlisted,
        ),
        Rule::required(
            "RG-4",
            "a kustomization above the folder is never edited",
            parent_build,
        ),
    ]
}

/// Upserts a random object that has no document.
pub(super) fn new_object(builder: &mut CaseBuilder<'_>, kind: Kind) -> Value {
    let value = builder.object(kind);
    builder.upsert_new(&value)
}

/// The built-in path, as `docs/reference/placement.md` describes it.
pub(super) fn built_in(value: &Value) -> RepoPath {
    let id = id_of(value);
    let namespace = id
        .namespace
        .as_ref()
        .map_or("_cluster", |namespace| namespace.as_str());
    let group = match &*id.type_id.group {
        "" => String::new(),
        group => format!("{group}/"),
    };
    let end = if Kind::of(value).served().sensitive {
        "sops.yaml"
    } else {
        "yaml"
    };
    path(&format!(
        "{namespace}/{group}{}/{}.{end}",
        id.type_id.resource, id.name
    ))
}

pub(super) fn key_of(kind: Kind) -> String {
    let served = kind.served();
    format!("{}/{}", served.api_version(), served.type_id.resource)
}

fn precedence(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    let kind = Kind::draw(builder.rng);
    builder.unrelated_files();
    let value = new_object(&mut builder, kind);
    let name = value["metadata"]["name"]
        .as_str()
        .unwrap_or_default()
        .to_owned();
    let (by_type, default) = (builder.rng.once_in(2), builder.rng.once_in(2));
    let key = key_of(kind);
    let mut routes = vec![("v1/secrets", "{namespace}/secrets/{name}.sops.yaml")];
    if by_type {
        routes.push((key.as_str(), "types/{name}.yaml"));
    }
    builder.place(&routes, default.then_some("rest/{kindLower}-{name}.yml"));
    let kind_lower = kind.served().kind.to_lowercase();
    let file = match (by_type, default) {
        (true, _) => path(&format!("types/{name}.yaml")),
        (false, true) => path(&format!("rest/{kind_lower}-{name}.yml")),
        (false, false) => built_in(&value),
    };
    builder.expect_new(&file, value);
    Some(builder.finish())
}

fn siblings(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    let kind = Kind::draw(builder.rng);
    let elsewhere = builder.path();
    for _ in 0..1 + builder.rng.below(4) {
        let other = builder.object(kind);
        builder.put(&elsewhere, other);
    }
    let value = new_object(&mut builder, kind);
    builder.expect_new(&built_in(&value), value);
    Some(builder.finish())
}

fn exact_key(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    let kind = Kind::draw(builder.rng);
    let served = kind.served();
    let resource = &served.type_id.resource;
    let group = match &*served.type_id.group {
        "" => "other.example.com".to_owned(),
        group => group.to_owned(),
    };
    let close = [
        format!("{group}/v9/{resource}"),
        format!("x{group}/{}/{resource}", served.version),
        format!("{}/x{resource}", served.api_version()),
    ];
    let near = builder.rng.pick(&close)?.clone();
    builder.place(&[(near.as_str(), "wrong/{name}.yaml")], None);
    let value = new_object(&mut builder, kind);
    builder.expect_new(&built_in(&value), value);
    Some(builder.finish())
}

fn default_path(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    builder.unrelated_files();
    for _ in 0..1 + builder.rng.below(3) {
        let kind = Kind::draw(builder.rng);
        let value = new_object(&mut builder, kind);
        builder.expect_new(&built_in(&value), value);
    }
    Some(builder.finish())
}

fn new_bundle(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    builder.unrelated_files();
    builder.place(
        &[("v1/secrets", "{namespace}/{name}.sops.yaml")],
        Some("bundle/all.yaml"),
    );
    let mut arrived = BTreeMap::new();
    for _ in 0..2 + builder.rng.below(4) {
        let kind = Kind::draw(builder.rng);
        let value = new_object(&mut builder, kind);
        arrived.insert(id_of(&value), value);
    }
    for value in arrived.into_values() {
        builder.expect_new(&path("bundle/all.yaml"), value);
    }
    Some(builder.finish())
}

fn appended(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    let kind = Kind::draw(builder.rng);
    let key = key_of(kind);
    builder.place(&[(key.as_str(), "bundle.yaml")], None);
    let file = path("bundle.yaml");
    for _ in 0..1 + builder.rng.below(3) {
        let kind = Kind::draw(builder.rng);
        let existing = builder.object(kind);
        builder.put(&file, existing);
    }
    let value = new_object(&mut builder, kind);
    builder.expect_new(&file, value);
    Some(builder.finish())
}

fn relabelled(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    let kind = Kind::draw(builder.rng);
    let mut value = builder.object(kind);
    value["metadata"]["labels"]["team"] = json!(word(builder.rng));
    let key = key_of(kind);
    builder.place(&[(key.as_str(), "{label:team}/{name}.yaml")], None);
    let team = value.pointer("/metadata/labels/team")?.as_str()?;
    let name = value["metadata"]["name"].as_str()?;
    let file = path(&format!("{team}/{name}.yaml"));
    let tweak = builder.rng.one(&[Tweak::Label, Tweak::Unlabel]);
    let wanted = tweak.apply(&value, builder.rng)?;
    let at = builder.put(&file, value);
    builder.edit(&at, wanted);
    Some(builder.finish())
}

fn recreated(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    let kind = Kind::draw(builder.rng);
    let value = builder.object(kind);
    let wanted = tweaked(&value, builder.rng)?;
    let key = key_of(kind);
    builder.place(&[(key.as_str(), "declared/{name}.yaml")], None);
    let at = builder.put_anywhere(value.clone());
    builder.delete(&value);
    builder.edit(&at, wanted);
    Some(builder.finish())
}

fn invalid_path(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    let kind = Kind::draw(builder.rng);
    let value = new_object(&mut builder, kind);
    let name = value["metadata"]["name"].as_str()?.to_owned();
    let key = key_of(kind);
    let template = "declared/{name}.yaml";
    builder.place(&[(key.as_str(), template)], None);
    let below = format!("declared/{name}.yaml");
    match builder.rng.below(3) {
        0 => builder.file(&format!("{below}/note.txt"), "a folder stands here\n"),
        1 => builder.file("declared", "a file stands where a folder should be\n"),
        _ => {
            let long = word(builder.rng).repeat(60);
            let template = format!("declared/{long}{{name}}.yaml");
            builder.place(&[(key.as_str(), template.as_str())], None);
        }
    }
    builder.expect_refusal(&value, RefusalCode::InvalidPath);
    // The other objects of the batch are written.
    let other = builder.object(Kind::ConfigMap);
    if kind != Kind::ConfigMap {
        let other = builder.upsert_new(&other);
        builder.expect_new(&built_in(&other), other);
    }
    Some(builder.finish())
}

fn unlisted(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    let file = path("apps/existing.yaml");
    builder.unrelated_documents(&file, 2);
    let kind = Kind::draw(builder.rng);
    let key = key_of(kind);
    builder.place(&[(key.as_str(), "apps/{name}.yaml")], None);
    let value = new_object(&mut builder, kind);
    let name = value["metadata"]["name"].as_str()?.to_owned();
    builder.expect_new(&path(&format!("apps/{name}.yaml")), value);
    Some(builder.finish())
}

fn parent_build(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    let above = RepoPath::new("kustomization.yaml").ok()?;
    let kind = Kind::draw(builder.rng);
    let is_listed = builder.rng.once_in(2);
    let list = match is_listed {
        true => "resources:\n  - live/a.yaml # ours\n",
        false => "resources: []\n",
    };
    builder.file_at(&above, list.as_bytes());
    if builder.rng.once_in(2) {
        let value = builder.object(kind);
        builder.put(&path("a.yaml"), value.clone());
        builder.delete(&value);
        match is_listed {
            // It would leave the build above without a file that it lists.
            true => builder.expect_refusal(&value, RefusalCode::WriteBoundaryRefused),
            false => builder.expect_file(&path("a.yaml"), After::Deleted),
        }
    } else {
        let value = new_object(&mut builder, kind);
        builder.expect_new(&built_in(&value), value);
    }
    Some(builder.finish())
}
