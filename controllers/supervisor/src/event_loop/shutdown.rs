//! Stops the supervisor in two steps: a drain during which everything keeps running, then the end of all actors.

use std::collections::BTreeSet;
use std::time::Duration;

use status_store::{DrainState, JournalState};
use tokio::sync::oneshot;
use tokio::time::{Instant, timeout, timeout_at};
use writer::BranchMessage;

use super::Supervisor;
use crate::placement::Incarnation;
use crate::restarts::ActorKey;

/// How often a drain reads the views of the branch writers.
const DRAIN_POLL_INTERVAL: Duration = Duration::from_millis(20);
const FINAL_PUSH_TIMEOUT: Duration = Duration::from_millis(writer::state::FINAL_PUSH_TIMEOUT);
/// The drain leaves at most this fraction of the shutdown budget to the last changes and the final push.
const FINAL_PUSH_DIVISOR: u32 = 5;
/// How long the last changes that the watches have read may wait for their authors and the journal.
const LAST_CHANGES_TIMEOUT: Duration = Duration::from_secs(4);
/// How long branch writers keep accepting changes from sources that are stopping.
const SOURCE_STOP_TIMEOUT: Duration = Duration::from_millis(500);
/// Time that actors get to exit after their Git sessions were aborted.
const EXIT_TIMEOUT: Duration = Duration::from_secs(3);

/// State of the drain.
pub(super) struct Drain {
    started: Instant,
    is_journal_durable: bool,
    /// The writers that were asked to drain. Others may still start.
    notified: BTreeSet<Incarnation>,
    /// Dropped when the drain is over.
    done: Option<oneshot::Sender<()>>,
}

/// Returns whether the process must keep running for a branch writer.
fn blocks_exit(drain: Option<DrainState>, journal: &JournalState, is_durable: bool) -> bool {
    match (drain, journal) {
        // A writer accepts nothing before it has read its journal.
        (None, JournalState::Unread { .. })
        | (Some(DrainState::Published | DrainState::Failed), _) => false,
        (None | Some(DrainState::Publishing), _) => true,
        (Some(DrainState::Retrying), _) => !(is_durable && *journal == JournalState::Healthy),
    }
}

impl Supervisor {
    pub(super) fn begin_drain(&mut self, is_journal_durable: bool, done: oneshot::Sender<()>) {
        // A second drain continues the first, within the same budget.
        let earlier = self.drain.take().map(|it| (it.started, it.notified));
        let (started, notified) = earlier.unwrap_or_else(|| (Instant::now(), BTreeSet::new()));
        self.drain = Some(Drain {
            started,
            is_journal_durable,
            notified,
            done: Some(done),
        });
    }

    pub(super) fn next_drain_check(&self) -> Option<Instant> {
        let running = self.drain.as_ref().filter(|drain| drain.done.is_some());
        running.map(|_| Instant::now() + DRAIN_POLL_INTERVAL)
    }

    pub(super) async fn advance_drain(&mut self) {
        let Some(drain) = self.drain.as_mut().filter(|drain| drain.done.is_some()) else {
            return;
        };
        let mut is_blocked = false;
        for slot in self.branches.values() {
            if drain.notified.insert(slot.incarnation) {
                let _gone = slot.handle.notify(BranchMessage::Drain).await;
            }
            let view = slot.view.now();
            // The next process starts no writer for a released branch.
            let is_durable = drain.is_journal_durable && !slot.retiring;
            is_blocked |= blocks_exit(view.drain, &view.journal, is_durable);
        }
        let budget = self.settings.shutdown_budget;
        let reserved = (LAST_CHANGES_TIMEOUT + FINAL_PUSH_TIMEOUT).min(budget / FINAL_PUSH_DIVISOR);
        if !is_blocked || drain.started.elapsed() + reserved >= budget {
            drain.done = None;
        }
    }

    /// Ends the watches first, so that nothing new arrives, then the branch writers.
    pub(super) async fn end(&mut self) {
        let started = self.drain.take().map(|drain| drain.started);
        let _expired = timeout(LAST_CHANGES_TIMEOUT, self.finish_sources()).await;
        for slot in self.sources.values() {
            slot.cancel.cancel();
        }
        // A watch that is cancelled passes on the changes that still waited for their author.
        let _expired = timeout(SOURCE_STOP_TIMEOUT, self.sources_ended()).await;
        for slot in self.branches.values() {
            slot.cancel.cancel();
            let drain = slot.view.now().drain;
            // Such a writer makes no final push, and a retry that hangs must not delay the successor.
            if !slot.retiring && matches!(drain, Some(DrainState::Retrying | DrainState::Failed)) {
                slot.calls.cancel();
            }
        }
        let budget_end = started.unwrap_or_else(Instant::now) + self.settings.shutdown_budget;
        let deadline = budget_end.min(Instant::now() + FINAL_PUSH_TIMEOUT);
        let has_ended = timeout_at(deadline, self.all_ended()).await.is_ok();
        // A writer that has ended may have left a poll running.
        self.calls.cancel();
        if has_ended {
            return;
        }
        tracing::warn!("shutdown timed out; aborting open Git sessions");
        if timeout(EXIT_TIMEOUT, self.all_ended()).await.is_err() {
            tracing::warn!("exiting with actors still running");
        }
    }

    async fn finish_sources(&mut self) {
        for slot in self.sources.values() {
            slot.handle.finish().await;
        }
        self.sources_ended().await;
    }

    async fn sources_ended(&mut self) {
        while self
            .who
            .values()
            .any(|key| matches!(key, ActorKey::Source(_)))
        {
            let Some(ended) = self.actors.join_next_with_id().await else {
                return;
            };
            self.who
                .remove(&ended.map_or_else(|error| error.id(), |(id, ())| id));
        }
    }

    async fn all_ended(&mut self) {
        while self.actors.join_next().await.is_some() {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_outage_blocks_the_exit_unless_a_healthy_journal_outlives_the_process() {
        let failing = JournalState::Failing {
            since: 0,
            message: String::new(),
        };
        let unread = JournalState::Unread { since: 0 };
        for (drain, journal, is_durable, expected) in [
            (None, &JournalState::Healthy, true, true),
            (None, &unread, false, false),
            (
                Some(DrainState::Publishing),
                &JournalState::Healthy,
                true,
                true,
            ),
            (
                Some(DrainState::Retrying),
                &JournalState::Healthy,
                true,
                false,
            ),
            (
                Some(DrainState::Retrying),
                &JournalState::Healthy,
                false,
                true,
            ),
            (Some(DrainState::Retrying), &failing, true, true),
            (Some(DrainState::Failed), &failing, false, false),
            (Some(DrainState::Published), &failing, false, false),
        ] {
            assert_eq!(
                blocks_exit(drain, journal, is_durable),
                expected,
                "{drain:?}, {journal:?}, durable: {is_durable}"
            );
        }
    }
}
