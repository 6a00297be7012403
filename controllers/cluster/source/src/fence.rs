//! Reads the current resourceVersion of a collection, to tell which watch events precede this moment.

use std::time::Duration;

use kube::api::ListParams;
use model::{Collection, ServedType};

use crate::connection::Connection;
use crate::settings::Settings;
use crate::watch::connection::KubeCollection;

/// The next apply waits for the answer.
const TIMEOUT: Duration = Duration::from_secs(5);

impl Connection {
    /// Returns the resourceVersion of a consistent list, or `None` if the request fails.
    pub async fn fence(
        &self,
        collection: &Collection,
        served: &ServedType,
        settings: &Settings,
    ) -> Option<String> {
        let api = KubeCollection::new(self.0.clone(), collection, served, settings);
        let parameters = ListParams::default().limit(1);
        match tokio::time::timeout(TIMEOUT, api.list_with(&parameters)).await {
            Ok(Ok(page)) => return Some(page.resource_version),
            Ok(Err(error)) => {
                tracing::warn!(%collection, %error, "cannot read the resourceVersion after an apply");
            }
            Err(_) => {
                tracing::warn!(%collection, "reading the resourceVersion after an apply timed out");
            }
        }
        None
    }
}
