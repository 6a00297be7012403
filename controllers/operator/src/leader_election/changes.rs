//! Wakes a standby when the Lease changes, so that it takes a released Lease at once.

use std::time::Duration;

use futures::stream::{self, BoxStream};
use futures::{StreamExt as _, TryStreamExt as _};
use k8s_openapi::api::coordination::v1::Lease;
use kube::Api;
use kube::api::WatchParams;

/// The pause before a watch is opened again. Without permission to watch, a standby only polls.
const REOPEN_DELAY: Duration = Duration::from_secs(5);

/// Returns an endless stream with one item for each change of the Lease.
pub(super) fn watch(api: Api<Lease>, name: &str) -> BoxStream<'static, ()> {
    let parameters = WatchParams::default()
        .fields(&format!("metadata.name={name}"))
        .disable_bookmarks();
    let sessions = stream::iter(0_u64..).then(move |count| {
        let (api, parameters) = (api.clone(), parameters.clone());
        async move {
            if count > 0 {
                tokio::time::sleep(REOPEN_DELAY).await;
            }
            api.watch(&parameters, "0").await
        }
    });
    let events = sessions.try_flatten().filter_map(|event| async {
        let logged = event.inspect_err(|error| tracing::debug!(%error, "cannot watch the Lease"));
        logged.ok().map(drop)
    });
    events.boxed()
}
