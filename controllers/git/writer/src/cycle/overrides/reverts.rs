//! Follows up on recent cleanups: undoes one whose cause is reverted, and lists the fixes that they have dropped.
//!
//! The history of the branch is their only record.

use std::collections::BTreeSet;

use model::overrides::{DROPPED_TIME, Override};
use model::{CommitId, Millis, RepoPath, Signature};
use planning::overrides::{CleanupDiff, Found, Restoration};

use super::{Index, Purpose, cleanup_committer};
use crate::commit_message::cleanup::{cause_in, reverted_commits};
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
    /// The lines of the overrides whose fixes it has taken away. This and the next are `None` until they are needed.
    lost: Option<Vec<String>>,
    removed: Option<Removed>,
}

/// The overrides of a cleanup, as they would be if they were put back.
struct Removed {
    all: Vec<Found>,
    /// Those that a revert should have restored.
    unrestored: Vec<Override>,
    /// The commit that this holds for, and the files whose change ends that.
    commit: CommitId,
    inputs: BTreeSet<RepoPath>,
}

struct Revert {
    commit: CommitId,
    /// The reverted commit and, for a merge, those that it has brought.
    reverted: Vec<CommitId>,
    /// The commit before them.
    parent: CommitId,
}

impl Cleanups {
    fn are_known_to_be_none(&self) -> bool {
        self.read_up_to.is_some() && self.all.is_empty() && !self.has_new
    }
}

fn is_loss(found: &Found) -> bool {
    found.reports.iter().any(|it| it.loss().is_some())
}

impl Cycle<'_> {
    /// Undoes the cleanups whose causes are reverted after `since`. `now` are the overrides of the tip. Returns whether a
    /// restoration is pushed, or waits for the next cycle.
    pub(super) fn follow_reverts(
        &mut self,
        target: &TargetConfig,
        (since, tip): (&CommitId, &CommitId),
        now: &[Found],
    ) -> Result<bool, CycleError> {
        self.with_cleanups(target, tip, |cycle, cleanups| {
            let commits = cycle.commits_of_others(since)?;
            let reverts = cycle.reverts_among(&commits)?;
            let mut is_due = false;
            for cleanup in cleanups.iter_mut().rev() {
                let has_its_cause = |it: &&Revert| {
                    let mut reverted = it.reverted.iter();
                    reverted.any(|it| it.short() == cleanup.cause)
                };
                let Some(revert) = reverts.iter().find(has_its_cause) else {
                    continue;
                };
                let unrestored =
                    cycle.restore(target, (cleanup, revert), (tip, now), &mut is_due)?;
                if !unrestored.is_empty() {
                    cycle.removed_by(target, cleanup, tip)?.unrestored = unrestored;
                }
            }
            Ok(is_due)
        })
    }

    /// Returns the fixes that cleanups have removed, and that nothing in the tip replaces.
    pub(super) fn dropped_fixes(
        &mut self,
        target: &TargetConfig,
        tip: &CommitId,
        now: &[Found],
    ) -> Result<Vec<DroppedFix>, CycleError> {
        self.with_cleanups(target, tip, |cycle, cleanups| {
            let mut dropped: Vec<DroppedFix> = Vec::new();
            for cleanup in cleanups.iter_mut().rev() {
                let commit = cleanup.commit.clone();
                let lost = cycle.recently_lost_by(target, cleanup)?;
                let removed = cycle.removed_by(target, cleanup, tip)?;
                let is_missed = |found: &&Found| {
                    let is_still_lost = is_loss(found) && lost.contains(&found.line);
                    (found.is_needed() || is_still_lost) && !found.is_replaced_by_one_of(now)
                };
                let missed = removed
                    .all
                    .iter()
                    .filter(is_missed)
                    .flat_map(|it| &it.reports);
                for report in missed.chain(&removed.unrestored) {
                    if dropped
                        .iter()
                        .all(|it| it.report.subject() != report.subject())
                    {
                        dropped.push(DroppedFix {
                            report: report.clone(),
                            cleanup: commit.clone(),
                        });
                    }
                }
            }
            Ok(dropped)
        })
    }

    /// Works on the remembered cleanups of the tip, if there are any.
    fn with_cleanups<T: Default>(
        &mut self,
        target: &TargetConfig,
        tip: &CommitId,
        work: impl FnOnce(&mut Self, &mut [Remembered]) -> Result<T, CycleError>,
    ) -> Result<T, CycleError> {
        if self
            .git
            .overrides
            .known(target)
            .cleanups
            .are_known_to_be_none()
        {
            return Ok(T::default());
        }
        let mut cleanups = std::mem::take(&mut self.git.overrides.known(target).cleanups);
        let read = self.read_cleanups(&mut cleanups, tip);
        let result = read.and_then(|()| match cleanups.all.is_empty() {
            true => Ok(T::default()),
            false => work(self, &mut cleanups.all),
        });
        let known = &mut self.git.overrides.known(target).cleanups;
        cleanups.has_new |= known.has_new;
        *known = cleanups;
        result
    }

    /// Puts the overrides of a cleanup back. Returns those for which that fails.
    fn restore(
        &mut self,
        target: &TargetConfig,
        (cleanup, revert): (&Remembered, &Revert),
        (tip, now): (&CommitId, &[Found]),
        is_any_due: &mut bool,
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
                *is_any_due |= is_due;
                let refused = plan.overrides.into_iter().filter(|_| !is_due);
                refused.flat_map(|it| it.reports).collect()
            }
        })
    }

    /// Returns the lines of the overrides that a cleanup has removed with a warning, unless that is long ago.
    fn recently_lost_by(
        &mut self,
        target: &TargetConfig,
        cleanup: &mut Remembered,
    ) -> Result<Vec<String>, CycleError> {
        if self.request.started_at >= cleanup.time + DROPPED_TIME {
            return Ok(Vec::new());
        }
        if cleanup.lost.is_none() {
            let at_the_time = (target, Index::Earlier);
            let removed = self.git.at_site(at_the_time, &cleanup.commit, |site, _| {
                cleanup.diff.removed_overrides(site)
            })?;
            let lost = removed.into_iter().flatten().filter(is_loss);
            cleanup.lost = Some(lost.map(|it| it.line).collect());
        }
        Ok(cleanup.lost.clone().unwrap_or_default())
    }

    /// Renders the overrides of a cleanup again if one of their inputs has changed.
    fn removed_by<'c>(
        &mut self,
        target: &TargetConfig,
        cleanup: &'c mut Remembered,
        tip: &CommitId,
    ) -> Result<&'c mut Removed, CycleError> {
        let store = self.git.opened_store()?;
        let holds = |known: &Removed| {
            let changed = store.changed_paths(&known.commit, tip);
            changed.is_ok_and(|files| !files.iter().any(|it| known.inputs.contains(it)))
        };
        if let Some(known) = cleanup.removed.take().filter(holds) {
            let commit = tip.clone();
            return Ok(cleanup.removed.insert(Removed { commit, ..known }));
        }

        let all = self.git.at_site((target, Index::Tip), tip, |site, _| {
            cleanup.diff.removed_overrides(site)
        })?;
        let all = all.unwrap_or_default();
        let inputs = all.iter().flat_map(|it| it.inputs.iter());
        let inputs = BTreeSet::from_iter(inputs.chain(cleanup.diff.0.keys()).cloned());
        Ok(cleanup.removed.insert(Removed {
            all,
            unrestored: Vec::new(),
            commit: tip.clone(),
            inputs,
        }))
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
        if cleanups.read_up_to.as_ref() == Some(tip) {
            return Ok(());
        }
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
                    lost: None,
                    removed: None,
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
