//! Reads an applier once, for a command that has a working copy instead of a target.

use deployed::spec::flux::Kustomization;
use deployed::{Deployment, FluxSource};
use model::ApplierOwner;
use model::observation::Reading;
use serde_json::Value;

use crate::client::{Api, ApiError, Reference};
use crate::locate::candidates;
use crate::{deployments_of, describe};

/// One build of an applier. Not `Debug`, because it has values of Secrets.
pub struct Described {
    pub deployment: Deployment,
    pub reading: Reading,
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

        let without_source =
            || vec![Kustomization::read(&object).deployment(&FluxSource::default())];
        let deployments = readable(deployments_of(&api, applier.kind, &object).await)?
            .unwrap_or_else(without_source);
        let secrets = crate::secrets::of_applier(&api, &object).await?;
        for deployment in deployments {
            described.push(Described {
                reading: describe::reading(&object, &deployment),
                deployment,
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
