//! Collects initial events into a snapshot.
//!
//! An object may appear more than once, and concurrent changes are mixed in; the last event for each object wins.
//! Removals seen during the replay are kept and delivered after the snapshot.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use model::{DesiredObject, LeftOut, ResourceId, Uid};

use super::classify::Classified;
use super::memory::{Known, KnownObjects};

/// The initial events so far.
#[derive(Debug, Default)]
pub(super) struct Replay {
    objects: BTreeMap<ResourceId, Replayed>,
    /// Removals of objects that were there when the replay began.
    removals: BTreeMap<ResourceId, SeenRemoval>,
    nameless: u64,
    received: usize,
}

#[derive(Debug)]
enum Replayed {
    Wanted(Arc<DesiredObject>),
    Terminating { uid: Option<Uid> },
    LeftOut(LeftOut),
}

/// A removal that was seen among initial events.
#[derive(Debug)]
pub(super) struct SeenRemoval {
    pub(super) id: ResourceId,
    pub(super) resource_version: String,
    /// The state to record once it is accepted.
    pub(super) known: Option<Known>,
}

/// The result of a complete replay.
#[derive(Debug, Default)]
pub(crate) struct ObjectSet {
    /// The objects that are mirrored, sorted by identity.
    pub(crate) objects: Vec<Arc<DesiredObject>>,
    /// Objects that are left out and whose documents stay.
    pub(crate) protected: Vec<ResourceId>,
    /// How many were left out on purpose, by reason.
    pub(crate) left_out: BTreeMap<String, u64>,
}

impl Replay {
    /// Records an `ADDED` or `MODIFIED` event.
    pub(super) fn record(&mut self, classified: Classified) {
        self.received += 1;
        match classified {
            Classified::Wanted(object) => {
                let id = object.id().clone();
                self.removals.remove(&id);
                self.objects.insert(id, Replayed::Wanted(object));
            }
            Classified::Terminating {
                id,
                uid,
                resource_version,
                ..
            } => {
                let before = self
                    .objects
                    .insert(id.clone(), Replayed::Terminating { uid: uid.clone() });
                if matches!(before, Some(Replayed::Wanted(_))) {
                    let known = Some(Known::Terminating { uid });
                    self.note_removal(id, resource_version, known);
                }
            }
            Classified::LeftOut {
                id: Some(id),
                reason,
                ..
            } => {
                self.removals.remove(&id);
                self.objects.insert(id, Replayed::LeftOut(reason));
            }
            Classified::LeftOut { id: None, .. } => self.nameless += 1,
        }
    }

    /// Records a `DELETED` event.
    pub(super) fn record_deleted(&mut self, classified: Classified) {
        let (id, resource_version) = match classified {
            Classified::Wanted(object) => {
                let resource_version = object.resource_version().to_owned();
                (object.id().clone(), resource_version)
            }
            Classified::Terminating {
                id,
                resource_version,
                ..
            }
            | Classified::LeftOut {
                id: Some(id),
                resource_version,
                ..
            } => (id, resource_version),
            Classified::LeftOut { id: None, .. } => return,
        };
        match self.objects.remove(&id) {
            Some(Replayed::Wanted(_) | Replayed::Terminating { .. }) => {
                self.note_removal(id, resource_version, None);
            }
            Some(Replayed::LeftOut(_)) | None => {}
        }
    }

    fn note_removal(&mut self, id: ResourceId, resource_version: String, known: Option<Known>) {
        let removal = SeenRemoval {
            id: id.clone(),
            resource_version,
            known,
        };
        self.removals.insert(id, removal);
    }

    /// Returns how many objects have arrived.
    pub(super) fn received(&self) -> usize {
        self.received
    }

    /// Returns the objects that a controller owns.
    pub(super) fn controller_owned(&self) -> BTreeSet<ResourceId> {
        let controller_owned = self.objects.iter().filter(|(_, replayed)| {
            matches!(replayed, Replayed::LeftOut(LeftOut::ControllerOwned { .. }))
        });
        controller_owned.map(|(id, _)| id.clone()).collect()
    }

    /// Returns the objects that cannot be read, each with its problem.
    pub(super) fn malformed(&self) -> BTreeMap<ResourceId, String> {
        let malformed = self
            .objects
            .iter()
            .filter_map(|(id, replayed)| match replayed {
                Replayed::LeftOut(LeftOut::Malformed { problem }) => {
                    Some((id.clone(), problem.clone()))
                }
                _ => None,
            });
        malformed.collect()
    }

    /// Builds the snapshot. Entries of `before` are kept for objects that still wait for finalizers, and for left-out
    /// objects whose documents are protected.
    pub(super) fn finish(
        self,
        before: &KnownObjects,
    ) -> (ObjectSet, KnownObjects, Vec<SeenRemoval>) {
        let mut set = ObjectSet::default();
        let mut known = Vec::new();
        if self.nameless > 0 {
            set.left_out.insert("malformed".to_owned(), self.nameless);
        }
        for (id, replayed) in self.objects {
            match replayed {
                Replayed::Wanted(object) => {
                    known.push((id, Known::present(&object)));
                    set.objects.push(object);
                }
                Replayed::Terminating { uid } if before.is_terminating(&id, uid.as_ref()) => {
                    known.push((id, Known::Terminating { uid }));
                }
                Replayed::Terminating { .. } => {}
                Replayed::LeftOut(reason) => {
                    let name = reason_name(&reason).to_owned();
                    *set.left_out.entry(name).or_default() += 1;
                    if reason.protects_document() {
                        // Its document stays as it is, so what was known of it stays true.
                        known.extend(before.get(&id).map(|known| (id.clone(), known.clone())));
                        set.protected.push(id);
                    }
                }
            }
        }
        let removals = self.removals.into_values().collect();
        (set, known.into_iter().collect(), removals)
    }
}

/// The key under which a stream's status counts left-out objects.
fn reason_name(reason: &LeftOut) -> &'static str {
    match reason {
        LeftOut::ClusterGenerated { .. } => "cluster_generated",
        LeftOut::ControllerOwned { .. } => "controller_owned",
        LeftOut::Excluded => "excluded",
        LeftOut::Terminating => "terminating",
        LeftOut::Malformed { .. } => "malformed",
    }
}
