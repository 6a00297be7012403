//! Handlers of the metrics server.

use std::sync::Arc;

use bytes::Bytes;
use http::{Response, StatusCode, header};
use http_body_util::Full;
use prometheus::{Registry, TextEncoder};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::build_info;

/// The memory for responses that their clients have not read yet. A larger response takes all of it.
const MAX_UNREAD_BYTES: u32 = 64 << 20;

/// Answers the requests to the metrics server.
pub struct Scraper {
    registry: Registry,
    unread: Arc<Semaphore>,
}

/// Encoded metrics, which count against [`MAX_UNREAD_BYTES`] until they are sent.
struct Unread {
    text: Box<str>,
    _permit: OwnedSemaphorePermit,
}

impl AsRef<[u8]> for Unread {
    fn as_ref(&self) -> &[u8] {
        self.text.as_bytes()
    }
}

impl Scraper {
    /// Creates the handler for a registry.
    pub fn new(registry: Registry) -> Self {
        Self {
            registry,
            unread: Arc::new(Semaphore::new(MAX_UNREAD_BYTES as usize)),
        }
    }

    /// Answers a request, or returns `None` for a path that it does not know.
    pub fn answer(&self, path: &str) -> Option<Response<Full<Bytes>>> {
        match path {
            "/metrics" => Some(self.metrics()),
            "/build-info" => Some(respond(
                StatusCode::OK,
                "application/json",
                build_info::as_json(),
            )),
            _ => None,
        }
    }

    fn metrics(&self) -> Response<Full<Bytes>> {
        let text = match TextEncoder::new().encode_to_string(&self.registry.gather()) {
            Ok(text) => text.into_boxed_str(),
            Err(error) => {
                tracing::error!(%error, "cannot encode metrics");
                return respond(
                    StatusCode::INTERNAL_SERVER_ERROR,
                    "text/plain",
                    "cannot encode metrics\n",
                );
            }
        };
        let size = u32::try_from(text.len()).unwrap_or(u32::MAX);
        let permit = Arc::clone(&self.unread).try_acquire_many_owned(size.min(MAX_UNREAD_BYTES));
        let Ok(_permit) = permit else {
            let text = "too many scrapes in progress, try again\n";
            return respond(StatusCode::SERVICE_UNAVAILABLE, "text/plain", text);
        };
        let body = Bytes::from_owner(Unread { text, _permit });
        respond(
            StatusCode::OK,
            "text/plain; version=0.0.4; charset=utf-8",
            body,
        )
    }
}

fn respond(
    status: StatusCode,
    kind: &'static str,
    body: impl Into<Bytes>,
) -> Response<Full<Bytes>> {
    let mut response = Response::new(Full::new(body.into()));
    *response.status_mut() = status;
    response
        .headers_mut()
        .insert(header::CONTENT_TYPE, header::HeaderValue::from_static(kind));
    response
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unread_responses_take_bounded_memory() {
        let registry = Registry::new();
        let gauge = prometheus::IntGauge::new("large", "x".repeat(MAX_UNREAD_BYTES as usize / 2));
        registry.register(Box::new(gauge.unwrap())).unwrap();
        let scraper = Scraper::new(registry);
        let scrape = || scraper.answer("/metrics").unwrap();
        let unread = scrape();
        assert_eq!([unread.status(), scrape().status()], [200, 503]);
        drop(unread);
        assert_eq!(scrape().status(), 200);
    }
}
