//! Documents that are no longer updated, because a controller owns their objects.
//!
//! The watches know which objects are owned, and a scan of the folder finds out which of those have a document.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use model::{Adoption, Collection, ResourceId, TargetKey};
use status_store::FolderState;

use super::BranchState;
use crate::cycle::FolderScan;
use crate::effect::{Effect, Occurrence};

/// The owned objects of one target.
#[derive(Debug, Clone, Default)]
pub(crate) struct OwnedObjects {
    /// Those that have a document. Shared with the view.
    pub(crate) documented: Arc<BTreeSet<ResourceId>>,
    /// Those that no scan has looked for yet, and whether the running cycle does.
    unchecked: BTreeMap<ResourceId, bool>,
}

impl OwnedObjects {
    pub(super) fn retain(&mut self, keep: impl Fn(&ResourceId) -> bool) {
        Arc::make_mut(&mut self.documented).retain(&keep);
        self.unchecked.retain(|id, _| keep(id));
    }
}

impl BranchState {
    pub(super) fn take_adoption(
        &mut self,
        key: &TargetKey,
        collection: &Collection,
        adoption: Adoption,
    ) {
        let Some(owned) = self.targets.get_mut(key).map(|target| &mut target.owned) else {
            return;
        };
        let objects = match adoption {
            Adoption::Listed(objects) => {
                owned.retain(|id| !collection.holds(id) || objects.contains(id));
                objects
            }
            Adoption::Adopted(id) => [id].into(),
            Adoption::Released(id) => return owned.retain(|other| *other != id),
        };
        for id in objects {
            if !owned.documented.contains(&id) {
                owned.unchecked.entry(id).or_default();
                self.ls_remote_wanted = true;
            }
        }
    }

    /// Returns the objects whose documents the scans of the cycle that begins look for.
    pub(super) fn document_queries(&mut self) -> BTreeMap<TargetKey, Vec<ResourceId>> {
        let mut queries = self.gaps.documents();
        for (key, target) in self.targets.all_mut() {
            let owned = &mut target.owned;
            owned.unchecked.values_mut().for_each(|asked| *asked = true);
            for id in owned.documented.iter().chain(owned.unchecked.keys()) {
                queries.entry(key.clone()).or_default().push(id.clone());
            }
        }
        queries
    }

    /// Takes the answers of a scan. Called after the cycle's writes are settled.
    pub(super) fn check_owned(&mut self, scan: &FolderScan, effects: &mut Vec<Effect>) {
        let key = &scan.target;
        // A document may still be on its way to the branch. The push ends with another scan.
        let is_writing =
            self.writes.has_target(key) || self.window.as_ref().is_some_and(|it| it.is_for(key));
        let target = self.targets.get_mut(key);
        let Some(target) = target.filter(|_| scan.state == FolderState::Accepted) else {
            return;
        };
        let owned = &mut target.owned;
        let missing: BTreeSet<&ResourceId> = scan.removed.iter().collect();
        let documented = Arc::make_mut(&mut owned.documented);
        documented.retain(|id| !missing.contains(id));
        let is_answered =
            |id: &ResourceId, asked: &mut bool| *asked && !(is_writing && missing.contains(id));
        let answered = owned.unchecked.extract_if(.., is_answered);
        let objects = answered.map(|(id, _)| id);
        let objects: BTreeSet<_> = objects.filter(|id| !missing.contains(id)).collect();
        if !objects.is_empty() {
            documented.extend(objects.iter().cloned());
            let target = key.clone();
            let occurrence = Occurrence::ControllerOwned { target, objects };
            effects.push(Effect::Announce(Box::new(occurrence)));
        }
    }
}
