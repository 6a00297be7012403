//! The states of a target's live objects. They share their memory with the watches.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use model::{
    ApplierOwner, Collection, Delivery, DesiredObject, ObjectState, RefusalCode, ResourceId,
    Snapshot,
};
use planning::status::{Note, Subject};
use status_store::{CollectionProgress, UnwrittenKind};

use crate::message::TargetConfig;
use crate::state::{BranchState, TargetState};

#[derive(Debug, Clone, Default)]
pub(super) struct LiveObjects(BTreeMap<Collection, Listed>);

#[derive(Debug, Clone, Default)]
struct Listed {
    kind: String,
    objects: BTreeMap<ResourceId, Live>,
    /// The objects that exist and are not captured.
    left_out: BTreeSet<ResourceId>,
}

#[derive(Debug, Clone)]
struct Live {
    object: Arc<DesiredObject>,
    had_document: Option<bool>,
    is_newer_than_git: bool,
    /// While it has notes: its state after the last unwritten edit, or else when the notes were first compared.
    noted: Option<Arc<DesiredObject>>,
    /// Its state at the last comparison, if that has left a note about all of it.
    noted_whole: Option<Arc<DesiredObject>>,
}

impl super::Comparisons {
    /// Takes the state that an unwritten edit has left.
    pub(in crate::state) fn note_edit(&mut self, edit: &model::Edit) {
        for live in self.live.each_mut(edit.id()) {
            live.noted = Some(Arc::clone(edit.object()));
        }
    }
}

impl LiveObjects {
    /// Returns the collections that may have an object. Those with different selectors overlap.
    fn holding<'a>(
        &'a self,
        id: &'a ResourceId,
    ) -> impl Iterator<Item = (&'a Collection, &'a Listed)> {
        self.0.iter().filter(|(collection, _)| collection.holds(id))
    }

    fn get(&self, id: &ResourceId) -> Option<&Live> {
        let mut collections = self.0.iter().filter(|(collection, _)| collection.holds(id));
        collections.find_map(|(_, listed)| listed.objects.get(id))
    }

    fn each_mut<'a>(&'a mut self, id: &'a ResourceId) -> impl Iterator<Item = &'a mut Live> {
        let collections = self.0.iter_mut().filter(|(it, _)| it.holds(id));
        collections.filter_map(|(_, listed)| listed.objects.get_mut(id))
    }

    pub(super) fn ids(&self) -> impl Iterator<Item = &ResourceId> {
        self.0.values().flat_map(|listed| listed.objects.keys())
    }

    pub(super) fn object(&self, id: &ResourceId) -> Option<&Arc<DesiredObject>> {
        self.get(id).map(|live| &live.object)
    }

    /// Returns `false` only for an object that names another Kustomization or Application.
    pub(super) fn may_belong_to(&self, id: &ResourceId, owner: Option<&ApplierOwner>) -> bool {
        let mark = self.object(id).and_then(|object| object.applier());
        let mark = mark.filter(|mark| mark.kind().is_some());
        mark.zip(owner).is_none_or(|(mark, owner)| mark == owner)
    }

    pub(super) fn note_compared(&mut self, id: &ResourceId, notes: &[Note]) {
        let has_whole = notes.iter().any(|note| note.fields.is_empty());
        for live in self.each_mut(id) {
            let noted = live
                .noted
                .take()
                .unwrap_or_else(|| Arc::clone(&live.object));
            live.noted = (!notes.is_empty()).then_some(noted);
            live.noted_whole = has_whole.then(|| Arc::clone(&live.object));
        }
    }

    pub(super) fn note_document(&mut self, id: &ResourceId, has_document: bool) {
        for live in self.each_mut(id) {
            live.had_document = Some(has_document);
        }
    }
}

impl Live {
    fn is_applied_since_note(&self) -> bool {
        (self.noted.as_ref()).is_some_and(|noted| noted.applied_at() != self.object.applied_at())
    }

    fn is_changed_since_note(&self) -> bool {
        (self.noted_whole.as_ref()).is_some_and(|noted| noted.digest() != self.object.digest())
    }
}

impl Listed {
    fn set(&mut self, object: &Arc<DesiredObject>, before: Option<Live>) {
        let live = Live {
            object: Arc::clone(object),
            had_document: before.as_ref().and_then(|before| before.had_document),
            noted: before.as_ref().and_then(|before| before.noted.clone()),
            noted_whole: before
                .as_ref()
                .and_then(|before| before.noted_whole.clone()),
            is_newer_than_git: before.is_some_and(|before| {
                before.is_newer_than_git || before.object.digest() != object.digest()
            }),
        };
        self.objects.insert(object.id().clone(), live);
    }
}

impl BranchState {
    pub(in crate::state) fn take_state(&mut self, state: ObjectState) {
        let Some(target) = self.targets.get_mut(&state.target) else {
            return;
        };
        let comparisons = &mut target.comparisons;
        comparisons.awaiting_state.remove(&state.id);
        let Some(listed) = comparisons.live.0.get_mut(&state.collection) else {
            return;
        };

        let before = listed.objects.remove(&state.id);
        listed.left_out.remove(&state.id);
        let digests = [before.as_ref().map(|it| &it.object), state.object.as_ref()]
            .map(|it| it.map(|object| object.digest()));
        let has_only_new_owners = digests[0].is_some() && digests[0] == digests[1];
        if let Some(object) = &state.object {
            listed.set(object, before);
        }

        // Flux takes over kubectl's fields before it reverts them. In between, a substituted value would seem to agree.
        if has_only_new_owners && !target.notes_of(&state.id).is_empty() {
            target.compare_after_apply(self.step_time.monotonic, [state.id]);
        } else if !self.changes.is_unplanned(&state.target, &state.id) {
            target.compare(&state.id);
        }
    }
}

impl TargetState {
    pub(in crate::state) fn live_object(&self, id: &ResourceId) -> Option<&Arc<DesiredObject>> {
        self.comparisons.live.object(id)
    }

    /// The same, unless the state after its last change is still to come.
    pub(in crate::state) fn settled_state(&self, id: &ResourceId) -> Option<&Arc<DesiredObject>> {
        self.live_object(id)
            .filter(|_| !self.comparisons.awaiting_state.contains(id))
    }

    pub(in crate::state) fn live_objects(&self) -> impl Iterator<Item = &Arc<DesiredObject>> {
        let collections = self.comparisons.live.0.values();
        collections.flat_map(|listed| listed.objects.values().map(|live| &live.object))
    }

    /// Takes a change from a watch. The object is not compared until the state after it has arrived.
    pub(in crate::state) fn expect_state(&mut self, delivery: &Delivery) {
        if self.is_compared() {
            self.comparisons
                .awaiting_state
                .insert(delivery.object_id().clone());
        }
    }

    /// Takes the objects of an arriving snapshot. They are compared once it is planned.
    pub(in crate::state) fn take_states(&mut self, snapshot: &Snapshot) {
        if !self.is_compared() {
            return;
        }
        let comparisons = &mut self.comparisons;
        comparisons
            .awaiting_state
            .retain(|id| !snapshot.collection.holds(id));

        let listed = comparisons
            .live
            .0
            .entry(snapshot.collection.clone())
            .or_default();
        listed.kind.clone_from(&snapshot.served.kind);
        let mut before = std::mem::take(&mut listed.objects);
        for object in &snapshot.objects {
            listed.set(object, before.remove(object.id()));
        }
        listed.left_out = snapshot.protected.iter().cloned().collect();
    }

    /// Compares the objects and the documents of a snapshot that has been planned.
    pub(in crate::state) fn compare_collection(
        &mut self,
        collection: &Collection,
        absent: &[ResourceId],
    ) {
        let comparisons = &mut self.comparisons;
        let live = comparisons.live.0.get(collection).into_iter();
        let known = (self.record.objects())
            .chain(comparisons.unknown.keys())
            .chain(&comparisons.blocking_base)
            .filter(|id| collection.holds(id));
        let objects = live.flat_map(|listed| listed.objects.keys());
        let objects = Vec::from_iter(objects.chain(known).chain(absent).cloned());
        comparisons.outdate(objects);
    }

    pub(in crate::state) fn compare_changed_by_others(&mut self, objects: &BTreeSet<ResourceId>) {
        let comparisons = &mut self.comparisons;
        for id in objects {
            for live in comparisons.live.each_mut(id) {
                live.is_newer_than_git = false;
            }
            if comparisons.live.holding(id).next().is_some() {
                comparisons.outdate([id.clone()]);
            }
        }

        // Any file may have the values of a chart. Its output is not compared with the base, which need not wait.
        comparisons
            .queued
            .extend(comparisons.outputs.ids().cloned());
    }

    /// Compares whatever is not known to agree, as after a move of the base of a pull request.
    pub(in crate::state) fn compare_differing(&mut self) {
        if self.is_compared() {
            let comparisons = &mut self.comparisons;
            let objects = self.record.objects().chain(comparisons.unknown.keys());
            comparisons.queued.extend(objects.cloned());
        }
    }

    /// Takes settings that are about to replace the current ones. A changed applier concerns only its own objects.
    pub(in crate::state) fn compare_with_settings(&mut self, config: &TargetConfig) {
        let (Some(before), Some(now)) = (&self.config.coordination, &config.coordination) else {
            self.comparisons = super::Comparisons::default();
            self.record
                .resolve_all(|entry| entry.kind == UnwrittenKind::Difference);
            return;
        };
        let [old, new] = [before, now].map(|it| &it.sharing.builds);
        let is_changed = |owner: &ApplierOwner| {
            let [old, new] = [old, new].map(|all| all.iter().filter(|it| it.owner == *owner));
            !old.eq(new)
        };
        let mut changed = BTreeMap::new();
        let concerns_all = self.config.capture != config.capture
            || self.config.folder != config.folder
            || self.config.encryption != config.encryption
            || before.sharing.has_no_applier != now.sharing.has_no_applier;

        let comparisons = &mut self.comparisons;
        let all = comparisons.live.0.values_mut();
        for (id, live) in all.flat_map(|listed| &mut listed.objects) {
            // A document that the target does not read any more has not been removed.
            live.had_document = live.had_document.map(|had| had && old == new);
            let has_other_build = live.object.applier().is_some_and(|owner| {
                *changed
                    .entry(owner.clone())
                    .or_insert_with(|| is_changed(owner))
            });
            if concerns_all || has_other_build {
                comparisons.queued.insert(id.clone());
            }
        }
        self.compare_differing();
    }

    pub(in crate::state) fn forget_states(&mut self, collection: &Collection) {
        let comparisons = &mut self.comparisons;
        comparisons.live.0.remove(collection);
        let is_watched = |id: &ResourceId| comparisons.live.holding(id).next().is_some();
        let is_kept = |id: &ResourceId| !collection.holds(id) || is_watched(id);
        comparisons.blocking_base.retain(is_kept);
        comparisons.awaiting_state.retain(is_kept);
        comparisons.unknown.retain(|id, _| is_kept(id));
    }

    /// Returns whether a snapshot is about to write an object. It is compared afterwards.
    pub(super) fn awaits_snapshot(&self, id: &ResourceId) -> bool {
        self.comparisons.live.holding(id).any(|(collection, _)| {
            let progress = self.collections.get(collection);
            progress.is_none_or(|progress| *progress == CollectionProgress::Queued)
                || self.snapshots.will_write(collection, id)
        })
    }

    /// Returns `None` for an object that no watch captures, or that has an entry of another part of the branch writer.
    pub(super) fn subject(&self, id: &ResourceId) -> Option<Subject> {
        let all = &self.comparisons.live;
        let (collection, listed) = all.holding(id).next()?;
        let is_left_out = all
            .holding(id)
            .any(|(_, listed)| listed.left_out.contains(id));
        let is_held = self.record.has(id, |entry| {
            entry.kind == UnwrittenKind::State || entry.refusal.code == RefusalCode::PushRefused
        });
        if is_left_out || is_held {
            return None;
        }

        let live = all.get(id);
        Some(Subject {
            id: id.clone(),
            live: live.map(|live| Arc::clone(&live.object)),
            kind: listed.kind.clone(),
            selector: collection.selector.clone(),
            notes: self.notes_of(id),
            is_applied_since_note: live.is_some_and(Live::is_applied_since_note),
            is_changed_since_note: live.is_some_and(Live::is_changed_since_note),
            count_edit: None,
            leftovers: Vec::new(),
            had_document: live.and_then(|live| live.had_document),
            is_newer_than_git: live.is_some_and(|live| live.is_newer_than_git),
            written: Vec::new(),
        })
    }
}
