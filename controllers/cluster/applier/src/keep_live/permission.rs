//! Against which appliers a target may protect its edits: its settings and grants, and the operator's own rights.

use std::collections::BTreeSet;
use std::sync::Arc;

use applier_api::client::{
    APPLICATION, Api, ApiError, GIT_REPOSITORY, HELM_RELEASE, KUSTOMIZATION, Resource,
};
use model::{ApplierOwner, ApplierRole, KubeProviderKey, Millis, Namespace, RepositoryId};
use policy::NamespaceUnion;

/// Returns the last known role of an applier for a target.
pub type RoleLookup = Arc<dyn Fn(&ApplierOwner) -> Option<ApplierRole> + Send + Sync>;

/// `spec.keepLive` of one target, and what it depends on.
#[derive(Clone)]
pub struct Settings {
    pub timeout: Millis,
    /// Whether the objects are in the operator's own cluster, which alone sends reviews.
    pub is_local: bool,
    pub has_pull_requests: bool,
    pub takes_all_routes: bool,
    /// The namespaces that `allowedApplierClaims` grants.
    pub namespaces: NamespaceUnion,
    /// The appliers that are known to be in other namespaces. The mark of an Application may lack its own.
    pub ungranted: BTreeSet<ApplierOwner>,
    pub repository: RepositoryId,
    /// The appliers' cluster, unless it is the operator's own, and its client.
    pub cluster: Option<KubeProviderKey>,
    pub client: Option<kube::Client>,
    pub role: RoleLookup,
}

/// The types that the operator may annotate in its own cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Rights(BTreeSet<Resource>);

impl Settings {
    pub(super) fn protects(&self) -> bool {
        self.timeout > 0 && self.is_local
    }

    /// Returns whether the appliers run in another cluster, which sends no review when a run starts.
    pub(super) fn has_hub(&self) -> bool {
        self.cluster.is_some()
    }

    /// In a management cluster, that right could redirect the Applications of every cluster. A protection works without it.
    pub(super) fn is_patch_optional(&self) -> bool {
        self.has_hub() && self.protects()
    }

    pub(super) fn grants(&self, namespace: &str) -> bool {
        Namespace::new(namespace).is_ok_and(|namespace| self.namespaces.allows(&namespace))
    }

    /// Returns whether an applier is granted, as far as that is known.
    pub(super) fn may_grant(&self, applier: &ApplierOwner) -> bool {
        match applier {
            // Its runs are too short to be found by reads.
            ApplierOwner::Flux { .. } | ApplierOwner::HelmRelease { .. } if self.has_hub() => false,
            ApplierOwner::Flux { namespace, .. } | ApplierOwner::HelmRelease { namespace, .. } => {
                self.grants(namespace)
            }
            ApplierOwner::ArgoCd { .. } | ApplierOwner::Manager { .. } => {
                !self.ungranted.contains(applier)
            }
        }
    }

    /// Returns whether an applier is known not to deploy from the target's folder.
    pub(super) fn is_foreign(&self, applier: &ApplierOwner) -> bool {
        (self.role)(applier).is_some_and(|role| role != ApplierRole::Own)
    }
}

impl Rights {
    pub(super) async fn read(api: &Api) -> Result<Self, ApiError> {
        let mut rights = Self::default();
        for resource in [APPLICATION, GIT_REPOSITORY, HELM_RELEASE, KUSTOMIZATION] {
            rights
                .0
                .extend(api.may_patch(resource).await?.then_some(resource));
        }
        Ok(rights)
    }

    /// Returns whether this applier can be asked to fetch and to run.
    pub fn suffice_for(&self, applier: &ApplierOwner) -> bool {
        let needed: &[Resource] = match applier {
            ApplierOwner::Flux { .. } => &[GIT_REPOSITORY, KUSTOMIZATION],
            ApplierOwner::HelmRelease { .. } => &[GIT_REPOSITORY, HELM_RELEASE],
            ApplierOwner::ArgoCd { .. } => &[APPLICATION],
            ApplierOwner::Manager { .. } => return false,
        };
        needed.iter().all(|resource| self.0.contains(resource))
    }
}
