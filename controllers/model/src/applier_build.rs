//! What one applier builds from a repository. The crate `deployed` reads and renders it.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::{ApplierOwner, FieldPath, FolderPath, ResourceId};

/// One path of a Kustomization or an Application, with the settings that change its output.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ApplierBuild {
    pub owner: ApplierOwner,
    /// The directory that it builds, which may be outside of the target's folder.
    pub path: FolderPath,
    pub files: FileSelection,
    pub naming: Naming,
    pub components: Vec<FolderPath>,
    #[serde(skip)]
    pub overrides: Overrides,
    pub ignored: Vec<IgnoredFields>,
    /// A setting whose effect on the output is not known.
    pub unmodelled: Option<String>,
    #[serde(default)]
    pub decryption: Decryption,
    /// The Secret with which it fetches the repository.
    #[serde(default)]
    pub git_credential: Option<ResourceId>,
}

/// Whether an applier decrypts SOPS documents.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Decryption {
    /// It may, with keys that are not known.
    #[default]
    Unknown,
    Off,
    /// It does, with the keys in this Secret of the cluster that it deploys to.
    WithSecret(ResourceId),
}

/// Which files below its path an applier reads.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileSelection {
    /// Whether it reads the subdirectories of a path that has no kustomization.
    pub is_recursive: bool,
    /// Argo CD's globs, relative to the path.
    pub include: String,
    pub exclude: String,
    /// Flux's patterns, relative to the root of the repository.
    pub ignore: String,
    /// The only directories that it fetches; empty for all.
    pub directories: Vec<FolderPath>,
}

/// What a build does to the names and namespaces of its documents. An empty string changes nothing.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Naming {
    /// Replaces the namespace of every document.
    pub namespace: String,
    /// The namespace of objects that have none after the build.
    pub default_namespace: String,
    pub prefix: String,
    pub suffix: String,
}

/// The values that an applier sets. They may hold substituted secrets, so they are neither printed nor serialized.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Overrides {
    /// Entries of the lists of these names in a kustomization.
    pub images: Vec<Value>,
    pub replicas: Vec<Value>,
    pub patches: Vec<Value>,
    pub labels: Vec<Value>,
    pub common_labels: BTreeMap<String, String>,
    pub common_annotations: BTreeMap<String, String>,
    /// Set after the build, and only in each object's own metadata.
    pub object_labels: BTreeMap<String, String>,
    pub object_annotations: BTreeMap<String, String>,
    /// Flux's `postBuild.substitute`. No render uses it, because tokens stay.
    pub variables: BTreeMap<String, String>,
    /// Flux's `postBuild.substituteFrom`, as `ConfigMap NAME` or `a Secret`. Only messages use it.
    pub variable_sources: Vec<String>,
}

impl Overrides {
    /// Whether a build gives the same output with both.
    pub fn builds_like(&self, other: &Self) -> bool {
        Self {
            variables: other.variables.clone(),
            variable_sources: other.variable_sources.clone(),
            ..self.clone()
        } == *other
    }
}

/// Fields that an applier does not correct, so that an object may lack them although their commit counts as applied.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct IgnoredFields {
    /// Each is `None` if it selects every object.
    pub group: Option<String>,
    pub kind: Option<String>,
    pub namespace: Option<String>,
    pub name: Option<String>,
    /// The keys that lead to each field. A path covers that field in every item of the lists on its way.
    pub paths: Vec<Vec<String>>,
    /// Limits them to the list items of this name.
    pub item: Option<String>,
}

impl ApplierBuild {
    /// The unmodelled setting of a path that Helm renders.
    pub const CHART: &str = "a chart";
    /// The same for a branch that Argo CD's hydrator writes.
    pub const HYDRATOR: &str = "the hydrator";
    /// The same for a build that only the status has recorded, after a start. Edits wait until it is read.
    pub const UNREAD: &str = "a spec that has not been read yet";
    /// The same once the API server has refused that read, or the applier is gone.
    pub const UNREADABLE: &str = "a spec that cannot be read";

    /// Returns whether its settings are still to be read.
    pub fn is_unread(&self) -> bool {
        self.unmodelled.as_deref() == Some(Self::UNREAD)
    }

    /// Returns a build without settings.
    pub fn new(owner: ApplierOwner, path: FolderPath) -> Self {
        Self {
            owner,
            path,
            files: FileSelection::default(),
            naming: Naming::default(),
            components: Vec::new(),
            overrides: Overrides::default(),
            ignored: Vec::new(),
            unmodelled: None,
            decryption: Decryption::Unknown,
            git_credential: None,
        }
    }

    /// Returns whether both build the same files of one path.
    pub fn has_files_of(&self, other: &Self) -> bool {
        let (own, others) = (&self.files, &other.files);
        (&self.path, &own.include, &own.exclude) == (&other.path, &others.include, &others.exclude)
    }

    /// Returns whether the applier leaves this field of an object as it finds it.
    pub fn ignores(&self, id: &ResourceId, kind: &str, field: &FieldPath) -> bool {
        let namespace = id
            .namespace
            .as_ref()
            .map_or("", |namespace| namespace.as_str());
        let selects = |wanted: &Option<String>, text: &str| {
            wanted.as_ref().is_none_or(|wanted| wanted == text)
        };
        let overlaps = |path: &Vec<String>| {
            path.iter()
                .zip(field.keys())
                .all(|(one, other)| one == other)
        };

        self.ignored.iter().any(|rule| {
            selects(&rule.group, &id.type_id.group)
                && selects(&rule.kind, kind)
                && selects(&rule.namespace, namespace)
                && selects(&rule.name, id.name.as_str())
                && rule.paths.iter().any(overlaps)
                && rule
                    .item
                    .as_ref()
                    .is_none_or(|name| field.may_have_item(name))
        })
    }
}

impl Naming {
    /// Returns the naming of a kustomization that an applier has written this one into.
    #[must_use]
    pub fn replacing(&self, own: &Self) -> Self {
        let either = |new: &String, old: &String| if new.is_empty() { old } else { new }.clone();
        Self {
            namespace: either(&self.namespace, &own.namespace),
            default_namespace: self.default_namespace.clone(),
            prefix: either(&self.prefix, &own.prefix),
            suffix: either(&self.suffix, &own.suffix),
        }
    }

    /// Returns the effect of `inner`, followed by this one.
    #[must_use]
    pub fn around(&self, inner: &Self) -> Self {
        Self {
            prefix: format!("{}{}", self.prefix, inner.prefix),
            suffix: format!("{}{}", inner.suffix, self.suffix),
            ..self.replacing(inner)
        }
    }

    pub fn has_affixes(&self) -> bool {
        !self.prefix.is_empty() || !self.suffix.is_empty()
    }

    /// Returns the namespace in which a document is applied.
    pub fn namespace_of<'a>(&'a self, written: Option<&'a str>) -> Option<&'a str> {
        let choices = [
            &self.namespace,
            written.unwrap_or_default(),
            &self.default_namespace,
        ];
        choices.into_iter().find(|namespace| !namespace.is_empty())
    }

    /// Returns the name under which a document is applied.
    pub fn name_of(&self, group: &str, kind: &str, written: &str) -> String {
        match (group, kind) {
            ("", "Namespace") if !self.namespace.is_empty() => self.namespace.clone(),
            _ if Self::takes_affixes(group, kind) => {
                format!("{}{written}{}", self.prefix, self.suffix)
            }
            _ => written.to_owned(),
        }
    }

    /// Gives a document the name and namespace under which it is applied, as if its kind were namespaced.
    pub fn apply(&self, document: &mut Value) {
        let metadata = &document["metadata"];
        let (Some(kind), Some(name)) = (document["kind"].as_str(), metadata["name"].as_str())
        else {
            return;
        };
        let api_version = document["apiVersion"].as_str().unwrap_or_default();
        let (group, _) = api_version.split_once('/').unwrap_or_default();

        let name = self.name_of(group, kind, name);
        if let Some(namespace) = self.namespace_of(metadata["namespace"].as_str()) {
            document["metadata"]["namespace"] = namespace.into();
        }
        document["metadata"]["name"] = name.into();
    }

    /// Returns whether kustomize adds prefixes and suffixes to the names of a kind.
    pub fn takes_affixes(group: &str, kind: &str) -> bool {
        !matches!(
            (group, kind),
            (_, "CustomResourceDefinition" | "Namespace")
                | ("apiregistration.k8s.io", "APIService")
        )
    }
}

impl fmt::Debug for Overrides {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Overrides")
    }
}
