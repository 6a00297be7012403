//! Finds the inputs of a kustomization that hold secrets, so that no diff shows them.

use model::RepoPath;

use crate::graph::{PatchFile, Reader};
use crate::node::Node;
use crate::operations::Operation;

/// The fields of a patch that are not encrypted in a sensitive object either.
const PUBLIC_FIELDS: [&str; 4] = ["apiVersion", "kind", "metadata", "$patch"];

impl Reader {
    /// Whether a file holds values that it generates or patches into an object of a sensitive kind, or is its own and
    /// may have credentials. Secrets are always sensitive.
    pub fn keeps_secret_in(&self, path: &RepoPath, sensitive_kinds: &[&str]) -> bool {
        let kustomization = &self.kustomization;
        let public = match sensitive_kinds.contains(&"ConfigMap") {
            true => 0,
            false => kustomization.config_maps.len(),
        };
        let mut entries = kustomization.generator_entries().skip(public);
        let mut inputs = self.generators.iter().skip(public);
        let mut patches = self.patches.iter().filter(|patch| patch.path == *path);
        (self.path == *path
            && (kustomization.has_credentials || entries.any(|entry| !entry.literals.is_empty())))
            || inputs.any(|it| it.envs.contains(path) || it.files.contains(path))
            || patches.any(|patch| sets_secret(patch, sensitive_kinds))
    }
}

fn sets_secret(patch: &PatchFile, sensitive_kinds: &[&str]) -> bool {
    let target = patch.entry.target.as_ref();
    let is_secret = |own_kind: Option<&str>, field: &str| {
        let mut kinds = sensitive_kinds.iter().chain(&["Secret"]);
        !PUBLIC_FIELDS.contains(&field)
            && match target.map(|target| &target.kind) {
                Some(Some(selected)) => kinds.any(|kind| selected.is_match(kind)),
                // A target without a kind selects every kind, whichever the patch names.
                Some(None) => kinds.any(|kind| {
                    !["Secret", "ConfigMap"].contains(kind)
                        || ["binaryData", "data", "stringData"].contains(&field)
                }),
                None => kinds.any(|kind| own_kind == Some(kind)),
            }
    };
    let mut operated = patch.manifests.operations.iter().map(Operation::top_field);
    operated.any(|field| is_secret(None, field))
        || patch.manifests.list.iter().any(|manifest| {
            let kind = manifest.node.get("kind").and_then(Node::as_str);
            let mut fields = manifest.node.fields().into_iter().flatten();
            fields.any(|(field, _)| is_secret(kind, field))
        })
}
