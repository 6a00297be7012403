//! Reports the state of a watch to the status store.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use model::{Millis, TargetKey};
use status_store::{StreamState, StreamView};
use tokio::sync::{Notify, watch};

use crate::actor::Clock;
use crate::api_error::{ApiError, ApiErrorKind};

/// Replay progress is published once per this many objects, to limit wakeups.
const REPORT_EVERY: usize = 200;
/// How long a watch waits for another actor before it counts as stalled.
const STALL_TIMEOUT: Duration = Duration::from_secs(30);

/// The targets with a watch whose status changed since the source actor last looked.
#[derive(Debug, Default)]
pub(crate) struct ChangedTargets {
    targets: Mutex<BTreeSet<TargetKey>>,
    wake: Notify,
}

impl ChangedTargets {
    /// Waits for a change and returns the targets. Loses nothing when it is cancelled.
    pub(crate) async fn next(&self) -> BTreeSet<TargetKey> {
        self.wake.notified().await;
        std::mem::take(&mut self.targets.lock().unwrap_or_else(PoisonError::into_inner))
    }

    fn add(&self, target: &TargetKey) {
        let mut targets = self.targets.lock().unwrap_or_else(PoisonError::into_inner);
        targets.insert(target.clone());
        self.wake.notify_one();
    }
}

/// The writing end of a watch's status. Only the last value is kept; each update wakes the source actor.
#[derive(Debug, Clone)]
pub(crate) struct Progress {
    view: watch::Sender<StreamView>,
    /// Shared with the deliveries that are in flight.
    facts: Arc<Mutex<Facts>>,
    target: TargetKey,
    changed: Arc<ChangedTargets>,
}

/// What the published status follows from.
#[derive(Debug)]
struct Facts {
    view: StreamView,
    /// The overdue waits, oldest first: what each is for, and when it became overdue.
    stalls: Vec<(&'static str, Millis)>,
}

impl Facts {
    /// Every other state already says that changes do not arrive.
    fn published(&self) -> StreamView {
        let mut view = self.view.clone();
        if let (StreamState::Streaming, Some((what, since))) = (&view.state, self.stalls.first()) {
            view.state = StreamState::Blocked {
                reason: "WatchError".to_owned(),
                message: format!(
                    "the watch is stalled: it has waited over {} seconds for {what}",
                    STALL_TIMEOUT.as_secs()
                ),
                since: *since,
            };
        }
        view
    }
}

/// Ends the report of an overdue wait when it is dropped.
struct Stall(Progress, (&'static str, Millis));

impl Drop for Stall {
    fn drop(&mut self) {
        self.0.update(|facts| {
            if let Some(position) = facts.stalls.iter().position(|stall| *stall == self.1) {
                facts.stalls.remove(position);
            }
        });
    }
}

impl Progress {
    /// Starts as pending.
    pub(crate) fn new(target: TargetKey, changed: Arc<ChangedTargets>) -> Self {
        let pending = StreamView {
            state: StreamState::Pending,
            left_out: BTreeMap::new(),
        };
        Self {
            view: watch::Sender::new(pending.clone()),
            facts: Arc::new(Mutex::new(Facts {
                view: pending,
                stalls: Vec::new(),
            })),
            target,
            changed,
        }
    }

    /// Subscribes to the status.
    pub(crate) fn reader(&self) -> watch::Receiver<StreamView> {
        self.view.subscribe()
    }

    /// Reports the number of initial events received.
    pub(super) fn replaying(&self, received: usize) {
        // A retry that has received nothing yet is no progress.
        let is_retry = received == 0 && matches!(self.state(), StreamState::Blocked { .. });
        if received.is_multiple_of(REPORT_EVERY) && !is_retry {
            self.set(StreamState::Replaying { received });
        }
    }

    /// Reports that the snapshot is delivered, and what it left out.
    pub(super) fn snapshot(&self, left_out: BTreeMap<String, u64>) {
        self.update(|facts| facts.view.left_out = left_out);
    }

    /// Reports that live events follow.
    pub(super) fn streaming(&self) {
        self.set(StreamState::Streaming);
    }

    /// Reports that the stream cannot run.
    pub(super) fn blocked_by(&self, api_error: &ApiError, now: Millis) {
        let reason = match api_error.kind {
            ApiErrorKind::Unauthenticated | ApiErrorKind::Forbidden => "WatchNotPermitted",
            ApiErrorKind::Expired
            | ApiErrorKind::StreamingUnsupported
            | ApiErrorKind::NotServed
            | ApiErrorKind::TryLater
            | ApiErrorKind::Unavailable => "WatchError",
        };
        self.blocked(reason, &api_error.message, now);
    }

    /// Reports that the branch has paused intake.
    pub(super) fn paused(&self, now: Millis) {
        let message = "the branch accepts no changes until it can publish again";
        self.blocked("BranchIntakePaused", message, now);
    }

    /// Awaits another actor, and reports the watch as stalled while that is overdue. Giving up would lose a change.
    pub(super) async fn reporting_stall<T>(
        self,
        clock: Clock,
        what: &'static str,
        mut wait: impl Future<Output = T> + Unpin,
    ) -> T {
        if let Ok(result) = tokio::time::timeout(STALL_TIMEOUT, &mut wait).await {
            return result;
        }
        let stall = (what, clock().wall);
        self.update(|facts| facts.stalls.push(stall));
        let _reported = Stall(self, stall);
        wait.await
    }

    /// Returns the state, apart from stalls.
    pub(super) fn state(&self) -> StreamState {
        let facts = self.facts.lock().unwrap_or_else(PoisonError::into_inner);
        facts.view.state.clone()
    }

    /// Restores a previously reported state.
    pub(super) fn set(&self, state: StreamState) {
        self.update(|facts| facts.view.state = state);
    }

    fn blocked(&self, reason: &str, message: &str, now: Millis) {
        let since = match self.state() {
            StreamState::Blocked {
                reason: before,
                since,
                ..
            } if before == reason => since,
            _ => now,
        };
        self.set(StreamState::Blocked {
            reason: reason.to_owned(),
            message: message.to_owned(),
            since,
        });
    }

    fn update(&self, change: impl FnOnce(&mut Facts)) {
        let mut facts = self.facts.lock().unwrap_or_else(PoisonError::into_inner);
        change(&mut facts);
        let changed = self.view.send_if_modified(|view| {
            let next = facts.published();
            let changed = *view != next;
            *view = next;
            changed
        });
        if changed {
            self.changed.add(&self.target);
        }
    }
}
