//! Gives every request a deadline that covers its retries and the body of its response.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use futures::future::BoxFuture;
use http::{Request, Response};
use hyper::body::{Bytes, Frame};
use kube::client::Body;
use tokio::time::{Instant, Sleep, sleep_until, timeout_at};
use tower::{BoxError, Service};

use super::{ResponseBody, is_watch, parameter};

/// A little more than the 60 seconds after which an API server ends a request by default.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(65);
/// The longest time for which an API server keeps a watch without `timeoutSeconds` by default.
const DEFAULT_WATCH_SECONDS: u32 = 3600;

/// The service that applies the deadline.
pub(super) struct Deadline<S>(pub(super) S);

impl<S> Service<Request<Body>> for Deadline<S>
where
    S: Service<Request<Body>, Response = Response<ResponseBody>, Error = BoxError>,
    S::Future: Send + 'static,
{
    type Response = Response<TimedBody>;
    type Error = BoxError;
    type Future = BoxFuture<'static, Result<Self::Response, BoxError>>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), BoxError>> {
        self.0.poll_ready(context)
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        let deadline = Instant::now() + REQUEST_TIMEOUT;
        let idle_timeout = is_watch(&request).then(|| watch_duration(&request) + REQUEST_TIMEOUT);
        let response = self.0.call(request);
        Box::pin(async move {
            let response = timeout_at(deadline, response).await;
            let response = response.map_err(|_| timed_out(REQUEST_TIMEOUT))??;
            let deadline = idle_timeout.map_or(deadline, |timeout| Instant::now() + timeout);
            Ok(response.map(|body| TimedBody {
                body,
                deadline: Box::pin(sleep_until(deadline)),
                idle_timeout,
            }))
        })
    }
}

fn watch_duration(request: &Request<Body>) -> Duration {
    let seconds = parameter(request, "timeoutSeconds").and_then(|text| text.parse().ok());
    let seconds = seconds.filter(|seconds| *seconds > 0);
    Duration::from_secs(seconds.unwrap_or(DEFAULT_WATCH_SECONDS).into())
}

fn timed_out(after: Duration) -> BoxError {
    let message = format!("the request timed out after {} s", after.as_secs());
    io::Error::new(io::ErrorKind::TimedOut, message).into()
}

/// A response body that fails if it is still waiting for data at its deadline.
pub(crate) struct TimedBody {
    body: ResponseBody,
    deadline: Pin<Box<Sleep>>,
    /// Set for a watch. Each frame extends its deadline, because backpressure can pause its reader for any time.
    idle_timeout: Option<Duration>,
}

impl hyper::body::Body for TimedBody {
    type Data = Bytes;
    type Error = BoxError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BoxError>>> {
        if let Poll::Ready(frame) = Pin::new(&mut self.body).poll_frame(context) {
            if let Some(timeout) = self.idle_timeout {
                self.deadline.as_mut().reset(Instant::now() + timeout);
            }
            return Poll::Ready(frame.map(|frame| frame.map_err(Into::into)));
        }
        ready!(self.deadline.as_mut().poll(context));
        let after = self.idle_timeout.unwrap_or(REQUEST_TIMEOUT);
        Poll::Ready(Some(Err(timed_out(after))))
    }
}

#[cfg(test)]
mod tests {
    use futures::{StreamExt, stream};
    use http_body_util::{BodyExt, StreamBody};
    use tower::ServiceExt;

    use super::*;

    /// Returns how many of ten frames, one every 50 seconds, arrive before the body fails.
    async fn frames_before_the_error(uri: &str) -> usize {
        let server = tower::service_fn(|_| async {
            let frames = stream::iter(0..10).then(|_| async {
                tokio::time::sleep(Duration::from_secs(50)).await;
                Ok(Frame::data(Bytes::new()))
            });
            let body = StreamBody::new(frames.chain(stream::pending()));
            Ok(Response::new(body.boxed_unsync()))
        });
        let request = Request::get(uri).body(Body::empty()).unwrap();
        let mut body = Deadline(server).oneshot(request).await.unwrap().into_body();
        let mut count = 0;
        while body.frame().await.unwrap().is_ok() {
            count += 1;
        }
        count
    }

    #[tokio::test(start_paused = true)]
    async fn a_body_fails_at_the_deadline_and_a_watch_only_when_it_is_silent() {
        assert_eq!(frames_before_the_error("/api/v1/pods").await, 1);
        let watch = "/api/v1/pods?watch=true&timeoutSeconds=290";
        assert_eq!(frames_before_the_error(watch).await, 10);
    }
}
