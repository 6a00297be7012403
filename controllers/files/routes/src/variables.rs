//! Reads the variables that Git gives a Kustomization, and changes one in the ConfigMap that has it.

use std::collections::BTreeMap;

use deployed::spec::{Pairs, Read as _};
use deployed::{Change, read_config_map};
use kustomize::Cache;
use kustomize::overlay::Overlay;
use model::{FileTree, ReadError, RepoPath};
use serde_json::Value;

use crate::path::Step;
use crate::source::Source;
use crate::{Files, Obstacle, Route, Site, Stop};

/// Not `Debug`, because the value may be a password.
pub(crate) struct Variable {
    pub(crate) value: String,
    /// The name and the file of its ConfigMap. `None` if the Kustomization spells it out.
    pub(crate) config_map: Option<(String, RepoPath)>,
}

impl Route {
    /// Returns those of the child's ConfigMaps. A Secret is never read.
    pub(crate) fn config_map_variables(
        &self,
        tree: FileTree<'_>,
    ) -> Result<BTreeMap<String, Variable>, ReadError> {
        let mut all = BTreeMap::new();
        for source @ (name, file) in &self.variable_sources {
            let config_map = read_config_map(tree, file, name)?.unwrap_or_default();
            let texts = config_map["data"].as_object().into_iter().flatten();
            all.extend(texts.filter_map(|(key, value)| {
                let value = value.as_str()?.to_owned();
                Some((
                    key.clone(),
                    Variable {
                        value,
                        config_map: Some(source.clone()),
                    },
                ))
            }));
        }
        Ok(all)
    }

    /// The same with those of its document, which win.
    pub(crate) fn variables(
        &self,
        tree: FileTree<'_>,
        document: &Value,
    ) -> Result<BTreeMap<String, Variable>, ReadError> {
        let mut all = self.config_map_variables(tree)?;
        let inline = Pairs::read(&document["spec"]["postBuild"]["substitute"]).into_iter();
        all.extend(inline.map(|(name, value)| {
            (
                name,
                Variable {
                    value,
                    config_map: None,
                },
            )
        }));
        Ok(all)
    }

    /// Returns the file in which a ConfigMap has another value, if only the child uses that variable.
    pub(crate) fn write_variable(
        &self,
        site: Site<'_>,
        (config_map, file): &(String, RepoPath),
        (name, value): (&str, &str),
    ) -> Result<Files, Stop> {
        let refused = |why: &str| {
            let reason = format!("the variable {name} comes from {file}, and {why}");
            Stop::Refused(Obstacle {
                file: Some(file.clone()),
                ..Obstacle::new(reason)
            })
        };
        let of_readers = || {
            site.readers
                .obstacle_to_config_map(file)
                .map(Obstacle::from)
        };
        if let Some(obstacle) = site.obstacle_to(file).or_else(of_readers) {
            return Err(Stop::Refused(obstacle));
        }
        if site
            .readers
            .has_other_user(site.tree, (config_map, name), &self.child)?
        {
            return Err(refused("another application may use it too"));
        }

        let edited = Source::read(site.tree, file, false)?.and_then(|source| {
            let is_it =
                |it: &Value| it["kind"] == "ConfigMap" && it["metadata"]["name"] == **config_map;
            let document = source.documents.iter().position(|it| is_it(&it.value))?;
            let path = ["data", name].map(|key| Step::Key(key.to_owned()));
            source.edit((document, &path), Some(&value.into()), false)
        });
        let files = Files::from([(
            file.clone(),
            Some(edited.ok_or_else(|| refused("that cannot be edited"))?),
        )]);

        let is_the_edit = |change: &Change| {
            let new = change.new.as_ref();
            new.is_some_and(|it| {
                it["metadata"]["name"] == **config_map && it["data"][name] == value
            })
        };
        let after = Overlay::new(site.tree, &files);
        for reach in site.readers.live_reaches_of(file) {
            let render =
                |tree| reach.render(tree, &reach.to_file(file)?.entry, &mut Cache::default());
            let changes = render(site.tree)
                .zip(render(after.tree()))
                .map(|(old, new)| new.changes_since(&old));
            if !changes.is_some_and(|all| !all.is_empty() && all.iter().all(is_the_edit)) {
                return Err(refused(
                    "a new value there would not change just that ConfigMap",
                ));
            }
        }
        Ok(files)
    }
}
