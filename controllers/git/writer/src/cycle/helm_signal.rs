//! Tells a branch writer that Helm can go on with an edit that it has made wait.

use std::sync::Arc;
use std::task::Wake;

use tokio::sync::Notify;

/// Keeps one signal until it is awaited.
#[derive(Default)]
pub(crate) struct HelmSignal(Notify);

impl HelmSignal {
    pub(crate) async fn received(&self) {
        self.0.notified().await;
    }
}

impl Wake for HelmSignal {
    fn wake(self: Arc<Self>) {
        self.0.notify_one();
    }
}
