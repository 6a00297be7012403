//! Finds the other deployments that read a layer of a release.

use std::collections::BTreeSet;

use manifests::kustomize::{self, Graph};
use model::{Files, FolderPath, ReadError, RepoPath};

use super::layer::{Layer, Place};
use super::repository::{Repository, is_yaml, read};
use super::{Release, Workspace, inflated};
use crate::ChartSource;

/// The releases and builds of the whole repository.
pub(super) struct Readers<'a> {
    workspace: &'a Workspace<'a>,
    graph: Graph,
    /// As their documents are written, and as the cluster has them.
    declared: Vec<Release>,
}

impl<'a> Readers<'a> {
    pub(super) fn find(workspace: &'a Workspace<'a>) -> Result<Self, ReadError> {
        let tree = workspace.tree;
        let repository = Repository::read(workspace.folder, tree, workspace.settings)?;
        let graph = kustomize::graph(tree, &FolderPath::root())?;
        let mut declared = repository.releases_of(repository.everywhere()?)?;
        declared.extend(repository.releases_of(&repository.live)?);
        for reader in graph.folders().filter_map(|folder| graph.get(folder)) {
            declared.extend(inflated::of_file(&reader.path, tree)?);
        }
        Ok(Self {
            workspace,
            graph,
            declared,
        })
    }

    /// Names the other releases and builds that change with a layer, which is in this file.
    pub(super) fn of(&self, release: &Release, layer: &Layer, file: &RepoPath) -> BTreeSet<String> {
        // One file may have the ConfigMaps of several releases.
        let is_same_layer =
            |other: &Layer| other.file() == Some(file) && other.value == layer.value;
        let neighbours = self.workspace.releases.iter().filter(|other| {
            !other.is(release)
                && !matches!(layer.place, Place::Entry { .. })
                && other.layers.iter().any(is_same_layer)
        });
        let mut found = BTreeSet::from_iter(neighbours.map(Release::title));

        if matches!(layer.place, Place::Text(_)) {
            found.extend(self.builds_sharing(file));
            found.extend(self.deployed_elsewhere(file));
            return found;
        }
        for other in &self.declared {
            let is_same = is_source_of(other, release);
            let reads = other.files().contains(&file);
            if reads && !is_same {
                found.insert(other.title());
            } else if let Some(carrier) = &other.file
                && is_same
                && (reads || carrier == file)
            {
                found.extend(self.builds_sharing(carrier));
                // Otherwise the applier that is not covered is the one that deploys this release.
                if release.has_own_document() {
                    found.extend(self.deployed_elsewhere(carrier));
                }
            }
        }

        let applications = self.workspace.policy.applications();
        if found.is_empty() && applications.is_some_and(|it| it.shared_values.contains(file)) {
            found.insert("another Application".to_owned());
        }
        found
    }

    /// Names the builds that read a file, if there are several.
    pub(super) fn builds_sharing(&self, file: &RepoPath) -> Vec<String> {
        let mut roots = self.graph.roots(&FolderPath::root());
        roots.retain(|root| self.graph.may_change(root, |input| input == file));
        let shared = roots.iter().filter(|_| roots.len() > 1);
        shared.map(|root| build_name(root)).collect()
    }

    /// Names the builds of appliers that are not covered and read a file. No kustomization shows that a base is
    /// deployed directly, or an overlay twice.
    fn deployed_elsewhere(&self, file: &RepoPath) -> Vec<String> {
        let folder = self.workspace.folder.accept().ok();
        let paths = folder.iter().flat_map(|it| it.other_paths_reading(file));
        paths.map(build_name).collect()
    }

    /// Whether all these readers deploy the release's whole build, so that an override would reach them too.
    pub(super) fn deploy_all_of(&self, release: &Release, readers: &BTreeSet<String>) -> bool {
        let Some(own) = release.object.as_ref().and_then(|it| it.root.as_ref()) else {
            return false;
        };
        let folders = self.graph.folders();
        let including = folders.filter(|it| self.graph.reached_from(it).contains(&own));
        readers.is_subset(&including.chain([own]).map(build_name).collect())
    }

    /// Whether a lower values file looks like one for several environments. No document shows a generated
    /// Application or a plain release, so the files around it have to tell.
    pub(super) fn looks_common(&self, release: &Release, file: &RepoPath) -> bool {
        let own = release.files();
        let Some(last) = own.last().filter(|last| **last != file) else {
            return false;
        };
        let is_in_a_set = || release.file.is_some() && self.is_named_by_application_set(file);
        if release.chart_values_file().as_ref() == Some(file) || is_in_a_set() {
            return true;
        }

        let stem = file.file_name().split('.').next().unwrap_or_default();
        let has_variant = last.file_name().starts_with(stem);
        let mut above = file.parent().ancestors();
        let around_both = above
            .find(|folder| folder.contains(last))
            .unwrap_or_else(FolderPath::root);
        let files = self.workspace.tree.files;
        let around = files.changes_since_below(&Files::default(), &around_both);
        let mut others = around
            .iter()
            .map(|other| &other.path)
            .filter(|other| is_yaml(other));
        let is_in_chart = |other: &RepoPath| matches!(&release.chart, ChartSource::Git(chart) if chart.contains(other));
        match release.file {
            // Its siblings usually have documents too.
            Some(_) => {
                others.any(|other| !is_in_chart(other) && self.may_be_undeclared_values(other))
            }
            None => has_variant || others.any(|other| !release.reads(other)),
        }
    }

    /// An ApplicationSet has templates in its paths, so only the file's name is compared.
    fn is_named_by_application_set(&self, file: &RepoPath) -> bool {
        let tree = self.workspace.tree;
        let all = tree.files.paths();
        let mut texts = all
            .iter()
            .filter(|path| is_yaml(path))
            .filter_map(|path| read(tree, path).ok().flatten());
        texts.any(|text| text.contains("kind: ApplicationSet") && text.contains(file.file_name()))
    }

    /// Whether a YAML file is no manifest, and no release or kustomization names it.
    fn may_be_undeclared_values(&self, file: &RepoPath) -> bool {
        let is_manifest = || {
            let text = read(self.workspace.tree, file).ok().flatten();
            text.is_some_and(|text| text.lines().any(|line| line.starts_with("apiVersion:")))
        };
        let is_declared = || self.declared.iter().any(|it| it.files().contains(&file));
        let is_built = || {
            let mut readers = self.graph.folders().filter_map(|it| self.graph.get(it));
            readers.any(|it| it.path == *file || it.possible_files().any(|input| input == file))
        };
        !is_manifest() && !is_declared() && !is_built()
    }
}

fn build_name(root: &FolderPath) -> String {
    format!("the build {root}")
}

/// Whether a release, read from a document as it is written or from the cluster, is one of the folder.
fn is_source_of(written: &Release, own: &Release) -> bool {
    match (&written.object, &own.object) {
        (Some(_), Some(_)) if own.file.is_none() && written.files() != own.files() => false,
        (Some(written), Some(own)) => {
            own.names.iter().any(|name| name == written.name())
                && (own.file.is_none()
                    || written
                        .file
                        .as_ref()
                        .is_none_or(|file| own.inputs.contains(file)))
        }
        _ => written.name.name == own.name.name && (own.file.is_none() || own.file == written.file),
    }
}
