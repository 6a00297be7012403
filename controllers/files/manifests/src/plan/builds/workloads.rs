//! Finds the builds that a plan takes workloads from. A small application can lose all of them within the prune limit.

use std::collections::{BTreeMap, BTreeSet};

use model::{FolderPath, ResourceId};

use crate::folder::{AcceptedFolder, Folder};
use crate::plan::{Outcome, Policy};

/// The workloads that one build loses.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RemovedWorkloads {
    pub removed: BTreeSet<ResourceId>,
    /// How many the build still has afterwards.
    pub left: usize,
}

impl RemovedWorkloads {
    /// Whether the build had two or more, with those that it lost shortly before, and has none left.
    pub fn empties_build(&self, lost_before: usize) -> bool {
        self.left == 0 && self.removed.len() + lost_before >= 2
    }
}

/// Returns them by the build's directory; nothing unless the target captures only edits.
pub fn removed_workloads(
    folder: &Folder,
    policy: &Policy,
    outcome: &Outcome,
) -> BTreeMap<FolderPath, RemovedWorkloads> {
    let removals = outcome.decided.removals.iter().map(|removal| &removal.id);
    let removed: BTreeSet<_> = removals.filter(|id| is_workload(id)).collect();
    let mut builds: BTreeMap<FolderPath, RemovedWorkloads> = BTreeMap::new();
    if policy.capture.edits_only
        && !removed.is_empty()
        && let Ok(folder) = folder.accept()
    {
        for id in folder.objects().filter(|id| is_workload(id)) {
            let build = builds
                .entry(build_of(folder, policy, id).clone())
                .or_default();
            if removed.contains(id) {
                build.removed.insert(id.clone());
            } else {
                build.left += 1;
            }
        }
    }
    builds.retain(|_, build| !build.removed.is_empty());
    builds
}

/// Jobs and CronJobs do not count, because an application is gone although its backup job stays.
fn is_workload(id: &ResourceId) -> bool {
    matches!(
        (&*id.type_id.group, &*id.type_id.resource),
        (
            "apps",
            "deployments" | "statefulsets" | "daemonsets" | "replicasets"
        ) | ("", "replicationcontrollers")
            | ("argoproj.io", "rollouts")
    )
}

/// A plain document belongs to the innermost directory that an applier reads, or else to the folder.
fn build_of<'a>(folder: AcceptedFolder<'a>, policy: &'a Policy, id: &ResourceId) -> &'a FolderPath {
    if let Some(made) = folder.made(id).first() {
        return &made.root;
    }
    let applied = policy.applier_builds().iter().map(|build| &build.path);
    let around = applied.filter(|path| {
        folder
            .find(id)
            .is_some_and(|document| path.contains(&document.path))
    });
    around.max().unwrap_or(&policy.folder)
}
