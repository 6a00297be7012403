//! What has to be stored at one moment, and how the next process takes it over.

use std::sync::Arc;

use model::keep_live::EditedField;
use model::{Millis, ResourceId, TargetKey};
use serde::{Deserialize, Serialize};

use super::edit::Stage;
use super::object::{Object, RECOVERY_TIMEOUT};
use super::{Protections, Stored, Target};
use crate::keep_live::earlier_replicas::Format;

/// The objects that outlast a restart. By default there are none.
#[derive(Clone, Default)]
pub(in crate::keep_live) struct Snapshot {
    /// Sorted by target and id. An unchanged one is shared with the snapshot before.
    pub(super) entries: Vec<Arc<Entry>>,
    pub(super) format: Format,
}

/// One object. Its serialized form is a stored format.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Entry {
    pub(super) target: TargetKey,
    pub(super) timeout: Millis,
    pub(super) id: ResourceId,
    pub(super) object: Object,
}

impl Protections {
    /// Copies only the objects that differ from those of `earlier`.
    pub(in crate::keep_live) fn snapshot(&self, format: Format, earlier: &Snapshot) -> Snapshot {
        let (mut entries, mut earlier) = (Vec::new(), earlier.entries.iter().peekable());
        for (key, target) in &self.targets {
            for (id, object) in target.objects.iter().filter(|(_, it)| outlasts_restart(it)) {
                let mut known = None;
                while let Some(entry) = earlier.next_if(|it| (&it.target, &it.id) <= (key, id)) {
                    known = Some(entry);
                }
                let unchanged = known.filter(|it| {
                    (&it.target, &it.id, it.timeout) == (key, id, target.timeout)
                        && it.object == *object
                });
                entries.push(unchanged.cloned().unwrap_or_else(|| {
                    Arc::new(Entry {
                        target: key.clone(),
                        timeout: target.timeout,
                        id: id.clone(),
                        object: object.clone(),
                    })
                }));
            }
        }
        // Every format has the same form without objects, so an idle operator writes nothing for another replica.
        match entries.is_empty() {
            true => Snapshot::default(),
            false => Snapshot { entries, format },
        }
    }

    /// Replaces everything by what another process has stored.
    pub(in crate::keep_live) fn restore(&mut self, now: Millis, stored: Stored) {
        self.targets.clear();
        for mut entry in stored.objects {
            entry.object.restore(now);
            let target = self.targets.entry(entry.target).or_insert(Target {
                timeout: entry.timeout,
                restored_until: Some(now + RECOVERY_TIMEOUT),
                ..Target::default()
            });
            target.objects.insert(entry.id, entry.object);
        }
    }
}

impl Snapshot {
    pub(in crate::keep_live) fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    pub(in crate::keep_live) fn format(&self) -> Format {
        self.format
    }

    /// Returns whether nothing has changed since the snapshot from which it was taken.
    pub(in crate::keep_live) fn is_same_as(&self, earlier: &Self) -> bool {
        let [own, other] = [self, earlier].map(|it| it.entries.iter().map(Arc::as_ptr));
        self.format == earlier.format && own.eq(other)
    }
}

impl Entry {
    pub(super) fn fields_mut(&mut self) -> impl Iterator<Item = &mut EditedField> {
        let edits = self.object.edits.iter_mut();
        edits.flat_map(|edit| edit.fields.iter_mut().chain(&mut edit.lost))
    }
}

/// The journal has the other unpushed edits, and they need only their fetch.
fn outlasts_restart(object: &Object) -> bool {
    let mut edits = object.edits.iter();
    object.is_unfinished()
        || object.repair.is_some()
        || edits.any(|it| matches!(it.stage, Stage::Proposed(..)))
}
