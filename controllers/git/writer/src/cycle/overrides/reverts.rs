//! Follows up on recent cleanups: undoes one whose cause is reverted, and warns if an old value returns in another way.
//!
//! The history of the branch is their only record.

use std::collections::BTreeSet;

use model::overrides::Override;
use model::{CommitId, Millis, RepoPath, Signature};
use planning::overrides::{CleanupDiff, Found, Restoration};

use super::{Index, Purpose, cleanup_committer};
use crate::commit_message::cleanup::{cause_in, reverted_commits};
use crate::cycle::cycle_error::from_store;
use crate::cycle::history::MAX_COMMITS;
use crate::cycle::order::Cycle;
use crate::cycle::{CycleError, DroppedFix};
use crate::message::TargetConfig;

/// How long a cleanup is remembered: 30 days.
const MEMORY: Millis = 30 * 24 * 60 * 60 * 1000;
const MAX_CLEANUPS: usize = 200;

/// The cleanups that nobody has reverted, oldest first.
#[derive(Default)]
pub(super) struct Cleanups {
    read_up_to: Option<CommitId>,
    /// Whether we have pushed one since.
    pub(super) has_new: bool,
    all: Vec<Remembered>,
}

struct Remembered {
    commit: CommitId,
    /// The first digits of the commit that it has answered.
    cause: String,
    time: Millis,
    diff: CleanupDiff,
    /// The files whose change can make its overrides apply again, once they are known.
    inputs: Option<BTreeSet<RepoPath>>,
}

struct Revert {
    commit: CommitId,
    /// The reverted commit and, for a merge, those that it has brought.
    reverted: Vec<CommitId>,
    /// The commit before them.
    parent: CommitId,
}

/// What some new commits mean for the recent cleanups.
#[derive(Default)]
pub(super) struct FollowUp {
    /// Whether a restoration is pushed, or waits for the next cycle.
    pub(super) is_due: bool,
    pub(super) dropped: Vec<DroppedFix>,
}

impl Cycle<'_> {
    /// Answers the commits after `since`. `now` are the overrides of the tip.
    pub(super) fn follow_up(
        &mut self,
        target: &TargetConfig,
        range: (&CommitId, &CommitId),
        now: &[Found],
    ) -> Result<FollowUp, CycleError> {
        let mut cleanups = std::mem::take(&mut self.git.overrides.known(target).cleanups);
        let result = self.follow_up_on(&mut cleanups, target, range, now);
        let known = &mut self.git.overrides.known(target).cleanups;
        cleanups.has_new |= known.has_new;
        *known = cleanups;
        result
    }

    fn follow_up_on(
        &mut self,
        cleanups: &mut Cleanups,
        target: &TargetConfig,
        (since, tip): (&CommitId, &CommitId),
        now: &[Found],
    ) -> Result<FollowUp, CycleError> {
        let mut follow_up = FollowUp::default();
        if cleanups.read_up_to.is_some() && cleanups.all.is_empty() && !cleanups.has_new {
            return Ok(follow_up);
        }
        let commits = self.commits_of_others(since)?;
        if commits.is_empty() {
            return Ok(follow_up);
        }
        self.read_cleanups(cleanups, tip)?;
        if cleanups.all.is_empty() {
            return Ok(follow_up);
        }

        let reverts = self.reverts_among(&commits)?;
        let changed = self.git.opened_store()?.changed_paths(since, tip);
        let changed = changed.map_err(|error| from_store(&error))?;
        for cleanup in cleanups.all.iter_mut().rev() {
            let has_its_cause = |it: &&Revert| {
                let mut reverted = it.reverted.iter();
                reverted.any(|it| it.short() == cleanup.cause)
            };
            let may_apply_again = (cleanup.inputs.as_ref())
                .is_none_or(|inputs| changed.iter().any(|it| inputs.contains(it)));
            let reports = match reverts.iter().find(has_its_cause) {
                Some(revert) => {
                    self.restore(target, (cleanup, revert), (tip, now), &mut follow_up)?
                }
                None if may_apply_again => self.returned(target, cleanup, (since, tip), now)?,
                None => continue,
            };
            for report in reports {
                let subject = report.subject();
                if follow_up
                    .dropped
                    .iter()
                    .all(|it| it.report.subject() != subject)
                {
                    follow_up.dropped.push(DroppedFix {
                        target: target.key.clone(),
                        cleanup: cleanup.commit.clone(),
                        report,
                    });
                }
            }
        }
        Ok(follow_up)
    }

    /// Puts the overrides of a cleanup back. Returns those for which that fails.
    fn restore(
        &mut self,
        target: &TargetConfig,
        (cleanup, revert): (&Remembered, &Revert),
        (tip, now): (&CommitId, &[Found]),
        follow_up: &mut FollowUp,
    ) -> Result<Vec<Override>, CycleError> {
        let earlier = self.overrides_in(target, &revert.parent)?;
        let restoration = self.git.at_site((target, Index::Tip), tip, |site, _| {
            cleanup.diff.restore(site, &earlier, now)
        })?;
        Ok(match restoration {
            None | Some(Restoration::Needless) => Vec::new(),
            Some(Restoration::Impossible(reports)) => reports,
            Some(Restoration::Planned(plan)) => {
                let purpose = Purpose::Restoration {
                    cleanup: &cleanup.commit,
                    revert: &revert.commit,
                };
                let is_due = self.carry_out(target, (purpose, tip), &plan)?;
                follow_up.is_due |= is_due;
                let refused = plan.overrides.into_iter().filter(|_| !is_due);
                refused.flat_map(|it| it.reports).collect()
            }
        })
    }

    /// Returns the overrides of a cleanup whose recorded values have returned after `since`.
    fn returned(
        &mut self,
        target: &TargetConfig,
        cleanup: &mut Remembered,
        (since, tip): (&CommitId, &CommitId),
        now: &[Found],
    ) -> Result<Vec<Override>, CycleError> {
        let mut removed_in = |index, commit| {
            let found = self.git.at_site((target, index), commit, |site, _| {
                cleanup.diff.removed_overrides(site)
            });
            found.map(Option::unwrap_or_default)
        };
        let mut found = removed_in(Index::Tip, tip)?;
        let inputs = found.iter().flat_map(|it| it.inputs.iter());
        let inputs = BTreeSet::from_iter(inputs.chain(cleanup.diff.0.keys()).cloned());

        found.retain(|it| it.is_needed() && !it.is_replaced_by_one_of(now));
        if !found.is_empty() {
            let mut before = removed_in(Index::Earlier, since)?;
            before.retain(Found::is_needed);
            found.retain(|it| !it.is_replaced_by_one_of(&before));
        }
        cleanup.inputs = Some(inputs);
        Ok(found.into_iter().flat_map(|it| it.reports).collect())
    }

    /// Returns the commits after `since` that are not our edits, with their messages.
    fn commits_of_others(
        &mut self,
        since: &CommitId,
    ) -> Result<Vec<(CommitId, String)>, CycleError> {
        let ours = Signature::cleaned(&self.request.committer.name, &self.request.committer.email);
        let mut found = Vec::new();
        for commit in self.history().commits_since(since)? {
            let header = self.header(&commit)?;
            if header.committer.as_ref() != Some(&ours) {
                found.push((commit, header.message));
            }
        }
        Ok(found)
    }

    fn reverts_among(&mut self, commits: &[(CommitId, String)]) -> Result<Vec<Revert>, CycleError> {
        let mut reverts = Vec::new();
        for (commit, message) in commits {
            for reverted in reverted_commits(message) {
                let is_stored = self.git.opened_store()?.has(&reverted).unwrap_or(false);
                if is_stored && let Some(parent) = self.history().parent_of(&reverted)? {
                    reverts.push(Revert {
                        commit: commit.clone(),
                        reverted: self.history().commits_between(&parent, &reverted)?,
                        parent,
                    });
                }
            }
        }
        Ok(reverts)
    }

    /// Brings the remembered cleanups up to the tip.
    fn read_cleanups(&mut self, cleanups: &mut Cleanups, tip: &CommitId) -> Result<(), CycleError> {
        let oldest = self.request.started_at.saturating_sub(MEMORY);
        let commits = match &cleanups.read_up_to {
            Some(known) if self.history().is_on_branch(known)? => {
                self.history().commits_since(known)?
            }
            _ => {
                cleanups.all.clear();
                self.commits_back_to(oldest, tip)?
            }
        };

        let committer = cleanup_committer(&self.request.committer);
        for commit in commits.into_iter().rev() {
            let header = self.header(&commit)?;
            for reverted in reverted_commits(&header.message) {
                cleanups.all.retain(|it| it.commit != reverted);
            }
            let is_cleanup =
                header.committer.as_ref() == Some(&committer) && header.time_ms >= oldest;
            let is_new = cleanups.all.iter().all(|it| it.commit != commit);
            if let Some(cause) = cause_in(&header.message).filter(|_| is_cleanup && is_new) {
                cleanups.all.push(Remembered {
                    diff: self.diff_of(&commit)?,
                    cause: cause.to_owned(),
                    time: header.time_ms,
                    inputs: None,
                    commit,
                });
            }
        }
        cleanups.all.retain(|it| it.time >= oldest);
        cleanups
            .all
            .drain(..cleanups.all.len().saturating_sub(MAX_CLEANUPS));
        (cleanups.read_up_to, cleanups.has_new) = (Some(tip.clone()), false);
        Ok(())
    }

    /// Returns the last commits, newest first, and fetches no more of them than it takes to reach a time.
    fn commits_back_to(
        &mut self,
        time: Millis,
        tip: &CommitId,
    ) -> Result<Vec<CommitId>, CycleError> {
        let mut count = 10;
        loop {
            let commits = self
                .history()
                .search(tip, None, |it| it.commits.len() >= count)?
                .commits;
            let last = commits.last().map(|it| self.header(it)).transpose()?;
            let is_enough = last.is_none_or(|it| it.time_ms < time);
            if is_enough || commits.len() < count || count >= MAX_COMMITS {
                return Ok(commits);
            }
            count *= 10;
        }
    }

    fn diff_of(&mut self, commit: &CommitId) -> Result<CleanupDiff, CycleError> {
        let mut diff = CleanupDiff::default();
        if let Some((parent, changed)) = self.step_back(commit)? {
            for file in changed {
                let texts = [self.text_in(&parent, &file)?, self.text_in(commit, &file)?];
                diff.0.insert(file, texts);
            }
        }
        Ok(diff)
    }
}
