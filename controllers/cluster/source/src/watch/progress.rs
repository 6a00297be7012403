//! Reports the state of a watch to the status store.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};

use model::{Millis, TargetKey};
use status_store::{StreamState, StreamView};
use tokio::sync::{Notify, watch};

use crate::api_error::{ApiError, ApiErrorKind};

/// Replay progress is published once per this many objects, to limit wakeups.
const REPORT_EVERY: usize = 200;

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
#[derive(Debug)]
pub(crate) struct Progress {
    view: watch::Sender<StreamView>,
    target: TargetKey,
    changed: Arc<ChangedTargets>,
}

impl Progress {
    /// Starts as pending.
    pub(crate) fn new(target: TargetKey, changed: Arc<ChangedTargets>) -> Self {
        let pending = StreamView {
            state: StreamState::Pending,
            left_out: BTreeMap::new(),
        };
        Self {
            view: watch::Sender::new(pending),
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
        self.update(|view| StreamView {
            state: view.state.clone(),
            left_out,
        });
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

    /// Returns the currently reported state.
    pub(super) fn state(&self) -> StreamState {
        self.view.borrow().state.clone()
    }

    /// Restores a previously reported state.
    pub(super) fn set(&self, state: StreamState) {
        self.update(|view| StreamView {
            state,
            left_out: view.left_out.clone(),
        });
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

    fn update(&self, change: impl FnOnce(&StreamView) -> StreamView) {
        let changed = self.view.send_if_modified(|view| {
            let next = change(view);
            let changed = *view != next;
            *view = next;
            changed
        });
        if changed {
            self.changed.add(&self.target);
        }
    }
}
