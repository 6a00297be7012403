//! Protects the commits of others from recovered changes.
//!
//! A change that is read from history may be older than a commit that changes the same document or field, such as a
//! `git revert` of its first write. That commit is the later intent, so it stays.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use manifests::{Intent, Policy};
use model::{
    Actor, Change, CommitId, DesiredObject, FieldPath, Refusal, RefusalCode, RefusalScope,
    ResourceId,
};
use serde_json::Value;

use super::CycleError;
use super::history::{History, MAX_COMMITS, Step};
use crate::state::{Draft, DraftKind};

/// How many fields a report names.
const NAMED_FIELDS: usize = 10;

type Field<'a> = (&'a ResourceId, FieldPath);
/// The rendered value of each object in a commit; `None` if the folder cannot be read there.
type Documents = Option<Vec<Option<Value>>>;

/// Returns the objects of a draft's recovered deletions whose documents must be kept.
pub(super) fn changed_by_others(
    history: &mut History<'_>,
    draft: &Draft,
    policy: &Policy,
) -> Result<BTreeSet<ResourceId>, CycleError> {
    let DraftKind::Window { entries, .. } = &draft.kind else {
        return Ok(BTreeSet::new());
    };
    let mut by_checkpoint: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for entry in entries {
        if let (Some(recovered), Change::Remove { .. }) = (&entry.recovered, &entry.change) {
            by_checkpoint
                .entry(recovered.since.as_ref())
                .or_default()
                .push(entry.object_id());
        }
    }
    let mut kept = BTreeSet::new();
    for (since, objects) in by_checkpoint {
        kept.extend(
            changed_since(history, since, objects, policy)?
                .into_iter()
                .cloned(),
        );
    }
    for object in &kept {
        tracing::warn!(
            git_target = %draft.target_key(), %object,
            "keeping the document of a deleted object, because somebody else may have changed it since"
        );
    }
    Ok(kept)
}

/// Returns the objects whose documents another committer changed after `since`, or all that have a document if
/// the history does not lead back to it.
fn changed_since<'a>(
    history: &mut History<'_>,
    since: Option<&CommitId>,
    mut objects: Vec<&'a ResourceId>,
    policy: &Policy,
) -> Result<Vec<&'a ResourceId>, CycleError> {
    let root = history.root().cloned();
    let Some(root) = root.filter(|root| Some(root) != since) else {
        return Ok(Vec::new());
    };
    let accepted = history.read_at(&root, policy, |folder| {
        objects.retain(|id| folder.contains(id));
        Ok(())
    })?;
    if objects.is_empty() || accepted.is_none() {
        return Ok(objects);
    }
    let Some(commits) = history.foreign_commits(root, since)? else {
        return Ok(objects);
    };
    let whole = Vec::from_iter(objects.iter().map(|id| (*id, FieldPath::default())));
    Ok(changed_in(history, commits, &whole, policy)?
        .into_iter()
        .map(|(id, _)| id)
        .collect())
}

/// Takes the fields that others have changed since the checkpoint out of recovered edits, and returns their reports.
pub(super) fn skip_conflicts(
    history: &mut History<'_>,
    draft: &Draft,
    policy: &Policy,
    intents: &mut Vec<Intent>,
) -> Result<BTreeMap<ResourceId, Refusal>, CycleError> {
    let mut reports = BTreeMap::new();
    let (DraftKind::Window { entries, .. }, Some(root)) = (&draft.kind, history.root().cloned())
    else {
        return Ok(reports);
    };
    let mut by_checkpoint: BTreeMap<_, Vec<Field<'_>>> = BTreeMap::new();
    for entry in entries {
        if let (Some(recovered), Change::Upsert { object, .. }) = (&entry.recovered, &entry.change)
            && recovered.since.as_ref() != Some(&root)
        {
            let fields = compared_fields(object)
                .into_iter()
                .map(|field| (object.id(), field));
            by_checkpoint
                .entry(recovered.since.as_ref())
                .or_default()
                .extend(fields);
        }
    }
    let mut conflicts = BTreeSet::new();
    for (since, fields) in by_checkpoint {
        match history.unmirrored_commits(&root, since)? {
            Some(commits) => conflicts.extend(changed_in(history, commits, &fields, policy)?),
            None => conflicts.extend(fields),
        }
    }
    if conflicts.is_empty() {
        return Ok(reports);
    }
    let objects = Vec::from_iter(BTreeSet::from_iter(conflicts.iter().map(|(id, _)| *id)));
    let current = documents(history, Some(&root), &objects, policy)?.unwrap_or_default();
    intents.retain_mut(|intent| {
        let Intent::Upsert(object) = intent else {
            return true;
        };
        let Ok(at) = objects.binary_search(&object.id()) else {
            return true;
        };
        let (id, document, value) = (
            objects[at],
            current.get(at).and_then(Option::as_ref),
            object.value_with_withheld(),
        );
        let (mut skipped, left): (Vec<_>, Vec<_>) = compared_fields(object)
            .into_iter()
            .partition(|field| conflicts.contains(&(id, field.clone())));
        skipped.retain(|field| document.and_then(|it| field.get(it)) != field.get(&value));
        if !skipped.is_empty() {
            reports.insert(id.clone(), conflict(id, &skipped));
        }
        let is_planned = !left.is_empty();
        *object = Arc::new(object.only(left));
        is_planned
    });
    Ok(reports)
}

/// A new object counts as one field. So does a sensitive one, whose document is encrypted.
fn compared_fields(object: &DesiredObject) -> Vec<FieldPath> {
    let fields = object.changed_fields().filter(|_| !object.is_sensitive());
    fields.map_or_else(|| vec![FieldPath::default()], <[_]>::to_vec)
}

fn conflict(id: &ResourceId, fields: &[FieldPath]) -> Refusal {
    let names =
        Vec::from_iter(fields.iter().take(NAMED_FIELDS).map(ToString::to_string)).join(", ");
    let what = if names.is_empty() {
        "the document"
    } else {
        &names
    };
    Refusal {
        code: RefusalCode::DocumentChanged,
        issue: None,
        scope: RefusalScope::Object,
        object: Some(id.clone()),
        at: None,
        actor: Actor::Author,
        message: format!(
            "an edit from the watch history is skipped, because somebody else may have changed {what} in Git since"
        ),
        remedy: "repeat the edit if Git lacks it and it is still wanted".to_owned(),
    }
}

/// Returns the fields that one of the commits changed, or all if the folder cannot be read.
fn changed_in<'a>(
    history: &mut History<'_>,
    commits: Vec<Step>,
    fields: &[Field<'a>],
    policy: &Policy,
) -> Result<BTreeSet<Field<'a>>, CycleError> {
    let objects = Vec::from_iter(fields.iter().map(|(id, _)| *id));
    let mut changed = BTreeSet::new();
    let mut commits = commits.into_iter();
    while let Some((commit, mut parent)) = commits.next() {
        let after = documents(history, Some(&commit), &objects, policy)?;
        let mut before = documents(history, parent.as_ref(), &objects, policy)?;
        // We write nothing to a refused folder, so the commits from its break to its repair count as one.
        for _ in 0..MAX_COMMITS {
            let Some(refused) = parent.as_ref().filter(|_| before.is_none()) else {
                break;
            };
            parent = match commits.next() {
                Some((_, parent)) => parent,
                None => history.parent_of(refused)?,
            };
            before = documents(history, parent.as_ref(), &objects, policy)?;
        }
        let (Some(before), Some(after)) = (before, after) else {
            return Ok(fields.iter().cloned().collect());
        };
        for ((id, field), (before, after)) in fields.iter().zip(before.iter().zip(&after)) {
            if before.as_ref().map(|it| field.get(it)) != after.as_ref().map(|it| field.get(it)) {
                changed.insert((*id, field.clone()));
            }
        }
    }
    Ok(changed)
}

fn documents(
    history: &mut History<'_>,
    commit: Option<&CommitId>,
    objects: &[&ResourceId],
    policy: &Policy,
) -> Result<Documents, CycleError> {
    match commit {
        Some(commit) => history.read_at(commit, policy, |folder| {
            objects.iter().map(|id| folder.value(id)).collect()
        }),
        None => Ok(Some(vec![None; objects.len()])),
    }
}
