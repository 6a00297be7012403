//! Reads the commits that a snapshot of a shared folder is compared with.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use manifests::plan::RenderedFolder;
use manifests::{Intent, Policy, PruneMode};
use model::{DesiredObject, FileTree, Files, Namespace, Snapshot};
use planning::compare::{Reduction, distrust_lists};
use writer_state::applier::{Findings, SnapshotBase};

use super::MAX_COMMITS;
use crate::cycle::CycleError;
use crate::cycle::cycle_error::{from_read, store_is_closed};
use crate::cycle::git_context::GitContext;
use crate::cycle::order::Cycle;

impl Cycle<'_> {
    /// Returns the intent to plan on `files`, or `None` if the folder is refused.
    pub(in crate::cycle) fn reduce_snapshot(
        &mut self,
        snapshot: &Snapshot,
        base: &SnapshotBase,
        files: &Files,
        policy: &Policy,
    ) -> Result<Option<(Intent, Findings)>, CycleError> {
        let root = self
            .git
            .base_commit
            .as_ref()
            .and_then(|base| base.root.as_ref());
        let earlier = match base.commit.as_ref().filter(|commit| Some(*commit) != root) {
            Some(commit) => self.files_at(commit, &policy.folder)?,
            None => None,
        };
        let GitContext {
            store,
            projection,
            folders,
            earlier_folders,
            ..
        } = &mut *self.git;
        let (store, projection) = store
            .as_ref()
            .zip(projection.as_ref())
            .ok_or_else(store_is_closed)?;
        let mut reduce = || {
            let tree = FileTree {
                files,
                contents: &projection.attempt,
            };
            let Some(tip) = RenderedFolder::read(folders.known(&policy.folder), tree, policy)?
            else {
                return Ok(None);
            };
            let earlier = match &earlier {
                Some(files) => {
                    let tree = FileTree {
                        files,
                        contents: store,
                    };
                    RenderedFolder::read(earlier_folders.known(&policy.folder), tree, policy)?
                }
                None => None,
            };
            Reduction::of(snapshot, base, tip, earlier).map(Some)
        };
        let Some(mut reduction) = reduce().map_err(|error| from_read(&error))? else {
            return Ok(None);
        };
        if policy.prune == PruneMode::Always {
            self.limit_sweep(&mut reduction, snapshot, base);
        }
        self.excuse_removals(&mut reduction, base, policy)?;
        self.excuse_reverts(&mut reduction, base, policy)?;
        if let Some(applied) = base.next.as_ref().filter(|_| base.finds_leftovers) {
            self.read_at(applied, policy, |folder| reduction.excuse_leftovers(folder))?;
        }
        let (mut intent, findings) = reduction.finish();
        if policy.sharing.as_ref().is_some_and(|it| it.substitutes) {
            let is_patched = |object: &&mut Arc<DesiredObject>| {
                object
                    .applier()
                    .is_some_and(|it| !base.verified.contains(it))
            };
            intent
                .objects_mut()
                .iter_mut()
                .filter(is_patched)
                .for_each(distrust_lists);
        }
        Ok(Some((intent, findings)))
    }

    /// Sweeps only what an applier has and the cluster still lacks, outside of namespaces that are being deleted.
    fn limit_sweep(&self, reduction: &mut Reduction<'_>, snapshot: &Snapshot, base: &SnapshotBase) {
        let (catalogs, target, served) = (&self.git.catalogs, &snapshot.target, &snapshot.served);
        // The inventories were read after the snapshot, so they can have objects that were created since.
        let read_live = |namespace: Option<&Namespace>| {
            if namespace.is_some_and(|it| catalogs.is_terminating(target, it)) {
                return None;
            }
            let objects = catalogs.list(target, served, namespace, None).ok()?;
            Some(objects.iter().map(|it| it.id().clone()).collect())
        };
        let mut live: BTreeMap<_, Option<BTreeSet<_>>> = BTreeMap::new();
        reduction.limit_sweep(|id| {
            let mut inventories = base.inventories.iter();
            inventories.any(|it| it.contains(id, &served.kind))
                && (live.entry(id.namespace.clone()))
                    .or_insert_with(|| read_live(id.namespace.as_ref()))
                    .as_ref()
                    .is_some_and(|live| !live.contains(id))
        });
    }

    /// Keeps what any commit that may have been applied lacks.
    fn excuse_removals(
        &mut self,
        reduction: &mut Reduction<'_>,
        base: &SnapshotBase,
        policy: &Policy,
    ) -> Result<(), CycleError> {
        let mut read = BTreeSet::new();
        for applied in &base.applied {
            if reduction.has_doubtful_removals()
                && self
                    .read_at(applied, policy, |folder| reduction.excuse_removals(folder))?
                    .is_none()
            {
                reduction.excuse_all_removals();
            }
        }
        for start in base.applied.iter().chain(&base.commit) {
            if !reduction.has_doubtful_removals() {
                break;
            }
            let commits = self.commits_since(start)?;
            if commits.len() >= MAX_COMMITS {
                reduction.excuse_all_removals();
            }
            for commit in commits {
                if reduction.has_doubtful_removals() && read.insert(commit.clone()) {
                    self.read_at(&commit, policy, |folder| reduction.excuse_removals(folder))?;
                }
            }
        }
        Ok(())
    }

    /// Leaves out what was mirrored after the base commit, and reverted by somebody else.
    fn excuse_reverts(
        &mut self,
        reduction: &mut Reduction<'_>,
        base: &SnapshotBase,
        policy: &Policy,
    ) -> Result<(), CycleError> {
        let (Some(since), Some(tip), true) = (
            &base.commit,
            self.tip_after(base.commit.as_ref()),
            reduction.has_unseen_edits(),
        ) else {
            return Ok(());
        };
        let mut foreign = self.foreign_commits(tip, Some(since))?.unwrap_or_default();
        foreign.extend(self.reviewers_commits());
        for (commit, parent) in foreign {
            if let Some(parent) =
                parent.filter(|parent| parent != since && reduction.has_unseen_edits())
                && let Some(before) =
                    self.read_at(&parent, policy, |folder| reduction.has_live_values(folder))?
                && let Some(after) =
                    self.read_at(&commit, policy, |folder| reduction.has_live_values(folder))?
            {
                reduction.excuse_reverted(&before, &after);
            }
        }
        Ok(())
    }
}
