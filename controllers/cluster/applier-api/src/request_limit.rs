//! Limits the requests to a source of Flux. Each new revision restarts the wait of every Kustomization for its
//! dependencies, so a request after each push would keep a busy team's dependants from ever running.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

use crate::client::Reference;

/// The shortest time between two requests to one source.
pub const INTERVAL: Duration = Duration::from_secs(120);

/// The last requests to the sources of one cluster. Clones share them, under a lock, because each applier's fetch is
/// a task of its own.
#[derive(Debug, Clone, Default)]
pub struct RequestLimit(Arc<Mutex<BTreeMap<Reference, Request>>>);

#[derive(Debug, Clone, Copy)]
struct Request {
    at: Instant,
    is_stored: bool,
}

/// What a fetch of a push may do.
pub(crate) enum Permission {
    /// It must send the request.
    Granted(Grant),
    /// The source has a request from after the push.
    Requested,
    Later,
}

/// The right to send one request. It lapses unless it is confirmed.
pub(crate) struct Grant {
    limit: RequestLimit,
    source: Reference,
}

impl RequestLimit {
    pub(crate) fn permission(&self, source: &Reference, pushed_at: Instant) -> Permission {
        let (mut requests, now) = (self.requests(), Instant::now());
        match requests.get(source) {
            Some(last) if last.is_stored && pushed_at <= last.at => Permission::Requested,
            Some(last) if now < last.at + INTERVAL => Permission::Later,
            _ => {
                let request = Request {
                    at: now,
                    is_stored: false,
                };
                requests.insert(source.clone(), request);
                Permission::Granted(Grant {
                    limit: self.clone(),
                    source: source.clone(),
                })
            }
        }
    }

    fn requests(&self) -> MutexGuard<'_, BTreeMap<Reference, Request>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Grant {
    pub(crate) fn confirm(self) {
        if let Some(request) = self.limit.requests().get_mut(&self.source) {
            request.is_stored = true;
        }
    }
}

impl Drop for Grant {
    fn drop(&mut self) {
        let mut requests = self.limit.requests();
        if requests.get(&self.source).is_some_and(|it| !it.is_stored) {
            requests.remove(&self.source);
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::advance;

    use super::*;
    use crate::client::GIT_REPOSITORY;

    #[tokio::test(start_paused = true)]
    async fn a_push_after_a_request_is_requested_when_the_interval_ends() {
        let limit = RequestLimit::default();
        let source = Reference {
            resource: GIT_REPOSITORY,
            namespace: "flux-system".to_owned(),
            name: "platform".to_owned(),
        };
        let ask = |pushed_at, is_sent| match limit.permission(&source, pushed_at) {
            Permission::Granted(grant) if is_sent => {
                grant.confirm();
                "sent"
            }
            Permission::Granted(_) => "failed",
            Permission::Requested => "requested",
            Permission::Later => "later",
        };

        let first = Instant::now();
        assert_eq!([ask(first, false), ask(first, true)], ["failed", "sent"]);
        advance(INTERVAL / 2).await;
        let second = Instant::now();
        assert_eq!(
            [ask(first, true), ask(second, true)],
            ["requested", "later"]
        );
        advance(INTERVAL / 2).await;
        assert_eq!(
            [ask(second, true), ask(second, true)],
            ["sent", "requested"]
        );
    }
}
