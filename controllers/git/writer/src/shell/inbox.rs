//! Takes messages from the inbox, and collects those that the journal has to store into batches.

use writer_state::save::AcceptedSave;

use super::BranchActor;
use super::journal_writer::{Batch, Destination};
use crate::handle::{Envelope, InboxItem};
use crate::message::{Accepted, BranchMessage, Event};
use crate::pull_request::ReadRequest;

impl BranchActor {
    /// Stops accepting messages. Queued ones are handled first, then `final_event`.
    pub(super) fn close_inbox(&mut self, final_event: Event) {
        self.inbox.close();
        self.is_accepting = false;
        while let Ok(envelope) = self.inbox.try_recv() {
            self.waiting.push_back(envelope);
        }
        // Shutdown does not wait for a retiring branch.
        self.final_event = Some(final_event);
    }

    /// Queues the inbox's messages in order.
    pub(super) fn receive(&mut self, envelope: Option<Envelope>) {
        let Some(envelope) = envelope else {
            // All handles were dropped, so no more messages will come.
            return self.close_inbox(Event::ShutDown);
        };
        self.waiting.push_back(envelope);
        while let Ok(envelope) = self.inbox.try_recv() {
            self.waiting.push_back(envelope);
        }
    }

    pub(super) fn can_take_waiting(&self) -> bool {
        !self.journal_writer.is_busy() && (!self.waiting.is_empty() || self.final_event.is_some())
    }

    /// Takes queued messages, up to one journal batch. Returns those that need no disk write.
    pub(super) fn take_waiting(&mut self) -> Batch {
        let mut batch = Batch::default();
        while let Some(envelope) = self.waiting.pop_front() {
            // A target's folder must be known before a change for it is journaled.
            let is_settings = matches!(
                envelope.item,
                InboxItem::Message(BranchMessage::ConfigureTarget(_))
            );
            if is_settings && batch.has_deliveries() {
                self.waiting.push_front(envelope);
                break;
            }
            self.add_to_batch(envelope, &mut batch);
            if is_settings {
                break;
            }
        }
        let ready = if batch.has_deliveries() {
            self.journal_writer.write(batch)
        } else {
            Some(batch)
        };
        let mut ready = ready.unwrap_or_default();
        if self.waiting.is_empty() && !self.journal_writer.is_busy() {
            ready.events.extend(self.final_event.take());
        }
        ready
    }

    fn add_to_batch(&mut self, envelope: Envelope, batch: &mut Batch) {
        let arrived = envelope.arrived;
        let message = match envelope.item {
            InboxItem::Delivery(delivery) => {
                batch.destinations.push(Destination {
                    folder: self.state.folder_of(&delivery.target),
                    base: self.state.base_of(&delivery.target),
                });
                let number = self.journal_writer.number();
                let delivery = *delivery;
                BranchMessage::Deliver(Box::new(Accepted { number, delivery }))
            }
            InboxItem::Save(save) => BranchMessage::Save(AcceptedSave {
                number: self.journal_writer.number(),
                arrived: arrived.wall,
                save,
            }),
            InboxItem::Message(message) => message,
            InboxItem::Remote(remote) => {
                self.next_remote = Some(remote);
                BranchMessage::CredentialChanged
            }
        };
        if let (Some(proposal), BranchMessage::Refresh) = (&self.proposal, &message) {
            proposal.request_read(ReadRequest::Now);
        }
        let event = Event::Received { arrived, message };
        if matches!(
            event,
            Event::Received {
                message: BranchMessage::Retire,
                ..
            }
        ) {
            return self.close_inbox(event);
        }
        batch.events.push(event);
        batch.acks.extend(envelope.ack);
        batch.capacity.extend(envelope.capacity);
    }
}
