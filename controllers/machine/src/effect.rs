//! What the machine wants done. The shell does it without deciding anything.

use model::{BranchName, CommitId, GitBranchKey, Refusal, ResourceId, TargetKey, Uid};
use serde::{Deserialize, Serialize};

use crate::cycle::CycleRequest;
use crate::journal::Settled;

/// One thing to do.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Effect {
    /// Wait for a turn at the host, and say when it has come. Asked for once before each cycle.
    RequestPermit,
    /// Run one cycle in the turn that came, and report its outcome. Never asked for while another one runs.
    RunCycle(Box<CycleRequest>),
    /// Tell people what happened.
    Announce(Box<Occurrence>),
    /// Accepted writes need nothing more. Each is settled once.
    Settle(Vec<Settled>),
    /// Accepted changes were let go without being judged. Each is counted once.
    Dropped(Dropped),
    /// The machine has ended; this many writes could not be published.
    Stopped {
        /// Writes that were decided or open and are given up.
        unpublished: usize,
    },
}

/// Accepted changes that were let go without being judged. A snapshot brings their state, and not their authors.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Dropped {
    /// The target that they were for.
    pub target: TargetKey,
    /// Why.
    pub why: DropReason,
    /// How many.
    pub count: u64,
}

/// Why accepted changes were let go.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum DropReason {
    /// An earlier writer accepted them for another folder than their target has now.
    FolderChanged,
    /// An earlier writer accepted them, and their target did not come back in time.
    TargetMissing,
    /// Their target had left the branch before they arrived.
    TargetGone,
    /// Their target is suspended.
    Suspended,
    /// Their `GitBranch` is gone, or gave its branch up.
    BranchGivenUp,
}

impl DropReason {
    /// Returns the text that metrics use.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::FolderChanged => "folder_changed",
            Self::TargetMissing => "target_missing",
            Self::TargetGone => "target_gone",
            Self::Suspended => "suspended",
            Self::BranchGivenUp => "branch_given_up",
        }
    }

    /// Says whether authors are lost that nobody meant to lose. The others follow from what somebody has just asked for.
    pub fn is_loss(self) -> bool {
        match self {
            Self::FolderChanged | Self::TargetMissing | Self::BranchGivenUp => true,
            Self::TargetGone | Self::Suspended => false,
        }
    }
}

/// Something that people want to hear about, once.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Occurrence {
    /// A commit is on the remote.
    Published {
        /// The target whose folder it changed.
        target: TargetKey,
        /// The commit.
        commit: CommitId,
        /// The branch.
        branch: BranchName,
        /// The first line of its message.
        subject: String,
        /// The objects that it changed, at most as many as a person reads.
        objects: Vec<ResourceId>,
        /// How many objects it changed.
        count: usize,
    },
    /// A pushed commit replaced changes of somebody else's commit that the cluster was not seen to have.
    Overwritten {
        /// The target whose folder it changed.
        target: TargetKey,
        /// Our commit.
        commit: CommitId,
        /// The commit whose changes it replaced.
        overwritten: crate::state::OverwrittenCommit,
    },
    /// A change was not written.
    Refused {
        /// The target whose folder it was for.
        target: TargetKey,
        /// Why, and what to do.
        refusal: Refusal,
    },
    /// A `GitBranch` went with accepted changes that were neither published nor refused.
    GivenUp {
        /// The `GitBranch`.
        branch: GitBranchKey,
        /// Its incarnation.
        uid: Uid,
        /// How many changes.
        count: u64,
    },
}
