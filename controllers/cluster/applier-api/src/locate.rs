//! Finds the applier that an object's mark names.

use model::{Applier, ApplierKind, ApplierOwner};

use crate::client::{APPLICATION, Api, ApiError, text};

/// Where Argo CD is looked for if Applications cannot be listed.
const ARGOCD_NAMESPACES: [&str; 3] = ["argocd", "openshift-gitops", "argo-cd"];

/// Returns the appliers that a mark may name.
pub async fn candidates(api: &Api, owner: &ApplierOwner) -> Result<Vec<Applier>, ApiError> {
    let named = |kind, namespace: &str, name: &str| Applier {
        kind,
        namespace: namespace.to_owned(),
        name: name.to_owned(),
    };
    match owner {
        ApplierOwner::Flux { namespace, name } => {
            Ok(vec![named(ApplierKind::Flux, namespace, name)])
        }
        ApplierOwner::ArgoCd { instance } => match instance.split_once('_') {
            Some((namespace, name)) => Ok(vec![named(ApplierKind::ArgoCd, namespace, name)]),
            None => {
                let namespaces = namespaces_of_application(api, instance).await;
                namespaces.map(|all| {
                    all.iter()
                        .map(|at| named(ApplierKind::ArgoCd, at, instance))
                        .collect()
                })
            }
        },
        ApplierOwner::HelmRelease { .. } | ApplierOwner::Manager { .. } => Ok(Vec::new()),
    }
}

/// A tracking annotation does not name the namespace of an Application in Argo CD's own.
async fn namespaces_of_application(api: &Api, name: &str) -> Result<Vec<String>, ApiError> {
    match api.find(APPLICATION, name).await {
        Ok(found) => Ok(found
            .iter()
            .filter_map(|it| Some(text(&it["metadata"]["namespace"])?.to_owned()))
            .collect()),
        Err(ApiError::Forbidden(..)) => Ok(ARGOCD_NAMESPACES.map(str::to_owned).into()),
        Err(error) => Err(error),
    }
}
