//! What each kustomization of a build deploys to one namespace.
//!
//! One build often lists all applications of a cluster. A question about one of them concerns only its own subtree.

use std::collections::HashMap;

use kustomize::{OpaqueInput, Reader, Render, Rendered, Resource};
use model::{FolderPath, Namespace, RepoPath, ResourceId};

use crate::folder::AcceptedFolder;
use crate::plan::Policy;
use crate::plan::place::affinity::is_workload;
use crate::plan::place::beside_releases::{installs_in, is_release};

/// A kustomization with those that it lists under `resources`.
pub(in crate::plan) struct Subtree<'a> {
    pub(in crate::plan) folder: &'a FolderPath,
    pub(in crate::plan) children: Vec<Subtree<'a>>,
    /// Its objects in the namespace.
    pub(in crate::plan) objects: Vec<&'a Rendered>,
    /// Its HelmReleases that install in the namespace, if the policy takes all routes.
    pub(in crate::plan) releases: Vec<ResourceId>,
    pub(in crate::plan) has_workload: bool,
    /// Whether one of its kustomizations has the namespace in `namespace:`.
    pub(in crate::plan) sets_namespace: bool,
    /// Whether it deploys to no other namespace.
    pub(in crate::plan) is_local: bool,
    destination: Destination,
    /// The inputs of the kustomization and its components that are not rendered.
    opaque_inputs: Vec<&'a OpaqueInput>,
}

/// Where the kustomizations on the way to the root put an object.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Destination {
    /// It keeps its own namespace.
    Unchanged,
    Here,
    Elsewhere,
    /// A transformer or a replacement may move it.
    Unknown,
}

struct Walk<'a, 'n> {
    folder: AcceptedFolder<'a>,
    root: &'a FolderPath,
    namespace: &'n Namespace,
    follows_releases: bool,
    by_source: HashMap<&'a RepoPath, Vec<&'a Rendered>>,
}

impl<'a> Subtree<'a> {
    /// Returns the tree of a whole build.
    pub(in crate::plan) fn of(
        folder: AcceptedFolder<'a>,
        root: &FolderPath,
        namespace: &Namespace,
        policy: &Policy,
    ) -> Option<Self> {
        let (root, build) = folder.builds().get_key_value(root)?;
        let walk = Walk {
            folder,
            root,
            namespace,
            follows_releases: policy.takes_all_routes(),
            by_source: by_source(&build.render),
        };
        walk.subtree(root, Destination::Unchanged)
    }

    /// Returns an input that is not rendered, and may give an object in the namespace.
    pub(in crate::plan) fn opaque_input(&self) -> Option<&'a OpaqueInput> {
        if self.destination == Destination::Elsewhere {
            return None;
        }
        // A remote file can name any namespace. One that is listed beside the namespace's own application is another's.
        let is_other_application = |child: &Self| {
            self.has_workload
                && child.objects.is_empty()
                && !child.sets_namespace
                && child.destination != Destination::Here
        };
        let mut children = self.children.iter().filter(|it| !is_other_application(it));
        let own = self.opaque_inputs.first().copied();
        own.or_else(|| children.find_map(Self::opaque_input))
    }
}

fn by_source(render: &Render) -> HashMap<&RepoPath, Vec<&Rendered>> {
    let mut by_source = HashMap::<_, Vec<_>>::new();
    for object in &render.objects {
        if let Some(source) = render.source(object) {
            by_source.entry(source).or_default().push(object);
        }
    }
    by_source
}

impl<'a> Walk<'a, '_> {
    fn subtree(&self, at: &'a FolderPath, outer: Destination) -> Option<Subtree<'a>> {
        let graph = self.folder.graph();
        let reader = graph.get(at)?;
        let components = reader
            .component_folders()
            .flat_map(|component| graph.reached_from(component));
        let components = Vec::from_iter(components.filter_map(|folder| graph.get(folder)));
        let own_readers = || std::iter::once(reader).chain(components.iter().copied());

        let destination = match outer {
            Destination::Unchanged => self.destination(reader, &components),
            decided => decided,
        };
        let mut subtree = Subtree {
            folder: at,
            children: Vec::new(),
            objects: Vec::new(),
            releases: Vec::new(),
            has_workload: false,
            sets_namespace: false,
            is_local: false,
            destination,
            opaque_inputs: own_readers().flat_map(Reader::opaque_inputs).collect(),
        };
        // Its documents may be those of a base that another overlay brings to the namespace.
        if destination == Destination::Elsewhere {
            return Some(subtree);
        }

        subtree.is_local = true;
        subtree.sets_namespace = reader.naming().namespace == self.namespace.as_str();
        let sources = own_readers().flat_map(|reader| reader.files().chain([&reader.path]));
        for object in sources.filter_map(|it| self.by_source.get(it)).flatten() {
            let id = self.folder.identify(object);
            let mut is_of_release = false;
            if let Some(id) = id.as_ref().filter(|_| self.follows_releases) {
                let installs_here = is_release(id)
                    && installs_in(&object.node.to_value(), id, self.namespace.as_str());
                is_of_release = installs_here || &*id.type_id.group == "source.toolkit.fluxcd.io";
                subtree.has_workload |= installs_here;
                subtree.releases.extend(installs_here.then(|| id.clone()));
            }
            match id.and_then(|id| id.namespace) {
                Some(namespace) if namespace == *self.namespace => {
                    subtree.has_workload |= is_workload(&object.node.to_value());
                    subtree.objects.push(object);
                }
                // A release and its chart source are often in Flux's namespace.
                Some(_) if is_of_release => {}
                Some(_) if destination != Destination::Here => subtree.is_local = false,
                Some(_) | None => {}
            }
        }

        for resource in &reader.resources {
            if let Resource::Folder(folder) = &resource.value
                && let Some(child) = self.subtree(folder, destination)
            {
                subtree.objects.extend(&child.objects);
                subtree.releases.extend(child.releases.iter().cloned());
                subtree.has_workload |= child.has_workload;
                subtree.sets_namespace |= child.sets_namespace;
                subtree.is_local &= child.is_local;
                subtree.children.push(child);
            }
        }
        Some(subtree)
    }

    /// Returns where one kustomization puts its objects.
    fn destination(&self, reader: &Reader, components: &[&Reader]) -> Destination {
        let naming = match reader.path.parent() == *self.root {
            true => reader.root_naming(),
            false => reader.naming(),
        };
        let moves = |it: &&Reader| it.may_move_objects() || !it.naming().namespace.is_empty();

        match naming.namespace.as_str() {
            set if set == self.namespace.as_str() => Destination::Here,
            _ if reader.may_move_objects() => Destination::Unknown,
            "" if components.iter().any(moves) => Destination::Unknown,
            "" => Destination::Unchanged,
            set if kustomize::fidelity::has_variable(set) => Destination::Unknown,
            _ => Destination::Elsewhere,
        }
    }
}
