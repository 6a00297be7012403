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
use super::cascade::created_at;
use super::connection::{CollectionApi, EventStream};
use super::cursor::Cursor;
use super::deliver::Pipeline;
use super::initial_events;
use super::pace;
use super::progress::Progress;
use super::session::{Session, Skip, StartFrom, Step, WatchEvent};
use crate::actor::Clock;
use crate::api_error::{ApiError, ApiErrorKind};
use crate::appliers::Detecting;
use crate::checkpoint::ResumePoint;
use crate::metrics::{EventOutcome, Recovery, SessionEnd, WatchMetrics};
use crate::settings::Settings;
use crate::sink::Sink;

/// How long past its timeout a connection may stay idle before it counts as dead.
pub(super) const IDLE_MARGIN: Duration = Duration::from_secs(15);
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

/// Why a watch ended without reconnecting.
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
    Terminal(WatchEnd),
    /// The server ended the stream, or the connection broke.
    Closed,
    ResyncRequested,
    ApiError(ApiError),
}

impl From<ApiError> for Ended {
    fn from(api_error: ApiError) -> Self {
        Self::ApiError(api_error)
    }
}

/// How the current state is read when there is no cursor to resume from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ReplayMode {
    InitialEvents,
    /// The streaming list of this collection failed.
    List,
}

/// The result of a step; an error ends the connection.
pub(super) type Flow<T = ()> = Result<T, Ended>;

/// The reconnection state of a watch, which its session does not track.
#[derive(Debug)]
struct RetryState {
    replay_mode: ReplayMode,
    /// The cause of the next replay, for metrics.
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
        let mut pipeline = Pipeline::new(self.session(), resume);
        pipeline.detecting = detecting;
        Box::pin(self.stop.run_until_cancelled(self.author.registered())).await;
        let end = self.reconnect(&mut pipeline).await;
        self.publish_last_cursor(&pipeline);
        end
    }

    /// Creates an empty session of this collection.
    pub(super) fn session(&self) -> Session {
        Session::new(Arc::clone(&self.served))
            .wildcard_only(self.wildcard_only)
            .owned(self.appliers.is_owned)
            .capturing(Arc::clone(&self.appliers.capture))
    }

    async fn reconnect(&self, pipeline: &mut Pipeline) -> WatchEnd {
        let mut retry = RetryState {
            replay_mode: ReplayMode::InitialEvents,
            recovery: Recovery::Replay,
            attempt: 0,
            failures: 0,
            connected_at: None,
        };
        loop {
            let opened_at = Instant::now();
            let start_from = pipeline.session.start_from();
            let Err(mut ended) = self.run_connection(pipeline, &mut retry).await;
            // Where the next stream begins depends on what is accepted.
            if let Err(end) = Box::pin(self.all_accepted(pipeline)).await {
                ended = end;
            }
            // Falling back to LIST on the first attempt does not count as a failure.
            pipeline.detecting.take_if(|_| retry.attempt > 0 || !matches!(ended, Ended::ApiError(ref it) if it.kind == ApiErrorKind::StreamingUnsupported));
            let lasted = opened_at.elapsed();
            retry.attempt += 1;
            retry.recovery = Recovery::Replay;
            let wait = match self.on_disconnect(pipeline, &mut retry, ended, &start_from, lasted) {
                Ok(wait) => wait,
                Err(end) => return end,
            };
            if self.wait(wait).await.is_err() {
                return WatchEnd::Stopped;
            }
        }
    }

    /// Handles the end of a connection and returns the delay before the next one.
    fn on_disconnect(
        &self,
        pipeline: &mut Pipeline,
        retry: &mut RetryState,
        ended: Ended,
        start_from: &StartFrom,
        lasted: Duration,
    ) -> Result<Duration, WatchEnd> {
        let session = &mut pipeline.session;
        let jitter = pace::jitter((&self.target, &self.collection), retry.attempt);
        let delay = self.settings.reconnect_delay;
        let resumed = *start_from != StartFrom::Replay;
        let was_healthy = retry
            .connected_at
            .take()
            .is_some_and(|at| at.elapsed() >= delay)
            && self.progress.state() == StreamState::Streaming;
        if was_healthy {
            retry.failures = 0;
        }
        match ended {
            Ended::Terminal(end) => {
                self.metrics.session_ended(SessionEnd::Stopped);
                Err(end)
            }
            Ended::Closed => {
                self.metrics.session_ended(SessionEnd::Closed);
                session.disconnected();
                Ok(pace::after_close(delay, jitter, lasted))
            }
            Ended::ResyncRequested => {
                self.metrics.session_ended(SessionEnd::Stopped);
                session.restart();
                pipeline.is_verifying = false;
                retry.recovery = Recovery::TypeReconcile;
                Ok(Duration::ZERO)
            }
            Ended::ApiError(api_error) => Ok(match (api_error.kind, session.start_from()) {
                (ApiErrorKind::Expired, StartFrom::Resume { .. }) => {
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
                    StartFrom::Replay,
                ) if retry.replay_mode == ReplayMode::InitialEvents => {
                    if retry.failures == 0 {
                        tracing::info!(
                            git_target = %self.target, collection = %self.collection, error = %api_error,
                            "streaming list failed; falling back to LIST and watch"
                        );
                    }
                    session.restart();
                    retry.replay_mode = ReplayMode::List;
                    Duration::ZERO
                }
                (_, next) => {
                    if next == StartFrom::Replay {
                        // LIST failed too, so try the streaming list again.
                        retry.replay_mode = ReplayMode::InitialEvents;
                    }
                    retry.failures = retry.failures.saturating_add(1);
                    self.report_failure(&api_error, retry.failures, was_healthy);
                    session.disconnected();
                    // A restore from backup before the next attempt would invalidate the cursor, so verify it with a
                    // replay. Skip that if the server is only shedding load.
                    if next != StartFrom::Replay && api_error.retry_after.is_none() {
                        session.restart();
                        pipeline.is_verifying = true;
                    }
                    pace::after_error(
                        pace::backoff(delay, retry.failures),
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
            () = self.stop.cancelled() => Err(Ended::Terminal(WatchEnd::Stopped)),
            () = tokio::time::sleep(time) => Ok(()),
        }
    }

    /// Opens one stream and processes its events until it ends.
    async fn run_connection(
        &self,
        pipeline: &mut Pipeline,
        retry: &mut RetryState,
    ) -> Flow<Infallible> {
        let started = Instant::now();
        pipeline.versions.discard_listed();
        match (pipeline.session.start_from(), retry.replay_mode) {
            (StartFrom::Resume { .. }, _) => self.metrics.recovered(Recovery::CursorResume),
            (StartFrom::Replay, ReplayMode::InitialEvents) => {
                self.metrics.recovered(retry.recovery);
            }
            (StartFrom::Replay, ReplayMode::List) => {
                self.metrics.recovered(Recovery::ListFallback);
                Box::pin(self.replay_by_list(pipeline, started)).await?;
            }
        }
        let start_from = match (pipeline.session.start_from(), retry.replay_mode) {
            // The list had no resourceVersion, so the watch starts at the present.
            (StartFrom::Replay, ReplayMode::List) => StartFrom::Resume {
                resource_version: String::new(),
            },
            (start_from, _) => start_from,
        };
        let mut stream = self
            .await_response(self.api.watch(start_from.clone()))
            .await?;
        retry.connected_at = Some(Instant::now());
        match start_from {
            StartFrom::Replay => {
                stream = initial_events::bounded(stream);
                self.progress.replaying(0);
            }
            StartFrom::Resume { .. } => self.progress.streaming(),
        }
        let idle_timeout = self.settings.session_limit + IDLE_MARGIN;
        loop {
            let event = self.next(&mut stream, pipeline, idle_timeout).await?;
            let began = Instant::now();
            Box::pin(self.handle(pipeline, event, started)).await?;
            self.metrics.handled(began.elapsed());
        }
    }

    /// Reads the whole collection page by page, as if its objects were initial events. The stream that is
    /// opened next goes on from the version of the list, so nothing that happens meanwhile is missed.
    async fn replay_by_list(&self, pipeline: &mut Pipeline, started: Instant) -> Flow {
        self.progress.replaying(0);
        let mut after = None;
        loop {
            let page = self.await_response(self.api.list(after)).await?;
            for object in page.objects {
                self.handle(pipeline, WatchEvent::Added(object), started)
                    .await?;
            }
            let Some(next) = page.next else {
                let end = WatchEvent::Bookmark {
                    resource_version: page.resource_version,
                    ends_initial_events: true,
                };
                return self.handle(pipeline, end, started).await;
            };
            after = Some(next);
        }
    }

    /// Wraps every wait for another actor, so that the status shows a stalled watch.
    pub(super) fn waiting_for<'a, T: Send + 'a>(
        &self,
        what: &'static str,
        wait: BoxFuture<'a, T>,
    ) -> BoxFuture<'a, T> {
        let (progress, clock) = (self.progress.clone(), Arc::clone(&self.clock));
        Box::pin(progress.reporting_stall(clock, what, wait))
    }

    /// Waits for the first byte of a response.
    pub(super) async fn await_response<T>(
        &self,
        call: BoxFuture<'_, Result<T, ApiError>>,
    ) -> Flow<T> {
        tokio::select! {
            biased;
            () = self.stop.cancelled() => Err(Ended::Terminal(WatchEnd::Stopped)),
            response = tokio::time::timeout(self.settings.answer_limit, call) => match response {
                Ok(response) => Ok(response?),
                Err(_) => Err(ApiError::unavailable("the API server did not answer in time").into()),
            }
        }
    }

    /// Reads the next event, and delivers earlier ones meanwhile.
    pub(super) async fn next(
        &self,
        stream: &mut EventStream,
        pipeline: &mut Pipeline,
        idle_timeout: Duration,
    ) -> Flow<WatchEvent> {
        loop {
            let report = pipeline.next_report();
            tokio::select! {
                biased;
                () = self.stop.cancelled() => return Err(Ended::Terminal(WatchEnd::Stopped)),
                Some(result) = pipeline.in_flight.next() => self.on_handover(pipeline, result)?,
                Some(held) = pipeline.held.next() => Box::pin(self.send(pipeline, held)).await?,
                version = when_due(report) => Box::pin(self.report_delivered(pipeline, version)).await?,
                event = tokio::time::timeout(idle_timeout, stream.next()) => return match event {
                    Ok(Some(event)) => Ok(event?),
                    Ok(None) => Err(Ended::Closed),
                    Err(_) => Err(ApiError::unavailable("the watch timed out: no data from the API server").into()),
                },
                () = self.resync.notified() => return Err(Ended::ResyncRequested),
            }
        }
    }

    async fn handle(&self, pipeline: &mut Pipeline, event: WatchEvent, started: Instant) -> Flow {
        let Some(Step::Snapshot {
            mut set,
            resource_version,
            receipt,
        }) = self.handle_live(pipeline, event).await?
        else {
            return Ok(());
        };
        Box::pin(self.mark_other_appliers(&mut set)).await?;
        if let Some(detecting) = pipeline.detecting.take() {
            let has_marks = set.objects.iter().any(|object| object.applier().is_some());
            let finished = self.stop.run_until_cancelled(detecting.finish(has_marks));
            Box::pin(finished)
                .await
                .ok_or(Ended::Terminal(WatchEnd::Stopped))?;
        }
        let history = Box::pin(self.read_history(pipeline, &receipt, &resource_version)).await?;
        self.deliver_snapshot(pipeline, set, resource_version, receipt, history)
            .await?;
        self.metrics.replayed(started.elapsed());
        while let Some((change, receipt)) = pipeline.session.next_deferred() {
            self.deliver_received(pipeline, change, None, receipt, None)
                .await?;
        }
        self.publish_cursor(pipeline);
        Ok(())
    }

    /// Feeds the session an event and delivers its change. Returns the step if it is a snapshot.
    pub(super) async fn handle_live(
        &self,
        pipeline: &mut Pipeline,
        event: WatchEvent,
    ) -> Flow<Option<Step>> {
        let (is_initial, now) = (pipeline.session.is_replaying(), (self.clock)().wall);
        let query = self
            .author
            .observe(&mut pipeline.versions, &event, is_initial, now);
        let created = created_at(&event);
        if !matches!(event, WatchEvent::Bookmark { .. }) {
            pipeline.reports.note_news();
        }
        match pipeline.session.on_event(event) {
            Step::Collected { received } => self.progress.replaying(received),
            Step::Skipped(skip) => {
                self.metrics.event(outcome(skip));
                self.notice_applier(pipeline.session.take_skipped_owner())
                    .await?;
                if let Some(id) = pipeline.session.take_skipped_news() {
                    Box::pin(self.report_state(pipeline, id)).await?;
                }
                self.publish_cursor(pipeline);
            }
            Step::Deliver(change, receipt) => {
                self.deliver_received(pipeline, change, query, receipt, created)
                    .await?;
            }
            snapshot @ Step::Snapshot { .. } => return Ok(Some(snapshot)),
        }
        self.report_adoption(pipeline).await?;
        Ok(None)
    }
}

async fn when_due(report: Option<(Instant, u64)>) -> u64 {
    let Some((at, version)) = report else {
        return std::future::pending().await;
    };
    Box::pin(tokio::time::sleep_until(at)).await;
    version
}

fn outcome(skip: Skip) -> EventOutcome {
    match skip {
        Skip::Unchanged => EventOutcome::Unchanged,
        Skip::ClusterGenerated => EventOutcome::ClusterGenerated,
        Skip::ControllerOwned => EventOutcome::ControllerOwned,
        Skip::Excluded => EventOutcome::Excluded,
        Skip::Malformed => EventOutcome::NotObject,
        Skip::Bookmark => EventOutcome::Bookmark,
    }
}
