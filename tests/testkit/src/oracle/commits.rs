//! The rules about the operator's commits.

use super::KnownFault;
use std::collections::{BTreeMap, BTreeSet};

use super::conflict::{Conflict, conflicts, joined, whole};
use super::edits::undoes_own_edit;
use super::record::{Action, Commit, EXISTS, Key, Record, Role, Timing, describe, is_header};

/// The author of a snapshot's commit.
const OPERATOR: &str = "GitOps Reverser";

/// The actions that may have caused each change of a commit, oldest first.
type Causes<'a> = BTreeMap<&'a Key, Vec<usize>>;

/// Rule 1: each field that we changed traces to an editor's action.
pub fn traced(record: &Record) -> Vec<String> {
    let untraced = causes(record).into_iter().filter_map(|(index, causes)| {
        let commit = &record.commits[index];
        let is_traced = |key: &Key| {
            is_applied_again(record, index, &key.object)
                || causes.iter().any(|(edited, numbers)| {
                    let travels =
                        |number: &usize| travels_with(record, index, key, edited, *number);
                    *edited == key || numbers.iter().any(travels)
                })
        };

        let what = match commit.changes.is_empty() {
            true if moves_item(record, index) => return None,
            true => "an empty commit".to_owned(),
            false => describe(commit.changes.iter().filter(|(key, _)| !is_traced(key))),
        };
        (!what.is_empty()).then(|| {
            format!(
                "rule 1: no editor asked for this in {:.7}: {what}",
                commit.id
            )
        })
    });
    untraced.collect()
}

/// Part of rule 1, for plain folders: we change no comment, order or layout.
pub fn tidy(record: &Record) -> Vec<String> {
    let untidy = record.our_commits().filter_map(|(index, commit)| {
        let what = other_lines(&record.commits[index - 1], commit)?;
        Some(format!(
            "rule 1: no editor asked for this in {:.7}: {what}",
            commit.id
        ))
    });
    untidy.collect()
}

/// Rule 4: a quiet time, which began at `tip`, has no commit and no rollout.
pub fn quiet(record: &Record, tip: usize, [before, after]: [&str; 2]) -> Vec<String> {
    let commits = record.commits[tip + 1..].iter();
    let commits = commits.map(|commit| format!("rule 4: commit {:.7}", commit.id));
    let rollout = (before != after).then(|| format!("rule 4: a rollout from {before} to {after}"));
    commits.chain(rollout).collect()
}

/// Rule 5: no late edit undoes a commit, and an Event names each commit that a fresh edit overwrites.
///
/// With `spec.keepLive`, a fresh edit overwrites none since its base.
pub fn yielding(record: &Record) -> Vec<String> {
    let mut failures = Vec::new();
    for (index, causes) in causes(record) {
        for (key, numbers) in own_changes(record, index, &causes) {
            let objections = numbers
                .iter()
                .map(|number| objection(record, index, key, *number));
            let objections: Option<Vec<_>> = objections.collect();
            if let Some(last) = objections.and_then(|mut all| all.pop()) {
                let id = &record.commits[index].id;
                failures.push(format!(
                    "rule 5: {last}, with {}:{} in {id:.7}",
                    key.object, key.field
                ));
            }
        }
    }
    failures
}

/// Rule 6: a commit names the editor of each of its changes. Only a snapshot may lose the name.
pub fn authors(record: &Record) -> Vec<String> {
    let mut failures = Vec::new();
    for (index, causes) in causes(record) {
        let commit = &record.commits[index];
        let is_anonymous = record
            .actions
            .iter()
            .all(|action| action.author != commit.author);
        let fits = |number: &usize| {
            let action = &record.actions[*number];
            let may_be_snapshot = may_be_snapshot(record, index, *number)
                || action
                    .writes
                    .keys()
                    .all(|key| undoes_own_edit(record, *number, key));
            action.author == commit.author || (is_anonymous && may_be_snapshot)
        };

        for (key, numbers) in own_changes(record, index, &causes) {
            if commit.changes.contains_key(key) && !numbers.iter().any(fits) {
                failures.push(format!(
                    "rule 6: {:.7} names {} for {}:{} of the actions {numbers:?}",
                    commit.id, commit.author, key.object, key.field
                ));
            }
        }
    }
    failures
}

/// Rule 7: no hidden value reaches a file or a commit message, and no excluded field is written.
pub fn hidden(record: &Record) -> Vec<String> {
    let mut failures = Vec::new();
    for (index, commit) in record.our_commits() {
        let has = |commit: &Commit, secret: &str| {
            let mut texts = commit.files.values().chain([&commit.message]);
            texts.any(|text| text.contains(secret))
        };
        for secret in &record.secrets {
            if has(commit, secret) && !has(&record.commits[index - 1], secret) {
                failures.push(format!(
                    "rule 7: {:.7} has the hidden value {secret}",
                    commit.id
                ));
            }
        }

        let is_excluded = |key: &Key| record.excluded.get(key).is_some_and(|tip| *tip < index);
        let excluded = describe(commit.changes.iter().filter(|(key, _)| is_excluded(key)));
        if !excluded.is_empty() {
            failures.push(format!(
                "rule 7: {:.7} writes the excluded {excluded}",
                commit.id
            ));
        }
    }
    failures
}

/// Returns the causes of each of our commits, with its index.
fn causes(record: &Record) -> Vec<(usize, Causes<'_>)> {
    // A write explains one commit. The earlier ones that it replaces explain none after that.
    let mut open: BTreeSet<(usize, &Key)> = record.edits().collect();
    let mut all = Vec::new();
    for (index, commit) in record.our_commits() {
        let is_applier = |action: &Action| {
            matches!(action.role, Role::Other | Role::Unknown) && action.author == commit.author
        };
        if record.has_pipeline && record.actions.iter().any(is_applier) {
            all.push((index, Causes::new()));
            continue;
        }

        let mut causes = Causes::new();
        // An edit that has had its outcome comes back only with a snapshot, which names nobody.
        let is_named = commit.author != OPERATOR;
        let is_over = |number: usize| match record.actions[number].receipt {
            Some(receipt) => {
                let is_anothers =
                    receipt.earliest > index && record.actions[number].author != commit.author;
                receipt.tip < index || is_anothers || is_reported(record, number, "DocumentChanged")
            }
            None => is_reported(record, number, "HistoryUnavailable"),
        };
        let is_restoring = |key: &Key| adds(commit, &key.object);
        for (number, key) in open
            .iter()
            .filter(|(number, key)| !(is_named && is_over(*number) && is_restoring(key)))
        {
            let action = &record.actions[*number];
            // A removed field can bring its document back, and is then not among the changes.
            let is_back = action.writes[key].is_none()
                && !commit.fields.contains_key(key)
                && adds(commit, &key.object);
            if action.tip < index && (is_back || commit.changes.get(key) == action.writes.get(key))
            {
                causes.entry(key).or_default().push(*number);
            }
        }

        // Values are not unique; the earliest write is used up.
        let used = own_changes(record, index, &causes);
        open.retain(|(number, key)| used.get(key).is_none_or(|numbers| *number > numbers[0]));
        all.push((index, causes));
    }
    all
}

/// Leaves out the lines that come with the text of another edit.
fn own_changes<'a>(record: &Record, index: usize, causes: &Causes<'a>) -> Causes<'a> {
    let is_carried = |key: &Key| {
        let mut others = causes.iter().filter(|(edited, _)| **edited != key);
        others.any(|(edited, numbers)| {
            numbers
                .iter()
                .any(|number| travels_with(record, index, key, edited, *number))
        })
    };

    let mut own = causes.clone();
    own.retain(|key, _| !key.field.contains('#') || !is_carried(key));
    own
}

/// Returns why an action must not have changed a field in a commit.
fn objection(record: &Record, index: usize, key: &Key, number: usize) -> Option<String> {
    let action = &record.actions[number];
    // A snapshot's base is the applied commit, which the writer may not have known when the edit was made.
    let is_snapshot =
        record.commits[index].author != action.author && may_be_snapshot(record, index, number);
    let base = if is_snapshot { action.tip } else { action.base };

    // A later edit of the same commit window may take the conflicting line back.
    let is_joined = |later: &Action| {
        later.author == action.author
            && later
                .writes
                .keys()
                .any(|line| action.writes.contains_key(line))
            && later
                .receipt
                .zip(action.receipt)
                .is_some_and(|(one, other)| (one.tip, one.actions) == (other.tip, other.actions))
    };
    let mut later =
        (number + 1..record.actions.len()).filter(|later| is_joined(&record.actions[*later]));
    if key.field.contains('#')
        && later.any(|later| {
            conflicts(record, later, key, base, index - 1).any(|found| found.is_none())
        })
    {
        return None;
    }

    let found: Option<Vec<_>> = conflicts(record, number, key, base, index - 1).collect();
    let found = found.filter(|found| !found.contains(&Conflict::Rollback))?;

    let is_late = matches!(action.timing, Timing::LateAfter(tip) if tip < index)
        || action.receipt.is_some_and(|receipt| receipt.tip < index);
    if is_late {
        let conflict = found.last()?;
        return Some(format!(
            "the late edit #{number} undoes a commit ({conflict:?})"
        ));
    }

    let is_overwrite = |conflict: &Conflict| matches!(conflict, Conflict::Changed(_));
    if record.keeps_live && !found.is_empty() && found.iter().all(is_overwrite) {
        return Some(format!("#{number} overwrites a commit despite keepLive"));
    }

    if record.unannounced.contains(&index) {
        return None;
    }
    // Of the commits that changed one text, an Event may name only the last.
    let changes_text = |commit: &usize| {
        record.commits[*commit]
            .changes
            .keys()
            .any(|line| line.field.contains('#') && whole(line) == whole(key))
    };
    let is_named = |commit: usize| {
        (commit..index).any(|later| {
            record.overwritten.contains(&later) && (later == commit || changes_text(&later))
        })
    };
    let unnamed = found.iter().map(|conflict| match conflict {
        Conflict::Changed(commit) if !is_named(*commit) => Some(*commit),
        Conflict::Changed(_)
        | Conflict::Superseded
        | Conflict::Rollback
        | Conflict::Reverted
        | Conflict::Document => None,
    });
    let commit = unnamed.collect::<Option<Vec<_>>>()?.pop()?;
    Some(format!(
        "#{number} overwrites commit {commit} without an Event"
    ))
}

fn is_reported(record: &Record, number: usize, reason: &str) -> bool {
    let mut reports = record.reports.iter();
    reports.any(|report| report.action == Some(number) && report.reason == reason)
}

/// Returns whether only a snapshot can have written an action: it was not seen, or has had another outcome.
fn may_be_snapshot(record: &Record, index: usize, number: usize) -> bool {
    let is_reported = record
        .reports
        .iter()
        .any(|report| report.action == Some(number));
    is_reported
        || record.actions[number]
            .receipt
            .is_none_or(|receipt| receipt.tip < index)
}

/// Returns whether `kubectl apply` has brought back an object whose deletion we committed. A person does that too.
fn is_applied_again(record: &Record, index: usize, object: &str) -> bool {
    let exists = Key::new(object, EXISTS);
    let mut earlier = record.commits[..index].iter();
    let last = earlier.rfind(|commit| commit.changes.contains_key(&exists));
    let commit = &record.commits[index];
    let is_apply = |action: &Action| {
        action.author == commit.author
            && action.tip < index
            && matches!(action.writes.get(&exists), Some(Some(_)))
    };
    record.has_pipeline
        && record.excuses(KnownFault::PipelineUndoesDeletion)
        && adds(commit, object)
        && (commit.author == OPERATOR || record.actions.iter().any(is_apply))
        && last.is_some_and(|commit| commit.is_ours)
}

/// Returns whether a commit's author has added a list item again that an editor had removed. The record has no order.
fn moves_item(record: &Record, index: usize) -> bool {
    let commit = &record.commits[index];
    let is_own = |action: &&Action| {
        action.author == commit.author
            && action
                .receipt
                .is_some_and(|receipt| (receipt.earliest..=receipt.tip).contains(&index))
    };
    let is_removed_before = |number: usize, key: &Key| {
        let mut earlier = record.actions[..number].iter();
        earlier.any(|action| action.role == Role::Editor && action.writes.get(key) == Some(&None))
    };
    let adds_again = |(number, action): (usize, &Action)| {
        let mut added = action.writes.iter().filter(|(_, value)| value.is_some());
        is_own(&action)
            && added.any(|(key, _)| key.field.contains("env.") && is_removed_before(number, key))
    };
    commit.files != record.commits[index - 1].files
        && record.actions.iter().enumerate().any(adds_again)
}

fn adds(commit: &Commit, object: &str) -> bool {
    matches!(commit.changes.get(&Key::new(object, EXISTS)), Some(Some(_)))
}

/// Returns whether a commit that writes the field `edited` of an action may also change `key`.
fn travels_with(record: &Record, index: usize, key: &Key, edited: &Key, number: usize) -> bool {
    let (earlier, commit) = (&record.commits[..index], &record.commits[index]);
    let value = commit.fields.get(key);
    if key.object != edited.object {
        return false;
    }
    if adds(commit, &key.object) {
        // The first document of an object has all of it.
        let exists = Key::new(&key.object, EXISTS);
        let is_first = earlier
            .iter()
            .all(|commit| !commit.fields.contains_key(&exists))
            && record.actions[number].before.get(key) == value;
        return is_header(key)
            || is_first
            || earlier.iter().any(|commit| commit.fields.get(key) == value);
    }

    // On a conflict in a text, the live text wins.
    let tip = &earlier[index - 1].fields;
    let has_conflict = |action: &Action| {
        let mut lines = action
            .writes
            .keys()
            .filter(|line| whole(line) == whole(key));
        lines.any(|line| {
            // Joined with the last edit, the line goes from this old value to that new one.
            let last = record.actions[number].writes.get(line);
            let mut new = last.into_iter().chain([&action.writes[line]]);
            new.any(|new| {
                let old = action.before.get(line);
                old != new.as_ref() && ![old, new.as_ref()].contains(&tip.get(line))
            })
        })
    };
    key.field.contains('#')
        && whole(key) == whole(edited)
        && joined(record, number).any(has_conflict)
        && record.actions[number].before.get(key) == value
}

/// Finds a change of comments, order or layout.
fn other_lines(parent: &Commit, commit: &Commit) -> Option<String> {
    let keys = commit.changes.keys();
    let values: Vec<_> = keys
        .flat_map(|key| [parent.fields.get(key), commit.fields.get(key)])
        .flatten()
        .collect();
    let stays = |line: &&str| {
        let last = line
            .trim_end_matches(['"', '\''])
            .rsplit([' ', '=', '"', '\''])
            .next();
        !values.iter().any(|value| last == Some(value))
    };
    commit.files.iter().find_map(|(path, after)| {
        let before = parent.files.get(path)?;
        let differs = before.lines().filter(stays).ne(after.lines().filter(stays));
        differs.then(|| format!("{path} from\n{before}to\n{after}"))
    })
}
