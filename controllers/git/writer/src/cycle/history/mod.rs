//! Reads the history of the branch, fetching what the local store lacks. [`folders`] reads the content of its commits.

mod documents;
mod folders;
mod steps;

use std::num::NonZeroU32;

use model::{CommitId, Signature};
use repository::HistoryEnd;

pub(super) use self::documents::{Origin, UnchangedFields};
pub(super) use self::folders::FolderDiff;
pub(super) use self::steps::ChangedObjects;
use super::cycle_error::{from_remote, from_store, store_is_closed};
use super::git_context::GitContext;
use super::{CycleError, FetchReason, Unanswered};

/// How many commits since a known one are read.
pub(super) const MAX_COMMITS: usize = 1000;
/// Maximum number of external commits searched for one of ours.
const SEARCHED: u32 = 1000;
/// Factor by which each fetch of that search deepens the history.
const DEEPER: NonZeroU32 = NonZeroU32::new(10).expect("because ten is not zero");

/// A commit, and its parent that leads back to the checkpoint's commit.
pub(super) type Step = (CommitId, Option<CommitId>);

/// The commits of the branch, during one cycle. It can neither commit nor push.
pub(super) struct History<'a> {
    git: &'a mut GitContext,
    committer: &'a Signature,
    /// The depth that was requested since the refs were read.
    depth: &'a mut NonZeroU32,
    fetches: &'a mut Vec<FetchReason>,
}

impl<'a> History<'a> {
    pub(super) fn new(
        git: &'a mut GitContext,
        committer: &'a Signature,
        depth: &'a mut NonZeroU32,
        fetches: &'a mut Vec<FetchReason>,
    ) -> Self {
        Self {
            git,
            committer,
            depth,
            fetches,
        }
    }

    /// Returns the commit that the next one builds on.
    pub(super) fn root(&self) -> Option<&CommitId> {
        self.git.base_commit.as_ref()?.root.as_ref()
    }

    /// Returns what others have committed to a pull request's branch, and our reverts of closed changes.
    pub(super) fn reviewers_commits(&self) -> Vec<Step> {
        self.git.branch_cache.reviewers_commits()
    }

    /// Returns the last closes and corrections of pull requests.
    pub(super) fn overruled(&self) -> Vec<status_store::Overruled> {
        let proposal = self.git.proposal.as_ref();
        proposal
            .map(|it| it.state().record.overruled.clone())
            .unwrap_or_default()
    }

    /// Returns the tip of the branch, or that of a pull request's base while the branch does not exist.
    pub(super) fn tip(&self) -> Option<CommitId> {
        let tip = self.git.base_commit.as_ref()?.tip.clone();
        tip.or_else(|| self.git.branch_cache.parent_tip_after(None))
    }

    /// Returns the tip that an applier of this commit follows.
    pub(super) fn tip_after(&self, applied: Option<&CommitId>) -> Option<CommitId> {
        self.git
            .branch_cache
            .parent_tip_after(applied)
            .or_else(|| self.tip())
    }

    /// Returns whether the tip contains a commit, fetching missing history as needed.
    pub(super) fn is_on_branch(&mut self, commit: &CommitId) -> Result<bool, CycleError> {
        let Some(tip) = self.tip_after(Some(commit)) else {
            return Ok(false);
        };
        let sought = Unanswered {
            commit: commit.clone(),
            on: None,
            through: None,
        };
        Ok(tip == *commit || self.contains(&tip, &sought)?)
    }

    /// Returns the commits after `base`, or none if a forced push has dropped it.
    pub(super) fn commits_since(&mut self, base: &CommitId) -> Result<Vec<CommitId>, CycleError> {
        self.tip_after(Some(base))
            .map_or(Ok(Vec::new()), |tip| self.commits_between(base, &tip))
    }

    /// Returns the commits after `base` up to `end`, newest first. There are none unless both are on the branch, in that order.
    pub(super) fn commits_between(
        &mut self,
        base: &CommitId,
        end: &CommitId,
    ) -> Result<Vec<CommitId>, CycleError> {
        if !self.is_on_branch(base)? || !self.is_on_branch(end)? {
            return Ok(Vec::new());
        }
        let tip = self.tip_after(Some(base));
        let store = self.git.opened_store()?;
        let up_to = |end| {
            store
                .history_between(end, Some(base), MAX_COMMITS)
                .map_err(|error| from_store(&error))
        };
        // After a rollback, the walk from `end` would never meet `base`.
        if let Some(tip) = tip.as_ref().filter(|tip| *tip != end) {
            let later = up_to(tip)?;
            if later.end == HistoryEnd::Complete && !later.contains(end) {
                return Ok(Vec::new());
            }
        }
        Ok(up_to(end)?.commits)
    }

    /// Returns the commits of other committers between `since` and `root`.
    /// Returns `None` after a forced push, or if there are too many.
    pub(super) fn foreign_commits(
        &mut self,
        root: CommitId,
        since: Option<&CommitId>,
    ) -> Result<Option<Vec<Step>>, CycleError> {
        if !self.is_near(&root, since)? && !self.fetch_history(&root, since)? {
            return Ok(None);
        }
        let ours = Signature::cleaned(&self.committer.name, &self.committer.email);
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
            // Our merges bring the changes of others.
            if header.committer.as_ref() != Some(&ours) || header.parents.len() > 1 {
                foreign.push((commit, next.clone()));
            }
        }
        Ok(None)
    }

    /// Like [`foreign_commits`](Self::foreign_commits), with our reverts of a closed pull request's changes.
    pub(super) fn unmirrored_commits(
        &mut self,
        root: &CommitId,
        since: Option<&CommitId>,
    ) -> Result<Option<Vec<Step>>, CycleError> {
        let Some(mut commits) = self.foreign_commits(root.clone(), since)? else {
            return Ok(None);
        };
        let mut reverts = self.reviewers_commits();
        if reverts.is_empty() {
            return Ok(Some(commits));
        }

        let range = self.search(root, since, |_| true)?.commits;
        reverts.retain(|step| range.contains(&step.0) && !commits.contains(step));
        commits.extend(reverts);
        commits.sort_by_key(|(commit, _)| range.iter().position(|other| other == commit));
        Ok(Some(commits))
    }

    /// Returns the first parent of a commit of the branch, if the history that can be fetched has it.
    pub(super) fn parent_of(&mut self, commit: &CommitId) -> Result<Option<CommitId>, CycleError> {
        let header = self.git.opened_store()?.header(commit);
        let parents = header.map_err(|error| from_store(&error))?.parents;
        let (Some(parent), Some(root)) = (parents.into_iter().next(), self.root().cloned()) else {
            return Ok(None);
        };
        let is_stored = self
            .git
            .opened_store()?
            .has(&parent)
            .map_err(|error| from_store(&error))?;
        Ok((is_stored || self.fetch_history(&root, Some(&parent))?).then_some(parent))
    }

    /// Returns whether the first parents in the store lead back to a commit. That costs only as much as it is away.
    fn is_near(&mut self, root: &CommitId, since: Option<&CommitId>) -> Result<bool, CycleError> {
        let store = self.git.opened_store()?;
        let parent = |commit: &CommitId| store.header(commit).ok()?.parents.into_iter().next();
        let mut commits = std::iter::successors(Some(root.clone()), parent).take(MAX_COMMITS);
        Ok(since.is_some_and(|since| {
            store.has(since).unwrap_or(false) && commits.any(|commit| commit == *since)
        }))
    }

    /// Fetches the commits back to `since`, or to the first one. Returns `false` if `since` is not among them.
    fn fetch_history(
        &mut self,
        root: &CommitId,
        since: Option<&CommitId>,
    ) -> Result<bool, CycleError> {
        let found = self.search(root, None, |history| {
            since.is_some_and(|since| history.contains(since))
        })?;
        Ok(since.is_none_or(|since| found.contains(since)))
    }

    /// Returns whether a sent commit is in the tip's history, fetching more history if needed.
    pub(super) fn contains(
        &mut self,
        tip: &CommitId,
        sent: &Unanswered,
    ) -> Result<bool, CycleError> {
        let history = self.search(tip, sent.on.as_ref(), |history| {
            history.contains(&sent.commit)
        })?;
        match history.end {
            _ if history.contains(&sent.commit) => Ok(true),
            // When in doubt, write twice rather than never.
            HistoryEnd::Complete | HistoryEnd::Shallow => Ok(false),
            // A store contains only fetched or accepted commits, so ours is in it if it landed further down.
            HistoryEnd::Limit => self
                .git
                .opened_store()?
                .has(&sent.commit)
                .map_err(|error| from_store(&error)),
        }
    }

    /// Returns the commits after `base`, deepening the history until it is enough, complete or at the limit.
    pub(super) fn search(
        &mut self,
        tip: &CommitId,
        base: Option<&CommitId>,
        is_enough: impl Fn(&repository::History) -> bool,
    ) -> Result<repository::History, CycleError> {
        let GitContext { remote, store, .. } = &mut *self.git;
        let store = store.as_mut().ok_or_else(store_is_closed)?;
        loop {
            let history = store.history_between(tip, base, SEARCHED as usize);
            let history = history.map_err(|error| from_store(&error))?;
            if history.end != HistoryEnd::Shallow
                || self.depth.get() >= SEARCHED
                || is_enough(&history)
            {
                return Ok(history);
            }
            *self.depth = self.depth.saturating_mul(DEEPER);
            let deepened = remote.deepen(store, tip, *self.depth);
            deepened.map_err(|error| from_remote(&error))?;
            self.fetches.push(FetchReason::Unanswered);
        }
    }
}
