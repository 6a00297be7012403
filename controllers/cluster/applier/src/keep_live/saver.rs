//! Takes the protections over from the store, saves them whenever they change, and publishes what fails.

use std::sync::Arc;
use std::time::Duration;

use layered_secrets::CHECK_INTERVAL;
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;

use super::protections::Snapshot;
use super::store::LoadError;
use super::{KeepLive, Store};
use crate::Host;

const SAVE_INTERVAL: Duration = Duration::from_secs(1);
/// How long it is reported that the stored protections could not be read.
const LOSS_REPORT_TIME: Duration = Duration::from_secs(600);

pub(super) struct Saver {
    handle: KeepLive,
    host: Arc<dyn Host>,
    store: Store,
    /// What was last given to the store, and when. A new one counts as empty, so that an idle operator writes none.
    last: (Snapshot, Instant),
    /// Whether the store has that.
    is_saved: bool,
    /// Why it does not, or not all of it.
    error: Option<String>,
    restored_at: Instant,
}

impl Saver {
    pub(super) async fn restore(handle: KeepLive, host: Arc<dyn Host>, store: Store) -> Self {
        let error = store.load(&handle).await.err();
        if let Some(error) = &error {
            tracing::warn!(
                "edits from before this start may be reverted until they are deployed: {error}"
            );
        }
        let is_damaged = matches!(error, Some(LoadError::Damaged(_)));
        let is_idle = {
            let mut state = handle.state();
            state.restore_error = error.map(|error| error.to_string());
            handle.publish(&state);
            state.protections.is_idle()
        };
        Self {
            handle,
            host,
            store,
            last: (Snapshot::default(), Instant::now()),
            // The last leader may have stored values that no replica needs any more.
            is_saved: is_idle && !is_damaged,
            error: None,
            restored_at: Instant::now(),
        }
    }

    /// Saves at most once a second, and a last time once it is stopped.
    pub(super) async fn run(mut self, stop: CancellationToken) {
        while !stop.is_cancelled() {
            self.save().await;
            let next = async {
                self.publish().await;
                sleep(SAVE_INTERVAL).await;
                if self.is_saved {
                    let _quiet = timeout(CHECK_INTERVAL, self.handle.0.advanced.notified()).await;
                }
            };
            stop.run_until_cancelled(next).await;
        }

        self.save().await;
        if let Some(error) = &self.error {
            tracing::warn!("the next leader may let the latest edits be reverted: {error}");
        }
    }

    async fn save(&mut self) {
        let (last, saved_at) = &self.last;
        let snapshot = self.handle.snapshot(last);
        let needs_check = !snapshot.is_empty() && saved_at.elapsed() >= CHECK_INTERVAL;
        if self.is_saved && snapshot.is_same_as(last) && !needs_check {
            return;
        }

        let result = self.store.save(&snapshot, self.handle.now()).await;
        (self.last, self.is_saved) = ((snapshot, Instant::now()), result.is_ok());
        self.error = match result {
            Err(error) => Some(error),
            Ok(0) => None,
            Ok(_) => Some("they do not all fit into the Secret that stores them".to_owned()),
        };
    }

    async fn publish(&self) {
        let targets = {
            let mut state = self.handle.state();
            let is_outdated = self.restored_at.elapsed() >= LOSS_REPORT_TIME;
            let has_ended = state.restore_error.take_if(|_| is_outdated).is_some();
            if !has_ended && state.store_error == self.error {
                return;
            }
            state.store_error.clone_from(&self.error);
            Vec::from_iter(state.targets.keys().cloned())
        };
        for target in targets {
            self.host.wake_target(&target).await;
        }
    }
}
