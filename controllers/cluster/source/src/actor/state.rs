//! The state of a source: types, targets with their plans, and running streams.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use model::{Collection, Millis, ServedType, TargetKey, Uid};
use status_store::{ApiHealth, RuleResolution, StreamState, StreamView};
use tokio::sync::{Notify, watch};
use tokio_util::sync::CancellationToken;

use crate::api_error::{ApiError, ApiErrorKind};
use crate::catalog::{Catalog, Policy, Registry, Scan};
use crate::declaration::TargetDeclaration;
use crate::metrics::CatalogState;
use crate::plan::{self, PlanDiff, WatchPlan};
use crate::settings::Settings;
use crate::sink::Sink;
use crate::watch::cursor::Cursor;
use crate::watch::run::WatchEnd;

/// One watch: a collection for a target.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct StreamKey {
    pub(super) target: TargetKey,
    pub(super) collection: Collection,
}

/// A watch that is running or stopping.
pub(super) struct Stream {
    /// The UID of its target.
    pub(super) uid: Uid,
    pub(super) served: ServedType,
    pub(super) wildcard_only: bool,
    pub(super) appliers: crate::ApplierSettings,
    pub(super) sink: Arc<dyn Sink>,
    pub(super) view: watch::Receiver<StreamView>,
    pub(super) cursor: watch::Receiver<Cursor>,
    pub(super) resync: Arc<Notify>,
    pub(super) stop: CancellationToken,
    pub(super) cancel: CancellationToken,
    pub(super) stopping: bool,
}

impl Stream {
    /// Returns whether the watch delivers to the current branch of the target.
    fn feeds(&self, target: Option<&Target>) -> bool {
        target.is_some_and(|target| {
            Arc::ptr_eq(&target.declaration.sink, &self.sink) && target.declaration.uid == self.uid
        })
    }
}

/// A target as declared, and what follows from it.
pub(super) struct Target {
    pub(super) declaration: TargetDeclaration,
    /// Absent until the types are known.
    pub(super) plan: Option<WatchPlan>,
    /// Whether it is drained or its branch is gone. Only another branch brings the watches back.
    is_detached: bool,
    /// Watches that ended unexpectedly and wait for the next round of discovery.
    pub(super) broken: BTreeMap<Collection, Millis>,
}

/// The actor's state. It starts and cancels nothing itself, except that stopping a stream cancels it.
pub(super) struct State {
    policy: Policy,
    removal_grace: Duration,
    refresh_interval: Duration,
    first_retry: Duration,
    registry: Registry,
    catalog: Option<Catalog>,
    generation: u64,
    failures: u32,
    pub(super) api: ApiHealth,
    pub(super) unserved_sensitive: BTreeSet<model::TypeId>,
    pub(super) targets: BTreeMap<TargetKey, Target>,
    streams: BTreeMap<TargetKey, BTreeMap<Collection, Stream>>,
    /// The targets whose watches and view may be out of date. Only these are updated after an event.
    pub(super) changed: BTreeSet<TargetKey>,
}

impl State {
    pub(super) fn new(settings: &Settings) -> Self {
        Self {
            policy: Policy {
                sensitivity: settings.sensitivity.clone(),
                excluded_groups: settings.excluded_groups.clone(),
            },
            removal_grace: settings.removal_grace,
            refresh_interval: settings.refresh_interval,
            first_retry: settings.reconnect_delay,
            registry: Registry::default(),
            catalog: None,
            generation: 0,
            failures: 0,
            api: ApiHealth::default(),
            unserved_sensitive: BTreeSet::new(),
            targets: BTreeMap::new(),
            streams: BTreeMap::new(),
            changed: BTreeSet::new(),
        }
    }

    pub(super) fn catalog(&self) -> Option<&Catalog> {
        self.catalog.as_ref()
    }

    /// Records a declaration. Returns whether it names a type that the last discovery lacked, so that discovery should
    /// run again now.
    pub(super) fn declare(&mut self, declaration: TargetDeclaration) -> bool {
        let before = self.targets.remove(&declaration.target);
        let same_branch = before
            .as_ref()
            .is_some_and(|before| Arc::ptr_eq(&before.declaration.sink, &declaration.sink));
        let is_new = before
            .as_ref()
            .is_none_or(|before| before.declaration.generation != declaration.generation);
        let catalog = self.catalog.as_ref();
        let plan = catalog.map(|catalog| resolve(&declaration, catalog));
        let incomplete = plan.as_ref().is_some_and(has_unresolved);
        let (is_detached, broken) = match before {
            Some(before) if same_branch => (before.is_detached, before.broken),
            _ => (false, BTreeMap::new()),
        };
        let target = Target {
            plan,
            is_detached,
            broken,
            declaration,
        };
        let key = target.declaration.target.clone();
        self.changed.insert(key.clone());
        self.targets.insert(key, target);
        is_new && incomplete
    }

    /// Ends the watches of a target, and returns the cursors of those whose sink accepts changes.
    pub(super) fn drain(&mut self, key: &TargetKey) -> Vec<watch::Receiver<Cursor>> {
        let Some(target) = self.targets.get_mut(key) else {
            return Vec::new();
        };
        target.is_detached = true;
        self.changed.insert(key.clone());
        if target.declaration.sink.intake_paused() {
            return Vec::new();
        }
        self.cursors(key)
    }

    pub(super) fn withdraw(&mut self, target: &TargetKey) {
        self.targets.remove(target);
        self.changed.insert(target.clone());
    }

    pub(super) fn resync(&mut self, target: &TargetKey, collection: Option<&Collection>) {
        for (watched, stream) in self.streams.get(target).into_iter().flatten() {
            if collection.is_none_or(|collection| collection == watched) {
                stream.resync.notify_one();
            }
        }
    }

    pub(super) fn cursors(&self, target: &TargetKey) -> Vec<watch::Receiver<Cursor>> {
        let streams = self.streams.get(target).into_iter().flatten();
        streams.map(|(_, stream)| stream.cursor.clone()).collect()
    }

    /// Records a discovery result. Returns whether the types changed.
    pub(super) fn absorb(&mut self, scan: Scan, now: Millis) -> bool {
        self.failures = 0;
        self.registry.absorb(scan, now, self.removal_grace);
        let catalog = self.registry.catalog(&self.policy);
        self.api = ApiHealth::Reachable {
            followable_types: catalog.followable(),
        };
        for (key, target) in &mut self.targets {
            if !std::mem::take(&mut target.broken).is_empty() {
                self.changed.insert(key.clone());
            }
        }
        if self.catalog.as_ref() == Some(&catalog) {
            return false;
        }
        self.record_unserved(&catalog);
        self.generation += 1;
        for target in self.targets.values_mut() {
            target.plan = Some(resolve(&target.declaration, &catalog));
        }
        self.changed.extend(self.targets.keys().cloned());
        self.catalog = Some(catalog);
        true
    }

    /// Records, and logs once, each sensitive type that the cluster does not serve: it may appear later, or be a typo.
    fn record_unserved(&mut self, catalog: &Catalog) {
        let served = catalog.types().map(|(type_id, _)| type_id);
        let unserved = self.policy.sensitivity.unserved(served);
        let already_logged = std::mem::replace(&mut self.unserved_sensitive, unserved);
        for type_id in self.unserved_sensitive.difference(&already_logged) {
            tracing::warn!(
                resource = %type_id,
                "--additional-sensitive-resources names a type that the cluster does not serve; if it is misspelt, \
                 the intended type is written in plain text"
            );
        }
    }

    /// Records a discovery failure, which changes no type. Returns the latest time to retry.
    pub(super) fn discovery_failed(&mut self, api_error: &ApiError, now: Millis) -> Duration {
        let message = api_error.message.clone();
        self.api = match (api_error.kind, &self.api) {
            (ApiErrorKind::Unauthenticated, _) => ApiHealth::AuthenticationFailed { message },
            (ApiErrorKind::Forbidden, _) => ApiHealth::AccessDenied { message },
            (_, ApiHealth::Unreachable { since, .. }) => ApiHealth::Unreachable {
                since: *since,
                message,
            },
            _ => ApiHealth::Unreachable {
                since: now,
                message,
            },
        };
        let delay = model::time::backoff(self.first_retry, self.refresh_interval, self.failures);
        self.failures += 1;
        delay
    }

    pub(super) fn catalog_numbers(&self) -> Option<CatalogState> {
        let catalog = self.catalog.as_ref()?;
        let (trusted, degraded) = self.registry.trusted_and_degraded();
        Some(CatalogState {
            allowed: catalog.followable(),
            excluded: catalog.excluded(),
            trusted,
            degraded,
            generation: self.generation,
        })
    }

    /// Returns the watches to start and stop for a target.
    pub(super) fn difference(&self, key: &TargetKey) -> PlanDiff {
        let target = self.targets.get(key);
        let mut running = BTreeMap::new();
        let mut stopping = BTreeSet::new();
        let mut misdirected = BTreeSet::new();
        let plan = target.and_then(|target| target.plan.as_ref());
        for (collection, stream) in self.streams.get(key).into_iter().flatten() {
            let collection = collection.clone();
            let wildcard_only = plan.is_some_and(|plan| plan.wildcard_only.contains(&collection));
            let directed = stream.feeds(target)
                && target.is_some_and(|target| target.declaration.appliers == stream.appliers);
            if stream.stopping && (stream.cancel.is_cancelled() || stream.feeds(target)) {
                stopping.insert(collection);
            } else if !stream.stopping && directed && stream.wildcard_only == wildcard_only {
                running.insert(collection, stream.served.clone());
            } else {
                misdirected.insert(collection);
            }
        }
        stopping.extend(misdirected.iter().cloned());
        let mut diff = wanted(target).diff(&running, &stopping);
        diff.stop.extend(misdirected);
        diff
    }

    /// Returns whether the plan selects the collection by wildcard only. A watch restarts when this changes.
    pub(super) fn is_wildcard_only(&self, key: &StreamKey) -> bool {
        let plan = self
            .targets
            .get(&key.target)
            .and_then(|target| target.plan.as_ref());
        plan.is_some_and(|plan| plan.wildcard_only.contains(&key.collection))
    }

    pub(super) fn started(&mut self, key: StreamKey, stream: Stream) {
        let streams = self.streams.entry(key.target).or_default();
        streams.insert(key.collection, stream);
    }

    /// Lets every watch end after what it has read. One whose branch takes nothing in ends at once.
    pub(super) fn stop_reading(&self) {
        for stream in self.streams.values().flat_map(BTreeMap::values) {
            match stream.sink.intake_paused() {
                true => stream.cancel.cancel(),
                false => stream.stop.cancel(),
            }
        }
    }

    /// Stops a watch. While its target stays on the same branch, it first delivers what it has read.
    pub(super) fn stop(&mut self, key: &StreamKey) {
        let streams = self.streams.get_mut(&key.target);
        if let Some(stream) = streams.and_then(|streams| streams.get_mut(&key.collection)) {
            stream.stopping = true;
            stream.stop.cancel();
            if !stream.feeds(self.targets.get(&key.target)) {
                stream.cancel.cancel();
            }
        }
    }

    /// Returns the sink to notify that a collection's watch has stopped, unless the target has left that branch or
    /// watches the collection again.
    pub(super) fn let_go_by(&self, key: &StreamKey) -> Option<Arc<dyn Sink>> {
        let target = self.targets.get(&key.target)?;
        let stream = self.stream(key)?;
        let same_branch = Arc::ptr_eq(&stream.sink, &target.declaration.sink);
        let followed = target
            .plan
            .as_ref()
            .is_none_or(|plan| plan.collections.contains_key(&key.collection));
        (same_branch && !followed).then(|| Arc::clone(&stream.sink))
    }

    fn stream(&self, key: &StreamKey) -> Option<&Stream> {
        self.streams.get(&key.target)?.get(&key.collection)
    }

    fn remove_stream(&mut self, key: &StreamKey) -> Option<Stream> {
        self.changed.insert(key.target.clone());
        let streams = self.streams.get_mut(&key.target)?;
        let stream = streams.remove(&key.collection);
        if streams.is_empty() {
            self.streams.remove(&key.target);
        }
        stream
    }

    /// Records the end of a watch.
    pub(super) fn ended(&mut self, key: &StreamKey, end: WatchEnd) {
        let stream = self.remove_stream(key);
        let target = self.targets.get_mut(&key.target);
        if let (WatchEnd::BranchGone, Some(stream), Some(target)) = (end, stream, target)
            && Arc::ptr_eq(&stream.sink, &target.declaration.sink)
        {
            target.is_detached = true;
        }
    }

    /// Records the unexpected end of a watch.
    pub(super) fn broke(&mut self, key: &StreamKey, now: Millis) {
        self.remove_stream(key);
        if let Some(target) = self.targets.get_mut(&key.target) {
            target.broken.insert(key.collection.clone(), now);
        }
    }

    /// Returns how the stream of a planned collection is doing.
    pub(super) fn stream_view(&self, key: &StreamKey, target: &Target) -> StreamView {
        let idle = |state| StreamView {
            state,
            left_out: BTreeMap::new(),
        };
        match (self.stream(key), target.broken.get(&key.collection)) {
            (Some(stream), _) if !stream.stopping => stream.view.borrow().clone(),
            (_, Some(since)) => idle(StreamState::Blocked {
                reason: "WatchError".to_owned(),
                message: "the watch ended unexpectedly and will be restarted".to_owned(),
                since: *since,
            }),
            (_, None) => idle(StreamState::Pending),
        }
    }
}

fn resolve(declaration: &TargetDeclaration, catalog: &Catalog) -> WatchPlan {
    plan::resolve_excluding(
        &declaration.rules,
        catalog,
        &declaration.appliers.capture.exclude,
    )
}

/// Returns what should run for a target.
fn wanted(target: Option<&Target>) -> WatchPlan {
    let Some(target) = target.filter(|target| !target.is_detached) else {
        return WatchPlan::default();
    };
    let mut plan = target.plan.clone().unwrap_or_default();
    plan.collections
        .retain(|collection, _| !target.broken.contains_key(collection));
    plan
}

fn has_unresolved(plan: &WatchPlan) -> bool {
    plan.rules.values().any(|rule| match rule {
        RuleResolution::Resolved { unresolved, .. } => !unresolved.is_empty(),
        RuleResolution::Overlaps { .. } | RuleResolution::NotAllowed { .. } => false,
    })
}
