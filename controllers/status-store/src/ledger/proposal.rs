//! What becomes of a commit on a branch with pull requests.

use std::collections::BTreeSet;
use std::sync::Arc;

use model::{CommitId, GitBranchKey};
use serde::{Deserialize, Serialize};

/// The way of one commit to the parent branch.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProposedCommit {
    pub state: ProposalState,
    /// The last pull request that is known to contain it.
    pub url: Option<Arc<str>>,
    /// Its branch, while a pull request can still merge it.
    branch: Option<Arc<GitBranchKey>>,
}

/// Whether the parent branch has a commit's changes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum ProposalState {
    Proposed,
    Merged,
    Withdrawn,
}

/// What the Git job has found out about the commits of its branch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ProposalEvent {
    /// The open pull request at this URL has all of them.
    Open(Arc<str>),
    /// A pull request was merged or closed.
    Ended {
        url: Arc<str>,
        state: ProposalState,
        /// The commits that came too late for it; `None` if its head cannot be read.
        later: Option<BTreeSet<CommitId>>,
    },
    /// The withdrawn commits were reverted.
    Reverted,
    /// The branch is gone, which leaves the commits that were still proposed in this state.
    BranchGone(ProposalState),
}

impl ProposedCommit {
    /// Returns the state of a commit that was just pushed to a branch.
    pub fn on(branch: Arc<GitBranchKey>) -> Self {
        Self {
            state: ProposalState::Proposed,
            url: None,
            branch: Some(branch),
        }
    }

    /// Returns whether a pull request of this branch can still merge it.
    pub(super) fn is_open_on(&self, branch: &GitBranchKey) -> bool {
        self.branch.as_deref() == Some(branch)
    }

    /// Returns the state of `commit` after an event of some branch.
    #[must_use]
    pub fn after(
        mut self,
        branch: &GitBranchKey,
        event: &ProposalEvent,
        commit: &CommitId,
    ) -> Self {
        if self.branch.as_deref() != Some(branch) {
            return self;
        }
        let is_final = match event {
            ProposalEvent::Open(url) => {
                (self.state, self.url) = (ProposalState::Proposed, Some(Arc::clone(url)));
                false
            }
            ProposalEvent::Ended { url, state, later } => {
                let was_in_it = self.url.as_ref() == Some(url);
                if later
                    .as_ref()
                    .map_or(was_in_it, |later| !later.contains(commit))
                {
                    (self.state, self.url) = (*state, Some(Arc::clone(url)));
                } else if was_in_it {
                    self.url = None;
                }
                self.state == ProposalState::Merged
            }
            ProposalEvent::Reverted => self.state == ProposalState::Withdrawn,
            ProposalEvent::BranchGone(state) => {
                if self.state == ProposalState::Proposed {
                    self.state = *state;
                }
                true
            }
        };
        if is_final {
            self.branch = None;
        }
        self
    }
}
