//! CommitRequest: saves its author's commit window now.
//!
//! The control cluster and every source cluster that serves requests each have a [`server`], which watches the
//! cluster's requests and runs one task per request. The task checks [`admission`], then [`save`] resolves the author,
//! hands the request to the branch writer and follows it. [`catch_up`] follows the apply, [`pull_request`] adds the
//! link, [`status`] builds the conditions and [`retention`] deletes finished requests.

mod admission;
mod catch_up;
mod metrics;
mod pull_request;
mod retention;
mod save;
mod server;
mod status;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::task::{AbortHandle, JoinSet};
use tokio_util::task::TaskTracker;

use crate::context::Context;
use crate::object_key::NamespacedName;
use crate::run::Stop;
pub(crate) use admission::{lent_namespaces, serves_requests};
pub(crate) use metrics::Metrics;
use server::Server;
pub(crate) use server::{Cluster, Origin, Scope};

/// How long the outcomes of the final pushes may take to reach their requests at shutdown.
const FINAL_STATUS_TIMEOUT: Duration = Duration::from_secs(10);

/// The source clusters whose requests are served, by KubeProvider. Replacing an entry restarts its server.
pub(crate) type SourceClusters = watch::Sender<BTreeMap<NamespacedName, Arc<Cluster>>>;

/// Serves requests until the branch writers have drained, so that a save pushed during shutdown is still reported.
pub(crate) async fn run(context: Arc<Context>, metrics: Metrics, stop: Stop) {
    let in_flight = TaskTracker::new();
    let mut servers = JoinSet::new();
    let server = |cluster| Server {
        context: Arc::clone(&context),
        cluster,
        metrics: metrics.clone(),
        stopping: stop.orders.clone(),
        in_flight: in_flight.clone(),
    };
    let supervise = async {
        context.stores_ready.cancelled().await;
        let control = Cluster::control(context.client.clone());
        servers.spawn(server(Arc::new(control)).run());
        let mut wanted = context.request_sources.subscribe();
        let mut running: BTreeMap<NamespacedName, (Arc<Cluster>, AbortHandle)> = BTreeMap::new();
        loop {
            let clusters = wanted.borrow_and_update().clone();
            running.retain(|provider, (cluster, task)| {
                let wanted = clusters.get(provider);
                let is_current = wanted.is_some_and(|wanted| Arc::ptr_eq(wanted, cluster));
                if !is_current {
                    task.abort();
                }
                is_current
            });
            for (provider, cluster) in clusters {
                running.entry(provider).or_insert_with(|| {
                    let task = servers.spawn(server(Arc::clone(&cluster)).run());
                    (cluster, task)
                });
            }
            tokio::select! {
                Ok(()) = wanted.changed() => {}
                Some(ended) = servers.join_next() => {
                    if ended.is_err_and(|error| error.is_panic()) {
                        tracing::error!("a CommitRequest server panicked");
                        return;
                    }
                }
                else => return,
            }
        }
    };
    if stop.reports.run_until_cancelled(supervise).await.is_none() {
        in_flight.close();
        let _timed_out = tokio::time::timeout(FINAL_STATUS_TIMEOUT, in_flight.wait()).await;
    }
    servers.shutdown().await;
}
