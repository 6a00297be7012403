//! Hashes the objects that changed files can affect, so that one index can compare two commits.

use std::collections::BTreeMap;

use model::{RepoPath, ResourceId};

use super::index::RULES;
use super::role::{Part, is_kustomization};
use super::{AcceptedFolder, Digest, Join};

impl AcceptedFolder<'_> {
    /// Returns the digests of the documents in these files and of all built objects. Reads no file.
    pub fn digests(&self, changed: &[RepoPath]) -> BTreeMap<ResourceId, Digest> {
        let scanned = &self.0.scanned;
        let sets_roles =
            |path: &RepoPath| path.file_name() == RULES || is_kustomization(path.file_name());
        let files: Vec<_> = match changed.iter().any(sets_roles) {
            true => scanned.values().collect(),
            false => changed
                .iter()
                .filter_map(|path| scanned.get(path))
                .collect(),
        };
        let mut digests = BTreeMap::new();
        let alone = files.into_iter().filter(|file| file.part == Part::Alone);
        for document in alone.flat_map(|file| &file.documents) {
            if let Join::Object(id) = &document.join {
                digests.insert(id.clone(), document.digest);
            }
        }
        for (id, made) in self.0.builds.objects() {
            if let Some((_, object)) = made.iter().find_map(|made| self.object(made)) {
                digests.insert(id.clone(), Digest::of(&object.node.to_value()));
            }
        }
        digests
    }
}
