//! What the files of a folder hold besides objects that can be edited: secrets, and documents that match no object.

use std::collections::BTreeSet;

use kustomize::fidelity::has_variable;
use model::{Namespace, RepoPath};

use super::document::{Document, Join};
use super::index::Folder;
use super::role::Part;

impl Folder {
    /// Whether a file holds a sensitive object, an encrypted document or a value that a build puts into one.
    pub(crate) fn holds_secret(&self, path: &RepoPath) -> bool {
        let graph = self.builds.graph();
        let mut readers = graph.folders().filter_map(|folder| graph.get(folder));
        let kinds = self.joining.catalog.sensitive_kinds();
        if readers.any(|reader| reader.keeps_secret_in(path, &kinds)) {
            return true;
        }
        if !self.path.contains(path) {
            return self.builds_secret_from(path);
        }
        let file = self.scanned.get(path);
        file.is_some_and(|file| {
            let mut documents = file.documents.iter();
            let unnamed = file.unnamed.iter();
            let mut unnamed =
                unnamed.filter_map(|(group, kind)| self.joining.catalog.find(group, kind));
            documents.any(|document| document.encrypted || self.joining.is_sensitive(document))
                || unnamed.any(|known| known.sensitive)
        })
    }

    /// Files outside of the folder are not scanned, so only the builds show what they have.
    fn builds_secret_from(&self, path: &RepoPath) -> bool {
        self.builds.all().values().any(|build| {
            let mut objects = build.render.objects.iter();
            objects.any(|object| {
                let known = self.joining.catalog.find(&object.id.group, &object.id.kind);
                let is_secret =
                    object.node.get("sops").is_some() || known.is_some_and(|it| it.sensitive);
                is_secret && build.render.source(object) == Some(path)
            })
        })
    }

    /// Whether a file may hold objects, so that no fix may ignore it.
    pub(crate) fn may_hold_objects(&self, path: &RepoPath) -> bool {
        self.scanned
            .get(path)
            .is_some_and(|file| file.may_hold_objects)
    }

    /// Whether a file holds an object with `generateName`, which must outlive the documents beside it.
    pub(crate) fn holds_unnamed(&self, path: &RepoPath) -> bool {
        self.scanned
            .get(path)
            .is_some_and(|file| !file.unnamed.is_empty())
    }

    /// Whether the folder needs `serializeNamespace: false`: it has objects without a namespace, and the others are in
    /// one namespace at most.
    pub fn omits_namespace(&self) -> bool {
        let ids = self.documents().filter_map(Document::id);
        let ids = ids.chain(self.builds.objects().map(|(id, _)| id));
        let namespaces: BTreeSet<_> = ids.filter_map(|id| id.namespace.as_ref()).collect();
        self.lacks_namespace() && namespaces.len() <= 1
    }

    /// Whether a deployed document or a rendered object of a namespaced kind has no namespace.
    pub fn lacks_namespace(&self) -> bool {
        let mut built = self.renders().flat_map(|(_, render)| &render.objects);
        let is_bare = |object| super::builds::join(object, &self.joining) == Join::NoNamespace;
        let mut written = self.documents().filter(|it| it.join == Join::NoNamespace);
        written.any(|it| !self.is_undeployed(&it.path)) || built.any(is_bare)
    }

    /// Returns the kind and name of what has a name or a namespace that no object can have, such as a token. With
    /// `only`, it skips what is known to be outside that namespace.
    pub fn unidentified(&self, only: Option<&Namespace>) -> BTreeSet<(&str, &str)> {
        let written = self
            .documents()
            .filter(|it| self.builds.part(&it.path) == Part::Alone);
        let written = written.map(|it| (it.group(), it.kind(), it.namespace(), &**it.name()));
        let built = self.renders().flat_map(|(_, render)| &render.objects);
        let built = built.map(|it| (&*it.id.group, &*it.id.kind, it.namespace(), &*it.id.name));
        let mut found = BTreeSet::new();
        for (group, kind, namespace, name) in written.chain(built) {
            let known = self.joining.catalog.find(group, kind);
            let is_outside = only.is_some_and(|only| {
                known.is_some_and(|known| !known.namespaced)
                    || namespace.is_some_and(|it| Namespace::new(it).is_ok_and(|it| it != *only))
            });
            let (join, _) = self
                .joining
                .find(group, kind, namespace.map(Into::into), &name.into());
            if !is_outside && (has_variable(name) || join == Join::NoObject) {
                found.insert((kind, name));
            }
        }
        found
    }
}
