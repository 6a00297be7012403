//! Effects that the state machine requests. The shell runs them without making decisions.

use std::collections::BTreeSet;

use model::{BranchName, CommitId, GitBranchKey, Refusal, ResourceId, TargetKey, Uid};
use serde::{Deserialize, Serialize};

use crate::cycle::CycleRequest;
use crate::journal::Settled;

/// An action for the shell to run.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Effect {
    /// Acquire a host permit and report when it is granted. Requested once before each cycle.
    RequestPermit,
    /// Run one cycle with the granted permit and report its outcome. Never requested while another cycle runs.
    RunCycle(Box<CycleRequest>),
    /// Report an occurrence to users.
    Announce(Box<Occurrence>),
    /// Mark accepted writes as settled. Each is settled once.
    Settle(Vec<Settled>),
    /// Accepted changes were dropped. Each is counted once.
    Dropped(Dropped),
    /// The machine has ended; this many writes could not be published.
    Stopped {
        /// Number of planned or open writes that were abandoned.
        unpublished: usize,
    },
}

/// Accepted changes that were dropped. A snapshot restores their state but not their authors.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Dropped {
    /// The target that they were for.
    pub target: TargetKey,
    pub why: DropReason,
    pub count: u64,
}

/// Reason for dropping accepted changes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum DropReason {
    /// A previous writer accepted them, and their target's folder has changed since.
    FolderChanged,
    /// A previous writer accepted them, and their target did not come back in time.
    TargetMissing,
    /// Their target left the branch before they could be written.
    TargetGone,
    /// Their target is suspended.
    Suspended,
    /// Their `GitBranch` was deleted or released its branch.
    BranchGivenUp,
    /// The host refused their push, and their target was deleted or lost its grant.
    PushRefused,
}

impl DropReason {
    /// Returns the metric label value.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::FolderChanged => "folder_changed",
            Self::TargetMissing => "target_missing",
            Self::TargetGone => "target_gone",
            Self::Suspended => "suspended",
            Self::BranchGivenUp => "branch_given_up",
            Self::PushRefused => "push_refused",
        }
    }

    /// Returns the reason and remedy for users.
    pub fn cause(self) -> status_store::Cause {
        let (message, remedy) = match self {
            Self::Suspended => (
                "the GitTarget was suspended",
                "clear spec.suspend; a snapshot then writes the state of existing objects, without authors",
            ),
            Self::FolderChanged => (
                "the GitTarget has another folder now",
                "a snapshot writes the state of existing objects there, without authors",
            ),
            Self::TargetMissing | Self::TargetGone | Self::BranchGivenUp => (
                "the GitTarget was not mirrored to the branch any more",
                "fix what its conditions report; a snapshot then writes the state of existing objects, without authors",
            ),
            Self::PushRefused => (
                "the Git host refused the push, and the GitTarget was deleted or lost its grant",
                "make the change in Git",
            ),
        };
        status_store::Cause {
            reason: format!("{self:?}"),
            message: message.to_owned(),
            remedy: remedy.to_owned(),
            ..Default::default()
        }
    }

    /// Returns whether the drop needs a warning. A suspension asks for it, and the target's status shows it.
    pub fn is_loss(self) -> bool {
        self != Self::Suspended
    }
}

/// What an Event needs besides a name, to appear beside a live object.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LiveReference {
    pub served: std::sync::Arc<model::ServedType>,
    pub uid: Option<model::Uid>,
}

/// The reason of an Event about what has become of an earlier edit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Notice {
    StaleOverride,
    OverrideRemoved,
    OverrideMoved,
    OverrideRestored,
    FixDropped,
    AutomatedImage,
    ApplyFailed,
}

impl Notice {
    pub fn is_warning(self) -> bool {
        !matches!(
            self,
            Self::OverrideRemoved | Self::OverrideMoved | Self::OverrideRestored
        )
    }
}

/// Something to report to users, once.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Occurrence {
    /// News for the editors of a live object.
    ForEditor {
        target: TargetKey,
        object: ResourceId,
        live: LiveReference,
        notice: Notice,
        message: String,
    },
    /// The host has accepted or refused a commit that removes overrides.
    Cleanup(crate::cycle::CleanupOutcome),
    /// An edit was reverted before it reached Git, or no watch has captured it.
    Lost {
        target: TargetKey,
        refusal: Refusal,
        /// That of its field, which may name more.
        #[serde(default)]
        cause: Option<status_store::Cause>,
        /// Set under `capture: Edits`, if the object exists.
        live: Option<LiveReference>,
    },
    /// A commit is on the remote.
    Published {
        /// The target whose folder it changed.
        target: TargetKey,
        commit: CommitId,
        branch: BranchName,
        /// The first line of its message.
        subject: String,
        /// The changed objects, truncated to a readable number.
        objects: Vec<ResourceId>,
        /// How many objects it changed.
        count: usize,
    },
    /// A pushed commit overwrote changes of an external commit that were never observed in the cluster.
    Overwritten {
        /// The target whose folder it changed.
        target: TargetKey,
        /// Our commit.
        commit: CommitId,
        /// The commit whose changes it replaced.
        overwritten: crate::state::OverwrittenCommit,
    },
    /// A snapshot after a gap found documents without an object. They are kept.
    Unobserved {
        /// The target whose folder has them.
        target: TargetKey,
        documents: status_store::Unobserved,
    },
    /// Documents are no longer updated, because a controller owns their objects.
    ControllerOwned {
        target: TargetKey,
        objects: BTreeSet<ResourceId>,
    },
    /// A removal in a shared folder was not written, because it may not be a user's.
    RemovalWithheld {
        target: TargetKey,
        object: ResourceId,
        /// Whether the object was deleted; otherwise fields were removed.
        is_deletion: bool,
        cause: String,
    },
    /// A paused object was deleted, or replaced by one without the label.
    PauseEnded {
        target: TargetKey,
        object: ResourceId,
    },
    /// A target without a prune limit has removed most of its folder within a minute.
    MassRemoval {
        target: TargetKey,
        /// How many documents were removed, and how many are left.
        removed: usize,
        left: usize,
        /// The commits that removed them, oldest first.
        commits: Vec<CommitId>,
    },
    /// A new autoscaler targets a workload whose replica count is in Git.
    AutoscalerConflict { target: TargetKey, message: String },
    /// A committed workload now needs an object that Git does not have.
    MissingReference { target: TargetKey, message: String },
    /// A change was not written.
    Refused {
        /// The target whose folder it was for.
        target: TargetKey,
        /// Why, and what to do.
        refusal: Refusal,
    },
    /// Accepted changes were lost.
    Dropped {
        branch: GitBranchKey,
        dropped: Dropped,
    },
    /// Some or all of the previous writer's journal cannot be read.
    JournalLost {
        branch: GitBranchKey,
        /// Its UID.
        uid: Uid,
        /// What was lost, and why.
        cause: String,
    },
    /// A pull request's branch was deleted, and commits that may not have been merged cannot be pushed again.
    UnmergedCommitsLost {
        branch: GitBranchKey,
        /// Its last tip.
        commit: CommitId,
    },
    /// A `GitBranch` was removed with accepted changes that were neither published nor refused.
    GivenUp {
        branch: GitBranchKey,
        /// Its UID.
        uid: Uid,
        /// How many changes.
        count: u64,
    },
}
