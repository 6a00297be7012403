//! The causes of a rejected delivery, with their status codes and metric outcomes.

use http::StatusCode;

use crate::signature::Sender;

/// Why a delivery was rejected. It contains nothing that the sender wrote, so it can be shown in a status.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Rejection {
    /// No GitReceiver serves the path, or the method is not POST.
    #[error("no GitReceiver serves the path")]
    UnknownPath,
    /// The path belongs to an earlier token.
    #[error("the path is from before a token rotation; point the webhook at status.webhookPath")]
    StalePath,
    /// The token cannot be read.
    #[error(
        "the token could not be read from its Secret; see the Ready condition and the operator's log"
    )]
    TokenUnavailable,
    /// The signature of this kind of sender is missing or wrong.
    #[error("the header {} is missing or wrong; check the webhook's secret and spec.type", .0.signature_header())]
    InvalidSignature(Sender),
    /// The body exceeds the limit.
    #[error("the body is larger than 25 MiB; the next refresh of the branch finds the push")]
    TooLarge,
    /// The body ended early or came too slowly.
    #[error(
        "the body was cut off or did not arrive in time; check the proxies in front of the receiver"
    )]
    Incomplete,
    /// The concurrency limit is reached.
    #[error("too many deliveries were in progress; the next refresh of the branch finds the push")]
    Overloaded,
    /// The delivery is verified, but cannot be parsed.
    #[error("the body is not the JSON of a push event; check spec.type")]
    Malformed,
    /// The delivery is verified, but names no repository.
    #[error(
        "the body contains no repository URL; check spec.type, and that the host sends all details"
    )]
    NoRepository,
    /// No replica can handle deliveries.
    #[error("no leader is available")]
    NoLeader,
}

impl Rejection {
    /// Returns the status code and the metric's outcome. The sender cannot tell the causes of a 404 apart.
    pub(crate) fn status_and_outcome(self) -> (StatusCode, &'static str) {
        match self {
            Self::UnknownPath | Self::TokenUnavailable | Self::InvalidSignature(_) => {
                (StatusCode::NOT_FOUND, "rejected")
            }
            Self::StalePath => (StatusCode::NOT_FOUND, "stale_path"),
            Self::TooLarge => (StatusCode::PAYLOAD_TOO_LARGE, "too_large"),
            Self::Incomplete => (StatusCode::REQUEST_TIMEOUT, "incomplete"),
            Self::Overloaded => (StatusCode::TOO_MANY_REQUESTS, "overloaded"),
            Self::Malformed | Self::NoRepository => (StatusCode::BAD_REQUEST, "malformed"),
            Self::NoLeader => (StatusCode::SERVICE_UNAVAILABLE, "no_leader"),
        }
    }

    /// Returns whether the sender has proved that it knows the token.
    pub(crate) fn is_verified(self) -> bool {
        matches!(self, Self::Malformed | Self::NoRepository)
    }
}
