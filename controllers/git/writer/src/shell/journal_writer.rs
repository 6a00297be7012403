//! Records every entry in the log, and flushes the journal off the actor loop, one job at a time.
//!
//! While the store works, changes and pushes wait for the flush. While it fails, they proceed as soon as they are in the
//! log, and flushes are retried in the background.

use std::sync::Arc;

use model::{FolderPath, GitBranchKey, Millis, Sensitivity};
use status_store::JournalState;
use tokio::sync::{OwnedSemaphorePermit, mpsc, oneshot};
use tokio::task::JoinHandle;

use super::Clock;
use crate::cycle::{PushLog, PushLogClosed};
use crate::journal::{DeliveryNumber, Entry, Journal, JournalError, Log, Recovered, Sent, Settled};
use crate::message::{BranchMessage, Event};
use crate::metrics::BranchMetrics;

/// The longest time between two flushes, in milliseconds. It retries a failed store, and lets an idle writer notice one
/// that has lost records or gone back in time.
const FLUSH_INTERVAL: Millis = 5_000;
/// Time limit for the last flush, in milliseconds. Nothing is watched meanwhile.
const CLOSE_TIMEOUT: Millis = 3_000;
/// Capacity of the queue of push records. The single Git job waits for each one.
const PUSH_QUEUE_CAPACITY: usize = 4;

/// Events that are handled together, and their waiting senders.
#[derive(Default)]
pub(super) struct Batch {
    pub(super) events: Vec<Event>,
    /// One for each delivery, in order.
    pub(super) destinations: Vec<Destination>,
    /// Signalled once the state machine has the events.
    pub(super) acks: Vec<oneshot::Sender<()>>,
    /// Inbox permits, released at the same time.
    pub(super) capacity: Vec<OwnedSemaphorePermit>,
}

/// The folder and the commit that a change was meant for when it arrived.
pub(super) struct Destination {
    pub(super) folder: Option<FolderPath>,
    pub(super) base: Option<model::CommitId>,
}

impl From<Event> for Batch {
    fn from(event: Event) -> Self {
        Self {
            events: vec![event],
            ..Self::default()
        }
    }
}

impl Batch {
    pub(super) fn has_deliveries(&self) -> bool {
        !self.destinations.is_empty() || saves(&self.events).next().is_some()
    }
}

/// Returns the journal entries of the saves among the events.
fn saves(events: &[Event]) -> impl Iterator<Item = Entry<'_>> {
    events.iter().filter_map(|event| match event {
        Event::Received {
            message: BranchMessage::Save(save),
            ..
        } => Some(Entry::Save(save)),
        _ => None,
    })
}

/// A push that the Git job waits to have journaled before sending it.
struct PendingPush {
    sent: Sent,
    done: oneshot::Sender<()>,
}

/// A journal and its recovered state.
pub(super) type Recovery = (Journal, Recovered);
/// A journal and the result of its flush.
type Flushed = (Journal, Result<(), JournalError>);

/// Owns the journal between flush jobs.
pub(super) struct JournalWriter {
    /// `None` if the journal is disabled.
    log: Option<Log>,
    /// `None` also while a job has it.
    journal: Option<Journal>,
    job: Option<JoinHandle<Flushed>>,
    waiting: Waiting,
    /// Whether the last flush failed or timed out.
    has_failed: bool,
    /// Monotonic deadline of the running job.
    deadline: Millis,
    /// Monotonic time of the next flush.
    flush_at: Millis,
    next: DeliveryNumber,
    pushes: mpsc::Receiver<PendingPush>,
    push_sender: mpsc::Sender<PendingPush>,
    state: JournalState,
    sensitivity: Sensitivity,
    /// Timeout of one job, in milliseconds.
    timeout: Millis,
    branch: GitBranchKey,
    clock: Arc<dyn Clock>,
    metrics: BranchMetrics,
}

/// The entries that wait for the running job.
#[derive(Default)]
struct Waiting {
    batch: Batch,
    /// How many changes of the batch the job stores.
    storable: u64,
    push: Option<PendingPush>,
}

impl JournalWriter {
    pub(super) fn new(
        journal: Option<Journal>,
        sensitivity: Sensitivity,
        timeout: Millis,
        branch: GitBranchKey,
        clock: Arc<dyn Clock>,
        metrics: BranchMetrics,
    ) -> Self {
        let (push_sender, pushes) = mpsc::channel(PUSH_QUEUE_CAPACITY);
        Self {
            log: journal.as_ref().map(|journal| journal.log().clone()),
            journal,
            job: None,
            waiting: Waiting::default(),
            has_failed: false,
            deadline: 0,
            flush_at: 0,
            next: DeliveryNumber(1),
            pushes,
            push_sender,
            state: JournalState::Off,
            sensitivity,
            timeout,
            branch,
            clock,
            metrics,
        }
    }

    /// Starts recovery of the previous writer's journal.
    pub(super) fn start_recovery(&mut self) -> Option<JoinHandle<Recovery>> {
        let mut journal = self.journal.take()?;
        Some(tokio::task::spawn_blocking(move || {
            let recovered = journal.recover();
            (journal, recovered)
        }))
    }

    /// Reports that recovery is taking too long.
    pub(super) fn report_unread(&mut self) {
        tracing::error!(branch = %self.branch, "cannot read the journal; writes are blocked until it has been read");
        let since = self.clock.now().wall;
        self.state = JournalState::Unread { since };
    }

    pub(super) fn timeout_at(&self) -> Millis {
        let now = self.clock.now().monotonic;
        now.saturating_add(self.timeout)
    }

    /// Converts the recovered state into an event for the state machine.
    pub(super) async fn finish_recovery(
        &mut self,
        read: Result<Recovery, tokio::task::JoinError>,
    ) -> Option<Event> {
        let (journal, mut recovered) = joined(read).await;
        for recovered in &mut recovered.deliveries {
            recovered.delivery.change.classify(&self.sensitivity);
        }
        self.journal = Some(journal);
        self.next = recovered.next;
        for loss in &recovered.losses {
            tracing::warn!(branch = %self.branch, "journal: {loss}");
        }
        self.metrics
            .note_recovered(recovered.deliveries.len(), recovered.losses.len());
        self.flush_at = self.clock.now().monotonic.saturating_add(FLUSH_INTERVAL);
        self.finish(recovered.error.map_or(Ok(()), Err));
        if recovered.deliveries.is_empty() && recovered.saves.is_empty() {
            return None;
        }
        let (writes, pushes) = (recovered.deliveries.len(), recovered.sent.len());
        tracing::info!(branch = %self.branch, writes, pushes, "recovered accepted writes from the journal");
        Some(Event::Recovered {
            deliveries: recovered.deliveries,
            sent: recovered.sent,
            saves: recovered.saves,
        })
    }

    /// Returns the push log for the Git job's pushes; `None` without a journal.
    pub(super) fn push_log(&self) -> Option<Box<dyn PushLog>> {
        let pushes = JournalPushLog(self.push_sender.clone());
        self.log
            .is_some()
            .then(|| Box::new(pushes) as Box<dyn PushLog>)
    }

    /// Returns `Healthy` only if the store has confirmed every acknowledged change that is not settled.
    pub(super) fn state(&self) -> &JournalState {
        &self.state
    }

    /// Returns the number of the next change that is accepted.
    pub(super) fn number(&mut self) -> DeliveryNumber {
        let number = self.next;
        self.next = number.next();
        number
    }

    /// Records settlements. They are flushed at once even to a failed store, whose copy would repeat the writes.
    pub(super) fn settle(&mut self, settled: Vec<Settled>) {
        for settled in &settled {
            self.record(Entry::Settled(settled));
            self.flush_at = 0;
        }
    }

    /// Returns whether new entries must wait for the running job.
    pub(super) fn is_busy(&self) -> bool {
        self.job.is_some() && !self.has_failed
    }

    /// Waits for and handles the next journal task: a finished job, a push to record, a timeout or a due flush. Returns
    /// the batch that was waiting for it, if any.
    pub(super) async fn next(&mut self, clock: &dyn Clock) -> Batch {
        let is_busy = self.is_busy();
        let flush_at = self.journal.as_ref().map(|_| self.flush_at);
        let wake_at = is_busy.then_some(self.deadline).or(flush_at);
        let is_due = wake_at.is_some_and(|at| at <= clock.now().monotonic);
        tokio::select! { biased;
            (journal, result) = flushed(&mut self.job) => {
                (self.job, self.journal) = (None, Some(journal));
                return self.finish(result);
            }
            Some(push) = self.pushes.recv(), if !is_busy => {
                self.record(Entry::Sent(&push.sent));
                self.flush_at = 0;
                self.waiting.push = Some(push);
                return self.flush_or_release().unwrap_or_default();
            }
            () = std::future::ready(()), if is_due => {}
            () = super::sleep_until(wake_at, clock) => {}
        }
        if is_busy {
            let seconds = self.timeout / 1000;
            return self.finish(Err(JournalError::Silent { seconds }));
        }
        self.start_flush();
        Batch::default()
    }

    /// Records the batch and starts a flush. Returns the batch at once if there is no store that works.
    pub(super) fn write(&mut self, batch: Batch) -> Option<Batch> {
        let changes = changes(&batch).map(|change| u64::from(self.record(change)));
        self.waiting.storable = changes.sum();
        for save in saves(&batch.events) {
            self.record(save);
        }
        self.waiting.batch = batch;
        self.flush_or_release()
    }

    /// Flushes a last time, so that the next writer finds neither settled writes nor a store that went back in time.
    pub(super) async fn close(mut self, clock: &dyn Clock) {
        let limit = clock.now().monotonic.saturating_add(CLOSE_TIMEOUT);
        // A job that is already running may have missed the last entries.
        for _ in 0..=usize::from(self.job.is_some()) {
            self.start_flush();
            if self.job.is_none() {
                return;
            }
            let (journal, result) = tokio::select! { biased;
                flushed = flushed(&mut self.job) => flushed,
                () = super::sleep_until(Some(self.deadline.min(limit)), clock) => return,
            };
            (self.job, self.journal) = (None, Some(journal));
            self.finish(result);
        }
    }

    fn record(&self, entry: Entry<'_>) -> bool {
        self.log.as_ref().is_some_and(|log| log.record(entry))
    }

    /// A store failure must not stop mirroring.
    fn flush_or_release(&mut self) -> Option<Batch> {
        if self.has_failed || self.log.is_none() {
            return Some(self.release(false));
        }
        self.start_flush();
        None
    }

    /// Starts a flush unless one is running.
    pub(super) fn start_flush(&mut self) {
        let Some(mut journal) = self.journal.take() else {
            return;
        };
        self.deadline = self.timeout_at();
        self.flush_at = self.clock.now().monotonic.saturating_add(FLUSH_INTERVAL);
        self.job = Some(tokio::task::spawn_blocking(move || {
            let result = journal.flush();
            (journal, result)
        }));
    }

    /// Updates the state after a flush, and lets the waiting entries proceed.
    fn finish(&mut self, result: Result<(), JournalError>) -> Batch {
        self.has_failed = result.is_err();
        let failing_since = match self.state {
            JournalState::Failing { since, .. } => Some(since),
            _ => None,
        };
        let problem = self.journal.as_ref().and_then(Journal::problem);
        let has_new_records = self.log.as_ref().is_some_and(Log::has_new_records);
        if result.is_ok() && has_new_records {
            // More was accepted during a background flush. New changes wait again, so the next flush catches up.
            self.flush_at = 0;
        }
        match result.err().map(|error| error.to_string()).or(problem) {
            Some(message) => {
                if failing_since.is_none() {
                    tracing::error!(branch = %self.branch, error = %message, "cannot write the journal; changes are mirrored without it");
                }
                self.state = JournalState::Failing {
                    since: failing_since.unwrap_or(self.clock.now().wall),
                    message,
                };
            }
            None if has_new_records => {}
            None => {
                if failing_since.is_some() {
                    tracing::info!(branch = %self.branch, "the journal is writable again");
                }
                self.state = match self.log.as_ref().is_some_and(Log::has_unkeyed) {
                    true => JournalState::Unkeyed,
                    false => JournalState::Healthy,
                };
            }
        }
        self.release(!self.has_failed)
    }

    fn release(&mut self, is_stored: bool) -> Batch {
        let Waiting {
            batch,
            storable,
            push,
        } = std::mem::take(&mut self.waiting);
        push.into_iter().for_each(PendingPush::acknowledge);
        let kept = if is_stored { storable } else { 0 };
        self.metrics
            .note_journalled(kept, batch.destinations.len() as u64 - kept);
        batch
    }
}

/// Returns the journal entries of the changes in a batch.
fn changes(batch: &Batch) -> impl Iterator<Item = Entry<'_>> {
    let deliveries = batch.events.iter().filter_map(|event| match event {
        Event::Received {
            message: BranchMessage::Deliver(accepted),
            arrived,
        } => Some((accepted, arrived)),
        _ => None,
    });
    deliveries
        .zip(&batch.destinations)
        .map(|((accepted, arrived), destination)| Entry::Accepted {
            number: accepted.number,
            folder: destination.folder.clone(),
            base: destination.base.clone(),
            arrived: arrived.wall,
            delivery: &accepted.delivery,
        })
}

impl PendingPush {
    fn acknowledge(self) {
        // An abandoned job is no longer waiting.
        let _gone = self.done.send(());
    }
}

/// The Git job's interface to the journal writer.
struct JournalPushLog(mpsc::Sender<PendingPush>);

impl PushLog for JournalPushLog {
    fn note(&self, sent: &Sent) -> Result<(), PushLogClosed> {
        let (done, receiver) = oneshot::channel();
        let push = PendingPush {
            sent: sent.clone(),
            done,
        };
        self.0.blocking_send(push).map_err(|_| PushLogClosed)?;
        receiver.blocking_recv().map_err(|_| PushLogClosed)
    }
}

/// Unwraps a job's result. A panic in the job also ends the branch writer, because the job owned the store. The
/// next writer reads it.
async fn joined<T>(ended: Result<T, tokio::task::JoinError>) -> T {
    match ended {
        Ok(value) => value,
        Err(error) => match error.try_into_panic() {
            Ok(panic) => std::panic::resume_unwind(panic),
            // The runtime ends, and this task with it.
            Err(_) => std::future::pending().await,
        },
    }
}

/// Waits for the running job; forever if there is none.
async fn flushed(job: &mut Option<JoinHandle<Flushed>>) -> Flushed {
    match job {
        Some(job) => joined(job.await).await,
        None => std::future::pending().await,
    }
}
