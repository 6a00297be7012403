//! The body of a request.

use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use http_body_util::BodyExt as _;
use hyper::body::{Body, Frame, SizeHint};

use crate::activity::Upload;

/// The body of a request. While its client sends it too slowly, the connection may be evicted.
#[derive(Debug)]
pub struct Incoming {
    pub(crate) body: hyper::body::Incoming,
    pub(crate) upload: Upload,
}

impl Incoming {
    /// Reads and drops the rest of a rejected request. A client that is still sending would otherwise see a connection
    /// reset instead of the response.
    pub async fn discard(&mut self, timeout: Duration) {
        let reading = async { while let Some(Ok(_)) = self.frame().await {} };
        let _expired = tokio::time::timeout(timeout, reading).await;
    }
}

impl Body for Incoming {
    type Data = Bytes;
    type Error = hyper::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<hyper::Result<Frame<Bytes>>>> {
        let polled = Pin::new(&mut self.body).poll_frame(context);
        match &polled {
            Poll::Pending => self.upload.wait(),
            Poll::Ready(Some(Ok(frame))) => {
                self.upload.received(frame.data_ref().map_or(0, Bytes::len));
            }
            Poll::Ready(_) => self.upload.received(0),
        }
        polled
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}
