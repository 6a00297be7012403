//! The condition `InSync`: whether the cluster and Git are known to differ. Pure.

use crds::conditions::{ConditionType, Reason};
use policy::ConditionStatus::{self, False, True, Unknown};
use policy::{ConditionSet, Summary};
use status_store::{FolderState, RuleResolution, TargetView, Uncompared, UncomparedCause};

use super::observe::Observed;
use super::{gates, refusal_hint, sharing, unwritten};
use crate::watch_rule::Rule;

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
    if let Some((record, first)) = view.and_then(|it| Some((&it.unwritten, it.unwritten.first()?)))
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
    let mut covered = observed
        .findings
        .coverage
        .iter()
        .flat_map(|it| it.covered());
    if let Some((applier, problem)) =
        covered.find_map(|row| Some((&row.applier, row.unwritten_override.as_ref()?)))
    {
        return (
            False,
            Reason::ChangesNotWritten,
            format!("{applier}: {problem}"),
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
    match uncompared(view).or_else(|| unwatched(observed, view)) {
        Some((reason, message)) => (Unknown, reason, message),
        None => (
            True,
            Reason::Succeeded,
            "no change is known to be left unwritten".to_owned(),
        ),
    }
}

/// Returns the rule that leaves objects of a folder that people own without a watch, as a misspelt type does.
fn unwatched(observed: &Observed, view: &TargetView) -> Option<(Reason, String)> {
    let streams = gates::current_streams(observed).filter(|_| view.shared.is_some())?;
    let is_watched = |rule: &&Rule| {
        let resolution = rule.key().and_then(|key| streams.rules.get(&key));
        matches!(resolution, Some(RuleResolution::Resolved { unresolved, .. }) if unresolved.is_empty())
    };
    let rule = observed.rules.iter().find(|rule| !is_watched(rule))?;
    let name = rule.metadata().name.as_deref()?;
    let message = format!(
        "the rule {name} does not watch all that it names, so those objects are not compared; see its conditions"
    );
    Some((Reason::NotCompared, message))
}

/// Returns why some objects are neither known to agree with Git nor reported.
fn uncompared(view: &TargetView) -> Option<(Reason, String)> {
    if let Some((applier, issue)) = view.broken.first() {
        let message = format!("the objects of {applier} cannot be compared with Git: {issue}");
        return Some((Reason::NotCompared, message));
    }

    let Uncompared {
        cause,
        count,
        first,
    } = view.uncompared.as_ref()?;
    let objects = match first {
        Some(first) => format!("{count} object(s) (first: {first})"),
        None => "objects".to_owned(),
    };
    Some(match cause {
        UncomparedCause::NotApplied if view.shared.is_some() => (
            Reason::GitAhead,
            format!("Git has changes of {objects} that were not seen applied"),
        ),
        UncomparedCause::NotApplied => (
            Reason::GitAhead,
            format!(
                "Git has changes of {objects} that were not seen applied; apply them, or set the annotation reconcile.configbutler.ai/requestedAt to write the live state over them"
            ),
        ),
        UncomparedCause::Skipped => (
            Reason::GitAhead,
            format!(
                "{objects} differ from Git, and have an annotation that makes their applier skip them"
            ),
        ),
        UncomparedCause::ApplierUnknown => (
            Reason::NotCompared,
            format!(
                "{objects} lack fields that Git has, and the applied commit is not known; see the condition AppliersObserved"
            ),
        ),
        UncomparedCause::NotRendered => (
            Reason::NotCompared,
            format!(
                "{objects} are compared with Git once their charts can be rendered; Helm is busy, or a chart or the cluster cannot be reached"
            ),
        ),
        UncomparedCause::RenderFails => (
            Reason::NotCompared,
            format!(
                "{objects} are edited output of a chart that cannot be rendered from the branch; check the chart and its values with helm template"
            ),
        ),
        UncomparedCause::Failed => (
            Reason::NotCompared,
            format!(
                "the comparison of {objects} with Git has failed, and is repeated; the operator's log has the cause"
            ),
        ),
        UncomparedCause::Due => (
            Reason::Progressing,
            "the folder has not been compared with the current objects".to_owned(),
        ),
    })
}
