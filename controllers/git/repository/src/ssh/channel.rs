//! An SSH exec channel as a blocking stream.
//!
//! The host may stop reading, or close the channel or connection, at any time. Output is therefore buffered while
//! we send, and stays readable after the close.

use std::collections::VecDeque;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::{Buf, Bytes};
use russh::ChannelMsg;
use russh::client::Msg;
use russh::{ChannelReadHalf, ChannelWriteHalf};

use super::connection::{Connection, from_russh};
use crate::error::RemoteError;
use crate::session::{Failure, ResponseLimit, Waiter};
use crate::text;

/// The number of bytes sent between deadline checks.
const PIECE: usize = 32 * 1024;
/// The most bytes that may come while we send.
const MAX_UNREAD_BYTES: usize = 4 << 20;
/// The maximum number of bytes kept from stderr.
const MAX_MESSAGE_BYTES: usize = 8 * 1024;
/// How long a service may take to leave after its last byte.
const EXIT_TIMEOUT: Duration = Duration::from_secs(5);
/// The timeout for closing the channel.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);
/// The flush packet, which ends the session.
const FLUSH: &[u8] = b"0000";

/// A running service.
pub(super) struct ServiceChannel {
    connection: Arc<Connection>,
    reader: ChannelReadHalf,
    writer: ChannelWriteHalf<Msg>,
    inbox: Inbox,
    waiter: Waiter,
    failure: Failure,
    left: u64,
    too_large: &'static str,
    /// Whether the service is waiting for our final flush packet.
    owes_flush: bool,
}

/// Received data that has not been read yet.
#[derive(Default)]
struct Inbox {
    arrived: VecDeque<Bytes>,
    bytes: usize,
    words: Vec<u8>,
    status: Option<u32>,
    /// The service has sent EOF.
    silent: bool,
    /// The channel is closed.
    closed: bool,
    /// The connection was lost.
    lost: bool,
}

impl ServiceChannel {
    /// Starts the command on a channel of the connection.
    pub(super) fn start(
        connection: Arc<Connection>,
        command: &str,
        protocol: Option<&str>,
        waiter: Waiter,
        limit: Duration,
    ) -> Result<Self, RemoteError> {
        let starting = async {
            let channel = connection.channel().await?;
            if let Some(protocol) = protocol {
                // Many hosts ignore this and use protocol 0.
                let set = channel.set_env(false, "GIT_PROTOCOL", protocol).await;
                set.map_err(|error| from_russh(&error))?;
            }
            let run = channel.exec(true, command).await;
            run.map_err(|error| from_russh(&error))?;
            Ok(channel.split())
        };
        let (reader, writer) = waiter.wait_within(limit, "the service to start", starting)?;
        Ok(Self {
            connection,
            reader,
            writer,
            inbox: Inbox::default(),
            waiter,
            failure: Failure::default(),
            left: 0,
            too_large: "",
            owes_flush: true,
        })
    }

    pub(super) fn failure(&self) -> &Failure {
        &self.failure
    }

    pub(super) fn is_cancelled(&self) -> bool {
        self.waiter.is_cancelled()
    }

    /// Sets the size limit for further input.
    pub(super) fn allow(&mut self, (bytes, too_large): ResponseLimit) {
        (self.left, self.too_large) = (bytes, too_large);
    }

    /// Marks the next request as the last one.
    pub(super) fn ends_with_this(&mut self) {
        self.owes_flush = false;
    }

    /// Returns whether the service has exited.
    pub(super) fn has_left(&self) -> bool {
        self.inbox.has_left()
    }

    /// Sends the data. If the service stops reading, its output so far is the response.
    pub(super) fn send(&mut self, mut request: Bytes) -> Result<(), RemoteError> {
        while !request.is_empty() && !self.inbox.has_left() {
            let piece = request.split_to(request.len().min(PIECE));
            let Self {
                reader,
                writer,
                inbox,
                waiter,
                ..
            } = self;
            waiter.wait("the request to be accepted", async {
                let sending = writer.data_bytes(piece);
                tokio::pin!(sending);
                loop {
                    tokio::select! {
                        biased;
                        // A connection that breaks here shows in what is read next.
                        _ = &mut sending => return Ok(()),
                        message = reader.wait() => inbox.take(message),
                    }
                    if inbox.has_left() {
                        return Ok(());
                    }
                    if inbox.bytes > MAX_UNREAD_BYTES {
                        let what = "data received while sending";
                        return Err(RemoteError::TooLarge { what });
                    }
                }
            })?;
        }
        Ok(())
    }

    /// Returns the next bytes without taking them; none at the end.
    pub(super) fn fill(&mut self) -> io::Result<&[u8]> {
        while self.inbox.arrived.is_empty() {
            if self.inbox.closed {
                return match self.inbox.last_words() {
                    Some(error) => Err(self.failure.keep(error)),
                    None => Ok(&[]),
                };
            }
            self.wait_for_more()
                .map_err(|error| self.failure.keep(error))?;
        }
        Ok(self.inbox.arrived.front().map_or(&[], |chunk| &chunk[..]))
    }

    /// Takes bytes that [`Self::fill`] returned.
    pub(super) fn consume(&mut self, count: usize) {
        self.inbox.consume(count);
    }

    /// Reads into the buffer.
    pub(super) fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let available = self.fill()?;
        let count = available.len().min(buffer.len());
        buffer[..count].copy_from_slice(&available[..count]);
        let Some(left) = self
            .left
            .checked_sub(u64::try_from(count).unwrap_or(u64::MAX))
        else {
            let what = self.too_large;
            return Err(self.failure.keep(RemoteError::TooLarge { what }));
        };
        self.left = left;
        self.consume(count);
        Ok(count)
    }

    /// Waits for the service to exit, and returns its error message if it has one.
    pub(super) fn reason_of_end(&mut self) -> Option<RemoteError> {
        if self.owes_flush {
            self.send(Bytes::from_static(FLUSH)).ok()?;
            self.owes_flush = false;
        }
        let Self {
            reader,
            inbox,
            waiter,
            ..
        } = self;
        let ending = async {
            while !inbox.has_ended() {
                inbox.drop_unread();
                inbox.take(reader.wait().await);
            }
            Ok(())
        };
        waiter
            .wait_within(EXIT_TIMEOUT, "the service to end", ending)
            .ok()?;
        self.inbox
            .last_words()
            .filter(|_| !self.inbox.words.is_empty())
    }

    fn wait_for_more(&mut self) -> Result<(), RemoteError> {
        let (reader, silent) = (&mut self.reader, self.inbox.silent);
        let next = async { Ok(reader.wait().await) };
        if !silent {
            let message = self.waiter.wait("the rest of the response", next)?;
            self.inbox.take(message);
            return Ok(());
        }
        match self
            .waiter
            .wait_within(EXIT_TIMEOUT, "the service to end", next)
        {
            Ok(message) => self.inbox.take(message),
            // The response is complete, so a slow exit is not an error.
            Err(RemoteError::TimedOut { .. }) => self.inbox.closed = true,
            Err(error) => return Err(error),
        }
        Ok(())
    }
}

impl Drop for ServiceChannel {
    fn drop(&mut self) {
        if self.inbox.closed {
            return;
        }
        let goodbye = async {
            if self.owes_flush && !self.inbox.silent {
                let flush = self.writer.data_bytes(Bytes::from_static(FLUSH)).await;
                flush.map_err(|error| from_russh(&error))?;
            }
            let close = self.writer.close().await;
            close.map_err(|error| from_russh(&error))
        };
        // If the flush fails, the connection is unusable anyway.
        if self
            .waiter
            .wait_within(CLOSE_TIMEOUT, "goodbye", goodbye)
            .is_err()
        {
            self.connection.cut();
        }
    }
}

impl Inbox {
    fn take(&mut self, message: Option<ChannelMsg>) {
        match message {
            Some(ChannelMsg::Data { data }) => {
                self.bytes += data.len();
                if !data.is_empty() {
                    self.arrived.push_back(data);
                }
            }
            Some(ChannelMsg::ExtendedData { data, .. }) => {
                let remaining = MAX_MESSAGE_BYTES.saturating_sub(self.words.len());
                self.words
                    .extend_from_slice(&data[..data.len().min(remaining)]);
            }
            Some(ChannelMsg::ExitStatus { exit_status }) => self.status = Some(exit_status),
            Some(ChannelMsg::ExitSignal { .. }) => self.status = Some(u32::MAX),
            Some(ChannelMsg::Failure) => {
                self.words
                    .extend_from_slice(b"the SSH exec request was rejected");
                self.status = Some(u32::MAX);
                (self.silent, self.closed) = (true, true);
            }
            Some(ChannelMsg::Eof) => self.silent = true,
            Some(ChannelMsg::Close) => (self.silent, self.closed) = (true, true),
            None => {
                self.lost = !self.closed;
                (self.silent, self.closed) = (true, true);
            }
            // Window adjustments and server requests need no handling.
            Some(_) => {}
        }
    }

    fn has_left(&self) -> bool {
        self.silent || self.status.is_some()
    }

    /// Returns whether no more events can arrive.
    fn has_ended(&self) -> bool {
        self.closed || (self.silent && self.status.is_some())
    }

    fn drop_unread(&mut self) {
        self.arrived.clear();
        self.bytes = 0;
    }

    /// Returns the reason why the service ended early, if it gave one.
    fn last_words(&self) -> Option<RemoteError> {
        let status = self.status.filter(|status| *status != 0);
        let words = text::spoken(&self.words);
        match status {
            None if self.lost => Some(RemoteError::Unreachable {
                detail: "the connection was lost".to_owned(),
            }),
            None => None,
            Some(status) => Some(RemoteError::HostSaid {
                text: match (status, words.is_empty()) {
                    (u32::MAX, false) => words,
                    (u32::MAX, true) => "the remote Git process was killed".to_owned(),
                    (_, true) => format!("the remote Git process exited with status {status}"),
                    (_, false) => format!("{words} (status {status})"),
                },
            }),
        }
    }

    fn consume(&mut self, count: usize) {
        if let Some(chunk) = self.arrived.front_mut() {
            chunk.advance(count);
            self.bytes -= count;
            if chunk.is_empty() {
                self.arrived.pop_front();
            }
        }
    }
}
