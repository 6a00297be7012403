//! Overrides that hide later changes: of an image, and of a list that a patch copies whole.
//!
//! Such an override of ours records in a comment what its overlay would give without it. Once that is another value,
//! the override is stale: somebody has released a change that is not deployed. Each overlay is built alone, so the cost
//! does not depend on the build that lists it.
//!
//! Reading order: `find` (the overrides of an overlay), `file` (their lines), then `update` and `stale`.

mod file;
mod find;
mod stale;
mod update;

pub use stale::StaleOverrides;
pub(super) use update::update_records;
