//! Protects documents from recovered deletions.
//!
//! A deletion that is read from history may be older than a commit that restores or changes its document, such as a
//! `git revert` of its first removal. That commit is the later intent, so the document stays.

use std::collections::{BTreeMap, BTreeSet};

use manifests::Policy;
use model::{CommitId, ResourceId};
use serde_json::Value;

use super::CycleError;
use super::history::{History, MAX_COMMITS};
use crate::state::{Draft, DraftKind};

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
        if let Some(recovered) = &entry.recovered {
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
            return Ok(objects);
        };
        let compared = objects.iter().zip(before.iter().zip(&after));
        changed.extend(
            compared
                .filter(|(_, (before, after))| before != after)
                .map(|(id, _)| *id),
        );
    }
    Ok(changed.into_iter().collect())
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
