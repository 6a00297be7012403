//! A scripted API server and a recording sink, for the tests of a running watch.

mod edits;
mod history;
mod streams;

use std::collections::VecDeque;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures::future::BoxFuture;
use futures::{FutureExt, StreamExt, future, stream};
use kube::core::Status;
use model::{
    Change, Collection, Delivery, Namespace, Now, ObjectName, Scope, Selector, Sensitivity,
    ServedType, Snapshot, TargetKey, TypeId,
};
use serde_json::{Map, Value, json};
use status_store::metrics::Registrar;
use status_store::{StreamState, StreamView};
use tokio::sync::{Notify, mpsc, oneshot, watch};
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use super::author::AuthorResolver;
use super::cascade::{Parent, ParentState};
use super::connection::{CollectionApi, EventStream, Page};
use super::cursor::Cursor;
use super::progress::Progress;
use super::run::{CollectionWatch, WatchEnd};
use super::session::{StartFrom, WatchEvent};
use crate::api_error::ApiError;
use crate::checkpoint::ResumePoint;
use crate::metrics::Metrics;
use crate::settings::Settings;
use crate::sink::{Acceptance, Handover, Sink};

/// How one request is answered.
enum Answer {
    /// A stream with these events, which then stays silent.
    Stream(Vec<WatchEvent>),
    /// A stream with these events, which then ends.
    Closing(Vec<WatchEvent>),
    /// A stream with these events, and an error at its end.
    Breaking(Vec<WatchEvent>, ApiError),
    /// An error instead of a stream.
    ApiError(ApiError),
    /// A page of a list.
    Page(Page),
    /// The events of a history request. Without this answer, the history is gone.
    History(Vec<WatchEvent>),
}

/// A fake API server that plays scripted responses and records requests. After the script, requests hang.
#[derive(Clone, Default)]
struct ScriptedApi {
    answers: Arc<Mutex<VecDeque<Answer>>>,
    requests: Arc<Mutex<Vec<String>>>,
    /// Answers the history requests that have no `Answer::History`.
    cache: Arc<Mutex<Option<Cache>>>,
    parents: Arc<Mutex<Option<ParentState>>>,
}

/// The oldest resourceVersion that a watch cache answers for, and its events.
type Cache = (u64, Vec<WatchEvent>);

impl ScriptedApi {
    fn next(&self, request: String) -> Option<Answer> {
        self.requests.lock().unwrap().push(request);
        self.answers.lock().unwrap().pop_front()
    }

    fn requests(&self) -> Vec<String> {
        self.requests.lock().unwrap().clone()
    }
}

impl CollectionApi for ScriptedApi {
    fn watch(&self, start_from: StartFrom) -> BoxFuture<'_, Result<EventStream, ApiError>> {
        let request = match start_from {
            StartFrom::Replay => "replay".to_owned(),
            StartFrom::Resume { resource_version } => format!("resume {resource_version}"),
        };
        let events = |events: Vec<WatchEvent>| stream::iter(events.into_iter().map(Ok));
        let answer = match self.next(request) {
            Some(Answer::Stream(script)) => Ok(events(script).chain(stream::pending()).boxed()),
            Some(Answer::Closing(script)) => Ok(events(script).boxed()),
            Some(Answer::Breaking(script, api_error)) => {
                let end = stream::iter([Err(api_error)]);
                Ok(events(script).chain(end).boxed())
            }
            Some(Answer::ApiError(api_error)) => Err(api_error),
            Some(Answer::Page(_) | Answer::History(_)) => panic!("not an answer for a watch"),
            None => return future::pending().boxed(),
        };
        future::ready(answer).boxed()
    }

    fn history(
        &self,
        after: u64,
        selector: &Selector,
    ) -> BoxFuture<'_, Result<EventStream, ApiError>> {
        self.requests.lock().unwrap().push(
            format!("history {after} {}", selector.as_str())
                .trim_end()
                .to_owned(),
        );
        let mut answers = self.answers.lock().unwrap();
        let cache = self
            .cache
            .lock()
            .unwrap()
            .clone()
            .filter(|(oldest, _)| *oldest <= after);
        let cached = cache.map(|(_, mut events)| {
            events.retain(|event| event.version() > Some(after));
            Answer::History(events)
        });
        let answer = match answers
            .pop_front_if(|it| matches!(it, Answer::History(_)))
            .or(cached)
        {
            Some(Answer::History(events)) => {
                let timeout =
                    stream::pending().take_until(tokio::time::sleep(Duration::from_secs(3)));
                Ok(stream::iter(events.into_iter().map(Ok))
                    .chain(timeout)
                    .boxed())
            }
            _ => Err(api_error(410, "")),
        };
        future::ready(answer).boxed()
    }

    fn list_at(&self, version: u64, _: Option<String>) -> BoxFuture<'_, Result<Page, ApiError>> {
        self.list(Some(format!("at {version}")))
    }

    fn parent<'a>(&'a self, _: Parent<'a>) -> BoxFuture<'a, Result<ParentState, ApiError>> {
        future::ok(
            self.parents
                .lock()
                .unwrap()
                .clone()
                .unwrap_or(ParentState::Unknown),
        )
        .boxed()
    }

    fn list(&self, after: Option<String>) -> BoxFuture<'_, Result<Page, ApiError>> {
        let answer = match self.next(format!("list {}", after.unwrap_or_default())) {
            Some(Answer::Page(page)) => Ok(page),
            Some(Answer::ApiError(api_error)) => Err(api_error),
            Some(_) => panic!("no page for a list"),
            None => return future::pending().boxed(),
        };
        future::ready(answer).boxed()
    }
}

/// A sink that records its deliveries.
struct RecordingSink {
    received: mpsc::UnboundedSender<String>,
    paused: AtomicBool,
    resumed: Notify,
    closed: AtomicBool,
    /// As the last snapshot has it.
    has_complete_history: AtomicBool,
    delivered_up_to: Mutex<Vec<u64>>,
    /// Changes that are enqueued and not accepted; `None` accepts at once.
    waiting: Mutex<Option<Vec<oneshot::Sender<()>>>>,
}

impl RecordingSink {
    async fn take(&self, what: String) -> Handover {
        while self.paused.load(Ordering::SeqCst) {
            self.resumed.notified().await;
        }
        if self.closed.load(Ordering::SeqCst) {
            return Handover::Closed;
        }
        self.received.send(what).unwrap();
        Handover::Accepted
    }
}

impl Sink for RecordingSink {
    fn offer(&self, delivery: Delivery) -> BoxFuture<'_, Handover> {
        let id = delivery.object_id().name.to_string();
        let what = match &delivery.change {
            Change::Upsert { object, .. } if delivery.recovered.is_some() => {
                let value = Value::Object(object.value());
                let fields = object.changed_fields().unwrap().iter();
                fields.fold("recovered".to_owned(), |text, it| {
                    format!("{text} {it}={}", it.get(&value).unwrap())
                })
            }
            Change::Upsert { operation, .. } => format!("{} {id}", operation.as_str()),
            Change::Remove { .. } if delivery.recovered.is_some() => {
                format!("recovered DELETE {id}")
            }
            Change::Remove { .. } => format!("DELETE {id}"),
        };
        let what = match &delivery.author {
            model::Author::Operator => what,
            author => format!("{what} by {}", author.kind()),
        };
        self.take(delivery.objection.unwrap_or(what)).boxed()
    }

    fn enqueue(&self, delivery: Delivery) -> BoxFuture<'_, Acceptance> {
        async move {
            let result = self.offer(delivery).await;
            let mut waiting = self.waiting.lock().unwrap();
            let Some(waiting) = waiting.as_mut() else {
                return Acceptance::of(future::ready(result));
            };
            let (accept, accepted) = oneshot::channel();
            waiting.push(accept);
            Acceptance::of(async move {
                accepted.await.unwrap();
                result
            })
        }
        .boxed()
    }

    fn snapshot(&self, snapshot: Snapshot) -> BoxFuture<'_, Handover> {
        let names: Vec<_> = snapshot
            .objects
            .iter()
            .map(|object| object.id().name.to_string())
            .collect();
        self.has_complete_history
            .store(snapshot.has_complete_history, Ordering::SeqCst);
        let version = snapshot.resource_version;
        let gap = snapshot.gap.map_or("", |_| " after a gap");
        self.take(format!("snapshot [{}] at {version}{gap}", names.join(" ")))
            .boxed()
    }

    fn forget(&self, _target: TargetKey, collection: Collection) -> BoxFuture<'_, Handover> {
        self.take(format!("forget {collection}")).boxed()
    }

    fn delivered_up_to(
        &self,
        _: TargetKey,
        _: Collection,
        version: u64,
    ) -> BoxFuture<'_, Handover> {
        self.delivered_up_to.lock().unwrap().push(version);
        future::ready(Handover::Accepted).boxed()
    }

    fn intake_paused(&self) -> bool {
        self.paused.load(Ordering::SeqCst)
    }
}

/// A running watch with its fakes and outputs.
struct WatchFixture {
    api: ScriptedApi,
    branch: Arc<RecordingSink>,
    received: mpsc::UnboundedReceiver<String>,
    view: watch::Receiver<StreamView>,
    cursor: watch::Receiver<Cursor>,
    resync: Arc<Notify>,
    stop: CancellationToken,
    cancel: CancellationToken,
    registry: prometheus::Registry,
    watch: JoinSet<WatchEnd>,
}

impl WatchFixture {
    fn start(answers: impl IntoIterator<Item = Answer>) -> Self {
        Self::attributed(answers, None)
    }

    fn attributed(
        answers: impl IntoIterator<Item = Answer>,
        resolver: Option<&attribution::AuditSource>,
    ) -> Self {
        Self::resumed(answers, resolver, Vec::new())
    }

    fn resumed(
        answers: impl IntoIterator<Item = Answer>,
        resolver: Option<&attribution::AuditSource>,
        resume: Vec<ResumePoint>,
    ) -> Self {
        Self::of_folder(answers, resolver, resume, false)
    }

    fn of_folder(
        answers: impl IntoIterator<Item = Answer>,
        resolver: Option<&attribution::AuditSource>,
        resume: Vec<ResumePoint>,
        is_owned: bool,
    ) -> Self {
        let api = ScriptedApi::default();
        api.answers.lock().unwrap().extend(answers);
        let (received, receiver) = mpsc::unbounded_channel();
        let branch = Arc::new(RecordingSink {
            delivered_up_to: Mutex::default(),
            received,
            paused: AtomicBool::new(false),
            resumed: Notify::new(),
            closed: AtomicBool::new(false),
            has_complete_history: AtomicBool::new(false),
            waiting: Mutex::new(None),
        });
        let namespace = Namespace::new("a").unwrap();
        let type_id = TypeId::new("", "configmaps");
        let served = ServedType {
            type_id: type_id.clone(),
            version: "v1".to_owned(),
            kind: "ConfigMap".to_owned(),
            namespaced: true,
            sensitive: false,
        };
        let target = TargetKey::new(namespace.clone(), ObjectName::new("apps").unwrap());
        let mut registrar = Registrar::new("test");
        let directory = status_store::DirectoryWriter::new().reader();
        let metrics = Metrics::register(&mut registrar, &directory).unwrap();
        let (registry, _) = registrar.finish();
        let progress = Progress::new(target.clone(), Arc::default());
        let view = progress.reader();
        let resync = Arc::new(Notify::new());
        let cancel = CancellationToken::new();
        let stop = cancel.child_token();
        let (position, cursor) = watch::channel(Cursor::default());
        let collection = Collection {
            type_id,
            scope: Scope::Namespace(namespace),
            selector: Selector::everything(),
        };
        let watch = CollectionWatch {
            metrics: metrics.watch(&target, &served),
            target,
            author: resolver.map_or(AuthorResolver::Operator, |resolver| {
                let resolver = attribution::Resolver::from(resolver.clone());
                AuthorResolver::Attributed(resolver.for_watch("r", &served, &collection))
            }),
            collection,
            served: Arc::new(served),
            wildcard_only: false,
            appliers: crate::ApplierSettings {
                is_owned,
                ..Default::default()
            },
            api: api.clone(),
            sink: Arc::clone(&branch) as Arc<dyn Sink>,
            settings: Arc::new(Settings::documented(Sensitivity::default(), Vec::new())),
            clock: Arc::new(|| Now {
                monotonic: 0,
                wall: 7,
            }),
            progress,
            resync: Arc::clone(&resync),
            cursor: position,
            stop: stop.clone(),
            cancel: cancel.clone(),
        };
        let mut running = JoinSet::new();
        running.spawn(async move { watch.run(resume, None).await });
        Self {
            api,
            branch,
            received: receiver,
            view,
            cursor,
            resync,
            stop,
            cancel,
            registry,
            watch: running,
        }
    }

    async fn received(&mut self) -> String {
        self.received.recv().await.unwrap()
    }

    /// Waits until the stream state matches.
    async fn state(&mut self, wanted: impl Fn(&StreamState) -> bool) -> StreamState {
        let limit = Duration::from_secs(3_600);
        let found = self.view.wait_for(|view| wanted(&view.state));
        let view = tokio::time::timeout(limit, found).await;
        view.expect("the state comes").unwrap().state.clone()
    }

    async fn stopped(mut self) -> WatchEnd {
        self.cancel.cancel();
        self.ended().await
    }

    async fn ended(&mut self) -> WatchEnd {
        self.watch.join_next().await.unwrap().unwrap()
    }

    fn counted(&self, family: &str, label: &str) -> f64 {
        let families = self.registry.gather();
        let family = format!("test_{family}");
        let family = families.iter().find(|found| found.name() == family);
        let metrics = family.map(|family| family.get_metric()).unwrap_or_default();
        metrics
            .iter()
            .filter(|metric| metric.get_label().iter().any(|pair| pair.value() == label))
            .map(|metric| metric.get_counter().get_value())
            .sum()
    }
}

fn object(name: &str, version: u64) -> Map<String, Value> {
    let value = json!({
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": {"name": name, "namespace": "a", "uid": name, "resourceVersion": version.to_string()},
        "data": {"version": version.to_string()},
    });
    value.as_object().unwrap().clone()
}

fn added(name: &str, version: u64) -> WatchEvent {
    WatchEvent::Added(object(name, version))
}

fn modified(name: &str, version: u64) -> WatchEvent {
    WatchEvent::Modified(object(name, version))
}

fn end(version: u64) -> WatchEvent {
    WatchEvent::Bookmark {
        resource_version: version.to_string(),
        ends_initial_events: true,
    }
}

fn api_error(code: u16, field: &str) -> ApiError {
    let status: Status = serde_json::from_value(json!({
        "code": code,
        "message": "server message",
        "details": {"causes": [{"field": field}]},
    }))
    .unwrap();
    ApiError::from_status(&status)
}

/// Returns a resolver without facts, which makes a change wait for 100 seconds.
fn resolver() -> attribution::AuditSource {
    let settings = attribution::Settings {
        ttl: Duration::from_secs(600),
        grace: Duration::from_secs(100),
        max_facts_per_type: 10,
        max_facts: 10,
        collection_window: Duration::from_secs(30),
    };
    let metrics = attribution::Metrics::register(&mut Registrar::new("test")).unwrap();
    attribution::AuditSource::new(settings, metrics)
}

fn is_blocked(reason: &str) -> impl Fn(&StreamState) -> bool + '_ {
    move |state| matches!(state, StreamState::Blocked { reason: given, .. } if given == reason)
}
