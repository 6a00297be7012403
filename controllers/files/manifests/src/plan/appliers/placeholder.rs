//! Keeps a directory that an applier builds in place when its last manifest goes.
//!
//! Git has no empty directories, and Flux and Argo CD fail on a path that does not exist.

use std::collections::BTreeSet;

use model::{Directory, Files, FolderPath, Node, RepoPath};

use crate::folder::{is_kustomization, is_yaml};
use crate::plan::outcome::{FileContent, FileEdit};
use crate::plan::policy::Policy;
use yaml::encoding::is_json_name;

const PLACEHOLDER: &str = ".gitkeep";

/// Adds a placeholder to each applied directory that the edits empty, and to an applied folder that has never existed.
pub(in crate::plan) fn add(edits: &mut Vec<FileEdit>, files: &Files, policy: &Policy) {
    let Some(sharing) = &policy.sharing else {
        return;
    };
    let removals = edits
        .iter()
        .filter(|edit| edit.content == FileContent::Removed);
    let removed: BTreeSet<RepoPath> = removals.map(|edit| edit.path.clone()).collect();
    let is_inside = |path: &&FolderPath| {
        path.as_repo_path()
            .is_some_and(|path| policy.folder.contains(path))
    };
    let applied: BTreeSet<&FolderPath> = sharing
        .paths
        .iter()
        .filter(is_inside)
        .chain([&policy.folder])
        .collect();
    // Subdirectories come first, because their placeholder keeps the parents too.
    for folder in applied.into_iter().rev() {
        let is_awaited = policy.bootstrap
            && !policy.must_exist
            && !sharing.has_no_applier
            && *folder == policy.folder
            && files.folder(folder).is_none();
        if folder.as_repo_path().is_none()
            || !(is_awaited || removed.iter().any(|path| folder.contains(path)))
        {
            continue;
        }
        let is_written = |edit: &FileEdit| {
            edit.content != FileContent::Removed
                && folder.contains(&edit.path)
                && keeps_directory(edit.path.file_name())
        };
        let stays = edits.iter().any(is_written)
            || files
                .folder(folder)
                .is_some_and(|directory| has_remaining(directory, folder.as_str(), &removed));
        if let (false, Ok(path)) = (stays, folder.join(PLACEHOLDER)) {
            let at = edits.partition_point(|edit| edit.path < path);
            let edit = FileEdit {
                path,
                content: FileContent::Plain(Vec::new()),
                held_secret: false,
            };
            edits.insert(at, edit);
        }
    }
}

fn has_remaining(directory: &Directory, path: &str, removed: &BTreeSet<RepoPath>) -> bool {
    directory.nodes.iter().any(|(name, node)| {
        let path = format!("{path}/{name}");
        match node {
            Node::Folder(below) => !name.starts_with('.') && has_remaining(below, &path, removed),
            Node::Entry(_) => {
                keeps_directory(name)
                    && RepoPath::new(path).is_ok_and(|path| !removed.contains(&path))
            }
        }
    })
}

/// Whether a file is sure to reach the applier. Flux leaves `.sops.yaml`, `.gitignore`, images and more out of its
/// artifact, and a directory goes with its last file.
fn keeps_directory(name: &str) -> bool {
    let is_manifest = is_yaml(name) || is_json_name(name) || is_kustomization(name);
    [PLACEHOLDER, ".gittargetignore"].contains(&name) || (is_manifest && !name.starts_with('.'))
}
