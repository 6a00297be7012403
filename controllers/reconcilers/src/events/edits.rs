//! Tells an editor what became of an edit: an Event on the object itself, and a line in the log.
//!
//! Whoever may read the object's namespace reads these Events, so they have no value, no author and no other object.

use std::sync::Arc;

use k8s_openapi::api::core::v1::ObjectReference;
use model::{Author, Refusal, ResourceId, TargetKey};
use status_store::change_log::{EditResult, ProposalState, Row};
use status_store::{Cause, ChangeState, ChangeSubject};
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;
use writer::effect::LiveReference;

use super::{EventRecorder, PendingEvent};
use crate::context::{Stores, kube_provider_of};
use crate::object_key::NamespacedName;

/// Reads the reports of edits.
pub(crate) struct EditReporter {
    pub(crate) rows: mpsc::UnboundedReceiver<Row>,
    pub(crate) stores: Stores,
    /// Has a queue of its own, so that a burst of edits displaces no other Event.
    pub(crate) recorder: EventRecorder,
}

impl EditReporter {
    pub(crate) async fn run(mut self, stop: CancellationToken) {
        while let Some(Some(row)) = stop.run_until_cancelled(self.rows.recv()).await {
            log(&row);
            if let Some(event) = event(&row).filter(|_| is_local(&self.stores, &row.report.target))
            {
                self.recorder.emit(event);
            }
        }
    }
}

/// Returns whether a target's objects are in the cluster that gets the Events.
pub(super) fn is_local(stores: &Stores, target: &TargetKey) -> bool {
    let target = NamespacedName::from(target).find(&stores.git_targets);
    let provider =
        target.and_then(|target| kube_provider_of(&target)?.find(&stores.kube_providers));
    provider.is_some_and(|provider| provider.spec.secret_ref.is_none())
}

fn log(row: &Row) {
    let report = &row.report;
    let (ChangeSubject::Object(object, _), Some((result, cause))) = (&report.subject, result(row))
    else {
        return;
    };
    let author = match &report.author {
        Author::Actor(identity) => identity.username.as_str(),
        _ => "unknown",
    };
    tracing::info!(
        target = %report.target, %object, fields = report.fields.join(" "), author, result,
        commit = row.commit().map(tracing::field::display), reason = cause.map(|cause| cause.reason.as_str()),
        "edit"
    );
}

/// Returns `None` while there is nothing to say.
fn result(row: &Row) -> Option<(&'static str, Option<&Cause>)> {
    let has_url = row.proposal.as_ref().is_some_and(|it| it.url.is_some());
    let word = match (row.result_in_git(), &row.report.state) {
        (_, ChangeState::Ignored) => return None,
        (_, ChangeState::Unchanged) => "Unchanged",
        (_, ChangeState::NotWritten { .. }) => "NotWritten",
        (EditResult::Waits, _) => row.cause().map(|_| "Waiting")?,
        (EditResult::WaitsForReview, _) => has_url.then_some("Proposed")?,
        (EditResult::NotCommitted, _) => "Withdrawn",
        (EditResult::NotDeployed, _) => "NotDeployed",
        _ => "Committed",
    };
    Some((word, row.cause()))
}

fn event(row: &Row) -> Option<PendingEvent> {
    let (report, edit) = (&row.report, row.report.edit.as_ref()?);
    let ChangeSubject::Object(id, _) = &report.subject else {
        return None;
    };
    let (result, _) = result(row).filter(|_| !edit.is_unrelated)?;
    let url = row
        .proposal
        .as_ref()
        .and_then(|proposal| proposal.url.as_deref());
    let commit = row.commit().map(ToString::to_string).unwrap_or_default();

    let is_failing = row.result_in_git() == EditResult::NotDeployed;
    let (warning, message) = match (&report.state, row.cause_for_editor(), url) {
        _ if is_failing => (true, model::overrides::APPLIER_FAILS.to_owned()),
        (ChangeState::Unchanged, ..) => return None,
        (ChangeState::Pending, Some(cause), _) => (
            true,
            format!("the edit waits: {}; {}", cause.message, cause.remedy),
        ),
        (_, Some(cause), _) => {
            let what = if commit.is_empty() {
                "the edit"
            } else {
                "a part of the edit"
            };
            (
                true,
                format!(
                    "{what} is not committed: {}; {}",
                    cause.message, cause.remedy
                ),
            )
        }
        (_, None, url) => match (row.proposal.as_ref().map(|proposal| proposal.state), url) {
            (Some(ProposalState::Withdrawn), _) => (
                true,
                "the pull request with the edit has ended without a merge".to_owned(),
            ),
            (Some(ProposalState::Proposed), Some(url)) => {
                (false, format!("the edit waits for review in {url}"))
            }
            (_, Some(url)) => (false, format!("the edit is merged with {url}")),
            (_, None) => (false, format!("the edit is committed as {commit:.7}")),
        },
    };
    let live = LiveReference {
        served: Arc::clone(&report.served),
        uid: edit.uid.clone(),
    };
    Some(PendingEvent {
        about: reference(id, &live),
        warning,
        reason: match is_failing {
            true => "ApplyFailed".to_owned(),
            false => format!("Edit{result}"),
        },
        message,
    })
}

/// Returns the Event for an edit that will not reach Git any more.
pub(super) fn lost_event(refusal: &Refusal, live: &LiveReference) -> Option<PendingEvent> {
    let Cause {
        message, remedy, ..
    } = Cause::from(refusal).in_editors_words();
    let what = match refusal.code {
        model::RefusalCode::NotWatched => "the edit is not committed, and can be reverted",
        _ => "an edit was reverted before it reached Git",
    };
    Some(PendingEvent {
        about: reference(refusal.object.as_ref()?, live),
        warning: true,
        reason: "EditLost".to_owned(),
        message: format!("{what}: {message}; {remedy}"),
    })
}

pub(crate) fn reference(id: &ResourceId, live: &LiveReference) -> ObjectReference {
    ObjectReference {
        api_version: Some(live.served.api_version()),
        kind: Some(live.served.kind.clone()),
        namespace: id.namespace.as_ref().map(ToString::to_string),
        name: Some(id.name.to_string()),
        uid: live.uid.as_ref().map(ToString::to_string),
        ..ObjectReference::default()
    }
}
