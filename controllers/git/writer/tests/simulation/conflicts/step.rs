//! The steps of a run, and the objects that it starts with.

use model::Millis;

use crate::objects::{APP, Data, Objects, WEB, data};

/// A plain document in every kind of folder. It comes and goes, as [`NEW`] does.
pub(super) const NOTE: &str = "note";
pub(super) const NEW: &str = "new";
/// The key of [`APP`] that [`Step::Exclude`] excludes.
pub(super) const EXCLUDED: &str = "y";
/// The second variable that is named `A`.
pub(super) const REPEATED: &str = "env.A2";
pub(super) const SECRET: &str = "s3cr3t-t0k3n-4711";
/// The value of every edit of a paused object.
pub(super) const TEMPORARY: &str = "temporary";
/// The values of [`Setup::hidden`](crate::simulation::Setup::hidden).
pub(super) const HIDDEN_ITEM: (&str, &str) = ("env.TOKEN", SECRET);
pub(super) const HIDDEN_ARGUMENT: (&str, &str) = ("args", "--token=s3cr3t-t0k3n-4711");

/// New values; `None` is a removal. The key `text#NAME` is the line `NAME=VALUE` of the text.
pub(super) type Changes = Vec<(String, Option<String>)>;

#[derive(Debug, Clone)]
pub(super) enum Step {
    /// A user changes an object, or creates it.
    Edit(&'static str, &'static str, Changes),
    Delete(&'static str, &'static str),
    Pause(&'static str),
    Resume(&'static str),
    /// A user asks for a commit with a message.
    Save(&'static str),
    /// A colleague changes or adds a document, without a notice to the writer.
    Push(&'static str, Changes),
    PushRemoval(&'static str),
    /// A colleague reverts our last commit.
    Revert,
    Notice,
    /// The requested cycle runs.
    Cycle,
    /// The watches deliver the snapshots that the writer has asked for. A later cycle plans them.
    List,
    /// Time passes, in which no cycle ends.
    Pass(Millis),
    /// The window closes, and the cycles that follow run.
    Flush,
    /// Flux applies the tip, or the pipeline the next commit.
    Apply,
    /// The applier reports the tip as applied, and the release stays as it is until [`Step::HelmDeploys`].
    ApplyBeforeHelm,
    /// Helm upgrades the release to the applied commit.
    HelmDeploys,
    /// The applier reports the tip as applied and writes nothing, as Argo CD does if the cluster matches it.
    /// So an editor stays the only owner of a field.
    ApplyWithoutSync,
    /// Flux applies the same commit again.
    Heal,
    Exclude,
    Begin(Fault),
    End(Fault),
    /// The process is killed, before or after its cycle has pushed.
    Kill {
        after_push: bool,
    },
    Start(Recovery),
}

#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum Fault {
    Outage,
    PushOutage,
    RefusedFolder,
    UnavailableChart,
    /// The host refuses commits that add this text.
    RefusedCommit(&'static str),
}

/// What tells a new process about earlier edits.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum Recovery {
    /// The journal, and the watch history for the downtime.
    Journal,
    /// The watch history alone.
    History,
    /// The journal, and only a snapshot for the downtime.
    Snapshot,
}

pub(super) fn first_objects() -> Objects {
    let text: String = ('a'..='g').map(|name| format!("{name}=one\n")).collect();
    let app = data(&[("x", "one"), ("y", "one"), ("z", "one"), ("text", &text)]);
    let web = data(&[
        ("image", "web:one"),
        ("args", "--level=one --mode=one"),
        ("env.A", "one"),
        ("env.B", "one"),
    ]);
    let objects = [(APP, app), (WEB, web), (NOTE, data(&[("x", "one")]))];
    objects.map(|(name, data)| (name.to_owned(), data)).into()
}

/// Parses `KEY=VALUE; KEY`, where a key alone is removed.
pub(super) fn changes(text: &str) -> Changes {
    let change = |change: &str| match change.split_once('=') {
        Some((key, value)) => (key.to_owned(), Some(value.to_owned())),
        None => (change.to_owned(), None),
    };
    text.split("; ").map(change).collect()
}

pub(super) fn changed(mut data: Data, changes: &Changes) -> Data {
    for (key, value) in changes {
        match (key.split_once('#'), value) {
            (Some((key, name)), Some(value)) => {
                let replace = |line: &str| match line.starts_with(name) {
                    true => format!("{name}={value}\n"),
                    false => format!("{line}\n"),
                };
                let text = data[key].lines().map(replace).collect();
                data.insert(key.to_owned(), text);
            }
            (None, Some(value)) => data.extend([(key.clone(), value.clone())]),
            (_, None) => data.retain(|other, _| other != key),
        }
    }
    data
}

/// Returns the keys that differ, with their values afterwards.
pub(super) fn difference(before: &Data, after: &Data) -> Changes {
    let added = after.keys().filter(|key| !before.contains_key(*key));
    let keys = before
        .keys()
        .chain(added)
        .filter(|key| before.get(*key) != after.get(*key));
    keys.map(|key| (key.clone(), after.get(key).cloned()))
        .collect()
}
