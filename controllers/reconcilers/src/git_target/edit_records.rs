//! Reports records of edits that are lost, or that a restart would lose.

use std::sync::Arc;
use std::time::Duration;

use crds::conditions::{ConditionType, Reason};
use policy::{ConditionSet, ConditionStatus};
use supervisor::RecordProblems;

use super::gates;
use super::observe::Observed;
use crate::context::Context;
use crate::object_key::NamespacedName;
use crate::routes::Wake;

const DEBOUNCE: Duration = Duration::from_secs(1);

/// Wakes the targets whenever the problems change. Never returns.
pub(crate) async fn follow(context: Arc<Context>) {
    let mut problems = context.supervisor.record_problems().clone();
    while problems.changed().await {
        for target in context.stores.git_targets.state() {
            if let Some(key) = NamespacedName::of(target.as_ref()) {
                context.wakes.send(Wake::GitTarget(key), DEBOUNCE).await;
            }
        }
    }
    // The supervisor has stopped, which must not stop the reconcilers.
    std::future::pending::<()>().await;
}

/// Adds the condition `EditRecordsStored` while it is false. Edits are committed regardless, so it is no part of `Ready`.
pub(super) fn note(observed: &Observed, set: &mut ConditionSet) {
    let problem = describe(&observed.record_problems);
    if let Some((reason, message)) = problem.filter(|_| gates::captures_edits(observed)) {
        set.note(
            ConditionType::EditRecordsStored.as_str(),
            ConditionStatus::False,
            reason.as_str(),
            format!("edits are committed, but {message}"),
        );
    }
}

fn describe(problems: &RecordProblems) -> Option<(Reason, String)> {
    let failure = problems.failure.as_ref().map(|cause| {
        let message =
            format!("after a restart, status and undo would not know the latest: {cause}");
        (Reason::RecordsNotStored, message)
    });
    let full = problems.is_full.then(|| {
        let message = "the operator's store of their records is full, so after a restart, status and undo may not know the oldest";
        (Reason::RecordStoreFull, message.to_owned())
    });
    let unreadable = problems.has_unreadable.then(|| {
        let message = "status and undo may not know those from before the operator's start, because stored records could not be read; its log has the cause";
        (Reason::RecordsNotRestored, message.to_owned())
    });

    let all = [failure, full, unreadable].into_iter().flatten();
    let (reasons, messages): (Vec<_>, Vec<_>) = all.unzip();
    Some((*reasons.first()?, messages.join(". Also, ")))
}
