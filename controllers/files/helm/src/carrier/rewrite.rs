//! What a post-renderer or a kustomization may change after Helm. No render proves an edit of such a field.

use manifests::folder::helm::resolve;
use model::{Edit, FieldPath};
use model::{FileTree, ReadError, RepoPath};
use serde_json::Value;

use super::repository::documents;
use super::{Release, items, text};

/// An empty condition holds for every object.
#[derive(Clone)]
pub(super) struct Rewrite {
    description: String,
    kind: String,
    name: String,
    fields: Fields,
}

/// What a rewrite changes in an object.
#[derive(Clone)]
enum Fields {
    /// Everything below these keys, in every item of the lists on the way.
    Below(Vec<String>),
    /// The fields of a strategic merge patch.
    Merged(Value),
    Image(String),
}

const ALL: Fields = Fields::Below(Vec::new());

impl Fields {
    fn below(pointer: &str) -> Self {
        let keys = pointer
            .split('/')
            .skip(1)
            .filter(|step| *step != "-" && step.parse::<usize>().is_err());
        Self::Below(
            keys.map(|key| key.replace("~1", "/").replace("~0", "~"))
                .collect(),
        )
    }

    fn of_patch(patch: &Value) -> Vec<Self> {
        let is_literal = |patch: &Value| !patch.to_string().contains('$');
        match patch {
            Value::Array(operations) => {
                let pointers = operations.iter().flat_map(|operation| {
                    operation
                        .get("from")
                        .into_iter()
                        .chain([&operation["path"]])
                });
                pointers
                    .map(|pointer| {
                        if is_literal(pointer) {
                            Self::below(text(pointer))
                        } else {
                            ALL
                        }
                    })
                    .collect()
            }
            _ if patch.get("kind").is_some() && is_literal(patch) => {
                vec![Self::Merged(patch.clone())]
            }
            _ => vec![ALL],
        }
    }

    fn overlaps(&self, field: &FieldPath, object: &Edit) -> bool {
        match self {
            Self::Below(keys) => keys.iter().zip(field.keys()).all(|(one, other)| one == other),
            Self::Merged(patch) => {
                let mut around = std::iter::successors(field.parent(), FieldPath::parent);
                field.get(patch).is_some() || around.any(|outer| outer.get(patch).is_some_and(Value::is_null))
            }
            Self::Image(name) => [&**object, &object.before()].iter().any(|state| {
                let content = serde_json::json!({field.key().unwrap_or_default(): field.get(&state.value().into())}).to_string();
                let mut images = content.split("\"image\":\"").skip(1);
                images.any(|image| name.is_empty() || image.strip_prefix(name).is_some_and(|rest| rest.starts_with([':', '@', '"'])))
            }),
        }
    }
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
        let mut add = |kind: &Value, name: &Value, fields: Fields| {
            found.push(Rewrite {
                description: format!(
                    "{key} of {}",
                    file.map_or("a post-renderer", RepoPath::as_str)
                ),
                kind: literal(kind),
                name: literal(name),
                fields,
            });
        };

        if matches!(key.as_str(), "namePrefix" | "nameSuffix") && !text(value).is_empty() {
            add(any, any, ALL);
        }
        for entry in items(value) {
            match key.as_str() {
                "images" | "imageTags" => {
                    add(any, any, Fields::Image(literal(&entry["name"])));
                    add(
                        any,
                        any,
                        Fields::Image(literal(entry.get("newName").unwrap_or(&entry["name"]))),
                    );
                }
                "replicas" => {
                    for kind in [
                        "Deployment",
                        "StatefulSet",
                        "ReplicaSet",
                        "ReplicationController",
                    ] {
                        add(
                            &kind.into(),
                            &entry["name"],
                            Fields::below("/spec/replicas"),
                        );
                    }
                }
                "configMapGenerator" => add(&"ConfigMap".into(), &entry["name"], ALL),
                "replacements" | "transformers" => add(any, any, ALL),
                "patches" | "patchesJson6902" | "patchesStrategicMerge" => {
                    for patch in patches(entry, file, tree)? {
                        let (kind, name) =
                            match entry.get("target").filter(|target| target.is_object()) {
                                Some(target) => (&target["kind"], &target["name"]),
                                None => (&patch["kind"], &patch["metadata"]["name"]),
                            };
                        Fields::of_patch(&patch)
                            .into_iter()
                            .for_each(|fields| add(kind, name, fields));
                    }
                }
                _ => {}
            }
        }
    }
    Ok(found)
}

/// Returns the documents of a patch.
fn patches(
    entry: &Value,
    file: Option<&RepoPath>,
    tree: FileTree<'_>,
) -> Result<Vec<Value>, ReadError> {
    let source = text(entry.get("patch").or(entry.get("path")).unwrap_or(entry));
    let path = file.and_then(|file| resolve(file.parent().as_str(), source));
    let mut found = match path.filter(|path| tree.files.get(path).is_some()) {
        Some(path) => documents(tree, &path)?,
        None => yaml::values(source).unwrap_or_default(),
    };
    found.retain(|patch| !patch.is_null());
    Ok(if found.is_empty() {
        vec![entry.clone()]
    } else {
        found
    })
}

/// Returns the empty condition for a regular expression or a token.
fn literal(pattern: &Value) -> String {
    let is_literal = |text: &&str| {
        text.chars()
            .all(|letter| letter.is_ascii_alphanumeric() || "-_./:".contains(letter))
    };
    pattern
        .as_str()
        .filter(is_literal)
        .unwrap_or_default()
        .to_owned()
}

impl Release {
    /// Whether anything of a person may change its output after Helm.
    pub fn is_rewritten(&self) -> bool {
        !self.rewrites.is_empty()
    }

    /// Describes something that may change a field after Helm has rendered it.
    pub fn rewriter_of(&self, object: &Edit, field: &FieldPath) -> Option<&str> {
        let found = self.rewrites.iter().find(|rewrite| {
            ["", &object.served().kind].contains(&rewrite.kind.as_str())
                && ["", object.id().name.as_str()].contains(&rewrite.name.as_str())
                && rewrite.fields.overlaps(field, object)
        });
        found.map(|rewrite| rewrite.description.as_str())
    }
}
