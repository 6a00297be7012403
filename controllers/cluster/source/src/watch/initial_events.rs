//! Bounds the wait for the end of a streaming list.
//!
//! Some aggregated API servers ignore `sendInitialEvents` and never send the closing bookmark.

use std::time::Duration;

use futures::{StreamExt, stream};
use tokio::time::{Instant, timeout_at};

use super::connection::EventStream;
use super::session::WatchEvent;
use crate::api_error::ApiError;

/// How long the next initial event, or the closing bookmark, may take.
const TIMEOUT: Duration = Duration::from_secs(15);

/// Yields an error if the initial events stall or the stream ends before the closing bookmark.
///
/// Only `ADDED` extends the deadline: a server that ignores the parameter still sends bookmarks and live updates.
pub(super) fn bounded(events: EventStream) -> EventStream {
    let start = (events, Some(Instant::now() + TIMEOUT));
    stream::unfold(start, |(mut events, deadline)| async move {
        let Some(deadline) = deadline else {
            return Some((events.next().await?, (events, None)));
        };
        let event = timeout_at(deadline, events.next()).await.ok().flatten();
        let event = event.unwrap_or_else(|| {
            Err(ApiError::unavailable(
                "the API server did not finish the streaming list",
            ))
        });
        let deadline = match &event {
            Ok(WatchEvent::Added(_)) => Some(Instant::now() + TIMEOUT),
            Ok(WatchEvent::Bookmark {
                ends_initial_events: true,
                ..
            })
            | Err(_) => None,
            Ok(_) => Some(deadline),
        };
        Some((event, (events, deadline)))
    })
    .boxed()
}
