//! Decodes the body of a watch response: one JSON event on each line.
//!
//! The client library's decoder keeps a buffer as large as the largest event so far. This one keeps nothing between
//! events, which matters with thousands of watches that are mostly idle.

use std::error::Error;
use std::io;

use futures::{AsyncBufRead, AsyncBufReadExt, StreamExt, future};
use kube::core::{Status, WatchEvent as RawEvent};
use serde_json::{Map, Value};

use super::connection::EventStream;
use super::session::WatchEvent;
use crate::api_error::ApiError;

/// The annotation with which a server marks the bookmark behind the last initial event.
const INITIAL_EVENTS_END: &str = "k8s.io/initial-events-end";

/// Returns the events of a body. One that is cut off ends after its last complete event, from which the watch resumes.
pub(super) fn events(body: impl AsyncBufRead + Send + 'static) -> EventStream {
    let lines = body.lines();
    let lines = lines.take_while(|line| future::ready(!line.as_ref().is_err_and(is_cut_off)));
    let events = lines.filter_map(|line| {
        future::ready(match line {
            Ok(line) => event(&line).transpose(),
            Err(error) => Some(Err(kube::Error::ReadEvents(error).into())),
        })
    });
    events.boxed()
}

fn is_cut_off(error: &io::Error) -> bool {
    let causes = std::iter::successors(Some(error as &dyn Error), |&cause| cause.source());
    let mut kinds = causes.filter_map(|cause| Some(cause.downcast_ref::<io::Error>()?.kind()));
    kinds.any(|kind| kind == io::ErrorKind::UnexpectedEof)
}

/// Decodes one line; an empty or incomplete one has no event.
fn event(line: &str) -> Result<Option<WatchEvent>, ApiError> {
    let event = match serde_json::from_str::<RawEvent<Map<String, Value>>>(line) {
        Ok(RawEvent::Added(object)) => WatchEvent::Added(object),
        Ok(RawEvent::Modified(object)) => WatchEvent::Modified(object),
        Ok(RawEvent::Deleted(object)) => WatchEvent::Deleted(object),
        Ok(RawEvent::Bookmark(bookmark)) => {
            let annotation = bookmark.metadata.annotations.get(INITIAL_EVENTS_END);
            WatchEvent::Bookmark {
                ends_initial_events: annotation.is_some_and(|value| value == "true"),
                resource_version: bookmark.metadata.resource_version,
            }
        }
        Ok(RawEvent::Error(status)) => return Err(ApiError::from_status(&status)),
        Err(error) if error.is_eof() => return Ok(None),
        Err(error) => {
            return Err(match serde_json::from_str::<Status>(line) {
                Ok(status) => ApiError::from_status(&status),
                Err(_) => kube::Error::SerdeError(error).into(),
            });
        }
    };
    Ok(Some(event))
}

#[cfg(test)]
mod tests {
    use futures::{TryStreamExt, stream};

    use super::*;

    const ADDED: &str = "{\"type\":\"ADDED\",\"object\":{\"name\":\"é\"}}\n";

    /// Decodes a body that arrives byte by byte and then ends or fails.
    async fn decoded(body: &str, failure: Option<io::ErrorKind>) -> Vec<String> {
        let bytes = Vec::from_iter(body.bytes().map(|byte| Ok([byte])));
        let failure = failure.map(|kind| {
            let cause = kube::Error::Service(Box::new(io::Error::from(kind)));
            Err(io::Error::other(cause))
        });
        let body = stream::iter(bytes.into_iter().chain(failure)).into_async_read();
        let mut events = events(body);
        let mut all = Vec::new();
        while let Some(event) = events.next().await {
            match event {
                Ok(WatchEvent::Added(object)) => all.push(object["name"].to_string()),
                Ok(_) => all.push("other".to_owned()),
                Err(error) => return [all, vec![error.message]].concat(),
            }
        }
        all
    }

    #[tokio::test]
    async fn a_body_that_is_cut_off_ends_after_its_last_complete_event() {
        let body = format!("{ADDED}\n{ADDED}{}", &ADDED[..20]);
        for failure in [None, Some(io::ErrorKind::UnexpectedEof)] {
            assert_eq!(decoded(&body, failure).await, ["\"é\"", "\"é\""]);
        }
    }

    #[tokio::test]
    async fn failures_are_reported_without_the_content() {
        let reset = decoded(ADDED, Some(io::ErrorKind::ConnectionReset)).await;
        assert_eq!(reset[1], "the watch was interrupted: connection reset");
        let status = r#"{"kind":"Status","status":"Failure","code":410,"message":"too old"}"#;
        for line in [status, &format!(r#"{{"type":"ERROR","object":{status}}}"#)] {
            let expected = ["the API server answered 410: too old"];
            assert_eq!(decoded(line, None).await, expected);
        }
        let unreadable = decoded("\"hunter2\"\n", None).await;
        assert!(unreadable[0].starts_with("cannot decode") && !unreadable[0].contains("hunter2"));
    }
}
