//! Reads an applier for the claim reconciler. Nothing here changes the cluster.

use crds::conditions::Reason;
use crds::flux_claim::OtherApplier;
use crds::references::FullReference;
use deployed::spec::flux::Kustomization;
use deployed::spec::flux_helm::HelmRelease;
use model::{Applier, ApplierKind};
use serde_json::Value;

use crate::client::{Api, ApiError, HELM_RELEASE, KUSTOMIZATION, Reference, text};
use crate::hold::{self, HeldBy};
use crate::inputs::Inputs;
use crate::source::Source;
use crate::{argocd, flux};

/// How many other appliers a status lists.
const MAX_OTHER_APPLIERS: usize = 64;

/// Why a claim cannot hold its applier.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Problem {
    pub reason: Reason,
    pub message: String,
}

impl Problem {
    pub fn new(reason: Reason, message: impl Into<String>) -> Self {
        Self {
            reason,
            message: message.into(),
        }
    }
}

impl From<ApiError> for Problem {
    fn from(error: ApiError) -> Self {
        let (reason, remedy) = match &error {
            ApiError::NotFound(_) => (
                Reason::ApplierNotFound,
                "create it, and this claim recovers automatically",
            ),
            ApiError::Forbidden(..) => (
                Reason::Forbidden,
                "grant the KubeProvider's identity get and patch on it (chart value applierAccess)",
            ),
            ApiError::Conflict(_) | ApiError::Rejected(..) | ApiError::Unavailable(..) => {
                (Reason::Unreachable, "retrying")
            }
        };
        Self::new(reason, format!("{error}; {remedy}"))
    }
}

/// What one read of an applier shows.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Inspection {
    pub source: Source,
    /// The UID of the claim that the applier's annotation names.
    pub holder: Option<String>,
    /// Why no claim can hold it.
    pub obstacle: Option<Problem>,
    pub inputs: Inputs,
}

/// Reads an applier and its source.
///
/// # Errors
/// Returns the problem if either cannot be read, or the source follows no branch.
pub async fn inspect(client: &kube::Client, applier: &Applier) -> Result<Inspection, Problem> {
    let api = Api(Some(client.clone()));
    let reference = Reference::of_applier(applier);
    let object = api.get(&reference).await?;
    let mut obstacle = hold::obstacle(applier, &object);
    let (source, fetched) = match applier.kind {
        ApplierKind::Flux => {
            let reference = flux::source_of(&object)?;
            let repository = api.get(&reference).await?;
            (
                flux::source(&reference, &repository)?,
                flux::artifact(&repository),
            )
        }
        ApplierKind::ArgoCd => {
            let source = argocd::source(&object)?;
            if obstacle.is_none() && !hold::is_stopped(applier.kind, &object) {
                obstacle = check_argocd_version(&api, &reference).await.err();
            }
            (source, argocd::compared(&object))
        }
    };
    Ok(Inspection {
        source,
        holder: HeldBy::of(&object).map(|held| held.uid),
        obstacle,
        inputs: Inputs::read(&api, applier.kind, &object, fetched).await,
    })
}

/// Before version 3.1 the CRD has no `automated.enabled`, and the API server silently drops the field.
async fn check_argocd_version(api: &Api, application: &Reference) -> Result<(), Problem> {
    let patch = hold::switch_patch(ApplierKind::ArgoCd, Some(false));
    if hold::is_stopped(ApplierKind::ArgoCd, &api.dry_run(application, patch).await?) {
        return Ok(());
    }
    let message = format!(
        "{application} does not keep spec.syncPolicy.automated.enabled; upgrade Argo CD to 3.1 or later, or remove \
         spec.syncPolicy.automated"
    );
    Err(Problem::new(Reason::ArgoCdVersionNotSupported, message))
}

/// Lists the Kustomizations and HelmReleases of a GitRepository that no claim holds. A list that fails adds nothing.
pub async fn other_appliers(
    client: &kube::Client,
    own: &Applier,
    repository: &FullReference,
) -> Vec<OtherApplier> {
    let api = Api(Some(client.clone()));
    let mut found = Vec::new();
    for resource in [HELM_RELEASE, KUSTOMIZATION] {
        let select = |object: &Value| {
            let named = match resource {
                HELM_RELEASE => HelmRelease::read(object).spec.chart.spec.source_ref,
                _ => Kustomization::read(object).spec.source_ref,
            };
            let other = OtherApplier {
                kind: resource.kind.to_owned(),
                namespace: text(&object["metadata"]["namespace"])?.to_owned(),
                name: text(&object["metadata"]["name"])?.to_owned(),
            };
            let source = Reference::to(crate::client::GIT_REPOSITORY, &named, &other.namespace)?;
            let is_own = resource == KUSTOMIZATION
                && (&other.namespace, &other.name) == (&own.namespace, &own.name);
            let is_same =
                (&source.namespace, &source.name) == (&repository.namespace, &repository.name);
            (is_same && !is_own && HeldBy::of(object).is_none()).then_some(other)
        };
        found.extend(api.list(resource, select).await.unwrap_or_default());
    }
    found.truncate(MAX_OTHER_APPLIERS);
    found
}
