//! Deletes and restores objects that have no writable document of their own.
//!
//! A generated object is deleted with its generator entry ([`generated()`]). An object of a read-only base is deleted
//! by a patch in the overlay ([`inherited()`]). We own that patch while its file is exactly what we wrote, and remove
//! it when the object returns ([`restore()`]). Entries that then match nothing break the build; [`orphans`] finds them,
//! and [`without_orphans`] removes those that can be removed.
//!
//! Files are read from the given tree, which may include other changes of the same batch; the graph and the render may
//! predate the batch. This module builds only to see what a patch deletes: the caller must build before and after, and
//! compare.
//!
//! Reading order: the types here, `rewrite` (pending changes), `entries` (list edits), `generated`, `patch` (delete
//! patch files), `inherited`, `restore`, `orphan`, `refuse`.

mod entries;
mod generated;
mod inherited;
mod orphan;
mod patch;
mod refuse;
mod restore;
mod rewrite;
#[cfg(test)]
mod tests;

pub(super) use inherited::{alone, known};
pub(super) use patch::file_name;

use std::collections::BTreeMap;

use model::{Refusal, RepoPath};

pub use generated::generated;
pub use inherited::inherited;
pub use orphan::{Entry, Orphan, RemovedObject, orphans, without_orphans};
pub use restore::restore;

/// New content by path; `None` deletes the file.
pub type Changes = BTreeMap<RepoPath, Option<Vec<u8>>>;

/// The changed files, or a refusal. The refusal names no object.
pub type Attempt = Result<Changes, Box<Refusal>>;

/// The file changes that delete objects, and the deletions that were refused.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Removed {
    /// The files that change.
    pub files: Changes,
    /// The indices of the refused objects, with the reasons. The refusals name no object.
    pub refused: Vec<(usize, Refusal)>,
}
