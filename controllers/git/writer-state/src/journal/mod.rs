//! The values that the state machine exchanges with the journal. Their serialized names are a stored format.

mod numbers;

use std::sync::Arc;

use model::{CommitId, Delivery, FolderPath, Millis, TargetKey};
use serde::{Deserialize, Serialize};

pub use numbers::{DeliveryNumber, Numbers};

use crate::results::WindowResults;
use crate::state::OverwrittenCommit;

/// A commit that is about to be sent, or was.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sent {
    /// The tip commit of the push; its ancestors in the same push are not listed.
    pub commit: CommitId,
    /// The tip that the push is based on; the commit cannot be older than it.
    pub on: Option<CommitId>,
    /// The writes that are in it and in the commits sent along with it.
    pub numbers: Numbers,
    /// The saves among them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub saves: Vec<crate::save::SentSave>,
    /// Their results, so that the next process can report a push that has landed. Earlier releases have stored none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub windows: Vec<SentWindow>,
}

/// One commit window of a push.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SentWindow {
    pub target: TargetKey,
    pub numbers: Numbers,
    /// `None` if it needs none.
    pub commit: Option<CommitId>,
    pub results: Arc<WindowResults>,
    /// The commits of others whose changes it replaces.
    pub overwritten: Vec<OverwrittenCommit>,
}

/// Writes that need no further processing.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Settled {
    pub numbers: Numbers,
    pub how: Settlement,
}

/// The way in which a write was settled.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Settlement {
    /// It is on the remote.
    Published,
    /// The remote already contains the change.
    Unneeded,
    /// It was refused.
    Refused,
    /// Its target accepts no writes, was replaced, or did not come back. A snapshot restores the state.
    Dropped,
}

/// A write that was accepted by a previous writer.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct RecoveredDelivery {
    pub number: DeliveryNumber,
    /// The folder that it was meant for, if it was known.
    pub folder: Option<FolderPath>,
    /// The last known tip of the branch. Commits after it may be newer than the change.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub base: Option<CommitId>,
    /// Wall-clock arrival time, used to reconstruct its commit window.
    #[serde(default)]
    pub arrived: Millis,
    pub delivery: Delivery,
}
