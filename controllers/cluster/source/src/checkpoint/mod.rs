//! The checkpoints of all watches of the process.
//!
//! A watch that starts reads the history since its collection's checkpoint, whether an earlier watch of this process
//! left that or another process did. The caller stores them: it calls [`Checkpoints::restore`] before the first target
//! is declared, and [`Checkpoints::advance`] every few seconds. [`record`] has the rules for one checkpoint.

mod record;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use model::{Collection, Gap, Millis, TargetKey, TypeId, Uid};
use policy::overlap::overlaps;
use tokio::sync::{Notify, watch};

use crate::sink::Sink;
use crate::watch::cursor::Cursor;
pub(crate) use record::Checkpoint;
#[cfg(test)]
pub(crate) use record::Position;
pub use record::TargetCheckpoints;
use record::{collection_of, key_of, type_of};

/// The checkpoints, by the UID of their GitTarget. Cheap to clone.
#[derive(Clone, Default)]
pub struct Checkpoints(Arc<Inner>);

#[derive(Default)]
struct Inner {
    targets: Mutex<BTreeMap<Uid, Target>>,
    due: Notify,
}

#[derive(Default)]
struct Target {
    stored: TargetCheckpoints,
    /// Whether `stored` has changed since the caller last asked.
    is_changed: bool,
    /// The last watch of each collection, also after it has ended: its deletions may still be published.
    watches: BTreeMap<Collection, TrackedWatch>,
    /// The checkpoints of collections that a rule change replaced with an overlapping one, by that successor.
    inherited: BTreeMap<Collection, Vec<ResumePoint>>,
    /// Set until its collections are known, if an earlier process watched it and left no readable checkpoint.
    lost_since: Option<Millis>,
}

/// A watch whose checkpoint is kept.
pub(crate) struct TrackedWatch {
    pub(crate) target: TargetKey,
    pub(crate) sink: Arc<dyn Sink>,
    pub(crate) cursor: watch::Receiver<Cursor>,
}

/// A checkpoint from which a new watch reads deletions.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ResumePoint {
    /// The checkpoint's collection. Deletions outside it were never meant to be mirrored.
    pub(crate) collection: Collection,
    pub(crate) checkpoint: Checkpoint,
}

impl ResumePoint {
    /// Returns whether the history from here has every edit of a collection that is still to be written.
    pub(crate) fn continues(&self, collection: &Collection) -> bool {
        self.collection == *collection
            && self.checkpoint.published.is_some()
            && !self.checkpoint.needs_snapshot
    }
}

impl Checkpoints {
    /// Adds stored checkpoints.
    pub fn restore(&self, stored: BTreeMap<Uid, TargetCheckpoints>) {
        let mut targets = self.targets();
        for (uid, stored) in stored {
            // Their digests must leave the store before this process changes a folder.
            let is_changed = stored.collections.values().any(|it| it.objects.is_some());
            targets.insert(
                uid,
                Target {
                    stored,
                    is_changed,
                    ..Target::default()
                },
            );
        }
    }

    /// Notes that an earlier process watched a target. If no checkpoint of it was restored, its first snapshots have a
    /// gap that begins at `since`.
    pub fn note_watched(&self, uid: Uid, since: Millis) {
        self.targets().entry(uid).or_insert_with(|| Target {
            lost_since: Some(since),
            ..Target::default()
        });
    }

    /// Advances every checkpoint as far as its watch and its branch allow. Returns the targets that changed.
    pub fn advance(&self) -> BTreeSet<Uid> {
        let mut changed = BTreeSet::new();
        for (uid, target) in self.targets().iter_mut() {
            target.advance();
            if std::mem::take(&mut target.is_changed) {
                changed.insert(uid.clone());
            }
        }
        changed
    }

    /// Returns the checkpoints of some targets for storing. `is_last` promises that this process changes no folder any
    /// more, which spares the next one the history of unchanged collections.
    pub fn export(
        &self,
        is_wanted: impl Fn(&Uid) -> bool,
        is_last: bool,
    ) -> BTreeMap<Uid, TargetCheckpoints> {
        let targets = self.targets();
        let wanted = targets.iter().filter(|(uid, target)| {
            is_wanted(uid) && !(target.stored.collections.is_empty() && target.inherited.is_empty())
        });
        let exported = wanted.map(|(uid, target)| {
            let mut stored = target.stored.clone();
            for checkpoint in stored.collections.values_mut() {
                checkpoint.objects = checkpoint.objects.filter(|_| is_last);
            }
            // An inherited checkpoint is not valid under its successor's selector, so the next process gets a gap.
            for (successor, points) in &target.inherited {
                if let Some(at) = points.iter().map(|it| it.checkpoint.at).min() {
                    let entry = stored.collections.entry(key_of(successor));
                    entry.or_insert_with(|| Checkpoint::lost_since(at));
                }
            }
            (uid.clone(), stored)
        });
        exported.collect()
    }

    /// Removes the checkpoints of targets that no longer exist, and returns those targets.
    pub fn retain(&self, exists: impl Fn(&Uid) -> bool) -> Vec<Uid> {
        let mut targets = self.targets();
        let removed = targets.extract_if(.., |uid, _| !exists(uid));
        removed.map(|(uid, _)| uid).collect()
    }

    /// Waits until a watch has started or changed its state, so that its checkpoint should be stored soon.
    pub async fn due(&self) {
        self.0.due.notified().await;
    }

    pub(crate) fn mark_due(&self) {
        self.0.due.notify_one();
    }

    /// Drops the checkpoints of collections that a target's rules no longer select. A type that is not served keeps
    /// them, because discovery may be incomplete.
    pub(crate) fn plan<T>(
        &self,
        uid: &Uid,
        planned: &BTreeMap<Collection, T>,
        is_served: impl Fn(&TypeId) -> bool,
    ) {
        let mut targets = self.targets();
        let Some(target) = targets.get_mut(uid) else {
            return;
        };
        target.advance();
        let stored = &mut target.stored.collections;
        let is_dropped = |collection: &Collection| {
            !planned.contains_key(collection) && is_served(&collection.type_id)
        };
        target
            .inherited
            .retain(|successor, _| !is_dropped(successor));
        target
            .watches
            .retain(|collection, _| !is_dropped(collection));
        let keys: BTreeSet<_> = planned.keys().map(key_of).collect();
        let dropped =
            stored.extract_if(.., |key, _| !keys.contains(key) && is_served(&type_of(key)));
        for (key, mut checkpoint) in dropped {
            target.is_changed = true;
            checkpoint.objects = None;
            for successor in planned.keys() {
                if let Some(collection) =
                    collection_of(&key, successor).filter(|it| overlaps(it, successor))
                {
                    let points = target.inherited.entry(successor.clone()).or_default();
                    points.push(ResumePoint {
                        collection,
                        checkpoint: checkpoint.clone(),
                    });
                }
            }
        }
        if let Some(at) = target.lost_since.take_if(|_| !keys.is_empty()) {
            stored.extend(
                keys.into_iter()
                    .map(|key| (key, Checkpoint::lost_since(at))),
            );
        }
    }

    /// Tracks a new watch, and returns where it has to look for deletions.
    pub(crate) fn start(
        &self,
        uid: &Uid,
        cluster: &str,
        collection: &Collection,
        watch: TrackedWatch,
    ) -> Vec<ResumePoint> {
        let mut targets = self.targets();
        let target = targets.entry(uid.clone()).or_default();
        if target.stored.cluster != cluster {
            target.advance();
            target.watches.clear();
            for point in target.inherited.values_mut().flatten() {
                point.checkpoint.discard();
            }
            target
                .stored
                .collections
                .values_mut()
                .for_each(Checkpoint::discard);
            cluster.clone_into(&mut target.stored.cluster);
            target.is_changed = true;
        }
        let (key, sink) = (watch.target.clone(), Arc::clone(&watch.sink));
        if let Some(predecessor) = target.watches.insert(collection.clone(), watch) {
            target.is_changed |= predecessor.advance(collection, &mut target.stored);
        }
        let points = match target.stored.collections.get_mut(&key_of(collection)) {
            Some(stored) => vec![ResumePoint {
                collection: collection.clone(),
                checkpoint: Checkpoint {
                    objects: stored.objects.take(),
                    ..stored.clone()
                },
            }],
            None => target
                .inherited
                .get(collection)
                .cloned()
                .unwrap_or_default(),
        };
        for ResumePoint { checkpoint, .. } in &points {
            if let Some(known) = &checkpoint.commit {
                sink.resume(
                    &key,
                    collection,
                    checkpoint.matched.as_ref().unwrap_or(known),
                    known,
                );
            }
        }
        points
    }

    fn targets(&self) -> MutexGuard<'_, BTreeMap<Uid, Target>> {
        self.0
            .targets
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }
}

impl Target {
    fn advance(&mut self) {
        for (collection, watch) in &self.watches {
            self.is_changed |= watch.advance(collection, &mut self.stored);
        }
        let stored = &self.stored.collections;
        self.inherited
            .retain(|successor, _| !stored.contains_key(&key_of(successor)));
    }
}

impl TrackedWatch {
    /// Returns whether the watch's checkpoint changed.
    fn advance(&self, collection: &Collection, stored: &mut TargetCheckpoints) -> bool {
        let cursor = self.cursor.borrow().clone();
        let mut published = self.sink.published(&self.target, collection);
        let has_ended = self.cursor.has_changed().is_err();
        let key = key_of(collection);
        let before = stored.collections.get(&key);
        // The deletions of a collection that this one has replaced cannot be read again under this selector. If they
        // are lost before they are pushed, the next watch reports their documents.
        if let Some(published) = &mut published
            && published
                .others_with_deletions
                .iter()
                .any(|other| overlaps(other, collection))
        {
            let now = Gap::new(cursor.at, cursor.at);
            published.gap = published.gap.or(before.and_then(|it| it.gap)).or(Some(now));
        }
        let next = Checkpoint::advanced(before, &cursor, has_ended, published);
        let Some(next) = next.filter(|next| before != Some(next)) else {
            return false;
        };
        stored.collections.insert(key, next);
        true
    }
}
