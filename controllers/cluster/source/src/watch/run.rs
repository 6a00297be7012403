//! The I/O loop around a session: opens streams, feeds it events and delivers changes.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use futures::future::BoxFuture;
use model::{Collection, ServedType, TargetKey};
use status_store::StreamState;
use tokio::sync::{Notify, watch};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::author::AuthorResolver;
use super::connection::{CollectionApi, EventStream};
use super::cursor::Cursor;
use super::deliver::Delivering;
use super::initial_events;
use super::pace;
use super::progress::Progress;
use super::session::{Opening, Session, Skip, Step, WatchEvent};
use crate::actor::Clock;
use crate::api_error::{ApiError, ApiErrorKind};
use crate::appliers::Detecting;
use crate::checkpoint::ResumePoint;
use crate::metrics::{EventOutcome, Recovery, SessionEnd, WatchMetrics};
use crate::settings::Settings;
use crate::sink::Sink;

/// How much longer than agreed a connection may stay silent before it is taken for dead.
pub(super) const SILENCE_MARGIN: Duration = Duration::from_secs(15);
/// A warning is logged at the third failure in a row, and at every tenth after it.
const WARN_AT_FAILURE: u32 = 3;

/// One collection, watched for one target.
pub(crate) struct CollectionWatch<A> {
    pub(crate) target: TargetKey,
    pub(crate) collection: Collection,
    pub(crate) served: Arc<ServedType>,
    /// Whether only `resources: ["*"]` selects the collection.
    pub(crate) wildcard_only: bool,
    pub(crate) appliers: crate::ApplierSettings,
    pub(crate) api: A,
    pub(crate) sink: Arc<dyn Sink>,
    pub(crate) author: AuthorResolver,
    pub(crate) settings: Arc<Settings>,
    pub(crate) clock: Clock,
    pub(crate) metrics: WatchMetrics,
    pub(crate) progress: Progress,
    pub(crate) cursor: watch::Sender<Cursor>,
    /// Signals a resync request. Checked only when no event is ready.
    pub(crate) resync: Arc<Notify>,
    /// Ends the watch once everything that it has read is accepted.
    pub(crate) stop: CancellationToken,
    /// Ends the watch at once. Its checkpoint stays behind the deletions that this drops. Implies `stop`.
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
pub(super) enum Ended {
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
pub(super) type Flow<T = ()> = Result<T, Ended>;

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
    pub(crate) async fn run(
        &self,
        resume: Vec<ResumePoint>,
        detecting: Option<Detecting>,
    ) -> WatchEnd {
        let session = Session::new(Arc::clone(&self.served))
            .wildcard_only(self.wildcard_only)
            .shared(self.appliers.is_shared);
        let mut handing = Delivering::new(session, resume);
        handing.detecting = detecting;
        let end = self.reconnect(&mut handing).await;
        self.publish_last_cursor(&handing);
        end
    }

    async fn reconnect(&self, handing: &mut Delivering) -> WatchEnd {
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
            let Err(mut ended) = self.attend(handing, &mut course).await;
            // Where the next stream begins depends on what is accepted.
            if let Err(end) = Box::pin(self.all_accepted(handing)).await {
                ended = end;
            }
            // The list that replaces a refused initial stream is no failure.
            handing.detecting.take_if(|_| course.attempt > 0 || !matches!(ended, Ended::ApiError(ref it) if it.kind == ApiErrorKind::StreamingUnsupported));
            let lasted = opened_at.elapsed();
            course.attempt += 1;
            course.recovery = Recovery::Replay;
            let wait = match self.settle(handing, &mut course, ended, &opening, lasted) {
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
        handing: &mut Delivering,
        course: &mut Position,
        ended: Ended,
        opening: &Opening,
        lasted: Duration,
    ) -> Result<Duration, WatchEnd> {
        let session = &mut handing.session;
        let jitter = pace::jitter((&self.target, &self.collection), course.attempt);
        let delay = self.settings.reconnect_delay;
        let resumed = *opening != Opening::Replay;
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
                Ok(pace::after_close(delay, jitter, lasted))
            }
            Ended::ResyncWanted => {
                self.metrics.session_ended(SessionEnd::Stopped);
                session.restart();
                handing.is_verifying = false;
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
                    // The server may come back from a backup, where the cursor means something else, before the next
                    // attempt. One that only sheds load is spared the list.
                    if next != Opening::Replay && api_error.retry_after.is_none() {
                        session.restart();
                        handing.is_verifying = true;
                    }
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

    pub(super) async fn wait(&self, time: Duration) -> Flow {
        tokio::select! {
            biased;
            () = self.stop.cancelled() => Err(Ended::ForGood(WatchEnd::Stopped)),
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
        let silence = self.settings.session_limit + SILENCE_MARGIN;
        loop {
            let event = self.next(&mut stream, handing, silence).await?;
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
    pub(super) async fn answer<T>(&self, call: BoxFuture<'_, Result<T, ApiError>>) -> Flow<T> {
        tokio::select! {
            biased;
            () = self.stop.cancelled() => Err(Ended::ForGood(WatchEnd::Stopped)),
            answer = tokio::time::timeout(self.settings.answer_limit, call) => match answer {
                Ok(answer) => Ok(answer?),
                Err(_) => Err(ApiError::unavailable("the API server did not answer in time").into()),
            }
        }
    }

    /// Reads the next event, and delivers earlier ones meanwhile.
    pub(super) async fn next(
        &self,
        stream: &mut EventStream,
        handing: &mut Delivering,
        silence: Duration,
    ) -> Flow<WatchEvent> {
        loop {
            tokio::select! {
                biased;
                () = self.stop.cancelled() => return Err(Ended::ForGood(WatchEnd::Stopped)),
                Some(handed) = handing.in_flight.next() => self.conclude(handing, handed)?,
                Some(held) = handing.held.next() => Box::pin(self.send(handing, held)).await?,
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
        let Some(Step::Snapshot {
            mut set,
            resource_version,
            receipt,
        }) = self.handle_live(handing, event).await?
        else {
            return Ok(());
        };
        Box::pin(self.mark_other_appliers(&mut set)).await?;
        if let Some(detecting) = handing.detecting.take() {
            let has_marks = set.objects.iter().any(|object| object.applier().is_some());
            let finished = self.stop.run_until_cancelled(detecting.finish(has_marks));
            Box::pin(finished)
                .await
                .ok_or(Ended::ForGood(WatchEnd::Stopped))?;
        }
        let history = Box::pin(self.read_history(handing, &receipt, &resource_version)).await?;
        self.deliver_snapshot(handing, set, resource_version, receipt, history)
            .await?;
        self.metrics.replayed(started.elapsed());
        while let Some((change, receipt)) = handing.session.next_deferred() {
            self.deliver_received(handing, change, None, receipt)
                .await?;
        }
        self.publish_cursor(handing);
        Ok(())
    }

    /// Feeds the session an event and delivers its change. Returns the step if it is a snapshot.
    pub(super) async fn handle_live(
        &self,
        handing: &mut Delivering,
        event: WatchEvent,
    ) -> Flow<Option<Step>> {
        let query = self.query(&event);
        match handing.session.on_event(event) {
            Step::Collected { received } => self.progress.replaying(received),
            Step::Skipped(skip) => {
                self.metrics.event(outcome(skip));
                self.notice_applier(handing.session.take_skipped_owner())
                    .await?;
                self.publish_cursor(handing);
            }
            Step::Deliver(change, receipt) => {
                self.deliver_received(handing, change, query, receipt)
                    .await?;
            }
            snapshot @ Step::Snapshot { .. } => return Ok(Some(snapshot)),
        }
        self.report_adoption(handing).await?;
        Ok(None)
    }

    /// Takes from an event what is needed to find its author.
    pub(super) fn query(&self, event: &WatchEvent) -> Option<attribution::Query> {
        let has_selector = !self.collection.selector.selects_all();
        self.author.query(event, has_selector, (self.clock)().wall)
    }
}

fn outcome(skip: Skip) -> EventOutcome {
    match skip {
        Skip::Unchanged => EventOutcome::Unchanged,
        Skip::ClusterGenerated => EventOutcome::ClusterGenerated,
        Skip::ControllerOwned => EventOutcome::ControllerOwned,
        Skip::Malformed => EventOutcome::NotObject,
        Skip::Bookmark => EventOutcome::Bookmark,
    }
}
