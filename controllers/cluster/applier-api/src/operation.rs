//! Values that the operations of both appliers share.

use std::sync::atomic::{AtomicI64, Ordering};

use crds::applier_claim::{Operation, OperationPhase, OperationReason};
use jiff::Timestamp;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use model::CommitId;
use status_store::ApplyReason;

/// Messages of appliers can list every object of a folder.
const MAX_MESSAGE_BYTES: usize = 1024;

/// How an operation ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome {
    /// The revision, as the applier spells it.
    Applied(String),
    /// Somebody else's sync succeeded without applying the whole folder.
    Partial,
    /// Flux applied nothing, because a Kustomization that this one depends on is not ready.
    Waiting(String),
    Failed(String),
}

/// Returns an operation that begins now. Somebody else's has no reason.
pub fn new_operation(phase: OperationPhase, reason: Option<ApplyReason>) -> Operation {
    Operation {
        phase,
        reason: reason.and_then(|reason| OperationReason::from_word(reason.as_str())),
        commit: None,
        token: None,
        suspend_token: None,
        applied_revision: None,
        message: None,
        requested_at: Some(now()),
        finished_at: None,
    }
}

/// Returns the time in whole seconds, as a status keeps it.
pub fn now() -> Time {
    let now = Timestamp::now();
    Time(Timestamp::from_second(now.as_second()).unwrap_or(now))
}

/// Returns a timestamp in nanoseconds that this process has not returned before.
pub fn new_token() -> String {
    static LAST: AtomicI64 = AtomicI64::new(0);
    let now = Timestamp::now();
    LAST.fetch_max(
        i64::try_from(now.as_nanosecond()).unwrap_or(0),
        Ordering::Relaxed,
    );
    let unique = LAST.fetch_add(1, Ordering::Relaxed);
    let time = Timestamp::from_nanosecond(unique.into()).unwrap_or(now);
    format!("{time:.9}")
}

/// Returns the commit of a revision such as `main@sha1:4f2c…` or `4f2c…`.
pub fn commit_of(revision: &str) -> Option<CommitId> {
    CommitId::new(revision.rsplit(':').next()?).ok()
}

/// Cuts an applier's message to a length that suits a status.
pub(crate) fn shortened(message: &str) -> String {
    let end = message.floor_char_boundary(MAX_MESSAGE_BYTES);
    let ellipsis = if end < message.len() { "…" } else { "" };
    format!("{}{ellipsis}", message[..end].trim_end())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tokens_are_distinct_timestamps() {
        let (first, second) = (new_token(), new_token());
        assert!(first.parse::<Timestamp>().unwrap() < second.parse().unwrap());
    }

    #[test]
    fn both_revision_formats_yield_the_commit() {
        let commit = "a".repeat(40);
        for revision in [format!("refs/heads/main@sha1:{commit}"), commit.clone()] {
            assert_eq!(commit_of(&revision).unwrap().as_str(), commit);
        }
        assert_eq!(commit_of("main"), None);
    }
}
