//! A transport-independent session with `upload-pack` or `receive-pack`.
//!
//! A [`Transport`] opens a [`Session`], in which the service sends its advertisement and then answers requests.
//! `ls_remote`, `fetch` and `push` use only these traits. `waiter` enforces the timeouts, and `failure` records the
//! cause of an error.

mod failure;
mod waiter;

use std::io::Read;
use std::time::{Duration, Instant};

use gix_transport::client::blocking_io::Transport as GixTransport;

pub(crate) use failure::{Failure, packet_error, refs_error};
pub(crate) use waiter::Waiter;

use crate::endpoint::Limits;
use crate::error::RemoteError;
use crate::redactor::Redactor;

/// The two Git services.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Service {
    UploadPack,
    ReceivePack,
}

/// The protocol version to request. The server may answer with an older one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Protocol {
    Oldest,
    Two,
}

/// How far a failed call got.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Sent {
    /// No byte reached the server.
    Nothing,
    /// The server rejected the request without acting on it.
    Rejected,
    /// The server may have acted on the request.
    Unknown,
}

/// A call that failed, and what that means for its effect.
#[derive(Debug)]
pub(crate) struct CallError {
    pub(crate) error: RemoteError,
    pub(crate) sent: Sent,
}

/// The size limit of a response, and its name for the error message.
pub(crate) type ResponseLimit = (u64, &'static str);

/// A transport to one remote.
pub(crate) trait Transport {
    /// The session type of this transport.
    type Session: Session;

    /// Returns the limits of each session.
    fn limits(&self) -> Limits;

    /// Sets a deadline for later sessions.
    fn end_by(&mut self, moment: Option<Instant>);

    /// Returns the redactor for server messages.
    fn redactor(&self) -> Redactor;

    /// Starts a session that must end within `timeout`. No request is sent yet.
    fn begin(
        &mut self,
        service: Service,
        protocol: Protocol,
        timeout: Duration,
    ) -> Result<Self::Session, RemoteError>;
}

/// A session with its own deadline.
pub(crate) trait Session: Sized {
    /// A response from the service.
    type ResponseStream: ResponseStream;

    /// Reads the advertisement. It must be called once, before any request.
    fn advertise(&mut self) -> Result<Self::ResponseStream, RemoteError>;

    /// Sends one request and returns the streaming response.
    fn call(
        &mut self,
        request: Vec<u8>,
        limit: ResponseLimit,
    ) -> Result<Self::ResponseStream, CallError>;

    /// Returns the record of this session's first error.
    fn failure(&self) -> &Failure;

    /// Returns whether the session was cancelled.
    fn is_cancelled(&self) -> bool;

    /// Converts the unused session into a transport for gix's fetch.
    fn into_gix(self) -> Result<Box<dyn GixTransport>, RemoteError>;
}

/// A streaming response.
pub(crate) trait ResponseStream: Read {
    /// Ends the reading after the part that was parsed.
    fn finish(self);
}

impl Service {
    pub(crate) fn as_str(self) -> &'static str {
        match self {
            Self::UploadPack => "git-upload-pack",
            Self::ReceivePack => "git-receive-pack",
        }
    }
}
