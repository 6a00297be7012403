//! Reads whether a namespace is being deleted, which deletes its objects without anybody's edit.

use std::time::Duration;

use k8s_openapi::api::core::v1::Namespace;
use kube::Api;

use crate::connection::Connection;

const TIMEOUT: Duration = Duration::from_secs(10);

impl Connection {
    /// Returns whether the namespace is being deleted or gone. Without permission to get it, it is taken to exist.
    ///
    /// # Errors
    /// Returns why the API server did not answer.
    pub async fn is_terminating(&self, namespace: &model::Namespace) -> Result<bool, String> {
        let api: Api<Namespace> = Api::all(self.0.clone());
        match tokio::time::timeout(TIMEOUT, api.get_opt(namespace.as_str())).await {
            Ok(Ok(found)) => Ok(found.is_none_or(|it| it.metadata.deletion_timestamp.is_some())),
            Ok(Err(kube::Error::Api(status))) if status.code == 403 => Ok(false),
            Ok(Err(error)) => Err(format!("cannot read namespace {namespace}: {error}")),
            Err(_) => Err(format!("reading namespace {namespace} timed out")),
        }
    }
}
