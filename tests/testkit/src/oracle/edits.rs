//! The rules about what became of each edit.

use super::KnownFault;
use std::collections::BTreeMap;

use super::conflict::{conflicts, joined};
use super::record::{Action, Changes, Commit, EXISTS, Key, Record, Report, Role, Timing, describe};

/// What became of a field that an editor wrote.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Outcome {
    InGit,
    Superseded,
    /// The target excludes the field, or the value is a hidden one.
    Excluded,
    Reported,
    /// Each report about it gives a cause that did not occur.
    WronglyRefused,
    Lost,
}

/// Rule 2: each editor's action is in Git, was superseded, or is reported for a cause that occurred.
pub fn accounted(record: &Record) -> Vec<String> {
    let lost = edits_with(record, |outcome, _| {
        matches!(outcome, Outcome::Lost | Outcome::WronglyRefused)
    });
    lost.map(|what| format!("rule 2: {what}")).collect()
}

/// Rule 3: without faults or conflicts, each editor's action is in Git and nothing is reported.
pub fn calm(record: &Record) -> Vec<String> {
    // A rollback to a commit without the object could have caused its deletion too.
    let is_held = |key: &Key| key.field == EXISTS && record.held.contains_key(&key.object);
    let missing = edits_with(record, |outcome, key| {
        outcome != Outcome::InGit && !(outcome == Outcome::Reported && is_held(key))
    });
    let reports = record
        .reports
        .iter()
        .filter(|report| !is_expected(record, report));
    let reports = reports.map(|report| format!("reported: {}", report.text));
    missing
        .chain(reports)
        .map(|what| format!("rule 3: {what}"))
        .collect()
}

pub fn tally(record: &Record) -> BTreeMap<Outcome, usize> {
    let mut tally = BTreeMap::new();
    for (number, key) in record.edits() {
        *tally.entry(outcome(record, number, key)).or_default() += 1;
    }
    tally
}

/// Returns what became of one field of an action.
pub fn outcome(record: &Record, number: usize, key: &Key) -> Outcome {
    let action = &record.actions[number];
    let reports = record.reports.iter();
    let mut reports = reports
        .filter(|report| covers(report, number, action, key))
        .peekable();
    let is_excluded = |tip: &usize| action.receipt.is_none_or(|receipt| *tip <= receipt.tip);

    let is_hidden = action.writes[key]
        .as_ref()
        .is_some_and(|value| is_hidden(record, value));

    if is_in_git(record, action, key) {
        Outcome::InGit
    } else if is_superseded(record, number, key) || undoes_own_edit(record, number, key) {
        Outcome::Superseded
    } else if record.excluded.get(key).is_some_and(is_excluded) || is_hidden {
        Outcome::Excluded
    } else if has_yielded_unannounced(record, number, key) {
        Outcome::Reported
    } else if reports.peek().is_none() {
        Outcome::Lost
    } else if reports.any(|report| is_justified(record, report, number, key)) {
        Outcome::Reported
    } else {
        Outcome::WronglyRefused
    }
}

/// Returns whether a value has a secret.
fn is_hidden(record: &Record, value: &str) -> bool {
    record.secrets.iter().any(|secret| value.contains(secret))
}

fn may_yield(record: &Record, action: &Action) -> bool {
    record.keeps_live || action.timing != Timing::Fresh
}

/// Returns whether an edit may have yielded in a cycle whose reports were lost with its process and its journal.
fn has_yielded_unannounced(record: &Record, number: usize, key: &Key) -> bool {
    let action = &record.actions[number];
    let Some(receipt) = action.receipt.filter(|_| may_yield(record, action)) else {
        return false;
    };
    (action.tip + 1..=receipt.tip).any(|commit| {
        record.unannounced.contains(&commit) && may_conflict(record, number, key, commit)
    })
}

/// If we took the value out again, rule 1 judges that.
fn is_in_git(record: &Record, action: &Action, key: &Key) -> bool {
    let value = &action.writes[key];
    match action.receipt {
        Some(receipt) => {
            let mut commits = record.commits[receipt.earliest..].iter();
            // Its commit may lack a field that Git had by then, and that somebody has changed since.
            let has_value = |commit: &Commit| commit.fields.get(key) == value.as_ref();
            let since = record
                .commits
                .get(action.tip..=receipt.earliest)
                .unwrap_or_default();
            let last = since.iter().rposition(has_value);
            let is_changed_by_others = |last: usize| {
                since[last + 1..]
                    .iter()
                    .all(|commit| !commit.is_ours || !commit.changes.contains_key(key))
            };
            commits.any(has_value) || last.is_some_and(is_changed_by_others)
        }
        None => {
            let mut commits = record.commits[action.tip + 1..].iter();
            record.git().get(key) == value.as_ref()
                || commits.any(|commit| commit.changes.get(key) == Some(value))
        }
    }
}

fn is_superseded(record: &Record, number: usize, key: &Key) -> bool {
    let action = &record.actions[number];
    let is_deletion = key.field == EXISTS && action.writes[key].is_none();
    let replaces = |changes: &Changes| {
        changes.contains_key(key) || changes.get(&Key::new(&key.object, EXISTS)) == Some(&None)
    };
    let is_later_edit = |later: &Action| {
        // Whoever edits an object that the applier has restored wants to keep it.
        let keeps = is_deletion && later.writes.keys().any(|other| other.object == key.object);
        // A pipeline's apply cannot be told from that of a person.
        (later.role == Role::Editor && (keeps || replaces(&later.writes)))
            || (keeps && record.has_pipeline && record.excuses(KnownFault::PipelineUndoesDeletion))
    };

    let until = action
        .receipt
        .map_or(record.actions.len(), |receipt| receipt.actions);
    let mut commits = record.commits[action.tip + 1..].iter();
    // A change that the branch writer has taken never yields to a commit without a report.
    record.actions[number + 1..until].iter().any(is_later_edit)
        || (action.receipt.is_none()
            && commits.any(|commit| !commit.is_ours && replaces(&commit.changes)))
}

/// Returns whether an edit cancels one of the same author and commit window, so that the two change nothing.
pub(super) fn undoes_own_edit(record: &Record, number: usize, key: &Key) -> bool {
    let action = &record.actions[number];
    let ending = |action: &Action| {
        action
            .receipt
            .map(|receipt| (receipt.earliest, receipt.tip))
    };
    joined(record, number).any(|first| {
        let own_commit = first
            .receipt
            .map(|receipt| &record.commits[receipt.earliest]);
        let is_written = own_commit.is_some_and(|commit| {
            commit.author == first.author && commit.changes.get(key) == first.writes.get(key)
        });
        first.author == action.author
            && !is_written
            && ending(first).is_some_and(|first| Some(first) == ending(action))
            && first.writes.contains_key(key)
            && first.before.get(key) == action.writes[key].as_ref()
    })
}

/// Returns whether the cause that a report gives has occurred.
fn is_justified(record: &Record, report: &Report, number: usize, key: &Key) -> bool {
    let action = &record.actions[number];
    let exists = Key::new(&key.object, EXISTS);
    let tip = action.receipt.map_or(record.tip(), |receipt| receipt.tip);
    let lacks = |key: &Key| {
        record.commits[..=tip]
            .iter()
            .any(|commit| !commit.fields.contains_key(key))
    };
    let is_held = record.held.contains_key(&key.object);

    match report.reason.as_str() {
        "DocumentChanged" | "GitMayBeAhead" => {
            // A removal names no writer, and an upgrade that drops the field removes it too.
            let may_be_upgrade = action.writes[key].is_none()
                && report.reason == "GitMayBeAhead"
                && record.charted.contains(&key.object)
                && record.commits[..=tip]
                    .iter()
                    .any(|commit| commit.changes.get(key) == Some(&None));
            is_held
                || may_be_upgrade
                || (may_yield(record, action) && may_conflict(record, number, key, tip))
        }
        // Only a list, a text or a new document can carry a value from a pause.
        "Paused" => record.actions.iter().enumerate().any(|(other, paused)| {
            // The status does not show that a pause came after an edit from the journal.
            let may_be_earlier = other < number || matches!(action.timing, Timing::LateAfter(_));
            let mut keys = paused
                .writes
                .keys()
                .filter(|other| other.object == key.object);
            let has_parts = key.field.contains('#') || key.field.contains(".args.");
            may_be_earlier
                && paused.role == Role::Paused
                && keys.any(|other| lacks(&exists) || (has_parts && is_same_value(other, key)))
        }),
        "PushRefused" => record.refused.contains(&number),
        "HistoryUnavailable" => action.receipt.is_none(),
        // Only a change that nobody has seen can be taken for a missing field or a leftover.
        "MissingField" => action.receipt.is_none() && action.writes[key].is_none(),
        "Leftover" => action.receipt.is_none() && lacks(key),
        "RemovalWithheld" => {
            let removes = |action: &Action| {
                action
                    .writes
                    .iter()
                    .any(|(key, value)| value.is_none() && (is_held || lacks(key)))
            };
            removes(action) || (action.receipt.is_none() && action.writes[key].is_none())
        }
        "NoDocument" | "AppliedElsewhere" => !action.writes.contains_key(&exists) && lacks(&exists),
        "SuppliedByApplier" | "HelmValues" => {
            // The refusal is of the whole commit window's change to the object.
            let until = action
                .receipt
                .map_or(record.actions.len(), |receipt| receipt.actions);
            let edits = joined(record, number).chain(&record.actions[number..until]);
            let mut keys = edits
                .filter(|edit| edit.role == Role::Editor)
                .flat_map(|edit| edit.writes.keys());
            // Writing a field of a list item that Git lacks would copy the rest of the live item.
            let is_removed_unpushed = |key: &Key| {
                joined(record, number)
                    .any(|edit| !std::ptr::eq(edit, action) && edit.writes.get(key) == Some(&None))
            };
            let is_item =
                |key: &Key| key.field.contains("env.") && (lacks(key) || is_removed_unpushed(key));
            // After an upgrade, a release is compared with another deployed state than the edit replaced.
            let is_upgraded = |key: &Key| {
                let mut later = record.actions[number..until].iter();
                let is_applied = later.any(|apply| {
                    apply.role != Role::Editor
                        && apply.writes.keys().any(|other| other.object == key.object)
                });
                // Nor does any version render the value of an edit that the host has refused.
                let follows_refused = record.refused.iter().any(|earlier| {
                    *earlier < number && record.actions[*earlier].writes.contains_key(key)
                });
                record.charted.contains(&key.object)
                    && record.excuses(KnownFault::UpgradeRefusesEdit)
                    && (is_applied || follows_refused)
            };
            keys.any(|other| {
                other.object == key.object
                    && (record.supplied.contains(other) || is_item(other) || is_upgraded(other))
            })
        }
        _ => false,
    }
}

/// Returns whether two keys are lines of one text, or items of one list.
fn is_same_value(one: &Key, other: &Key) -> bool {
    let [one, other] =
        [one, other].map(|key| key.field.rsplit_once(['#', '.']).map(|(parent, _)| parent));
    one == other
}

/// Returns whether the edit conflicts at some commit on which it may have been planned.
fn may_conflict(record: &Record, number: usize, key: &Key, tip: usize) -> bool {
    let action = &record.actions[number];
    let oldest = joined(record, number).map(|edit| edit.oldest_base).min();
    let bases = oldest.unwrap_or(0)..=action.base;
    let until = action.receipt.map_or(number + 1, |receipt| receipt.actions);
    let is_joined = |later: &usize| {
        *later == number || joined(record, *later).any(|edit| std::ptr::eq(edit, action))
    };

    (number..until).filter(is_joined).any(|last| {
        bases.clone().any(|base| {
            (base..=tip)
                .any(|tip| conflicts(record, last, key, base, tip).any(|found| found.is_some()))
        })
    })
}

fn edits_with(
    record: &Record,
    wanted: impl Fn(Outcome, &Key) -> bool,
) -> impl Iterator<Item = String> {
    record.edits().filter_map(move |(number, key)| {
        let outcome = outcome(record, number, key);
        let write = describe(record.actions[number].writes.get_key_value(key));
        wanted(outcome, key).then(|| format!("#{number} is {outcome:?}: {write}"))
    })
}

/// A refused folder covers nothing: its edits must be written once it is repaired.
fn covers(report: &Report, number: usize, action: &Action, key: &Key) -> bool {
    if let Some(about) = report.action {
        return about == number;
    }
    if let Some([from, to]) = report.period {
        // The views round to seconds.
        let is_inside = (from.as_second() - 1..=to.as_second()).contains(&action.at.as_second());
        return is_inside && (report.object.is_empty() || report.object == key.object);
    }
    let has_field = report.fields.is_empty() || report.fields.iter().any(|field| names(field, key));
    report.object == key.object && has_field && action.at <= report.until
}

/// Returns whether a field as the views print it is this one, or a parent of it.
pub(super) fn names(field: &str, key: &Key) -> bool {
    let mut steps = field.rsplit(['.', '[', ']', '"']);
    let last = steps.find(|step| !step.is_empty());
    key.field.split(['.', '#']).any(|step| Some(step) == last)
}

/// Returns whether a report is about a rollback, a selective sync or an unknown controller.
fn is_expected(record: &Record, report: &Report) -> bool {
    let unknown = record
        .actions
        .iter()
        .filter(|action| action.role == Role::Unknown && action.at <= report.first_seen);
    let keys: Vec<_> = unknown
        .flat_map(|action| action.writes.keys())
        .filter(|key| key.object == report.object)
        .collect();
    let is_theirs = |field: &String| keys.iter().any(|key| names(field, key));
    let is_held = record
        .held
        .get(&report.object)
        .is_some_and(|since| *since <= report.first_seen);
    is_held || (!keys.is_empty() && report.fields.iter().all(is_theirs))
}
