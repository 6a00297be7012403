//! The rule about the result of each field. It counts from the test's own list of writes, not from the operator's.

use super::Rest;
use super::conflict::whole;
use super::record::{Action, EXISTS, Key, Record, Role, is_header};

/// What the operator says of one field of an action.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct FieldResult {
    pub action: usize,
    /// The start of the keys that it stands for. Empty for the whole object.
    pub field: String,
    /// As in a GitChange.
    pub result: String,
    pub reason: Option<String>,
    pub commit: Option<usize>,
}

impl FieldResult {
    fn covers(&self, key: &Key) -> bool {
        let rest = key.field.strip_prefix(&self.field);
        self.field.is_empty() || rest.is_some_and(|it| it.is_empty() || it.starts_with(['.', '#']))
    }
}

/// Rule 9: each field that a person has changed has exactly one result, which agrees with Git and the cluster.
pub fn counted(record: &Record, rest: &Rest) -> Vec<String> {
    let Some(results) = &rest.results else {
        return Vec::new();
    };
    let mut failures = Vec::new();
    for (number, action) in record.actions.iter().enumerate() {
        for key in counted_keys(record, action) {
            let own = results
                .iter()
                .filter(|it| it.action == number && it.covers(key));
            let problem = match Vec::from_iter(own)[..] {
                [] if is_unobserved(record, number) => None,
                [result] => {
                    contradiction(record, rest, key, result).map(|why| format!("{why}: {result:?}"))
                }
                ref found => Some(format!("it has {} results", found.len())),
            };
            failures.extend(
                problem.map(|it| format!("rule 9: #{number} {}:{}: {it}", key.object, key.field)),
            );
        }
    }
    failures
}

/// A created or deleted object is one field.
fn counted_keys<'a>(record: &Record, action: &'a Action) -> Vec<&'a Key> {
    let is_whole = action.writes.keys().any(|key| key.field == EXISTS);
    let keys = action.writes.keys().filter(|key| match is_whole {
        true => key.field == EXISTS,
        false => !is_header(key) && !record.excluded.contains_key(key),
    });
    keys.filter(|_| is_persons(action)).collect()
}

fn is_persons(action: &Action) -> bool {
    matches!(action.role, Role::Editor | Role::Paused)
}

/// The gap in the watch history is reported instead.
fn is_unobserved(record: &Record, number: usize) -> bool {
    let mut reports = record.reports.iter();
    reports.any(|it| it.action == Some(number) && it.reason == "HistoryUnavailable")
}

fn contradiction(
    record: &Record,
    rest: &Rest,
    key: &Key,
    found: &FieldResult,
) -> Option<&'static str> {
    let action = &record.actions[found.action];
    let value = action.writes[key].as_ref();
    // The lines of a text are one field.
    let is_same_field = |other: &Key| whole(other) == whole(key) || other.overlaps(key);
    let reaches = |other: &Key| match key.field.as_str() {
        EXISTS => other == key,
        _ => is_same_field(other),
    };
    let later = record.actions[found.action + 1..].iter();
    let mut later = later.filter(|it| it.writes.keys().any(reaches));
    let is_live = rest.live.get(key) == value;
    let has_value = |commit: &super::record::Commit| commit.fields.get(key) == value;

    match found.result.as_str() {
        "Waits" | "WaitsForReview" => Some("nothing is pending"),
        "Reverted" | "Replaced" | "Undone" if later.clone().next().is_none() => {
            Some("nobody has written it again")
        }
        "Reverted" if later.clone().all(is_persons) && !has_gap(record) => {
            Some("no applier has written it")
        }
        "Reverted" | "Replaced" | "Undone" => {
            let is_left = is_live && !key.field.contains('#') && !later.any(is_persons);
            is_left.then_some("its value is live")
        }
        _ if !is_live => Some("its value is not live"),
        // Git cannot have the part of a value that only the applier has.
        "Committed" | "Deployed" | "NotDeployed" if !record.supplied.contains(key) => match found
            .commit
        {
            Some(commit) => (!has_value(&record.commits[commit])).then_some("its commit lacks it"),
            None => {
                (!record.commits[action.tip..].iter().any(has_value)).then_some("Git never had it")
            }
        },
        _ => None,
    }
}

/// After a gap, nothing shows who has written a value.
fn has_gap(record: &Record) -> bool {
    (0..record.actions.len()).any(|number| is_unobserved(record, number))
}
