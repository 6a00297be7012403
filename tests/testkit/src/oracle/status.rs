//! The rule about the status. It compares the cluster with Git itself, and trusts no report of the operator.

use std::collections::BTreeSet;
use std::fmt;

use super::conflict::whole;
use super::edits::names;
use super::record::{EXISTS, Fields, Key, Record, Role, is_header};

/// The cluster and the status while nothing is on its way to Git.
#[derive(Default)]
pub struct Rest {
    pub live: Fields,
    /// What an apply of the tip would give.
    pub deployed: Fields,
    /// The commit that was applied last.
    pub applied: usize,
    pub listed: Vec<Listed>,
    /// `None` for `Unknown`.
    pub in_sync: Option<bool>,
    /// `None` if the target keeps no records of edits.
    pub results: Option<Vec<super::FieldResult>>,
}

/// A difference that the status names.
#[derive(Debug)]
pub struct Listed {
    pub object: String,
    pub reason: String,
    /// Empty for the whole object.
    pub fields: Vec<String>,
}

/// Rule 8: each person's differing field is reported, and no agreeing one.
pub fn compared(record: &Record, rest: &Rest) -> Vec<String> {
    let silent =
        differing(rest).filter(|key| is_persons(record, rest, key) && !is_told(record, rest, key));
    let mut failures = Vec::from_iter(
        silent.map(|key| format!("{}:{} differs without a report", key.object, key.field)),
    );

    let alarms = rest
        .listed
        .iter()
        .filter(|listed| !is_true(record, rest, listed));
    failures.extend(alarms.map(|listed| format!("{listed:?} agrees with Git")));

    let fits = match rest.in_sync {
        Some(in_sync) => in_sync == rest.listed.is_empty(),
        None => rest.listed.is_empty() && rest.applied < record.tip(),
    };
    failures.extend((!fits).then(|| {
        format!(
            "InSync is {:?} with {} reports",
            rest.in_sync,
            rest.listed.len()
        )
    }));
    failures
        .iter()
        .map(|what| format!("rule 8: {what}"))
        .collect()
}

/// Part of rules 8 and 9: a restart changes neither the condition, nor which objects are reported, nor any result.
pub fn restarted(before: &Rest, after: &Rest) -> Vec<String> {
    let [old, new] = [before, after].map(|rest| {
        let objects = rest.listed.iter().map(|listed| &listed.object);
        (rest.in_sync, BTreeSet::from_iter(objects))
    });
    let of_status = (old != new)
        .then(|| format!("rule 8: a restart changes the status from {old:?} to {new:?}"));

    let [old, new] = [before, after].map(|rest| BTreeSet::from_iter(rest.results.iter().flatten()));
    let changed = Vec::from_iter(old.symmetric_difference(&new));
    let of_results =
        (!changed.is_empty()).then(|| format!("rule 9: a restart changes {changed:?}"));
    of_status.into_iter().chain(of_results).collect()
}

/// Of an object that one side lacks, only its existence differs.
fn differing(rest: &Rest) -> impl Iterator<Item = &Key> {
    let keys = BTreeSet::from_iter(rest.live.keys().chain(rest.deployed.keys()));
    keys.into_iter().filter(|key| {
        let exists = Key::new(&key.object, EXISTS);
        let both_have_it = rest.live.contains_key(&exists) && rest.deployed.contains_key(&exists);
        rest.live.get(key) != rest.deployed.get(key)
            && !is_header(key)
            && (both_have_it || key.field == EXISTS)
    })
}

/// Returns whether a person has given a field its live value.
fn is_persons(record: &Record, rest: &Rest, key: &Key) -> bool {
    let mut actions = record.actions.iter();
    let last = actions.rfind(|action| action.writes.contains_key(key));
    last.is_some_and(|action| {
        matches!(action.role, Role::Editor | Role::Paused)
            && action.writes[key].as_ref() == rest.live.get(key)
    })
}

fn is_told(record: &Record, rest: &Rest, key: &Key) -> bool {
    let mut unapplied = record.commits[rest.applied + 1..].iter();
    let is_ahead = unapplied.any(|commit| {
        commit
            .changes
            .keys()
            .any(|changed| changed.overlaps(key) || whole(changed) == whole(key))
    });
    let is_listed = rest.listed.iter().any(|listed| {
        let mut fields = listed.fields.iter();
        listed.object == key.object
            && (listed.fields.is_empty()
                || key.field == EXISTS
                || fields.any(|field| is_about(field, key)))
    });
    is_listed || record.excluded.contains_key(key) || (is_ahead && rest.in_sync != Some(true))
}

fn is_true(record: &Record, rest: &Rest, listed: &Listed) -> bool {
    // The operator cannot compare a value that only the applier has, so its report lasts until the applier writes it.
    let hidden = record
        .supplied
        .iter()
        .filter(|key| is_persons(record, rest, key));
    let open = Vec::from_iter(
        differing(rest)
            .chain(hidden)
            .filter(|key| key.object == listed.object),
    );

    let differs = |field: &String| {
        open.iter()
            .any(|key| key.field == EXISTS || is_about(field, key))
    };
    !open.is_empty() && listed.fields.iter().all(differs)
}

/// A name may be masked with as many asterisks, and that of a list item ends with `.name` or `.value`.
fn is_about(field: &str, key: &Key) -> bool {
    let item = [".name", ".value"]
        .iter()
        .find_map(|end| field.strip_suffix(end));
    let field = item.filter(|item| item.ends_with(']')).unwrap_or(field);

    let last = field.rsplit(['.', '"', ']']).find(|step| !step.is_empty());
    let masked = last.filter(|step| step.chars().all(|it| it == '*'));
    let has_length = |masked: &str| {
        key.field
            .split(['.', '#'])
            .any(|step| step.len() == masked.len())
    };
    masked.is_some_and(has_length) || names(field, key)
}

impl fmt::Display for Rest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "InSync is {:?} at commit {} with {:?}",
            self.in_sync, self.applied, self.listed
        )?;
        differing(self).try_for_each(|key| {
            let (live, git) = (self.live.get(key), self.deployed.get(key));
            write!(
                f,
                "; {}:{} is {live:?} instead of {git:?}",
                key.object, key.field
            )
        })
    }
}
