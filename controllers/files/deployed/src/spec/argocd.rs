//! Argo CD's Application.

use std::sync::LazyLock;

use model::{ApplierOwner, FolderPath, RepoPath};
use regex::{Captures, Regex};
use serde_json::Value;

use super::{Object, Pairs, first};
use crate::Source;

pub const APPLICATION: (&str, &str) = ("argoproj.io", "Application");

static VARIABLE: LazyLock<Option<Regex>> = LazyLock::new(|| {
    Regex::new(r"\$ARGOCD_APP_([A-Za-z0-9_]+)|\$\{ARGOCD_APP_([A-Za-z0-9_]+)\}").ok()
});

pub type Application = Object<ApplicationSpec, ApplicationStatus>;

fields! {
    ApplicationSpec {
        "source" => source: ApplicationSource,
        "sources" => sources: Vec<ApplicationSource>,
        "sourceHydrator" => hydrator: Option<Hydrator>,
        "destination" => destination: Destination,
        "ignoreDifferences" => ignore_differences: Vec<IgnoreDifference>,
        "project" => project: String,
        no_effect: ["info", "revisionHistoryLimit", "syncPolicy"],
    }

    ApplicationSource {
        "repoURL" => repo_url: String,
        "targetRevision" => target_revision: String,
        "path" => path: Option<String>,
        "chart" => chart: String,
        "ref" => reference: String,
        "directory" => directory: Option<Directory>,
        "kustomize" => kustomize: Option<Kustomize>,
        "helm" => helm: Option<Helm>,
        "plugin" => plugin: Option<Plugin>,
        no_effect: ["name"],
    }

    Directory {
        "recurse" => recurse: bool,
        "include" => include: String,
        "exclude" => exclude: String,
        unknown: ["jsonnet"],
    }

    Kustomize {
        "namespace" => namespace: String,
        "namePrefix" => name_prefix: String,
        "nameSuffix" => name_suffix: String,
        "components" => components: Vec<String>,
        "commonLabels" => common_labels: Pairs,
        "labelWithoutSelector" => label_without_selector: bool,
        "labelIncludeTemplates" => label_include_templates: bool,
        "commonAnnotations" => common_annotations: Pairs,
        "images" => images: Vec<String>,
        "replicas" => replicas: Vec<Replicas>,
        "patches" => patches: Vec<Value>,
        no_effect: ["forceCommonAnnotations", "forceCommonLabels", "ignoreMissingComponents"],
        unknown: ["apiVersions", "commonAnnotationsEnvsubst", "kubeVersion", "version"],
    }

    Replicas {
        "name" => name: String,
        "count" => count: Value,
    }

    Helm {
        "releaseName" => release_name: String,
        "namespace" => namespace: String,
        "valueFiles" => value_files: Vec<String>,
        "ignoreMissingValueFiles" => ignores_missing_files: bool,
        "values" => values: Option<String>,
        "valuesObject" => values_object: Value,
        "parameters" => parameters: Vec<Parameter>,
        "fileParameters" => file_parameters: Vec<FileParameter>,
        "skipSchemaValidation" => skips_schema: bool,
        no_effect: ["passCredentials"],
        unknown: ["apiVersions", "kubeVersion", "skipCrds", "skipTests", "version"],
    }

    Parameter {
        "name" => name: String,
        "value" => value: String,
        "forceString" => is_string: bool,
    }

    FileParameter {
        "name" => name: String,
        unknown: ["path"],
    }

    /// Its presence makes the output unknown.
    Plugin {
        "name" => name: String,
        unknown: ["env", "parameters"],
    }

    /// Its presence makes the output unknown.
    Hydrator {
        "drySource" => dry_source: ApplicationSource,
        "syncSource" => sync_source: SyncSource,
        unknown: ["hydrateTo"],
    }

    SyncSource {
        "repoURL" => repo_url: String,
        "targetBranch" => target_branch: String,
        "path" => path: Option<String>,
    }

    Destination {
        "name" => name: String,
        "server" => server: String,
        "namespace" => namespace: String,
    }

    /// A field that another manager owns exists, so `managedFieldsManagers` cannot explain a missing one.
    IgnoreDifference {
        "group" => group: String,
        "kind" => kind: String,
        "namespace" => namespace: String,
        "name" => name: String,
        "jsonPointers" => json_pointers: Vec<String>,
        "jqPathExpressions" => jq_paths: Vec<String>,
        no_effect: ["managedFieldsManagers"],
    }

    ApplicationStatus {
        "controllerNamespace" => controller_namespace: String,
        "sourceType" => source_type: String,
        "sourceTypes" => source_types: Vec<String>,
        "resources" => resources: Option<Vec<Resource>>,
    }

    Resource {
        "group" => group: String,
        "version" => version: String,
        "kind" => kind: String,
        "namespace" => namespace: String,
        "name" => name: String,
        "hook" => is_hook: bool,
        "requiresPruning" => requires_pruning: bool,
    }
}

impl Application {
    /// Returns how its objects are tracked. Only an Application in Argo CD's own namespace goes by its name alone.
    pub fn owner(&self) -> ApplierOwner {
        let (namespace, name) = (&self.metadata.namespace, &self.metadata.name);
        let instance = match first(&[&self.status.controller_namespace]) {
            Some(own) if own != namespace => format!("{namespace}_{name}"),
            _ => name.clone(),
        };
        ApplierOwner::ArgoCd { instance }
    }

    /// Returns its sources, each with its index among `spec.sources`.
    pub fn sources(&self) -> impl Iterator<Item = (Option<usize>, &ApplicationSource)> {
        let several = self
            .spec
            .sources
            .iter()
            .enumerate()
            .map(|(index, source)| (Some(index), source));
        several.chain(
            self.spec
                .sources
                .is_empty()
                .then_some((None, &self.spec.source)),
        )
    }

    /// Returns what Argo CD has found a source to be, such as `Helm`; empty before its first comparison.
    pub fn source_type(&self, index: Option<usize>) -> &str {
        let listed = index.and_then(|index| self.status.source_types.get(index));
        listed.unwrap_or(&self.status.source_type)
    }

    pub fn has_chart(&self) -> bool {
        self.sources().any(|(index, source)| {
            self.source_type(index) == "Helm" || !source.chart.is_empty() || source.helm.is_some()
        })
    }

    /// Returns whether it sets Helm values itself, above all files.
    pub fn has_inline_values(&self) -> bool {
        let mut all = self
            .sources()
            .filter_map(|(_, source)| source.helm.as_ref());
        all.any(|helm| {
            helm.values.is_some() || !helm.values_object.is_null() || !helm.parameters.is_empty()
        })
    }

    /// Resolves an entry of a source's `valueFiles`. Returns `None` for a URL, and for a file of a packaged chart.
    pub fn values_file(&self, index: Option<usize>, name: &str) -> Option<ValuesFile> {
        if name.contains("://") {
            return None;
        }

        let (_, own) = self.sources().find(|(at, _)| *at == index)?;
        let name = self.with_build_environment(own, name);
        let (index, holder, path) = if let Some(lent) = name.strip_prefix('$') {
            let (reference, path) = lent.split_once('/')?;
            let (index, holder) = self
                .sources()
                .find(|(_, source)| source.reference == reference)?;
            (index, holder, path.to_owned())
        } else {
            let directory = if name.starts_with('/') {
                ""
            } else {
                own.path.as_deref()?
            };
            (index, own, format!("{directory}/{name}"))
        };

        let path = FolderPath::root().resolve(&path)?.as_repo_path()?.clone();
        Some(ValuesFile {
            path,
            source: holder.source(),
            index,
        })
    }

    /// Fills in the variables that are the same for every commit. Others stay.
    fn with_build_environment(&self, source: &ApplicationSource, text: &str) -> String {
        let fill = |found: &Captures<'_>| {
            let name = found.get(1).or(found.get(2)).map_or("", |it| it.as_str());
            match (name, self.owner()) {
                ("NAME", ApplierOwner::ArgoCd { instance }) => instance,
                ("NAMESPACE", _) => self.spec.destination.namespace.clone(),
                ("PROJECT_NAME", _) => self.spec.project.clone(),
                ("SOURCE_PATH", _) => source.path.clone().unwrap_or_default(),
                ("SOURCE_TARGET_REVISION", _) => source.target_revision.clone(),
                _ => found[0].to_owned(),
            }
        };
        VARIABLE
            .as_ref()
            .map_or(text.into(), |it| it.replace_all(text, fill))
            .into_owned()
    }

    pub fn values_files(&self) -> impl Iterator<Item = ValuesFile> {
        self.sources().flat_map(move |(index, source)| {
            let names = source.helm.iter().flat_map(|helm| &helm.value_files);
            names.filter_map(move |name| self.values_file(index, name))
        })
    }
}

/// A values file, and the source that has it.
#[derive(PartialEq)]
pub struct ValuesFile {
    pub path: RepoPath,
    pub source: Source,
    pub index: Option<usize>,
}

impl ApplicationSource {
    pub fn source(&self) -> Source {
        Source::new(
            &self.repo_url,
            first(&[&self.target_revision]).unwrap_or("HEAD"),
        )
    }
}

impl Destination {
    /// Returns the cluster, unless it is known to be the one that Argo CD runs in.
    pub fn remote_cluster(&self) -> Option<&str> {
        let is_local =
            self.name == "in-cluster" || self.server.starts_with("https://kubernetes.default.svc");
        (!is_local).then(|| first(&[&self.name, &self.server]).unwrap_or_default())
    }
}
