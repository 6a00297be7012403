//! Authors from admission reviews, for the operator's own cluster.
//!
//! [`review`] reduces a review to attempts, which [`attempts`] keeps. [`versions`] turns watch events into changes, and
//! [`matcher`] decides which attempt a change stored. Those are pure. This file shares them among the route, the
//! watches ([`watch`]) and the keeper of the webhook configuration ([`coverage`]).

mod attempts;
mod coverage;
mod digest;
mod matcher;
#[cfg(test)]
mod properties;
mod review;
#[cfg(test)]
mod tests;
mod versions;
mod watch;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use model::{Author, Millis, Uid};
use tokio::sync::watch::{Receiver, Sender};
use tokio::time::{Instant, sleep};

pub use coverage::{Coverage, Rule, UNCOVERED_NAMESPACES, Watched, WebhookStatus};
pub use review::{MalformedReview, Write};
pub(crate) use versions::Change;
pub use versions::{EventType, Versions};
pub(crate) use watch::AdmissionWatch;

use crate::{AuthorMapping, Metrics, Settings, lock};
use attempts::Limits;
use digest::Digester;
use matcher::Matcher;

const SETTLE_TIME: Duration = Duration::from_millis(matcher::SETTLE_TIME);

/// The attempts that this process has received. Cheap to clone.
#[derive(Clone)]
pub struct AdmissionSource(Arc<Inner>);

struct Inner {
    digester: Digester,
    mapping: AuthorMapping,
    metrics: Metrics,
    started: Instant,
    matcher: Mutex<Matcher>,
    /// The field manager of the probe that has not arrived yet.
    awaited_probe: Mutex<Option<String>>,
    /// The number of watches of each.
    watched: Sender<BTreeMap<Watched, usize>>,
    coverage: Sender<Coverage>,
}

impl AdmissionSource {
    /// Creates a source without attempts, with a new key for its digests.
    pub fn new(settings: Settings, mapping: AuthorMapping, metrics: Metrics) -> Self {
        let limits = Limits {
            ttl: millis(settings.ttl),
            max_per_type: settings.max_facts_per_type,
            max_total: settings.max_facts,
        };
        Self(Arc::new(Inner {
            digester: Digester::new(rand::random()),
            mapping,
            metrics,
            started: Instant::now(),
            matcher: Mutex::new(Matcher::new(limits)),
            awaited_probe: Mutex::default(),
            watched: Sender::default(),
            coverage: Sender::default(),
        }))
    }

    /// Records a review from the API server, and returns its uid and what it would write.
    ///
    /// # Errors
    /// Fails for a malformed body, which the caller reports to [`Self::refused`].
    pub fn receive(&self, body: &[u8]) -> Result<(String, Option<Write>), MalformedReview> {
        let review = review::read(body, &self.0.digester, &self.0.mapping)?;
        let is_probe = |awaited: &mut String| review.dry_run_by.as_ref() == Some(awaited);
        let outcome = match lock(&self.0.awaited_probe).take_if(is_probe) {
            Some(_) => "probe",
            None if review.attempts.is_empty() => "ignored",
            None => "recorded",
        };
        self.0.metrics.reviews.with([outcome]).inc();
        for attempt in review.attempts {
            if let Some(eviction) = self.matcher().insert(attempt, self.now()) {
                self.0.metrics.evictions.with([eviction.cap]).inc();
            }
        }
        Ok((review.uid, review.write))
    }

    /// Like [`Self::receive`], and keeps nothing of the review.
    ///
    /// # Errors
    /// Fails for a malformed body.
    pub fn inspect(&self, body: &[u8]) -> Result<(String, Option<Write>), MalformedReview> {
        let review = review::read(body, &self.0.digester, &self.0.mapping)?;
        Ok((review.uid, review.write))
    }

    /// Counts a review that was not recorded. One that the API server sent pauses attribution, once that has begun.
    pub fn refused(&self, outcome: &str, is_from_api_server: bool) {
        self.0.metrics.reviews.with([outcome]).inc();
        if is_from_api_server && self.0.coverage.borrow().rules.is_some() {
            self.matcher().pause(self.now());
        }
    }

    /// Returns a new field manager for a dry run, whose review [`Self::has_probe_arrived`] then looks for.
    pub fn start_probe(&self, prefix: &str) -> String {
        let manager = format!("{prefix}{:032x}", rand::random::<u128>());
        *lock(&self.0.awaited_probe) = Some(manager.clone());
        manager
    }

    /// Returns whether the review of the last probe has arrived.
    pub fn has_probe_arrived(&self) -> bool {
        lock(&self.0.awaited_probe).is_none()
    }

    /// Returns the users that the administrator has named as appliers.
    pub fn named_appliers(&self) -> &model::Usernames {
        self.0.mapping.appliers()
    }

    /// Follows what the running watches need reviews for.
    pub fn watched(&self) -> Receiver<BTreeMap<Watched, usize>> {
        self.0.watched.subscribe()
    }

    /// Follows the state of the webhook.
    pub fn coverage(&self) -> Receiver<Coverage> {
        self.0.coverage.subscribe()
    }

    /// Publishes the result of a check of the webhook, and drops expired attempts.
    pub fn publish(&self, coverage: &Coverage) {
        self.matcher().expire(self.now());
        // Until a probe has succeeded, no change relies on a review.
        if matches!(coverage.status, WebhookStatus::ProbeFailed(_)) && coverage.rules.is_some() {
            self.matcher().pause(self.now());
        }
        if *self.0.coverage.borrow() != *coverage {
            self.0.coverage.send_replace(coverage.clone());
        }
    }

    /// Returns who created a CommitRequest; the operator if its creation is not reviewed.
    pub(crate) async fn creator(&self, namespace: &str, uid: &Uid) -> Author {
        if self.0.coverage.borrow().rules.is_none() || self.0.coverage.borrow().excludes(namespace)
        {
            return Author::Operator;
        }
        let find = || self.matcher().creator(uid.as_str()).cloned();
        if find().is_none() {
            sleep(SETTLE_TIME).await;
        }
        find().map_or(Author::Unresolved, Author::Actor)
    }

    fn matcher(&self) -> MutexGuard<'_, Matcher> {
        lock(&self.0.matcher)
    }

    fn now(&self) -> Millis {
        millis(self.0.started.elapsed())
    }
}

fn millis(duration: Duration) -> Millis {
    Millis::try_from(duration.as_millis()).unwrap_or(Millis::MAX)
}
