//! Follows each edited field through Git and back, to report those that stay reverted once their commit is applied.

use std::collections::BTreeMap;

use model::fields::cut_secrets;
use model::{Author, Change, Delivery, FieldPath, Millis, Now, Operation, ResourceId};
use serde_json::Value;
use status_store::Unwritten;

use crate::cycle::DraftPlan;
use crate::state::WriteId;
use crate::state::unwritten::entries;

/// How long the watch gets to deliver the writes of an apply.
const GRACE: Millis = 8_000;

/// The edited fields of one target whose commits were not seen applied.
#[derive(Debug, Clone, Default)]
pub(super) struct RoundTrips {
    trips: BTreeMap<ResourceId, Vec<Trip>>,
    /// The objects of each write that is not pushed yet.
    committed: BTreeMap<WriteId, Vec<ResourceId>>,
    /// Whether any of them may be reverted.
    pub(super) has_reverted: bool,
}

#[derive(Debug, Clone)]
struct Trip {
    /// The field, with the applier's value that the edit replaced.
    edited: FieldValue,
    /// The new value, for a sensitive object. Its edits do not have the applier's value.
    sensitive: Option<FieldValue>,
    /// The path to report, which has no sensitive value.
    shown: FieldPath,
    is_removal: bool,
    author: Author,
    stage: Stage,
    is_reverted: bool,
    /// Whether a later commit has its revert, so that no comparison shows it.
    is_overwritten: bool,
    /// Since when the applier is at rest with the commit applied.
    applied_since: Option<Millis>,
}

#[derive(Clone)]
struct FieldValue {
    field: FieldPath,
    value: Option<Value>,
}

impl std::fmt::Debug for FieldValue {
    /// Shows the path only, because the value may be secret.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.field.fmt(f)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stage {
    /// It is in this write or a later one.
    Accepted(WriteId),
    Committed(WriteId),
    /// The position of a tip that has it.
    Pushed(u64),
}

impl RoundTrips {
    /// Takes an edit that `write`, or a later one, publishes.
    pub(super) fn note_edit(&mut self, delivery: &Delivery, write: WriteId) {
        let mut trips = self.trips.remove(delivery.object_id()).unwrap_or_default();
        let Change::Upsert {
            object,
            operation: Operation::Update,
        } = &delivery.change
        else {
            return;
        };
        let live = object.value_with_withheld();
        let changed = object.changed_fields().unwrap_or_default();
        for trip in &mut trips {
            if !changed.iter().any(|it| it.overlaps(&trip.edited.field)) {
                trip.note_other_edit(&live, write);
            }
        }
        for field in changed {
            let earlier = trips.extract_if(.., |it| match object.reorders(field) {
                true => field.starts_with(&it.edited.field),
                false => it.edited.field.overlaps(field),
            });
            let earlier: Vec<_> = earlier.map(|it| it.edited).collect();
            let applied = object
                .unproven()
                .find(|old| old.field == *field)
                .map(|old| old.value());
            let earlier = || {
                earlier
                    .iter()
                    .find(|edited| edited.field == *field)
                    .map(|edited| edited.value.as_ref())
            };
            let value = applied.or_else(earlier).flatten().cloned();
            let mut shown = field.clone();
            if object.is_sensitive() {
                cut_secrets(std::slice::from_mut(&mut shown), object.served(), &live);
            }
            trips.push(Trip {
                shown,
                edited: FieldValue {
                    field: field.clone(),
                    value: value.filter(|old| Some(old) != field.get(&live)),
                },
                sensitive: object.is_sensitive().then(|| FieldValue {
                    field: field.clone(),
                    value: field.get(&live).cloned(),
                }),
                is_removal: field.get(&live).is_none(),
                author: delivery.author.clone(),
                stage: Stage::Accepted(write),
                is_reverted: false,
                is_overwritten: false,
                applied_since: None,
            });
        }
        self.trips.insert(object.id().clone(), trips);
    }

    pub(super) fn note_appliers_write(&mut self, change: &Change) {
        let object = match change {
            Change::Upsert { object, .. } => object,
            Change::Remove { id, .. } => return self.forget(id),
        };
        if let Some(trips) = self.trips.get_mut(object.id()) {
            let live = object.value_with_withheld();
            for trip in trips {
                trip.is_reverted = trip.is_undone_in(&live);
                self.has_reverted |= trip.is_reverted;
            }
        }
    }

    /// Forgets the edits of a planned window that Git may not get. The plan reports those itself.
    pub(super) fn note_verdict(
        &mut self,
        write: WriteId,
        entries: &[Delivery],
        verdict: &DraftPlan,
    ) {
        for id in entries.iter().map(Delivery::object_id) {
            let Some(trips) = self.trips.get_mut(id) else {
                continue;
            };
            let is_written = verdict
                .write
                .as_ref()
                .is_some_and(|it| it.objects.contains(id))
                && !verdict.refused.contains_key(id)
                && !verdict.details.omitted.contains_key(id)
                && !verdict.details.scaled.contains(id);
            if is_written {
                self.committed.entry(write).or_default().push(id.clone());
            }
            trips.retain_mut(|trip| match trip.stage {
                Stage::Accepted(first) if first <= write => {
                    trip.stage = Stage::Committed(write);
                    is_written
                }
                _ => true,
            });
        }
    }

    /// Returns the edited fields that an applier has reverted, and that wait for the apply of their commits.
    pub(super) fn reverted(&self) -> impl Iterator<Item = (ResourceId, FieldPath)> {
        self.trips.iter().flat_map(|(id, trips)| {
            let reverted = trips.iter().filter(|it| it.is_reverted);
            reverted.map(|it| (id.clone(), it.edited.field.clone()))
        })
    }

    pub(super) fn forget(&mut self, id: &ResourceId) {
        self.trips.remove(id);
    }

    /// Returns whether an edit has removed a field, and is not pushed yet.
    pub(super) fn is_removing(&self, id: &ResourceId, field: &FieldPath) -> bool {
        let mut trips = self.trips.get(id).into_iter().flatten();
        trips.any(|it| {
            it.is_removal && it.edited.field == *field && !matches!(it.stage, Stage::Pushed(_))
        })
    }

    /// Notes that a write is in the tip at this position, or needs no commit after all.
    pub(super) fn note_settled(&mut self, write: WriteId, position: Option<u64>) {
        for id in self.committed.remove(&write).unwrap_or_default() {
            let Some(position) = position else {
                self.forget(&id);
                continue;
            };
            for trip in self.trips.get_mut(&id).into_iter().flatten() {
                if trip.stage == Stage::Committed(write) {
                    trip.stage = Stage::Pushed(position);
                }
            }
        }
    }

    /// Takes the position of the commit that the appliers rest at. Returns the entries for the edits that are not back,
    /// each with whether Git has lost it too.
    pub(super) fn note_applied(
        &mut self,
        now: Now,
        applied: Option<u64>,
    ) -> Vec<(Unwritten, bool)> {
        let mut found = Vec::new();
        self.trips.retain(|id, trips| {
            let ended = trips.extract_if(.., |trip| {
                let is_applied = matches!(trip.stage, Stage::Pushed(at) if Some(at) <= applied);
                trip.applied_since =
                    is_applied.then(|| trip.applied_since.unwrap_or(now.monotonic));
                trip.applied_since
                    .is_some_and(|since| since + GRACE <= now.monotonic)
            });
            let reverted: Vec<_> = ended.filter(|it| it.is_reverted).collect();
            if let Some(last) = reverted.last() {
                let fields = reverted.iter().map(|it| it.shown.to_string());
                found.push((
                    entries::not_applied(now, id, fields, &last.author),
                    reverted.iter().all(|it| it.is_overwritten),
                ));
            }
            !trips.is_empty()
        });
        self.has_reverted = self.trips.values().flatten().any(|it| it.is_reverted);
        found
    }
}

impl Trip {
    /// Without its private key a document is written whole, so an edit of other fields commits a revert of this one.
    fn note_other_edit(&mut self, live: &Value, write: WriteId) {
        let value = self.edited.field.get(live);
        if self
            .sensitive
            .as_ref()
            .is_some_and(|it| it.value.as_ref() != value)
        {
            self.edited.value = value.cloned();
            (self.is_reverted, self.is_overwritten, self.stage) =
                (true, true, Stage::Accepted(write));
        }
    }

    /// Any third value counts as applied, since a text may have been merged.
    fn is_undone_in(&self, live: &Value) -> bool {
        match self.edited.field.get(live) {
            Some(value) => self.is_removal || self.edited.value.as_ref() == Some(value),
            None => !self.is_removal,
        }
    }
}
