//! The one rule for an edit of something that Git has changed too.
//!
//! [`rule`] decides each field from its old and new value, the edit's timing and what [`Git`] renders. Documents, chart
//! output, snapshots and `pull` each implement that interface. [`rendering`] compares one commit with the edit, and
//! [`changes`] walks the history. The result is a [`Resolution`].

mod changes;
mod rendering;
mod resolution;
mod rule;
#[cfg(test)]
pub(crate) mod tests;

use model::{CommitId, Edit, FieldPath, Leftover, ResourceId, Timing};

pub use rendering::Rendering;
pub use resolution::{FieldDecision, Resolution};
pub use rule::resolve;

/// How many commits count as recent.
pub const RECENT_COMMITS: usize = 50;

/// The change to decide about.
#[derive(Clone, Copy)]
pub struct Subject<'a> {
    /// `None` for a deletion.
    pub edit: Option<&'a Edit>,
    pub timing: &'a Timing,
    /// Whether `kubectl apply` is how commits get into the cluster.
    pub is_applied_by_hand: bool,
    /// Whether it yields to a commit of its field even if it is fresh, as with `spec.keepLive`.
    pub yields_to_commits: bool,
}

/// The history of the changed object. Every method may block.
pub trait Git {
    type Error;

    /// Returns the object as a commit renders it, or `None` if that commit cannot be read or built.
    ///
    /// # Errors
    /// Fails if a later attempt may succeed.
    fn render(&mut self, commit: &CommitId) -> Result<Option<Rendering>, Self::Error>;

    /// Returns the commits of others since the base that may have changed the object.
    ///
    /// # Errors
    /// Fails if the history cannot be fetched.
    fn since_base(&mut self) -> Result<Range, Self::Error>;

    /// Returns the recent commits that may have changed the object, ours too, newest first.
    ///
    /// # Errors
    /// Fails if the history cannot be fetched.
    fn recent(&mut self) -> Result<Vec<Step>, Self::Error> {
        Ok(Vec::new())
    }

    /// Returns the first parent of a commit, if it can be had.
    ///
    /// # Errors
    /// Fails if the history cannot be fetched.
    fn parent(&mut self, _commit: &CommitId) -> Result<Option<CommitId>, Self::Error> {
        Ok(None)
    }

    /// Returns whether an edit that has waited just before this one may have set the old value of a field.
    fn follows_waiting_edit(&self, _field: &FieldPath) -> bool {
        false
    }

    /// Returns the changed fields whose old values did not come from Git.
    ///
    /// # Errors
    /// Fails if the history cannot be fetched.
    fn not_from_git(&mut self) -> Result<Vec<FieldPath>, Self::Error> {
        Ok(Vec::new())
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
