//! An HTTP response body as a blocking, bounded reader.

use std::io::{self, BufRead, Read};

use bytes::{Buf, Bytes};

use super::client::from_reqwest;
use crate::error::RemoteError;
use crate::session::{Failure, ResponseLimit, ResponseStream, Waiter};

/// Streams a response. At most one chunk is in memory.
pub(crate) struct ResponseReader {
    response: reqwest::Response,
    waiter: Waiter,
    chunk: Bytes,
    remaining: u64,
    too_large: &'static str,
    failure: Failure,
}

impl ResponseReader {
    pub(super) fn new(
        response: reqwest::Response,
        waiter: Waiter,
        (limit, too_large): ResponseLimit,
        failure: Failure,
    ) -> Self {
        Self {
            response,
            waiter,
            chunk: Bytes::new(),
            remaining: limit,
            too_large,
            failure,
        }
    }

    /// Reads the next chunk; an empty one means the end.
    fn advance(&mut self) -> io::Result<()> {
        const PHASE: &str = "the rest of the response";
        let response = &mut self.response;
        let chunk = async { response.chunk().await.map_err(|e| from_reqwest(&e, PHASE)) };
        let arrived = self
            .waiter
            .wait(PHASE, chunk)
            .map_err(|error| self.failure.keep(error))?;
        self.chunk = arrived.unwrap_or_default();
        let size = u64::try_from(self.chunk.len()).unwrap_or(u64::MAX);
        self.remaining = self.remaining.checked_sub(size).ok_or_else(|| {
            let what = self.too_large;
            self.failure.keep(RemoteError::TooLarge { what })
        })?;
        Ok(())
    }
}

impl ResponseStream for ResponseReader {
    /// Drains the rest of the body so that the connection can be reused. If the server keeps sending, the
    /// connection is dropped.
    fn finish(mut self) {
        const MAX_DRAIN_BYTES: u64 = 64 * 1024;
        let rest = io::copy(&mut self.by_ref().take(MAX_DRAIN_BYTES), &mut io::sink());
        if rest.is_err() {
            // The parsed part is complete, so an error here does not matter.
            drop(self.failure.take());
        }
    }
}

impl Read for ResponseReader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let available = self.fill_buf()?;
        let count = available.len().min(buffer.len());
        buffer[..count].copy_from_slice(&available[..count]);
        self.consume(count);
        Ok(count)
    }
}

impl BufRead for ResponseReader {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        if self.chunk.is_empty() {
            self.advance()?;
        }
        Ok(&self.chunk)
    }

    fn consume(&mut self, count: usize) {
        self.chunk.advance(count);
    }
}
