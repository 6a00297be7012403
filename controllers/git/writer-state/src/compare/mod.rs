//! Comparisons of a folder across commits. The Git job reads the commits and calls these.
//!
//! [`Reduction`] reduces a snapshot to what users changed; the functions answer the
//! [`HistoryQueries`](crate::applier::HistoryQueries) and describe pull requests.

mod history;
mod objects;
mod preview;
mod snapshot;

pub use history::{explains_removal, range_explains, reduced_objects};
pub use objects::{changed_objects, operation};
pub use snapshot::Reduction;

pub use preview::{users_changes, without_applied_values};
pub use snapshot::distrust_lists;
