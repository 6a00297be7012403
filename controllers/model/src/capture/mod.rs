//! Which changes a target captures: who counts as an editor, and what is excluded.

mod applications;
pub(crate) mod controllers;
mod creation;
mod event;
mod evidence;
mod exclude;
mod helm;
mod kept;
mod lists;
mod sender;

#[cfg(test)]
mod tests;

use serde::{Deserialize, Serialize};

use crate::time::Millis;
pub use controllers::is_controller;
pub(crate) use creation::Creation;
pub use creation::NoDocumentReason;
pub(crate) use event::{Managers, Write};
pub use evidence::{Origin, added_by_program, unknown_editor};
pub use exclude::{ExcludedFields, Exclusions};
pub use helm::{HelmValues, NamedChart, NamedRelease, SideEffects};
pub(crate) use kept::Kept;
pub use lists::is_addition;
pub use sender::Sender;

/// The settings `capture`, `editors`, `exclude`, `helm` and `passwords` of a target.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Capture {
    /// Whether `spec.capture` is `Edits`.
    pub edits_only: bool,
    /// When the target was created, in wall time.
    pub since: Option<Millis>,
    /// Patterns of usernames and field managers.
    pub editors: Vec<String>,
    pub exclude: Exclusions,
    /// Set if edits of chart output become values. The `helm` program is then an applier.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub helm: Option<HelmValues>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub withholds_passwords: bool,
    /// Whether `spec.appliers.watch.versions` is set. The edits of generated Applications are then captured too.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub edits_applications: bool,
    /// Set by `diff` and `pull`, which omit triggers as `capture: Edits` does.
    #[serde(skip)]
    pub is_for_pull: bool,
}

impl Capture {
    /// Returns whether these settings may capture a change that earlier ones left out.
    pub fn may_exceed(&self, earlier: &Self) -> bool {
        let apart_from_exclusions = Self {
            exclude: earlier.exclude.clone(),
            ..self.clone()
        };
        apart_from_exclusions != *earlier || !self.exclude.include(&earlier.exclude)
    }
}

/// The kind of folder for which an object is sanitized.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FolderKind {
    /// A copy of the cluster that only the operator writes.
    Mirror,
    /// A folder that people own.
    Owned,
}

impl FolderKind {
    /// Returns `Owned` if the condition is true, and `Mirror` otherwise.
    pub fn owned_if(condition: bool) -> Self {
        if condition { Self::Owned } else { Self::Mirror }
    }
}
