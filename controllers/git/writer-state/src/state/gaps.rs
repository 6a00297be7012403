//! The documents that a gap in the watch history left without an object.
//!
//! Their objects may have been deleted unobserved, or may never have existed, so they are kept and reported. A report
//! lasts until the object is back, the document is gone, or a user acknowledges it.

use std::collections::{BTreeMap, BTreeSet};

use manifests::PruneMode;
use model::{Collection, Gap, ResourceId, Snapshot, TargetKey};
use status_store::Unobserved;

use super::{BranchState, Draft, DraftKind};
use crate::effect::{Effect, Occurrence};
use crate::message::{BranchMessage, Event};

/// How many documents a report names.
const NAMED_DOCUMENTS: usize = 20;

#[derive(Debug, Clone, Default)]
pub(super) struct Gaps(BTreeMap<TargetKey, BTreeMap<Collection, CollectionGaps>>);

#[derive(Debug, Clone, Default)]
struct CollectionGaps {
    /// The gap of a snapshot that was not planned yet, or whose folder was refused.
    unevaluated: Option<Gap>,
    /// The gap that left `documents`.
    reported: Option<Gap>,
    documents: BTreeSet<ResourceId>,
}

impl Gaps {
    /// Records the gap of an arriving snapshot, which may wait long before it is planned.
    pub(super) fn note(&mut self, event: &Event) {
        if let Event::Received {
            message: BranchMessage::Snapshot(snapshot),
            ..
        } = event
            && let Some(gap) = snapshot.gap
        {
            let known = self.entry(&snapshot.target, &snapshot.collection);
            known.unevaluated = Gap::covering(known.unevaluated.into_iter().chain([gap]));
        }
    }

    /// Adds the gap of earlier snapshots that could not be planned.
    pub(super) fn carry_over(&self, snapshot: &mut Snapshot) {
        let known = self
            .of(&snapshot.target)
            .find(|(collection, _)| **collection == snapshot.collection);
        let earlier = known.and_then(|(_, known)| known.unevaluated);
        snapshot.gap = Gap::covering(earlier.into_iter().chain(snapshot.gap));
    }

    /// Forgets the gaps of a collection that is not mirrored.
    pub(super) fn forget(&mut self, target: &TargetKey, collection: &Collection) {
        self.update(target, |of, known| {
            if of == collection {
                *known = CollectionGaps::default();
            }
        });
    }

    /// Forgets the gaps of a target that leaves. Its checkpoints bring them back when it returns.
    pub(super) fn forget_target(&mut self, target: &TargetKey) {
        self.0.remove(target);
    }

    pub(super) fn acknowledge(&mut self, target: &TargetKey) {
        self.update(target, |_, known| known.documents.clear());
    }

    /// Stops reporting documents that are gone or have an object again.
    pub(super) fn resolve<'a>(
        &mut self,
        target: &TargetKey,
        objects: impl Iterator<Item = &'a ResourceId> + Clone,
    ) {
        self.update(target, |_, known| {
            for id in objects.clone() {
                known.documents.remove(id);
            }
        });
    }

    /// Returns the objects of all reported documents, by target.
    pub(super) fn documents(&self) -> BTreeMap<TargetKey, Vec<ResourceId>> {
        let objects = |target| {
            self.of(target)
                .flat_map(|(_, known)| known.documents.iter().cloned())
                .collect()
        };
        self.0
            .keys()
            .map(|target| (target.clone(), objects(target)))
            .collect()
    }

    /// Returns the gaps that the next process has to evaluate again.
    pub(super) fn open(&self, target: &TargetKey) -> BTreeMap<Collection, Gap> {
        let open = self.of(target).filter_map(|(collection, known)| {
            let gap = Gap::covering(known.unevaluated.into_iter().chain(known.reported))?;
            Some((collection.clone(), gap))
        });
        open.collect()
    }

    pub(super) fn report(&self, target: &TargetKey) -> Option<Unobserved> {
        let all = || self.of(target).map(|(_, known)| known);
        let documents = all().flat_map(|known| &known.documents);
        Some(Unobserved {
            gap: Gap::covering(all().filter_map(|known| known.reported))?,
            count: all().map(|known| known.documents.len()).sum(),
            objects: documents.take(NAMED_DOCUMENTS).cloned().collect(),
        })
    }

    fn of<'a>(
        &'a self,
        target: &TargetKey,
    ) -> impl Iterator<Item = (&'a Collection, &'a CollectionGaps)> + use<'a> {
        self.0.get(target).into_iter().flatten()
    }

    fn entry(&mut self, target: &TargetKey, collection: &Collection) -> &mut CollectionGaps {
        let collections = self.0.entry(target.clone()).or_default();
        collections.entry(collection.clone()).or_default()
    }

    fn update(
        &mut self,
        target: &TargetKey,
        mut change: impl FnMut(&Collection, &mut CollectionGaps),
    ) {
        let Some(collections) = self.0.get_mut(target) else {
            return;
        };
        collections.retain(|collection, known| {
            change(collection, known);
            known.reported = known.reported.filter(|_| !known.documents.is_empty());
            known.reported.or(known.unevaluated).is_some()
        });
        if collections.is_empty() {
            self.0.remove(target);
        }
    }
}

impl BranchState {
    /// Updates the reports with the documents that a planned draft retained. Called before the target records those.
    pub(super) fn evaluate_gaps(
        &mut self,
        draft: &Draft,
        retained: &BTreeSet<ResourceId>,
        effects: &mut Vec<Effect>,
    ) {
        let key = draft.target_key();
        let snapshot = match &draft.kind {
            DraftKind::Resync(snapshot) => snapshot,
            DraftKind::Window { entries, .. } => {
                let objects = entries.iter().map(|entry| entry.object_id());
                return self
                    .gaps
                    .resolve(key, objects.filter(|id| !retained.contains(id)));
            }
        };
        let Some(target) = self.targets.get(key) else {
            return;
        };
        // In the other modes, an observed deletion would have made no difference.
        let gap = snapshot
            .gap
            .filter(|_| target.config.prune == PruneMode::OnEvent);
        let before = target.retained.get(&snapshot.collection);
        let is_new = |id: &&ResourceId| before.is_none_or(|before| !before.contains(id));
        let found = gap.map(|gap| (gap, Vec::from_iter(retained.iter().filter(is_new).cloned())));
        if let Some((gap, found)) = found.filter(|(_, found)| !found.is_empty()) {
            let known = self.gaps.entry(key, &snapshot.collection);
            known.reported = Gap::covering(known.reported.into_iter().chain([gap]));
            known.documents.extend(found.iter().cloned());
            let documents = Unobserved {
                gap,
                count: found.len(),
                objects: found.into_iter().take(NAMED_DOCUMENTS).collect(),
            };
            let target = key.clone();
            effects.push(Effect::Announce(Box::new(Occurrence::Unobserved {
                target,
                documents,
            })));
        }
        self.gaps.update(key, |collection, known| {
            if *collection == snapshot.collection {
                known.documents.retain(|id| retained.contains(id));
                known
                    .unevaluated
                    .take_if(|gap| snapshot.gap.is_some_and(|evaluated| evaluated.to >= gap.to));
            }
        });
    }
}
