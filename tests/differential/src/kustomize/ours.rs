//! Our renderer over files in memory.

use kustomize::{BuildError, Render, build, graph};
use manifests::folder::{Folder, Joining};
use model::{FilesInMemory, FolderPath, RepoPath};
use serde_json::Value;

use super::archive::Files;

/// Renders a folder of some files.
pub fn render(files: &Files, folder: &str) -> Result<Render, String> {
    let tree = tree(files)?;
    let render = build(tree.tree(), &root(folder)?).map_err(|error| describe(&error))?;
    match render.unrendered.inputs.first() {
        Some(input) => Err(format!(
            "remote-base or another input is not rendered: {}",
            input.kind.as_str()
        )),
        None => Ok(render),
    }
}

/// Renders a folder apart from its charts, remote files and plugins.
pub fn render_open(files: &Files, folder: &str) -> Result<Render, String> {
    build(tree(files)?.tree(), &root(folder)?).map_err(|error| describe(&error))
}

/// Validates the root of some files as a folder.
pub fn accept(files: &Files) -> Result<(), String> {
    let folder = Folder::read(tree(files)?.tree(), FolderPath::root(), &Joining::default());
    let folder = folder.map_err(|error| error.to_string())?;
    folder.accept().map(drop).map_err(|issues| {
        let issues: Vec<String> = issues.iter().map(ToString::to_string).collect();
        issues.join(", ")
    })
}

/// Removes the content hashes of some builds from objects.
pub fn without_hashes(objects: &[Value], renders: &[&Render]) -> Vec<Value> {
    let mut text = Value::from(objects).to_string();
    for object in renders.iter().flat_map(|render| &render.objects) {
        if let Some(stem) = &object.stem {
            text = text.replace(&object.id.name[stem.len()..], "");
        }
    }
    serde_json::from_str(&text).unwrap_or_default()
}

/// Whether the folder builds under kustomize's default load restrictions.
pub fn is_restricted(files: &Files, folder: &str) -> Result<bool, String> {
    let tree = tree(files)?;
    let graph = graph(tree.tree(), &root(folder)?).map_err(|error| error.to_string())?;
    let mut readers = graph.folders().filter_map(|folder| graph.get(folder));
    Ok(readers.all(|reader| reader.unrestricted().is_empty()))
}

pub fn tree(files: &Files) -> Result<FilesInMemory, String> {
    let mut tree = FilesInMemory::default();
    for (path, content) in files {
        let path = RepoPath::new(path).map_err(|error| error.to_string())?;
        tree.put(&path, content.clone());
    }
    Ok(tree)
}

fn root(folder: &str) -> Result<FolderPath, String> {
    match folder {
        "." => Ok(FolderPath::root()),
        folder => FolderPath::new(folder).map_err(|error| error.to_string()),
    }
}

/// Renders a folder and returns its objects.
pub fn objects(files: &Files, folder: &str) -> Result<Vec<Value>, String> {
    let render = render(files, folder)?;
    Ok(render
        .objects
        .iter()
        .map(|object| object.node.to_value())
        .collect())
}

fn describe(error: &BuildError) -> String {
    error.to_string()
}
