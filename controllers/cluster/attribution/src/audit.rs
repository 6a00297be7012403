//! Authors from audit events: waits for the fact of a change.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use model::{Author, Identity, Millis, TypeId, Uid};
use tokio::sync::watch;
use tokio::time::Instant;

use crate::evidence::{Evidence, Strength, weigh};
use crate::fact::{Action, Fact, Micros};
use crate::index::{Evicted, Index, PartitionKey};
use crate::lock;
use crate::metrics::Metrics;
use crate::query::Query;
use crate::resolver::Resolution;

/// How long a likely match waits for the fact of a concurrent request.
const SETTLE_TIME: Duration = Duration::from_millis(250);
/// After this many expired waits, changes of a type that never had a fact stop waiting.
const MAX_MISSES: u32 = 5;
/// How many routes are remembered; the least recently used one goes first.
const MAX_ROUTES: usize = 4096;

/// Settings of the index and the resolver.
#[derive(Debug, Clone, Copy)]
pub struct Settings {
    /// How long a fact is kept.
    pub ttl: Duration,
    /// How long a change waits for its fact.
    pub grace: Duration,
    /// Cap on the facts of one type on one route.
    pub max_facts_per_type: usize,
    /// Cap on all facts.
    pub max_facts: usize,
    /// How far apart a collection delete and a removal that it explains may be.
    pub collection_window: Duration,
}

/// The state of an audit route, as observed by this process.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RouteStatus {
    /// At least one fact has arrived.
    Received {
        /// When the API server finished the request of the first one.
        first_at: Millis,
    },
    /// No fact has arrived, and the fact transport is failing.
    TransportUnavailable {
        /// The last error, with the name of the transport.
        error: String,
    },
    /// No audit request has arrived on any route.
    NoAuditDelivery,
    /// Audit requests arrive, but no fact for this route.
    RouteUnused {
        /// The routes that have facts.
        active_routes: Vec<String>,
    },
}

/// The fact index of the process. Cheap to clone.
#[derive(Clone)]
pub struct AuditSource(Arc<Inner>);

struct Inner {
    settings: Settings,
    metrics: Metrics,
    // Held for one lookup or one batch, never across an await.
    state: Mutex<State>,
}

struct State {
    index: Index,
    /// The time of each route's first fact, and when its last one was indexed.
    routes: BTreeMap<String, (Millis, Instant)>,
    delivered: bool,
    transport_error: Option<String>,
}

impl AuditSource {
    /// Creates a source with an empty index.
    pub fn new(settings: Settings, metrics: Metrics) -> Self {
        let state = State {
            index: Index::new(
                settings.ttl,
                settings.max_facts_per_type,
                settings.max_facts,
            ),
            routes: BTreeMap::new(),
            delivered: false,
            transport_error: None,
        };
        Self(Arc::new(Inner {
            settings,
            metrics,
            state: Mutex::new(state),
        }))
    }

    /// Indexes facts and wakes the lookups that wait for them.
    pub fn insert(&self, facts: Vec<Fact>) {
        let now = Instant::now();
        let metrics = &self.0.metrics;
        let mut evicted = Evicted::default();
        metrics.facts.with(["written"]).inc_by(facts.len() as u64);
        let mut state = self.state();
        for fact in facts {
            state.record_route(&fact, now);
            state.index.insert(fact, now, &mut evicted);
        }
        metrics
            .evictions
            .with(["per_type"])
            .inc_by(evicted.per_type);
        metrics.evictions.with(["total"]).inc_by(evicted.total);
        self.report_size(&state);
    }

    /// Frees the memory of expired facts. Lookups ignore them in any case.
    pub fn sweep(&self) {
        let mut state = self.state();
        state.index.sweep(Instant::now());
        self.report_size(&state);
    }

    pub(crate) fn grace(&self) -> Duration {
        self.0.settings.grace
    }

    pub(crate) fn metrics(&self) -> &Metrics {
        &self.0.metrics
    }

    /// Records that an audit request has arrived.
    pub fn record_delivery(&self) {
        self.state().delivered = true;
    }

    /// Records the result of the last use of the fact transport.
    pub fn record_transport_error(&self, error: Option<String>) {
        self.state().transport_error = error;
    }

    /// Returns what this process has seen of a route.
    pub fn route_status(&self, route: &str) -> RouteStatus {
        let state = self.state();
        if let Some(&(first_at, _)) = state.routes.get(route) {
            RouteStatus::Received { first_at }
        } else if let Some(error) = state.transport_error.clone() {
            RouteStatus::TransportUnavailable { error }
        } else if state.delivered {
            RouteStatus::RouteUnused {
                active_routes: state.routes.keys().cloned().collect(),
            }
        } else {
            RouteStatus::NoAuditDelivery
        }
    }

    /// Waits up to the grace period for the fact of an object's creation. Later writes never match.
    pub async fn creator(&self, route: &str, type_id: &TypeId, uid: &Uid) -> Option<Identity> {
        let key = (route.to_owned(), type_id.clone());
        let mut changed = self.state().index.partition(&key).changed.subscribe();
        let find = || {
            let mut state = self.state();
            let mut facts = state.index.current(&key, Instant::now()).newest_first();
            let fact = facts.find(|fact| fact.action == Action::Create && fact.uid == uid.as_str());
            fact.map(|fact| fact.author.clone())
        };
        let deadline = Instant::now() + self.0.settings.grace;
        loop {
            let found = find();
            if found.is_some() || Instant::now() >= deadline {
                return found;
            }
            let _expired = tokio::time::timeout_at(deadline, changed.changed()).await;
        }
    }

    pub(crate) fn for_watch(&self, route: &str, type_id: &TypeId) -> AuditWatch {
        let key = (route.to_owned(), type_id.clone());
        let changed = self.state().index.partition(&key).changed.subscribe();
        AuditWatch {
            source: self.clone(),
            key,
            changed,
            last_removal: Mutex::new(Instant::now()),
        }
    }

    fn report_size(&self, state: &State) {
        let size = i64::try_from(state.index.weight()).unwrap_or(i64::MAX);
        self.0.metrics.entries.with([]).set(size);
    }

    fn state(&self) -> MutexGuard<'_, State> {
        lock(&self.0.state)
    }
}

impl State {
    fn record_route(&mut self, fact: &Fact, now: Instant) {
        self.delivered = true;
        if let Some((_, last)) = self.routes.get_mut(&fact.route) {
            *last = now;
            return;
        }
        if self.routes.len() >= MAX_ROUTES {
            let oldest = self.routes.iter().min_by_key(|(_, (_, last))| *last);
            if let Some(route) = oldest.map(|(route, _)| route.clone()) {
                self.routes.remove(&route);
            }
        }
        let first_at = Millis::try_from(fact.finished_at / 1000).unwrap_or(0);
        self.routes.insert(fact.route.clone(), (first_at, now));
        self.index.reset_misses(&fact.route);
    }
}

/// The audit source as one watch uses it.
pub(crate) struct AuditWatch {
    source: AuditSource,
    key: PartitionKey,
    changed: watch::Receiver<()>,
    last_removal: Mutex<Instant>,
}

/// The answer as far as the index knows it now.
struct Answer {
    author: Author,
    tier: &'static str,
    /// When it becomes final unless another fact arrives.
    final_at: Instant,
}

impl AuditWatch {
    /// Notes a query before it is resolved, because a removal extends the wait of earlier ones.
    pub(crate) fn announce(&self, query: &Query, asked_at: Instant) {
        if query.is_removal() {
            *lock(&self.last_removal) = asked_at;
        }
    }

    pub(crate) async fn resolve(&self, query: &Query, asked_at: Instant) -> Resolution {
        let mut changed = self.changed.clone();
        loop {
            changed.mark_unchanged();
            let now = Instant::now();
            let Answer {
                author,
                tier,
                final_at,
            } = self.look_up(query, asked_at, now);
            if final_at <= now {
                return Resolution { author, tier };
            }
            let _expired = tokio::time::timeout_at(final_at, changed.changed()).await;
        }
    }

    fn look_up(&self, query: &Query, asked_at: Instant, now: Instant) -> Answer {
        let Settings {
            grace,
            collection_window,
            ..
        } = self.source.0.settings;
        let window = Micros::try_from(collection_window.as_micros()).unwrap_or(Micros::MAX);
        let deadline = asked_at + grace;
        let mut state = self.source.state();
        let partition = state.index.current(&self.key, now);
        let entries = partition.about(&query.namespace, &query.name);
        let facts: Vec<&Fact> = entries.iter().map(|entry| &entry.fact).collect();
        let unresolved = |tier, final_at| Answer {
            author: Author::Unresolved,
            tier,
            final_at,
        };
        match weigh(query, &facts, window) {
            Evidence::Found(fact, tier, strength) => {
                let entry = entries.iter().find(|entry| std::ptr::eq(&entry.fact, fact));
                let settled = entry.map_or(now, |entry| entry.indexed_at + SETTLE_TIME.min(grace));
                Answer {
                    author: Author::Actor(fact.author.clone()),
                    tier: tier.label(),
                    final_at: match strength {
                        Strength::Certain => now,
                        Strength::Likely => settled,
                        Strength::Weak => settled.max(deadline),
                    },
                }
            }
            Evidence::Ambiguous => unresolved("ambiguous", deadline),
            Evidence::Absent if partition.misses() >= MAX_MISSES => unresolved("absent", now),
            Evidence::Absent => {
                // A collection delete is reported only when its last object is gone.
                let deadline = if query.is_removal() {
                    let burst_end = *lock(&self.last_removal) + grace;
                    burst_end.min(asked_at + collection_window).max(deadline)
                } else {
                    deadline
                };
                if deadline <= now {
                    partition.count_miss();
                }
                unresolved("absent", deadline)
            }
        }
    }
}

impl fmt::Debug for AuditSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("AuditSource")
            .field(&self.0.settings)
            .finish()
    }
}
