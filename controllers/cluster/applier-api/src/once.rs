//! Reads an applier once, for a command that has a working copy instead of a target.

use manifests::kustomize::AppliedPath;
use model::applier::ApplierBuild;
use model::observation::Reading;
use model::{ApplierKind, ApplierOwner};
use serde_json::Value;

use crate::client::{Api, ApiError, Reference, items};
use crate::describe;
use crate::locate::{candidates, source_of_kustomization};

/// One build of an applier. Not `Debug`, because it has values of Secrets.
pub struct Described {
    /// The repository, if the applier is known to fetch one.
    pub url: Option<String>,
    pub path: AppliedPath,
    /// `None` if the path leaves the repository.
    pub build: Option<ApplierBuild>,
    pub reading: Reading,
    /// Whether it substitutes `${…}` tokens.
    pub substitutes: bool,
    /// Whether it decrypts SOPS files, which may be of any kind.
    pub decrypts: bool,
    /// Whether an Argo CD plugin renders it, which may fill in secrets.
    pub has_plugin: bool,
    /// The values of the Secrets that it substitutes from, as far as they may be read.
    pub secret_values: Vec<String>,
}

/// Returns the builds of the applier that a mark names; none if it is missing or may not be read.
///
/// # Errors
/// Returns why a request failed for another reason.
pub async fn describe_marked(
    client: &kube::Client,
    owner: &ApplierOwner,
) -> Result<Vec<Described>, String> {
    let api = Api(Some(client.clone()));
    let mut described = Vec::new();
    for applier in readable(candidates(&api, owner).await)?.unwrap_or_default() {
        let object = readable(api.get(&Reference::of_applier(&applier)).await)?;
        let is_named = |object: &Value| {
            describe::mark(&applier, object) == *owner || owner.to_string() == applier.to_string()
        };
        let Some(object) = object.filter(is_named) else {
            continue;
        };
        let builds = match applier.kind {
            ApplierKind::Flux => {
                let read = readable(source_of_kustomization(&api, &object).await)?;
                let (source, repository) = read.unwrap_or_default();
                vec![describe::flux_build(&object, source, &repository)]
            }
            ApplierKind::ArgoCd => describe::argocd_builds(&object),
        };
        let status = &object["status"];
        let secrets = crate::secrets::of_applier(&api, &object).await?;
        for build in builds {
            described.push(Described {
                build: build.for_planner(owner),
                url: build.source.map(|source| source.url),
                path: build.path,
                reading: match applier.kind {
                    ApplierKind::Flux => describe::flux_reading(&object),
                    ApplierKind::ArgoCd => describe::argocd_reading(&object, build.index),
                },
                substitutes: describe::substitutes(&object),
                decrypts: !object["spec"]["decryption"].is_null(),
                has_plugin: status["sourceType"] == "Plugin"
                    || items(&status["sourceTypes"]).any(|it| it == "Plugin"),
                secret_values: secrets
                    .values
                    .iter()
                    .map(|it| it.expose().clone())
                    .collect(),
            });
        }
    }
    Ok(described)
}

pub(crate) fn readable<T>(read: Result<T, ApiError>) -> Result<Option<T>, String> {
    match read {
        Ok(value) => Ok(Some(value)),
        Err(ApiError::NotFound(_) | ApiError::Forbidden(..) | ApiError::Rejected(..)) => Ok(None),
        Err(error) => Err(error.to_string()),
    }
}
