//! Reads the entries of kustomize's `helmCharts`.

use kustomize::{Graph, OpaqueKind};
use manifests::Folder;
use manifests::folder::helm::resolve;
use model::{FileTree, FolderPath, ReadError, RepoPath};
use serde_json::Value;
use yaml::Step;

use super::layer::Place;
use super::repository::{chart_at, documents};
use super::{Release, first_text, items, rewrite, text};
use crate::ChartSource;

/// The options that are followed, or that do not affect the rendered fields.
const OPTIONS: [&str; 11] = [
    "name",
    "repo",
    "version",
    "releaseName",
    "namespace",
    "valuesFile",
    "valuesInline",
    "includeCRDs",
    "skipHooks",
    "skipTests",
    "debug",
];

pub(super) fn of_folder(folder: &Folder, tree: FileTree<'_>) -> Result<Vec<Release>, ReadError> {
    let mut found = Vec::new();
    let Ok(accepted) = folder.accept() else {
        return Ok(found);
    };
    for (root, render) in folder.renders() {
        if !accepted.is_unapplied_build(root)
            && render
                .unrendered
                .inputs
                .iter()
                .any(|input| input.kind == OpaqueKind::Chart)
        {
            build(accepted.graph(), root, tree, &mut found, false)?;
        }
    }
    Ok(found)
}

/// Adds the releases of a kustomization, with what it does to them. A component also acts on those that are there.
fn build(
    graph: &Graph,
    folder: &FolderPath,
    tree: FileTree<'_>,
    found: &mut Vec<Release>,
    is_component: bool,
) -> Result<(), ReadError> {
    let Some(reader) = graph.get(folder) else {
        return Ok(());
    };

    let mut own = if is_component {
        std::mem::take(found)
    } else {
        Vec::new()
    };
    for resource in &reader.resources {
        if let kustomize::Resource::Folder(base) = &resource.value {
            build(graph, base, tree, &mut own, false)?;
        }
    }
    own.extend(of_file(&reader.path, tree)?);
    for component in &reader.components {
        build(graph, &component.value, tree, &mut own, true)?;
    }

    let kustomization = first_document(tree, &reader.path)?;
    for release in &mut own {
        release
            .rewrites
            .extend(rewrite::read(&kustomization, Some(&reader.path), tree)?);
        release
            .name_prefix
            .insert_str(0, text(&kustomization["namePrefix"]));
        release
            .name_suffix
            .push_str(text(&kustomization["nameSuffix"]));
        if let Some(namespace) = first_text(&[&kustomization["namespace"]]) {
            release.name.namespace = super::release::known(namespace);
        }
    }
    found.extend(own);
    Ok(())
}

fn first_document(tree: FileTree<'_>, file: &RepoPath) -> Result<Value, ReadError> {
    Ok(documents(tree, file)?
        .into_iter()
        .next()
        .unwrap_or_default())
}

pub(super) fn of_file(file: &RepoPath, tree: FileTree<'_>) -> Result<Vec<Release>, ReadError> {
    let (kustomization, directory) = (first_document(tree, file)?, file.parent());
    let home = first_text(&[&kustomization["helmGlobals"]["chartHome"]]).unwrap_or("charts");
    let mut found = Vec::new();

    for (at, entry) in items(&kustomization["helmCharts"]).iter().enumerate() {
        let name = first_text(&[&entry["releaseName"]]).unwrap_or("release-name");
        let chart = chart(entry, &format!("{}/{home}", directory.as_str()), tree);
        let mut release = Release::new(text(&entry["namespace"]), name, chart);
        release.file = Some(file.clone());
        release.add_defaults(tree, false)?;
        if let Some(name) = first_text(&[&entry["valuesFile"]]) {
            match resolve(directory.as_str(), name).filter(|_| !name.contains("://")) {
                Some(path) => release.add_file(tree, &path)?,
                None => release.add_hidden("a valuesFile outside of the repository".to_owned()),
            }
        }

        let path = vec![
            Step::Key("helmCharts".to_owned()),
            Step::Item(at),
            Step::Key("valuesInline".to_owned()),
        ];
        release.add(
            Place::Entry {
                file: file.clone(),
                path,
            },
            &entry["valuesInline"],
        );

        for (key, value) in entry.as_object().into_iter().flatten() {
            if !(OPTIONS.contains(&key.as_str()) || (key == "valuesMerge" && value == "override")) {
                release.refuse(
                    &format!("its entry in {file} has {key}, which is not supported"),
                    "make the change in Git",
                );
            }
        }
        found.push(release);
    }
    Ok(found)
}

/// Kustomize pulls a chart only if its home lacks it.
fn chart(entry: &Value, home: &str, tree: FileTree<'_>) -> ChartSource {
    let name = text(&entry["name"]);
    let [repository, version] = ["repo", "version"].map(|key| first_text(&[&entry[key]]));
    let path = match repository.and(version) {
        Some(version) => format!("{home}/{name}-{version}/{name}"),
        None => format!("{home}/{name}"),
    };
    match (chart_at(tree, &path), repository) {
        (Some(chart), _) => ChartSource::Git(chart),
        (None, Some(repository)) => ChartSource::Remote {
            repository: repository.to_owned(),
            name: name.to_owned(),
            version: version.map(str::to_owned),
        },
        (None, None) => ChartSource::Unknown(format!("this repository has no chart at {path}")),
    }
}
