//! Follows the overrides of each target from commit to commit, removes those that a commit has ended, and restores them
//! when that commit is reverted.
//!
//! A cleanup follows from Git alone, so it has no journal entry and is no pending write: after any failure the next cycle
//! finds it again. Once pushed, it is fetched and treated like the commit of a colleague.

mod causes;
mod message;
mod reverts;

use std::collections::BTreeMap;

use manifests::Policy;
use model::overrides::Override;
use model::{CommitId, FileTree, ReadError, Signature, TargetKey};
use planning::overrides::{Cleanup, Found, Site, Survey, clean_up};
use repository::{Attempt, CommitText, PushOutcome, PushRequest, TreeEdit};
use status_store::FolderState;

use super::cycle_error::{from_read, from_remote, from_store, store_is_closed};
use super::git_context::GitContext;
use super::order::Cycle;
use super::{Charts, CleanupOutcome, CycleError};
use crate::message::TargetConfig;

/// What is known of the overrides of each target.
#[derive(Default)]
pub(super) struct OverrideLog(BTreeMap<TargetKey, OfTarget>);

#[derive(Default)]
struct OfTarget {
    /// The settings that the surveys were made with.
    policy: Option<Policy>,
    tip: Survey,
    earlier: Survey,
    /// The last commit that was scanned while the appliers were known, and its overrides.
    scanned: Option<(CommitId, Vec<Found>)>,
    /// The commits up to this one need no cleanup any more.
    handled: Option<CommitId>,
    /// The commit whose dropped fixes were reported last.
    reported: Option<CommitId>,
    cleanups: reverts::Cleanups,
}

/// What a commit of ours answers.
#[derive(Clone, Copy)]
enum Purpose<'c> {
    Cleanup {
        cause: &'c CommitId,
    },
    Restoration {
        cleanup: &'c CommitId,
        revert: &'c CommitId,
    },
}

/// Our own committer would make a cleanup an edit, whose values a snapshot expects to be live already.
fn cleanup_committer(own: &Signature) -> Signature {
    Signature::cleaned(&format!("{} cleanup", own.name), &own.email)
}

/// The two indexes of a folder.
#[derive(Clone, Copy)]
enum Index {
    Tip,
    Earlier,
}

impl OverrideLog {
    pub(super) fn retain(&mut self, is_configured: impl Fn(&TargetKey) -> bool) {
        self.0.retain(|key, _| is_configured(key));
    }

    fn known(&mut self, target: &TargetConfig) -> &mut OfTarget {
        self.0.entry(target.key.clone()).or_default()
    }

    fn of(&mut self, target: &TargetConfig, policy: &Policy) -> &mut OfTarget {
        // After a restart, the commits that were pushed meanwhile are still new.
        let recorded = target.coordination.as_ref().map(|it| &it.recorded);
        let known = self.known(target);
        if known.handled.is_none() {
            known.handled = recorded.and_then(|it| it.base_commit.clone());
        }
        let is_current = known.policy.as_ref().is_some_and(|it| {
            (&it.sharing, &it.capture, &it.catalog)
                == (&policy.sharing, &policy.capture, &policy.catalog)
        });
        if !is_current {
            (known.tip, known.earlier) = Default::default();
            known.policy = Some(policy.clone());
        }
        known
    }
}

impl GitContext {
    /// Works on a target's folder in a commit that the store has. Returns `None` if something else is at its path.
    fn at_site<T>(
        &mut self,
        (target, index): (&TargetConfig, Index),
        commit: &CommitId,
        work: impl FnOnce(&mut Site<'_, '_>, &mut Survey) -> Result<T, ReadError>,
    ) -> Result<Option<T>, CycleError> {
        let policy = self.policy(target, target.prune, &[]);
        let store = self.store.as_mut().ok_or_else(store_is_closed)?;
        let Ok(snapshot) = store.snapshot(commit, &target.folder) else {
            return Ok(None);
        };
        let tree = FileTree {
            files: &snapshot.files,
            contents: &*store,
        };
        let known = self.overrides.of(target, &policy);
        let (folders, survey) = match index {
            Index::Tip => (&mut self.folders, &mut known.tip),
            Index::Earlier => (&mut self.earlier_folders, &mut known.earlier),
        };
        let folder = folders.known(policy.index_key());
        let mut charts = Charts::new(&*self.catalogs, &target.key, &policy, &self.inspection);
        let mut helm = charts.as_mut().map(Charts::helm);
        let site = Site::read(folder, tree, &policy, helm.as_mut());
        let result = site.and_then(|mut site| work(&mut site, survey));
        result.map(Some).map_err(|error| from_read(&error))
    }

    /// Returns the overrides of a target in the commit that a scan has read.
    pub(super) fn scan_overrides(
        &mut self,
        target: &TargetConfig,
        commit: &CommitId,
        state: &FolderState,
    ) -> Result<Vec<Override>, CycleError> {
        if state.waits_for_appliers() {
            return Ok(Vec::new());
        }
        let found = self.at_site((target, Index::Tip), commit, |site, survey| {
            survey.update(site)
        })?;
        let found = found.unwrap_or_default();
        let mut reports = Vec::from_iter(found.iter().flat_map(|it| it.reports.clone()));
        reports.sort();
        if let Some(known) = self.overrides.0.get_mut(&target.key) {
            known.handled.get_or_insert_with(|| commit.clone());
            known.scanned = Some((commit.clone(), found));
        }
        Ok(reports)
    }
}

impl Cycle<'_> {
    /// Pushes one cleanup, if one is due and the scanned commit is still the tip.
    pub(super) fn clean_overrides(&mut self) -> Result<(), CycleError> {
        let tip = self.git.base_commit.as_ref().and_then(|it| it.root.clone());
        let Some(tip) = tip.filter(|_| self.git.store.is_some()) else {
            return Ok(());
        };
        for target in self.request.targets.clone() {
            let known = self.git.overrides.0.get(&target.key);
            let scanned =
                known.and_then(|it| it.scanned.as_ref().filter(|(commit, _)| *commit == tip));
            let is_settled = known.is_some_and(|it| {
                it.handled.as_ref() == Some(&tip) && it.reported.as_ref() == Some(&tip)
            });
            let Some((_, found)) = scanned.filter(|_| !is_settled).cloned() else {
                continue;
            };
            let since = known
                .and_then(|it| it.handled.clone())
                .filter(|it| *it != tip);

            let mut dropped = Vec::new();
            if self.cleans_overrides(&target) {
                if let Some(since) = since
                    && self.answer(&target, (&since, &tip), found.clone())?
                {
                    continue;
                }
                dropped = self.dropped_fixes(&target, &tip, &found)?;
            }
            self.outcome
                .dropped_fixes
                .push((target.key.clone(), dropped));
            let known = self.git.overrides.known(&target);
            (known.handled, known.reported) = (Some(tip.clone()), Some(tip.clone()));
        }
        Ok(())
    }

    /// Restores and removes what the commits after `since` call for. Returns whether they need another cycle.
    fn answer(
        &mut self,
        target: &TargetConfig,
        (since, tip): (&CommitId, &CommitId),
        mut found: Vec<Found>,
    ) -> Result<bool, CycleError> {
        let mut is_due = self.follow_reverts(target, (since, tip), &found)?;

        found.retain(Found::may_be_cleaned);
        for (cause, found) in &self.ended_since(target, (since, tip), found)? {
            let plan = |site: &mut Site<'_, '_>, _: &mut Survey| clean_up(site, found);
            let cleanup = self.git.at_site((target, Index::Tip), tip, plan)?;
            if let Some(cleanup) = cleanup.filter(|it| !it.overrides.is_empty()) {
                is_due |= self.carry_out(target, (Purpose::Cleanup { cause }, tip), &cleanup)?;
            }
        }
        Ok(is_due)
    }

    fn cleans_overrides(&self, target: &TargetConfig) -> bool {
        target.kustomize.cleans_overrides
            && !target.suspended
            && self.git.proposal.is_none()
            && (self.git.base_commit.as_ref()).is_some_and(|it| it.tip.is_some())
    }

    /// Pushes a cleanup, or leaves it to the next cycle. Returns `false` if the host refuses it.
    fn carry_out(
        &mut self,
        target: &TargetConfig,
        (purpose, tip): (Purpose<'_>, &CommitId),
        cleanup: &Cleanup,
    ) -> Result<bool, CycleError> {
        let overrides = Vec::from_iter(cleanup.overrides.iter().flat_map(|it| it.reports.clone()));
        // Edits come first, and one cycle moves the branch only once.
        let is_first_push = self.pending.is_empty()
            && self.outcome.published.is_none()
            && !self.outcome.wants_next_cycle;
        if is_first_push {
            let message = self.cleanup_message(target, purpose, &cleanup.overrides)?;
            self.git.overrides.known(target).cleanups.has_new = true;
            let result = match self.push_cleanup(tip, cleanup, message)? {
                PushOutcome::Landed { tip } => Some(Ok(tip)),
                PushOutcome::Refused { text } => Some(Err(text)),
                PushOutcome::Moved { .. } => None,
                PushOutcome::Transient(error)
                | PushOutcome::Failed(error)
                | PushOutcome::Ambiguous { cause: error, .. } => {
                    return Err(from_remote(&error));
                }
            };
            let is_refused = matches!(result, Some(Err(_)));
            self.outcome
                .cleanups
                .extend(result.map(|result| CleanupOutcome {
                    target: target.key.clone(),
                    overrides: overrides.clone(),
                    is_restoration: matches!(purpose, Purpose::Restoration { .. }),
                    result,
                }));
            if is_refused {
                return Ok(false);
            }
        }

        // Pending writes have their own time for the next cycle.
        self.outcome.wants_next_cycle |= self.pending.is_empty();
        // Nobody has to be warned of what is about to go.
        for scan in self
            .outcome
            .folders
            .iter_mut()
            .filter(|it| it.target == target.key)
        {
            scan.overrides.retain(|it| !overrides.contains(it));
        }
        Ok(true)
    }

    fn push_cleanup(
        &mut self,
        tip: &CommitId,
        cleanup: &Cleanup,
        message: String,
    ) -> Result<PushOutcome, CycleError> {
        let edits = Vec::from_iter(cleanup.files.iter().map(|(path, content)| TreeEdit {
            path: path.clone(),
            content: content.clone(),
        }));
        let author = self.request.committer.clone();
        let text = CommitText {
            message,
            committer: cleanup_committer(&author),
            author,
            time_ms: self.request.started_at,
        };
        let signing = self.signing()?;
        let store = self.git.opened_store()?;
        let commit = || {
            let mut attempt = Attempt::new(store, Some(tip))?;
            let commit = match signing {
                None => attempt.commit(&edits, &text),
                Some(key) => attempt.commit_signed(&edits, &text, &key),
            };
            Ok((commit?, attempt.pack()?))
        };
        let (commit, pack) = commit().map_err(|error| from_store(&error))?;

        let request = PushRequest {
            branch: self.git.identity.branch.clone(),
            expected: Some(tip.clone()),
            new: commit.unwrap_or_else(|| tip.clone()),
            pack,
            parent_check: None,
            must_be_empty: false,
        };
        self.check_fence()?;
        Ok(self.git.remote.push(&request))
    }
}
