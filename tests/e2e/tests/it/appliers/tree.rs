//! The manifests of a shared folder: reading them, editing them as a colleague does, and comparing them with a cluster.

use std::collections::BTreeMap;

use anyhow::{Result, ensure};
use serde_json::{Map, Value};
use testkit::{GitClone, Repository};

use super::client::{CONFIG_MAP, Client, DEPLOYMENT};

/// The directory that is mirrored and applied.
pub(super) const PATH: &str = "apps";

/// The documents in [`PATH`] by file name without directory and extension, which is the name of their object.
#[derive(Clone, Debug, Default)]
pub(super) struct Tree {
    pub(super) documents: Map<String, Value>,
    paths: BTreeMap<String, String>,
}

impl Tree {
    pub(super) fn read(repository: &Repository, commit: &str) -> Result<Self> {
        let files = read_files(repository, commit, &format!("{PATH}/*.yaml"))?;
        let mut tree = Self::default();
        for (path, text) in files {
            let file = path.rsplit('/').next().unwrap();
            let name = file.trim_end_matches(".yaml").to_owned();
            let earlier = tree.paths.insert(name.clone(), path.to_owned());
            ensure!(earlier.is_none(), "{path} duplicates {earlier:?}");
            tree.documents.insert(name, serde_yaml::from_str(&text)?);
        }
        Ok(tree)
    }

    /// Returns the document of that name, or null.
    pub(super) fn get(&self, name: &str) -> &Value {
        self.documents.get(name).unwrap_or(&Value::Null)
    }

    /// Changes a working tree that is at this state so that it has these documents.
    pub(super) fn write(&self, clone: &GitClone, documents: &Map<String, Value>) -> Result<()> {
        for (name, document) in documents {
            if self.get(name) != document {
                let path = self.paths.get(name).cloned();
                let path = path.unwrap_or_else(|| format!("{PATH}/{name}.yaml"));
                clone.write(&path, &serde_yaml::to_string(document)?)?;
            }
        }
        let mut paths = self.paths.iter();
        paths.try_for_each(|(name, path)| match documents.contains_key(name) {
            true => Ok(()),
            false => clone.remove(path),
        })
    }

    /// Fails unless the namespace has exactly the ConfigMaps and Deployments of these documents.
    pub(super) fn compare(&self, cluster: &Client, namespace: &str) -> Result<()> {
        for resource in [CONFIG_MAP, DEPLOYMENT] {
            let list = cluster.get(&resource.collection(namespace))?;
            let objects = list["items"].as_array().unwrap();
            for object in objects {
                let document = self.get(object["metadata"]["name"].as_str().unwrap());
                let is_equal = document["kind"] == resource.kind
                    && document["data"] == object["data"]
                    && own_labels(document) == own_labels(object)
                    && is_part_of(&document["spec"], &object["spec"]);
                ensure!(is_equal, "Git has {document}\nthe cluster has {object}");
            }
            let documents = self.documents.values();
            let count = documents.filter(|one| one["kind"] == resource.kind).count();
            let (kind, live) = (resource.kind, objects.len());
            ensure!(count == live, "{count} {kind}s in Git and {live} live");
        }
        Ok(())
    }
}

/// Returns the text of a commit's files that match a pathspec and are not empty.
pub(super) fn read_files(
    repository: &Repository,
    commit: &str,
    pattern: &str,
) -> Result<BTreeMap<String, String>> {
    // One process for all files; each line is `COMMIT:PATH`, a NUL, and the text.
    let lines = repository.git(&["grep", "-z", "-e", "", commit, "--", pattern])?;
    let mut files = BTreeMap::<String, String>::new();
    for (name, text) in lines.lines().filter_map(|line| line.split_once('\0')) {
        let file = files
            .entry(name[commit.len() + 1..].to_owned())
            .or_default();
        file.extend([text, "\n"]);
    }
    Ok(files)
}

/// The label that the kustomization of a test folder adds to every object.
pub(super) const SUPPLIED_LABEL: &str = "team";

fn own_labels(object: &Value) -> Vec<(&String, &Value)> {
    let labels = object["metadata"]["labels"].as_object().into_iter();
    let is_own = |key: &str| key != SUPPLIED_LABEL && !key.contains("fluxcd.io");
    labels.flatten().filter(|(key, _)| is_own(key)).collect()
}

/// Returns whether `whole` is `part` with more fields, such as defaults.
fn is_part_of(part: &Value, whole: &Value) -> bool {
    match (part, whole) {
        (Value::Object(fields), _) => fields.iter().all(|(key, one)| is_part_of(one, &whole[key])),
        (Value::Array(parts), Value::Array(items)) => {
            parts.len() == items.len() && parts.iter().zip(items).all(|(a, b)| is_part_of(a, b))
        }
        _ => part == whole,
    }
}
