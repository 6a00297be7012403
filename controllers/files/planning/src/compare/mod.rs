//! Comparisons of a folder across commits, which the caller reads.
//!
//! [`Reduction`] reduces a snapshot to what editors changed. The functions say what applying a commit removes, and which
//! objects a pull request changes.

mod base;
pub(crate) mod evidence;
mod history;
mod objects;
mod snapshot;
#[cfg(test)]
mod tests;
mod tip;

mod working_copy;

pub use base::{Findings, SnapshotBase, Writable};
pub use history::{Explains, explains_removal, range_explains};
pub(crate) use history::{explains, sets_rendered};
pub use objects::{changed_objects, operation};
pub use snapshot::{CommittedByOthers, Difference, Reduction, distrust_lists};
pub(crate) use tip::Overwritten;
pub(crate) use tip::keep_edits;
pub use working_copy::History;
