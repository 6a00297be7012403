//! Reduces a range of changes to the last edit of each field, so that replaying it commits no old value. A
//! write that may be Argo CD's revert replaces no edit, and a list keeps its edits up to its last reorder. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use attribution::Query;
use model::{Capture, Change, Delivery, FieldPath, Operation, ResourceId, Writer};

/// The edits of each object that still have a field, oldest first.
#[derive(Default)]
pub(super) struct LastEdits(BTreeMap<ResourceId, Vec<Entry>>);

struct Entry {
    delivery: Delivery,
    query: Option<Query>,
    /// Its writer, and the entry of `spec.editors` that it lacks. These decide whether it is written.
    source: (Writer, Option<String>),
}

impl Entry {
    fn reordered(&self) -> impl Iterator<Item = &FieldPath> {
        let object = match &self.delivery.change {
            Change::Upsert { object, .. } => Some(object),
            Change::Remove { .. } => None,
        };
        object.into_iter().flat_map(|object| {
            let changed = object.changed_fields().unwrap_or_default();
            changed.iter().filter(|it| object.reorders(it))
        })
    }
}

impl LastEdits {
    /// Takes the next change of the history.
    pub(super) fn record(
        &mut self,
        capture: &Capture,
        mut delivery: Delivery,
        query: Option<Query>,
    ) {
        if let Change::Remove { id, .. } = &delivery.change {
            // An applier may revert an edit by replacing the object, and a paused one keeps its document.
            if !matches!(delivery.writer, Writer::UnknownReplaceable | Writer::Paused) {
                self.0.remove(id);
            }
            return;
        }
        let mut admitted = delivery.clone();
        if delivery.writer == Writer::Applier || !capture.admit(&mut admitted, true) {
            return;
        }
        let source = (admitted.writer, capture.unlisted(&admitted));
        let edits = self.0.entry(delivery.object_id().clone()).or_default();
        // What was edited again after a pause is compared with the values from that pause.
        let has_pause = edits
            .iter()
            .any(|earlier| earlier.source.0 == Writer::Paused);
        // A reorder is checked against the list that the edits before it have committed.
        let mut reordered: Vec<_> = edits.iter().flat_map(Entry::reordered).cloned().collect();
        edits.retain_mut(|earlier| {
            let own = earlier.reordered().count();
            let is_left = earlier.source != source
                || (has_pause && source.0 != Writer::Paused)
                || admitted.writer == Writer::UnknownMigration
                || hand_over(
                    &mut earlier.delivery.change,
                    &mut delivery.change,
                    &reordered,
                );
            reordered.drain(..own);
            is_left
        });
        // Any other change may yet turn out to be the applier's, or be refused for its writer.
        if let ((Writer::User, None), Change::Upsert { object: later, .. }) =
            (&source, &admitted.change)
        {
            for earlier in edits.iter_mut() {
                if let Change::Upsert { object, .. } = &mut earlier.delivery.change {
                    Arc::make_mut(object).note_later(later);
                }
            }
        }
        // A creation that includes later edits may have several authors.
        let query = query.filter(|_| delivery.change.operation() == admitted.change.operation());
        edits.push(Entry {
            delivery,
            query,
            source,
        });
    }

    /// Returns the edits that are not settled, in their order.
    pub(super) fn finish(self, settled: &BTreeSet<u64>) -> Vec<(Delivery, Option<Query>)> {
        let version = |edit: &Entry| edit.delivery.change.resource_version().parse().unwrap_or(0);
        let is_open = |edit: &Entry| !settled.contains(&version(edit));
        let mut edits = Vec::from_iter(self.0.into_values().flatten().filter(is_open));
        edits.sort_by_key(version);
        edits
            .into_iter()
            .map(|it| (it.delivery, it.query))
            .collect()
    }
}

/// Moves the fields that a later edit overlaps to that edit, except those of `reordered` lists. Returns whether the
/// earlier one has any left.
fn hand_over(earlier: &mut Change, later: &mut Change, reordered: &[FieldPath]) -> bool {
    let is_created = earlier.operation() == Operation::Create;
    let (Change::Upsert { object: first, .. }, Change::Upsert { object, operation }) =
        (earlier, later)
    else {
        return true;
    };
    let Some(own) = object.changed_fields() else {
        return false;
    };
    let Some(fields) = first.changed_fields().filter(|_| !is_created) else {
        if !reordered.is_empty() {
            return true;
        }
        *operation = Operation::Create;
        *object = Arc::new(first.join(object));
        return false;
    };
    let is_replaced = |field: &FieldPath| {
        own.iter().any(|it| it.overlaps(field)) && !reordered.iter().any(|it| it.overlaps(field))
    };
    let conflicts = match fields.iter().any(is_replaced) {
        true => first.discontinued_in(object),
        false => Vec::new(),
    };
    let (moved, left): (Vec<_>, Vec<_>) = fields
        .iter()
        .cloned()
        .partition(|field| is_replaced(field) && !conflicts.contains(&field));
    if !moved.is_empty() {
        *object = Arc::new(first.only(moved).join(object));
        *first = Arc::new(first.only(left.clone()));
    }
    // Without its private key a document is written whole, which would undo an edit that the applier has reverted.
    if object.is_sensitive() {
        *object = Arc::new(object.with_values_of(first));
    }
    !left.is_empty()
}
