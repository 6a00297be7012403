//! Finds the Helm releases of a folder, and the kinds that the cluster says they have. Renders nothing.

use std::collections::BTreeSet;

use applier_api::installer::applications;
use deployed::spec::argocd::Application;
use helm::ChartSource;
use helm::carrier::{Release, Settings};
use k8s_openapi::api::core::v1::Secret;
use kube::api::ListParams;
use manifests::folder::{Folder, TypeCatalog};
use model::{ApplierOwner, FileTree, Namespace, TypeId};
use serde_json::Value;

use super::folder::default_types;
use super::rules::secrets;
use super::script::Script;
use super::setup::{Lookup, lookup};
use crate::Problem;
use crate::cluster::Cluster;
use crate::disk::unread;

/// Knows what is deployed. The default knows nothing.
#[derive(Default)]
pub(super) struct Releases<'a> {
    cluster: Option<&'a Cluster>,
    applications: Vec<Value>,
    settings: Settings,
}

/// The API group, kind and namespace of an object. The namespace may be empty.
type Kind = [String; 3];

impl<'a> Releases<'a> {
    pub(super) fn read(
        cluster: &'a Cluster,
        deployments: &crate::deployments::Deployments,
    ) -> Result<Self, Problem> {
        let api = applier_api::client::Api(Some(cluster.applier_client.clone()));
        let applications = cluster
            .block_on(applications(&api))
            .map_err(anyhow::Error::msg)?;
        let ours = applications
            .iter()
            .filter(|live| deployments.sources.is_read_by(&Application::read(live)));
        let settings = Settings {
            sources: deployments.sources.clone(),
            index: deployments.index.clone(),
            cluster_objects: ours.cloned().collect(),
            ..Settings::default()
        };
        Ok(Self {
            cluster: Some(cluster),
            applications,
            settings,
        })
    }

    /// Returns the live Applications that read the repository.
    pub(super) fn into_applications(self) -> Vec<Value> {
        self.settings.cluster_objects
    }

    pub(super) fn of(&self, folder: &Folder, tree: FileTree<'_>) -> Result<Vec<Release>, Problem> {
        Ok(helm::carrier::releases(folder, tree, &self.settings).map_err(unread)?)
    }

    /// Returns the namespaces and types of the releases' objects, except Secrets, whose edits never become values.
    /// `is_wanted` gets the group and the kind.
    pub(super) fn collections(
        &self,
        releases: &[Release],
        catalog: &TypeCatalog,
        own: &Namespace,
        is_wanted: impl Fn(&str, &str) -> bool,
        script: &mut Script,
    ) -> Result<BTreeSet<(Option<Namespace>, TypeId)>, Problem> {
        let (mut found, mut unknown) = (BTreeSet::new(), Vec::new());
        for release in releases {
            let home = Namespace::new(&release.name.namespace).unwrap_or_else(|_| own.clone());
            let kinds = match &release.storage_namespace {
                Some(at) => self.stored(
                    Namespace::new(at).as_ref().unwrap_or(own),
                    &release.name.name,
                )?,
                None => self.synced(release),
            };
            if kinds.is_empty() {
                unknown.push(release.name.name.as_str());
                found.extend(default_types().map(|it| (Some(home.clone()), it)));
            }
            found.extend(kinds.iter().filter_map(|[group, kind, namespace]| {
                let known = catalog
                    .find(group, kind)
                    .filter(|it| it.type_id != secrets() && is_wanted(group, kind))?;
                let namespace = Namespace::new(namespace).unwrap_or_else(|_| home.clone());
                Some((known.namespaced.then_some(namespace), known.type_id.clone()))
            }));
        }
        if !unknown.is_empty() {
            script.note(&format!("The objects of these releases are unknown, so the WatchRule has the usual types for them: {}.", unknown.join(", ")));
        }
        Ok(found)
    }

    fn stored(&self, namespace: &Namespace, name: &str) -> Result<Vec<Kind>, Problem> {
        // A name with a `${…}` token is no label value.
        let Some(cluster) = self.cluster.filter(|_| !name.contains('$')) else {
            return Ok(Vec::new());
        };
        let api = kube::Api::<Secret>::namespaced(cluster.client.clone(), namespace.as_str());
        let deployed =
            ListParams::default().labels(&format!("owner=helm,status=deployed,name={name}"));
        let Lookup::Found(list) = lookup(
            "the Secrets of a release",
            cluster.block_on(api.list(&deployed)),
        )?
        else {
            return Ok(Vec::new());
        };
        let manifests = list.iter().filter_map(|it| {
            let stored = helm_runner::decode_release(&serde_json::json!(it.data))?;
            helm::search::manifests(&stored.manifest).ok()
        });
        let kind = |it: &Value| {
            let version = text(&it["apiVersion"]);
            [
                version.split_once('/').unwrap_or_default().0.to_owned(),
                text(&it["kind"]),
                text(&it["metadata"]["namespace"]),
            ]
        };
        Ok(manifests.flatten().map(|it| kind(&it.value)).collect())
    }

    fn synced(&self, release: &Release) -> Vec<Kind> {
        let Some(ApplierOwner::ArgoCd { instance }) = &release.owner else {
            return Vec::new();
        };
        let named = self
            .applications
            .iter()
            .map(Application::read)
            .filter(|live| live.metadata.name == *instance);
        let resources = named.filter_map(|live| live.status.resources).flatten();
        resources
            .filter(|resource| !resource.is_hook)
            .map(|resource| [resource.group, resource.kind, resource.namespace])
            .collect()
    }
}

pub(super) fn note_helm(
    releases: &[Release],
    tree: FileTree<'_>,
    operator: &Namespace,
    script: &mut Script,
) {
    script.note("Edits of Helm releases become values, once the operator may run their charts' templates, which have no sandbox. Unless it has these values already:");
    let mut command = format!(
        "  helm upgrade gitops-reverser charts/gitops-reverser -n {operator} --reuse-values --set helmValues.enabled=true"
    );
    let sources = Vec::from_iter(chart_sources(releases, tree)).join(",");
    if !sources.is_empty() {
        command += &format!(
            " --set helmValues.followSources=true --set 'helmValues.chartSources={{{sources}}}'"
        );
    }
    script.comment(&command);
    script.comment(match sources.is_empty() {
        true => "--no-helm leaves their output alone.",
        false => "Keep the chartSources that it has already. --no-helm leaves their output alone.",
    });
}

/// Returns the repositories that the operator has to download from. Flux serves the charts of its releases.
pub(super) fn chart_sources(releases: &[Release], tree: FileTree<'_>) -> BTreeSet<String> {
    let downloaded = releases
        .iter()
        .filter(|release| !matches!(release.owner, Some(ApplierOwner::HelmRelease { .. })));
    let repositories = downloaded.flat_map(|release| match &release.chart {
        ChartSource::Remote { repository, .. } => vec![repository.clone()],
        ChartSource::Git(folder) | ChartSource::GitTemplates(folder) => {
            helm_runner::repositories_of(tree, folder)
        }
        ChartSource::OtherRepository(chart) => Vec::from_iter(chart.address()),
        ChartSource::Unknown(_) => Vec::new(),
    });

    // A login must not be printed, and a quote would end the argument.
    let is_plain = |url: &String| {
        url.chars()
            .all(|letter| letter.is_ascii_alphanumeric() || ":/._-~%".contains(letter))
    };
    repositories
        .filter(is_plain)
        .map(|url| {
            if url.contains("://") {
                url
            } else {
                format!("oci://{url}")
            }
        })
        .collect()
}

fn text(value: &Value) -> String {
    value.as_str().unwrap_or_default().to_owned()
}
