//! The four rules. Each is a pure function of the record, and returns what breaks it.
//!
//! Self-heal and faults excuse nothing: an edit that the applier reverted must still reach Git or be reported.

use std::collections::{BTreeMap, BTreeSet};

use super::record::{
    Action, Changes, Commit, EXISTS, Key, Record, Report, Role, describe, is_header,
};

/// What became of a field that an editor wrote.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Outcome {
    InGit,
    Superseded,
    Reported,
    Lost,
}

/// Rule 1: each line that we changed traces to an editor's action.
pub(super) fn traced(record: &Record) -> Vec<String> {
    let mut failures = Vec::new();
    // A write explains one commit. The earlier ones that it replaces explain none after that.
    let mut open: BTreeSet<(usize, &Key)> = record.edits().collect();
    for (index, commit) in record
        .commits
        .iter()
        .enumerate()
        .filter(|(_, commit)| commit.is_ours)
    {
        let is_written = |(number, key): &(usize, &Key)| {
            let action = &record.actions[*number];
            // A removed field can bring its document back, and is then not among the changes.
            let is_back = action.writes[key].is_none()
                && !commit.fields.contains_key(key)
                && adds(commit, &key.object);
            action.tip < index && (is_back || commit.changes.get(key) == action.writes.get(key))
        };
        // Removals are not unique; the earliest wins here.
        let written = open.iter().rev().copied().filter(is_written);
        let written: BTreeMap<_, _> = written.map(|(number, key)| (key, number)).collect();
        open.retain(|(number, key)| written.get(key).is_none_or(|last| number > last));
        let untraced = commit.changes.iter().filter(|(key, _)| {
            let mut edits = written.iter();
            !edits.any(|(edited, number)| {
                edited == key || travels_with(record, index, key, edited, &record.actions[*number])
            })
        });
        let untraced = Some(describe(untraced)).filter(|text| !text.is_empty());
        if let Some(what) = untraced.or_else(|| other_lines(&record.commits[index - 1], commit)) {
            failures.push(format!(
                "rule 1: no editor asked for this in {:.7}: {what}",
                commit.id
            ));
        }
    }
    failures
}

/// Rule 2: each editor's action is in Git, was superseded, or is reported.
pub(super) fn accounted(record: &Record) -> Vec<String> {
    let lost = edits_with(record, |outcome, _| outcome == Outcome::Lost);
    lost.chain(status(record))
        .map(|what| format!("rule 2: {what}"))
        .collect()
}

/// Rule 3: without faults or conflicts, each editor's action is in Git and nothing is reported.
pub(super) fn calm(record: &Record) -> Vec<String> {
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
        .chain(status(record))
        .map(|what| format!("rule 3: {what}"))
        .collect()
}

/// Rule 4: a quiet time, which began at `tip`, has no commit and no rollout.
pub(super) fn quiet(record: &Record, tip: usize, [before, after]: [&str; 2]) -> Vec<String> {
    let commits = record.commits[tip + 1..].iter();
    let commits = commits.map(|commit| format!("rule 4: commit {:.7}", commit.id));
    let rollout = (before != after).then(|| format!("rule 4: a rollout from {before} to {after}"));
    commits.chain(rollout).collect()
}

/// Part of rules 2 and 3: `InSync` says whether anything is reported.
pub(super) fn status(record: &Record) -> Option<String> {
    let count = record
        .reports
        .iter()
        .filter(|report| report.is_current)
        .count();
    let found = record.in_sync.as_deref().unwrap_or("absent");
    let expected = if count == 0 { "True" } else { "False" };
    (found != expected).then(|| format!("InSync is {found} with {count} refusals"))
}

pub(super) fn tally(record: &Record) -> BTreeMap<Outcome, usize> {
    let mut tally = BTreeMap::new();
    for (number, key) in record.edits() {
        *tally.entry(outcome(record, number, key)).or_default() += 1;
    }
    tally
}

pub(super) fn outcome(record: &Record, number: usize, key: &Key) -> Outcome {
    let action = &record.actions[number];
    let (value, commits) = (&action.writes[key], &record.commits[action.tip + 1..]);
    let is_deletion = key.field == EXISTS && value.is_none();
    let replaces = |changes: &Changes| {
        changes.contains_key(key) || changes.get(&Key::new(&key.object, EXISTS)) == Some(&None)
    };
    let is_later_edit = |later: &Action| {
        // Whoever edits an object that the applier has restored wants to keep it.
        let keeps = is_deletion && later.writes.keys().any(|other| other.object == key.object);
        later.role == Role::Editor && (keeps || replaces(&later.writes))
    };
    // If we took it out again, rule 1 judges that.
    if record.git().get(key) == value.as_ref()
        || commits
            .iter()
            .any(|commit| commit.changes.get(key) == Some(value))
    {
        Outcome::InGit
    } else if record.actions[number + 1..].iter().any(is_later_edit)
        || commits
            .iter()
            .any(|commit| !commit.is_ours && replaces(&commit.changes))
    {
        Outcome::Superseded
    } else if record
        .reports
        .iter()
        .any(|report| covers(report, action, key))
    {
        Outcome::Reported
    } else {
        Outcome::Lost
    }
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

fn adds(commit: &Commit, object: &str) -> bool {
    matches!(commit.changes.get(&Key::new(object, EXISTS)), Some(Some(_)))
}

/// Returns whether a commit that writes the field `edited` of an action may also change `key`.
fn travels_with(record: &Record, index: usize, key: &Key, edited: &Key, action: &Action) -> bool {
    let (earlier, commit) = (&record.commits[..index], &record.commits[index]);
    let value = commit.fields.get(key);
    if key.object != edited.object {
        return false;
    }
    if adds(commit, &key.object) {
        return is_header(key) || earlier.iter().any(|commit| commit.fields.get(key) == value);
    }
    // On a conflict in a text, the live text wins.
    let is_conflict = earlier[index - 1].fields.get(edited) != action.before.get(edited);
    is_conflict
        && edited.field.contains('#')
        && key.field.contains('#')
        && action.before.get(key) == value
}

/// Finds an empty commit, or a change of comments, order or layout.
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
    let changed = commit.files.iter().find_map(|(path, after)| {
        let before = parent.files.get(path)?;
        let differs = before.lines().filter(stays).ne(after.lines().filter(stays));
        differs.then(|| format!("{path} from\n{before}to\n{after}"))
    });
    changed.or_else(|| values.is_empty().then(|| "an empty commit".to_owned()))
}

/// A refused folder covers nothing: its edits must be written once it is repaired.
fn covers(report: &Report, action: &Action, key: &Key) -> bool {
    if let Some([from, to]) = report.period {
        // The views round to seconds.
        let is_inside = (from.as_second() - 1..=to.as_second()).contains(&action.at.as_second());
        return is_inside && (report.object.is_empty() || report.object == key.object);
    }
    let has_field = report.fields.is_empty() || report.fields.iter().any(|field| names(field, key));
    report.object == key.object && has_field && action.at <= report.until
}

/// Returns whether a field as the views print it is this one, or a parent of it.
fn names(field: &str, key: &Key) -> bool {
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
