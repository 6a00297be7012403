//! Reads the objects that describe a release, as far as the target's grants reach.

use applier_api::client::{
    Api, ApiError, HELM_CHART, HELM_RELEASE, HELM_REPOSITORY, OCI_REPOSITORY, Reference, Resource,
};
use applier_api::run::Status;
use applier_api::{describe, locate};
use deployed::spec::argocd::Application;
use deployed::spec::flux_helm::{ChartObject, HelmRelease};
use helm::Failure;
use helm_runner::Capabilities;
use model::{ApplierOwner, Namespace, RepositoryId, ServedType};
use policy::SourceScope;
use serde_json::Value;

use crate::{block_on, permanent, transient, unless_transient};

const CHECK_CLUSTER: &str = "check the target's KubeProvider";
pub(crate) const CHECK_RELEASE: &str = "check the status of the HelmRelease and its source";

/// A source cluster as one target may see it.
pub struct Cluster {
    pub api: Api,
    /// Whether the operator runs in it, and so can reach Flux's artifacts.
    pub is_own: bool,
    pub types: Box<dyn Fn() -> Vec<ServedType>>,
    pub grant: SourceScope,
    /// Set if its appliers run in a management cluster.
    pub hub: Option<Hub>,
    /// The target's Git repository.
    pub repository: Option<RepositoryId>,
    /// How that is reached, if the target may read charts in other Git repositories.
    pub git: Option<repository::Endpoint>,
}

/// A management cluster as one target may see it.
pub struct Hub {
    pub api: Api,
    /// The namespaces of the appliers that it may read.
    pub namespaces: policy::NamespaceUnion,
}

impl Cluster {
    pub(crate) fn capabilities(&self) -> Result<Capabilities, Failure> {
        let version = block_on(self.api.version()).map_err(failure)?;
        match &(self.types)()[..] {
            [] => Err(transient(
                "the cluster's kinds are not known yet",
                CHECK_CLUSTER,
            )),
            types => Ok(Capabilities::of(version, types)),
        }
    }

    /// Fails unless one of the namespaces is granted.
    pub(crate) fn check_grant(&self, subject: &str, namespaces: &[&str]) -> Result<(), Failure> {
        if namespaces
            .iter()
            .flat_map(|name| Namespace::new(*name))
            .any(|namespace| self.grant.namespaces.allows(&namespace))
        {
            return Ok(());
        }
        Err(permanent(
            format!("{subject} is in a namespace that the target may not mirror"),
            "grant that namespace in the KubeProvider",
        ))
    }

    pub(crate) fn get(
        &self,
        resource: Resource,
        namespace: &str,
        name: &str,
    ) -> Result<Value, ApiError> {
        block_on(self.api.get(&Reference {
            resource,
            namespace: namespace.to_owned(),
            name: name.to_owned(),
        }))
    }

    /// Returns the Application that a mark names; `None` if it is gone.
    pub(crate) fn application(&self, owner: &ApplierOwner) -> Result<Option<Value>, Failure> {
        let (mut found, mut denial) = (Vec::new(), None);
        let api = self.hub.as_ref().map_or(&self.api, |hub| &hub.api);
        for applier in block_on(locate::candidates(api, owner)).map_err(failure)? {
            let is_granted = |hub: &Hub| {
                Namespace::new(&*applier.namespace).is_ok_and(|it| hub.namespaces.allows(&it))
            };
            if !self.hub.as_ref().is_none_or(is_granted) {
                denial.get_or_insert_with(|| permanent(
                    format!("{owner} is in no namespace of the management cluster that the target may read"),
                    "grant its namespace in the KubeProvider of that cluster",
                ));
                continue;
            }

            let read = match block_on(api.get(&Reference::of_applier(&applier))) {
                Err(ApiError::NotFound(_)) => continue,
                Ok(application)
                    if describe::mark(&applier, &application) != *owner
                        && owner.to_string() != applier.to_string() =>
                {
                    continue;
                }
                read => unless_transient(read.map_err(failure))?,
            };
            let granted = read.and_then(|application| {
                if self.hub.is_none() {
                    let destination = Application::read(&application).spec.destination.namespace;
                    self.check_grant(&owner.to_string(), &[&applier.namespace, &destination])?;
                }
                Ok(application)
            });
            match granted {
                Ok(application) => found.push(application),
                Err(failure) => denial = Some(failure),
            }
        }
        match (found.len(), denial) {
            (0, Some(denial)) => Err(denial),
            (0 | 1, _) => Ok(found.pop()),
            _ => Err(permanent(
                format!("{owner} exists in several namespaces"),
                "rename one of them",
            )),
        }
    }

    /// Returns whether Flux reports that a HelmRelease has succeeded.
    pub(crate) fn is_ready(&self, namespace: &str, name: &str) -> Result<bool, Failure> {
        let read = unless_transient(self.get(HELM_RELEASE, namespace, name).map_err(failure))?;
        Ok(read.is_ok_and(|release| {
            Status::of(&Reference::of(HELM_RELEASE, &release), &release).is_ready
        }))
    }

    /// Returns the HelmChart or OCIRepository of a HelmRelease.
    pub(crate) fn chart_of(&self, namespace: &str, name: &str) -> Result<Value, Failure> {
        let release = HelmRelease::read(&self.get(HELM_RELEASE, namespace, name).map_err(failure)?);
        let (spec, subject) = (&release.spec, format!("HelmRelease {namespace}/{name}"));
        self.check_grant(&subject, &[namespace, &spec.target_namespace])?;

        let reference = spec.source_ref();
        let home = reference.namespace_from(namespace);
        let missing = || transient(format!("{subject} has no chart yet"), CHECK_RELEASE);
        let read = if spec.chart_ref.is_some() {
            // Flux attempts a generation only if it lets the release use that source.
            if home != namespace
                && release.status.last_attempted_generation != release.metadata.generation
            {
                self.check_grant(&subject, &[home]).map_err(|_| missing())?;
            }
            let resource = match reference.kind.as_str() {
                "OCIRepository" => OCI_REPOSITORY,
                "HelmChart" => HELM_CHART,
                other => {
                    return Err(permanent(
                        format!("the chart of {subject} comes from an unsupported {other}"),
                        "make the change in Git",
                    ));
                }
            };
            self.get(resource, home, &reference.name)
        } else {
            // Flux creates this HelmChart only if it lets the release use that source.
            let chart = format!("{namespace}-{name}");
            if release.status.helm_chart != format!("{home}/{chart}") {
                return Err(missing());
            }
            self.get(HELM_CHART, home, &chart)
        };
        read.map_err(|error| match error {
            ApiError::NotFound(_) => missing(),
            other => failure(other),
        })
    }

    /// Returns an Application that reads the target's repository, or the sources of a HelmRelease.
    pub(crate) fn objects_of(&self, owner: &ApplierOwner) -> Result<Vec<Value>, Failure> {
        match owner {
            ApplierOwner::ArgoCd { .. } => {
                let own = deployed::OwnSources {
                    repositories: Vec::from_iter(self.repository.clone()),
                    ..Default::default()
                };
                Ok(Vec::from_iter(
                    self.application(owner)?
                        .filter(|live| own.is_read_by(&Application::read(live))),
                ))
            }
            ApplierOwner::HelmRelease { namespace, name } => {
                let chart = self.chart_of(namespace, name)?;
                let ChartObject { metadata, spec, .. } = ChartObject::read(&chart);
                let get = |resource| self.get(resource, &metadata.namespace, &spec.source_ref.name);
                let source = match spec.source_ref.kind.as_str() {
                    "HelmRepository" => Some(get(HELM_REPOSITORY).map_err(failure)?),
                    "GitRepository" => get(applier_api::client::GIT_REPOSITORY).ok(),
                    _ => None,
                };
                Ok(source.into_iter().chain([chart]).collect())
            }
            ApplierOwner::Flux { .. } | ApplierOwner::Manager { .. } => Ok(Vec::new()),
        }
    }
}

pub(crate) fn failure(error: ApiError) -> Failure {
    match error {
        ApiError::Unavailable(..) | ApiError::Conflict(_) => {
            transient(error.to_string(), CHECK_CLUSTER)
        }
        ApiError::Forbidden(..) => permanent(
            error.to_string(),
            "let the identity of the KubeProvider read it",
        ),
        ApiError::NotFound(_) | ApiError::Rejected(..) => {
            permanent(error.to_string(), "make the change in Git")
        }
    }
}
