//! Classifies the server's responses during a push. Pure.

use model::CommitId;

use super::format_of;
use crate::advertisement::Advertisement;
use crate::error::RemoteError;
use crate::remote::{PushOutcome, PushRequest};
use crate::session::{CallError, Sent};
use crate::text;
use crate::wire::refs::Capabilities;

/// The server's rejection of a ref update.
pub(super) struct Rejection<'a> {
    /// The reason in the report.
    pub(super) reason: &'a str,
    /// Whether the pack was accepted.
    pub(super) unpacked: bool,
    /// The sanitized side-band messages.
    pub(super) words: &'a str,
}

/// Git's own reasons for a failed ref update, as opposed to a policy rejection.
const TRANSIENT_REASONS: [&str; 4] = [
    "failed to update ref",
    "failed to lock",
    "atomic transaction failed",
    "transaction failed to start",
];
/// What GitHub says while a merge queue has the branch's pull request. The lock ends with the merge.
const IN_MERGE_QUEUE: &str = "has been added to a merge queue";

/// Git's reason for missing ancestor objects.
const HISTORY_MISSING: &str = "missing necessary objects";

/// Checks the request's preconditions against the advertisement.
pub(super) fn compare(
    advertisement: &Advertisement,
    capabilities: &Capabilities,
    request: &PushRequest,
) -> Result<(), Box<PushOutcome>> {
    let now = advertisement.branch(&request.branch);
    if now == request.wanted_tip() {
        let tip = request.new.clone();
        return Err(Box::new(PushOutcome::Landed { tip }));
    }
    let parent_moved = request
        .parent_check
        .as_ref()
        .is_some_and(|(parent, expected)| advertisement.branch(parent) != Some(expected));
    let gained_refs = request.must_be_empty && !advertisement.is_empty();
    if now != request.expected.as_ref() || parent_moved || gained_refs {
        return Err(Box::new(moved(advertisement.clone(), request)));
    }
    if let Some(existing) = advertisement.name_conflict(&request.branch) {
        return Err(Box::new(PushOutcome::Refused {
            text: format!(
                "branch {} conflicts with branch {existing}: a ref name cannot also be a directory of refs",
                request.branch
            ),
        }));
    }
    // An empty repository may be announced without capabilities and without its hash.
    if !advertisement.is_empty() && advertisement.object_format != format_of(&request.new) {
        return Err(unsupported(
            "the repository uses a different hash algorithm than the local store",
        ));
    }
    if !capabilities.has("report-status") && !capabilities.has("report-status-v2") {
        return Err(unsupported(
            "the server does not support report-status, so the result of a push would be unknown",
        ));
    }
    if request.is_deletion() && !capabilities.has("delete-refs") {
        return Err(unsupported("the server does not support deleting branches"));
    }
    Ok(())
}

/// Classifies a call that got no response.
pub(super) fn after_failed_call(failed: CallError, sent: &CommitId) -> PushOutcome {
    let too_busy = matches!(
        failed.error,
        RemoteError::ServerError {
            status: 408 | 429,
            ..
        }
    );
    match failed.sent {
        Sent::Nothing => PushOutcome::Failed(failed.error),
        Sent::Rejected if too_busy => PushOutcome::Transient(failed.error),
        Sent::Rejected => PushOutcome::Failed(failed.error),
        Sent::Unknown => PushOutcome::Ambiguous {
            sent: sent.clone(),
            cause: failed.error,
        },
    }
}

/// Classifies a rejection by the current tip of the branch. Messages differ between servers and do not distinguish
/// a lost race from a lock.
pub(super) fn after_rejection(
    advertisement: Advertisement,
    request: &PushRequest,
    rejection: &Rejection<'_>,
) -> PushOutcome {
    let now = advertisement.branch(&request.branch);
    if now == request.wanted_tip() {
        let tip = request.new.clone();
        return PushOutcome::Landed { tip };
    }
    if now != request.expected.as_ref() {
        return moved(advertisement, request);
    }
    if rejection.reason == HISTORY_MISSING {
        return PushOutcome::Transient(RemoteError::HistoryMissing);
    }
    let text = said(rejection);
    let is_locked =
        TRANSIENT_REASONS.contains(&rejection.reason) || rejection.words.contains(IN_MERGE_QUEUE);
    if rejection.unpacked && is_locked {
        return PushOutcome::Transient(RemoteError::NotUpdated { text });
    }
    PushOutcome::Refused { text }
}

fn moved(advertisement: Advertisement, request: &PushRequest) -> PushOutcome {
    PushOutcome::Moved {
        now: advertisement.branch(&request.branch).cloned(),
        advertisement,
    }
}

fn unsupported(what: &'static str) -> Box<PushOutcome> {
    Box::new(PushOutcome::Failed(RemoteError::Unsupported { what }))
}

/// Joins the reason with the hook output, which usually has the explanation.
fn said(rejection: &Rejection<'_>) -> String {
    let reason = text::shown(rejection.reason.as_bytes());
    if rejection.words.is_empty() {
        return reason;
    }
    text::shown(format!("{reason}: {}", rejection.words).as_bytes())
}

#[cfg(test)]
#[path = "decide_tests.rs"]
mod tests;
