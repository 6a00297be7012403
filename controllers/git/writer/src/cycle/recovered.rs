//! Protects documents from recovered deletions.
//!
//! A deletion that is read from history may be older than a commit that restores or changes its document, such as a
//! `git revert` of its first removal. That commit is the later intent, so the document stays.

use std::collections::{BTreeMap, BTreeSet};

use manifests::Policy;
use model::{CommitId, ResourceId, Signature};
use serde_json::Value;

use super::CycleError;
use super::cycle_error::from_store;
use super::order::Cycle;
use crate::state::{Draft, DraftKind};

/// How many commits are searched for the checkpoint's.
const MAX_COMMITS: usize = 1000;

/// The rendered value of each object in a commit; `None` if the folder cannot be read there.
type Documents = Option<Vec<Option<Value>>>;

/// A commit, and its parent that leads back to the checkpoint's commit.
pub(super) type Step = (CommitId, Option<CommitId>);

impl Cycle<'_> {
    /// Returns the objects of a draft's recovered deletions whose documents must be kept.
    pub(super) fn changed_by_others(
        &mut self,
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
                self.changed_since(since, objects, policy)?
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
        &mut self,
        since: Option<&CommitId>,
        mut objects: Vec<&'a ResourceId>,
        policy: &Policy,
    ) -> Result<Vec<&'a ResourceId>, CycleError> {
        let root = self
            .git
            .base_commit
            .as_ref()
            .and_then(|base| base.root.clone());
        let Some(root) = root.filter(|root| Some(root) != since) else {
            return Ok(Vec::new());
        };
        self.read_at(&root, policy, |folder| {
            objects.retain(|id| folder.contains(id));
            Ok(())
        })?;
        if objects.is_empty() {
            return Ok(objects);
        }
        let Some(commits) = self.foreign_commits(root, since)? else {
            return Ok(objects);
        };
        let mut changed = BTreeSet::new();
        for (commit, parent) in commits {
            let after = self.documents(Some(&commit), &objects, policy)?;
            let before = self.documents(parent.as_ref(), &objects, policy)?;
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

    /// Returns the commits of other committers between `since` and `root`.
    /// Returns `None` after a forced push, or if there are too many.
    pub(super) fn foreign_commits(
        &mut self,
        root: CommitId,
        since: Option<&CommitId>,
    ) -> Result<Option<Vec<Step>>, CycleError> {
        if !self.fetch_history(&root, since)? {
            return Ok(None);
        }
        let ours = Signature::cleaned(&self.request.committer.name, &self.request.committer.email);
        let store = self.git.opened_store()?;
        let leads_back = |parent: &&CommitId| {
            let history = store.history_between(parent, None, MAX_COMMITS);
            since.is_none_or(|since| history.is_ok_and(|history| history.contains(since)))
        };
        let mut foreign = Vec::new();
        let mut next = Some(root);
        for _ in 0..=MAX_COMMITS {
            if next.as_ref() == since {
                return Ok(Some(foreign));
            }
            let Some(commit) = next.filter(|commit| store.has(commit).unwrap_or(false)) else {
                break;
            };
            let header = store.header(&commit).map_err(|error| from_store(&error))?;
            next = match header.parents.as_slice() {
                [only] => Some(only.clone()),
                parents => parents.iter().find(leads_back).cloned(),
            };
            if header.committer.as_ref() != Some(&ours) {
                foreign.push((commit, next.clone()));
            }
        }
        Ok(None)
    }

    /// Fetches the commits back to `since`, or to the first one. Returns `false` if `since` is not among them.
    fn fetch_history(
        &mut self,
        root: &CommitId,
        since: Option<&CommitId>,
    ) -> Result<bool, CycleError> {
        let found = self.search_history(root, None, |history| {
            since.is_some_and(|since| history.contains(since))
        })?;
        Ok(since.is_none_or(|since| found.contains(since)))
    }

    fn documents(
        &mut self,
        commit: Option<&CommitId>,
        objects: &[&ResourceId],
        policy: &Policy,
    ) -> Result<Documents, CycleError> {
        match commit {
            Some(commit) => self.read_at(commit, policy, |folder| {
                objects.iter().map(|id| folder.value(id)).collect()
            }),
            None => Ok(Some(vec![None; objects.len()])),
        }
    }
}
