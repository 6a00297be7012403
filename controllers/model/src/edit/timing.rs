//! When an edit was made, relative to the branch.

use serde::{Deserialize, Serialize};

use crate::name::CommitId;

/// What tells the commits that may be newer than an edit from those that are older.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Timing {
    /// The last tip that was known before the edit was made.
    pub base: Option<CommitId>,
    pub delay: Delay,
}

/// How long an edit has been on its way.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Delay {
    /// No longer than its commit window and push.
    #[default]
    Fresh,
    /// It has waited, or comes from the journal or a snapshot.
    Late,
    /// It comes from the watch history, so it is late and may have been pushed before.
    Recovered,
}

impl Timing {
    /// Returns the timing of an edit that a snapshot has found.
    pub fn late(base: Option<CommitId>) -> Self {
        Self {
            base,
            delay: Delay::Late,
        }
    }

    pub fn is_late(&self) -> bool {
        self.delay != Delay::Fresh
    }

    pub(crate) fn is_unknown(&self) -> bool {
        *self == Self::default()
    }
}
