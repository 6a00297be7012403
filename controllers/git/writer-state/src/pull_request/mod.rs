//! The pure parts of proposing a branch: the life cycle of its pull request, and the description.
//!
//! The host's API is never on the path of a push, so [`next`] works with a [`Reading`] that may be missing or stale.

mod changes;
pub mod description;
mod life_cycle;
mod merged_head;
mod record;
#[cfg(test)]
mod simulation;

use model::{CommitId, PullRequest, RepoPath};
use status_store::BranchRecord;

pub use life_cycle::next;
pub use merged_head::verify as verify_merged_head;
pub use record::{before_update, follow_tip};

/// Where the branch and its parent are.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Refs {
    pub branch: BranchRecord,
    /// Whether the branch is on the remote, at the recorded tip.
    pub exists: bool,
    pub parent: CommitId,
}

/// The last answer of the host.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Reading {
    /// The refs that were known before the request; `None` unless the last request succeeded.
    pub refs: Option<Refs>,
    /// The open pull request, or else the latest.
    pub pull_request: Option<PullRequest>,
}

/// What [`next`] decides on.
#[derive(Debug, Clone, Copy)]
pub struct Situation<'a> {
    /// Must have been read after `reading`, so that the parent contains what that reports as merged.
    pub refs: &'a Refs,
    pub reading: &'a Reading,
    pub waiting: Waiting,
    /// Whether this process has pushed a user's edit to the branch.
    pub was_edited: bool,
}

/// What waits to be committed. It never waits for the host.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Waiting {
    Nothing,
    Resync,
    Edit,
}

/// The next step of the life cycle.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Step {
    /// Change the branch, then decide again.
    Update(BranchUpdate),
    /// The branch stays as it is, and may need a call of the host's API.
    Rest(status_store::PullRequestProgress, Option<HostCall>),
}

/// A change of the branch or of its record.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum BranchUpdate {
    /// Delete the branch at its tip.
    Delete,
    /// Add a merge commit. `follows` is the head of the merged pull request that it deals with.
    Merge {
        base: MergeBase,
        theirs: CommitId,
        follows: Option<CommitId>,
    },
    /// Add a commit that undoes the changes from `base` to the `head` of a closed pull request.
    Revert { head: CommitId, base: CommitId },
    /// Push the deleted branch again. The parent lacks these commits.
    Restore(Vec<CommitId>),
    /// The deleted branch is done with.
    Forget,
    /// The deleted branch may have had unmerged commits, and they are gone.
    GiveUp,
}

/// What the host's API is needed for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HostCall {
    Read,
    Open,
    Close,
}

/// The base of a three-way merge.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MergeBase {
    Commit(CommitId),
    /// The merge of `head` and `other`, which both sides contain; `other` if they conflict.
    Virtual {
        head: CommitId,
        other: CommitId,
        base: CommitId,
    },
}

/// The result of a trial merge.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Trial {
    Unchanged,
    Clean,
    Conflict(Vec<RepoPath>),
}

/// Read access to commits. Every method fails if they cannot be read.
pub trait Commits {
    type Error;

    /// Returns whether the commit can still be read.
    fn has(&mut self, commit: &CommitId) -> Result<bool, Self::Error>;

    /// Returns the merge base, and the commits that only `tip` has, newest first.
    fn divergence(
        &mut self,
        tip: &CommitId,
        other: &CommitId,
    ) -> Result<(CommitId, Vec<CommitId>), Self::Error>;

    fn first_parent(&mut self, commit: &CommitId) -> Result<Option<CommitId>, Self::Error>;

    /// Returns the files that differ.
    fn changed(&mut self, from: &CommitId, to: &CommitId) -> Result<Vec<RepoPath>, Self::Error>;

    /// Returns the files that a commit changes; none for a merge commit.
    fn touched(&mut self, commit: &CommitId) -> Result<Vec<RepoPath>, Self::Error>;

    /// Returns the head of the ended pull request that a merge or revert of ours has dealt with.
    fn follows(&mut self, commit: &CommitId) -> Result<Option<CommitId>, Self::Error>;

    /// Merges `theirs` into `ours`, and discards the result.
    fn try_merge(
        &mut self,
        base: &MergeBase,
        ours: &CommitId,
        theirs: &CommitId,
    ) -> Result<Trial, Self::Error>;

    /// Returns whether a target reads one of the files.
    fn is_read(&mut self, paths: &[RepoPath]) -> bool;
}
