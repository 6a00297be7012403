//! Reads the checkout and the appliers, and decides whether the target is for one folder or for all applications below it.

use std::collections::BTreeSet;

use crate::disk::unread;
use applier_api::census::{Census, Name, Shape};
use applier_api::client::Api;
use crds::git_target::{Appliers, InventoryWatch, Routes};
use deployed::{Index, OwnSources, Source};
use kube::api::{ListParams, Request};
use manifests::folder::{Folder, Joining};
use model::{FileTree, RepositoryUrl};
use model::{Namespace, ResourceId, wildcard};
use serde_json::{Value, json};

use super::applications::{self, Choices, Survey};
use super::configuration::{Hub, Reference};
use super::dry_run::DryRun;
use super::folder::{self, Options, Target};
use super::releases::Releases;
use super::script::Script;
use super::{Arguments, appliers, objects, setup};
use crate::Problem;
use crate::checkout::Checkout;
use crate::cluster::Cluster;
use crate::commands::own_name;
use crate::deployments::Deployments;
use crate::disk::Disk;

/// The name of the management cluster's KubeProvider, unless a flag has another.
const HUB: &str = "hub";
/// How many objects of a folder are looked for, to find its namespace.
const MAX_LOOKUPS: usize = 5;

pub(super) struct Scene<'a> {
    pub(super) arguments: &'a Arguments,
    pub(super) cluster: &'a Cluster,
    pub(super) checkout: &'a Checkout,
    pub(super) url: &'a RepositoryUrl,
    pub(super) branch: &'a str,
    /// Whether this is a later run for an existing target.
    pub(super) has_target: bool,
    /// `spec.appliers` of the existing target.
    pub(super) stored: Option<&'a Appliers>,
    /// The name of the target.
    pub(super) name: &'a str,
}

/// What follows from the checkout and the appliers.
pub(super) struct Derived {
    pub(super) target: Target,
    pub(super) hub: Option<Hub>,
    pub(super) applier_namespaces: BTreeSet<String>,
    pub(super) cluster_name: Option<String>,
    /// Set for a target of several applications.
    pub(super) dry_run: Option<DryRun>,
}

impl Scene<'_> {
    pub(super) fn target(&self, options: Options, script: &mut Script) -> Result<Derived, Problem> {
        let Self {
            arguments,
            cluster,
            checkout,
            ..
        } = self;
        let disk = Disk::read_around(&checkout.root, &checkout.folder)?;
        let urls = [checkout.remote_urls(), vec![self.url.to_string()]].concat();
        let deployments = Deployments::read(cluster, checkout, disk.tree(), &urls)?;
        let census = cluster
            .block_on(Census::read(
                &Api(Some(cluster.applier_client.clone())),
                None,
            ))
            .map_err(anyhow::Error::msg)?;

        let default = checkout
            .git(&["symbolic-ref", "--short", "refs/remotes/origin/HEAD"])
            .ok();
        let is_default =
            default.is_none_or(|default| default.strip_prefix("origin/") == Some(self.branch));
        let (repository, branch) = (self.url.id(), self.branch);
        let mut sources = OwnSources {
            repositories: vec![repository.clone()],
            followed: [branch.to_owned()].into(),
            is_exact: true,
            ..OwnSources::default()
        };
        sources
            .followed
            .extend(is_default.then(|| "HEAD".to_owned()));
        let index = Index::default();
        let survey = Survey {
            checkout,
            index: &index,
            sources: &sources,
            census: &census,
            cluster: &cluster.names,
            folder: &checkout.folder,
            is_own_source: &|source: &Source| {
                source.is_in(&repository)
                    && (source.branch == branch || (is_default && source.branch == "HEAD"))
            },
        };

        let has_flag_for_all = arguments.cluster_scoped
            || arguments.appliers
            || arguments.all_namespaces
            || arguments.all_routes
            || !arguments.shared_with.is_empty()
            || !arguments.edit_source.is_empty()
            || !arguments.only_namespace.is_empty();
        let is_asked_for = has_flag_for_all
            || !arguments.root.is_empty()
            || cluster.names.has_hub
            || self.stored.is_some();
        let is_default = arguments.path.is_none() || survey.is_deployed_repository();
        let has_applications = options.namespace.is_none()
            && (is_asked_for || is_default || survey.has_several_builds());
        // The operator cannot reach the charts that Flux has downloaded in a management cluster.
        let has_remote_flux =
            has_applications && self.hub(&survey).is_some_and(|hub| !hub.has_argocd);
        let edits_values = !(arguments.no_helm || has_remote_flux);
        let releases = edits_values
            .then(|| Releases::read(cluster, &deployments))
            .transpose()?;

        let of_folder = |options: Options, script: &mut Script| {
            let (tree, releases) = (disk.tree(), releases.as_ref());
            let target = self.of_folder(&survey, &deployments, tree, options, releases, script)?;
            Ok(Derived {
                applier_namespaces: applier_namespaces_of_folder(&survey, &target),
                target,
                hub: None,
                dry_run: None,
                cluster_name: arguments.cluster_name.clone(),
            })
        };
        if has_applications
            && !is_asked_for
            && let Some(existing) = self.existing_folder_target(&options, of_folder, script)
        {
            return Ok(existing);
        }

        if !has_applications {
            let derived = of_folder(options, script);
            let left_out = match arguments.cluster.namespace {
                Some(_) => Vec::new(),
                None => survey.left_out(),
            };
            return match derived {
                Err(Problem::Input(mut lines)) => {
                    lines.extend(census.denials.first().map(|denial| {
                        format!(
                            "to cover several applications, init must list their appliers: {denial}"
                        )
                    }));
                    lines.extend(left_out);
                    Err(Problem::Input(lines))
                }
                Err(problem) => Err(problem),
                Ok(derived) => {
                    left_out.iter().for_each(|line| script.note(line));
                    Ok(derived)
                }
            };
        }
        let choices = self.choices()?;
        let (target, entries) = applications::target(
            &survey,
            &choices,
            disk.tree(),
            options,
            releases.as_ref(),
            script,
        )
        .map_err(|problem| match problem {
            Problem::Input(mut lines) if !is_asked_for => {
                lines.extend(how_to_get_a_folder_target(&survey));
                Problem::Input(lines)
            }
            problem => problem,
        })?;
        let hub = self.hub(&survey);
        // A HelmRelease can be in any namespace, also in a later one.
        let applier_namespaces = hub.as_ref().map_or_else(
            || BTreeSet::from(["*".to_owned()]),
            |hub| hub.namespaces.clone(),
        );
        let is_root = |shape: &&Shape| {
            let key = Name::from(&shape.applier).key();
            let mut roots = objects::items(&target.spec["appliers"]["roots"]).iter();
            roots.any(|root| wildcard::matches(objects::text(root), &key))
        };
        let roots = census
            .appliers
            .iter()
            .map(|listed| &listed.shape)
            .filter(is_root);
        let paths = roots
            .flat_map(|shape| &shape.deployments)
            .flat_map(|deployment| &deployment.build)
            .map(|build| &build.path);
        let given_names = &arguments.cluster.appliers.applier_cluster;
        let cluster_name = arguments
            .cluster_name
            .clone()
            .or_else(|| super::cluster_name::derive(cluster, given_names, paths));

        let dry_run = DryRun {
            checkout: (*checkout).clone(),
            applications: releases
                .map(Releases::into_applications)
                .unwrap_or_default(),
            held: choices.held,
            sources: sources.into(),
            disk,
            census,
            index,
            entries,
        };
        Ok(Derived {
            cluster_name,
            target,
            hub,
            applier_namespaces,
            dry_run: Some(dry_run),
        })
    }

    /// Returns the target for one folder that a later run is about, if the folder has one of this name.
    ///
    /// It counts only in a namespace in which `init` creates it. A tenant's namesake elsewhere would get its grants.
    fn existing_folder_target(
        &self,
        options: &Options,
        of_folder: impl Fn(Options, &mut Script) -> Result<Derived, Problem>,
        script: &mut Script,
    ) -> Option<Derived> {
        let request = Request::new(format!(
            "/apis/{}/{}/gittargets",
            crds::GROUP,
            crds::VERSION
        ));
        let params = ListParams::default().fields(&format!("metadata.name={}", self.name));
        let list = self.cluster.request(request.list(&params).ok()?).ok()?;
        let is_for_folder = |target: &&Value| {
            target["spec"]["appliers"].is_null() && target["spec"]["path"] == json!(options.path)
        };
        let targets = objects::items(&list["items"]).iter().filter(is_for_folder);
        let namespaces =
            BTreeSet::from_iter(targets.map(|target| objects::reference(target).namespace));
        if namespaces.is_empty() {
            return None;
        }

        let mut notes = script.clone();
        let mut derived = of_folder(options.clone(), &mut notes).ok()?;
        let usual = [&derived.target.namespace, &options.provider_namespace].map(Namespace::clone);
        derived.target.namespace = usual
            .into_iter()
            .find(|namespace| namespaces.contains(namespace.as_str()))?;
        *script = notes;
        Some(derived)
    }

    fn of_folder(
        &self,
        survey: &Survey<'_>,
        deployments: &Deployments,
        tree: FileTree<'_>,
        mut options: Options,
        releases: Option<&Releases<'_>>,
        script: &mut Script,
    ) -> Result<Target, Problem> {
        let appliers = appliers::Appliers::of(deployments, tree, &options.path);
        if let Some(problem) = appliers.rendered(survey.is_own_source) {
            // An existing target must stay maintainable, for example to replace its token.
            if !self.has_target {
                return Err(problem.into());
            }
            script.note(&problem);
        }
        options.applied = appliers.builds(options.namespace.as_ref())?;

        if let Some(problem) = deployments
            .deployed_to_clusters(&deployments.readers(tree, None)?, tree, &options.path)
            .or_else(|| appliers.deployed_as_instances())
        {
            if !self.arguments.shared && !self.arguments.pull_request {
                return Err(format!(
                    "{problem}; use an overlay for each, or pass --pull-request or --shared"
                )
                .into());
            }
            script.note(&format!("Note: {problem}."));
        }
        if options.applied.is_empty() && options.namespace.is_none() {
            options.context_namespace = self.namespace_with_objects(tree, &options)?;
        }
        folder::target(tree, options, releases, script)
    }

    /// Returns the namespace for documents without one, if no applier in this cluster gives it: the one that has their objects.
    fn namespace_with_objects(
        &self,
        tree: FileTree<'_>,
        options: &Options,
    ) -> Result<Namespace, Problem> {
        let own = &options.context_namespace;
        let read = |namespace| {
            let joining = Joining {
                catalog: options.catalog.clone().into(),
                namespace,
            };
            Folder::read(tree, options.path.clone(), &joining).map_err(unread)
        };
        if !read(None)?.omits_namespace() {
            return Ok(own.clone());
        }

        let (folder, mut found) = (read(Some(own.clone()))?, BTreeSet::new());
        let objects = folder
            .accept()
            .into_iter()
            .flat_map(|folder| Vec::from_iter(folder.objects().cloned()));
        for id in objects
            .filter(|id| id.namespace.as_ref() == Some(own))
            .take(MAX_LOOKUPS)
        {
            let holders = self.namespaces_with(&id);
            if !holders.is_empty() {
                found = if found.is_empty() {
                    holders
                } else {
                    &found & &holders
                };
            }
        }
        match Vec::from_iter(&found)[..] {
            _ if found.contains(own) => Ok(own.clone()),
            [] => Ok(own.clone()),
            [only] => Ok(only.clone()),
            ref several => {
                let names = Vec::from_iter(several.iter().map(|name| name.as_str())).join(", ");
                Err(format!("the documents of {} name no namespace, and several have their objects; choose one with -n: {names}", options.path).into())
            }
        }
    }

    /// Returns the namespaces that have an object of this type and name, as far as they may be listed.
    fn namespaces_with(&self, id: &ResourceId) -> BTreeSet<Namespace> {
        let list = || {
            let types = self.cluster.discovery.catalog.view().types;
            let served = types.iter().find(|served| served.type_id == id.type_id)?;
            let root = if id.type_id.group.is_empty() {
                "api"
            } else {
                "apis"
            };
            let request = Request::new(format!(
                "/{root}/{}/{}",
                served.api_version(),
                id.type_id.resource
            ));
            let params = ListParams::default().fields(&format!("metadata.name={}", id.name));
            self.cluster
                .request(request.list_metadata(&params).ok()?)
                .ok()
        };
        let list = list().unwrap_or_default();
        let names = objects::items(&list["items"])
            .iter()
            .filter_map(|item| item["metadata"]["namespace"].as_str());
        names.filter_map(|name| Namespace::new(name).ok()).collect()
    }

    fn choices(&self) -> Result<Choices, Problem> {
        let Self {
            arguments, cluster, ..
        } = self;
        let kube_provider = arguments.kube_provider();
        let held = setup::held_folders(
            &cluster.client,
            self.url,
            self.branch,
            &kube_provider.namespace,
            &self.checkout.folder,
        );
        Ok(Choices {
            roots: arguments.root.clone(),
            stored_roots: self.stored.map(|it| it.roots.clone()).unwrap_or_default(),
            applier_namespaces: cluster.applier_namespaces()?,
            held: cluster.block_on(held)?,
            edits_shared_files: arguments.shared,
            shared_with: arguments.shared_with.clone(),
            stored_shared_with: self
                .stored
                .and_then(|it| it.shared_with.clone())
                .unwrap_or_default(),
            edited_sources: arguments.edit_source.clone(),
            stored_generated_files: self
                .stored
                .and_then(|it| it.generated_files.clone())
                .unwrap_or_default(),
            takes_all_routes: match self.stored {
                _ if arguments.basic_routes => false,
                Some(stored) => arguments.all_routes || stored.routes == Some(Routes::All),
                None => true,
            },
            is_applied: arguments.apply,
            watch: arguments
                .cluster
                .selector
                .is_none()
                .then(|| InventoryWatch {
                    namespaces: (!arguments.only_namespace.is_empty()).then(|| {
                        BTreeSet::from_iter(
                            arguments.only_namespace.iter().map(ToString::to_string),
                        )
                        .into_iter()
                        .collect()
                    }),
                    cluster_scoped: arguments.cluster_scoped.then_some(true),
                    versions: Some(true),
                    appliers: arguments.appliers.then_some(true),
                }),
            namespaces: arguments.only_namespace.clone(),
        })
    }

    fn hub(&self, survey: &Survey<'_>) -> Option<Hub> {
        let shapes = survey.census.appliers.iter().map(|listed| &listed.shape);
        let own = shapes.filter(|shape| {
            shape
                .deployments
                .iter()
                .flat_map(|deployment| &deployment.source)
                .any(survey.is_own_source)
        });
        let has_argocd = own
            .clone()
            .any(|shape| shape.applier.kind == model::ApplierKind::ArgoCd);
        let mut namespaces = BTreeSet::from_iter(own.map(|shape| shape.applier.namespace.clone()));
        // A grant takes no pattern, and the appliers that one matches have been added.
        let of_roots = self
            .arguments
            .root
            .iter()
            .filter_map(|root| root.split_once('/'));
        let literal = of_roots.filter(|(namespace, _)| !namespace.contains('*'));
        namespaces.extend(literal.map(|(namespace, _)| namespace.to_owned()));

        let default = || Reference {
            namespace: self.arguments.kube_provider().namespace,
            name: HUB.to_owned(),
        };
        self.cluster.names.has_hub.then(|| Hub {
            provider: self
                .arguments
                .applier_provider
                .clone()
                .unwrap_or_else(default),
            namespaces,
            has_argocd,
        })
    }
}

/// Names the way to a target for one folder, if it is only the missing argument that asks for every application.
fn how_to_get_a_folder_target(survey: &Survey<'_>) -> Option<String> {
    let has_applications = survey.is_deployed_repository() || survey.has_several_builds();
    (!has_applications).then(|| {
        format!(
            "for a mirror, or a folder that nothing deploys, name the folder, as in `{} init .`; such a target keeps no edit live, and a deletion removes its document",
            own_name()
        )
    })
}

/// Returns the namespaces of the appliers that deploy one folder, and of its HelmReleases.
fn applier_namespaces_of_folder(survey: &Survey<'_>, target: &Target) -> BTreeSet<String> {
    let deploys_folder = |deployment: &deployed::Deployment| {
        let mut paths = deployment.build.iter().map(|build| &build.path);
        deployment.source.as_ref().is_some_and(survey.is_own_source)
            && paths.any(|path| path.is_in(survey.folder) || survey.folder.is_in(path))
    };
    let shapes = survey.census.appliers.iter().map(|listed| &listed.shape);
    let own = shapes.filter(|shape| {
        shape.deployments.iter().any(deploys_folder)
            || shape
                .values_files
                .iter()
                .any(|file| survey.folder.contains(&file.path))
    });
    let mut namespaces = BTreeSet::from_iter(own.map(|shape| shape.applier.namespace.clone()));

    if !namespaces.is_empty() && !target.spec["helm"].is_null() {
        let watched = target.watched.iter().flat_map(|(namespace, _)| namespace);
        namespaces.extend(watched.map(ToString::to_string));
    }
    namespaces
}
