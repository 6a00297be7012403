//! Writes delete patches and recognizes those that we wrote.

use model::files::ReadError;
use model::{FolderPath, RepoPath};
use serde_json::{Map, Value, json};

use super::entries;
use super::rewrite::{Held, Rewrite};
use crate::merge::is_delete;
use crate::node::FileId;
use crate::object::{Home, Id};
use crate::path::{Destination, follow};
use crate::read::{Purpose, manifests};
use model::segment;

const HEAD: &str = "# Owned by GitOps Reverser, which removes this file when the object is back. Edit it, and it stays.\n";

/// Returns the delete patch for an object. It contains only the object's id at the stage where patches apply.
pub(super) fn authored(id: &Id) -> String {
    let mut metadata = Map::from_iter([("name".to_owned(), json!(id.name))]);
    if let Some(namespace) = id.namespace.spelled() {
        metadata.insert("namespace".to_owned(), json!(namespace));
    }
    let api_version = match &*id.group {
        "" => id.version.clone(),
        group => format!("{group}/{}", id.version),
    };
    let fields = [
        ("apiVersion", json!(api_version)),
        ("kind", json!(id.kind)),
        ("metadata", Value::Object(metadata)),
        ("$patch", json!("delete")),
    ];
    let fields = fields.map(|(key, value)| (key.to_owned(), value));
    HEAD.to_owned() + &yaml::canonical(&Map::from_iter(fields))
}

/// Names a patch file after the object's kind and name, adding namespace and group as needed to avoid collisions.
/// `None` if the name is too long for a file system.
pub(crate) fn file_name(id: &Id, others: &[&Id]) -> Option<String> {
    let taken: Vec<String> = others.iter().flat_map(|other| names(other)).collect();
    let names = names(id);
    let free = names.iter().find(|name| !taken.contains(name));
    let name = free.or(names.last())?;
    (name.len() <= segment::MAX_BYTES).then(|| name.clone())
}

/// Returns the names that the file of a patch may have, the one to take first.
fn names(id: &Id) -> Vec<String> {
    let namespace = match &id.namespace {
        Home::Namespace(namespace) => Some(namespace.as_str()),
        Home::Cluster => None,
    };
    let group = match &*id.group {
        "" => "core",
        group => group,
    };
    let kind = id.kind.to_lowercase();
    let name = |parts: &[&str]| {
        let parts = [&[kind.as_str(), &id.name], parts].concat();
        segment::value(&format!("{}-delete.yaml", parts.join("-")))
    };
    match namespace {
        Some(namespace) => vec![
            name(&[]),
            name(&[namespace]),
            name(&[group]),
            name(&[namespace, group]),
        ],
        None => vec![name(&[]), name(&[group])],
    }
}

/// A patch that deletes one or more objects.
#[derive(Debug)]
pub(super) struct Listed {
    pub(super) path: RepoPath,
    /// Its position among the patches of the kustomization.
    pub(super) at: usize,
    /// The object that it deletes; none if a person's target selects it.
    pub(super) ids: Vec<Id>,
    /// Whether the file holds exactly what we write, and no target says otherwise.
    pub(super) is_ours: bool,
}

/// Returns the patches of a kustomization that take objects away, in its order.
pub(super) fn listed(
    rewrite: &Rewrite<'_>,
    folder: &FolderPath,
    kustomization: &str,
) -> Result<Vec<Listed>, ReadError> {
    let mut found = Vec::new();
    for entry in entries::patches(kustomization) {
        let Destination::Path(path) = follow(folder, &entry.path) else {
            continue;
        };
        let Held::Bytes(bytes) = rewrite.held(&path)? else {
            continue;
        };
        let Ok(manifests) = manifests(&bytes, FileId(0), Purpose::Patches) else {
            continue;
        };
        let deletes = manifests.list.iter().filter(|it| is_delete(&it.node));
        let ids: Vec<Id> = deletes.map(|it| Id::of(&it.node)).collect();
        let [first, ..] = ids.as_slice() else {
            continue;
        };
        let names_objects = entries::selects_only(&entry.target, first);
        let is_ours = names_objects && *bytes == *authored(first).as_bytes();
        found.push(Listed {
            path,
            at: entry.at,
            ids: if names_objects { ids } else { Vec::new() },
            is_ours,
        });
    }
    Ok(found)
}
