//! The I/O loop around a session: opens streams, feeds it events and delivers changes.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use attribution::Query;
use board::StreamState;
use futures::future::BoxFuture;
use futures::stream::FuturesOrdered;
use futures::{FutureExt, StreamExt};
use model::{Author, Change, Collection, Delivery, ServedType, Snapshot, TargetKey};
use tokio::sync::Notify;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::author::{AuthorResolver, Held};
use super::connection::{CollectionApi, EventStream};
use super::initial_events;
use super::pace;
use super::progress::Progress;
use super::replay::ObjectSet;
use super::session::{Opening, Receipt, Session, Skip, Step, WatchEvent};
use crate::actor::Clock;
use crate::api_error::{ApiError, ApiErrorKind};
use crate::metrics::{EventOutcome, Recovery, SessionEnd, WatchMetrics};
use crate::settings::Settings;
use crate::sink::{Handover, Sink};

/// How often a blocked watch checks whether the branch has paused intake.
const INTAKE_CHECK: Duration = Duration::from_millis(250);
/// How many changes of one watch may wait to be accepted. A disk is synced once for all of them.
const MAX_IN_FLIGHT: usize = 64;
/// How much longer than agreed a connection may stay silent before it is taken for dead.
const SILENCE_MARGIN: Duration = Duration::from_secs(15);
/// A warning is logged at the third failure in a row, and at every tenth after it.
const WARN_AT_FAILURE: u32 = 3;

/// One collection, watched for one target.
pub(crate) struct CollectionWatch<A> {
    pub(crate) target: TargetKey,
    pub(crate) collection: Collection,
    pub(crate) served: Arc<ServedType>,
    /// Whether only `resources: ["*"]` selects the collection.
    pub(crate) wildcard_only: bool,
    /// The applier that shares the folder.
    pub(crate) applier: Option<model::Applier>,
    pub(crate) api: A,
    pub(crate) sink: Arc<dyn Sink>,
    pub(crate) author: AuthorResolver,
    pub(crate) settings: Arc<Settings>,
    pub(crate) clock: Clock,
    pub(crate) metrics: WatchMetrics,
    pub(crate) progress: Progress,
    /// Signals a resync request. Checked only when no event is ready.
    pub(crate) resync: Arc<Notify>,
    pub(crate) cancel: CancellationToken,
}

/// Why a watch ended for good.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum WatchEnd {
    /// It was cancelled.
    Stopped,
    /// Its branch is gone.
    BranchGone,
}

/// Why one connection ended.
#[derive(Debug)]
enum Ended {
    ForGood(WatchEnd),
    /// The server ended the stream, or the connection broke.
    Closed,
    ResyncWanted,
    ApiError(ApiError),
}

impl From<ApiError> for Ended {
    fn from(api_error: ApiError) -> Self {
        Self::ApiError(api_error)
    }
}

/// How the state is observed where there is nothing to resume from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Observation {
    InitialEvents,
    /// The streaming list of this collection failed.
    List,
}

/// Ends the connection when it is an error, and goes on when it is not.
type Flow<T = ()> = Result<T, Ended>;

/// The session, and what it delivered that is not accepted yet.
struct Delivering {
    session: Session,
    on_their_way: FuturesOrdered<BoxFuture<'static, Handover>>,
    /// Changes that wait for their author. The session counts them as delivered, so the cursor stays behind them.
    held: Held,
}

/// The reconnection state of a watch, which its session does not track.
#[derive(Debug)]
struct Position {
    observation: Observation,
    /// Why the next replay is made.
    recovery: Recovery,
    attempt: u64,
    /// Failed connections in a row.
    failures: u32,
    /// When the server accepted the current connection.
    connected_at: Option<Instant>,
}

impl<A: CollectionApi> CollectionWatch<A> {
    /// Watches until cancelled or until its branch is gone.
    ///
    /// An idle watch costs the size of this future, so steps that hold an event or a change are boxed.
    pub(crate) async fn run(&self) -> WatchEnd {
        let mut handing = Delivering {
            session: Session::new(Arc::clone(&self.served))
                .wildcard_only(self.wildcard_only)
                .shared_with(self.applier.clone()),
            on_their_way: FuturesOrdered::new(),
            held: Held::default(),
        };
        let mut course = Position {
            observation: Observation::InitialEvents,
            recovery: Recovery::Replay,
            attempt: 0,
            failures: 0,
            connected_at: None,
        };
        loop {
            let opened_at = Instant::now();
            let opening = handing.session.opening();
            let Err(mut ended) = self.attend(&mut handing, &mut course).await;
            // Where the next stream begins depends on what is accepted.
            if let Err(end) = Box::pin(self.all_accepted(&mut handing)).await {
                ended = end;
            }
            let session = &mut handing.session;
            let lasted = opened_at.elapsed();
            course.attempt += 1;
            course.recovery = Recovery::Replay;
            let wait = match self.settle(session, &mut course, ended, &opening, lasted) {
                Ok(wait) => wait,
                Err(end) => return end,
            };
            if self.wait(wait).await.is_err() {
                return WatchEnd::Stopped;
            }
        }
    }

    /// Handles the end of a connection and returns the delay before the next one.
    fn settle(
        &self,
        session: &mut Session,
        course: &mut Position,
        ended: Ended,
        opening: &Opening,
        lasted: Duration,
    ) -> Result<Duration, WatchEnd> {
        let jitter = pace::jitter((&self.target, &self.collection), course.attempt);
        let delay = self.settings.reconnect_delay;
        let resumed = *opening != Opening::Replay;
        let followed_outage = course.failures > 0;
        let was_healthy = course
            .connected_at
            .take()
            .is_some_and(|at| at.elapsed() >= delay)
            && self.progress.state() == StreamState::Streaming;
        if was_healthy {
            course.failures = 0;
        }
        match ended {
            Ended::ForGood(end) => {
                self.metrics.session_ended(SessionEnd::Stopped);
                Err(end)
            }
            Ended::Closed => {
                self.metrics.session_ended(SessionEnd::Closed);
                session.disconnected();
                // A watch cache that is behind the cursor, as after a restore of etcd, reports no error. It
                // sends nothing, not even bookmarks.
                let was_silent =
                    session.opening() == *opening && lasted >= self.settings.session_limit / 2;
                if followed_outage && was_silent {
                    session.restart();
                }
                Ok(pace::after_close(delay, jitter, lasted))
            }
            Ended::ResyncWanted => {
                self.metrics.session_ended(SessionEnd::Stopped);
                session.restart();
                course.recovery = Recovery::TypeReconcile;
                Ok(Duration::ZERO)
            }
            Ended::ApiError(api_error) => Ok(match (api_error.kind, session.opening()) {
                (ApiErrorKind::Expired, Opening::Resume { .. }) => {
                    self.metrics.session_ended(SessionEnd::Expired);
                    session.restart();
                    // A replay that expires as soon as it is complete would otherwise spin.
                    let lasted = if resumed { delay } else { lasted };
                    pace::after_close(delay, jitter, lasted)
                }
                (
                    ApiErrorKind::StreamingUnsupported
                    | ApiErrorKind::Expired
                    | ApiErrorKind::Unavailable,
                    Opening::Replay,
                ) if course.observation == Observation::InitialEvents => {
                    if course.failures == 0 {
                        tracing::info!(
                            git_target = %self.target, collection = %self.collection, error = %api_error,
                            "streaming list failed; falling back to LIST and watch"
                        );
                    }
                    session.restart();
                    course.observation = Observation::List;
                    Duration::ZERO
                }
                (_, next) => {
                    if next == Opening::Replay {
                        // LIST does no better, so the streaming list was not at fault.
                        course.observation = Observation::InitialEvents;
                    }
                    course.failures = course.failures.saturating_add(1);
                    self.report_failure(&api_error, course.failures, was_healthy);
                    session.disconnected();
                    pace::after_error(
                        pace::backoff(delay, course.failures),
                        jitter,
                        api_error.retry_after,
                    )
                }
            }),
        }
    }

    /// Counts and logs a failed connection. A healthy stream that broke is not reported as blocked unless the
    /// next attempt fails too.
    fn report_failure(&self, error: &ApiError, failures: u32, was_healthy: bool) {
        self.metrics.session_ended(SessionEnd::Error);
        self.metrics.event(EventOutcome::StreamError);
        if failures % 10 == WARN_AT_FAILURE {
            tracing::warn!(
                git_target = %self.target, collection = %self.collection, %error, failures,
                "watch keeps failing; retrying with backoff"
            );
        } else {
            tracing::debug!(git_target = %self.target, collection = %self.collection, %error, "watch failed");
        }
        if !was_healthy {
            self.progress.blocked_by(error, (self.clock)().wall);
        }
    }

    async fn wait(&self, time: Duration) -> Flow {
        tokio::select! {
            biased;
            () = self.cancel.cancelled() => Err(Ended::ForGood(WatchEnd::Stopped)),
            () = tokio::time::sleep(time) => Ok(()),
        }
    }

    /// Opens one stream and works through it until it ends.
    async fn attend(&self, handing: &mut Delivering, course: &mut Position) -> Flow<Infallible> {
        let started = Instant::now();
        match (handing.session.opening(), course.observation) {
            (Opening::Resume { .. }, _) => self.metrics.recovered(Recovery::CursorResume),
            (Opening::Replay, Observation::InitialEvents) => {
                self.metrics.recovered(course.recovery);
            }
            (Opening::Replay, Observation::List) => {
                self.metrics.recovered(Recovery::ListFallback);
                Box::pin(self.observe_by_list(handing, started)).await?;
            }
        }
        let opening = match (handing.session.opening(), course.observation) {
            // The list had no resourceVersion, so the watch starts at the present.
            (Opening::Replay, Observation::List) => Opening::Resume {
                resource_version: String::new(),
            },
            (opening, _) => opening,
        };
        let mut stream = self.answer(self.api.watch(opening.clone())).await?;
        course.connected_at = Some(Instant::now());
        match opening {
            Opening::Replay => {
                stream = initial_events::bounded(stream);
                self.progress.replaying(0);
            }
            Opening::Resume { .. } => self.progress.streaming(),
        }
        loop {
            let event = self.next(&mut stream, handing).await?;
            let began = Instant::now();
            Box::pin(self.handle(handing, event, started)).await?;
            self.metrics.handled(began.elapsed());
        }
    }

    /// Reads the whole collection page by page, as if its objects were initial events. The stream that is
    /// opened next goes on from the version of the list, so nothing that happens meanwhile is missed.
    async fn observe_by_list(&self, handing: &mut Delivering, started: Instant) -> Flow {
        self.progress.replaying(0);
        let mut after = None;
        loop {
            let page = self.answer(self.api.list(after)).await?;
            for object in page.objects {
                self.handle(handing, WatchEvent::Added(object), started)
                    .await?;
            }
            let Some(next) = page.next else {
                let end = WatchEvent::Bookmark {
                    resource_version: page.resource_version,
                    ends_initial_events: true,
                };
                return self.handle(handing, end, started).await;
            };
            after = Some(next);
        }
    }

    /// Waits for the first byte of an answer.
    async fn answer<T>(&self, call: BoxFuture<'_, Result<T, ApiError>>) -> Flow<T> {
        tokio::select! {
            biased;
            () = self.cancel.cancelled() => Err(Ended::ForGood(WatchEnd::Stopped)),
            answer = tokio::time::timeout(self.settings.answer_limit, call) => match answer {
                Ok(answer) => Ok(answer?),
                Err(_) => Err(ApiError::unavailable("the API server did not answer in time").into()),
            }
        }
    }

    /// Reads the next event. Buffered events take priority over a resync, which would otherwise lose observed removals.
    async fn next(&self, stream: &mut EventStream, handing: &mut Delivering) -> Flow<WatchEvent> {
        let silence = self.settings.session_limit + SILENCE_MARGIN;
        loop {
            tokio::select! {
                biased;
                () = self.cancel.cancelled() => return Err(Ended::ForGood(WatchEnd::Stopped)),
                Some(handed) = handing.on_their_way.next() => {
                    self.conclude(&mut handing.session, handed)?;
                }
                Some(delivery) = handing.held.next() => Box::pin(self.send(handing, delivery)).await?,
                event = tokio::time::timeout(silence, stream.next()) => return match event {
                    Ok(Some(event)) => Ok(event?),
                    Ok(None) => Err(Ended::Closed),
                    Err(_) => Err(ApiError::unavailable("the connection to the API server went silent").into()),
                },
                () = self.resync.notified() => return Err(Ended::ResyncWanted),
            }
        }
    }

    async fn handle(&self, handing: &mut Delivering, event: WatchEvent, started: Instant) -> Flow {
        let has_selector = !self.collection.selector.selects_all();
        let query = self.author.query(&event, has_selector, (self.clock)().wall);
        match handing.session.on_event(event) {
            Step::Collected { received } => self.progress.replaying(received),
            Step::Skipped(skip) => {
                self.metrics.event(outcome(skip));
                self.metrics
                    .ownership_conflicts(u64::from(skip == Skip::OtherApplier));
            }
            Step::Deliver(change, receipt) => self.deliver(handing, change, query, receipt).await?,
            Step::Snapshot {
                set,
                resource_version,
                receipt,
            } => {
                self.deliver_snapshot(&mut handing.session, set, resource_version, receipt)
                    .await?;
                self.metrics.replayed(started.elapsed());
                while let Some((change, receipt)) = handing.session.next_deferred() {
                    self.deliver(handing, change, None, receipt).await?;
                }
            }
        }
        Ok(())
    }

    /// Passes a change on, at once or when its author is known. Waits only while too much is held or on its way.
    async fn deliver(
        &self,
        handing: &mut Delivering,
        change: Change,
        query: Option<Query>,
        receipt: Receipt,
    ) -> Flow {
        let delivery = Delivery {
            target: self.target.clone(),
            collection: self.collection.clone(),
            change,
            author: Author::Operator,
            writer: receipt.writer(),
        };
        // The applier's writes are not committed, so they wait for no audit event.
        let query = query.filter(|_| delivery.writer != model::Writer::Applier);
        handing.session.handed_over(receipt);
        let Some(author) = self.author.look_up(query, &self.cancel) else {
            return self.send(handing, delivery).await;
        };
        handing.held.push(delivery, author);
        while handing.held.is_full() {
            self.advance(handing).await?;
        }
        Ok(())
    }

    /// Hands a change to the sink, and returns before it is accepted unless too many are on their way.
    async fn send(&self, handing: &mut Delivering, delivery: Delivery) -> Flow {
        let id = delivery.object_id().clone();
        let acceptance = self.hand_over(self.sink.enqueue(delivery)).await?;
        handing.held.released(&id);
        handing.on_their_way.push_back(acceptance.0);
        if handing.on_their_way.len() >= MAX_IN_FLIGHT {
            self.oldest_accepted(handing).await?;
        }
        Ok(())
    }

    /// Waits until everything that was held or delivered is accepted.
    async fn all_accepted(&self, handing: &mut Delivering) -> Flow {
        while !handing.on_their_way.is_empty() || !handing.held.is_empty() {
            if let Err(ended) = self.advance(handing).await {
                self.flush(&mut handing.held);
                return Err(ended);
            }
        }
        Ok(())
    }

    /// Waits until one change is accepted or gets its author.
    async fn advance(&self, handing: &mut Delivering) -> Flow {
        tokio::select! {
            biased;
            () = self.cancel.cancelled() => Err(Ended::ForGood(WatchEnd::Stopped)),
            Some(handed) = handing.on_their_way.next() => self.conclude(&mut handing.session, handed),
            Some(delivery) = handing.held.next() => self.send(handing, delivery).await,
        }
    }

    /// Gives the sink as much of what is held as it takes without waiting; a later snapshot would not repeat an
    /// observed removal. Waiting could put a change behind the snapshot of the watch that replaces this one.
    fn flush(&self, held: &mut Held) {
        let all = async {
            while let Some(delivery) = held.next().await {
                let id = delivery.object_id().clone();
                drop(self.sink.enqueue(delivery).await);
                held.released(&id);
            }
        };
        tokio::task::unconstrained(all).now_or_never();
    }

    async fn oldest_accepted(&self, handing: &mut Delivering) -> Flow {
        tokio::select! {
            biased;
            () = self.cancel.cancelled() => Err(Ended::ForGood(WatchEnd::Stopped)),
            Some(handed) = handing.on_their_way.next() => {
                self.conclude(&mut handing.session, handed)
            }
            else => Ok(()),
        }
    }

    fn conclude(&self, session: &mut Session, handed: Handover) -> Flow {
        self.check(handed)?;
        session.accepted_one();
        self.metrics.event(EventOutcome::Routed);
        Ok(())
    }

    async fn deliver_snapshot(
        &self,
        session: &mut Session,
        set: ObjectSet,
        resource_version: String,
        receipt: Receipt,
    ) -> Flow {
        if let Some(count) = set.left_out.get("cluster_generated") {
            tracing::info!(
                git_target = %self.target, collection = %self.collection, count,
                "left out cluster-generated objects"
            );
        }
        if let Some(count) = set.left_out.get("other_applier") {
            tracing::info!(
                git_target = %self.target, collection = %self.collection, count,
                "left out objects that belong to another applier"
            );
            self.metrics.ownership_conflicts(*count);
        }
        let left_out = set.left_out;
        let snapshot = Snapshot {
            target: self.target.clone(),
            collection: self.collection.clone(),
            served: Arc::clone(&self.served),
            objects: set.objects,
            protected: set.protected,
            resource_version,
        };
        let handed = self.hand_over(self.sink.snapshot(snapshot)).await?;
        self.check(handed)?;
        session.accepted(receipt);
        self.progress.snapshot(left_out);
        self.progress.streaming();
        Ok(())
    }

    /// Waits until the sink has taken something, and shows when it takes nothing at all.
    async fn hand_over<T>(&self, mut handover: BoxFuture<'_, T>) -> Flow<T> {
        let before = self.progress.state();
        let mut check = tokio::time::interval(INTAKE_CHECK);
        let handed = loop {
            tokio::select! {
                biased;
                () = self.cancel.cancelled() => {
                    self.metrics.event(EventOutcome::Shutdown);
                    return Err(Ended::ForGood(WatchEnd::Stopped));
                }
                handed = &mut handover => break handed,
                _ = check.tick() => if self.sink.intake_paused() {
                    self.progress.paused((self.clock)().wall);
                },
            }
        };
        self.progress.set(before);
        Ok(handed)
    }

    fn check(&self, handed: Handover) -> Flow {
        match handed {
            Handover::Accepted => Ok(()),
            Handover::Closed => {
                self.metrics.event(EventOutcome::RouteFailed);
                Err(Ended::ForGood(WatchEnd::BranchGone))
            }
        }
    }
}

fn outcome(skip: Skip) -> EventOutcome {
    match skip {
        Skip::Unchanged => EventOutcome::Unchanged,
        Skip::ClusterGenerated => EventOutcome::ClusterGenerated,
        Skip::ControllerOwned => EventOutcome::ControllerOwned,
        Skip::OtherApplier => EventOutcome::OtherApplier,
        Skip::Malformed => EventOutcome::NotObject,
        Skip::Bookmark => EventOutcome::Bookmark,
    }
}
