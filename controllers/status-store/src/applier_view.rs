//! The published apply state of one applier claim on a branch. The dispatcher acts on it.

use std::collections::BTreeMap;

pub use model::Leftover;
use model::{CommitId, Millis};
use serde::{Deserialize, Serialize};

/// Published state of one claim's applier. Times are wall-clock milliseconds since 1970.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ApplierView {
    pub phase: ApplyPhase,
    /// Whether a dispatcher has reported that the claim holds its applier.
    pub in_control: bool,
    /// The reasons that no apply has answered yet, most urgent first.
    pub due: Vec<ApplyReason>,
    /// Since when reasons have been waiting without a successful apply.
    pub due_since: Option<Millis>,
    /// What keeps a due apply from starting.
    pub held_by: Option<String>,
    /// The last failure, until an apply succeeds.
    pub failure: Option<ApplyFailure>,
    /// Whether an apply overwrote a newer edit that no later apply has restored.
    pub repair_pending: bool,
    /// The last tip that the cluster was known to match.
    pub base_commit: Option<CommitId>,
    /// The commit of the last successful apply.
    pub applied: Option<CommitId>,
    /// At most [`MAX_LEFTOVERS`].
    pub leftovers: Vec<Leftover>,
    /// Grows when the dispatcher should read the applier at once, because it may be applying unasked.
    pub read_request: u64,
    /// The commits of saves that asked for an apply.
    pub followed: BTreeMap<CommitId, FollowedCommit>,
    /// Counts since the branch writer started.
    pub counts: ApplyCounts,
    /// An unknown commit that the applier's source has fetched, until the branch has been read again.
    pub unread_commit: Option<CommitId>,
}

/// How many leftovers are published.
pub const MAX_LEFTOVERS: usize = 64;

/// The progress of an apply.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum ApplyPhase {
    #[default]
    Idle,
    /// Accepted writes are being published.
    Flushing,
    /// The flush is done: the dispatcher prepares the applier for this commit, then asks for confirmation.
    Preparing {
        /// Numbers the attempts of this branch writer.
        attempt: u64,
        commit: CommitId,
        reason: ApplyReason,
    },
    /// The apply window is open.
    Applying {
        /// The confirmed attempt; `None` for an operation that somebody else or an earlier process started.
        attempt: Option<u64>,
    },
    /// The operation is complete, and removals seen during it are being classified.
    Classifying,
    /// The hand-back's flush is done, and no apply will be requested.
    Released {
        /// The tip after the flush.
        tip: Option<CommitId>,
    },
}

impl ApplyPhase {
    /// Returns the name that users see.
    pub fn as_str(&self) -> &'static str {
        match self {
            Self::Idle => "Idle",
            Self::Flushing => "Flushing",
            Self::Preparing { .. } => "Preparing",
            Self::Applying { .. } => "Applying",
            Self::Classifying => "Classifying",
            Self::Released { .. } => "Released",
        }
    }
}

/// Why an apply is requested, most urgent first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum ApplyReason {
    Repair,
    ForeignCommit,
    Refusal,
    CatchUp,
}

impl ApplyReason {
    /// Returns the name that status and metrics use.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Repair => "Repair",
            Self::ForeignCommit => "ForeignCommit",
            Self::Refusal => "Refusal",
            Self::CatchUp => "CatchUp",
        }
    }
}

/// An attempt that was not delivered or did not succeed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ApplyFailure {
    /// Safe to show to users.
    pub message: String,
    /// Time of the first failure in a row.
    pub since: Millis,
    pub retry_at: Millis,
    /// Whether the applier merely was at another commit, as when it fetches a push before the branch writer does.
    pub is_other_commit: bool,
}

/// The progress of the apply that a save asked for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FollowedCommit {
    Applying,
    /// An attempt failed with this message.
    Retrying(String),
    /// A successful apply contained the commit. The revision is spelled as the applier reported it.
    Applied {
        revision: String,
    },
    /// The branch's history was rewritten without the commit.
    Dropped,
}

/// Counts of watch events that were kept out of Git.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ApplyCounts {
    /// Applier writes that touched no newer edit.
    pub echoes: u64,
    /// Applier writes that reverted a newer edit.
    pub overwrites: u64,
}
