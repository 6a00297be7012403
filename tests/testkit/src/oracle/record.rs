//! What happened in a run, as seen from outside the operator.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

pub use jiff::Timestamp;
use serde_json::Value;

/// The field that stands for an object's existence.
pub const EXISTS: &str = "metadata.name";
/// The pseudo-field with the path of a document.
pub const FILE: &str = "(file)";

#[derive(Default)]
pub struct Record {
    pub actions: Vec<Action>,
    /// Oldest first. Everything else names a commit by its index.
    pub commits: Vec<Commit>,
    pub reports: Vec<Report>,
    /// Whether `kubectl apply` is how commits get into the cluster.
    pub has_pipeline: bool,
    /// Whether the target has `spec.keepLive`, so that a fresh edit yields to a commit too.
    pub keeps_live: bool,
    /// The objects that a rollback or selective sync has kept from following Git, and from when.
    pub held: BTreeMap<String, Timestamp>,
    /// The commits that an Event `CommitOverwritten` names.
    pub overwritten: BTreeSet<usize>,
    /// Our commits whose process was killed before it could report them, and whose journal was then lost.
    pub unannounced: BTreeSet<usize>,
    /// The actions that were in a push that the host refused.
    pub refused: BTreeSet<usize>,
    /// The excluded fields, each with the tip at the time of its exclusion.
    pub excluded: BTreeMap<Key, usize>,
    /// The texts that only the applier has, and the fields that it puts them in.
    pub secrets: Vec<String>,
    pub supplied: BTreeSet<Key>,
    /// Only printed: a fault excuses nothing.
    pub faults: Vec<(Timestamp, String)>,
    /// The objects that a chart renders.
    pub charted: BTreeSet<String>,
    /// The one known fault that is not excused, to see whether it has occurred.
    pub unexcused: Option<super::KnownFault>,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Key {
    pub object: String,
    /// Keys and names of list items, joined by dots. `#NAME` is the line `NAME=VALUE` of a text.
    pub field: String,
}

pub type Fields = BTreeMap<Key, String>;
/// New values; `None` is a removal.
pub type Changes = BTreeMap<Key, Option<String>>;

#[derive(Default)]
pub struct Action {
    pub at: Timestamp,
    /// A commit that the branch had before.
    pub tip: usize,
    /// The newest and the oldest commit that the writer may take as its base.
    pub base: usize,
    pub oldest_base: usize,
    pub timing: Timing,
    /// Absent if the change is not known to have reached the branch writer.
    pub receipt: Option<Receipt>,
    pub role: Role,
    /// The name that a commit of it must have.
    pub author: String,
    pub what: String,
    /// The live object before.
    pub before: Fields,
    /// What changed in the cluster. A deletion has only [`EXISTS`].
    pub writes: Changes,
}

/// How long an edit has waited.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub enum Timing {
    /// It has waited only for its window and its push.
    Fresh,
    /// It may be fresh or late.
    #[default]
    Unknown,
    /// It is late in every commit after this one.
    LateAfter(usize),
}

/// The moment at which the branch writer reported the outcome of a change.
#[derive(Clone, Copy, Debug)]
pub struct Receipt {
    /// The oldest commit that the outcome can refer to.
    pub earliest: usize,
    pub tip: usize,
    /// The number of actions so far.
    pub actions: usize,
}

#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub enum Role {
    Editor,
    /// A user who changes a paused object: not written, but reported.
    Paused,
    /// An unknown controller under `capture: Edits`: not written, but it may be reported.
    Unknown,
    /// Neither written nor reported.
    #[default]
    Other,
}

#[derive(Default)]
pub struct Commit {
    pub id: String,
    pub author: String,
    pub message: String,
    pub is_ours: bool,
    pub seen: Timestamp,
    pub files: BTreeMap<String, String>,
    pub fields: Fields,
    pub changes: Changes,
}

/// A RefusalExplanation, or a GitChange that is `NotWritten`.
#[derive(Default)]
pub struct Report {
    /// What identifies it, for people too.
    pub text: String,
    pub reason: String,
    /// The action that it is about, if that is known.
    pub action: Option<usize>,
    pub object: String,
    /// Empty for the whole object.
    pub fields: Vec<String>,
    pub period: Option<[Timestamp; 2]>,
    pub first_seen: Timestamp,
    /// It says nothing about later actions.
    pub until: Timestamp,
    /// Whether it is a RefusalExplanation that is still listed.
    pub is_current: bool,
}

impl Record {
    pub fn tip(&self) -> usize {
        self.commits.len() - 1
    }

    pub fn git(&self) -> &Fields {
        &self.commits[self.tip()].fields
    }

    /// Appends a commit, and fills in its `changes`.
    pub fn add_commit(&mut self, mut commit: Commit) {
        if let Some(parent) = self.commits.last() {
            commit.changes = changes(&parent.fields, &commit.fields);
        }
        self.commits.push(commit);
    }

    /// Returns the commits of the operator, each with its index.
    pub fn our_commits(&self) -> impl Iterator<Item = (usize, &Commit)> {
        let commits = self.commits.iter().enumerate().skip(1);
        commits.filter(|(_, commit)| commit.is_ours)
    }

    /// Returns each field that an editor wrote, with the number of the action.
    pub fn edits(&self) -> impl Iterator<Item = (usize, &Key)> {
        let actions = self.actions.iter().enumerate();
        let edits = actions.filter(|(_, action)| action.role == Role::Editor);
        edits.flat_map(|(number, action)| action.writes.keys().map(move |key| (number, key)))
    }
}

impl Key {
    pub fn new(object: &str, field: &str) -> Self {
        Self {
            object: object.to_owned(),
            field: field.to_owned(),
        }
    }

    /// Returns whether a change of one can undo a change of the other.
    pub fn overlaps(&self, other: &Self) -> bool {
        self.object == other.object
            && (self.field == other.field || self.field == EXISTS || other.field == EXISTS)
    }
}

/// Returns the scalars of an object, or nothing for null.
pub fn fields(object: &Value) -> Fields {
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
pub fn changes(before: &Fields, after: &Fields) -> Changes {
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
pub fn is_header(key: &Key) -> bool {
    ["apiVersion", "kind", "metadata.namespace", FILE].contains(&key.field.as_str())
}

pub fn describe<'a>(changes: impl IntoIterator<Item = (&'a Key, &'a Option<String>)>) -> String {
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

impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.what, describe(&self.writes))?;
        if self.role == Role::Editor {
            write!(f, " (base {}, {:?})", self.base, self.timing)?;
        }
        Ok(())
    }
}

/// Prints everything in the order in which it was seen.
impl fmt::Display for Record {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let actions = self
            .actions
            .iter()
            .enumerate()
            .map(|(number, action)| (action.at, format!("#{number} {action}")));
        let commits = self.commits.iter().enumerate().map(|(index, commit)| {
            let changes = describe(&commit.changes);
            let event = match self.overwritten.contains(&index) {
                true => " (named as overwritten)",
                false => "",
            };
            (
                commit.seen,
                format!(
                    "    commit {index} {:.7} by {}: {changes}{event}",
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
            .map(|(at, what)| (*at, format!("-- {what}")));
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
