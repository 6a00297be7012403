//! The open connections of a server: their tasks, eviction and the drain at shutdown.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::task::{AbortHandle, Id, JoinError, JoinSet};
use tokio::time::{Instant, timeout};

use crate::activity::Activity;

/// How often a full server checks whether a connection has become evictable.
const EVICTION_INTERVAL: Duration = Duration::from_millis(20);

pub(crate) struct Pool {
    server: &'static str,
    tasks: JoinSet<()>,
    open: HashMap<Id, (Arc<Activity>, AbortHandle)>,
}

impl Pool {
    pub(crate) fn new(server: &'static str) -> Self {
        Self {
            server,
            tasks: JoinSet::new(),
            open: HashMap::new(),
        }
    }

    pub(crate) fn spawn(
        &mut self,
        activity: Arc<Activity>,
        connection: impl Future<Output = ()> + Send + 'static,
    ) {
        let task = self.tasks.spawn(connection);
        self.open.insert(task.id(), (activity, task));
    }

    /// Returns once fewer than `capacity` connections are open.
    pub(crate) async fn make_room(&mut self, capacity: usize) {
        loop {
            while let Some(ended) = self.tasks.try_join_next_with_id() {
                self.remove(ended);
            }
            if self.tasks.len() < capacity {
                return;
            }
            // An evicted connection that has not ended yet is about to make room.
            if self.open.len() >= capacity {
                self.evict();
            }
            let ended = timeout(EVICTION_INTERVAL, self.tasks.join_next_with_id()).await;
            if let Ok(Some(ended)) = ended {
                self.remove(ended);
            }
        }
    }

    /// Closes the connection that has been evictable for longest, if there is one.
    pub(crate) fn evict(&mut self) {
        let evictable = self.open.iter().filter_map(|(id, (activity, task))| {
            Some((
                activity.evictable_at().filter(|_| !task.is_finished())?,
                *id,
            ))
        });
        if let Some((since, id)) = evictable.min_by_key(|(since, _)| *since)
            && since <= Instant::now()
            && let Some((_, task)) = self.open.remove(&id)
        {
            tracing::debug!(server = self.server, "evicted an idle connection");
            task.abort();
        }
    }

    /// Waits for the connections to end, and closes those that are left after `limit`.
    pub(crate) async fn drain(mut self, limit: Duration) {
        let ended = async {
            while let Some(ended) = self.tasks.join_next_with_id().await {
                self.remove(ended);
            }
        };
        if timeout(limit, ended).await.is_err() {
            tracing::warn!(
                server = self.server,
                "timed out draining connections; closing them"
            );
        }
        self.tasks.shutdown().await;
    }

    fn remove(&mut self, ended: Result<(Id, ()), JoinError>) {
        let id = match ended {
            Ok((id, ())) => id,
            Err(error) => {
                if error.is_panic() {
                    tracing::error!(server = self.server, "a connection's task panicked");
                }
                error.id()
            }
        };
        self.open.remove(&id);
    }
}
