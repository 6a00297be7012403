mod edits;
mod history;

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

#[tokio::test(start_paused = true)]
async fn a_closed_stream_resumes_from_its_cursor() {
    let mut fixture = WatchFixture::start([
        Answer::Closing(vec![added("b", 1), added("a", 2), end(3), modified("a", 4)]),
        Answer::Closing(vec![modified("a", 5)]),
        Answer::Stream(vec![modified("a", 6)]),
    ]);
    assert_eq!(fixture.received().await, "snapshot [a b] at 3");
    for _ in 0..3 {
        assert_eq!(fixture.received().await, "UPDATE a");
    }
    assert_eq!(fixture.api.requests(), ["replay", "resume 4", "resume 5"]);
    assert_eq!(
        fixture.counted("watch_recovery_total", "cursor_resume"),
        2.0
    );
    assert_eq!(fixture.counted("watch_events_total", "routed"), 3.0);
    assert_eq!(fixture.stopped().await, WatchEnd::Stopped);
}

#[tokio::test(start_paused = true)]
async fn a_change_that_waits_for_its_author_holds_back_only_its_object_and_the_cursor() {
    let resolver = resolver();
    let fact = |name: &str, version: &str| attribution::Fact {
        started_at: 0,
        finished_at: 0,
        route: "r".to_owned(),
        type_id: TypeId::new("", "configmaps"),
        namespace: "a".to_owned(),
        name: name.to_owned(),
        uid: name.to_owned(),
        resource_version: version.to_owned(),
        author: model::Identity::named("ann"),
        action: attribution::Action::Update,
    };
    resolver.insert(vec![fact("a", "5"), fact("b", "6"), fact("d", "8")]);
    let removal = WatchEvent::Deleted(object("b", 7));
    let answers = [
        Answer::Closing(vec![end(3), added("a", 4), modified("a", 5), added("b", 6)]),
        Answer::Stream(vec![removal, added("d", 8)]),
    ];
    let mut fixture = WatchFixture::attributed(answers, Some(&resolver));
    assert_eq!(fixture.received().await, "snapshot [] at 3");
    assert_eq!(fixture.received().await, "CREATE b by user");
    tokio::time::sleep(Duration::from_secs(50)).await;
    assert_eq!(fixture.api.requests(), ["replay"]);
    assert_eq!(fixture.received().await, "CREATE a by unresolved");
    assert_eq!(fixture.received().await, "UPDATE a by user");
    assert_eq!(fixture.received().await, "CREATE d by user");
    assert_eq!(fixture.api.requests(), ["replay", "resume 6"]);
    // A stop does not lose the removal that is still held.
    fixture.cancel.cancel();
    assert_eq!(fixture.ended().await, WatchEnd::Stopped);
    assert_eq!(
        fixture.received.try_recv().unwrap(),
        "DELETE b by unresolved"
    );
}

#[tokio::test(start_paused = true)]
async fn a_watch_reads_on_before_acceptance_and_resumes_only_after_it() {
    let mut fixture = WatchFixture::start([
        Answer::Closing(vec![end(3), added("a", 4), added("b", 5)]),
        Answer::Stream(Vec::new()),
    ]);
    *fixture.branch.waiting.lock().unwrap() = Some(Vec::new());
    assert_eq!(fixture.received().await, "snapshot [] at 3");
    assert_eq!(fixture.received().await, "CREATE a");
    assert_eq!(fixture.received().await, "CREATE b");
    // Advance the paused clock past any reconnect delay.
    tokio::time::sleep(Duration::from_secs(600)).await;
    assert_eq!(
        fixture.api.requests(),
        ["replay"],
        "nothing is accepted yet"
    );
    assert_eq!(fixture.counted("watch_events_total", "routed"), 0.0);
    let waiting = fixture.branch.waiting.lock().unwrap().take().unwrap();
    assert_eq!(waiting.len(), 2);
    for accept in waiting {
        accept.send(()).unwrap();
    }
    fixture
        .state(|state| *state == StreamState::Streaming)
        .await;
    tokio::time::sleep(Duration::from_secs(600)).await;
    assert_eq!(fixture.api.requests()[..2], ["replay", "resume 5"]);
    assert_eq!(fixture.counted("watch_events_total", "routed"), 2.0);
    assert_eq!(fixture.stopped().await, WatchEnd::Stopped);
}

#[tokio::test(start_paused = true)]
async fn an_expired_stream_is_replayed() {
    let mut fixture = WatchFixture::start([
        Answer::Closing(vec![added("a", 1), end(2)]),
        Answer::ApiError(api_error(410, "")),
        Answer::Breaking(
            vec![added("a", 5), added("b", 6), end(7)],
            api_error(410, ""),
        ),
        Answer::Stream(vec![end(9), added("c", 10)]),
    ]);
    assert_eq!(fixture.received().await, "snapshot [a] at 2");
    assert_eq!(fixture.received().await, "snapshot [a b] at 7");
    assert_eq!(fixture.received().await, "snapshot [] at 9 after a gap");
    assert_eq!(fixture.received().await, "CREATE c");
    assert_eq!(
        fixture.api.requests(),
        [
            "replay",
            "resume 2",
            "replay",
            "history 2",
            "replay",
            "history 7",
            "history 8"
        ]
    );
    assert_eq!(
        fixture.counted("watch_sessions_ended_total", "expired"),
        2.0
    );
}

#[tokio::test(start_paused = true)]
async fn a_server_without_initial_events_is_listed_page_by_page() {
    let page = |name: &str, next: Option<&str>| {
        Answer::Page(Page {
            objects: vec![object(name, 1)],
            resource_version: "9".to_owned(),
            next: next.map(str::to_owned),
        })
    };
    let mut fixture = WatchFixture::start([
        Answer::ApiError(api_error(422, "sendInitialEvents")),
        page("b", Some("more")),
        page("a", None),
        Answer::Breaking(vec![modified("a", 10)], api_error(410, "")),
        page("a", None),
        Answer::Stream(vec![]),
    ]);
    assert_eq!(fixture.received().await, "snapshot [a b] at 9");
    assert_eq!(fixture.received().await, "UPDATE a");
    assert_eq!(fixture.received().await, "snapshot [a] at 9 after a gap");
    fixture
        .state(|state| *state == StreamState::Streaming)
        .await;
    assert_eq!(
        fixture.api.requests(),
        [
            "replay",
            "list ",
            "list more",
            "resume 9",
            "list ",
            "resume 9"
        ]
    );
    assert_eq!(
        fixture.counted("watch_recovery_total", "list_fallback"),
        2.0
    );
}

#[tokio::test(start_paused = true)]
async fn a_forbidden_watch_is_reported_and_retried() {
    let mut fixture = WatchFixture::start([
        Answer::ApiError(api_error(403, "")),
        Answer::ApiError(api_error(401, "")),
        Answer::ApiError(api_error(404, "")),
    ]);
    let blocked = fixture.state(is_blocked("WatchNotPermitted")).await;
    let StreamState::Blocked { message, since, .. } = blocked else {
        panic!("{blocked:?}");
    };
    assert!(message.contains("403: server message"), "{message}");
    assert_eq!(since, 7);
    fixture.state(is_blocked("WatchError")).await;
    let granted = Answer::Stream(vec![added("a", 1), end(2)]);
    fixture.api.answers.lock().unwrap().push_back(granted);
    assert_eq!(fixture.received().await, "snapshot [a] at 2");
    fixture
        .state(|state| *state == StreamState::Streaming)
        .await;
}

#[tokio::test(start_paused = true)]
async fn a_paused_intake_is_shown_and_loses_nothing() {
    let script = vec![end(1), added("a", 2), added("b", 3)];
    let mut fixture = WatchFixture::start([Answer::Stream(script)]);
    fixture.branch.paused.store(true, Ordering::SeqCst);
    fixture.state(is_blocked("BranchIntakePaused")).await;
    fixture.branch.paused.store(false, Ordering::SeqCst);
    fixture.branch.resumed.notify_one();
    assert_eq!(fixture.received().await, "snapshot [] at 1");
    assert_eq!(fixture.received().await, "CREATE a");
    assert_eq!(fixture.received().await, "CREATE b");
    fixture
        .state(|state| *state == StreamState::Streaming)
        .await;
    assert_eq!(
        fixture.api.requests(),
        ["replay"],
        "it waited and did not connect again"
    );
}

#[tokio::test(start_paused = true)]
async fn a_stalled_watch_is_shown_until_it_goes_on() {
    let mut fixture = WatchFixture::start([Answer::Stream(vec![end(1), added("a", 2)])]);
    *fixture.branch.waiting.lock().unwrap() = Some(Vec::new());
    let state = fixture.state(is_blocked("WatchError")).await;
    assert!(format!("{state:?}").contains("stalled"), "{state:?}");

    let waiting = fixture.branch.waiting.lock().unwrap().take();
    waiting.unwrap().remove(0).send(()).unwrap();
    fixture
        .state(|state| *state == StreamState::Streaming)
        .await;
    assert_eq!(fixture.api.requests(), ["replay"]);
}

#[tokio::test(start_paused = true)]
async fn a_watch_ends_with_its_branch() {
    let mut fixture = WatchFixture::start([Answer::Stream(vec![added("a", 1), end(2)])]);
    fixture.branch.closed.store(true, Ordering::SeqCst);
    assert_eq!(fixture.ended().await, WatchEnd::BranchGone);
}

#[tokio::test(start_paused = true)]
async fn a_watch_that_waits_can_be_stopped() {
    let mut fixture = WatchFixture::start([Answer::Stream(vec![added("a", 1), end(2)])]);
    fixture.branch.paused.store(true, Ordering::SeqCst);
    fixture.state(is_blocked("BranchIntakePaused")).await;
    assert_eq!(fixture.stopped().await, WatchEnd::Stopped);
}

#[tokio::test(start_paused = true)]
async fn a_connection_that_went_silent_is_opened_again() {
    let mut fixture = WatchFixture::start([
        Answer::Stream(vec![added("a", 1), end(2)]),
        Answer::Stream(vec![added("a", 3), end(3)]),
        Answer::History(vec![modified("a", 3)]),
    ]);
    assert_eq!(fixture.received().await, "snapshot [a] at 2");
    assert_eq!(fixture.received().await, "UPDATE a");
    assert_eq!(fixture.api.requests(), ["replay", "replay", "history 2"]);
}

fn last_page(names: &[&str]) -> Answer {
    Answer::Page(Page {
        objects: names.iter().map(|name| object(name, 1)).collect(),
        resource_version: "9".to_owned(),
        next: None,
    })
}

fn status(code: u16, cause: &str) -> ApiError {
    let status = json!({"code": code, "details": {"causes": [{"reason": cause}]}});
    ApiError::from_status(&serde_json::from_value(status).unwrap())
}

#[tokio::test(start_paused = true)]
async fn any_failed_or_unfinished_streaming_list_falls_back_to_list() {
    let plain_bookmark = WatchEvent::Bookmark {
        resource_version: "2".to_owned(),
        ends_initial_events: false,
    };
    for streaming_list in [
        Answer::ApiError(status(500, "")),
        Answer::Breaking(vec![], status(500, "")),
        Answer::Breaking(vec![], status(504, "ResourceVersionTooLarge")),
        Answer::Closing(vec![added("stale", 1)]),
        Answer::Stream(vec![added("stale", 1), plain_bookmark]),
    ] {
        let mut fixture = WatchFixture::start([
            streaming_list,
            last_page(&["a"]),
            Answer::Stream(vec![added("b", 10)]),
        ]);
        assert_eq!(fixture.received().await, "snapshot [a] at 9");
        assert_eq!(fixture.received().await, "CREATE b");
        assert_eq!(fixture.api.requests(), ["replay", "list ", "resume 9"]);
    }
}

#[tokio::test(start_paused = true)]
async fn an_interrupted_list_yields_no_snapshot() {
    let first_page = Page {
        objects: vec![object("a", 1)],
        resource_version: "9".to_owned(),
        next: Some("more".to_owned()),
    };
    let mut fixture = WatchFixture::start([
        Answer::ApiError(status(429, "")),
        Answer::ApiError(status(500, "")),
        Answer::Page(first_page),
        Answer::ApiError(status(500, "")),
        Answer::Stream(vec![added("b", 1), end(12)]),
    ]);
    assert_eq!(fixture.received().await, "snapshot [b] at 12");
    assert_eq!(
        fixture.api.requests(),
        ["replay", "replay", "list ", "list more", "replay"]
    );
}

#[tokio::test(start_paused = true)]
async fn a_cursor_ahead_of_the_server_is_discarded() {
    let mut fixture = WatchFixture::start([
        Answer::Closing(vec![end(900)]),
        Answer::ApiError(status(504, "ResourceVersionTooLarge")),
        Answer::Breaking(
            vec![end(800)],
            ApiError::unavailable("etcd is being restored"),
        ),
        Answer::Stream(vec![added("a", 6), end(7)]),
    ]);
    for snapshot in ["[] at 900", "[] at 800", "[a] at 7"] {
        assert_eq!(fixture.received().await, format!("snapshot {snapshot}"));
    }
    assert_eq!(
        fixture.api.requests(),
        ["replay", "resume 900", "replay", "replay"]
    );
}

#[tokio::test(start_paused = true)]
async fn a_forbidden_watch_backs_off_and_never_lists() {
    let fixture = WatchFixture::start((0..200).map(|_| Answer::ApiError(status(403, ""))));
    tokio::time::sleep(Duration::from_secs(300)).await;
    let requests = fixture.api.requests();
    assert!((10..20).contains(&requests.len()), "{requests:?}");
    assert!(requests.iter().all(|request| request == "replay"));
}

#[tokio::test(start_paused = true)]
async fn a_server_that_stops_answering_blocks_the_stream() {
    let mut fixture = WatchFixture::start([Answer::Stream(vec![end(1)])]);
    assert_eq!(fixture.received().await, "snapshot [] at 1");
    fixture.state(is_blocked("WatchError")).await;
}
