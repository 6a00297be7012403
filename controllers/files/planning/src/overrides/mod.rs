//! The life cycle of overrides.
//!
//! An override's comment records the value that it hides. The override is removed when that value becomes equal to its
//! own, when a new version of the image or chart supersedes it, or when its list item is gone. After any other
//! change of the hidden value it is stale, and stays.
//!
//! One function tells what an override does, wherever it is: render the deployment without its lines, and compare.
//!
//! - `outline`, `marks`, `operations` and `removal` find our lines in a text and take them out.
//! - `deployment` renders an overlay and its `children`, and merges Helm values; `effect` compares two renders, and `trial` tries a change.
//! - `annotate` writes a `record` after a plan.
//! - `survey` lists the overrides of a `site`, each with its `state` and a `report`.
//! - `new_version` decides whether a new version of an image or chart supersedes an override.
//! - `cleanup` removes those that a commit has ended, and has `renumber` follow the items that it has moved.
//! - `restore` undoes a cleanup, with the `inverse` of its diff.

mod annotate;
mod children;
mod cleanup;
mod deployment;
mod effect;
mod inverse;
mod marks;
mod new_version;
mod operations;
mod outline;
mod post_rendered;
mod record;
mod removal;
mod renumber;
mod report;
mod restore;
mod site;
mod state;
mod survey;
#[cfg(test)]
mod tests;
mod trial;

use std::collections::BTreeSet;

use kustomize::{self, Cache};
use model::{FileTree, ReadError, RepoPath};

pub(crate) use annotate::annotate;
pub use cleanup::{Cause, Cleanup, clean_up};
use deployment::Key;
use marks::Marks;
pub use removal::Contents;
pub use restore::{CleanupDiff, Restoration};
pub use site::Site;
pub use survey::{Found, Survey};

/// Reads some files of a deployment, with the kustomization and patches that their overrides may depend on.
fn read_marks(
    key: &Key,
    tree: FileTree<'_>,
    files: &BTreeSet<RepoPath>,
    cache: &mut Cache,
) -> Result<Marks, ReadError> {
    let mut files = files.clone();
    if let Key::Overlay(overlay) = key
        && let Some(reader) = kustomize::graph_of(tree, [overlay.clone()], cache)?.get(overlay)
    {
        files.extend(
            std::iter::once(&reader.path)
                .chain(reader.patch_files())
                .cloned(),
        );
    }
    Marks::read(tree, &files)
}
