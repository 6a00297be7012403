//! Documents that are no longer updated, because a controller owns their objects.
//!
//! The watches know which objects those are, and a scan of the folder finds out which of them have a document.

use std::collections::{BTreeMap, BTreeSet};

use model::{Adoption, Collection, RefusalCode, ResourceId, TargetKey};
use status_store::{FolderState, Unwritten};

use super::BranchState;
use super::unwritten::entries;
use crate::cycle::FolderScan;
use crate::effect::{Effect, Occurrence};

fn is_controller_owned(entry: &Unwritten) -> bool {
    entry.refusal.code == RefusalCode::ControllerOwned
}

impl BranchState {
    pub(super) fn take_adoption(
        &mut self,
        key: &TargetKey,
        collection: &Collection,
        adoption: Adoption,
    ) {
        let Some(target) = self.targets.get_mut(key) else {
            return;
        };
        if matches!(adoption, Adoption::Listed(_) | Adoption::Malformed(_)) {
            target.record.resolve_all(|it| {
                it.refusal.code == RefusalCode::Malformed
                    && it
                        .refusal
                        .object
                        .as_ref()
                        .is_some_and(|id| collection.holds(id))
            });
        }
        let objects = match adoption {
            Adoption::Malformed(objects) => {
                for (id, problem) in objects {
                    target
                        .record
                        .insert(entries::malformed(self.step_time, &id, &problem));
                }
                return;
            }
            Adoption::Listed(objects) => {
                let is_released = |id: &ResourceId| collection.holds(id) && !objects.contains(id);
                target
                    .unchecked_controller_owned
                    .retain(|id, _| !is_released(id));
                target.record.resolve_all(|it| {
                    is_controller_owned(it) && it.refusal.object.as_ref().is_some_and(is_released)
                });
                objects
            }
            Adoption::Adopted(id) => [id].into(),
            Adoption::Released(id) => {
                target.unchecked_controller_owned.remove(&id);
                target.record.resolve(&id, is_controller_owned);
                return target.compare(&id);
            }
        };
        for id in objects {
            if !target.record.has(&id, is_controller_owned) {
                target.unchecked_controller_owned.entry(id).or_default();
                self.ls_remote_wanted = true;
            }
        }
    }

    /// Returns the objects whose documents the scans of the cycle that begins look for.
    pub(super) fn document_queries(&mut self) -> BTreeMap<TargetKey, Vec<ResourceId>> {
        let mut queries: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for (key, target) in self.targets.all_mut() {
            target
                .unchecked_controller_owned
                .values_mut()
                .for_each(|asked| *asked = true);
            for id in target
                .kept_documents()
                .chain(target.unchecked_controller_owned.keys())
            {
                queries.entry(key.clone()).or_default().push(id.clone());
            }
        }
        queries
    }

    /// Takes the answers of a scan. Called after the cycle's writes are settled.
    pub(super) fn check_documents(&mut self, scan: &FolderScan, effects: &mut Vec<Effect>) {
        let key = &scan.target;
        // A document may still be on its way to the branch. The push ends with another scan.
        let is_writing =
            self.writes.has_target(key) || self.windows.iter().any(|window| window.is_for(key));
        let target = self.targets.get_mut(key);
        let Some(target) = target.filter(|_| scan.state == FolderState::Accepted) else {
            return;
        };
        if !is_writing {
            target.note_removed_documents(&scan.removed);
        }
        let missing: BTreeSet<&ResourceId> = scan.removed.iter().collect();

        let is_answered =
            |id: &ResourceId, asked: &mut bool| *asked && !(is_writing && missing.contains(id));
        let answered = target
            .unchecked_controller_owned
            .extract_if(.., is_answered);
        let objects = answered.map(|(id, _)| id);
        let objects: BTreeSet<_> = objects.filter(|id| !missing.contains(id)).collect();
        if !objects.is_empty() {
            for id in &objects {
                target
                    .record
                    .insert(entries::controller_owned(self.step_time, id));
                target.compare(id);
            }
            let target = key.clone();
            let occurrence = Occurrence::ControllerOwned { target, objects };
            effects.push(Effect::Announce(Box::new(occurrence)));
        }
    }
}
