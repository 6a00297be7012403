//! Finds out under which names Argo CD knows the user's cluster.

use std::collections::BTreeSet;

use applier_api::client::Api;
use applier_api::registered::Destinations;
use k8s_openapi::api::core::v1::Namespace;
use kube::api::ListParams;

use crate::Problem;
use crate::cluster::Cluster;

/// How the namespace of Flux or Argo CD is known. An applier's own status could be forged.
const APPLIER_LABEL: &str = "app.kubernetes.io/part-of in (flux,argocd)";
const APPLIER_NAMESPACES: [&str; 3] = ["flux-system", "argocd", "openshift-gitops"];

impl Cluster {
    /// Adds the names from Argo CD's cluster Secrets to those of `--applier-cluster`, if the user may read them.
    pub(crate) fn with_registered_names(mut self) -> Result<Self, Problem> {
        let api = Api(Some(self.applier_client.clone()));
        let destinations = self.block_on(Destinations::read(&api));
        if destinations.is_empty() {
            return Ok(self);
        }

        let trusted = self.applier_namespaces()?;
        let own = destinations.of_own_cluster(&api, &self.server, &self.names, &trusted);
        let own = self.block_on(own);
        self.names.extend(own);
        Ok(self)
    }

    /// Refuses a value of `--applier-cluster` that Argo CD's Secrets show to be another cluster. Edits made here would
    /// change that cluster's files.
    pub(crate) fn check_given_names(&self, given: &[String]) -> Result<(), Problem> {
        if given.is_empty() || self.names.has_hub {
            return Ok(());
        }
        let api = Api(Some(self.applier_client.clone()));
        let destinations = self.block_on(Destinations::read(&api));
        let trusted = self.applier_namespaces()?;

        match self.block_on(destinations.of_another_cluster(&api, &self.server, given, &trusted)) {
            Some(other) => Err(format!(
                "--applier-cluster={other} seems to be another cluster, by its Secret in Argo CD; leave the flag out. If it is this cluster after all, add it to spec.appliers.cluster by hand"
            )
            .into()),
            None => Ok(()),
        }
    }

    /// Returns where Flux or Argo CD is installed. Tenants cannot label a namespace.
    pub(crate) fn applier_namespaces(&self) -> Result<BTreeSet<String>, Problem> {
        let namespaces = kube::Api::<Namespace>::all(self.applier_client.clone());
        let params = ListParams::default().labels(APPLIER_LABEL);

        let mut names = BTreeSet::from(APPLIER_NAMESPACES.map(str::to_owned));
        match self.block_on(namespaces.list_metadata(&params)) {
            Ok(labelled) => names.extend(labelled.iter().map(kube::ResourceExt::name_any)),
            Err(kube::Error::Api(status)) if matches!(status.code, 403 | 404) => {}
            Err(error) => {
                let error = anyhow::Error::new(error).context("cannot read namespaces");
                return Err(error.into());
            }
        }
        Ok(names)
    }
}
