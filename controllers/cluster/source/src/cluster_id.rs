//! Identifies a cluster, so that a checkpoint is never used with another one.

use std::time::Duration;

use k8s_openapi::api::core::v1::Namespace;
use kube::{Api, Client};

use crate::api_error::{ApiError, ApiErrorKind};

/// Returns the UID of the namespace `kube-system`, or `address` if the credential may not read it.
pub(crate) async fn read(
    client: &Client,
    address: &str,
    timeout: Duration,
) -> Result<String, ApiError> {
    let namespaces = Api::<Namespace>::all(client.clone());
    let answer = tokio::time::timeout(timeout, namespaces.get_metadata("kube-system")).await;
    let answer =
        answer.map_err(|_| ApiError::unavailable("the API server did not answer in time"))?;
    let uid = match answer.map_err(ApiError::from) {
        Ok(namespace) => namespace.metadata.uid,
        Err(error)
            if matches!(
                error.kind,
                ApiErrorKind::Forbidden | ApiErrorKind::NotServed
            ) =>
        {
            None
        }
        Err(error) => return Err(error),
    };
    Ok(uid.unwrap_or_else(|| address.to_owned()))
}
