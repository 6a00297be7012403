//! Finds the ConfigMaps in Git from which Kustomizations substitute, and who else uses one of their variables.

use std::collections::{BTreeMap, BTreeSet};

use model::{ApplierBuild, ApplierOwner, FileTree, ReadError, RepoPath};
use serde_json::Value;

use super::access::{Access, Obstacle, Permission};
use super::{Own, Readers};
use crate::expand::{Applier, Expander};
use crate::{Entry, Reach, read_text};

/// The file of each such ConfigMap, by its name. One that several files give or patch has none.
pub(super) type VariableSources = BTreeMap<String, RepoPath>;

fn config_maps_of(build: &ApplierBuild) -> impl Iterator<Item = &str> {
    let sources = build.overrides.variable_sources.iter();
    sources.filter_map(|it| it.strip_prefix("ConfigMap "))
}

fn config_map_in(text: &str, name: &str) -> Option<Value> {
    let documents = text.contains(name).then(|| yaml::values(text).ok())??;
    let is_it = |it: &Value| it["kind"] == "ConfigMap" && it["metadata"]["name"] == name;
    let mut named = documents.into_iter().filter(is_it);
    let only = named.next().filter(|_| named.next().is_none());
    only.filter(|it| it.get("sops").is_none())
}

pub(super) fn find(
    expander: &Expander<'_, '_>,
    live: &[Applier],
) -> Result<VariableSources, ReadError> {
    let reaches = || live.iter().flat_map(|it| &it.builds);
    let names = BTreeSet::from_iter(reaches().flat_map(|it| config_maps_of(&it.build)));

    let mut files = BTreeMap::<_, Vec<_>>::new();
    for file in expander
        .scan
        .files_with_config_maps
        .iter()
        .filter(|_| !names.is_empty())
    {
        let text = read_text(expander.tree, file)?.unwrap_or_default();
        let given = names
            .iter()
            .filter(|name| config_map_in(&text, name).is_some());
        for name in given.filter(|_| reaches().any(|it| it.reads_file(file))) {
            files.entry(*name).or_default().push(file);
        }
    }

    files.retain(|_, files| files.len() == 1);
    Ok(files
        .into_iter()
        .map(|(name, files)| (name.to_owned(), files[0].clone()))
        .collect())
}

/// Returns the document of a ConfigMap in a file.
///
/// # Errors
/// Fails if the file cannot be read.
pub fn read_config_map(
    tree: FileTree<'_>,
    file: &RepoPath,
    name: &str,
) -> Result<Option<Value>, ReadError> {
    Ok(read_text(tree, file)?.and_then(|text| config_map_in(&text, name)))
}

impl Readers {
    /// Returns the name and the file of each ConfigMap in Git that a build substitutes from, lowest first.
    pub fn variable_sources(&self, build: &ApplierBuild) -> Vec<(String, RepoPath)> {
        let known =
            config_maps_of(build).filter_map(|it| self.graph.variable_sources.get_key_value(it));
        known
            .map(|(name, file)| (name.clone(), file.clone()))
            .collect()
    }

    /// Returns the live builds that deploy a file.
    pub fn live_reaches_of(&self, file: &RepoPath) -> Vec<&Reach> {
        let readers = self
            .positions_reading(file)
            .map(|it| &self.graph.readers[it]);
        readers
            .filter(|it| it.is_live)
            .filter_map(|it| it.reach())
            .collect()
    }

    /// Returns why the file of such a ConfigMap is not written, as when another cluster deploys it too.
    pub fn obstacle_to_config_map(&self, file: &RepoPath) -> Option<Obstacle> {
        let reaches = self.live_reaches_of(file);
        let entries = Vec::from_iter(
            reaches
                .iter()
                .filter_map(|it| Some(it.to_file(file)?.entry)),
        );
        let roots = entries.iter().filter_map(|entry| match entry {
            Entry::Kustomization(root) => Some(root),
            Entry::File(_) | Entry::Directory => None,
        });
        let own = Own {
            appliers: reaches.iter().map(|it| &it.build).collect(),
            roots: roots.collect(),
            folder: None,
        };

        let permission = Permission {
            covers_appliers: true,
            ..Permission::default()
        };
        match self.of_file(file, &own).access(permission) {
            Access::Closed(obstacle) => Some(obstacle),
            Access::Own | Access::ReadByOthers | Access::LastResort => None,
        }
    }

    /// Whether anything in this cluster may use a variable of a ConfigMap, apart from the build of one applier.
    ///
    /// # Errors
    /// Fails if a file cannot be read.
    pub fn has_other_user(
        &self,
        tree: FileTree<'_>,
        (config_map, variable): (&str, &str),
        own: &ApplierOwner,
    ) -> Result<bool, ReadError> {
        let names = [None, Some(format!("ConfigMap {config_map}"))];
        if names
            .iter()
            .any(|it| self.graph.foreign_variable_sources.contains(it))
        {
            return Ok(true);
        }

        let token = format!("${{{variable}");
        let has_token = |text: &str| {
            let mut rests = text.split(&token).skip(1);
            rests.any(|rest| !rest.starts_with(|it: char| it.is_ascii_alphanumeric() || it == '_'))
        };

        let live = self.graph.readers.iter().filter(|it| it.is_live);
        for reach in live.filter_map(|it| it.reach()) {
            let build = &reach.build;
            let substitutes = build.owner != *own
                && config_maps_of(build).any(|it| it == config_map)
                && !build.overrides.variables.contains_key(variable);
            if substitutes && has_token(&Value::from(build.overrides.patches.clone()).to_string()) {
                return Ok(true);
            }

            let plain = reach.plain_files(tree.files, &build.path);
            for file in reach.inputs().chain(&plain) {
                let text = read_text(tree, file)?.unwrap_or_default();
                let is_unread = text.contains("ENC[") || has_remote_base(file, &text);
                let is_mounted = (text.contains("configMap") || text.contains("valuesFrom"))
                    && text.contains(config_map);
                if is_mounted || (substitutes && (is_unread || has_token(&text))) {
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }
}

fn has_remote_base(file: &RepoPath, text: &str) -> bool {
    let is_remote = |line: &str| {
        line.trim_start().starts_with("- ")
            && (line.contains("://") || line.contains("github.com/"))
    };
    kustomize::FILE_NAMES.contains(&file.file_name()) && text.lines().any(is_remote)
}
