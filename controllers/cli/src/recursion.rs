//! Warns that Argo CD reads the subfolders of a plain folder, where new objects go, only with `directory.recurse`.

use std::collections::BTreeSet;

use manifests::folder::Folder;
use manifests::kustomize::AppliedPath;
use model::{Content, FileEntry, FileTree, Files, FolderPath, ReadError, RepoPath};
use serde_json::Value;

/// Files that make Argo CD run a tool instead of reading a directory.
const TOOL_FILES: [&str; 4] = [
    "kustomization.yaml",
    "kustomization.yml",
    "Kustomization",
    "Chart.yaml",
];
/// The files that Argo CD reads in a directory.
const APPLIED_EXTENSIONS: [&str; 4] = [".yaml", ".yml", ".json", ".jsonnet"];
/// The most folders that a note lists.
const MAX_NAMED: usize = 5;

/// A source of an Application that is a plain directory of the repository.
struct DirectorySource {
    application: String,
    file: RepoPath,
    path: FolderPath,
    is_recursive: bool,
}

/// Returns a note for each Application that would miss new objects, and one for the `plain` folders that no
/// Application of the repository names.
pub(super) fn notes(
    tree: FileTree<'_>,
    whole: &Folder,
    plain: &[FolderPath],
) -> Result<Vec<String>, ReadError> {
    let sources = directory_sources(tree, whole)?;
    let flat = sources.iter().filter(|source| {
        !source.is_recursive && plain.iter().any(|folder| is_in(&source.path, folder))
    });
    let mut notes: Vec<String> = flat.map(|source| note(tree.files, source)).collect();
    let is_named = |folder: &FolderPath| {
        let mut sources = sources.iter();
        sources.any(|it| it.path == *folder || (it.is_recursive && is_in(folder, &it.path)))
    };
    let unnamed = plain.iter().filter(|folder| !is_named(folder));
    let unnamed: Vec<&str> = unnamed.map(FolderPath::as_str).collect();
    if !unnamed.is_empty() {
        let mut names = unnamed[..unnamed.len().min(MAX_NAMED)].join(", ");
        if unnamed.len() > MAX_NAMED {
            names += &format!(" and {} more", unnamed.len() - MAX_NAMED);
        }
        notes.push(format!(
            "new objects go to subfolders of {names} unless spec.placement says otherwise; Argo CD reads subfolders \
             only with directory.recurse: true"
        ));
    }
    Ok(notes)
}

fn note(files: &Files, source: &DirectorySource) -> String {
    let below = files.changes_since_below(&Files::default(), &source.path);
    let mut paths = below.iter().map(|it| &it.path);
    let nested = paths.find(|path| {
        path.parent() != source.path
            && APPLIED_EXTENSIONS
                .iter()
                .any(|it| path.as_str().ends_with(it))
    });
    let advice = match nested {
        Some(path) => format!(
            "give the target a spec.placement without subfolders, because directory.recurse would also apply what \
             they already hold, such as {path}"
        ),
        None => "set directory.recurse: true on its source".to_owned(),
    };
    format!(
        "{}: {} syncs {} without directory.recurse; if its repoURL is this repository, it would not apply new \
         objects, which go to subfolders; {advice}",
        source.file, source.application, source.path
    )
}

fn is_in(folder: &FolderPath, above: &FolderPath) -> bool {
    folder == above || folder.as_repo_path().is_some_and(|it| above.contains(it))
}

fn directory_sources(
    tree: FileTree<'_>,
    whole: &Folder,
) -> Result<Vec<DirectorySource>, ReadError> {
    let documents = whole.documents();
    let documents = documents.filter(|it| is_application(&it.api_version, it.kind()));
    let files: BTreeSet<&RepoPath> = documents.map(|it| &it.path).collect();
    let mut found = Vec::new();
    for file in files {
        let Some(FileEntry::Regular { content, .. }) = tree.files.get(file) else {
            continue;
        };
        let Content::Bytes(bytes) = tree.contents.read(content)? else {
            continue;
        };
        let values = manifests::yaml::values(&String::from_utf8_lossy(&bytes)).unwrap_or_default();
        for value in &values {
            let text = |pointer: &str| value.pointer(pointer).and_then(Value::as_str).unwrap_or("");
            if !is_application(text("/apiVersion"), text("/kind")) {
                continue;
            }
            let spec = value.pointer("/spec/template/spec");
            let spec = spec.unwrap_or(&value["spec"]);
            let several = spec["sources"].as_array().filter(|it| !it.is_empty());
            let sources = several.map_or(std::slice::from_ref(&spec["source"]), Vec::as_slice);
            found.extend(sources.iter().filter_map(|source| {
                Some(DirectorySource {
                    path: plain_directory(tree, source)?,
                    application: format!("{} {}", text("/kind"), text("/metadata/name")),
                    file: file.clone(),
                    is_recursive: source["directory"]["recurse"] == true,
                })
            }));
        }
    }
    Ok(found)
}

fn is_application(api_version: &str, kind: &str) -> bool {
    api_version.starts_with("argoproj.io/") && matches!(kind, "Application" | "ApplicationSet")
}

/// Returns the path of a source, if it exists and no tool renders it.
fn plain_directory(tree: FileTree<'_>, source: &Value) -> Option<FolderPath> {
    let applied = AppliedPath {
        path: source["path"].as_str()?.to_owned(),
        ..AppliedPath::default()
    };
    let path = applied.folder()?;
    let directory = tree.files.folder(&path)?;
    let has_tool =
        source["plugin"].is_object() || TOOL_FILES.iter().any(|name| directory.get(name).is_some());
    (!has_tool).then_some(path)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::Disk;

    #[test]
    fn recursion_is_not_advised_where_it_would_apply_existing_files() {
        let source = DirectorySource {
            application: "Application shop".to_owned(),
            file: RepoPath::new("shop.yaml").unwrap(),
            path: FolderPath::new("apps").unwrap(),
            is_recursive: false,
        };
        for (file, advice) in [
            ("apps/a.yaml", "set directory.recurse: true on its source"),
            (
                "apps/staging/README.md",
                "set directory.recurse: true on its source",
            ),
            (
                "apps/staging/a.yaml",
                "already hold, such as apps/staging/a.yaml",
            ),
        ] {
            let root = tempfile::tempdir().unwrap();
            std::fs::create_dir_all(root.path().join("apps/staging")).unwrap();
            std::fs::write(root.path().join(file), "").unwrap();
            let note = note(Disk::read(root.path()).unwrap().tree().files, &source);
            assert!(
                note.contains("if its repoURL") && note.ends_with(advice),
                "{note}"
            );
        }
    }
}
