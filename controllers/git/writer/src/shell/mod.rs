//! The I/O shell around the state machine: inbox, clock, timers, Git job and journal. It makes no decisions.

mod clock;
mod git_job;
mod inbox;
mod journal_writer;
mod occurrences;

use std::collections::VecDeque;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use journal_writer::{Batch, JournalWriter};
use model::{Millis, Sensitivity};
use status_store::change_log::ChangeRecorder;
use status_store::{BranchView, DrainState, IntakeState, Publisher, Reader};
use tokio::sync::{Semaphore, SemaphorePermit, mpsc, watch};
use tokio::task::JoinError;
use tokio_util::sync::CancellationToken;
use writer_state::save::SaveStatuses;

pub use self::clock::{Clock, SystemClock};
use crate::cycle::{CycleOutcome, GitContext};
use crate::effect::{Effect, Occurrence};
use crate::handle::{BranchHandle, Envelope, LIFECYCLE_CAPACITY, PAYLOAD_CAPACITY};
use crate::host_limiter::{HostLimiter, HostPermits, Permit};
use crate::journal::Journal;
use crate::message::{BranchMessage, Event};
use crate::metrics::BranchMetrics;
use crate::pull_request::tracker::Tracker;
use crate::pull_request::{Proposal, ReadRequest};
use crate::record::{Line, Recorder, effects_without_content, without_content};
use crate::state::{BranchIdentity, BranchState, Settings};

/// The branch writer actor.
pub struct BranchActor {
    state: BranchState,
    git_context: Option<GitContext>,
    /// A replacement remote, applied when the running job ends.
    next_remote: Option<Box<dyn repository::Remote>>,
    inbox: mpsc::Receiver<Envelope>,
    /// Messages received from the inbox and not handled yet.
    waiting: VecDeque<Envelope>,
    /// The final event, handled once the queue is empty. No new messages are accepted after it is set.
    final_event: Option<Event>,
    is_accepting: bool,
    journal_writer: JournalWriter,
    journal_key: Option<Reader<Option<sops::JournalKey>>>,
    /// The one that the ledger's key is derived from.
    used_key: Arc<Option<sops::JournalKey>>,
    intake: watch::Sender<IntakeState>,
    publisher: Publisher<BranchView>,
    saves: Publisher<SaveStatuses>,
    clock: Arc<dyn Clock>,
    occurrences: mpsc::Sender<Occurrence>,
    metrics: BranchMetrics,
    recorder: Option<(Recorder, String)>,
    host_limiter: HostPermits,
    /// A pending permit request.
    permit_request: Option<PermitRequest>,
    /// Granted permits, until a job takes them.
    permits: Option<JobPermits>,
    job: Option<Job>,
    /// A cycle was requested but cannot be started.
    cannot_start: bool,
    proposal: Option<Arc<Proposal>>,
    inspection: Arc<crate::cycle::Inspection>,
    changes: Option<ChangeRecorder>,
    spare: Box<dyn Fn() -> Option<GitContext> + Send>,
}

/// The permits that a Git job needs: one for the host and one for a thread.
type JobPermits = (Permit, Option<SemaphorePermit<'static>>);
type PermitRequest = Pin<Box<dyn Future<Output = JobPermits> + Send>>;

/// A running Git job.
type Job = Pin<Box<dyn Future<Output = JobResult> + Send>>;
type JobResult = Result<(GitContext, CycleOutcome), JoinError>;

/// The branch writer's connections to the rest of the process.
pub struct Dependencies {
    pub clock: Arc<dyn Clock>,
    /// Channel for Events; when it is full, occurrences are dropped and counted.
    pub occurrences: mpsc::Sender<Occurrence>,
    pub metrics: BranchMetrics,
    /// Optional recorder of state machine steps.
    pub recorder: Option<Recorder>,
    /// Optional journal of accepted writes.
    pub journal: Option<Journal>,
    /// Journal write timeout in milliseconds (usually 30,000), after which changes are accepted without it.
    pub disk_timeout: Millis,
    /// The currently sensitive types; a previous writer may have used a different list.
    pub sensitivity: Sensitivity,
    /// Limits sessions per host across all branch writers of the process.
    pub host_limiter: Arc<HostLimiter>,
    /// Creates a new context after a crashed job has lost the old one.
    pub spare: Box<dyn Fn() -> Option<GitContext> + Send>,
}

impl BranchActor {
    /// Creates a branch writer and its handle. It does nothing until it is [`run`](Self::run).
    pub fn new(
        identity: BranchIdentity,
        settings: Settings,
        committer: model::Signature,
        git_context: GitContext,
        dependencies: Dependencies,
    ) -> (Self, BranchHandle, Reader<BranchView>) {
        let name = identity.key.to_string();
        if let Some(recorder) = &dependencies.recorder {
            recorder.append(&Line::Started {
                identity: identity.clone(),
                settings: settings.clone(),
                committer: committer.clone(),
            });
        }
        let journal_key = dependencies.journal.as_ref().map(|it| it.log().key());
        let journal_writer = JournalWriter::new(
            dependencies.journal,
            dependencies.sensitivity,
            dependencies.disk_timeout,
            identity.key.clone(),
            Arc::clone(&dependencies.clock),
            dependencies.metrics.clone(),
        );
        let host_limiter = dependencies.host_limiter.at_host_of(&identity.repository);
        let state = BranchState::new(identity, settings, committer);
        let (sender, inbox) = mpsc::channel(PAYLOAD_CAPACITY + LIFECYCLE_CAPACITY);
        let (intake, intake_reader) = watch::channel(IntakeState::Open);
        let publisher = Publisher::new(state.view());
        let reader = publisher.reader();
        let saves = Publisher::new(SaveStatuses::new());
        let handle = BranchHandle {
            inbox: sender,
            capacity: Arc::new(Semaphore::new(PAYLOAD_CAPACITY)),
            intake: intake_reader,
            saves: saves.reader(),
            clock: Arc::clone(&dependencies.clock),
        };
        let actor = Self {
            state,
            proposal: git_context.proposal.clone(),
            inspection: Arc::clone(&git_context.inspection),
            git_context: Some(git_context),
            next_remote: None,
            inbox,
            waiting: VecDeque::new(),
            final_event: None,
            is_accepting: true,
            journal_writer,
            journal_key,
            used_key: Arc::default(),
            intake,
            publisher,
            saves,
            clock: dependencies.clock,
            occurrences: dependencies.occurrences,
            metrics: dependencies.metrics,
            recorder: dependencies.recorder.map(|recorder| (recorder, name)),
            host_limiter,
            permit_request: None,
            permits: None,
            job: None,
            cannot_start: false,
            changes: None,
            spare: dependencies.spare,
        };
        (actor, handle, reader)
    }

    /// Reports the state of each change to a change log.
    pub fn report_changes_to(&mut self, mut changes: ChangeRecorder) {
        changes.exchange(self.state.ledger());
        self.changes = Some(changes);
    }

    /// Runs until the machine has stopped. Cancelling the token asks it to publish what it has and stop.
    /// Returns how many writes could not be published.
    pub async fn run(self, shutdown: CancellationToken) -> usize {
        let Some(proposal) = self.proposal.clone() else {
            return self.serve(shutdown).await;
        };
        let fence = self.git_context.as_ref().and_then(|it| it.fence.clone());
        let tracker = Tracker::new(proposal, self.metrics.clone(), fence);
        tokio::select! {
            unpublished = self.serve(shutdown) => unpublished,
            never = tracker.run() => match never {},
        }
    }

    async fn serve(mut self, shutdown: CancellationToken) -> usize {
        let mut is_stopping = false;
        let Some(first) = self.recover(&shutdown).await else {
            return 0;
        };
        let mut ended = self.feed(first);
        while ended.is_none() {
            let batch = tokio::select! { biased;
                () = shutdown.cancelled(), if !is_stopping => {
                    is_stopping = true;
                    self.close_inbox(Event::ShutDown);
                    Batch::default()
                }
                () = std::future::ready(()), if self.cannot_start => {
                    self.cannot_start = false;
                    Event::CycleLost.into()
                }
                permits = join(&mut self.permit_request), if self.permit_request.is_some() => {
                    self.permit_request = None;
                    self.permits = Some(permits);
                    Event::PermitGranted.into()
                }
                outcome = join(&mut self.job), if self.job.is_some() => self.finish_job(outcome).into(),
                batch = self.journal_writer.next(self.clock.as_ref()) => batch,
                () = std::future::ready(()), if self.can_take_waiting() => self.take_waiting(),
                envelope = self.inbox.recv(), if self.is_accepting && !self.journal_writer.is_busy() => {
                    self.receive(envelope);
                    Batch::default()
                }
                () = host_answer(self.proposal.as_deref()) => {
                    Event::Received { arrived: self.clock.now(), message: BranchMessage::Refresh }.into()
                }
                () = self.inspection.helm_signal.received() => Event::HelmIsFree.into(),
                () = sleep_until(self.state.next_deadline(), self.clock.as_ref()) => {
                    Event::Deadline.into()
                }
            };
            for event in batch.events {
                ended = ended.or(self.feed(event));
            }
            // First, so that no checkpoint passes a deletion that the view does not show yet.
            self.publish();
            for ack in batch.acks {
                // The sender may have stopped waiting.
                let _gone = ack.send(());
            }
        }
        // Cancel a pending permit request, so that another branch gets the permit.
        self.permit_request = None;
        self.permits = None;
        self.journal_writer.close(self.clock.as_ref()).await;
        ended.unwrap_or_default()
    }

    /// Recovers the previous writer's journal and returns the first event. Nothing is written before that, because its
    /// content is older than incoming changes. A slow disk is reported, messages are queued meanwhile, and shutdown
    /// does not wait for it.
    async fn recover(&mut self, shutdown: &CancellationToken) -> Option<Event> {
        let Some(mut reading) = self.journal_writer.start_recovery() else {
            return Some(Event::Deadline);
        };
        let timeout_at = Some(self.journal_writer.timeout_at());
        let mut is_reported = false;
        let clock = Arc::clone(&self.clock);
        let read = loop {
            tokio::select! { biased;
                read = &mut reading => break read,
                () = shutdown.cancelled(), if is_reported => return None,
                () = sleep_until(timeout_at, clock.as_ref()), if !is_reported => {
                    is_reported = true;
                    self.journal_writer.report_unread();
                    self.publish();
                }
                envelope = self.inbox.recv(), if self.is_accepting => self.receive(envelope),
            }
        };
        if let Ok((journal, recovered)) = &read
            && let Some(loss) = recovered.losses.first()
        {
            self.announce(Occurrence::JournalLost {
                branch: self.state.identity().key.clone(),
                uid: journal.log().branch_uid(),
                cause: loss.clone(),
            });
        }
        let recovered = self.journal_writer.finish_recovery(read).await;
        Some(recovered.unwrap_or(Event::Deadline))
    }

    fn feed(&mut self, event: Event) -> Option<usize> {
        let now = self.clock.now();
        let recorded = self.recorder.as_ref().map(|_| without_content(&event));
        let had_window = !self.state.open_windows().is_empty();
        self.prepare_ledger();
        let effects = self.state.step(now, event);
        self.inspection
            .set_plain_edit(self.state.unpushed_plain_edit());
        self.publish_ledger();
        if let Some(proposal) = &self.proposal
            && !had_window
            && !self.state.open_windows().is_empty()
        {
            proposal.request_read(ReadRequest::BeforeEdit);
        }
        if let (Some((recorder, branch)), Some(event)) = (&self.recorder, recorded) {
            let effects = effects_without_content(&effects);
            recorder.append(&Line::Step {
                branch: branch.clone(),
                now,
                event,
                effects,
            });
        }
        let mut ended = None;
        for effect in effects {
            match effect {
                Effect::RequestPermit => self.request_permit(),
                Effect::RunCycle(request) => self.start(*request),
                Effect::Announce(occurrence) => self.announce(*occurrence),
                Effect::Settle(settled) => self.journal_writer.settle(settled),
                Effect::Dropped(dropped) => self.note_dropped(&dropped),
                Effect::Stopped { unpublished } => ended = Some(unpublished),
            }
        }
        self.intake.send_if_modified(|current| {
            let changed = *current != self.state.intake();
            *current = self.state.intake();
            changed
        });
        ended
    }

    /// Gives the ledger what comes from outside of the state machine.
    fn prepare_ledger(&mut self) {
        let ledger = self.state.ledger();
        if !ledger.has_key() {
            // It tells a revert of a masked value, if only until the next start.
            ledger.use_key(model::keep_live::DigestKey::new(&rand::random()));
        }
        if let Some(latest) = self.journal_key.as_ref().map(Reader::now)
            && !Arc::ptr_eq(&latest, &self.used_key)
        {
            latest
                .iter()
                .for_each(|key| ledger.use_key(key.digest_key()));
            self.used_key = latest;
        }

        // A cycle decides on a reading from before its push, so its events do not concern its own commits.
        let proposal = self.proposal.as_ref();
        let events = proposal.map(|it| std::mem::take(&mut it.state().events));
        if let Some(changes) = &mut self.changes {
            events
                .iter()
                .flatten()
                .for_each(|it| changes.follow(ledger, it));
        }
    }

    fn publish_ledger(&mut self) {
        match &mut self.changes {
            Some(changes) => changes.exchange(self.state.ledger()),
            None => self.state.ledger().take_updates(),
        };
    }

    fn publish(&self) {
        let mut view = self.state.view();
        view.pull_request = self.proposal.as_ref().map(|it| Arc::new(it.view()));
        view.journal = self.journal_writer.state().clone();
        // The process may exit on `Retrying` with a healthy journal, so that waits for the running flush to prove it.
        if view.drain == Some(DrainState::Retrying) && self.journal_writer.is_busy() {
            view.drain = Some(DrainState::Publishing);
        }
        self.publisher.set(view);
        self.saves.set(self.state.save_statuses());
    }
}

async fn join<T>(awaited: &mut Option<Pin<Box<dyn Future<Output = T> + Send>>>) -> T {
    match awaited {
        Some(awaited) => awaited.await,
        None => std::future::pending().await,
    }
}

async fn host_answer(proposal: Option<&Proposal>) {
    match proposal {
        Some(proposal) => proposal.answered.notified().await,
        None => std::future::pending().await,
    }
}

async fn sleep_until(deadline: Option<u64>, clock: &dyn Clock) {
    match deadline {
        None => std::future::pending().await,
        Some(at) => {
            let wait = at.saturating_sub(clock.now().monotonic);
            tokio::time::sleep(Duration::from_millis(wait)).await;
        }
    }
}

/// Creates the state machine for a replay from a record's identity, settings and committer.
pub fn restart(line: &Line) -> Option<BranchState> {
    match line {
        Line::Started {
            identity,
            settings,
            committer,
        } => Some(BranchState::new(
            identity.clone(),
            settings.clone(),
            committer.clone(),
        )),
        Line::Step { .. } => None,
    }
}
