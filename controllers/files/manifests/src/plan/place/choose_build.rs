//! Chooses the build that gets a new object in a folder with several builds.

use model::{FolderPath, ResourceId};
use serde_json::Value;

use crate::folder::AcceptedFolder;
use crate::plan::Affinity;
use kustomize::parse::Kustomization;
use kustomize::{Affixes, Rendered};

/// A build, and the object that it may get.
struct Candidate<'a> {
    root: &'a FolderPath,
    kustomization: &'a Kustomization,
    objects: &'a [Rendered],
    naming: model::Naming,
    affixes: Affixes,
}

/// Returns the only build that fits an object, if there is one.
pub(in crate::plan) fn choose_build<'a>(
    folder: AcceptedFolder<'a>,
    id: &ResourceId,
    live: &Value,
    is_candidate: impl Fn(&FolderPath) -> bool,
) -> Option<&'a FolderPath> {
    match folder.made(id) {
        [] => {}
        // A plain document that gets encrypted stays in its build.
        [made] => return Some(&made.root),
        _ => return None,
    }
    let (graph, name) = (folder.graph(), id.name.as_str());
    let candidates = folder
        .builds()
        .iter()
        .filter(|(root, _)| is_candidate(root))
        .filter_map(|(root, build)| {
            Some(Candidate {
                root,
                kustomization: &graph.get(root)?.kustomization,
                objects: &build.render.objects,
                naming: graph.get(root)?.root_naming(),
                affixes: Affixes::between(graph, root, root, live),
            })
        });
    let labels = &live["metadata"]["labels"];
    let mut fitting: Vec<Candidate<'a>> = candidates
        .filter(|it| !folder.is_unapplied_build(it.root))
        .filter(|it| it.has_namespace_of(folder, id) && it.affixes.strip(name).is_some())
        .collect();
    // The strongest evidence comes first. Evidence that no build has decides nothing.
    narrow(&mut fitting, |it| {
        !it.affixes.prefix.is_empty() || !it.affixes.suffix.is_empty()
    });
    narrow(&mut fitting, |it| it.adds_only(labels));

    if fitting.len() > 1 {
        let affinity = |candidate: &Candidate<'_>| {
            Affinity::of(
                live,
                candidate.objects.iter().map(|other| other.node.to_value()),
            )
        };
        // The object may have left one build empty while another uses it.
        if fitting.iter().any(|candidate| candidate.objects.is_empty()) {
            fitting.retain(|candidate| {
                candidate.objects.is_empty() || affinity(candidate) != Affinity::default()
            });
        } else {
            let strongest = fitting.iter().map(affinity).max();
            fitting.retain(|candidate| Some(affinity(candidate)) == strongest);
        }
    }

    match fitting.as_slice() {
        [only] => Some(only.root),
        _ => None,
    }
}

fn narrow(fitting: &mut Vec<Candidate<'_>>, speaks_for: impl Fn(&Candidate<'_>) -> bool) {
    if fitting.iter().any(&speaks_for) {
        fitting.retain(speaks_for);
    }
}

impl Candidate<'_> {
    /// Whether the build sets the object's namespace or, if it sets none, has objects there. An empty one has only
    /// the name of its directory to go by.
    fn has_namespace_of(&self, folder: AcceptedFolder<'_>, id: &ResourceId) -> bool {
        let Some(namespace) = &id.namespace else {
            return true;
        };
        if !self.naming.namespace.is_empty() {
            return self.naming.namespace == namespace.as_str();
        }
        let is_there = |other: &Rendered| {
            (other.id.kind == "Namespace" && other.id.name == namespace.as_str())
                || folder
                    .identify(other)
                    .is_some_and(|other| other.namespace == id.namespace)
        };
        let mut directories = self.root.as_str().split('/');
        let is_named = directories.any(|it| it == namespace.as_str() || it == id.name.as_str());
        (self.objects.is_empty()
            && (is_named || self.naming.default_namespace == namespace.as_str()))
            || self.objects.iter().any(is_there)
    }

    /// Whether the kustomization adds labels, and all of them are among these.
    fn adds_only(&self, labels: &Value) -> bool {
        let entries = self.kustomization.labels.iter();
        let pairs = entries.flat_map(|entry| &entry.pairs);
        let mut pairs = pairs.chain(&self.kustomization.common_labels).peekable();
        pairs.peek().is_some() && pairs.all(|(key, text)| labels[key] == text.value)
    }
}
