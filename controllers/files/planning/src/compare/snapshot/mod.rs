//! Reduces a snapshot of a folder that people own to what editors changed.
//!
//! No field is removed. A snapshot cannot tell an edit from a commit that the applier has skipped, so it also leaves
//! out what others have changed in Git since the base commit, and what is reported as a conflict or a leftover already.

mod committed;
mod object;
mod overruled;
mod paused;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use manifests::Intent;
use manifests::plan::{RenderedFolder, as_stored};

use model::{CommitId, DesiredObject, Edit, FieldPath, ReadError, ResourceId, Snapshot, Timing};
use serde_json::Value;

use self::object::Comparison;

use super::{Findings, SnapshotBase};
use crate::Doubt;
use crate::doubts::Reason;

pub use committed::CommittedByOthers;
pub use overruled::Difference;

/// What to write of a snapshot.
pub struct Reduction<'s> {
    snapshot: &'s Snapshot,
    /// One for each of its objects.
    writes: BTreeMap<ResourceId, Write>,
    /// The documents of the edited objects.
    documents: BTreeMap<ResourceId, Value>,
    /// Objects that are not live and whose documents stay.
    unapplied: Vec<ResourceId>,
    /// Objects of the base commit that are not live, although no user was seen to delete them.
    absent: Vec<ResourceId>,
    doubts: Vec<Doubt>,
    timing: Timing,
    findings: Findings,
}

impl<'s> Reduction<'s> {
    /// Compares a snapshot with the folder. `earlier` is the folder at the base commit, if the branch is elsewhere.
    /// Without `by_others`, every difference between the two counts as theirs. `root` is the branch's tip, after which a commit may be newer than the snapshot.
    ///
    /// # Errors
    /// Fails if file content cannot be read.
    pub fn of<'a>(
        snapshot: &'s Snapshot,
        base: &'a SnapshotBase,
        tip: RenderedFolder<'a>,
        earlier: Option<RenderedFolder<'a>>,
        by_others: Option<CommittedByOthers>,
        root: Option<CommitId>,
    ) -> Result<Self, ReadError> {
        let mut comparison = Comparison {
            tip,
            earlier,
            by_others,
            base,
            findings: Findings::default(),
            doubts: Vec::new(),
        };
        comparison.findings.was_stale = comparison.earlier.is_some();

        let (mut writes, mut documents) = (BTreeMap::new(), BTreeMap::new());
        for object in &snapshot.objects {
            let document = comparison.tip.value(object.id())?;
            let write = comparison.reduce(object, document.as_ref())?;
            if let (Write::Fields(fields), Some(document)) = (&write, document)
                && !fields.is_empty()
            {
                documents.insert(object.id().clone(), as_stored(&document, object.served()));
            }
            writes.insert(object.id().clone(), write);
        }

        let mut without_object = comparison.tip.objects();
        let protected = BTreeSet::from_iter(&snapshot.protected);
        without_object.retain(|id| {
            snapshot.collection.holds(id) && !writes.contains_key(id) && !protected.contains(id)
        });

        // It repeats a deletion that was seen, unless that has yielded to a commit.
        let edited = base.edited.iter().map(|(id, _)| id);
        let edited =
            BTreeSet::from_iter(edited.filter(|id| !base.is_reported(id, &FieldPath::default())));
        let (mut absent, mut unapplied) = (Vec::new(), Vec::new());
        for id in without_object.iter().filter(|id| !edited.contains(id)) {
            match comparison.may_sweep(id)? {
                true => absent.push(id.clone()),
                false => unapplied.push(id.clone()),
            }
        }

        Ok(Self {
            snapshot,
            writes,
            documents,
            unapplied,
            absent,
            doubts: comparison.doubts,
            timing: Timing::late(root),
            findings: Findings {
                absent: without_object,
                ..comparison.findings
            },
        })
    }

    /// Takes the differences for the planner to report. A comparison finds the others by itself.
    pub fn take_doubts(&mut self) -> Vec<Doubt> {
        let mut doubts = std::mem::take(&mut self.doubts);
        doubts.retain(|doubt| {
            matches!(doubt.reason, Reason::Paused | Reason::Overruled)
                || self.findings.uncomparable.contains(doubt.object.id())
        });
        doubts
    }

    /// Returns whether a document would be swept whose object the applier may have pruned.
    pub fn has_doubtful_removals(&self) -> bool {
        !self.absent.is_empty()
    }

    /// Keeps the documents that others have changed since the base, even if they have changed them back.
    ///
    /// # Errors
    /// Passes on the error of `is_changed`.
    pub fn excuse_changed<E>(
        &mut self,
        mut is_changed: impl FnMut(&ResourceId) -> Result<bool, E>,
    ) -> Result<(), E> {
        for id in std::mem::take(&mut self.absent) {
            match is_changed(&id)? {
                true => self.unapplied.push(id),
                false => self.absent.push(id),
            }
        }
        Ok(())
    }

    /// Keeps the documents that a commit which may have been applied lacks.
    pub fn excuse_removals(&mut self, applied: &RenderedFolder<'_>) {
        self.unapplied
            .extend(self.absent.extract_if(.., |id| !applied.contains(id)));
    }

    /// Keeps all of them, for lack of a commit to compare with.
    pub fn excuse_all_removals(&mut self) {
        self.unapplied.append(&mut self.absent);
    }

    /// Keeps the documents of the absent objects that may not be swept.
    pub fn limit_sweep(&mut self, mut may_sweep: impl FnMut(&ResourceId) -> bool) {
        self.findings
            .unswept
            .extend(self.absent.extract_if(.., |id| !may_sweep(id)));
    }

    fn skip(&mut self, id: &ResourceId, field: &FieldPath) {
        match self.writes.get_mut(id) {
            Some(Write::Fields(fields)) => {
                fields.retain(|written| written != field && field.parent().is_some());
            }
            Some(write) => *write = Write::Nothing,
            None => {}
        }
    }

    fn doubt(&mut self, object: &DesiredObject, field: FieldPath, mut reason: Reason) {
        let mut fields = vec![field];
        let is_kept = |known: &mut Doubt| {
            known.object.id() == object.id()
                && matches!(known.reason, Reason::Paused | Reason::Overruled)
        };
        for known in self.doubts.extract_if(.., is_kept) {
            fields.extend_from_slice(known.object.changed_fields().unwrap_or_default());
            reason = known.reason;
        }
        let object = Arc::new(Edit::of(object, Some(fields)));
        self.doubts.push(Doubt { object, reason });
    }

    /// Returns what is written of an object, with the values of its document as the old ones.
    fn edit_of(&self, object: &DesiredObject) -> Option<Edit> {
        let mut edit = match self.writes.get(object.id())? {
            Write::Whole => Edit::of(
                object.keeping_injected(None).as_ref().unwrap_or(object),
                None,
            ),
            Write::Fields(fields) if !fields.is_empty() => Edit::of(object, Some(fields.clone())),
            Write::Nothing | Write::Fields(_) => return None,
        };
        edit.timing.clone_from(&self.timing);
        Some(match self.documents.get(object.id()) {
            Some(document) => edit.with_old_values_in(document),
            None => edit,
        })
    }

    /// Returns the intent to plan.
    pub fn finish(mut self) -> (Intent, Findings) {
        let mut objects = Vec::new();
        let mut protected = std::mem::take(&mut self.unapplied);
        protected.extend(
            self.snapshot
                .protected
                .iter()
                .chain(&self.findings.unswept)
                .cloned(),
        );
        for object in &self.snapshot.objects {
            match self.edit_of(object) {
                Some(edit) => objects.push(Arc::new(edit)),
                None => protected.push(object.id().clone()),
            }
        }
        let intent = Intent::Sweep {
            collection: self.snapshot.collection.clone(),
            objects,
            protected,
        };
        (intent, self.findings)
    }
}

/// What to write of a live object.
enum Write {
    Nothing,
    Fields(Vec<FieldPath>),
    Whole,
}

/// Has changed lists without merge keys refused. Their last editor owns all of them, also an item in which a patch has
/// put a substituted secret.
pub fn distrust_lists(object: &mut Arc<Edit>) {
    let live = Value::Object(object.value());
    let changed = object.changed_fields().unwrap_or_default().iter();
    let lists = changed.filter(|field| field.get(&live).is_some_and(Value::is_array));
    let lists = Vec::from_iter(lists.cloned());
    if !lists.is_empty() {
        *object = Arc::new(Edit::clone(object).not_from_git(lists));
    }
}
