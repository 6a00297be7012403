//! One change between its arrival and its outcome.

use std::sync::Arc;

use model::{CommitId, Edit, FieldPath, Writer};
use status_store::Cause;
use status_store::ledger::Entry;

use super::report::{End, Report};
use crate::results::ObjectResult;

/// A change in the journal, and what is needed to give each of its fields a result.
#[derive(Debug, Clone)]
pub(super) struct InFlight {
    /// Without its fields.
    pub(super) entry: Entry,
    /// Set if its changed fields are known.
    pub(super) edit: Option<Arc<Edit>>,
    /// What the last plan did with its object.
    pub(super) result: Option<Arc<ObjectResult>>,
    /// Its fields that have another value at the end of its commit window.
    pub(super) superseded: Vec<FieldPath>,
    pub(super) neighbours: Neighbours,
    pub(super) history: History,
    /// Set once a push of the previous process is found to have it: the commit, if it needed one.
    #[expect(clippy::option_option, reason = "it may have landed without a commit")]
    pub(super) landed: Option<Option<CommitId>>,
    pub(super) replaced: Replaced,
    pub(super) held_by: Option<Arc<Cause>>,
    pub(super) writer: Writer,
}

/// The fields of a change that others in its commit window have too. The plan sees only the first and the last value.
#[derive(Debug, Clone, Default)]
pub(super) struct Neighbours {
    pub(super) set_before: Vec<FieldPath>,
    pub(super) set_after: Vec<FieldPath>,
}

/// What its object had before an edit, which decides what its values can reveal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum History {
    /// No earlier edit of the object is unwritten.
    FromGit,
    /// One may be, so this one may bring back a value of the applier that is no longer live. Without a plan that is not
    /// known.
    MayBeEdited,
    /// It has brought such a value back.
    Restored,
}

/// How much of a change later ones have replaced, after the host refused a commit of its object.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Replaced {
    Nothing,
    /// All of it, unless it still gets a commit.
    Some,
    All,
}

impl InFlight {
    pub(super) fn new(entry: Entry, edit: Option<Arc<Edit>>, writer: Writer) -> Self {
        Self {
            entry,
            edit,
            result: None,
            superseded: Vec::new(),
            neighbours: Neighbours::default(),
            history: History::MayBeEdited,
            landed: None,
            replaced: Replaced::Nothing,
            held_by: None,
            writer,
        }
    }

    pub(super) fn pending(&self) -> Report {
        Report::new(self.clone(), End::Pending)
    }

    pub(super) fn hold(&mut self, cause: &Arc<Cause>) -> Report {
        self.held_by = Some(Arc::clone(cause));
        self.pending()
    }

    /// Returns its fields, or the whole object.
    pub(super) fn paths(&self) -> Vec<FieldPath> {
        match self.edit.as_deref().filter(|edit| !edit.is_whole()) {
            Some(edit) => edit.changed_fields().unwrap_or_default().to_vec(),
            None => vec![FieldPath::default()],
        }
    }

    pub(super) fn is_deletion(&self) -> bool {
        self.entry.id.operation() == Some(model::Operation::Delete)
    }

    /// Returns its fields that one of the other changes of its object has too.
    pub(super) fn shared_with(&self, others: &[&Self]) -> Vec<FieldPath> {
        let mut paths = self.paths();
        paths.retain(|path| others.iter().any(|other| other.writes(path)));
        paths
    }

    fn writes(&self, path: &FieldPath) -> bool {
        let edit = self.edit.as_deref().filter(|edit| !edit.is_whole());
        let fields = edit.map(|edit| edit.changed_fields().unwrap_or_default());
        fields.is_none_or(|fields| fields.iter().any(|field| field.overlaps(path)))
    }

    /// Returns its fields that the later changes of its object, which come oldest first, leave with another value.
    pub(super) fn superseded_by(&self, later: &[&Self]) -> Vec<FieldPath> {
        let mut paths = self.paths();
        let Some(last) = later.last() else {
            return Vec::new();
        };
        if self.is_deletion() || last.is_deletion() {
            paths.retain(|_| self.is_deletion() != last.is_deletion());
            return paths;
        }
        let value = |change: &Self, path: &FieldPath| {
            let state = change.edit.as_ref()?.value_with_withheld();
            path.get(&state).cloned()
        };
        paths.retain(|path| {
            let writes_it = |it: &&&Self| it.writes(path);
            let last = later
                .iter()
                .rfind(writes_it)
                .filter(|_| path.parent().is_some());
            last.is_some_and(|last| value(last, path) != value(self, path))
        });
        paths
    }
}
