//! The error of a call to a host.

use std::fmt;
use std::time::Duration;

pub(crate) type Result<T, E = HostError> = std::result::Result<T, E>;

/// A failed call.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HostError {
    pub kind: HostErrorKind,
    /// One line without a credential.
    pub message: String,
    /// How long the host asks us to wait.
    pub retry_after: Option<Duration>,
    /// Whether the host refused this very request, so that a retry cannot help but another request may succeed.
    pub is_refusal: bool,
}

/// The cause of a failed call.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HostErrorKind {
    /// The credential is invalid or lacks a permission.
    Unauthorized,
    RateLimited,
    Failed,
}

impl HostError {
    pub(crate) fn failed(message: impl Into<String>) -> Self {
        Self {
            kind: HostErrorKind::Failed,
            message: message.into(),
            retry_after: None,
            is_refusal: false,
        }
    }

    pub(crate) fn unexpected(detail: &str) -> Self {
        Self::failed(format!(
            "unexpected response from the host's API: {detail}; check spec.pullRequests.host and apiURL"
        ))
    }

    /// The message omits the remaining time, so that a condition does not change with each call.
    pub(crate) fn rate_limited(wait: Duration) -> Self {
        Self {
            kind: HostErrorKind::RateLimited,
            message: "the rate limit of the host's API is reached; requests resume when it ends"
                .to_owned(),
            retry_after: Some(wait),
            is_refusal: false,
        }
    }
}

impl fmt::Display for HostError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl std::error::Error for HostError {}
