//! Writes queued Events to the API server.

use std::collections::VecDeque;
use std::time::Duration;

use k8s_openapi::api::core::v1::{Event, EventSource, ObjectReference};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{ObjectMeta, Time};
use kube::api::{Patch, PatchParams, PostParams, Request};
use kube::{Api, Client, Resource};
use serde::Deserialize;
use serde_json::json;
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;
use writer::Occurrence;

use super::messages::{branch_reference, occurrence_event, overwrite_event};
use super::{EventRecorder, PendingEvent, edits};
use crate::context::Stores;
use crate::metrics::{Dropped, DroppedEvents};
use crate::object_key::NamespacedName;

/// Timeout for writing one Event, so that one stuck request does not block the others.
const WRITE_TIMEOUT: Duration = Duration::from_secs(10);
/// Timeout for flushing the queues at shutdown.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(5);
/// Number of recent Events kept, so that a repeat increments a count instead of creating an Event.
const MAX_REMEMBERED: usize = 256;
/// The longest message that is written; the API server takes 1024 bytes.
const MAX_MESSAGE_BYTES: usize = 1000;
/// The reporting component.
const COMPONENT: &str = "gitops-reverser";

/// The reading end of the queues.
pub(crate) struct EventWriter {
    pub(crate) client: Client,
    /// The name of this process.
    pub(crate) instance: String,
    /// To find the object that an occurrence refers to.
    pub(crate) stores: Stores,
    /// Events from reconcilers.
    pub(crate) queue: mpsc::Receiver<PendingEvent>,
    /// Reports from branch writers.
    pub(crate) occurrences: mpsc::Receiver<Occurrence>,
    /// Events on edited objects, and the handle that queues them.
    pub(crate) edits: (EventRecorder, mpsc::Receiver<PendingEvent>),
    pub(crate) dropped: DroppedEvents,
    /// Recently written Events, with their names and counts.
    pub(crate) written: VecDeque<(PendingEvent, String, i32)>,
}

impl EventWriter {
    /// Writes Events until cancelled, then flushes the queues for a few seconds.
    pub(crate) async fn run(mut self, shutdown: CancellationToken) {
        let mut reported = true;
        loop {
            let pending = tokio::select! { biased;
                () = shutdown.cancelled() => break,
                Some(pending) = self.queue.recv() => Some(pending),
                occurrence = self.occurrences.recv(), if reported => {
                    reported = occurrence.is_some();
                    occurrence.and_then(|occurrence| self.event_of(&occurrence))
                }
                Some(pending) = self.edits.1.recv() => Some(pending),
            };
            if let Some(pending) = pending {
                self.write(pending).await;
            }
        }
        let last = async {
            while let Some(pending) = self.next_waiting() {
                self.write(pending).await;
            }
        };
        if tokio::time::timeout(FLUSH_TIMEOUT, last).await.is_err() {
            tracing::warn!("shutting down with unwritten Events");
        }
    }

    fn next_waiting(&mut self) -> Option<PendingEvent> {
        if let Ok(pending) = self.queue.try_recv() {
            return Some(pending);
        }
        while let Ok(occurrence) = self.occurrences.try_recv() {
            if let Some(pending) = self.event_of(&occurrence) {
                return Some(pending);
            }
        }
        self.edits.1.try_recv().ok()
    }

    /// Events about a deleted GitTarget are dropped.
    fn event_of(&self, occurrence: &Occurrence) -> Option<PendingEvent> {
        let target = match occurrence {
            Occurrence::Lost {
                target,
                refusal,
                cause,
                live,
            } => {
                let live = live
                    .as_ref()
                    .filter(|_| edits::is_local(&self.stores, target));
                if let Some(event) =
                    live.and_then(|live| edits::lost_event(refusal, cause.as_ref(), live))
                {
                    self.edits.0.emit(event);
                }
                target
            }
            Occurrence::ForEditor {
                target,
                object,
                live,
                ..
            } => {
                if edits::is_local(&self.stores, target) {
                    self.edits
                        .0
                        .emit(occurrence_event(occurrence, edits::reference(object, live)));
                }
                return None;
            }
            Occurrence::Overwritten {
                target,
                commit,
                overwritten,
            } => {
                if edits::is_local(&self.stores, target) {
                    for (object, live) in &overwritten.edited {
                        let about = edits::reference(object, live);
                        let event = overwrite_event(commit, &overwritten.commit, about);
                        self.edits.0.emit(event);
                    }
                }
                target
            }
            Occurrence::Cleanup(cleanup) => &cleanup.target,
            Occurrence::Published { target, .. }
            | Occurrence::Unobserved { target, .. }
            | Occurrence::AutoscalerConflict { target, .. }
            | Occurrence::MissingReference { target, .. }
            | Occurrence::MassRemoval { target, .. }
            | Occurrence::ControllerOwned { target, .. }
            | Occurrence::RemovalWithheld { target, .. }
            | Occurrence::PauseEnded { target, .. }
            | Occurrence::Refused { target, .. } => target,
            Occurrence::Dropped { branch, .. } | Occurrence::UnmergedCommitsLost { branch, .. } => {
                let object = NamespacedName::from(branch).find(&self.stores.git_branches)?;
                return Some(occurrence_event(occurrence, object.object_ref(&())));
            }
            Occurrence::GivenUp { branch, uid, .. }
            | Occurrence::JournalLost { branch, uid, .. } => {
                return Some(occurrence_event(occurrence, branch_reference(branch, uid)));
            }
        };
        let object = NamespacedName::from(target).find(&self.stores.git_targets)?;
        Some(occurrence_event(occurrence, object.object_ref(&())))
    }

    async fn write(&mut self, pending: PendingEvent) {
        let namespace = event_namespace(&pending.about);
        let known = self
            .written
            .iter()
            .position(|(known, ..)| *known == pending);
        let known = known.and_then(|index| self.written.remove(index));
        let api: Api<Event> = Api::namespaced(self.client.clone(), &namespace);
        let result =
            match tokio::time::timeout(WRITE_TIMEOUT, self.put(&api, &pending, known)).await {
                Ok(result) => result.map_err(|error| error.to_string()),
                Err(_) => Err("the API server does not answer".to_owned()),
            };
        match result {
            Ok((name, count)) => {
                self.written.push_back((pending, name, count));
                while self.written.len() > MAX_REMEMBERED {
                    self.written.pop_front();
                }
            }
            Err(error) => {
                self.dropped.note(Dropped::NotTaken);
                tracing::debug!(%error, "cannot write an Event");
            }
        }
    }

    /// Counts an Event that was written before, unless it has expired meanwhile.
    async fn put(
        &self,
        api: &Api<Event>,
        pending: &PendingEvent,
        known: Option<(PendingEvent, String, i32)>,
    ) -> Result<(String, i32), kube::Error> {
        if let Some((_, name, count)) = known {
            match repeat(api, &name, count + 1).await {
                Err(kube::Error::Api(status)) if status.code == 404 => {}
                result => return result.map(|()| (name, count + 1)),
            }
        }
        create(api, &self.instance, pending)
            .await
            .map(|name| (name, 1))
    }
}

/// The only part of the create response that is parsed.
#[derive(Deserialize)]
struct Created {
    metadata: Named,
}

#[derive(Deserialize)]
struct Named {
    name: String,
}

async fn create(
    api: &Api<Event>,
    instance: &str,
    pending: &PendingEvent,
) -> Result<String, kube::Error> {
    let event = to_kubernetes(pending, instance, Time(jiff::Timestamp::now()));
    let body = serde_json::to_vec(&event).map_err(kube::Error::SerdeError)?;
    let request = Request::new(api.resource_url()).create(&PostParams::default(), body);
    let request = request.map_err(kube::Error::BuildRequest)?;
    let created: Created = api.clone().into_client().request(request).await?;
    Ok(created.metadata.name)
}

async fn repeat(api: &Api<Event>, name: &str, count: i32) -> Result<(), kube::Error> {
    let patch = json!({"count": count, "lastTimestamp": Time(jiff::Timestamp::now())});
    api.patch(name, &PatchParams::default(), &Patch::Merge(patch))
        .await
        .map(|_| ())
}

fn to_kubernetes(pending: &PendingEvent, instance: &str, now: Time) -> Event {
    let mut message = pending.message.clone();
    if message.len() > MAX_MESSAGE_BYTES {
        let end = (0..=MAX_MESSAGE_BYTES)
            .rev()
            .find(|end| message.is_char_boundary(*end))
            .unwrap_or(0);
        message.truncate(end);
        message.push('…');
    }
    Event {
        metadata: ObjectMeta {
            generate_name: pending
                .about
                .name
                .as_ref()
                .map(|name| format!("{}.", shortened(name))),
            namespace: Some(event_namespace(&pending.about)),
            ..ObjectMeta::default()
        },
        involved_object: pending.about.clone(),
        type_: Some(if pending.warning { "Warning" } else { "Normal" }.to_owned()),
        reason: Some(pending.reason.clone()),
        message: Some(message),
        count: Some(1),
        first_timestamp: Some(now.clone()),
        last_timestamp: Some(now),
        source: Some(EventSource {
            component: Some(COMPONENT.to_owned()),
            host: Some(instance.to_owned()),
        }),
        reporting_component: Some(COMPONENT.to_owned()),
        reporting_instance: Some(instance.to_owned()),
        ..Event::default()
    }
}

/// Leaves room for what the API server adds to a name.
fn shortened(name: &str) -> &str {
    name.get(..200).unwrap_or(name)
}

/// Events about a cluster-scoped object live in `default`, where `kubectl describe` looks for them.
fn event_namespace(about: &ObjectReference) -> String {
    about.namespace.as_deref().unwrap_or("default").to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_message_is_truncated_at_a_character_boundary() {
        let pending = PendingEvent {
            about: ObjectReference::default(),
            warning: false,
            reason: "A".to_owned(),
            message: "ä".repeat(1000),
        };
        let event = to_kubernetes(&pending, "pod", Time(jiff::Timestamp::UNIX_EPOCH));
        assert!(event.message.unwrap().len() <= 1024);
    }
}
