//! Kubernetes Events for each commit, refusal, change of `Ready` and new failure in it.
//!
//! Events are best effort: if the queue is full or the API server rejects one, it is dropped and counted. Conditions
//! and metrics are authoritative. Reports of branch writers have their own queue and are formatted when dequeued, so a
//! burst of commits cannot displace the Events of reconcilers.

pub(crate) mod edits;
mod messages;
mod writer;

use k8s_openapi::api::core::v1::ObjectReference;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use kube::Resource;
use tokio::sync::mpsc;

pub(crate) use self::edits::EditReporter;
use self::messages::{condition_warnings, ready_event};
pub(crate) use self::writer::EventWriter;
use crate::metrics::{Dropped, DroppedEvents};

/// Capacity of the queue for Events of reconcilers.
const QUEUE_CAPACITY: usize = 1024;

/// An Event that has not been written yet.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct PendingEvent {
    pub(crate) about: ObjectReference,
    /// Whether the type is `Warning`.
    pub(crate) warning: bool,
    pub(crate) reason: String,
    pub(crate) message: String,
}

/// Handle that queues Events. Cheap to clone.
#[derive(Clone)]
pub(crate) struct EventRecorder {
    queue: mpsc::Sender<PendingEvent>,
    dropped: DroppedEvents,
}

impl EventRecorder {
    /// Creates a recorder and the queue that an [`EventWriter`] reads.
    pub(crate) fn new(dropped: DroppedEvents) -> (Self, mpsc::Receiver<PendingEvent>) {
        let (queue, receiver) = mpsc::channel(QUEUE_CAPACITY);
        (Self { queue, dropped }, receiver)
    }

    /// Queues an Event without blocking. If the queue is full, the Event is dropped and counted.
    pub(crate) fn emit(&self, pending: PendingEvent) {
        if let Err(error) = self.queue.try_send(pending) {
            self.dropped.note(Dropped::TooManyWait);
            tracing::debug!(%error, "dropped an Event");
        }
    }

    /// Reports a change of the conditions after it was written.
    pub(crate) fn conditions_changed<K: Resource<DynamicType = ()>>(
        &self,
        object: &K,
        before: &[Condition],
        after: &[Condition],
    ) {
        let ready = ready_event(object, before, after).into_iter();
        for pending in ready.chain(condition_warnings(object, before, after)) {
            self.emit(pending);
        }
    }
}

#[cfg(test)]
mod tests {
    use status_store::metrics::Registrar;

    use super::*;

    #[test]
    fn events_dropped_by_a_full_queue_are_counted() {
        let mut registrar = Registrar::new("test");
        let dropped = DroppedEvents::register(&mut registrar).unwrap();
        let (event_recorder, _unread) = EventRecorder::new(dropped);
        for _ in 0..QUEUE_CAPACITY + 2 {
            event_recorder.emit(PendingEvent {
                about: ObjectReference::default(),
                warning: false,
                reason: String::new(),
                message: String::new(),
            });
        }
        let families = registrar.finish().0.gather();
        let text = prometheus::TextEncoder::new()
            .encode_to_string(&families)
            .unwrap();
        assert!(text.contains("{cause=\"too_many_wait\"} 2"), "{text}");
    }
}
