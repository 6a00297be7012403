//! Describes and renders what Flux and Argo CD deploy from a repository. Pure.
//!
//! [`spec`] reads their objects into types, from a cluster or from documents. `describe` turns those into a
//! [`Deployment`] for each path. `reach` and `filter` find the files that a build reads, and `output` renders it with
//! the applier's values. `index` finds the appliers among a repository's documents. What an applier is doing, and the
//! requests that control it, are in the crate `applier-api`.

mod describe;
mod filter;
mod index;
mod output;
mod reach;
mod source;
pub mod spec;
#[cfg(test)]
mod tests;

pub use describe::{Deployment, FluxSource, Renderer};
pub use index::{Index, name_of};
pub use output::{Output, Provenance};
pub use reach::{Entry, Reach, Route};
pub use source::{OwnSources, Source};

use model::{Content, FileEntry, FileTree, ReadError, RepoPath};

/// Returns the text of a regular file.
///
/// # Errors
/// Fails if its content cannot be read.
pub fn read_text(tree: FileTree<'_>, path: &RepoPath) -> Result<Option<String>, ReadError> {
    let Some(FileEntry::Regular { content, .. }) = tree.files.get(path) else {
        return Ok(None);
    };
    Ok(match tree.contents.read(content)? {
        Content::Bytes(bytes) => {
            yaml::encoding::manifest_text(path.file_name(), &bytes).map(String::from)
        }
        Content::TooLarge { .. } => None,
    })
}
