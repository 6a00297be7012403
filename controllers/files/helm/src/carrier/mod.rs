//! The documents and files that hold the values of a release.
//!
//! `repository` reads the objects that [`releases`] are made of, by `flux`, `argocd` and `inflated` (kustomize's
//! `helmCharts`). Each has a `layer` for every source of values, with its `parts`. `target` decides which may be written, by
//! their other readers. `write` does it with `values_text`, and `check` verifies the result. `merged` reads the values again from other
//! files. `rewrite` knows what changes a chart's output after Helm, and `hidden` which deployed values Git does not give.
//! `routed` reads and writes a document through its parent, and `known_value` takes a parameter from Argo CD's UI.

mod argocd;
mod check;
mod failed_upgrade;
mod flux;
mod hidden;
mod inflated;
mod known_value;
mod layer;
mod merged;
mod parts;
mod post_renderers;
mod release;
mod repository;
mod rewrite;
mod routed;
mod source_file;
mod target;
#[cfg(test)]
mod tests;
mod values_text;
mod write;

use std::collections::BTreeMap;

use deployed::{Index, OwnSources};
use manifests::Folder;
use model::capture::{HelmValues, NamedChart};
use model::{FileTree, ReadError, RepoPath};
use serde_json::Value;

use crate::{ChartSource, ReleaseName};
pub use failed_upgrade::FailedUpgrade;
pub use merged::ValuesField;
pub use release::{Release, installed_as};
use repository::Repository;
pub use routed::Routed;
pub use target::{HiddenValues, Target, UNSHARE};
pub use write::{Stop, Workspace, Written};

/// What the files do not say. Not `Debug`, because manifests may hold passwords.
#[derive(Default, Clone)]
pub struct Settings {
    pub releases: Vec<PlainRelease>,
    pub side_effects: model::capture::SideEffects,
    /// Live Applications of this repository, and Flux's chart sources.
    pub cluster_objects: Vec<Value>,
    /// What a command has read from the cluster.
    pub installed: BTreeMap<ReleaseName, crate::Installed>,
    pub index: Index,
    pub sources: std::sync::Arc<OwnSources>,
    /// The releases whose documents are read through their parents, in the files that they are used with.
    pub routes: Vec<std::sync::Arc<Routed>>,
}

impl From<&HelmValues> for Settings {
    fn from(spec: &HelmValues) -> Self {
        let releases = spec.releases.iter().cloned().map(|named| PlainRelease {
            namespace: Some(named.namespace),
            name: named.name,
            chart: match named.chart {
                NamedChart::Git(path) => ChartSource::Git(path),
                NamedChart::Remote {
                    repository,
                    name,
                    version,
                } => ChartSource::Remote {
                    repository,
                    name,
                    version: Some(version),
                },
            },
            values_files: named.values_files,
        });
        Self {
            releases: releases.collect(),
            side_effects: spec.side_effects(),
            ..Self::default()
        }
    }
}

/// A release that the user names. One without files yields to a document.
#[derive(Debug, Clone)]
pub struct PlainRelease {
    pub namespace: Option<String>,
    pub name: String,
    pub chart: ChartSource,
    /// Lowest first.
    pub values_files: Vec<RepoPath>,
}

/// The manifests that were applied for a release.
#[derive(Clone)]
pub enum Deployed {
    Known {
        current: String,
        older: Vec<String>,
    },
    /// They cannot be read, for this reason.
    Unreadable(String),
}

/// Returns the releases of a folder that is up to date with the tree. Renders nothing.
///
/// # Errors
/// Fails if file content cannot be read.
pub fn releases(
    folder: &Folder,
    tree: FileTree<'_>,
    settings: &Settings,
) -> Result<Vec<Release>, ReadError> {
    let repository = Repository::read(folder, tree, settings)?;
    let mut found = inflated::of_folder(folder, tree)?;
    found.extend(repository.releases_of(&repository.own)?);

    let mut add_applications = |objects| {
        let mut more = repository.releases_of(objects)?;
        more.retain(|release| {
            release.storage_namespace.is_none()
                && release
                    .files()
                    .iter()
                    .any(|file| folder.path().contains(file))
                && found.iter().all(|known| known.owner != release.owner)
        });
        found.extend(more);
        Ok::<_, ReadError>(())
    };
    add_applications(&repository.live)?;
    if repository::has_other_yaml(folder, tree) {
        add_applications(repository.everywhere()?)?;
    }

    for plain in &settings.releases {
        let release = Release::plain(plain, tree)?;
        if !found
            .iter()
            .any(|known| known.is_named(&release.name) || release.is_named(&known.name))
        {
            found.push(release);
        } else if !plain.values_files.is_empty() {
            for known in found
                .iter_mut()
                .filter(|known| release.is_named(&known.name) || known.is_named(&release.name))
            {
                known.refuse(
                    "it has a document, which says what its values are",
                    "do not name values files for it",
                );
            }
        }
    }
    Ok(found)
}

/// Returns the releases of one Application, with the files of a tree. The same sources are ours as for `like`.
///
/// # Errors
/// Fails if file content cannot be read.
pub fn of_application(
    application: &Value,
    like: &Release,
    tree: FileTree<'_>,
) -> Result<Vec<Release>, ReadError> {
    argocd::releases(
        &repository::Object::new(application.clone(), None, false),
        &like.sources,
        tree,
    )
}

/// Returns whether a live Application is that of another environment than the release: it reads other files, or has
/// the values of another document.
///
/// # Errors
/// Fails if file content cannot be read.
pub fn is_other_environment(
    application: &Value,
    release: &Release,
    tree: FileTree<'_>,
) -> Result<bool, ReadError> {
    let mut live = of_application(application, release, tree)?;
    live.retain(|deployed| deployed.files() == release.files());
    let is_live = |one: &Release| {
        live.iter().any(|deployed| {
            deployed.owner == one.owner && deployed.all_values() == one.all_values()
        })
    };
    if live.is_empty() || is_live(release) {
        return Ok(live.is_empty());
    }
    let repository = Repository::read(
        &Folder::new(model::FolderPath::root()),
        tree,
        &Settings::default(),
    )?;
    let all = repository.releases_of(repository.everywhere()?)?;
    Ok(all
        .iter()
        .any(|other| other.file != release.file && is_live(other)))
}

/// Returns a string, or the empty one for anything else.
fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

/// Returns the first of the values that is a string with content.
fn first_text<'v>(values: &[&'v Value]) -> Option<&'v str> {
    values
        .iter()
        .map(|value| text(value))
        .find(|text| !text.is_empty())
}

fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}
