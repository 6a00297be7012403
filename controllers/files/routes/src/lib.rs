//! Writes an edit where no document, overlay or values file can take it, and [`verify`]s every write. Pure: the caller
//! runs Helm.
//!
//! One rule serves every place: propose a line, render again, and accept the proposal if exactly the edit results.
//!
//! - `path` compares documents, `source` reads and edits a file, and `guess` proposes lines, with [`text`].
//! - `search` takes the first that verifies. `evaluated` keeps an editor's text from being run.
//! - `route` leads from an applier to its parent, and `document` writes a change of its document there.
//! - `settings` turns the edit of an object into such a change, with `variables`, `images` and `patches`.
//! - `applier_edit` reads an edit of an Application itself, and `generated` repeats a change in the source of its file.
//! - `template` edits the literal text of a chart, and `post_renderers` patches its output.

mod applier_edit;
mod document;
mod evaluated;
mod generated;
mod guess;
mod images;
mod memory;
mod patches;
mod path;
mod post_renderers;
mod route;
mod search;
mod settings;
mod source;
mod template;
#[cfg(test)]
mod tests;
pub mod text;
mod variables;
pub mod verify;

use std::collections::BTreeMap;

use deployed::{ChartError, ChartRenderer, Readers};
use manifests::{Folder, Policy};
use model::{FileTree, ReadError, RepoPath};

pub use applier_edit::{ApplierEdit, NewParameter};
pub use document::{Declaration, Siblings};
pub use evaluated::has_new_action;
pub use generated::changes_of_sources;
pub use patches::is_own_patch;
pub use post_renderers::PostRenderers;
pub use route::Route;
pub use template::{RenderChart, write_template};

const BY_HAND: &str = "make the change in Git";

/// The new content of files; `None` removes one.
pub type Files = BTreeMap<RepoPath, Option<Vec<u8>>>;

/// The commit that is written to, and who may write what.
#[derive(Clone, Copy)]
pub struct Site<'a> {
    pub tree: FileTree<'a>,
    pub folder: &'a Folder,
    pub policy: &'a Policy,
    pub readers: &'a Readers,
}

/// Renders parent charts, if the target edits Helm values.
pub type Helm<'a, 'h> = Option<&'a mut (dyn ChartRenderer + 'h)>;

/// Lends the renderer to one call.
pub fn lend<'s, 'h>(helm: &'s mut Helm<'_, 'h>) -> Helm<'s, 'h> {
    helm.as_deref_mut()
}

/// Why nothing is written.
#[derive(Debug)]
pub enum Stop {
    Read(ReadError),
    /// A later attempt may succeed. The reason is safe to show.
    Waits(String),
    Refused(Obstacle),
}

/// Why an edit has no line. It has no value, and names no other application.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Obstacle {
    /// The file that sets the value, if one was found.
    pub file: Option<RepoPath>,
    pub line: Option<u32>,
    pub reason: String,
    pub remedy: String,
}

impl Stop {
    fn refused(reason: impl Into<String>) -> Self {
        Self::Refused(Obstacle::new(reason))
    }
}

impl Obstacle {
    fn new(reason: impl Into<String>) -> Self {
        Self {
            file: None,
            line: None,
            reason: reason.into(),
            remedy: BY_HAND.to_owned(),
        }
    }
}

impl From<deployed::Obstacle> for Obstacle {
    fn from(obstacle: deployed::Obstacle) -> Self {
        let has_remedy = obstacle.is_generated || !obstacle.roots.is_empty();
        Self {
            reason: format!("{} {}", obstacle.file, obstacle.cause),
            remedy: if has_remedy {
                obstacle.remedy
            } else {
                BY_HAND.to_owned()
            },
            file: Some(obstacle.file),
            line: None,
        }
    }
}

impl From<ReadError> for Stop {
    fn from(error: ReadError) -> Self {
        Self::Read(error)
    }
}

impl From<ChartError> for Stop {
    fn from(error: ChartError) -> Self {
        let reason = format!("its applier's parent cannot be rendered: {}", error.message);
        match error.is_transient {
            true => Self::Waits(reason),
            false => Self::refused(reason),
        }
    }
}

impl Site<'_> {
    /// Returns why a release may not write a file of its chart.
    ///
    /// # Errors
    /// Fails if a file cannot be read.
    pub fn obstacle_in_chart(
        &self,
        (chart, file): (&model::FolderPath, &RepoPath),
        release: &deployed::OwnRelease<'_>,
    ) -> Result<Option<Obstacle>, ReadError> {
        let of_readers = self
            .readers
            .obstacle_to_template(self.tree, (chart, file), release)?;
        Ok(self.obstacle_to(file).or(of_readers.map(Obstacle::from)))
    }

    /// Returns why the target does not write a file, whoever reads it.
    fn obstacle_to(&self, file: &RepoPath) -> Option<Obstacle> {
        let folder = self.folder.accept().ok();
        let reason = if !self.policy.may_edit(file) {
            format!("{file} is outside of the folder")
        } else if folder.is_some_and(|it| it.ignores(file)) {
            format!(".gittargetignore hides {file}")
        } else {
            format!("another GitTarget writes {}", folder?.holder_of(file)?)
        };
        Some(Obstacle::new(reason))
    }
}
