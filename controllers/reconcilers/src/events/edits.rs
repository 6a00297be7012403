//! Tells an editor what became of an edit: an Event on the object itself, and a line in the log.
//!
//! Whoever may read the object's namespace reads these Events, so they have no value, no author and no other object.

use std::sync::Arc;

use k8s_openapi::api::core::v1::ObjectReference;
use model::{Author, Refusal, ResourceId, TargetKey};
use status_store::Cause;
use status_store::ledger::{Commit, EditResult, Entry, InGit, ProposalState, Topic, Update};
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;
use writer::effect::LiveReference;

use super::{EventRecorder, PendingEvent};
use crate::context::{Stores, kube_provider_of};
use crate::object_key::NamespacedName;

const REVERTED: &str = "an edit is no longer live: Flux or Argo CD has reverted or replaced it; \
                        kubectl reverser status shows whether it is still on its way to Git";
/// How many reasons of one edit get an Event.
const MAX_REASONS: usize = 3;

/// Reads the reports of edits.
pub(crate) struct EditReporter {
    pub(crate) updates: mpsc::UnboundedReceiver<Update>,
    pub(crate) stores: Stores,
    /// Has a queue of its own, so that a burst of edits displaces no other Event.
    pub(crate) recorder: EventRecorder,
}

impl EditReporter {
    pub(crate) async fn run(mut self, stop: CancellationToken) {
        while let Some(Some(update)) = stop.run_until_cancelled(self.updates.recv()).await {
            let (entry, target) = (&update.entry, &update.entry.id.target);
            let mut events = Vec::new();
            if update.topics.contains(&Topic::Progress) {
                log(entry);
                events.extend(progress_events(entry));
            }
            if update.topics.contains(&Topic::Reverted) && self.keeps_live(target) {
                events.push(Message::warning("EditReverted", REVERTED.to_owned()));
            }
            if !events.is_empty() && is_local(&self.stores, target) {
                let events = events.into_iter().filter_map(|it| it.about(entry));
                events.for_each(|event| self.recorder.emit(event));
            }
        }
    }

    /// Without `spec.keepLive`, a brief revert is to be expected.
    fn keeps_live(&self, target: &TargetKey) -> bool {
        let target = NamespacedName::from(target).find(&self.stores.git_targets);
        target.is_some_and(|target| target.spec.keep_live.is_some())
    }
}

/// Returns whether a target's objects are in the cluster that gets the Events.
pub(super) fn is_local(stores: &Stores, target: &TargetKey) -> bool {
    let target = NamespacedName::from(target).find(&stores.git_targets);
    let provider =
        target.and_then(|target| kube_provider_of(&target)?.find(&stores.kube_providers));
    provider.is_some_and(|provider| provider.spec.secret_ref.is_none())
}

fn log(entry: &Entry) {
    let (Some(object), Some(result)) = (entry.id.object(), result(entry)) else {
        return;
    };
    let author = match &entry.author {
        Author::Actor(identity) => identity.username.as_str(),
        _ => "unknown",
    };
    tracing::info!(
        target = %entry.id.target, %object, fields = entry.names().join(" "), author, result,
        commit = entry.commit().map(|commit| tracing::field::display(&commit.id)),
        reason = entry.cause().map(|cause| cause.reason.as_str()),
        "edit"
    );
}

fn url_of(entry: &Entry) -> Option<&str> {
    entry.commit()?.proposal.as_ref()?.url.as_deref()
}

/// Returns `None` while there is nothing to say.
fn result(entry: &Entry) -> Option<&'static str> {
    let whereabouts = entry.whereabouts();
    Some(match (whereabouts.result_in_git(), &whereabouts.git) {
        (_, InGit::Unchanged) => "Unchanged",
        (_, InGit::Refused(_) | InGit::PartlyCommitted(..)) => "NotWritten",
        (EditResult::Waits, git) => git.cause().map(|_| "Waiting")?,
        (EditResult::WaitsForReview, _) => url_of(entry).map(|_| "Proposed")?,
        (EditResult::NotCommitted, _) => "Withdrawn",
        (EditResult::NotDeployed, _) => "NotDeployed",
        _ => "Committed",
    })
}

/// An Event without its object.
struct Message {
    warning: bool,
    reason: String,
    text: String,
}

impl Message {
    fn warning(reason: &str, text: String) -> Self {
        Self {
            warning: true,
            reason: reason.to_owned(),
            text,
        }
    }

    fn about(self, entry: &Entry) -> Option<PendingEvent> {
        let edit = entry.edit.as_ref().filter(|edit| !edit.is_unrelated)?;
        let live = LiveReference {
            served: Arc::clone(&entry.served),
            uid: edit.uid.clone(),
        };
        Some(PendingEvent {
            about: reference(entry.id.object()?, &live),
            warning: self.warning,
            reason: self.reason,
            message: self.text,
        })
    }
}

fn progress_events(entry: &Entry) -> Vec<Message> {
    let Some(result) = result(entry) else {
        return Vec::new();
    };
    let reason = format!("Edit{result}");
    let mut fields = entry.fields.iter().map(|field| entry.whereabouts_of(field));
    if fields.any(|field| field.result_in_git() == EditResult::NotDeployed) {
        let text = model::overrides::APPLIER_FAILS.to_owned();
        return vec![Message::warning("ApplyFailed", text)];
    }
    if entry.cause().is_some() {
        let texts = causes(entry).into_iter();
        return texts.map(|it| Message::warning(&reason, it)).collect();
    }

    let Some(commit) = entry.commit() else {
        return Vec::new();
    };
    let (warning, text) = match (Commit::proposal_state(commit), url_of(entry)) {
        (Some(ProposalState::Withdrawn), _) => (
            true,
            "the pull request with the edit has ended without a merge".to_owned(),
        ),
        (Some(ProposalState::Proposed), Some(url)) => {
            (false, format!("the edit waits for review in {url}"))
        }
        (_, Some(url)) => (false, format!("the edit is merged with {url}")),
        (_, None) => (
            false,
            format!("the edit is committed as {:.7}", commit.id.as_str()),
        ),
    };
    vec![Message {
        warning,
        reason,
        text,
    }]
}

/// Returns a text for each reason. It names its first field if the edit has others.
fn causes(entry: &Entry) -> Vec<String> {
    let waits = entry.is_pending();
    let told = entry.fields_with_results().map(|field| {
        let cause = field.git.cause();
        cause.map(|cause| cause.of_edit(entry.applier.as_ref(), waits))
    });
    let told = Vec::from_iter(told);
    let what = match entry.commit() {
        _ if waits => "the edit waits",
        None => "the edit is not committed",
        Some(_) => "a part of the edit is not committed",
    };

    let mut texts = Vec::new();
    for (position, (field, cause)) in entry.fields_with_results().zip(&told).enumerate() {
        let is_first = !told[..position].contains(cause);
        let Some(Cause {
            message, remedy, ..
        }) = cause.as_ref().filter(|_| is_first)
        else {
            continue;
        };
        // Whoever reads the Events may not be allowed to read the keys of a Secret.
        texts.push(
            match entry.served.sensitive || told.iter().all(|other| other == cause) {
                true => format!("{what}: {message}; {remedy}"),
                false => {
                    let name = field.name.as_str().trim_start_matches('.');
                    format!("{what}: {name}: {message}; {remedy}")
                }
            },
        );
    }
    texts.truncate(MAX_REASONS);
    texts
}

/// Returns the Event for an edit that will not reach Git any more.
pub(super) fn lost_event(
    refusal: &Refusal,
    of_field: Option<&Cause>,
    live: &LiveReference,
) -> Option<PendingEvent> {
    let of_object = Cause::from(refusal);
    let Cause {
        message, remedy, ..
    } = of_field.unwrap_or(&of_object).in_editors_words();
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
