//! The last commit that each collection is known to have matched. Checkpoints carry it to the next process.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, PoisonError};

use model::{Collection, CommitId, ResourceId, TargetKey};

/// What the Git job and the watches of a branch exchange about that. The lock is never held during I/O.
#[derive(Default)]
pub struct Baselines(Mutex<Targets>);

type Targets = BTreeMap<TargetKey, BTreeMap<Collection, Baseline>>;

#[derive(Default)]
struct Baseline {
    /// Absent while the collection matches the base commit.
    matched: Option<CommitId>,
    /// The last commit that the previous process knew, until a snapshot is planned.
    resumed: Option<CommitId>,
    /// The objects that others have changed, and that were not planned since.
    unseen: BTreeSet<ResourceId>,
}

impl Baselines {
    /// Takes the commits of a checkpoint, unless this branch writer knows the collection already.
    pub fn resume(
        &self,
        target: &TargetKey,
        collection: &Collection,
        matched: &CommitId,
        known: &CommitId,
    ) {
        let mut targets = self.targets();
        let collections = targets.entry(target.clone()).or_default();
        collections
            .entry(collection.clone())
            .or_insert_with(|| Baseline {
                matched: Some(matched.clone()),
                resumed: Some(known.clone()),
                unseen: BTreeSet::new(),
            });
    }

    /// Returns the commit that a collection last matched, if the cluster may lack later ones.
    pub fn matched(&self, target: &TargetKey, collection: &Collection) -> Option<CommitId> {
        self.targets().get(target)?.get(collection)?.matched.clone()
    }

    /// Returns what [`resume`](Self::resume) took, until a snapshot is planned.
    pub(super) fn resumed(
        &self,
        target: &TargetKey,
        collection: &Collection,
    ) -> Option<(CommitId, CommitId)> {
        let targets = self.targets();
        let baseline = targets.get(target)?.get(collection)?;
        baseline.matched.clone().zip(baseline.resumed.clone())
    }

    /// Notes objects that others have changed after a commit.
    pub(super) fn hold<'a>(
        &self,
        target: &TargetKey,
        from: &CommitId,
        objects: impl Iterator<Item = &'a ResourceId> + Clone,
    ) {
        for (collection, baseline) in self.targets().get_mut(target).into_iter().flatten() {
            for id in objects.clone().filter(|id| collection.holds(id)) {
                baseline.unseen.insert(id.clone());
                baseline.matched.get_or_insert_with(|| from.clone());
            }
        }
    }

    /// Notes that an object was planned, or with `None` a snapshot.
    pub(super) fn note_planned(
        &self,
        target: &TargetKey,
        collection: &Collection,
        object: Option<&ResourceId>,
    ) {
        let mut targets = self.targets();
        let collections = targets.entry(target.clone()).or_default();
        let baseline = collections.entry(collection.clone()).or_default();
        match object {
            Some(id) => drop(baseline.unseen.remove(id)),
            None => (baseline.resumed, baseline.unseen) = Default::default(),
        }
    }

    /// Lets a collection's baseline follow the branch again if nothing holds it. Its writes must be pushed.
    pub(super) fn release(&self, target: &TargetKey, collection: &Collection) {
        if let Some(baseline) = self
            .targets()
            .get_mut(target)
            .and_then(|it| it.get_mut(collection))
            && baseline.resumed.is_none()
            && baseline.unseen.is_empty()
        {
            baseline.matched = None;
        }
    }

    /// Forgets other targets, except those whose watches have started before the Git job knows them.
    pub(in crate::cycle) fn retain(&self, keep: impl Fn(&TargetKey) -> bool) {
        self.targets()
            .retain(|key, all| keep(key) || all.values().any(|it| it.resumed.is_some()));
    }

    fn targets(&self) -> MutexGuard<'_, Targets> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
