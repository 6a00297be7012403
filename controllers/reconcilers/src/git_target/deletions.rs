//! Reports deletions that may have been missed, or that a restart would miss. Pure.

use crds::conditions::{ConditionType, Reason};
use crds::git_target::UnobservedDeletions;
use policy::{ConditionSet, ConditionStatus, Summary};
use status_store::Unobserved;

use super::gates;
use super::observe::Observed;
use crate::convert::times;

/// How many objects a message names.
const NAMED_OBJECTS: usize = 5;

/// Adds the condition `DeletionsObserved` while it is false, and repeats its message in a true `Ready`.
pub(super) fn note(observed: &Observed, set: &mut ConditionSet) {
    let (reason, message) = match (unobserved(observed), &observed.checkpoint_error) {
        (Some(documents), None) => (Reason::HistoryUnavailable, describe(documents)),
        // The missing checkpoint is the likely cause, and the next restart would repeat it.
        (Some(documents), Some(error)) => (
            Reason::CheckpointNotWritten,
            format!(
                "deletions during a restart would be missed: {error}; {}",
                describe(documents)
            ),
        ),
        (None, Some(error)) => (
            Reason::CheckpointNotWritten,
            format!("deletions during a restart would be missed: {error}"),
        ),
        (None, None) => return,
    };
    if set.summary() == Summary::Ready {
        set.succeed_with(
            set.reason().to_owned(),
            format!("{}; {message}", set.message()),
        );
    }
    set.note(
        ConditionType::DeletionsObserved.as_str(),
        ConditionStatus::False,
        reason.as_str(),
        message,
    );
}

pub(super) fn status(observed: &Observed) -> Option<UnobservedDeletions> {
    let documents = unobserved(observed)?;
    Some(UnobservedDeletions {
        from: times::time(documents.gap.from),
        to: times::time(documents.gap.to),
        count: i32::try_from(documents.count).unwrap_or(i32::MAX),
        objects: documents.objects.iter().map(ToString::to_string).collect(),
    })
}

fn unobserved(observed: &Observed) -> Option<&Unobserved> {
    gates::target_view(observed)?.unobserved.as_ref()
}

/// Returns the message of the condition and of the Event.
pub(crate) fn describe(documents: &Unobserved) -> String {
    let mut named: Vec<_> = documents
        .objects
        .iter()
        .take(NAMED_OBJECTS)
        .map(ToString::to_string)
        .collect();
    if documents.count > named.len() {
        named.push(format!("and {} more", documents.count - named.len()));
    }
    format!(
        "{} document(s) have no selected object and are kept, because the API server has no watch history from {} to {}; \
         remove them from Git if their objects were deleted on purpose, or set the annotation \
         reconcile.configbutler.ai/requestedAt to keep them: {}",
        documents.count,
        times::text(documents.gap.from),
        times::text(documents.gap.to),
        named.join(", ")
    )
}
