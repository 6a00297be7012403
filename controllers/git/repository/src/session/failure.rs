//! Records the root cause of a broken session.

use std::cell::Cell;
use std::io;
use std::rc::Rc;

use crate::error::RemoteError;
use crate::text;
use crate::wire::packet::PacketError;
use crate::wire::refs::RefsError;

/// The first error of a session. Parsers see only an I/O error; the caller gets the real cause from here.
#[derive(Clone, Default)]
pub(crate) struct Failure(Rc<Cell<Option<RemoteError>>>);

impl Failure {
    /// Records the error unless one is already recorded, and returns an I/O error for the reader.
    pub(crate) fn keep(&self, error: RemoteError) -> io::Error {
        let first = self.0.take().unwrap_or(error);
        let told = io::Error::other(first.to_string());
        self.0.set(Some(first));
        told
    }

    /// Returns the recorded error, or the parser's error if there is none.
    pub(crate) fn first_or(&self, parsed: RemoteError) -> RemoteError {
        self.0.take().unwrap_or(parsed)
    }

    /// Takes the reason out.
    pub(crate) fn take(&self) -> Option<RemoteError> {
        self.0.take()
    }
}

/// Converts a pkt-line error.
pub(crate) fn packet_error(error: &PacketError) -> RemoteError {
    match error {
        PacketError::ServerError(words) => RemoteError::HostSaid {
            text: text::shown(words),
        },
        PacketError::Read(_) | PacketError::Truncated | PacketError::BadLength => {
            RemoteError::protocol(error.to_string())
        }
    }
}

/// Converts an advertisement parse error.
pub(crate) fn refs_error(error: &RefsError) -> RemoteError {
    match error {
        RefsError::Packet(error) => packet_error(error),
        RefsError::UnknownHash => RemoteError::Unsupported {
            what: "the repository's hash is neither sha1 nor sha256",
        },
        RefsError::TooMany => RemoteError::TooLarge {
            what: "the list of refs",
        },
        RefsError::Malformed(detail) => RemoteError::protocol(*detail),
    }
}
