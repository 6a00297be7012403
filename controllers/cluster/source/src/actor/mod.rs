//! The source actor: runs discovery, keeps the watch plans, and starts and stops watches.
//!
//! [`state`] contains its state and `published` its published view. This file is the event loop: after each event
//! it reconciles the running watches of the affected targets with their plans. It only ever waits for the next event;
//! discovery and watches run as separate tasks.

mod published;
mod state;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use futures::stream::BoxStream;
use kube::Client;
use model::{KubeProviderKey, Now, ServedType, TargetKey};
use status_store::Publisher;
use tokio::sync::watch;
use tokio::task::{Id, JoinError, JoinSet};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::api_error::ApiError;
use crate::catalog::schemas::{self, Schemas};
use crate::catalog::{Scan, TypeCatalogView, discovery, informers};
use crate::checkpoint::{Checkpoints, TrackedWatch};
use crate::cluster_id;
use crate::connection::{Authors, Connection};
use crate::handle::{Command, Inbox};
use crate::metrics::{Metrics, PlanTrigger, RefreshOutcome};
use crate::settings::Settings;
use crate::sink::Sink;
use crate::watch::connection::KubeCollection;
use crate::watch::progress::{ChangedTargets, Progress};
use crate::watch::run::{CollectionWatch, WatchEnd};
use state::{State, Stream, StreamKey};

/// How long discovery waits after a CRD or APIService changed, so that a batch of them costs one round.
const API_CHANGE_DEBOUNCE: Duration = Duration::from_millis(300);
/// The API server updates discovery asynchronously, so such a round is repeated once after this long.
const API_CHANGE_RECHECK: Duration = Duration::from_secs(3);

/// How long the first watches wait for an OpenAPI document, such as that of an aggregated API that hangs. The history
/// since their checkpoints expires meanwhile.
const FIRST_SCHEMA_TIMEOUT: Duration = Duration::from_secs(10);

/// A source of the current time.
pub type Clock = Arc<dyn Fn() -> Now + Send + Sync>;

/// The publishers of a source's views.
#[derive(Debug)]
pub struct Publishers {
    /// The state of the cluster and of each stream.
    pub view: Publisher<status_store::SourceView>,
    /// The types that the cluster serves.
    pub catalog: Publisher<TypeCatalogView>,
}

/// The actor for one source cluster.
pub struct Source {
    /// The `KubeProvider` that it works for.
    pub key: KubeProviderKey,
    /// The connection, with the provider's credential.
    pub connection: Connection,
    /// The settings shared by all sources.
    pub settings: Settings,
    /// The status store publishers.
    pub publishers: Publishers,
    /// The source of the current time.
    pub clock: Clock,
    /// The metrics shared by all sources.
    pub metrics: Metrics,
    /// The checkpoints shared by all sources.
    pub checkpoints: Checkpoints,
}

impl Source {
    /// Runs until cancelled or until all handles are dropped, then stops every watch and waits for it.
    pub async fn run(self, inbox: Inbox, cancel: CancellationToken) {
        Actor::new(self, cancel).run(inbox).await;
    }
}

/// An input of the event loop.
enum Event {
    Command(Command),
    RefreshDue,
    ApiChanged,
    Finished(Id, Finished),
    Failed(JoinError),
    StreamsChanged(BTreeSet<TargetKey>),
    ShutDown,
}

/// How a task ended.
enum Finished {
    Discovery(Result<Discovered, ApiError>, Duration),
    Watch(StreamKey, WatchEnd),
    LetGo(StreamKey),
}

/// The result of a round of discovery.
struct Discovered {
    cluster: String,
    scan: Scan,
    schemas: Schemas,
}

struct Actor {
    key: KubeProviderKey,
    client: Client,
    address: String,
    /// Identifies the cluster in checkpoints, from the first discovery on.
    cluster: Option<String>,
    checkpoints: Checkpoints,
    authors: Authors,
    settings: Arc<Settings>,
    publishers: Publishers,
    clock: Clock,
    metrics: Metrics,
    state: State,
    /// What was last published.
    view: status_store::SourceView,
    tasks: JoinSet<Finished>,
    /// Maps tasks to watches, to identify a task that panicked.
    watches: BTreeMap<Id, StreamKey>,
    discovering: bool,
    schemas: Arc<Schemas>,
    refresh_at: Instant,
    api_changes: BoxStream<'static, ()>,
    api_changed: bool,
    streams_changed: Arc<ChangedTargets>,
    cancel: CancellationToken,
}

impl Actor {
    fn new(source: Source, cancel: CancellationToken) -> Self {
        let settings = Arc::new(source.settings);
        Self {
            key: source.key,
            api_changes: informers::api_changes(&source.connection),
            api_changed: false,
            address: source.connection.address().to_owned(),
            cluster: None,
            checkpoints: source.checkpoints,
            client: source.connection.0,
            authors: source.connection.2,
            state: State::new(&settings),
            view: status_store::SourceView::default(),
            settings,
            publishers: source.publishers,
            clock: source.clock,
            metrics: source.metrics,
            tasks: JoinSet::new(),
            watches: BTreeMap::new(),
            discovering: false,
            schemas: Arc::default(),
            refresh_at: Instant::now(),
            streams_changed: Arc::default(),
            cancel,
        }
    }

    async fn run(mut self, mut inbox: Inbox) {
        loop {
            match self.next(&mut inbox).await {
                Event::Command(Command::Finish) => break self.finish_watches().await,
                Event::Command(command) => self.command(command),
                Event::RefreshDue => self.start_discovery(),
                Event::ApiChanged => {
                    self.api_changed = true;
                    self.refresh_at = self.refresh_at.min(Instant::now() + API_CHANGE_DEBOUNCE);
                    continue;
                }
                Event::Finished(id, finished) => self.finished(id, finished),
                Event::Failed(error) => self.failed(&error),
                Event::StreamsChanged(targets) => {
                    self.checkpoints.mark_due();
                    self.state.changed.extend(targets);
                }
                Event::ShutDown => break,
            }
            let changed = std::mem::take(&mut self.state.changed);
            self.bring_into_line(&changed);
            self.publish(changed);
        }
        self.shut_down().await;
    }

    async fn next(&mut self, inbox: &mut Inbox) -> Event {
        tokio::select! {
            biased;
            () = self.cancel.cancelled() => Event::ShutDown,
            Some(ended) = self.tasks.join_next_with_id() => match ended {
                Ok((id, finished)) => Event::Finished(id, finished),
                Err(error) => Event::Failed(error),
            },
            command = inbox.0.recv() => command.map_or(Event::ShutDown, Event::Command),
            () = tokio::time::sleep_until(self.refresh_at), if !self.discovering => Event::RefreshDue,
            targets = self.streams_changed.next() => Event::StreamsChanged(targets),
            Some(()) = self.api_changes.next() => Event::ApiChanged,
        }
    }

    fn command(&mut self, command: Command) {
        match command {
            Command::Declare(declaration) => {
                let started = Instant::now();
                let target = declaration.target.clone();
                if self.state.declare(declaration) {
                    self.refresh_at = Instant::now();
                }
                self.plan_checkpoints(&target);
                if self.state.catalog().is_some() {
                    self.metrics
                        .planned(&self.key, PlanTrigger::Declaration, started.elapsed());
                }
            }
            Command::Drain(target, reply) => drop(reply.send(self.state.drain(&target))),
            Command::Withdraw(target) => self.state.withdraw(&target),
            Command::Resync(target, collection) => self.state.resync(&target, collection.as_ref()),
            Command::Cursors(target, reply) => drop(reply.send(self.state.cursors(&target))),
            Command::RefreshDiscovery => self.refresh_at = Instant::now(),
            // `run` has taken it.
            Command::Finish => {}
        }
    }

    fn plan_checkpoints(&self, key: &TargetKey) {
        if let (Some(target), Some(catalog)) = (self.state.targets.get(key), self.state.catalog())
            && let Some(plan) = &target.plan
        {
            self.checkpoints
                .plan(&target.declaration.uid, &plan.collections, |type_id| {
                    catalog.serves(type_id)
                });
        }
    }

    fn start_discovery(&mut self) {
        self.discovering = true;
        // Asked for again meanwhile, it runs again as soon as this round is over.
        self.refresh_at = Instant::now() + self.settings.refresh_interval;
        if std::mem::take(&mut self.api_changed) {
            self.refresh_at = self.refresh_at.min(Instant::now() + API_CHANGE_RECHECK);
        }
        let client = self.client.clone();
        let limit = self.settings.answer_limit;
        let known = Arc::clone(&self.schemas);
        let (cluster, address) = (self.cluster.clone(), self.address.clone());
        let excluded = self.settings.excluded_groups.clone();
        let discover = async move {
            let scan = discovery::scan(&client, limit).await?;
            let schema_limit = cluster
                .as_ref()
                .map_or(limit.min(FIRST_SCHEMA_TIMEOUT), |_| limit);
            let cluster = match cluster {
                Some(known) => known,
                None => cluster_id::read(&client, &address, limit).await?,
            };
            let schemas = schemas::refresh(&client, schema_limit, &scan, &excluded, &known).await;
            Ok(Discovered {
                cluster,
                scan,
                schemas,
            })
        };
        self.tasks.spawn(async move {
            let started = Instant::now();
            Finished::Discovery(discover.await, started.elapsed())
        });
    }

    fn finished(&mut self, id: Id, finished: Finished) {
        match finished {
            Finished::Discovery(answer, took) => {
                self.discovering = false;
                self.discovered(answer, took);
            }
            Finished::Watch(key, end) => {
                self.watches.remove(&id);
                match self.state.let_go_by(&key) {
                    Some(sink) if end == WatchEnd::Stopped => self.let_go(key, sink),
                    _ => self.state.ended(&key, end),
                }
            }
            Finished::LetGo(key) => {
                self.watches.remove(&id);
                self.state.ended(&key, WatchEnd::Stopped);
            }
        }
    }

    /// Notifies the branch that a collection no longer feeds the target. Until then the watch counts as running, so
    /// that no replacement delivers first.
    fn let_go(&mut self, key: StreamKey, sink: Arc<dyn Sink>) {
        let ends_as = key.clone();
        let task = self.tasks.spawn(async move {
            let _gone = sink
                .forget(ends_as.target.clone(), ends_as.collection.clone())
                .await;
            Finished::LetGo(ends_as)
        });
        self.watches.insert(task.id(), key);
    }

    fn discovered(&mut self, answer: Result<Discovered, ApiError>, took: Duration) {
        let outcome = match answer {
            Ok(Discovered {
                cluster,
                scan,
                schemas,
            }) => {
                self.cluster = Some(cluster);
                let other_schemas = *self.schemas != schemas;
                self.schemas = Arc::new(schemas);
                let started = Instant::now();
                let other_types = self.state.absorb(scan, (self.clock)().monotonic);
                if other_types {
                    for target in self.state.targets.keys() {
                        self.plan_checkpoints(target);
                    }
                    self.metrics
                        .planned(&self.key, PlanTrigger::Discovery, started.elapsed());
                }
                if other_types || other_schemas {
                    self.publish_catalog();
                    RefreshOutcome::Changed
                } else {
                    RefreshOutcome::Unchanged
                }
            }
            Err(api_error) => {
                tracing::warn!(source = %self.key, %api_error, "discovery failed");
                let retry =
                    Instant::now() + self.state.discovery_failed(&api_error, (self.clock)().wall);
                self.refresh_at = self.refresh_at.min(retry);
                RefreshOutcome::Error
            }
        };
        self.metrics.refreshed(&self.key, outcome, took);
        if let Some(numbers) = self.state.catalog_numbers() {
            self.metrics.catalog(&self.key, numbers);
        }
    }

    /// A task that panics is a broken invariant; its watch starts again with the next round of discovery.
    fn failed(&mut self, error: &JoinError) {
        tracing::error!(source = %self.key, "a task of the source ended unexpectedly");
        match self.watches.remove(&error.id()) {
            Some(key) => self.state.broke(&key, (self.clock)().wall),
            None => self.discovering = false,
        }
    }

    /// Starts and stops watches to match the plans as far as is currently possible.
    fn bring_into_line(&mut self, targets: &BTreeSet<TargetKey>) {
        for target in targets {
            let diff = self.state.difference(target);
            for collection in diff.stop {
                self.state.stop(&StreamKey {
                    target: target.clone(),
                    collection,
                });
            }
            for (collection, served) in diff.start {
                let key = StreamKey {
                    target: target.clone(),
                    collection,
                };
                self.start(key, served);
            }
        }
    }

    fn start(&mut self, key: StreamKey, served: ServedType) {
        let (Some(target), Some(cluster)) = (self.state.targets.get(&key.target), &self.cluster)
        else {
            return;
        };
        let declaration = &target.declaration;
        let (sink, appliers) = (Arc::clone(&declaration.sink), declaration.appliers.clone());
        let detecting = declaration.detection.as_ref().map(crate::Detection::join);
        let progress = Progress::new(key.target.clone(), Arc::clone(&self.streams_changed));
        let wildcard_only = self.state.is_wildcard_only(&key);
        let (cursor, cancel) = (watch::Sender::default(), self.cancel.child_token());
        let stream = Stream {
            uid: declaration.uid.clone(),
            appliers: appliers.clone(),
            wildcard_only,
            served: served.clone(),
            sink: Arc::clone(&sink),
            view: progress.reader(),
            cursor: cursor.subscribe(),
            resync: Arc::default(),
            stop: cancel.child_token(),
            cancel,
            stopping: false,
        };
        let tracked = TrackedWatch {
            target: key.target.clone(),
            sink: Arc::clone(&sink),
            cursor: cursor.subscribe(),
        };
        let resume = self
            .checkpoints
            .start(&stream.uid, cluster, &key.collection, tracked);
        let watch = CollectionWatch {
            target: key.target.clone(),
            collection: key.collection.clone(),
            api: KubeCollection::new(
                self.client.clone(),
                &key.collection,
                &served,
                &self.settings,
            ),
            metrics: self.metrics.watch(&key.target, &served),
            author: self.authors.for_watch(&served, &key.collection),
            served: Arc::new(served),
            wildcard_only,
            appliers,
            sink,
            settings: Arc::clone(&self.settings),
            clock: Arc::clone(&self.clock),
            progress,
            cursor,
            resync: Arc::clone(&stream.resync),
            stop: stream.stop.clone(),
            cancel: stream.cancel.clone(),
        };
        let task = self.tasks.spawn(async move {
            let end = watch.run(resume, detecting).await;
            let (target, collection) = (watch.target, watch.collection);
            Finished::Watch(StreamKey { target, collection }, end)
        });
        self.watches.insert(task.id(), key.clone());
        self.state.started(key, stream);
    }

    fn publish(&mut self, changed: BTreeSet<TargetKey>) {
        published::update(&mut self.view, &self.state, changed);
        self.publishers.view.set(self.view.clone());
        let unplanned = self
            .state
            .targets
            .values()
            .filter(|target| target.plan.is_none());
        self.metrics.unplanned(&self.key, unplanned.count());
    }

    fn publish_catalog(&self) {
        if let Some(catalog) = self.state.catalog() {
            let mut view = catalog.view();
            view.schemas = self.schemas.list();
            self.publishers.catalog.set(view);
        }
    }

    /// Publishes nothing, because the next process goes on with the same watches.
    async fn finish_watches(&mut self) {
        self.state.stop_reading();
        while !self.watches.is_empty()
            && let Some(ended) = self.tasks.join_next_with_id().await
        {
            self.watches
                .remove(&ended.map_or_else(|error| error.id(), |(id, _)| id));
        }
    }

    async fn shut_down(mut self) {
        self.cancel.cancel();
        while let Some(ended) = self.tasks.join_next().await {
            if ended.is_err() {
                tracing::error!(source = %self.key, "a task of the source ended unexpectedly");
            }
        }
        self.metrics.forget(&self.key);
    }
}
