//! Reads a collection once, for a preview. Watches keep no objects that it could use.

use std::sync::Arc;
use std::time::Duration;

use kube::api::ListParams;
use model::{Collection, LiveObject, ObjectName, ServedType};

use crate::connection::Connection;
use crate::settings::Settings;
use crate::watch::connection::KubeCollection;

/// How many objects one request reads.
const PAGE_SIZE: u32 = 500;
/// How long one request may take. A person is waiting.
const TIMEOUT: Duration = Duration::from_secs(15);

impl Connection {
    /// Passes each object of a collection to `take`, or only the one with the given name.
    ///
    /// # Errors
    /// Returns why the collection cannot be read, in words that are safe to show, or returns the error of `take`.
    pub async fn list(
        &self,
        collection: &Collection,
        served: &Arc<ServedType>,
        name: Option<&ObjectName>,
        settings: &Settings,
        mut take: impl FnMut(LiveObject) -> Result<(), String>,
    ) -> Result<(), String> {
        let api = KubeCollection::new(self.0.clone(), collection, served, settings);
        let selector = &collection.selector;
        let mut parameters = ListParams {
            label_selector: (!selector.selects_all()).then(|| selector.as_str().to_owned()),
            field_selector: name.map(|name| format!("metadata.name={}", escaped(name.as_str()))),
            limit: Some(PAGE_SIZE),
            ..ListParams::default()
        };
        loop {
            let page = match tokio::time::timeout(TIMEOUT, api.list_with(&parameters)).await {
                Ok(page) => page.map_err(|error| format!("cannot list {collection}: {error}"))?,
                Err(_) => return Err(format!("listing {collection} timed out")),
            };
            for value in page.objects {
                let served = Arc::clone(served);
                take(LiveObject { served, value })?;
            }
            parameters.continue_token = page.next;
            if parameters.continue_token.is_none() {
                return Ok(());
            }
        }
    }
}

/// Escapes a value for a field selector.
fn escaped(value: &str) -> String {
    let value = value.replace('\\', r"\\");
    value.replace(',', r"\,").replace('=', r"\=")
}
