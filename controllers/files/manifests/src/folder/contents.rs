//! What the files of a folder hold besides objects that can be edited: secrets, and documents that match no object.

use std::cell::LazyCell;
use std::collections::BTreeSet;

use kustomize::fidelity::has_variable;
use model::{RepoPath, ResourceId};

use super::document::{Document, Join};
use super::index::Folder;

impl Folder {
    /// Whether a file holds a sensitive object, an encrypted document or a value that a build puts into one.
    pub(crate) fn holds_secret(&self, path: &RepoPath) -> bool {
        let graph = self.builds.graph();
        let mut readers = graph.folders().filter_map(|folder| graph.get(folder));
        let kinds = LazyCell::new(|| self.joining.catalog.sensitive_kinds());
        if readers.any(|reader| reader.keeps_secret_in(path, &kinds)) {
            return true;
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

    /// Whether a document or a rendered object of a namespaced kind has no namespace.
    pub fn lacks_namespace(&self) -> bool {
        let mut built = self.renders().flat_map(|(_, render)| &render.objects);
        let is_bare = |object| super::builds::join(object, &self.joining) == Join::NoNamespace;
        self.facts.without_namespace > 0 || built.any(is_bare)
    }

    /// Returns the kind and name of what has a name or a namespace that no object can have, such as a token.
    pub fn unidentified(&self) -> BTreeSet<(&str, &str)> {
        // A valid document that its build drops has no object either, so its own fields decide.
        let is_invalid = |it: &Document| {
            let namespace = it.namespace().map(Into::into);
            let (join, _) = self
                .joining
                .find(it.group(), it.kind(), namespace, it.name());
            it.join == Join::NoObject && join == Join::NoObject
        };
        let written = self
            .documents()
            .filter(|it| has_variable(it.name()) || is_invalid(it));
        let written = written.map(|it| (it.kind(), &**it.name()));
        let built = self.renders().flat_map(|(_, render)| &render.objects);
        let built = built.filter(|it| {
            has_variable(&it.id.name) || super::builds::join(it, &self.joining) == Join::NoObject
        });
        let built = built.map(|it| (it.id.kind.as_str(), it.id.name.as_str()));
        written.chain(built).collect()
    }

    /// Returns the objects that are built from encrypted documents outside the folder.
    pub fn encrypted_in_bases(&self) -> BTreeSet<ResourceId> {
        let mut ids = BTreeSet::new();
        for (_, render) in self.renders() {
            for object in &render.objects {
                if object.node.get("sops").is_some()
                    && render
                        .source(object)
                        .is_some_and(|file| !self.path().contains(file))
                    && let Join::Object(id) = super::builds::join(object, &self.joining)
                {
                    ids.insert(id);
                }
            }
        }
        ids
    }
}
