//! A kustomization or patch file that may have overrides of ours.

use std::ops::RangeInclusive;

use model::RepoPath;
use serde_json::Value;
use yaml::{FieldLines, Step};

use crate::change::delta::Steps;
use crate::change::marker::{self, at, at_mut};
use crate::change::own_patches::HEADER;
use crate::change::record;

/// Paths are those of [`marker`]: they start with the document, and lead into inline patches.
pub(super) struct OverrideFile {
    path: RepoPath,
    pub(super) text: String,
    /// With inline patches parsed.
    pub(super) documents: Value,
    /// The keys, items and patches that are ours.
    own: Vec<Steps>,
}

impl OverrideFile {
    pub(super) fn new(path: RepoPath, text: String) -> Self {
        let mut own = marker::marked(&path, &text);
        let is_own_patch = |text: &str| text.starts_with(HEADER.trim_end());
        if is_own_patch(&text) {
            own.push(Steps::new());
        }
        let patches = inline_patches(&path, &text).into_iter();
        own.extend(patches.filter_map(|(path, patch)| is_own_patch(&patch).then_some(path)));

        let documents = marker::expanded(&path, &text);
        Self {
            path,
            text,
            documents,
            own,
        }
    }

    pub(super) fn is_own(&self, path: &[Step]) -> bool {
        self.own.iter().any(|own| path.starts_with(own))
    }

    /// Returns what has to go with a value of a patch: its operation, or the mappings that hold nothing else. Left
    /// empty, those would be nulls, which delete the field.
    pub(super) fn removable(&self, mut path: Steps) -> Steps {
        while let [parent @ .., Step::Key(key)] = &path[..]
            && let Some(Value::Object(fields)) = at(&self.documents, parent)
            && (fields.len() == 1 || (key == "value" && fields.contains_key("op")))
        {
            path.pop();
        }
        path
    }

    /// Returns the index of the line in which a key or item starts.
    pub(super) fn line(&self, path: &[Step]) -> Option<usize> {
        let line_in = |text: &str, path: &[Step]| {
            let number = marker::line_of(&FieldLines::read(text).ok()?, path)?;
            usize::try_from(number).ok()
        };
        let mut patches = inline_patches(&self.path, &self.text).into_iter();
        let Some((outer, patch)) = patches.find(|(outer, _)| path.starts_with(outer)) else {
            return line_in(&self.text, path)?.checked_sub(1);
        };

        // Only a literal block has the lines of its patch, after a line of its own.
        let inner = line_in(&patch, &path[outer.len()..])?.checked_sub(1)?;
        let index = line_in(&self.text, &outer)? + inner;
        let is_literal = self.text.lines().nth(index)?.trim() == patch.lines().nth(inner)?.trim();
        is_literal.then_some(index)
    }

    /// Returns the indices of all lines of a key or item.
    pub(super) fn lines(&self, path: &[Step]) -> Option<RangeInclusive<usize>> {
        let first = self.line(path)?;
        Some(record::extent(&self.text, first))
    }

    /// Returns the record in the line of a key or item.
    pub(super) fn record(&self, path: &[Step]) -> Option<&str> {
        record::split_record(self.text.lines().nth(self.line(path)?)?).1
    }

    /// Sets the record of a key or item, unless a comment in its line would change a value.
    pub(super) fn set_record(&mut self, path: &[Step], record: Option<&str>) -> Option<()> {
        let mut lines = Vec::from_iter(self.text.split_inclusive('\n').map(str::to_owned));
        let line = lines.get_mut(self.line(path)?)?;
        *line = record::with_record(line, record);
        let text = lines.concat();
        (marker::expanded(&self.path, &text) == self.documents).then(|| self.text = text)
    }

    /// Returns the file without some keys and items, as JSON. It is only built, and never written.
    pub(super) fn without(&self, mut paths: Vec<&Steps>) -> Vec<u8> {
        let mut documents = self.documents.clone();
        paths.sort();
        paths.dedup();
        for path in paths.into_iter().rev() {
            let Some((last, parent)) = path.split_last() else {
                continue;
            };
            match (at_mut(&mut documents, parent), last) {
                (Some(Value::Object(fields)), Step::Key(key)) => drop(fields.remove(key)),
                (Some(Value::Array(items)), Step::Item(at)) if *at < items.len() => {
                    items.remove(*at);
                }
                _ => {}
            }
        }

        for (path, _) in inline_patches(&self.path, &self.text) {
            if let Some(patch) = at_mut(&mut documents, &path) {
                *patch = stream(patch).into();
            }
        }
        stream(&documents).into_bytes()
    }
}

fn inline_patches(file: &RepoPath, text: &str) -> Vec<(Steps, String)> {
    if !marker::is_kustomization(file) {
        return Vec::new();
    }
    let documents = marker::documents(text);
    let patches = marker::inline_patches(&documents).into_iter();
    patches
        .filter_map(|path| Some((at(&documents, &path)?.as_str()?.to_owned(), path)))
        .map(|(patch, path)| (path, patch))
        .collect()
}

/// Writes documents as a YAML stream. Kustomize rejects an empty list of operations, so a no-op replaces it.
fn stream(documents: &Value) -> String {
    let documents = documents.as_array().into_iter().flatten();
    let texts = documents.map(|document| match document.as_array() {
        Some(operations) if operations.is_empty() => {
            r#"[{"op":"copy","from":"/kind","path":"/kind"}]"#.to_owned()
        }
        _ => document.to_string(),
    });
    Vec::from_iter(texts).join("\n---\n")
}
