//! The condition `InSync`: whether any change is known to be missing from Git. Pure.

use crds::conditions::{ConditionType, Reason};
use policy::ConditionStatus::{self, False, True, Unknown};
use policy::{ConditionSet, Summary};
use status_store::{FolderState, Uncompared};

use super::observe::Observed;
use super::{gates, refusal_hint, sharing, unwritten};

/// Adds the condition. Called after every gate of `Ready`.
pub(super) fn note(observed: &Observed, set: &mut ConditionSet) {
    let (status, reason, message) = evaluate(observed, set.summary());
    set.note(
        ConditionType::InSync.as_str(),
        status,
        reason.as_str(),
        message,
    );
}

fn evaluate(observed: &Observed, ready: Summary) -> (ConditionStatus, Reason, String) {
    let view = gates::target_view(observed);
    let hint = || refusal_hint::of(&observed.key);
    if observed.subject.object.spec.suspend == Some(true) {
        return (
            False,
            Reason::Suspended,
            "nothing is written while spec.suspend is set".to_owned(),
        );
    }
    if view.is_some_and(|it| {
        matches!(it.folder, FolderState::Refused(_)) && !it.folder.waits_for_appliers()
    }) {
        return (
            False,
            Reason::FolderRefused,
            format!("nothing is written while the folder is refused{}", hint()),
        );
    }
    if let Some((record, first)) =
        view.and_then(|it| Some((&it.unwritten, &it.unwritten.entries.first()?.refusal)))
    {
        let object = first
            .object
            .as_ref()
            .map(|id| format!("{id}: "))
            .unwrap_or_default();
        let message = format!(
            "{} change(s) are not written; first: {object}{first}{}",
            record.total(),
            hint()
        );
        return (False, Reason::ChangesNotWritten, message);
    }
    if let Some(cause) = view.and_then(|view| view.waiting.as_ref()) {
        return (
            False,
            Reason::ChangesNotWritten,
            format!("changes wait: {cause}"),
        );
    }
    if let Some(stored) = unwritten::status(observed) {
        let message = format!(
            "{} change(s) were not written when the target was last mirrored",
            stored.count
        );
        return (False, Reason::ChangesNotWritten, message);
    }
    if view.is_some_and(|it| it.pending_objects > 0) && gates::outage(observed).is_some() {
        return (
            False,
            Reason::Progressing,
            "changes cannot be pushed; see the condition Ready".to_owned(),
        );
    }
    if let Some(failure) = sharing::apply_failure(observed) {
        return (False, Reason::ApplyFailed, failure);
    }
    let Some(view) = view.filter(|it| ready == Summary::Ready && it.resync_needed.is_empty())
    else {
        return (
            Unknown,
            Reason::Progressing,
            "the folder has not been compared with the current objects".to_owned(),
        );
    };
    match &view.uncompared {
        Some(uncompared) => (
            Unknown,
            Reason::GitAhead,
            describe(uncompared, view.shared.is_some()),
        ),
        None => (
            True,
            Reason::Succeeded,
            "no change is known to be left unwritten".to_owned(),
        ),
    }
}

fn describe(uncompared: &Uncompared, is_shared: bool) -> String {
    let what = match &uncompared.first {
        Some(first) => format!(
            "changes of {} object(s) that were not seen applied (first: {first})",
            uncompared.count
        ),
        None => "commits that were not seen applied".to_owned(),
    };
    match is_shared {
        true => format!("Git has {what}"),
        false => format!(
            "Git has {what}; apply them, or set the annotation reconcile.configbutler.ai/requestedAt to write the live state over them"
        ),
    }
}
