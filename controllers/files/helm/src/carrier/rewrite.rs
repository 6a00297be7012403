//! What a post-renderer or a kustomization may change after Helm. No render proves an edit of such an object.

use manifests::folder::helm::resolve;
use manifests::yaml;
use model::{DesiredObject, FileTree, ReadError, RepoPath};
use serde_json::Value;

use super::repository::documents;
use super::{Release, items, text};

/// An empty condition holds for every object.
#[derive(Clone)]
pub(super) struct Rewrite {
    description: String,
    kind: String,
    name: String,
    image: String,
}

/// Reads a kustomization, or a post-renderer, which has no file.
pub(super) fn read(
    kustomization: &Value,
    file: Option<&RepoPath>,
    tree: FileTree<'_>,
) -> Result<Vec<Rewrite>, ReadError> {
    let mut found = Vec::new();
    let any = &Value::Null;
    for (key, value) in kustomization.as_object().into_iter().flatten() {
        let mut add = |kind: &Value, name: &Value, image: &Value| {
            found.push(Rewrite {
                description: format!(
                    "{key} of {}",
                    file.map_or("a post-renderer", RepoPath::as_str)
                ),
                kind: literal(kind),
                name: literal(name),
                image: literal(image),
            });
        };
        if matches!(key.as_str(), "namePrefix" | "nameSuffix") && !text(value).is_empty() {
            add(any, any, any);
        }
        for entry in items(value) {
            match key.as_str() {
                "images" | "imageTags" => {
                    add(any, any, &entry["name"]);
                    add(any, any, entry.get("newName").unwrap_or(&entry["name"]));
                }
                "replicas" => {
                    for kind in [
                        "Deployment",
                        "StatefulSet",
                        "ReplicaSet",
                        "ReplicationController",
                    ] {
                        add(&kind.into(), &entry["name"], any);
                    }
                }
                "configMapGenerator" => add(&"ConfigMap".into(), &entry["name"], any),
                "replacements" | "transformers" => add(any, any, any),
                "patches" | "patchesJson6902" if entry["target"].is_object() => {
                    add(&entry["target"]["kind"], &entry["target"]["name"], any);
                }
                "patches" | "patchesStrategicMerge" => {
                    for patch in patches(entry, file, tree)? {
                        add(&patch["kind"], &patch["metadata"]["name"], any);
                    }
                }
                _ => {}
            }
        }
    }
    Ok(found)
}

/// Returns the documents of a patch without a target.
fn patches(
    entry: &Value,
    file: Option<&RepoPath>,
    tree: FileTree<'_>,
) -> Result<Vec<Value>, ReadError> {
    let source = text(entry.get("patch").or(entry.get("path")).unwrap_or(entry));
    let path = file.and_then(|it| resolve(it.parent().as_str(), source));
    let mut found = match path.filter(|it| tree.files.get(it).is_some()) {
        Some(path) => documents(tree, &path)?,
        None => yaml::values(source).unwrap_or_default(),
    };
    found.retain(|it| !it.is_null());
    Ok(if found.is_empty() {
        vec![entry.clone()]
    } else {
        found
    })
}

/// Returns the empty condition for a regular expression or a token.
fn literal(pattern: &Value) -> String {
    let is_literal = |it: &&str| {
        it.chars()
            .all(|it| it.is_ascii_alphanumeric() || "-_./:".contains(it))
    };
    pattern
        .as_str()
        .filter(is_literal)
        .unwrap_or_default()
        .to_owned()
}

impl Release {
    /// Describes something that may change this object after Helm has rendered it.
    pub fn rewriter_of(&self, object: &DesiredObject) -> Option<&str> {
        let content = Value::Object(object.value()).to_string();
        let found = self.rewrites.iter().find(|it| {
            ["", &object.served().kind].contains(&it.kind.as_str())
                && ["", object.id().name.as_str()].contains(&it.name.as_str())
                && (it.image.is_empty()
                    || [':', '@', '"']
                        .iter()
                        .any(|end| content.contains(&format!("\"image\":\"{}{end}", it.image))))
        });
        found.map(|it| it.description.as_str())
    }
}
