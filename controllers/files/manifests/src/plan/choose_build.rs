//! Chooses the build that gets a new object in a folder with several builds.

use model::{FolderPath, ResourceId};
use serde_json::Value;

use crate::folder::AcceptedFolder;
use kustomize::node::Node;
use kustomize::parse::Kustomization;
use kustomize::{Affixes, Rendered};

/// The labels that name an application.
const APP_LABELS: [&str; 2] = ["app", "app.kubernetes.io/name"];

/// A build, and the object that it may get.
struct Candidate<'a> {
    root: &'a FolderPath,
    kustomization: &'a Kustomization,
    objects: &'a [Rendered],
    affixes: Affixes,
}

/// Returns the only build that fits an object, if there is one.
pub(super) fn choose_build<'a>(
    folder: AcceptedFolder<'a>,
    id: &ResourceId,
    live: &Value,
) -> Option<&'a FolderPath> {
    match folder.made(id) {
        [] => {}
        // A plain document that gets encrypted stays in its build.
        [made] => return Some(&made.root),
        _ => return None,
    }
    let (graph, name) = (folder.graph(), id.name.as_str());
    let candidates = folder.builds().iter().filter_map(|(root, build)| {
        Some(Candidate {
            root,
            kustomization: &graph.get(root)?.kustomization,
            objects: &build.render.objects,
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
    let refers = |it: &Candidate<'_>| it.objects.iter().any(|other| mentions(other, name));
    let has_app = |it: &Candidate<'_>| it.objects.iter().any(|other| is_same_app(other, labels));
    // The object may have left one build empty while another uses it.
    if fitting.iter().any(|it| it.objects.is_empty()) {
        fitting.retain(|it| it.objects.is_empty() || refers(it) || has_app(it));
    } else {
        narrow(&mut fitting, refers);
        narrow(&mut fitting, has_app);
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
        if let Some(set) = &self.kustomization.namespace {
            return set.value == namespace.as_str();
        }
        let is_there = |other: &Rendered| {
            (other.id.kind == "Namespace" && other.id.name == namespace.as_str())
                || folder
                    .identify(other)
                    .is_some_and(|other| other.namespace == id.namespace)
        };
        let mut directories = self.root.as_str().split('/');
        let is_named = directories.any(|it| it == namespace.as_str() || it == id.name.as_str());
        (self.objects.is_empty() && is_named) || self.objects.iter().any(is_there)
    }

    /// Whether the kustomization adds labels, and all of them are among these.
    fn adds_only(&self, labels: &Value) -> bool {
        let entries = self.kustomization.labels.iter();
        let pairs = entries.flat_map(|entry| &entry.pairs);
        let mut pairs = pairs.chain(&self.kustomization.common_labels).peekable();
        pairs.peek().is_some() && pairs.all(|(key, text)| labels[key] == text.value)
    }
}

/// Whether an object has a name or refers to it, in a field such as `secretName` or `configMapRef.name`.
fn mentions(object: &Rendered, name: &str) -> bool {
    let is_name = |node: Option<&Node>| node.and_then(Node::as_str) == Some(name);
    object.id.name == name
        || object.node.any(&|node| {
            node.fields().into_iter().flatten().any(|(key, value)| {
                let is_reference = key.ends_with("Ref")
                    || matches!(key.as_str(), "configMap" | "secret" | "service");
                (key.ends_with("Name") && is_name(Some(value)))
                    || (is_reference && is_name(value.get("name")))
            })
        })
}

fn is_same_app(other: &Rendered, labels: &Value) -> bool {
    APP_LABELS.into_iter().any(|key| {
        let mut path = ["metadata", "labels", key].into_iter();
        let own = path.try_fold(&other.node, |at, key| at.get(key));
        own.and_then(Node::as_str)
            .is_some_and(|app| labels[key] == app)
    })
}
