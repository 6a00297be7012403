//! The Git job's part in a folder that is shared with an applier. Each type reads earlier commits through a
//! [`History`](super::history::History), and knows nothing else of the cycle.
//!
//! [`Queries`] answers the state machine's questions, [`SnapshotReducer`] reduces a snapshot to what users changed, and
//! [`SharedEdits`] finds out which edited values Git supplies.

mod edits;
mod pauses;
mod queries;
mod snapshot;

pub(super) use edits::SharedEdits;
pub(super) use queries::Queries;
pub(super) use snapshot::SnapshotReducer;
