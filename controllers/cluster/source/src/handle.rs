//! The handle for sending commands to a source.

use futures::future::BoxFuture;
use model::{Collection, TargetKey};
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::Instant;

use crate::declaration::TargetDeclaration;
use crate::watch::cursor::Cursor;

/// How many commands may wait. A sender waits for room; the source never waits for a sender.
const INBOX_SIZE: usize = 32;

/// Creates the two ends of a source's inbox.
pub fn channel() -> (SourceHandle, Inbox) {
    let (sender, receiver) = mpsc::channel(INBOX_SIZE);
    (SourceHandle { sender }, Inbox(receiver))
}

/// The receiving end of the command channel; pass it to [`Source::run`](crate::Source::run).
#[derive(Debug)]
pub struct Inbox(pub(crate) mpsc::Receiver<Command>);

/// Sends commands to a source. Cheap to clone.
#[derive(Debug, Clone)]
pub struct SourceHandle {
    sender: mpsc::Sender<Command>,
}

/// The source has ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the source has stopped; get a handle to the current one")]
pub struct SourceGone;

type Cursors = Vec<watch::Receiver<Cursor>>;

/// A command for a source.
#[derive(Debug)]
pub(crate) enum Command {
    /// Mirror this target as declared.
    Declare(TargetDeclaration),
    /// Stop reading for the target, and return the cursors of the watches that can still deliver.
    Drain(TargetKey, oneshot::Sender<Cursors>),
    /// Stop mirroring the target.
    Withdraw(TargetKey),
    /// Observe one collection of the target again, or all of them.
    Resync(TargetKey, Option<Collection>),
    /// Return the cursors of the target's watches.
    Cursors(TargetKey, oneshot::Sender<Cursors>),
    /// Refresh discovery now.
    RefreshDiscovery,
    /// Stop reading, deliver what was read, and end.
    Finish,
}

impl SourceHandle {
    /// Mirrors a target, or changes what is mirrored for it. Watches that the declaration does not touch run
    /// on.
    ///
    /// # Errors
    /// Fails when the source has ended.
    pub async fn declare(&self, declaration: TargetDeclaration) -> Result<(), SourceGone> {
        self.send(Command::Declare(declaration)).await
    }

    /// Stops the target's watches from reading until it is withdrawn or gets another sink. The returned future waits
    /// until what they have read is accepted, unless intake is paused.
    pub async fn drain(&self, target: TargetKey) -> BoxFuture<'static, ()> {
        let (reply, cursors) = oneshot::channel();
        let _gone = self.send(Command::Drain(target, reply)).await;
        Box::pin(async move {
            let cursors = cursors.await.unwrap_or_default();
            wait_until_past(cursors, Instant::now()).await;
        })
    }

    /// Stops every watch of the target. What was not delivered yet is dropped, and its checkpoints stay.
    ///
    /// # Errors
    /// Fails when the source has ended.
    pub async fn withdraw(&self, target: TargetKey) -> Result<(), SourceGone> {
        self.send(Command::Withdraw(target)).await
    }

    /// Asks for a fresh snapshot of one collection, or of every collection of the target. A delivery that is under way
    /// is finished first.
    ///
    /// # Errors
    /// Fails when the source has ended.
    pub async fn resync(
        &self,
        target: TargetKey,
        collection: Option<Collection>,
    ) -> Result<(), SourceGone> {
        self.send(Command::Resync(target, collection)).await
    }

    /// Waits until every change that the target's watches read before `moment` is accepted, or its watch has ended.
    pub async fn accepted_before(&self, target: TargetKey, moment: Instant) {
        let (reply, cursors) = oneshot::channel();
        let _gone = self.send(Command::Cursors(target, reply)).await;
        wait_until_past(cursors.await.unwrap_or_default(), moment).await;
    }

    /// Asks the cluster now what it serves, for callers who know that it changed.
    ///
    /// # Errors
    /// Fails when the source has ended.
    pub async fn refresh_discovery(&self) -> Result<(), SourceGone> {
        self.send(Command::RefreshDiscovery).await
    }

    /// Ends the source once its watches have delivered what they have read. Unlike its cancellation, that lets each
    /// change wait for its author.
    pub async fn finish(&self) {
        let _gone = self.send(Command::Finish).await;
    }

    async fn send(&self, command: Command) -> Result<(), SourceGone> {
        self.sender.send(command).await.map_err(|_| SourceGone)
    }
}

async fn wait_until_past(cursors: Cursors, moment: Instant) {
    for mut cursor in cursors {
        let is_past = |cursor: &Cursor| {
            cursor
                .oldest_unaccepted
                .is_none_or(|read_at| read_at > moment)
        };
        let _has_ended = cursor.wait_for(is_past).await.is_err();
    }
}
