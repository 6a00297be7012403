//! The one rule for an edit of something that Git has changed too.
//!
//! [`rule`] decides each field from its old and new value, the edit's timing and what Git renders. [`in_git`] asks a
//! [`History`] for that, and [`chain`] is the history of a release or of an applier's settings. [`rendering`] compares one
//! commit with the edit, and [`changes`] walks the commits. The result is a [`Resolution`].

mod chain;
mod changes;
mod in_git;
mod rendering;
mod resolution;
mod rule;
#[cfg(test)]
pub(crate) mod tests;

use model::{ApplierOwner, CommitId, Edit, FieldPath, Leftover, ResourceId, Timing};

pub(crate) use chain::{ChainHistory, steps_changing};
pub(crate) use in_git::old_values_from_elsewhere;
pub use in_git::resolve;
pub use rendering::Rendering;
pub(crate) use resolution::with_text;
pub use resolution::{FieldDecision, Resolution};

/// How many commits count as recent.
pub const RECENT_COMMITS: usize = 50;

/// The change to decide about.
#[derive(Clone, Copy)]
pub struct Subject<'a> {
    pub id: &'a ResourceId,
    /// `None` for a deletion.
    pub edit: Option<&'a Edit>,
    /// The applier of a deleted object.
    pub deleted_from: Option<&'a ApplierOwner>,
    pub timing: &'a Timing,
    /// Whether `kubectl apply` is how commits get into the cluster.
    pub is_applied_by_hand: bool,
    /// Whether it yields to a commit of its field even if it is fresh, as with `spec.keepLive`.
    pub yields_to_commits: bool,
}

impl<'a> Subject<'a> {
    /// Returns an edit beside an applier.
    pub(crate) fn of(edit: &'a Edit, yields_to_commits: bool) -> Self {
        Self {
            id: edit.id(),
            edit: Some(edit),
            deleted_from: None,
            timing: &edit.timing,
            is_applied_by_hand: false,
            yields_to_commits,
        }
    }
}

/// The commits of a branch or a working copy. Every method may block, and fails only if a later attempt may succeed.
#[expect(clippy::missing_errors_doc, reason = "the trait says it once")]
pub trait History {
    type Error;

    /// Returns each object as a commit renders it, or `None` if that commit cannot be read or built.
    fn render(
        &mut self,
        commit: &CommitId,
        changes: &[Subject<'_>],
    ) -> Result<Vec<Option<Rendering>>, Self::Error>;

    /// Returns the commits of others since the base that may have changed an object.
    fn since_base(&mut self, change: Subject<'_>) -> Result<Range, Self::Error>;

    /// Returns the recent commits that may have changed an object, ours too, newest first.
    fn recent(&mut self, change: Subject<'_>) -> Result<Vec<Step>, Self::Error>;

    /// Returns the first parent of a commit, if it can be had.
    fn parent(&mut self, _commit: &CommitId) -> Result<Option<CommitId>, Self::Error> {
        Ok(None)
    }

    /// Returns whether an edit that has waited just before this one may have set the old value of a field.
    fn follows_waiting_edit(&self, _id: &ResourceId, _field: &FieldPath) -> bool {
        false
    }

    /// Returns the changed fields of each edit whose old values did not come from Git.
    fn not_from_git(&mut self, edits: &[&Edit]) -> Result<Vec<Vec<FieldPath>>, Self::Error> {
        Ok(vec![Vec::new(); edits.len()])
    }
}

/// Returns whether one of the marks is on a field.
pub fn is_marked(marks: &[Leftover], id: &ResourceId, field: &FieldPath) -> bool {
    marks
        .iter()
        .any(|mark| mark.object == *id && mark.field.overlaps(field))
}

/// The commits of others since a base commit.
#[derive(Debug, Clone, Default)]
pub struct Range {
    /// Newest first.
    pub steps: Vec<Step>,
    /// Whether there may be more, as after a forced push.
    pub has_gap: bool,
}

/// A move of the branch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Step {
    /// `None` before the first commit.
    pub from: Option<CommitId>,
    /// `None` is the tip with our unpushed commits.
    pub to: Option<CommitId>,
    pub made_by: Committer,
}

/// Who made a [`Step`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Committer {
    Us,
    /// Somebody else, and no commit of ours is between the base and this one.
    OtherFirst,
    Other,
}
