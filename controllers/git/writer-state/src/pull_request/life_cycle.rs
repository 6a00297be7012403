//! Decides the next step from the refs, the commits and the last answer of the host.

use std::collections::BTreeSet;

use model::{CommitId, PullRequest, PullRequestState, RepoPath};
use status_store::PullRequestProgress as Progress;

use super::{
    BranchUpdate, Commits, HostCall, MergeBase, Situation, Step, Trial, Waiting, description,
    merged_head,
};

/// How many commits of the parent are searched for a squashed pull request.
pub(super) const MAX_SEARCHED: usize = 100;

/// Returns the next step.
///
/// # Errors
/// Fails if commits cannot be read.
pub fn next<C: Commits>(situation: Situation<'_>, commits: &mut C) -> Result<Step, C::Error> {
    let Some(tip) = &situation.refs.branch.tip else {
        let read = (!situation.is_tip_read()).then_some(HostCall::Read);
        return Ok(Step::Rest(Progress::NothingToPropose, read));
    };
    if !situation.refs.exists {
        return after_deletion(situation, tip, commits);
    }
    let (base, ahead) = commits.divergence(tip, &situation.refs.parent)?;
    let mut branch = Branch {
        touched: touched(&ahead, commits)?,
        proposed: commits.changed(&base, tip)?,
        situation,
        commits,
        tip,
        base,
        ahead,
    };
    branch.next()
}

impl<'a> Situation<'a> {
    /// Whether the host has answered since the branch last moved.
    fn is_tip_read(&self) -> bool {
        let (now, read) = (self.refs, self.reading.refs.as_ref());
        read.is_some_and(|read| read.branch.tip == now.branch.tip && read.exists == now.exists)
    }

    fn open(&self) -> Option<&'a PullRequest> {
        let found = self.reading.pull_request.as_ref();
        found.filter(|it| it.state == PullRequestState::Open)
    }

    pub(super) fn merged_head(&self) -> Option<&'a CommitId> {
        match &self.reading.pull_request.as_ref()?.state {
            PullRequestState::Merged(head) => Some(head),
            _ => None,
        }
    }

    /// Returns the head of the pull request if a person closed it. An old answer does not count: it may be reopened.
    fn closed_head(&self) -> Option<&'a CommitId> {
        let found = self.reading.pull_request.as_ref()?;
        let counts = self.reading.refs.is_some() && !description::is_withdrawn(&found.description);
        match &found.state {
            PullRequestState::Closed(head) if counts => Some(head),
            _ => None,
        }
    }
}

/// Decides about a branch that somebody else deleted. In doubt it returns, and is dealt with once the host has answered.
fn after_deletion<C: Commits>(
    situation: Situation<'_>,
    last: &CommitId,
    commits: &mut C,
) -> Result<Step, C::Error> {
    let forget = Ok(Step::Update(BranchUpdate::Forget));
    let (parent, head) = (
        &situation.refs.parent,
        situation.merged_head().or(situation.closed_head()),
    );
    let has_ended = head == Some(last);
    if !has_ended && !situation.is_tip_read() && situation.waiting == Waiting::Nothing {
        return Ok(Step::Rest(Progress::Pending, Some(HostCall::Read)));
    }
    let head = match head {
        Some(head) if !commits.has(head)? => None,
        Some(head) if situation.merged_head().is_some() => {
            Some(merged_head::verify(head, parent, commits)?)
        }
        closed => closed.cloned(),
    };
    if !commits.has(last)? {
        return if has_ended {
            forget
        } else {
            Ok(Step::Update(BranchUpdate::GiveUp))
        };
    }
    let (fork, ahead) = commits.divergence(last, parent)?;
    // A rebased pull request has our changes without our commits.
    if ahead.len() <= MAX_SEARCHED
        && merged_head::has_changes(parent, [&fork].into_iter().chain(&ahead), last, commits)?
    {
        return forget;
    }
    // A reviewer may have corrected them after that rebase.
    if let Some(merged) = situation.merged_head().and(head.as_ref())
        && was_rebased_into(merged, (&fork, &ahead, last), commits)?
    {
        return forget;
    }
    if let Some(closed) = situation.closed_head().and(head.as_ref())
        && commits.try_merge(&MergeBase::Commit(fork), closed, last)? == Trial::Unchanged
    {
        return forget;
    }
    let unmerged = match head {
        Some(head) => after(&head, (last, &ahead), commits)?,
        None => ahead.clone(),
    };
    if !overlaps(
        &touched(&unmerged, commits)?,
        &commits.changed(last, parent)?,
    ) {
        return forget;
    }
    Ok(Step::Update(BranchUpdate::Restore(ahead)))
}

/// Returns whether one of the commits that only `head` has holds all changes of a branch.
fn was_rebased_into<C: Commits>(
    head: &CommitId,
    (fork, ahead, tip): (&CommitId, &[CommitId], &CommitId),
    commits: &mut C,
) -> Result<bool, C::Error> {
    if ahead.is_empty() || !commits.divergence(fork, head)?.1.is_empty() {
        return Ok(false);
    }
    let rewritten = commits.divergence(head, tip)?.1;
    for commit in rewritten.iter().take(MAX_SEARCHED / ahead.len()) {
        if merged_head::has_changes(commit, [fork].into_iter().chain(ahead), tip, commits)? {
            return Ok(true);
        }
    }
    Ok(false)
}

/// A branch that exists, compared with its parent.
struct Branch<'a, C> {
    situation: Situation<'a>,
    commits: &'a mut C,
    tip: &'a CommitId,
    /// The merge base, and the commits that the parent lacks.
    base: CommitId,
    ahead: Vec<CommitId>,
    /// The files that those commits change, also if a later one undoes that.
    touched: BTreeSet<RepoPath>,
    /// The files that differ from the merge base.
    proposed: Vec<RepoPath>,
}

/// What merging the parent into the branch comes to.
enum ParentMerge {
    Unneeded,
    Due(BranchUpdate),
    Conflict(Vec<RepoPath>),
}

impl<C: Commits> Branch<'_, C> {
    fn next(&mut self) -> Result<Step, C::Error> {
        let situation = self.situation;
        let is_ours = situation.refs.branch.is_created;
        let is_current = self.is_reading_current()?;
        let is_rejected = self.is_rejected()?;
        let merged = match self.unhandled(situation.merged_head())? {
            Some(head) => {
                let head = merged_head::verify(&head, &situation.refs.parent, self.commits)?;
                Some(self.last_in(&head)?.unwrap_or(head))
            }
            None => None,
        };
        let is_done = merged.as_ref() == Some(self.tip)
            || (is_rejected && situation.waiting == Waiting::Edit);
        if is_ours && is_done {
            return Ok(Step::Update(BranchUpdate::Delete));
        }
        if is_ours
            && is_current
            && !is_rejected
            && let Some(revert) = self.revert_closed()?
        {
            return Ok(Step::Update(revert));
        }
        let merge = match merged {
            Some(head) => self.merge_after(&head)?,
            None if is_rejected && situation.waiting == Waiting::Nothing => ParentMerge::Unneeded,
            None => self.merge_parent(is_current)?,
        };
        let conflict = match merge {
            ParentMerge::Due(update) => return Ok(Step::Update(update)),
            ParentMerge::Conflict(files) => Some(Progress::Conflict(files)),
            ParentMerge::Unneeded => None,
        };
        let is_empty = self.proposed.is_empty();
        let (progress, call) = match (situation.open(), conflict) {
            (Some(open), None) if is_empty && description::is_ours(&open.description) => {
                let is_idle = situation.waiting == Waiting::Nothing;
                (
                    Progress::NothingToPropose,
                    is_idle.then_some(HostCall::Close),
                )
            }
            (Some(_), conflict) => (conflict.unwrap_or(Progress::Proposed), None),
            (None, _) if is_rejected && !is_empty => (Progress::Closed, None),
            (None, _) if !is_empty => (Progress::Pending, Some(HostCall::Open)),
            (None, Some(conflict)) => (conflict, None),
            (None, None) if is_ours && is_current => return Ok(Step::Update(BranchUpdate::Delete)),
            (None, None) => (Progress::NothingToPropose, None),
        };
        Ok(Step::Rest(
            progress,
            if is_current {
                call
            } else {
                Some(HostCall::Read)
            },
        ))
    }

    /// Whether the host has answered since the branch moved, and since the parent got what may be its merge.
    fn is_reading_current(&mut self) -> Result<bool, C::Error> {
        let Situation { refs, reading, .. } = self.situation;
        let Some(read) = reading
            .refs
            .as_ref()
            .filter(|_| self.situation.is_tip_read())
        else {
            return Ok(false);
        };
        if read.parent == refs.parent {
            return Ok(true);
        }
        if (self.ahead.is_empty() && self.situation.open().is_some())
            || !self.commits.has(&read.parent)?
        {
            return Ok(false);
        }
        let changed = self.commits.changed(&read.parent, &refs.parent)?;
        Ok(!overlaps(&self.touched, &changed) && !self.commits.is_read(&changed))
    }

    /// Whether the branch proposes only what a person has closed.
    fn is_rejected(&mut self) -> Result<bool, C::Error> {
        let Some(head) = self.situation.closed_head() else {
            return Ok(false);
        };
        if let Some(last) = self.last_in(head)?.filter(|it| self.ahead.contains(it)) {
            let later = after(&last, (self.tip, &self.ahead), self.commits)?;
            return Ok(touched(&later, self.commits)?.is_empty());
        }
        // The branch was deleted, and a resync may have written the same changes again.
        if self.situation.was_edited || self.proposed.is_empty() || !self.commits.has(head)? {
            return Ok(false);
        }
        let differing = BTreeSet::from_iter(self.commits.changed(head, self.tip)?);
        Ok(!overlaps(&differing, &self.proposed))
    }

    /// Returns the branch's last commit that an ended pull request had. A restored branch lacks those that a reviewer added.
    fn last_in(&mut self, head: &CommitId) -> Result<Option<CommitId>, C::Error> {
        if head == self.tip || self.ahead.contains(head) {
            return Ok(Some(head.clone()));
        }
        if !self.commits.has(head)? {
            return Ok(None);
        }
        // An old pull request may be from before the repository's history was replaced.
        let shared = self.commits.divergence(self.tip, head).ok();
        if shared.is_some()
            && self.situation.merged_head() == Some(head)
            && was_rebased_into(head, (&self.base, &self.ahead, self.tip), self.commits)?
        {
            return Ok(Some(self.tip.clone()));
        }
        Ok(shared
            .map(|(base, _)| base)
            .filter(|it| self.ahead.contains(it)))
    }

    /// Returns the head of an ended pull request if it had commits of the branch, and no later one has dealt with it.
    fn unhandled(&mut self, head: Option<&CommitId>) -> Result<Option<CommitId>, C::Error> {
        let Some(head) = head else {
            return Ok(None);
        };
        for commit in &self.ahead {
            if self.commits.follows(commit)?.as_ref() == Some(head) {
                return Ok(None);
            }
        }
        Ok(self.last_in(head)?.map(|_| head.clone()))
    }

    /// Takes closed changes out from under later commits. If those build on them, all of them are proposed again.
    fn revert_closed(&mut self) -> Result<Option<BranchUpdate>, C::Error> {
        let closed = self.situation.closed_head().map(|head| self.last_in(head));
        let Some(head) = self.unhandled(closed.transpose()?.flatten().as_ref())? else {
            return Ok(None);
        };
        let (base, _) = self.commits.divergence(&head, &self.base)?;
        let trial = self
            .commits
            .try_merge(&MergeBase::Commit(head.clone()), self.tip, &base)?;
        Ok((trial == Trial::Clean).then_some(BranchUpdate::Revert { head, base }))
    }

    /// Merges a parent that has the changes up to `head`, maybe without its commits. With the ordinary merge base, a
    /// line that changed again would conflict, and one that changed back would be lost.
    fn merge_after(&mut self, head: &CommitId) -> Result<ParentMerge, C::Error> {
        let parent = &self.situation.refs.parent;
        if self.base == *parent {
            return Ok(ParentMerge::Unneeded);
        }
        let (fork, _) = self.commits.divergence(head, &self.base)?;
        let base = match fork == self.base {
            true => MergeBase::Commit(head.clone()),
            false => MergeBase::Virtual {
                head: head.clone(),
                other: self.base.clone(),
                base: fork.clone(),
            },
        };
        let whole = self.merge(&base, parent, self.situation.merged_head())?;
        if matches!(whole, ParentMerge::Due(_)) {
            return Ok(whole);
        }
        // Merging the parent only up to the squash leaves a person the real conflict, with the right base.
        let (_, behind) = self.commits.divergence(parent, self.tip)?;
        let fork = MergeBase::Commit(fork);
        for commit in behind.iter().rev().take(MAX_SEARCHED) {
            if self.commits.try_merge(&fork, commit, head)? == Trial::Unchanged {
                return self.merge(&base, commit, self.situation.merged_head());
            }
        }
        Ok(whole)
    }

    /// Merges the parent if it changed a file that a target reads.
    fn merge_parent(&mut self, is_current: bool) -> Result<ParentMerge, C::Error> {
        let parent = &self.situation.refs.parent;
        let changed = self.commits.changed(&self.base, parent)?;
        let may_be_squash = overlaps(&self.touched, &changed);
        if !may_be_squash && !self.commits.is_read(&changed) {
            return Ok(ParentMerge::Unneeded);
        }
        // A squash of the tip merges correctly. One of an earlier commit must be known first.
        let is_safe = !may_be_squash || self.situation.is_tip_read();
        let is_due = is_current || (is_safe && self.situation.waiting != Waiting::Nothing);
        Ok(
            match self.merge(&MergeBase::Commit(self.base.clone()), parent, None)? {
                ParentMerge::Due(_) if !is_due => ParentMerge::Unneeded,
                merge => merge,
            },
        )
    }

    fn merge(
        &mut self,
        base: &MergeBase,
        theirs: &CommitId,
        follows: Option<&CommitId>,
    ) -> Result<ParentMerge, C::Error> {
        Ok(match self.commits.try_merge(base, self.tip, theirs)? {
            Trial::Conflict(files) => ParentMerge::Conflict(files),
            Trial::Clean | Trial::Unchanged => ParentMerge::Due(BranchUpdate::Merge {
                base: base.clone(),
                theirs: theirs.clone(),
                follows: follows.cloned(),
            }),
        })
    }
}

/// Returns those of a branch's own commits that `head` does not contain.
fn after<C: Commits>(
    head: &CommitId,
    (tip, ahead): (&CommitId, &[CommitId]),
    commits: &mut C,
) -> Result<Vec<CommitId>, C::Error> {
    let later = BTreeSet::from_iter(commits.divergence(tip, head)?.1);
    Ok(ahead
        .iter()
        .filter(|it| later.contains(it))
        .cloned()
        .collect())
}

pub(super) fn touched<C: Commits>(
    by: &[CommitId],
    commits: &mut C,
) -> Result<BTreeSet<RepoPath>, C::Error> {
    let mut files = BTreeSet::new();
    for commit in by {
        files.extend(commits.touched(commit)?);
    }
    Ok(files)
}

pub(super) fn overlaps(files: &BTreeSet<RepoPath>, others: &[RepoPath]) -> bool {
    others.iter().any(|path| files.contains(path))
}
