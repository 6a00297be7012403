//! Where the document of a new object goes.

use std::collections::BTreeMap;

use model::{RefusalCode, RepoPath};
use serde_json::{Value, json};

use super::Row;
use super::case::{After, Case, Draft, path};
use super::objects::{Kind, id_of, word};
use super::tweak::{Tweak, some};
use crate::rng::Rng;

pub fn rows() -> Vec<Row> {
    vec![
        Row::promised(
            "PL-1 PL-18",
            "by type, else by default, else the built-in path",
            pl_1,
        ),
        Row::promised("PL-2", "where others of the type live is no reason", pl_2),
        Row::promised("PL-3", "a key means exactly one type in one version", pl_3),
        Row::promised("PL-4", "namespace, group, resource, name", pl_4),
        Row::promised(
            "PL-15",
            "several new objects share a file, in one order",
            pl_15,
        ),
        Row::allowed("PL-16 MD-5", "a new object joins the file of others", pl_16),
        Row::promised(
            "PL-17",
            "what is placed stays, whatever its labels say later",
            pl_17,
        ),
        Row::promised(
            "PL-17 PI-7",
            "deleted and made again in one batch, it stays where it is",
            pi_7,
        ),
        Row::promised(
            "PL-13 PL-19",
            "no legal path is a refusal, and no other rung",
            pl_19,
        ),
        Row::promised(
            "RG-2",
            "a new file in a plain folder is registered nowhere",
            rg_2,
        ),
        Row::promised(
            "RG-4",
            "a kustomization above the folder is never edited",
            rg_4,
        ),
    ]
}

/// Upserts a random object that has no document.
pub(super) fn newcomer(draft: &mut Draft<'_>, kind: Kind) -> Value {
    let value = draft.object(kind);
    draft.arrives(&value)
}

/// The built-in path, as `docs/guides/placement.md` describes it.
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

fn pl_1(rng: &mut Rng) -> Option<Case> {
    let mut draft = Draft::new(rng);
    let kind = Kind::draw(draft.rng);
    draft.surroundings();
    let value = newcomer(&mut draft, kind);
    let name = value["metadata"]["name"]
        .as_str()
        .unwrap_or_default()
        .to_owned();
    let (by_type, default) = (draft.rng.once_in(2), draft.rng.once_in(2));
    let key = key_of(kind);
    let mut routes = vec![("v1/secrets", "{namespace}/secrets/{name}.sops.yaml")];
    if by_type {
        routes.push((key.as_str(), "types/{name}.yaml"));
    }
    draft.place(&routes, default.then_some("rest/{kindLower}-{name}.yml"));
    let kind_lower = kind.served().kind.to_lowercase();
    let file = match (by_type, default) {
        (true, _) => path(&format!("types/{name}.yaml")),
        (false, true) => path(&format!("rest/{kind_lower}-{name}.yml")),
        (false, false) => built_in(&value),
    };
    draft.comes(&file, value);
    Some(draft.finish())
}

fn pl_2(rng: &mut Rng) -> Option<Case> {
    let mut draft = Draft::new(rng);
    let kind = Kind::draw(draft.rng);
    let elsewhere = draft.path();
    for _ in 0..1 + draft.rng.below(4) {
        let other = draft.object(kind);
        draft.put(&elsewhere, other);
    }
    let value = newcomer(&mut draft, kind);
    draft.comes(&built_in(&value), value);
    Some(draft.finish())
}

fn pl_3(rng: &mut Rng) -> Option<Case> {
    let mut draft = Draft::new(rng);
    let kind = Kind::draw(draft.rng);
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
    let near = draft.rng.pick(&close)?.clone();
    draft.place(&[(near.as_str(), "wrong/{name}.yaml")], None);
    let value = newcomer(&mut draft, kind);
    draft.comes(&built_in(&value), value);
    Some(draft.finish())
}

fn pl_4(rng: &mut Rng) -> Option<Case> {
    let mut draft = Draft::new(rng);
    draft.surroundings();
    for _ in 0..1 + draft.rng.below(3) {
        let kind = Kind::draw(draft.rng);
        let value = newcomer(&mut draft, kind);
        draft.comes(&built_in(&value), value);
    }
    Some(draft.finish())
}

fn pl_15(rng: &mut Rng) -> Option<Case> {
    let mut draft = Draft::new(rng);
    draft.surroundings();
    draft.place(
        &[("v1/secrets", "{namespace}/{name}.sops.yaml")],
        Some("bundle/all.yaml"),
    );
    let mut arrived = BTreeMap::new();
    for _ in 0..2 + draft.rng.below(4) {
        let kind = Kind::draw(draft.rng);
        let value = newcomer(&mut draft, kind);
        arrived.insert(id_of(&value), value);
    }
    for value in arrived.into_values() {
        draft.comes(&path("bundle/all.yaml"), value);
    }
    Some(draft.finish())
}

fn pl_16(rng: &mut Rng) -> Option<Case> {
    let mut draft = Draft::new(rng);
    let kind = Kind::draw(draft.rng);
    let key = key_of(kind);
    draft.place(&[(key.as_str(), "bundle.yaml")], None);
    let file = path("bundle.yaml");
    for _ in 0..1 + draft.rng.below(3) {
        let kind = Kind::draw(draft.rng);
        let standing = draft.object(kind);
        draft.put(&file, standing);
    }
    let value = newcomer(&mut draft, kind);
    draft.comes(&file, value);
    Some(draft.finish())
}

fn pl_17(rng: &mut Rng) -> Option<Case> {
    let mut draft = Draft::new(rng);
    let kind = Kind::draw(draft.rng);
    let mut value = draft.object(kind);
    value["metadata"]["labels"]["team"] = json!(word(draft.rng));
    let key = key_of(kind);
    draft.place(&[(key.as_str(), "{label:team}/{name}.yaml")], None);
    let team = value.pointer("/metadata/labels/team")?.as_str()?;
    let name = value["metadata"]["name"].as_str()?;
    let file = path(&format!("{team}/{name}.yaml"));
    let tweak = draft.rng.one(&[Tweak::Label, Tweak::Unlabel]);
    let wanted = tweak.apply(&value, draft.rng)?;
    let at = draft.put(&file, value);
    draft.edit(&at, wanted);
    Some(draft.finish())
}

fn pi_7(rng: &mut Rng) -> Option<Case> {
    let mut draft = Draft::new(rng);
    let kind = Kind::draw(draft.rng);
    let value = draft.object(kind);
    let wanted = some(&value, draft.rng)?;
    let key = key_of(kind);
    draft.place(&[(key.as_str(), "declared/{name}.yaml")], None);
    let at = draft.put_anywhere(value.clone());
    draft.goes(&value);
    draft.edit(&at, wanted);
    Some(draft.finish())
}

fn pl_19(rng: &mut Rng) -> Option<Case> {
    let mut draft = Draft::new(rng);
    let kind = Kind::draw(draft.rng);
    let value = newcomer(&mut draft, kind);
    let name = value["metadata"]["name"].as_str()?.to_owned();
    let key = key_of(kind);
    let template = "declared/{name}.yaml";
    draft.place(&[(key.as_str(), template)], None);
    let below = format!("declared/{name}.yaml");
    match draft.rng.below(3) {
        0 => draft.file(&format!("{below}/note.txt"), "a folder stands here\n"),
        1 => draft.file("declared", "a file stands where a folder should be\n"),
        _ => {
            let long = word(draft.rng).repeat(60);
            let template = format!("declared/{long}{{name}}.yaml");
            draft.place(&[(key.as_str(), template.as_str())], None);
        }
    }
    draft.refuses(&value, RefusalCode::InvalidPath);
    // The other objects of the batch are written.
    let other = draft.object(Kind::ConfigMap);
    if kind != Kind::ConfigMap {
        let other = draft.arrives(&other);
        draft.comes(&built_in(&other), other);
    }
    Some(draft.finish())
}

fn rg_2(rng: &mut Rng) -> Option<Case> {
    let mut draft = Draft::new(rng);
    let file = path("apps/existing.yaml");
    draft.bystanders(&file, 2);
    let kind = Kind::draw(draft.rng);
    let key = key_of(kind);
    draft.place(&[(key.as_str(), "apps/{name}.yaml")], None);
    let value = newcomer(&mut draft, kind);
    let name = value["metadata"]["name"].as_str()?.to_owned();
    draft.comes(&path(&format!("apps/{name}.yaml")), value);
    Some(draft.finish())
}

fn rg_4(rng: &mut Rng) -> Option<Case> {
    let mut draft = Draft::new(rng);
    let above = RepoPath::new("kustomization.yaml").ok()?;
    let kind = Kind::draw(draft.rng);
    let is_listed = draft.rng.once_in(2);
    let list = match is_listed {
        true => "resources:\n  - live/a.yaml # ours\n",
        false => "resources: []\n",
    };
    draft.file_at(&above, list.as_bytes());
    if draft.rng.once_in(2) {
        let value = draft.object(kind);
        draft.put(&path("a.yaml"), value.clone());
        draft.goes(&value);
        match is_listed {
            // It would leave the build above without a file that it lists.
            true => draft.refuses(&value, RefusalCode::WriteBoundaryRefused),
            false => draft.host_limiter(&path("a.yaml"), After::Gone),
        }
    } else {
        let value = newcomer(&mut draft, kind);
        draft.comes(&built_in(&value), value);
    }
    Some(draft.finish())
}
