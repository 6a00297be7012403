//! Bodies of requests and responses.

use std::convert::Infallible;

use bytes::Bytes;
use futures::StreamExt as _;
use http::header::{CACHE_CONTROL, CONTENT_TYPE};
use http::{Extensions, HeaderMap, HeaderValue, Response, StatusCode, Version};
use http_body_util::combinators::UnsyncBoxBody;
use http_body_util::{BodyExt as _, Full, LengthLimitError, Limited, StreamBody};
use hyper::body::Frame;
use serving::{Incoming, Permit};
use tower_http::CompressionLevel;
use tower_http::compression::{Compression, Predicate};

use crate::create::MAX_BODY;
use crate::status::Status;
use crate::watch::Watch;

/// Larger answers are compressed, as in the Kubernetes API server.
const COMPRESS_ABOVE: usize = 128 << 10;

/// The body of a response.
pub(super) type Body = UnsyncBoxBody<Bytes, Infallible>;

/// Marks a response that is worth compressing. A watch never is: its events must not wait in a buffer.
#[derive(Clone)]
struct Large;

/// Reads the body of a request, up to the limit.
async fn read(body: Incoming) -> Result<Bytes, Status> {
    match Limited::new(body, MAX_BODY).collect().await {
        Ok(collected) => Ok(collected.to_bytes()),
        Err(error) if error.is::<LengthLimitError>() => Err(Status::body_too_large(MAX_BODY)),
        Err(error) => Err(Status::bad_request(format!(
            "cannot read the request body: {error}"
        ))),
    }
}

/// Sends a response that is complete.
pub(super) fn whole(mut response: Response<Bytes>) -> Response<Body> {
    if response.body().len() > COMPRESS_ABOVE {
        response.extensions_mut().insert(Large);
    }
    response.map(|bytes| Full::new(bytes).boxed_unsync())
}

/// Drops the body of an answer to HEAD. Hyper does that for HTTP/1 only.
pub(super) fn headers_only(mut response: Response<Body>) -> Response<Body> {
    response.extensions_mut().remove::<Large>();
    response.map(|_| Full::new(Bytes::new()).boxed_unsync())
}

/// Streams the events of a watch, which keeps its permit until the body is dropped.
pub(super) fn stream(
    watch: Watch,
    permit: Permit,
    until: impl Future<Output = ()> + Send + 'static,
) -> Response<Body> {
    let frames = watch.into_lines().take_until(until).map(move |line| {
        let _held = &permit;
        Ok(Frame::data(line))
    });
    let mut response = Response::new(StreamBody::new(frames).boxed_unsync());
    let headers = response.headers_mut();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
    headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-cache, private"));
    response
}

/// The body of a request, which is read when it is first needed. Only a POST has one.
pub(super) struct RequestBody {
    unread: Option<Incoming>,
    bytes: Bytes,
}

impl RequestBody {
    pub(super) fn new(method: &http::Method, body: Incoming) -> Self {
        Self {
            unread: (method == http::Method::POST).then_some(body),
            bytes: Bytes::new(),
        }
    }

    pub(super) async fn bytes(&mut self) -> Result<Bytes, Status> {
        if let Some(body) = self.unread.take() {
            self.bytes = read(body).await?;
        }
        Ok(self.bytes.clone())
    }
}

/// Compresses the large responses of a service for clients that accept it.
pub(super) fn compressed<S>(service: S) -> Compression<S, impl Predicate + Send + 'static> {
    let is_large = |_: StatusCode, _: Version, _: &HeaderMap, extensions: &Extensions| {
        extensions.get::<Large>().is_some()
    };
    Compression::new(service)
        .quality(CompressionLevel::Fastest)
        .compress_when(is_large)
}
