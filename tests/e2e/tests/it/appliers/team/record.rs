//! What happened in a run, as seen from outside the operator.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use jiff::Timestamp;
use serde_json::Value;

use super::shop;
use crate::appliers::folder::COLLEAGUE;

/// The field that stands for an object's existence.
pub(super) const EXISTS: &str = "metadata.name";
/// The pseudo-field with the path of a document.
pub(super) const FILE: &str = "(file)";

#[derive(Default)]
pub(super) struct Record {
    pub(super) actions: Vec<Action>,
    /// Oldest first. Everything else names a commit by its index.
    pub(super) commits: Vec<Commit>,
    pub(super) reports: Vec<Report>,
    /// The objects that a rollback or selective sync has kept from following Git, and from when.
    pub(super) held: BTreeMap<String, Timestamp>,
    /// Only printed: a fault excuses nothing.
    pub(super) faults: Vec<(Timestamp, &'static str)>,
    /// The status of the condition when the folder last settled.
    pub(super) in_sync: Option<String>,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Key {
    pub(super) object: String,
    /// Keys and names of list items, joined by dots. `#NAME` is the line `NAME=VALUE` of a text.
    pub(super) field: String,
}

pub(super) type Fields = BTreeMap<Key, String>;
/// New values; `None` is a removal.
pub(super) type Changes = BTreeMap<Key, Option<String>>;

pub(super) struct Action {
    pub(super) at: Timestamp,
    /// A commit that the branch had before.
    pub(super) tip: usize,
    pub(super) role: Role,
    pub(super) what: String,
    /// The live object before.
    pub(super) before: Fields,
    /// What changed in the cluster. A deletion has only [`EXISTS`].
    pub(super) writes: Changes,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Role {
    Editor,
    /// An unknown controller under `capture: Edits`: not written, but it may be reported.
    Unknown,
    /// Neither written nor reported.
    Other,
}

pub(super) struct Commit {
    pub(super) id: String,
    pub(super) author: String,
    pub(super) is_ours: bool,
    pub(super) seen: Timestamp,
    pub(super) files: BTreeMap<String, String>,
    pub(super) fields: Fields,
    pub(super) changes: Changes,
}

/// A RefusalExplanation, or a GitChange that is `NotWritten`.
#[derive(Default)]
pub(super) struct Report {
    /// What identifies it, for people too.
    pub(super) text: String,
    pub(super) object: String,
    /// Empty for the whole object.
    pub(super) fields: Vec<String>,
    pub(super) period: Option<[Timestamp; 2]>,
    pub(super) first_seen: Timestamp,
    /// It says nothing about later actions.
    pub(super) until: Timestamp,
    /// Whether it is a RefusalExplanation that is still listed.
    pub(super) is_current: bool,
}

impl Record {
    pub(super) fn tip(&self) -> usize {
        self.commits.len() - 1
    }

    pub(super) fn git(&self) -> &Fields {
        &self.commits[self.tip()].fields
    }

    pub(super) fn add_commit(
        &mut self,
        id: &str,
        author: &str,
        seen: Timestamp,
        files: BTreeMap<String, String>,
    ) {
        let mut all = Fields::new();
        for (path, text) in &files {
            let document = shop::rendered(serde_yaml::from_str(text).unwrap_or_default());
            // A second document of an object, like any other file, goes by its path.
            let name = document["metadata"]["name"].as_str();
            let name = name.filter(|name| !all.contains_key(&Key::new(name, FILE)));
            all.insert(Key::new(name.unwrap_or(path), FILE), path.clone());
            all.extend(name.map(|_| fields(&document)).unwrap_or_default());
        }
        let parent = self.commits.last();
        self.commits.push(Commit {
            id: id.to_owned(),
            author: author.to_owned(),
            is_ours: parent.is_some() && author != COLLEAGUE,
            seen,
            changes: changes(parent.map_or(&all, |parent| &parent.fields), &all),
            fields: all,
            files,
        });
    }

    /// Returns each field that an editor wrote, with the number of the action.
    pub(super) fn edits(&self) -> impl Iterator<Item = (usize, &Key)> {
        let actions = self.actions.iter().enumerate();
        let edits = actions.filter(|(_, action)| action.role == Role::Editor);
        edits.flat_map(|(number, action)| action.writes.keys().map(move |key| (number, key)))
    }
}

impl Key {
    pub(super) fn new(object: &str, field: &str) -> Self {
        Self {
            object: object.to_owned(),
            field: field.to_owned(),
        }
    }

    /// Returns whether a change of one can undo a change of the other.
    pub(super) fn overlaps(&self, other: &Self) -> bool {
        self.object == other.object
            && (self.field == other.field || self.field == EXISTS || other.field == EXISTS)
    }
}

/// Returns the scalars of an object, or nothing for null.
pub(super) fn fields(object: &Value) -> Fields {
    let mut fields = Fields::new();
    let Some(name) = object["metadata"]["name"].as_str() else {
        return fields;
    };
    let mut open = vec![(String::new(), object)];
    while let Some((path, value)) = open.pop() {
        let mut add = |path: &str, value: &str| {
            fields.insert(Key::new(name, &path[1..]), value.to_owned());
        };
        match value {
            Value::Object(map) => {
                open.extend(map.iter().map(|(key, one)| (format!("{path}.{key}"), one)));
            }
            Value::Array(items) => open.extend(items.iter().enumerate().map(|(index, item)| {
                let index = index.to_string();
                (
                    format!("{path}.{}", item["name"].as_str().unwrap_or(&index)),
                    item,
                )
            })),
            Value::String(text) if text.contains('\n') => {
                let mut names = BTreeSet::new();
                for line in text.lines() {
                    let first = line.split_once('=').filter(|(name, _)| names.insert(*name));
                    let (name, value) = first.unwrap_or((line, line));
                    add(&format!("{path}#{name}"), value);
                }
            }
            Value::String(text) => add(&path, text),
            other => add(&path, &other.to_string()),
        }
    }
    fields
}

/// Returns what differs. Of an object that is gone, that is only [`EXISTS`].
pub(super) fn changes(before: &Fields, after: &Fields) -> Changes {
    let is_implied = |key: &Key| {
        let exists = Key::new(&key.object, EXISTS);
        *key != exists && before.contains_key(&exists) && !after.contains_key(&exists)
    };
    let keys = before.keys().chain(after.keys());
    keys.filter(|key| before.get(key) != after.get(key) && !is_implied(key))
        .map(|key| (key.clone(), after.get(key).cloned()))
        .collect()
}

/// Returns whether every document has this field, whoever wrote it.
pub(super) fn is_header(key: &Key) -> bool {
    ["apiVersion", "kind", "metadata.namespace", FILE].contains(&key.field.as_str())
}

pub(super) fn describe<'a>(
    changes: impl IntoIterator<Item = (&'a Key, &'a Option<String>)>,
) -> String {
    let one = |(key, value): (&Key, &Option<String>)| {
        format!(
            "{}:{}={}",
            key.object,
            key.field,
            value.as_deref().unwrap_or("(removed)")
        )
    };
    changes.into_iter().map(one).collect::<Vec<_>>().join(", ")
}

/// Prints everything in the order in which it was seen.
impl fmt::Display for Record {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let actions = self.actions.iter().enumerate().map(|(number, action)| {
            (
                action.at,
                format!("#{number} {} {}", action.what, describe(&action.writes)),
            )
        });
        let commits = self.commits.iter().map(|commit| {
            let changes = describe(&commit.changes);
            (
                commit.seen,
                format!(
                    "    commit {:.7} by {}: {changes}",
                    commit.id, commit.author
                ),
            )
        });
        let reports = self.reports.iter().map(|report| {
            (
                report.first_seen,
                format!(
                    "    report until {}: {}",
                    report.until.strftime("%T"),
                    report.text
                ),
            )
        });
        let faults = self
            .faults
            .iter()
            .map(|(at, what)| (*at, format!("FAULT {what}")));
        let mut lines: Vec<_> = actions
            .chain(commits)
            .chain(reports)
            .chain(faults)
            .collect();
        lines.sort_by_key(|(at, _)| *at);
        lines
            .iter()
            .try_for_each(|(at, line)| writeln!(f, "{} {line}", at.strftime("%T%.3f")))
    }
}
