//! A pull request, as every Git host has it.

use crate::CommitId;

/// A pull request from a branch to its parent.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PullRequest {
    pub number: u64,
    /// Its web page.
    pub url: String,
    pub state: PullRequestState,
    /// With a draft's prefix, if the host marks drafts so.
    pub title: String,
    /// The whole description.
    pub description: String,
}

/// Whether a pull request is open, and otherwise the head that it ended with. The branch may have moved since.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PullRequestState {
    Open,
    Merged(CommitId),
    /// Closed without a merge.
    Closed(CommitId),
}
