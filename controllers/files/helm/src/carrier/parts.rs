//! The documents and patches that make up a layer, and the keys in them that we added.

use kustomize::change::{PATCH_HEADER, marker};
use model::{FileTree, ReadError, RepoPath};
use serde_json::Value;
use yaml::Step;

use super::layer::{Field, Layer, Place};
use super::repository::read;
use super::text;

/// What one document or patch gives to a layer.
pub(super) struct Part {
    pub(super) file: RepoPath,
    value: Value,
    marked: Vec<Vec<Step>>,
}

impl Layer {
    pub(super) fn parts(&self, tree: FileTree<'_>) -> Result<Vec<Part>, ReadError> {
        let whole = |file: &RepoPath, text: &str| {
            let marked = marker::marked(file, text)
                .into_iter()
                .map(|mark| mark[1..].to_vec());
            Part {
                file: file.clone(),
                value: self.value.clone(),
                marked: marked.collect(),
            }
        };

        Ok(match &self.place {
            Place::Hidden(_) => Vec::new(),
            Place::File(path) | Place::Defaults { path, .. } => {
                vec![whole(path, &read(tree, path)?.unwrap_or_default())]
            }
            Place::Text(field) => {
                Vec::from_iter(self.file().map(|file| whole(file, text(field.get()))))
            }
            Place::Entry { file, path } => {
                parts_in(tree, file, path, &|value| value.get("helmCharts").is_some())?
            }
            Place::Map(Field { object, path }) => {
                let is_its = |document: &Value| object.is_described_by(document);
                let mut parts = Vec::new();
                for file in &object.suppliers {
                    parts.extend(parts_in(tree, file, path, &is_its)?);
                }
                let routed = object.routed.iter().flat_map(|it| &it.document);
                for (document, (value, marks)) in
                    routed.flat_map(|it| it.parts.iter().map(move |part| (it, part)))
                {
                    parts.extend(marker::at(value, path).map(|value| Part {
                        file: document.file.clone(),
                        value: value.clone(),
                        marked: marks_below(marks, path),
                    }));
                }
                parts
            }
        })
    }
}

/// Finds a field in the matching documents, `List` items and inline patches of a file.
fn parts_in(
    tree: FileTree<'_>,
    file: &RepoPath,
    field: &[Step],
    matches: &dyn Fn(&Value) -> bool,
) -> Result<Vec<Part>, ReadError> {
    let text = read(tree, file)?.unwrap_or_default();
    let (all, mut marks) = (marker::expanded(file, &text), marker::marked(file, &text));
    marks.extend(text.starts_with(PATCH_HEADER.trim_end()).then(Vec::new));
    let (mut open, mut parts) = (vec![(Vec::new(), &all)], Vec::new());
    while let Some((path, value)) = open.pop() {
        if !matches(value) {
            open.extend(
                marker::children(value)
                    .into_iter()
                    .map(|(step, child)| ([&path[..], &[step]].concat(), child)),
            );
        } else if let Some(value) = marker::at(value, field) {
            let path = [&path[..], field].concat();
            parts.push(Part {
                file: file.clone(),
                value: value.clone(),
                marked: marks_below(&marks, &path),
            });
        }
    }
    Ok(parts)
}

/// Returns the marks within a field, from there on. One around the field marks all of it.
fn marks_below(marks: &[Vec<Step>], field: &[Step]) -> Vec<Vec<Step>> {
    let below = marks.iter().filter_map(|mark| {
        mark.strip_prefix(field)
            .or(field.starts_with(mark).then_some(&[]))
    });
    below.map(<[_]>::to_vec).collect()
}

/// Whether a key is marked wherever it is written.
pub(super) fn is_ours(parts: &[Part], keys: &[String]) -> bool {
    let path = Vec::from_iter(keys.iter().cloned().map(Step::Key));
    let mut holders = parts
        .iter()
        .filter(|part| marker::at(&part.value, &path).is_some())
        .peekable();
    holders.peek().is_some()
        && holders.all(|part| part.marked.iter().any(|mark| path.starts_with(mark)))
}

pub(super) fn marked_keys(value: &Value, above: &[String], parts: &[Part]) -> Vec<Vec<String>> {
    let entries = value.as_object().into_iter().flatten();
    let found = entries.flat_map(|(key, below)| {
        let keys = [above, std::slice::from_ref(key)].concat();
        if is_ours(parts, &keys) {
            vec![keys]
        } else {
            marked_keys(below, &keys, parts)
        }
    });
    found.collect()
}
