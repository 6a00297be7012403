//! Sets an image in the `images` of a Kustomization or an Application.

use kustomize::ImageReference;
use kustomize::change::marker::MARKER;
use serde_json::{Value, json};

/// Flux has maps, and Argo CD has `[NAME=]IMAGE`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Notation {
    Flux,
    ArgoCd,
}

/// The entries of an applier, and the change of one image.
pub(crate) struct Images<'a> {
    pub(crate) entries: &'a [Value],
    pub(crate) notation: Notation,
    pub(crate) old: ImageReference,
    pub(crate) new: ImageReference,
}

/// Returns the name that an entry matches, and the one that it gives.
fn names(entry: &Value) -> (String, String) {
    let Some(text) = entry.as_str() else {
        let name = entry["name"].as_str().unwrap_or_default();
        return (
            name.to_owned(),
            entry["newName"].as_str().unwrap_or(name).to_owned(),
        );
    };
    let (name, image) = text.split_once('=').unzip();
    let given = ImageReference::read(image.unwrap_or(text)).name;
    (name.map_or_else(|| given.clone(), str::to_owned), given)
}

impl Images<'_> {
    /// Returns the position of the entry that gives the old image.
    pub(crate) fn position(&self) -> Option<usize> {
        self.entries
            .iter()
            .position(|it| names(it).1 == self.old.name)
    }

    /// Whether the edit changes a version, and the entry only gives the image another name, as for a mirror.
    pub(crate) fn is_only_renamed(&self) -> bool {
        let sets_version = |entry: &Value| match entry.as_str() {
            Some(text) => {
                let image = ImageReference::read(text.rsplit('=').next().unwrap_or(text));
                image.tag.is_some() || image.digest.is_some()
            }
            None => !(entry["newTag"].is_null() && entry["digest"].is_null()),
        };
        let changes_version =
            (&self.old.tag, &self.old.digest) != (&self.new.tag, &self.new.digest);
        changes_version
            && self
                .position()
                .is_some_and(|at| !sets_version(&self.entries[at]))
    }

    /// Returns the entries without that one, if `text` has our comment on it.
    pub(crate) fn without_own(&self, text: &str) -> Option<Vec<Value>> {
        let at = self.position()?;
        let (name, _) = names(&self.entries[at]);
        let mut entries = self.entries.to_vec();
        entries.remove(at);
        let mut lines = text.lines();
        lines
            .any(|it| it.contains(MARKER) && it.contains(&name))
            .then_some(entries)
    }

    /// Returns the entries with the new image.
    pub(crate) fn edited(&self) -> Vec<Value> {
        let (mut entries, new) = (self.entries.to_vec(), &self.new);
        let at = self.position().unwrap_or(entries.len());
        let name = entries
            .get(at)
            .map_or_else(|| self.old.name.clone(), |it| names(it).0);
        let mut entry = entries
            .get(at)
            .cloned()
            .unwrap_or_else(|| json!({"name": name}));

        match (self.notation, entry.as_object_mut()) {
            (Notation::Flux, Some(fields)) => {
                let keeps_name = fields.contains_key("newName") || new.name != name;
                let parts = [
                    (
                        "newName",
                        keeps_name.then_some(&new.name),
                        new.name != self.old.name,
                    ),
                    (
                        "newTag",
                        new.tag.as_ref(),
                        new.tag != self.old.tag || new.digest != self.old.digest,
                    ),
                    ("digest", new.digest.as_ref(), new.digest != self.old.digest),
                ];
                for (key, value, _) in parts.into_iter().filter(|(_, _, is_changed)| *is_changed) {
                    match value {
                        Some(value) => drop(fields.insert(key.to_owned(), value.as_str().into())),
                        None => drop(fields.remove(key)),
                    }
                }
            }
            _ if new.name != name
                || entries
                    .get(at)
                    .and_then(Value::as_str)
                    .is_some_and(|it| it.contains('=')) =>
            {
                entry = format!("{name}={}", new.write()).into();
            }
            _ => entry = new.write().into(),
        }
        entries.splice(at..entries.len().min(at + 1), [entry]);
        entries
    }
}

/// Gives the entry of an image that a file has gained our comment.
pub(crate) fn mark_entry(before: &str, after: &str, name: &str) -> String {
    let common = before
        .lines()
        .zip(after.lines())
        .take_while(|(a, b)| a == b)
        .count();
    let mut lines = Vec::from_iter(after.split_inclusive('\n').map(str::to_owned));
    let is_entry = |line: &&mut String| line.trim_start().starts_with("- ") && line.contains(name);
    if let Some(line) = lines.iter_mut().skip(common).find(is_entry) {
        line.insert_str(line.trim_end().len(), MARKER);
    }
    lines.concat()
}
