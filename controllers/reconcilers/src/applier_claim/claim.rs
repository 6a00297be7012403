//! One view of FluxClaim and ArgoCDClaim.

use std::sync::Arc;

use applier::{ApplyStatus, Source};
use crds::flux_claim::OtherApplier;
use crds::git_target::ApplierClaimKind;
use crds::references::NamespacedReference;
use crds::{ArgoCDClaim, FluxClaim, GitTarget, GoDuration};
use k8s_openapi::api::core::v1::ObjectReference;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, ObjectMeta};
use kube::{Resource, ResourceExt};
use model::{Applier, ApplierKind, ClaimKey, Millis};

use crate::context::{Stores, fresh_request};
use crate::object_key::{NamespacedName, created_at};

/// A stored claim of either kind.
#[derive(Debug, Clone)]
pub(crate) struct Claim {
    pub(crate) key: ClaimKey,
    pub(super) object: Object,
}

#[derive(Debug, Clone)]
pub(super) enum Object {
    Flux(Arc<FluxClaim>),
    ArgoCd(Arc<ArgoCDClaim>),
}

/// Evaluates an expression that reads the same for both kinds.
macro_rules! either {
    ($claim:expr, $object:ident => $body:expr) => {
        match &$claim.object {
            Object::Flux($object) => $body,
            Object::ArgoCd($object) => $body,
        }
    };
}

/// Returns the claim that a GitTarget names.
pub(crate) fn claim_of(target: &GitTarget) -> Option<ClaimKey> {
    let reference = target.spec.applier_claim_ref.as_ref()?;
    let kind = match reference.kind {
        ApplierClaimKind::FluxClaim => ApplierKind::Flux,
        ApplierClaimKind::ArgoCdClaim => ApplierKind::ArgoCd,
    };
    let object_key = NamespacedName::named(&target.namespace()?, &reference.name)?;
    Some(key(kind, object_key))
}

fn key(kind: ApplierKind, NamespacedName { namespace, name }: NamespacedName) -> ClaimKey {
    ClaimKey {
        kind,
        namespace,
        name,
    }
}

fn object_key(key: &ClaimKey) -> NamespacedName {
    NamespacedName {
        namespace: key.namespace.clone(),
        name: key.name.clone(),
    }
}

impl Claim {
    pub(crate) fn flux(object: Arc<FluxClaim>) -> Option<Self> {
        Some(Self {
            key: key(ApplierKind::Flux, NamespacedName::of(object.as_ref())?),
            object: Object::Flux(object),
        })
    }

    pub(crate) fn argocd(object: Arc<ArgoCDClaim>) -> Option<Self> {
        Some(Self {
            key: key(ApplierKind::ArgoCd, NamespacedName::of(object.as_ref())?),
            object: Object::ArgoCd(object),
        })
    }

    pub(crate) fn find(stores: &Stores, key: &ClaimKey) -> Option<Self> {
        match key.kind {
            ApplierKind::Flux => Self::flux(object_key(key).find(&stores.flux_claims)?),
            ApplierKind::ArgoCd => Self::argocd(object_key(key).find(&stores.argocd_claims)?),
        }
    }

    pub(crate) fn all(stores: &Stores) -> impl Iterator<Item = Self> + use<> {
        let flux = stores.flux_claims.state().into_iter();
        let argocd = stores.argocd_claims.state().into_iter();
        flux.filter_map(Self::flux)
            .chain(argocd.filter_map(Self::argocd))
    }

    pub(super) fn object_key(&self) -> NamespacedName {
        object_key(&self.key)
    }

    pub(crate) fn metadata(&self) -> &ObjectMeta {
        either!(self, claim => &claim.metadata)
    }

    pub(super) fn reference(&self) -> ObjectReference {
        either!(self, claim => claim.object_ref(&()))
    }

    pub(super) fn uid(&self) -> &str {
        self.metadata().uid.as_deref().unwrap_or_default()
    }

    pub(super) fn created_at(&self) -> Millis {
        either!(self, claim => created_at(claim.as_ref()))
    }

    pub(crate) fn is_leaving(&self) -> bool {
        self.metadata().deletion_timestamp.is_some()
    }

    pub(super) fn finalizer(&self) -> &'static str {
        match self.key.kind {
            ApplierKind::Flux => crds::FLUX_CLAIM_FINALIZER,
            ApplierKind::ArgoCd => crds::ARGOCD_CLAIM_FINALIZER,
        }
    }

    pub(super) fn has_finalizer(&self) -> bool {
        let mut finalizers = self.metadata().finalizers.iter().flatten();
        finalizers.any(|name| name == self.finalizer())
    }

    fn provider_reference(&self) -> &NamespacedReference {
        either!(self, claim => &claim.spec.kube_provider_ref)
    }

    pub(crate) fn provider(&self) -> Option<NamespacedName> {
        let reference = self.provider_reference();
        let namespace = reference.namespace_or(self.key.namespace.as_str());
        NamespacedName::named(namespace, &reference.name)
    }

    pub(crate) fn applier(&self) -> Applier {
        let reference = match &self.object {
            Object::Flux(claim) => &claim.spec.kustomization_ref,
            Object::ArgoCd(claim) => &claim.spec.application_ref,
        };
        Applier {
            kind: self.key.kind,
            namespace: reference
                .namespace_or(self.key.namespace.as_str())
                .to_owned(),
            name: reference.name.clone(),
        }
    }

    /// Returns `None` if the applier is never asked to catch up. The API server fills in the default.
    pub(crate) fn catch_up_after(&self) -> Option<Millis> {
        let after = either!(self, claim => claim.spec.catch_up_after.as_ref());
        after.map(GoDuration::millis).filter(|after| *after > 0)
    }

    pub(super) fn is_paused(&self) -> bool {
        either!(self, claim => claim.spec.paused == Some(true))
    }

    pub(crate) fn conditions(&self) -> &[Condition] {
        either!(self, claim => claim.status.as_ref().map_or(&[][..], |status| status.conditions.as_slice()))
    }

    pub(super) fn observed_generation(&self) -> Option<i64> {
        either!(self, claim => claim.status.as_ref()?.observed_generation)
    }

    pub(super) fn handled_request(&self) -> Option<&str> {
        either!(self, claim => claim.status.as_ref()?.last_handled_reconcile_at.as_deref())
    }

    pub(super) fn fresh_request(&self) -> Option<String> {
        either!(self, claim => fresh_request(claim.as_ref(), self.handled_request()))
    }

    /// Returns the latest value of the request annotation, also after it was removed.
    pub(super) fn last_request(&self) -> Option<String> {
        self.fresh_request()
            .or(self.handled_request().map(str::to_owned))
    }

    /// Returns the source in the status.
    pub(crate) fn source(&self) -> Option<Source> {
        let (url, branch) = either!(self, claim => {
            let source = claim.status.as_ref()?.source.as_ref()?;
            (source.url.as_deref()?, source.branch.as_deref()?)
        });
        let mut source = Source::new(url, branch);
        if let Object::Flux(claim) = &self.object {
            source.git_repository = claim
                .status
                .as_ref()?
                .source
                .as_ref()?
                .git_repository
                .clone();
        }
        Some(source)
    }

    pub(super) fn also_applied_by(&self) -> Option<Vec<OtherApplier>> {
        let Object::Flux(claim) = &self.object else {
            return None;
        };
        claim
            .status
            .as_ref()?
            .source
            .as_ref()?
            .also_applied_by
            .clone()
    }

    /// Returns the dispatcher's part of the status.
    pub(crate) fn apply_status(&self) -> ApplyStatus {
        let status = either!(self, claim => claim.status.as_ref().map(|status| ApplyStatus {
            operation: status.operation.clone(),
            repair_pending: status.repair_pending,
            base_commit: status.base_commit.clone(),
            leftovers: status.leftovers.clone(),
            applied_inputs: status.applied_inputs.clone(),
        }));
        status.unwrap_or_default()
    }
}
