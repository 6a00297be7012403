//! Tells the deletions that the prune mode ignores from those that it would write.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

use manifests::folder::RemovalMark;
use manifests::{Folder, Policy, PruneMode};
use model::{Millis, ResourceId, TargetKey};

use super::inspection::lock;
use super::order::Cycle;
use crate::message::TargetConfig;

/// The marks that each target's last scan found, by the names of their objects.
#[derive(Default)]
pub(super) struct RemovalMarks(Mutex<BTreeMap<TargetKey, Arc<BTreeMap<String, RemovalMark>>>>);

impl RemovalMarks {
    pub(super) fn note(&self, target: &TargetConfig, folder: &Folder) {
        if target.prune != PruneMode::Created {
            lock(&self.0).remove(&target.key);
            return;
        }

        let marks = folder
            .documents()
            .filter_map(|document| document.removal_mark.as_deref())
            .map(|mark| (mark.object().to_owned(), mark.clone()));
        let marks = Arc::new(marks.collect());
        let _previous = lock(&self.0).insert(target.key.clone(), marks);
    }

    pub(super) fn retain_targets(&self, keep: impl Fn(&TargetKey) -> bool) {
        lock(&self.0).retain(|target, _| keep(target));
    }
}

impl super::Inspection {
    /// Returns whether the prune mode keeps the document of an object that is deleted at this wall time.
    pub fn keeps_document(
        &self,
        target: &TargetConfig,
        kind: &str,
        id: &ResourceId,
        now: Millis,
    ) -> bool {
        match target.prune {
            PruneMode::Never => true,
            PruneMode::OnEvent | PruneMode::Always => false,
            PruneMode::Created => {
                let marks = lock(&self.removal_marks.0).get(&target.key).cloned();
                marks.is_some_and(|marks| {
                    let mark = marks.get(&RemovalMark::object_name(kind, id));
                    !mark.is_some_and(|mark| mark.is_current(now))
                })
            }
        }
    }
}

impl Cycle<'_> {
    /// Returns those of the deleted objects whose documents the prune mode may remove.
    pub(super) fn removable(
        &mut self,
        policy: &Policy,
        deleted: &BTreeSet<ResourceId>,
    ) -> BTreeSet<ResourceId> {
        if deleted.is_empty() || policy.prune == PruneMode::Never {
            return BTreeSet::new();
        }

        let folder = self.git.folders.known(policy.index_key()).accept().ok();
        let stays = |id| folder.is_some_and(|folder| folder.is_kept_as_unmarked(policy.prune, id));
        deleted.iter().filter(|id| !stays(id)).cloned().collect()
    }
}
