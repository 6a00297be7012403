//! Chooses the kustomization of a build that lists a new object: the innermost one that only this deployment reads and
//! that puts the object into its namespace. The object then leaves the cluster together with its application.

use kustomize::Affixes;
use model::{FolderPath, ResourceId};
use serde_json::Value;

use crate::plan::Affinity;
use crate::plan::builds::subtree::Subtree;
use crate::plan::pass::Pass;

impl<'a> Pass<'a, '_> {
    /// Returns the directory of that kustomization. A mirror keeps its new documents at the root of the build.
    pub(in crate::plan) fn choose_overlay(
        &mut self,
        root: &'a FolderPath,
        id: &ResourceId,
        live: &Value,
    ) -> &'a FolderPath {
        let (folder, graph) = (self.folder, self.folder.graph());
        let is_new = self.policy.is_owned() && !folder.contains(id);
        let may_descend = is_new && !self.new_objects.at_root.contains(id);
        let namespace = id.namespace.as_ref().filter(|_| may_descend);
        let policy = self.policy;
        let Some(tree) = namespace.and_then(|it| Subtree::of(folder, root, it, policy)) else {
            return root;
        };
        let affinity = |child: &Subtree<'_>| {
            let objects = child.objects.iter().map(|object| object.node.to_value());
            let releases = child.releases.iter();
            releases.fold(Affinity::of(live, objects), |affinity, release| {
                affinity | policy.affinity_to_release(id, release)
            })
        };
        let first = application_in(&tree, &affinity);
        let way = std::iter::successors(first, |at| application_in(at, &affinity));
        let way = Vec::from_iter(way.map(|subtree| subtree.folder));
        if way.is_empty() {
            return root;
        }

        // `sharedFiles: Edit` is no wish to deploy a new object elsewhere too.
        let takes_object = |overlay: &&FolderPath| {
            let affixes = Affixes::between(graph, root, overlay, live);
            let file = self.kustomization_of(overlay);
            self.policy.folder.contains(&file)
                && !folder.ignores(&file)
                && self.is_private(root, overlay)
                && affixes.strip(id.name.as_str()).is_some()
                && inclusions(&tree, overlay) == 1
        };
        let overlay = way.into_iter().rfind(takes_object);
        if overlay.is_some() {
            self.new_objects.in_overlays.insert(id.clone());
        }
        overlay.unwrap_or(root)
    }
}

/// Returns the entry of a kustomization that has the object's application, unless the kustomization itself is that.
fn application_in<'t, 'a>(
    parent: &'t Subtree<'a>,
    affinity: &dyn Fn(&Subtree<'_>) -> Affinity,
) -> Option<&'t Subtree<'a>> {
    // An entry with several namespaces and no workload in this one is the platform's.
    let candidates = parent.children.iter().filter(|child| {
        child.has_workload
            || (child.is_local && (child.sets_namespace || !child.objects.is_empty()))
    });
    let rank = |child: &Subtree<'_>| (affinity(child), child.has_workload);
    let mut ranked = Vec::from_iter(candidates.map(|child| (rank(child), child)));
    let best = ranked.iter().map(|(rank, _)| *rank).max()?;
    ranked.retain(|(rank, _)| *rank == best);
    let [(_, chosen)] = ranked[..] else {
        return None;
    };

    // An overlay that gives its base the namespace is the application, and a list is none.
    let applications = parent.children.iter().filter(|child| child.has_workload);
    let is_list = !parent.is_local || applications.count() > 1;
    (is_list || chosen.sets_namespace).then_some(chosen)
}

/// Returns how often a build includes a kustomization.
fn inclusions(tree: &Subtree<'_>, overlay: &FolderPath) -> usize {
    let below = tree.children.iter().map(|it| inclusions(it, overlay));
    usize::from(tree.folder == overlay) + below.sum::<usize>()
}
