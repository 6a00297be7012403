//! The published state of a branch's pull request.

use model::{BranchName, CommitId, PullRequestState, RepoPath};

/// What a branch with `spec.pullRequest` has proposed.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PullRequestView {
    /// The parent branch, once the remote has been read.
    pub base: Option<BranchName>,
    /// The open pull request, or else the last one. `None` also until the host has answered.
    pub latest: Option<PullRequestLink>,
    /// The last tip of the branch that `latest` is known to contain.
    pub proposed: Option<CommitId>,
    pub progress: PullRequestProgress,
    /// What the status must keep for the next process.
    pub branch: BranchRecord,
}

/// A pull request without its description.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PullRequestLink {
    pub number: u64,
    pub url: String,
    pub state: PullRequestState,
}

/// What neither the host nor the refs record about a branch.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct BranchRecord {
    /// Whether the operator created the branch, and so may delete it.
    pub is_created: bool,
    /// Its last known tip. It outlasts the branch until its commits are known to be merged or closed.
    pub tip: Option<CommitId>,
    /// Whether it was ours until somebody rewrote it, and the host has not answered since.
    pub is_rewritten: bool,
    /// Newest first. They outlast the branch.
    pub overruled: Vec<Overruled>,
}

impl BranchRecord {
    /// Forgets the branch, but not the decisions about it.
    pub fn forget(&mut self) {
        (self.is_created, self.is_rewritten, self.tip) = (false, false, None);
    }
}

/// A reviewer's close or correction: one commit took the place of another.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Overruled {
    pub proposed: CommitId,
    pub decided: CommitId,
}

impl Overruled {
    /// Reads the display form.
    pub fn parse(text: &str) -> Option<Self> {
        let (proposed, decided) = text.split_once("..")?;
        Some(Self {
            proposed: CommitId::new(proposed).ok()?,
            decided: CommitId::new(decided).ok()?,
        })
    }
}

impl std::fmt::Display for Overruled {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}..{}", self.proposed, self.decided)
    }
}

/// Whether the commits of a branch are proposed.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum PullRequestProgress {
    /// The host has not answered yet, or a pull request is about to be opened.
    #[default]
    Pending,
    NothingToPropose,
    Proposed,
    /// A person closed the pull request. The next edit opens a new one.
    Closed,
    /// The parent cannot be merged into the branch because of these files.
    Conflict(Vec<RepoPath>),
    /// The message is safe to show.
    Failing(PullRequestFailure, String),
}

/// Why a pull request is not kept up to date. Commits are pushed regardless.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PullRequestFailure {
    /// The pull request is open, but the host refused some of these.
    LabelsOrReviewers,
    /// The API refused the credential.
    Unauthorized,
    RateLimited,
    /// The API is unreachable, failed, or answered nonsense.
    Api,
    /// The branch cannot be compared with its parent, merged with it or deleted.
    Branch,
}
