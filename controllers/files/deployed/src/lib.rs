//! Describes and renders what Flux and Argo CD deploy from a repository. Pure.
//!
//! [`spec`] reads their objects into types, from a cluster or from documents. `describe` turns those into a
//! [`Deployment`] for each path. `reach` and `filter` find the files that a build reads, and `output` renders it with
//! the applier's values. `expand` follows an applier to those that it deploys, and from these [`Readers`] answers who else
//! reads a file, or whether it is `generated`. A [`Parent`] renders all that gives one applier its document. `history` finds what only earlier commits show. `index` keeps all that from one commit to the next. What an applier is
//! doing, and the requests that control it, are in the crate `applier-api`.

mod describe;
mod expand;
mod filter;
mod generated;
pub mod history;
mod index;
mod output;
mod parent;
mod positions;
mod reach;
mod readers;
mod source;
pub mod spec;
#[cfg(test)]
mod tests;

pub use describe::{Deployment, FluxSource, Renderer};
pub use expand::unknown::glob_matches;
pub use expand::{ChartError, ChartRenderer, ChartRequest, generated_by, parameters_of};
pub use generated::WRITTEN_BY_FLUX;
pub use index::{Index, name_of};
pub use output::{Change, Output, OutputObject, Provenance};
pub use parent::{Given, GivenObject, Parent};
pub use positions::Positions;
pub use reach::{Entry, EntryPath, Reach};
pub use readers::{
    Access, ClosedFiles, Instances, Obstacle, OtherRoot, Others, Own, OwnRelease, Permission,
    Readers, read_config_map,
};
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
