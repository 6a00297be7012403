//! The values that the state machine exchanges with the journal. Their serialized names are a stored format.

mod numbers;

use model::{CommitId, Delivery, FolderPath, Millis};
use serde::{Deserialize, Serialize};

pub use numbers::{DeliveryNumber, Numbers};

/// A commit that is about to be sent, or was.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sent {
    /// The commit; those below it that are sent along with it are not named.
    pub commit: CommitId,
    /// The tip that it is sent on, below which it cannot be.
    pub on: Option<CommitId>,
    /// The writes that are in it and in the commits sent along with it.
    pub numbers: Numbers,
    /// The saves among them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub saves: Vec<crate::save::SentSave>,
}

/// Writes that need nothing more.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Settled {
    /// Which.
    pub numbers: Numbers,
    /// Why not.
    pub how: Settlement,
}

/// Why a write needs nothing more.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Settlement {
    /// It is on the remote.
    Published,
    /// The remote holds what it says already.
    Unneeded,
    /// It was judged and cannot be written.
    Refused,
    /// Its target takes nothing, is another one by now, or did not come back. A snapshot brings the state.
    Dropped,
}

/// A write that was accepted by an earlier writer.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct RecoveredDelivery {
    /// Its number.
    pub number: DeliveryNumber,
    /// The folder that it was meant for, if it was known.
    pub folder: Option<FolderPath>,
    /// When it arrived, in wall time, which says what shared a commit window with it.
    #[serde(default)]
    pub arrived: Millis,
    /// The write.
    pub delivery: Delivery,
}
