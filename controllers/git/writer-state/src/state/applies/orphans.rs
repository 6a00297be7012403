//! An Application that is deleted without cascade keeps its document.
//!
//! Such a deletion removes the cascading finalizer first. A parent that heals the Application restores the finalizer,
//! so pruning it afterwards would delete the objects that were meant to stay.

use model::{Change, Delivery, FieldPath, Operation, ResourceId, Writer};

use super::Applier;
use super::parked::Item;

const CASCADE: &str = "resources-finalizer.argocd.argoproj.io";

pub(super) fn finalizers() -> FieldPath {
    FieldPath::of_keys(&["metadata", "finalizers"])
}

fn is_application(id: &ResourceId) -> bool {
    &*id.type_id.group == "argoproj.io" && &*id.type_id.resource == "applications"
}

/// Returns whether a change may be the first half of such a deletion, and so waits for the second.
pub(super) fn drops_cascade(delivery: &Delivery) -> bool {
    let Change::Upsert { object, .. } = &delivery.change else {
        return false;
    };
    is_application(object.id())
        && delivery.writer != Writer::Applier
        && object
            .changed_fields()
            .is_some_and(|it| it == [finalizers()])
        && lacks_cascade(&delivery.change)
}

pub(super) fn lacks_cascade(change: &Change) -> bool {
    matches!(change, Change::Upsert { object, .. }
        if !object.user_finalizers().iter().any(|it| it.starts_with(CASCADE)))
}

impl Applier {
    /// Returns why the second half of such a deletion is not written, and cancels the first.
    pub(super) fn withhold_orphaning(&mut self, delivery: &Delivery) -> Option<String> {
        let id = delivery.object_id();
        if delivery.change.operation() != Operation::Delete
            || delivery.writer == Writer::Applier
            || !is_application(id)
        {
            return None;
        }
        let edits = self.edits.get(&(delivery.target.clone(), id.clone()));
        let is_unpushed = edits.is_some_and(|edits| edits.iter().any(|it| it.drops_cascade));
        let mut earlier = self
            .parked
            .iter_mut()
            .filter_map(|parked| match &mut parked.item {
                Item::Change(accepted) => Some(&mut accepted.delivery),
                Item::Snapshot(_) => None,
            });
        match earlier.rfind(|it| it.target == delivery.target && it.object_id() == id) {
            Some(first) if drops_cascade(first) => first.writer = Writer::Applier,
            None if is_unpushed => {}
            _ => return None,
        }
        Some("it was deleted without cascade, and pruning it would delete its objects unless its finalizer is removed in Git first".to_owned())
    }
}
