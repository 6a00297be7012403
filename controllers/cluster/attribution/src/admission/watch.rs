//! The admission source as one watch uses it.

use std::time::Duration;

use model::capture::Sender;
use model::{Author, Collection, Selector, ServedType};
use tokio::time::{Instant, sleep_until, timeout};

use super::coverage::{Rule, Watched};
use super::digest::{Object, metadata};
use super::matcher::Verdict;
use super::versions::{Change, EventType, Reader, Versions};
use super::{AdmissionSource, SETTLE_TIME, millis};
use crate::resolver::Resolution;

/// How long a watch waits for its rule. Mirroring matters more than authors.
const REGISTRATION_TIMEOUT: Duration = Duration::from_secs(5);

/// Keeps a rule for its collection in the webhook configuration until it is dropped.
pub(crate) struct AdmissionWatch {
    source: AdmissionSource,
    watched: Watched,
    selector: Selector,
}

impl AdmissionWatch {
    pub(crate) fn new(
        source: &AdmissionSource,
        route: &str,
        served: &ServedType,
        collection: &Collection,
    ) -> Self {
        let watched = Watched {
            route: route.to_owned(),
            type_id: served.type_id.clone(),
            version: served.version.clone(),
            scope: collection.scope.clone(),
        };
        source.0.watched.send_if_modified(|all| {
            let count = all.entry(watched.clone()).or_default();
            *count += 1;
            *count == 1
        });
        Self {
            source: source.clone(),
            watched,
            selector: collection.selector.clone(),
        }
    }

    pub(crate) async fn registered(&self) {
        let mut coverage = self.source.coverage();
        let handled = coverage.wait_for(|it| it.handled.contains(&self.watched));
        let _expired = timeout(REGISTRATION_TIMEOUT, handled).await.is_err();
    }

    pub(crate) fn list(&self, versions: &mut Versions, event: EventType, object: &Object) {
        versions.list(&self.reader(self.rule().as_ref()), event, object);
    }

    /// Returns `None` for an event that no review can explain.
    pub(crate) fn observe(
        &self,
        versions: &mut Versions,
        event: EventType,
        object: &Object,
    ) -> Option<Change> {
        let rule = self.rule();
        let change = versions.observe(&self.reader(rule.as_ref()), event, object);
        let namespace = metadata(object)["namespace"].as_str().unwrap_or_default();
        change.filter(|_| rule.is_some() && !self.source.0.coverage.borrow().excludes(namespace))
    }

    pub(crate) async fn resolve(
        &self,
        served: &ServedType,
        change: &Change,
        seen_at: Instant,
    ) -> Resolution {
        let created = self.source.matcher().decide_create(served, change);
        if created.is_none() {
            sleep_until(seen_at + SETTLE_TIME).await;
        }
        let seen_at = millis(seen_at - self.source.0.started);
        let (author, tier) = match created
            .unwrap_or_else(|| self.source.matcher().decide(served, change, seen_at))
        {
            Verdict::Named(user) => (Author::Actor(user), "admission"),
            Verdict::Ambiguous => (Author::Unresolved, "ambiguous"),
            Verdict::Absent => (Author::Unresolved, "absent"),
            Verdict::Paused => (Author::Unresolved, "paused"),
        };
        Resolution { author, tier }
    }

    pub(crate) fn sender(&self, served: &ServedType, change: &Change) -> Option<Sender> {
        let seen_at = millis(self.source.0.started.elapsed());
        self.source.matcher().sender(served, change, seen_at)
    }

    fn rule(&self) -> Option<Rule> {
        self.source.0.coverage.borrow().rule(&self.watched).cloned()
    }

    fn reader<'a>(&'a self, rule: Option<&'a Rule>) -> Reader<'a> {
        // A watch may list its objects before it has a rule. Nearly every type that scales has this path.
        let path = rule.map_or(Some(".spec.replicas"), |rule| rule.replicas_path.as_deref());
        Reader {
            digester: &self.source.0.digester,
            replicas: path.map(|path| path.split('.').skip(1).collect()),
            selector: &self.selector,
        }
    }
}

impl Drop for AdmissionWatch {
    fn drop(&mut self) {
        self.source
            .0
            .watched
            .send_if_modified(|all| match all.get_mut(&self.watched) {
                Some(count) if *count > 1 => {
                    *count -= 1;
                    false
                }
                _ => all.remove(&self.watched).is_some(),
            });
    }
}
