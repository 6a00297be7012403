//! Decides when a watch tells its sink how far it has delivered.

use std::time::Duration;

use tokio::time::Instant;

/// The least time between two reports, so that a busy controller causes little work in the branch writer.
const INTERVAL: Duration = Duration::from_secs(2);

#[derive(Debug, Default)]
pub(super) struct DeliveredReports {
    has_news: bool,
    sent_at: Option<Instant>,
}

impl DeliveredReports {
    /// Notes an object's event or a snapshot. A bookmark is no news, so that a quiet collection costs nothing.
    pub(super) fn note_news(&mut self) {
        self.has_news = true;
    }

    pub(super) fn note_sent(&mut self) {
        (self.has_news, self.sent_at) = (false, Some(Instant::now()));
    }

    pub(super) fn due_at(&self) -> Option<Instant> {
        let at = || self.sent_at.map_or_else(Instant::now, |at| at + INTERVAL);
        self.has_news.then(at)
    }
}
