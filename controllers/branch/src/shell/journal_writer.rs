//! Writes the journal off the actor loop. One job runs at a time; it takes everything queued and syncs once.

use std::sync::Arc;

use board::JournalState;
use model::{FolderPath, GitBranchKey, Millis, Sensitivity};
use tokio::sync::{OwnedSemaphorePermit, mpsc, oneshot};
use tokio::task::JoinHandle;

use super::Clock;
use crate::cycle::{Ledger, LedgerClosed};
use crate::journal::{
    Appended, DeliveryNumber, Durability, Entry, Journal, JournalError, Recovered, Sent, Settled,
};
use crate::message::{BranchMessage, Event};
use crate::metrics::BranchMetrics;

/// Interval between checks of a journal that failed or contains unpublishable writes, in milliseconds.
const REPAIR_INTERVAL: Millis = 10_000;
/// Capacity of the queue of push records. The single Git job waits for each one.
const NOTES: usize = 4;

/// Events that are handled together, and their waiting senders.
#[derive(Default)]
pub(super) struct Batch {
    pub(super) events: Vec<Event>,
    /// The folder that the target of each delivery has, in their order.
    pub(super) folders: Vec<Option<FolderPath>>,
    /// Signalled once the state machine has the events.
    pub(super) taken: Vec<oneshot::Sender<()>>,
    /// Inbox permits, released at the same time.
    pub(super) room: Vec<OwnedSemaphorePermit>,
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
        !self.folders.is_empty() || saves(&self.events).next().is_some()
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
struct Note {
    sent: Sent,
    noted: oneshot::Sender<()>,
}

/// A journal and its recovered state.
pub(super) type Read = (Box<dyn Journal>, Recovered);

/// Owns the journal between write jobs.
pub(super) struct JournalWriter {
    /// `None` while a job holds it, and where no journal is kept.
    journal: Option<Box<dyn Journal>>,
    job: Option<Job>,
    /// A job that timed out. Nothing waits for it, but it returns the journal if it ever ends.
    lost: Option<JoinHandle<Done>>,
    next: DeliveryNumber,
    notes: mpsc::Receiver<Note>,
    /// Notes that were received and not written.
    taken_notes: Vec<Note>,
    note_sender: mpsc::Sender<Note>,
    settled: Vec<Settled>,
    state: JournalState,
    /// Monotonic time of the next repair check.
    repair_at: Millis,
    sensitivity: Sensitivity,
    /// Timeout of one job, in milliseconds.
    timeout: Millis,
    branch: GitBranchKey,
    clock: Arc<dyn Clock>,
    metrics: BranchMetrics,
}

/// A running write job and its waiting senders.
struct Job {
    handle: JoinHandle<Done>,
    /// What is written; its events are in `work`.
    batch: Batch,
    notes: Vec<Note>,
    work: Arc<Work>,
    /// Monotonic deadline of the job.
    silent_at: Millis,
}

/// Input of a write job.
struct Work {
    events: Vec<Event>,
    folders: Vec<Option<FolderPath>>,
    sent: Vec<Sent>,
    settled: Vec<Settled>,
}

/// Result of a write job.
struct Done {
    journal: Box<dyn Journal>,
    result: Result<Appended, JournalError>,
}

impl JournalWriter {
    pub(super) fn new(
        journal: Option<Box<dyn Journal>>,
        sensitivity: Sensitivity,
        timeout: Millis,
        branch: GitBranchKey,
        clock: Arc<dyn Clock>,
        metrics: BranchMetrics,
    ) -> Self {
        let (note_sender, notes) = mpsc::channel(NOTES);
        let state = match journal {
            Some(_) => JournalState::Healthy,
            None => JournalState::Off,
        };
        Self {
            journal,
            job: None,
            lost: None,
            next: DeliveryNumber(1),
            notes,
            taken_notes: Vec::new(),
            note_sender,
            settled: Vec::new(),
            state,
            repair_at: 0,
            sensitivity,
            timeout,
            branch,
            clock,
            metrics,
        }
    }

    /// Starts recovery of the previous writer's journal.
    pub(super) fn read(&mut self) -> Option<JoinHandle<Read>> {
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

    pub(super) fn silent_at(&self) -> Millis {
        let now = self.clock.now().monotonic;
        now.saturating_add(self.timeout)
    }

    /// Converts the recovered state into an event for the state machine.
    pub(super) async fn take_read(
        &mut self,
        read: Result<Read, tokio::task::JoinError>,
    ) -> Option<Event> {
        let (journal, mut recovered) = joined(read).await;
        self.state = JournalState::Healthy;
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
        if let Some(trouble) = recovered.trouble {
            self.fail(&trouble);
        }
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

    /// Returns the ledger for the Git job's pushes; `None` without a journal.
    pub(super) fn ledger(&self) -> Option<Box<dyn Ledger>> {
        let notes = JournalLedger(self.note_sender.clone());
        (self.state != JournalState::Off).then(|| Box::new(notes) as Box<dyn Ledger>)
    }

    pub(super) fn state(&self) -> &JournalState {
        &self.state
    }

    /// Returns the number of the next change that is accepted.
    pub(super) fn number(&mut self) -> DeliveryNumber {
        let number = self.next;
        self.next = number.next();
        number
    }

    pub(super) fn settle(&mut self, settled: Vec<Settled>) {
        if self.state != JournalState::Off {
            self.settled.extend(settled);
        }
    }

    pub(super) fn is_busy(&self) -> bool {
        self.job.is_some()
    }

    /// Waits for and handles the next journal task: a finished job, a push to record, a due repair, or settled writes.
    /// Returns the batch if one was written. While the branch `cannot_publish`, nothing else may come along to detect
    /// that the file was removed.
    pub(super) async fn next(&mut self, clock: &dyn Clock, cannot_publish: bool) -> Batch {
        if self.is_busy() {
            return self.written(clock).await;
        }
        let has_settled = self.has_settled();
        let is_watched = self.journal.is_some() && (cannot_publish || self.is_failing());
        let repair_at = is_watched.then_some(self.repair_at);
        tokio::select! { biased;
            journal = found(&mut self.lost) => {
                self.lost = None;
                self.journal = Some(journal);
                self.repair_at = clock.now().monotonic;
            }
            Some(note) = self.notes.recv() => self.taken_notes.push(note),
            () = std::future::ready(()), if has_settled => {}
            () = super::sleep_until(repair_at, clock) => {}
        }
        self.write(Batch::default()).unwrap_or_default()
    }

    /// Returns whether settlements are queued; no sender waits for those.
    fn has_settled(&self) -> bool {
        !self.settled.is_empty() && self.journal.is_some()
    }

    fn is_failing(&self) -> bool {
        matches!(self.state, JournalState::Failing { .. })
    }

    /// Starts writing the batch and everything queued. Returns the batch at once if there is no journal, or if it has
    /// failed and no repair is due.
    pub(super) fn write(&mut self, batch: Batch) -> Option<Batch> {
        while let Ok(note) = self.notes.try_recv() {
            self.taken_notes.push(note);
        }
        let notes = std::mem::take(&mut self.taken_notes);
        let now = self.clock.now().monotonic;
        // A failing journal must still track the settlement of its writes.
        let has_news = !notes.is_empty() || !self.settled.is_empty();
        let waits = self.is_failing() && now < self.repair_at && !has_news;
        let journal = self.journal.take_if(|_| !waits);
        let Some(journal) = journal else {
            let unprotected = u64::try_from(batch.folders.len()).unwrap_or(u64::MAX);
            self.metrics.note_journalled(0, unprotected);
            notes.into_iter().for_each(Note::answer);
            return Some(batch);
        };
        let mut batch = batch;
        let work = Arc::new(Work {
            events: std::mem::take(&mut batch.events),
            folders: batch.folders.clone(),
            sent: notes.iter().map(|note| note.sent.clone()).collect(),
            settled: std::mem::take(&mut self.settled),
        });
        let shared = Arc::clone(&work);
        self.job = Some(Job {
            handle: tokio::task::spawn_blocking(move || shared.carry_out(journal)),
            batch,
            notes,
            work,
            silent_at: self.silent_at(),
        });
        None
    }

    /// Waits until the running job ends or times out, and returns its batch.
    async fn written(&mut self, clock: &dyn Clock) -> Batch {
        let Some(job) = &mut self.job else {
            return std::future::pending().await;
        };
        let silent_at = Some(job.silent_at);
        let done = tokio::select! { biased;
            ended = &mut job.handle => Some(joined(ended).await),
            () = super::sleep_until(silent_at, clock) => None,
        };
        let Some(job) = self.job.take() else {
            return Batch::default();
        };
        // The push proceeds even if it could not be recorded: a disk failure must not stop mirroring.
        job.notes.into_iter().for_each(Note::answer);
        let mut batch = job.batch;
        let deliveries = u64::try_from(batch.folders.len()).unwrap_or(u64::MAX);
        let result = match done {
            Some(done) => {
                self.journal = Some(done.journal);
                done.result
            }
            None => {
                self.lost = Some(job.handle);
                let seconds = self.timeout / 1000;
                Err(JournalError::Silent { seconds })
            }
        };
        let work = Arc::try_unwrap(job.work).unwrap_or_else(|shared| shared.again());
        batch.events = work.events;
        if self.lost.is_some() {
            self.settled.splice(0..0, work.settled);
        }
        match result {
            Ok(appended) => {
                self.metrics
                    .note_journalled(appended.kept, appended.unkeyed);
                self.repair_at = clock.now().monotonic.saturating_add(REPAIR_INTERVAL);
                if self.is_failing() {
                    tracing::info!(branch = %self.branch, "the journal is writable again");
                }
                self.state = JournalState::Healthy;
            }
            Err(error) => {
                self.metrics.note_journalled(0, deliveries);
                self.fail(&error);
            }
        }
        batch
    }

    /// Writes the remaining settlements and closes the journal.
    pub(super) async fn close(mut self, clock: &dyn Clock) {
        if self.is_busy() {
            self.written(clock).await;
        }
        if self.has_settled() && self.write(Batch::default()).is_none() {
            self.written(clock).await;
        }
    }

    fn fail(&mut self, error: &JournalError) {
        let now = self.clock.now();
        let since = match &self.state {
            JournalState::Failing { since, .. } => *since,
            JournalState::Off | JournalState::Healthy | JournalState::Unread { .. } => {
                tracing::error!(branch = %self.branch, %error, "cannot write the journal; changes are mirrored without it");
                now.wall
            }
        };
        self.state = JournalState::Failing {
            since,
            message: error.to_string(),
        };
        self.repair_at = now.monotonic.saturating_add(REPAIR_INTERVAL);
    }
}

impl Work {
    fn carry_out(&self, mut journal: Box<dyn Journal>) -> Done {
        // Settlements first, so that a push record never precedes the settlement of the previous push.
        let mut entries: Vec<_> = self.settled.iter().map(Entry::Settled).collect();
        entries.extend(self.accepted());
        entries.extend(saves(&self.events));
        entries.extend(self.sent.iter().map(Entry::Sent));
        let result = self.append(journal.as_mut(), &entries);
        if result.is_err() {
            journal.note_unwritten(&entries);
        }
        let result = result.and_then(|appended| journal.tidy().map(|()| appended));
        Done { journal, result }
    }

    fn append(
        &self,
        journal: &mut dyn Journal,
        entries: &[Entry<'_>],
    ) -> Result<Appended, JournalError> {
        journal.repair()?;
        if entries.is_empty() {
            return Ok(Appended::default());
        }
        let somebody_waits = !self.folders.is_empty()
            || !self.sent.is_empty()
            || saves(&self.events).next().is_some();
        let durability = if somebody_waits {
            Durability::Synced
        } else {
            Durability::Written
        };
        journal.append(entries, durability)
    }

    fn accepted(&self) -> impl Iterator<Item = Entry<'_>> {
        let deliveries = self.events.iter().filter_map(|event| match event {
            Event::Received {
                message: BranchMessage::Deliver(accepted),
                arrived,
            } => Some((accepted, arrived)),
            _ => None,
        });
        deliveries
            .zip(&self.folders)
            .map(|((accepted, arrived), folder)| Entry::Accepted {
                number: accepted.number,
                folder: folder.clone(),
                arrived: arrived.wall,
                delivery: &accepted.delivery,
            })
    }

    /// Copies the parts of the work that are needed while its job is still running.
    fn again(&self) -> Self {
        Self {
            events: self.events.clone(),
            folders: Vec::new(),
            sent: Vec::new(),
            settled: self.settled.clone(),
        }
    }
}

impl Note {
    fn answer(self) {
        // A job that was cut off does not wait any more.
        let _gone = self.noted.send(());
    }
}

/// The Git job's interface to the journal writer.
struct JournalLedger(mpsc::Sender<Note>);

impl Ledger for JournalLedger {
    fn note(&self, sent: &Sent) -> Result<(), LedgerClosed> {
        let (noted, answer) = oneshot::channel();
        let note = Note {
            sent: sent.clone(),
            noted,
        };
        self.0.blocking_send(note).map_err(|_| LedgerClosed)?;
        answer.blocking_recv().map_err(|_| LedgerClosed)
    }
}

/// Waits for a job that timed out earlier, and returns its journal.
async fn found(lost: &mut Option<JoinHandle<Done>>) -> Box<dyn Journal> {
    match lost {
        Some(lost) => joined(lost.await).await.journal,
        None => std::future::pending().await,
    }
}

/// Unwraps a job's result. A panic in the job also ends the branch writer, because the job owned the changes being
/// accepted. They were not acknowledged, and the next writer reads the journal.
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
