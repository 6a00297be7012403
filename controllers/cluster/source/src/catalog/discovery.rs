//! Aggregated discovery: two requests, regardless of the number of groups.

use std::time::Duration;

use kube::Client;
use kube::core::discovery::v2::APIGroupDiscoveryList;

use super::scan::Scan;
use crate::api_error::ApiError;

/// Reads `/api` and `/apis`. If one fails, the other is still used; it is an error only if both fail.
pub(crate) async fn scan(client: &Client, answer_limit: Duration) -> Result<Scan, ApiError> {
    let core = within(answer_limit, client.list_core_api_versions_aggregated());
    let grouped = within(answer_limit, client.list_api_groups_aggregated());
    let (core, grouped) = futures::join!(core, grouped);
    match (core, grouped) {
        (Err(api_error), Err(_)) => Err(api_error),
        (core, grouped) => {
            let complete = core.is_ok() && grouped.is_ok();
            let halves = [core, grouped];
            let groups = halves.into_iter().flatten().flat_map(|list| list.items);
            Ok(Scan::read(groups, complete))
        }
    }
}

async fn within(
    limit: Duration,
    call: impl Future<Output = kube::Result<APIGroupDiscoveryList>>,
) -> Result<APIGroupDiscoveryList, ApiError> {
    let answer = match tokio::time::timeout(limit, call).await {
        Ok(answer) => answer?,
        Err(_) => {
            return Err(ApiError::unavailable(
                "the API server did not answer in time",
            ));
        }
    };
    if answer.items.is_empty() {
        // Older servers respond in the legacy format, which decodes as empty. That must not be read as "no types".
        return Err(ApiError::unavailable(
            "the API server does not offer aggregated discovery (Kubernetes 1.30 or newer is needed)",
        ));
    }
    Ok(answer)
}
