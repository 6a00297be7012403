//! The handle for sending messages to a branch writer.

use std::sync::Arc;

use model::{Delivery, Snapshot, Uid};
use status_store::{IntakeState, Reader};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot, watch};
use writer_state::save::{Save, SaveStatuses};

use crate::message::BranchMessage;
use crate::shell::Clock;

/// Maximum number of queued payload messages.
pub(crate) const PAYLOAD_CAPACITY: usize = 128;
/// Inbox slots reserved for messages that must never wait behind payload.
pub(crate) const LIFECYCLE_CAPACITY: usize = 32;

/// The branch writer is gone.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the branch writer has stopped")]
pub struct Closed;

/// Sends messages to one branch writer. Cloning is cheap.
#[derive(Clone)]
pub struct BranchHandle {
    pub(crate) inbox: mpsc::Sender<Envelope>,
    pub(crate) capacity: Arc<Semaphore>,
    pub(crate) intake: watch::Receiver<IntakeState>,
    pub(crate) saves: Reader<SaveStatuses>,
    pub(crate) clock: Arc<dyn Clock>,
}

/// A queued message and its inbox permit.
pub(crate) struct Envelope {
    pub(crate) arrived: model::Now,
    pub(crate) item: InboxItem,
    /// Signalled once the state machine has the message and, for a change, the journal has it too.
    pub(crate) ack: Option<oneshot::Sender<()>>,
    /// Released once the state machine has the message.
    pub(crate) capacity: Option<OwnedSemaphorePermit>,
}

pub(crate) enum InboxItem {
    /// A change, which gets its number when it is taken.
    Delivery(Box<Delivery>),
    /// A save, which is numbered like a change.
    Save(Arc<Save>),
    /// A message for the machine.
    Message(BranchMessage),
    /// A replacement remote. It contains credentials, so it goes to the shell and never to the state machine.
    Remote(Box<dyn repository::Remote>),
}

impl BranchHandle {
    /// Delivers one change. Waits while intake is paused or the inbox is full. On return, the change is in the journal
    /// and the state machine. If the future is dropped early, the change may or may not be accepted.
    ///
    /// # Errors
    /// Returns [`Closed`] when the branch writer has stopped.
    pub async fn offer(&self, delivery: Delivery) -> Result<(), Closed> {
        self.enqueue(delivery).await?.await
    }

    /// Like [`offer`](Self::offer), but returns as soon as the change's position in the order is fixed. The change is
    /// accepted when the returned future completes.
    ///
    /// # Errors
    /// Returns [`Closed`] when the branch writer has stopped.
    pub async fn enqueue(
        &self,
        delivery: Delivery,
    ) -> Result<impl Future<Output = Result<(), Closed>> + Send + use<>, Closed> {
        self.payload(InboxItem::Delivery(Box::new(delivery))).await
    }

    /// Delivers a snapshot of a collection, waiting like [`offer`](Self::offer).
    ///
    /// # Errors
    /// Returns [`Closed`] when the branch writer has stopped.
    pub async fn snapshot(&self, snapshot: Snapshot) -> Result<(), Closed> {
        let message = BranchMessage::Snapshot(Box::new(snapshot));
        self.payload(InboxItem::Message(message)).await?.await
    }

    /// Sends a message without object content. Never waits behind payload.
    ///
    /// # Errors
    /// Returns [`Closed`] when the branch writer has stopped.
    pub async fn notify(&self, message: BranchMessage) -> Result<(), Closed> {
        debug_assert!(
            !message.is_payload(),
            "payload goes through offer or snapshot"
        );
        self.send(InboxItem::Message(message), None, None).await
    }

    /// Submits a save. [`saves`](Self::saves) reports its progress.
    ///
    /// # Errors
    /// Returns [`Closed`] when the branch writer has stopped.
    pub async fn save(&self, save: Save) -> Result<(), Closed> {
        self.send(InboxItem::Save(Arc::new(save)), None, None).await
    }

    /// Returns the status of every save. The last one can still be read after the branch writer has stopped.
    pub fn saves(&self) -> Reader<SaveStatuses> {
        self.saves.clone()
    }

    /// Drops a finished save once its outcome has been reported.
    ///
    /// # Errors
    /// Returns [`Closed`] when the branch writer has stopped.
    pub async fn forget_save(&self, uid: Uid) -> Result<(), Closed> {
        self.notify(BranchMessage::ForgetSave(uid)).await
    }

    /// Replaces the remote after a credential change; the next cycle uses it.
    ///
    /// # Errors
    /// Returns [`Closed`] when the branch writer has stopped.
    pub async fn use_remote(&self, remote: Box<dyn repository::Remote>) -> Result<(), Closed> {
        self.send(InboxItem::Remote(remote), None, None).await
    }

    /// Returns whether the branch takes nothing in at the moment.
    pub fn intake_paused(&self) -> bool {
        *self.intake.borrow() == IntakeState::Paused
    }

    async fn payload(
        &self,
        item: InboxItem,
    ) -> Result<impl Future<Output = Result<(), Closed>> + Send + use<>, Closed> {
        let mut intake = self.intake.clone();
        intake
            .wait_for(|state| *state == IntakeState::Open)
            .await
            .map_err(|_| Closed)?;
        let capacity = Arc::clone(&self.capacity)
            .acquire_owned()
            .await
            .map_err(|_| Closed)?;
        let (ack, answer) = oneshot::channel();
        self.send(item, Some(ack), Some(capacity)).await?;
        Ok(async move { answer.await.map_err(|_| Closed) })
    }

    async fn send(
        &self,
        item: InboxItem,
        ack: Option<oneshot::Sender<()>>,
        capacity: Option<OwnedSemaphorePermit>,
    ) -> Result<(), Closed> {
        let envelope = Envelope {
            arrived: self.clock.now(),
            item,
            ack,
            capacity,
        };
        self.inbox.send(envelope).await.map_err(|_| Closed)
    }
}
