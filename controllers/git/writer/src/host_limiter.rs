//! Limits the number of concurrent sessions with each Git host.
//!
//! Each session uses a thread here and a process on the host, so the sessions with one host are queued to bound both.
//! Hosts are limited independently, so an unresponsive host does not block the others. A long session gives up its
//! permit and continues, which bounds how long it can delay the queue.

use std::collections::BTreeMap;
use std::future::Future;
use std::pin::pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use model::RepositoryId;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// Default maximum time that a session keeps its permit: longer than any exchange for a small change, yet short enough
/// to wait for.
pub const LONGEST: Duration = Duration::from_secs(60);

/// Session permits for all hosts.
#[derive(Debug)]
pub struct HostLimiter {
    at_once: usize,
    longest: Duration,
    hosts: Mutex<BTreeMap<String, Arc<Semaphore>>>,
}

/// Session permits for one host. Clones share them.
#[derive(Debug, Clone)]
pub struct HostPermits {
    free: Arc<Semaphore>,
    longest: Duration,
}

/// Permit to open one session with a Git host.
#[derive(Debug)]
pub struct Permit {
    permit: Option<OwnedSemaphorePermit>,
    longest: Duration,
}

impl HostLimiter {
    /// Allows `at_once` concurrent sessions per host, not counting those that have run longer than `longest`.
    pub fn new(at_once: usize, longest: Duration) -> Self {
        Self {
            at_once,
            longest,
            hosts: Mutex::default(),
        }
    }

    /// Returns the permits for a repository's host.
    pub fn at_host_of(&self, repository: &RepositoryId) -> HostPermits {
        let mut hosts = self.hosts.lock().unwrap_or_else(PoisonError::into_inner);
        // Drop the entries that are no longer in use.
        hosts.retain(|_, host_limiter| Arc::strong_count(host_limiter) > 1);
        let host_limiter = hosts
            .entry(repository.host().to_owned())
            .or_insert_with(|| Arc::new(Semaphore::new(self.at_once)));
        HostPermits {
            free: Arc::clone(host_limiter),
            longest: self.longest,
        }
    }
}

impl HostPermits {
    /// Waits for a permit. Permits are granted in request order.
    pub async fn wait(self) -> Permit {
        // The semaphore is never closed; if it were, proceeding without a permit is fine.
        let permit = self.free.acquire_owned().await.ok();
        Permit {
            permit,
            longest: self.longest,
        }
    }
}

impl Permit {
    /// Runs a session to its end. The permit is released early if the session takes too long.
    pub async fn during<T>(self, session: impl Future<Output = T>) -> T {
        let mut session = pin!(session);
        if let Ok(end) = tokio::time::timeout(self.longest, &mut session).await {
            return end;
        }
        drop(self.permit);
        session.await
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;
    use model::RepositoryUrl;

    use super::*;

    fn repository(url: &str) -> RepositoryId {
        RepositoryUrl::new(url).unwrap().id()
    }

    #[test]
    fn permits_are_limited_per_host() {
        let host_limiter = HostLimiter::new(2, LONGEST);
        let at = |url: &str| host_limiter.at_host_of(&repository(url));
        let a = at("https://git.example.com/o/a.git");
        let first = a.clone().wait().now_or_never().unwrap();
        let _second = at("ssh://git@git.example.com/o/b")
            .wait()
            .now_or_never()
            .unwrap();
        assert!(a.clone().wait().now_or_never().is_none());
        let elsewhere = at("https://other.example.com/o/a.git");
        assert!(elsewhere.wait().now_or_never().is_some());
        drop(first);
        assert!(a.wait().now_or_never().is_some());
    }

    #[test]
    fn an_unused_host_is_forgotten() {
        let host_limiter = HostLimiter::new(1, LONGEST);
        let kept = host_limiter.at_host_of(&repository("https://a.example.com/o/r"));
        drop(host_limiter.at_host_of(&repository("https://b.example.com/o/r")));
        drop(host_limiter.at_host_of(&repository("https://a.example.com/o/s")));
        let hosts: Vec<_> = host_limiter.hosts.lock().unwrap().keys().cloned().collect();
        assert_eq!(hosts, ["a.example.com"]);
        drop(kept);
    }

    #[test]
    fn a_long_session_releases_its_permit_and_continues() {
        let host_limiter = HostLimiter::new(1, Duration::from_millis(20));
        let at_host = host_limiter.at_host_of(&repository("https://a.example.com/o/r"));
        let clock = tokio::runtime::Builder::new_current_thread()
            .enable_time()
            .build()
            .unwrap();
        clock.block_on(async {
            let first = at_host.clone().wait().await;
            let (end, ended) = tokio::sync::oneshot::channel::<&str>();
            let mut session = tokio::task::JoinSet::new();
            session.spawn(first.during(ended));
            let second = at_host.clone().wait().await;
            assert!(
                at_host.clone().wait().now_or_never().is_none(),
                "the turn was given back once"
            );
            end.send("done").unwrap();
            let ended = session.join_next().await.unwrap();
            assert_eq!(ended.unwrap(), Ok("done"));
            assert!(
                at_host.clone().wait().now_or_never().is_none(),
                "its end gives nothing back"
            );
            assert_eq!(second.during(async { 1 }).await, 1);
            assert!(at_host.wait().now_or_never().is_some());
        });
    }
}
