//! The values of a YAML file, to compare its versions by meaning.
//!
//! A file is a set of scalars, each with the keys that lead to it. Positions in lists are no part of that, so an item that
//! is added or removed leaves the others as they are. The same goes for the lines of a multi-line text.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

/// One scalar of a file. Not `Debug`, because it may be secret.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Field {
    /// `metadata.name` of its document; empty if there is none.
    pub name: String,
    /// The kind of its document, then the keys and item names that lead to it.
    path: Vec<String>,
    value: String,
    /// Tells equal scalars at one path apart.
    occurrence: usize,
}

impl Field {
    /// Whether it is a line of a text. Any other value is JSON, which has no line break.
    pub(super) fn is_line(&self) -> bool {
        self.value.ends_with('\n')
    }
}

/// Every scalar of a file.
#[derive(Default)]
pub(super) struct Fields(BTreeSet<Field>);

impl Fields {
    /// Reads a file; `None` if it is not YAML.
    pub(super) fn read(bytes: &[u8]) -> Option<Self> {
        let mut counts = BTreeMap::new();
        for mut value in yaml::values(std::str::from_utf8(bytes).ok()?).ok()? {
            // SOPS rewrites its metadata with every edit.
            if let Some(top) = value.as_object_mut() {
                top.remove("sops");
            }
            let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
            let mut field = Field {
                name: text(&value["metadata"]["name"]),
                path: vec![text(&value["kind"])],
                value: String::new(),
                occurrence: 0,
            };
            // A write may add or drop the namespace of a document that stays the same object's.
            if let Some(Value::Object(metadata)) = value.get_mut("metadata") {
                metadata.remove("namespace");
            }
            count(&mut field, &value, &mut counts);
        }
        let fields = counts.iter().flat_map(|(field, count)| {
            (0..*count).map(|occurrence| Field {
                occurrence,
                ..field.clone()
            })
        });
        Some(Self(fields.collect()))
    }

    /// Returns whether both versions have a scalar, or both lack it.
    pub(super) fn agree(&self, other: &Self, field: &Field) -> bool {
        self.0.contains(field) == other.0.contains(field)
    }

    /// Returns whether both versions have the same scalars at the path of this one.
    pub(super) fn agree_at(&self, other: &Self, field: &Field) -> bool {
        let first = Field {
            value: String::new(),
            occurrence: 0,
            ..field.clone()
        };
        let is_there = |it: &&Field| it.name == field.name && it.path == field.path;
        let [own, others] = [self, other].map(|it| it.0.range(&first..).take_while(is_there));
        own.eq(others)
    }

    /// Returns the scalars that the next version replaces or removes, and those that it adds without replacing one.
    pub(super) fn differences<'a>(&'a self, next: &'a Self) -> impl Iterator<Item = &'a Field> {
        let lost = self.0.difference(&next.0);
        let replaced: BTreeSet<_> = lost
            .clone()
            .map(|field| (&field.name, &field.path))
            .collect();
        let added = next.0.difference(&self.0);
        lost.chain(added.filter(move |field| {
            field.is_line() || !replaced.contains(&(&field.name, &field.path))
        }))
    }
}

fn count(field: &mut Field, value: &Value, counts: &mut BTreeMap<Field, usize>) {
    let is_patch = field.name.is_empty() && field.path.last().is_some_and(|key| key == "patch");
    let mut descend = |key: &str, value: &Value| {
        field.path.push(key.to_owned());
        count(field, value, counts);
        field.path.pop();
    };
    match value {
        Value::Null => {}
        Value::Object(map) => map.iter().for_each(|(key, value)| descend(key, value)),
        Value::Array(items) => {
            for item in items {
                let name = item["name"].as_str().or(item["metadata"]["name"].as_str());
                descend(name.unwrap_or_default(), item);
            }
        }
        // The inline patch of a kustomization is edited line by line.
        Value::String(text) if is_patch => {
            let patches = yaml::values(text).unwrap_or_else(|_| vec![value.clone()]);
            patches.iter().for_each(|patch| descend("", patch));
        }
        Value::String(text) if text.contains('\n') => {
            for line in text.lines() {
                let line = Field {
                    value: format!("{line}\n"),
                    name: field.name.clone(),
                    path: field.path.clone(),
                    occurrence: 0,
                };
                *counts.entry(line).or_default() += 1;
            }
        }
        scalar => {
            let value = scalar.to_string();
            *counts
                .entry(Field {
                    value,
                    ..field.clone()
                })
                .or_default() += 1;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_write_undoes_a_commit_only_if_it_reverts_a_changed_field() {
        let port = |rest: &str| format!("ports: [{rest}]");
        let patch = |rest: &str| format!("patches: [{{patch: '{{{rest}}}'}}]");
        let named = |rest: &str| format!("{{metadata: {{name: a{rest}}}, k: 2}}");
        // Before the commit, after it, after the write, and whether that undoes the commit.
        let cases = [
            ("r: [a, b]", "r: [a, b, web]", "r: [a, b, d, web]", false),
            ("r: [a, b]", "r: [a, b, web]", "r: [b, web]", false),
            ("r: [a, b]", "r: [b]", "r: [b, c]", false),
            ("r: [a, b]", "r: [a, b, web]", "r: [a, b]", true),
            ("r: [a, b]", "r: [b]", "r: [a, b]", true),
            ("r: [a]", "r: [a, a]", "r: [a]", true),
            (r#"k: "a\nb""#, r#"k: "A\nb""#, r#"k: "A\nB""#, false),
            (r#"k: "a\nb""#, r#"k: "A\nb""#, r#"k: "x\nb""#, true),
            ("k: 1", "{}", "k: 2", false),
            ("k: 1", "k: 2", "k: 3", true),
            (
                &port("{port: 1}"),
                &port("{port: 2}"),
                &port("{port: 0}, {port: 2}"),
                false,
            ),
            (
                &port(""),
                &port("{name: v, at: a}"),
                &port("{name: v, at: a}, {name: v, at: b}"),
                false,
            ),
            (
                &patch("a: 1, b: 1"),
                &patch("a: 2, b: 1"),
                &patch("a: 2, b: 2"),
                false,
            ),
            ("{}", &named(", namespace: n"), &named(""), false),
        ];
        for (before, after, written, is_undone) in cases {
            let [old, new, next] =
                [before, after, written].map(|text| Fields::read(text.as_bytes()).unwrap());
            let found = new.differences(&next).any(|field| !old.agree(&new, field));
            assert_eq!(found, is_undone, "{before} -> {after} -> {written}");
        }
    }
}
