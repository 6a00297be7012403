//! Requests to the supervisor, and the handle that sends them.

use std::collections::BTreeSet;
use std::sync::Arc;

use futures::future::BoxFuture;
use manifests::Encryption;
use model::{
    Collection, GitBranchKey, GitProviderKey, KubeProviderKey, Millis, Signature, TargetKey, Uid,
};
use source::{Checkpoints, Connection, RuleDeclaration, SourceHandle};
use status_store::{DirectoryReader, StreamState};
use tokio::sync::{mpsc, oneshot};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use writer::journal::JournalKey;
use writer::{BranchIdentity, SigningKey, TargetConfig};

/// Creates a remote. Called whenever a branch writer starts or its credential changes. Cancelling the token aborts the
/// running session with an error and prevents new ones.
pub type RemoteFactory =
    Arc<dyn Fn(CancellationToken) -> Result<Box<dyn writer::Remote>, String> + Send + Sync>;

/// Returns the current signing key, or the reason why it is unavailable. Called from a thread that may block.
pub type SigningSource = Arc<dyn Fn() -> Result<Arc<SigningKey>, String> + Send + Sync>;

/// The supervisor has stopped because the process is shutting down.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the operator is shutting down")]
pub struct SupervisorGone;

/// Desired state of a branch writer.
#[derive(Clone)]
pub struct BranchOrder {
    pub identity: BranchIdentity,
    /// UID of the `GitBranch`; also names its local store.
    pub uid: Uid,
    /// When the `GitBranch` was created, in wall-clock milliseconds since 1970.
    pub created_at: Millis,
    /// The provider whose credential it uses.
    pub provider: GitProviderKey,
    /// UID of the provider. A different one starts a new writer that inherits nothing from the old one.
    pub provider_uid: Uid,
    pub committer: Signature,
    /// Source of the signing key; `None` leaves commits unsigned.
    pub signing: Option<BranchSigning>,
    /// Key for sensitive content in the journal; without it such content is not journaled. A running writer uses a new
    /// key from the next change on, and keeps its current key while this is `None`.
    pub journal_key: Option<JournalKey>,
    /// Changes whenever the remote's configuration does, such as with the Secret's resourceVersion.
    pub remote_stamp: String,
    pub remote: RemoteFactory,
    /// What `remote` connects to. Without it, no chart in another repository is read.
    pub endpoint: Option<repository::Endpoint>,
    /// Set if the branch is proposed in pull requests. Adding or removing it starts a new writer.
    pub pull_request: Option<writer::PullRequestOrder>,
}

/// Source of a branch's signing key.
#[derive(Clone)]
pub struct BranchSigning {
    /// Identifies the key's location. Equal stamps mean the same location, though the key there may have changed.
    pub stamp: String,
    pub source: SigningSource,
}

/// Desired state of a source.
#[derive(Clone)]
pub struct SourceOrder {
    pub key: KubeProviderKey,
    /// Changes whenever the connection does; a different stamp starts a new source.
    pub stamp: String,
    pub connection: Connection,
}

/// Desired state of a mirrored target.
#[derive(Debug, Clone, PartialEq)]
pub struct MirrorOrder {
    /// The UID of the `GitTarget`.
    pub uid: Uid,
    /// The branch that it writes.
    pub branch: GitBranchKey,
    /// The source that it mirrors from.
    pub source: KubeProviderKey,
    /// The target's settings for the branch writer.
    pub config: TargetConfig,
    /// Encryption settings; with `None`, sensitive objects are refused.
    pub encryption: Option<TargetEncryption>,
    /// Tells what the appliers of its objects have to do with the folder; `None` if it ignores them.
    pub appliers: Option<source::ApplierLookup>,
    /// What its source's grants let it mirror.
    pub grant: source::SourceScope,
    /// What the management cluster of its appliers grants it, if it has one.
    pub hub_namespaces: Option<helm_service::NamespaceUnion>,
    /// Its login for a chart repository.
    pub chart_login: Option<crate::ChartLogin>,
    /// The rules that select the mirrored objects.
    pub rules: Vec<RuleDeclaration>,
    /// Generation of this order, so that status store readers can see which one a view reflects.
    pub generation: u64,
}

/// Encryption settings for a target's sensitive objects.
#[derive(Debug, Clone)]
pub struct TargetEncryption {
    /// Identifies the recipients and available keys without revealing a private key. Equal stamps mean equal keys.
    pub stamp: String,
    pub encryption: Arc<Encryption>,
}

impl PartialEq for TargetEncryption {
    fn eq(&self, other: &Self) -> bool {
        self.stamp == other.stamp
    }
}

/// A running branch writer.
pub struct BranchWriter {
    /// The branch that it writes.
    pub branch: model::BranchName,
    pub handle: writer::BranchHandle,
}

/// Sends requests to the supervisor. Cloning is cheap.
#[derive(Clone)]
pub struct SupervisorHandle {
    pub(crate) commands: mpsc::Sender<Command>,
    pub(crate) directory: DirectoryReader,
    pub(crate) checkpoints: Checkpoints,
    pub(crate) record_problems: status_store::Reader<crate::RecordProblems>,
}

/// The targets to drain.
pub(crate) enum Leaving {
    Target(TargetKey),
    Branch(GitBranchKey),
}

pub(crate) enum Command {
    KeepBranch(Box<BranchOrder>),
    RetireBranch(GitBranchKey),
    ForgetBranch(GitBranchKey, Uid),
    Sign(GitBranchKey, Option<BranchSigning>),
    Protect(GitBranchKey, JournalKey),
    Refresh(GitBranchKey),
    PushNotice(GitBranchKey),
    WriterOf(TargetKey, oneshot::Sender<Option<BranchWriter>>),
    MirrorOf(
        TargetKey,
        oneshot::Sender<Option<Arc<crate::RunningTarget>>>,
    ),
    SourceOf(TargetKey, oneshot::Sender<Option<SourceHandle>>),
    Record(TargetKey, writer::message::RecordRequest),
    RestoreFirst(TargetKey, writer::message::RecordRequest),
    KeepSource(Box<SourceOrder>),
    DropSource(KubeProviderKey),
    Mirror(Box<MirrorOrder>),
    DrainTargets(Leaving, oneshot::Sender<Vec<BoxFuture<'static, ()>>>),
    Pause(TargetKey),
    Resume(TargetKey),
    Withdraw(TargetKey),
    Evict(TargetKey),
    NoteTarget(TargetKey),
    ForgetTarget(TargetKey),
    EvictRecovered(GitBranchKey, BTreeSet<TargetKey>),
    Resync(TargetKey, Option<Collection>),
    DropStrayStores(BTreeSet<Uid>),
    Barrier(oneshot::Sender<()>),
    Drain {
        is_journal_durable: bool,
        done: oneshot::Sender<()>,
    },
}

impl SupervisorHandle {
    /// Returns the directory of running actors.
    pub fn directory(&self) -> &DirectoryReader {
        &self.directory
    }

    /// Returns what is wrong with the stored records of edits.
    pub fn record_problems(&self) -> &status_store::Reader<crate::RecordProblems> {
        &self.record_problems
    }

    /// Returns the checkpoints of the watches, which the caller restores and stores.
    pub fn checkpoints(&self) -> &Checkpoints {
        &self.checkpoints
    }

    /// Returns whether a branch writer runs for the `GitBranch`, also while it drains.
    pub fn runs_branch(&self, key: &GitBranchKey) -> bool {
        self.directory.now().branches.contains_key(key)
    }

    /// Ensures that a branch writer runs. Repeated calls apply the differences: a new credential or committer goes to
    /// the running writer, and a new UID replaces the writer once it has drained. Calls do not shorten the restart
    /// backoff of a crashed writer.
    ///
    /// # Errors
    /// Fails when the supervisor has stopped.
    pub async fn keep_branch(&self, order: BranchOrder) -> Result<(), SupervisorGone> {
        self.send(Command::KeepBranch(Box::new(order))).await
    }

    /// Updates only the signing key source, for a writer that keeps running while its dependencies are not ready. Has
    /// no effect if the writer is not running.
    ///
    /// # Errors
    /// Fails when the supervisor has stopped.
    pub async fn sign(
        &self,
        key: &GitBranchKey,
        signing: Option<BranchSigning>,
    ) -> Result<(), SupervisorGone> {
        self.send(Command::Sign(key.clone(), signing)).await
    }

    /// Updates only the journal key, for a writer that keeps running while its dependencies are not ready. Has no
    /// effect if the writer is not running.
    ///
    /// # Errors
    /// Fails when the supervisor has stopped.
    pub async fn protect(
        &self,
        key: &GitBranchKey,
        journal_key: JournalKey,
    ) -> Result<(), SupervisorGone> {
        self.send(Command::Protect(key.clone(), journal_key)).await
    }

    /// Stops the watches of a branch that is about to be retired, without waiting for their last changes.
    ///
    /// # Errors
    /// Fails when the supervisor has stopped.
    pub async fn stop_watches(&self, key: &GitBranchKey) -> Result<(), SupervisorGone> {
        let (reply, _unread) = oneshot::channel();
        self.send(Command::DrainTargets(Leaving::Branch(key.clone()), reply))
            .await
    }

    /// Drains and stops a branch writer: its writes are published or refused. It is then removed from the directory,
    /// and its local store is deleted.
    ///
    /// # Errors
    /// Fails when the supervisor has stopped.
    pub async fn retire_branch(&self, key: &GitBranchKey) -> Result<(), SupervisorGone> {
        self.drain_targets(Leaving::Branch(key.clone())).await?;
        self.send(Command::RetireBranch(key.clone())).await
    }

    /// Removes the local store and journal that a previous process left for a `GitBranch` UID that is being deleted.
    /// Changes in the journal are lost with their authors; their number is logged, counted and reported. Has no effect
    /// while a writer runs for it, so retire that first.
    ///
    /// # Errors
    /// Fails when the supervisor has stopped.
    pub async fn forget_branch(&self, key: &GitBranchKey, uid: &Uid) -> Result<(), SupervisorGone> {
        let command = Command::ForgetBranch(key.clone(), uid.clone());
        self.send(command).await
    }

    /// Makes a branch writer read the remote and scan its folders now. Ignored if the writer is not running, since a
    /// writer does this when it starts.
    ///
    /// # Errors
    /// Fails when the supervisor has stopped.
    pub async fn refresh(&self, key: &GitBranchKey) -> Result<(), SupervisorGone> {
        self.send(Command::Refresh(key.clone())).await
    }

    /// Notifies a branch writer that its branch was pushed to.
    ///
    /// # Errors
    /// Fails when the supervisor has stopped.
    pub async fn push_notice(&self, key: &GitBranchKey) -> Result<(), SupervisorGone> {
        self.send(Command::PushNotice(key.clone())).await
    }

    /// Returns a target's branch writer, if it is running and has the target configured.
    ///
    /// # Errors
    /// Fails when the supervisor has stopped.
    pub async fn writer_of(
        &self,
        target: &TargetKey,
    ) -> Result<Option<BranchWriter>, SupervisorGone> {
        let (reply, answer) = oneshot::channel();
        self.send(Command::WriterOf(target.clone(), reply)).await?;
        answer.await.map_err(|_| SupervisorGone)
    }

    /// Waits until the branch writer has every change that the target's watches read before `moment`.
    pub async fn accepted_before(&self, target: &TargetKey, moment: Instant) {
        let (reply, answer) = oneshot::channel();
        let _gone = self.send(Command::SourceOf(target.clone(), reply)).await;
        if let Ok(Some(source)) = answer.await {
            source.accepted_before(target.clone(), moment).await;
        }
    }

    /// Returns a target whose branch writer and source both run.
    pub async fn mirror_of(&self, target: &TargetKey) -> Option<Arc<crate::RunningTarget>> {
        let (reply, answer) = oneshot::channel();
        let _gone = self.send(Command::MirrorOf(target.clone(), reply)).await;
        answer.await.ok()?
    }

    /// Returns a collection of the target whose watch is not streaming.
    pub async fn interrupted_watch(&self, target: &TargetKey) -> Option<Collection> {
        let view = self.mirror_of(target).await?.source.now();
        let mut streams = view.targets.get(target)?.streams.iter();
        let (collection, _) = streams.find(|(_, stream)| stream.state != StreamState::Streaming)?;
        Some(collection.clone())
    }

    /// Passes a request on to the record of a target's unwritten changes.
    ///
    /// # Errors
    /// Fails when the supervisor has stopped.
    pub async fn update_record(
        &self,
        target: &TargetKey,
        request: writer::message::RecordRequest,
    ) -> Result<(), SupervisorGone> {
        self.send(Command::Record(target.clone(), request)).await
    }

    /// Restores the record of a target that is about to be mirrored, before any watch delivers for it.
    ///
    /// # Errors
    /// Fails when the supervisor has stopped.
    pub async fn restore_first(
        &self,
        target: &TargetKey,
        request: writer::message::RecordRequest,
    ) -> Result<(), SupervisorGone> {
        self.send(Command::RestoreFirst(target.clone(), request))
            .await
    }

    /// Returns once the supervisor has carried out every earlier request, or has stopped.
    pub async fn barrier(&self) {
        let (reply, answer) = oneshot::channel();
        let _gone = self.send(Command::Barrier(reply)).await;
        let _gone = answer.await;
    }

    /// Has every branch writer publish its accepted changes, while the watches keep running. Returns once the
    /// supervisor can be stopped. `is_journal_durable` says whether the next process will find the journals.
    pub async fn drain(&self, is_journal_durable: bool) {
        let (done, answer) = oneshot::channel();
        let drain = Command::Drain {
            is_journal_durable,
            done,
        };
        let _gone = self.send(drain).await;
        let _gone = answer.await;
    }

    /// Returns the current resourceVersion of each collection of a target. Those that cannot be read are left out.
    pub async fn fences(&self, target: &TargetKey) -> Vec<(TargetKey, Collection, String)> {
        let Some(mirror) = self.mirror_of(target).await else {
            return Vec::new();
        };
        let view = mirror.source.now();
        let mut reads = Vec::new();
        for (collection, served) in view
            .targets
            .get(target)
            .into_iter()
            .flat_map(|streams| &streams.served)
        {
            let read = mirror
                .connection
                .fence(collection, served, &mirror.settings);
            reads.push(async move { Some((target.clone(), collection.clone(), read.await?)) });
        }
        futures::future::join_all(reads)
            .await
            .into_iter()
            .flatten()
            .collect()
    }

    /// Keeps a source running while a target uses it. Another stamp replaces it.
    ///
    /// # Errors
    /// Fails when the supervisor has stopped.
    pub async fn keep_source(&self, order: SourceOrder) -> Result<(), SupervisorGone> {
        self.send(Command::KeepSource(Box::new(order))).await
    }

    /// Ends a source and every watch on it.
    ///
    /// # Errors
    /// Fails when the supervisor has stopped.
    pub async fn drop_source(&self, key: &KubeProviderKey) -> Result<(), SupervisorGone> {
        self.send(Command::DropSource(key.clone())).await
    }

    /// Mirrors a target. It is remembered, so a branch writer or source that starts later, or again, gets it.
    ///
    /// # Errors
    /// Fails when the supervisor has stopped.
    pub async fn mirror(&self, order: MirrorOrder) -> Result<(), SupervisorGone> {
        self.send(Command::Mirror(Box::new(order))).await
    }

    /// Stops the watches of a target and waits until their changes are published. Withdraw or evict it afterwards.
    ///
    /// # Errors
    /// Fails when the supervisor has stopped.
    pub async fn drain_target(&self, target: &TargetKey) -> Result<(), SupervisorGone> {
        self.drain_targets(Leaving::Target(target.clone())).await
    }

    /// Stops the watches of a target. Its branch writer keeps the folder, and every change that it has accepted.
    ///
    /// # Errors
    /// Fails when the supervisor has stopped.
    pub async fn pause(&self, target: &TargetKey) -> Result<(), SupervisorGone> {
        self.send(Command::Pause(target.clone())).await
    }

    /// Starts the watches of a paused target again, from their checkpoints.
    ///
    /// # Errors
    /// Fails when the supervisor has stopped.
    pub async fn resume(&self, target: &TargetKey) -> Result<(), SupervisorGone> {
        self.send(Command::Resume(target.clone())).await
    }

    /// Stops mirroring a target. Its planned writes are still published.
    ///
    /// # Errors
    /// Fails when the supervisor has stopped.
    pub async fn withdraw(&self, target: &TargetKey) -> Result<(), SupervisorGone> {
        self.send(Command::Withdraw(target.clone())).await
    }

    /// Withdraws a target that was deleted or lost its grant. Its planned writes are published unless
    /// the host refuses them.
    ///
    /// # Errors
    /// Fails when the supervisor has stopped.
    pub async fn evict(&self, target: &TargetKey) -> Result<(), SupervisorGone> {
        self.send(Command::Evict(target.clone())).await
    }

    /// Tells the views that a GitTarget exists, whether or not it can be mirrored.
    ///
    /// # Errors
    /// Fails when the supervisor has stopped.
    pub async fn note_target(&self, target: &TargetKey) -> Result<(), SupervisorGone> {
        self.send(Command::NoteTarget(target.clone())).await
    }

    /// Evicts a deleted GitTarget, and removes it from the views.
    ///
    /// # Errors
    /// Fails when the supervisor has stopped.
    pub async fn forget_target(&self, target: &TargetKey) -> Result<(), SupervisorGone> {
        self.send(Command::ForgetTarget(target.clone())).await
    }

    /// Drops what the previous process left in a branch's journal, except the writes of these targets.
    ///
    /// # Errors
    /// Fails when the supervisor has stopped.
    pub async fn evict_recovered(
        &self,
        branch: &GitBranchKey,
        except: BTreeSet<TargetKey>,
    ) -> Result<(), SupervisorGone> {
        self.send(Command::EvictRecovered(branch.clone(), except))
            .await
    }

    /// Asks for a fresh snapshot of one collection of a target, or of all of them.
    ///
    /// # Errors
    /// Fails when the supervisor has stopped.
    pub async fn resync(
        &self,
        target: &TargetKey,
        collection: Option<Collection>,
    ) -> Result<(), SupervisorGone> {
        self.send(Command::Resync(target.clone(), collection)).await
    }

    /// Removes the local stores of writers whose `GitBranch` is gone, such as one that was deleted while the process
    /// was down. `live` is every `GitBranch` that exists; stores of writers that run are kept anyway.
    ///
    /// # Errors
    /// Fails when the supervisor has stopped.
    pub async fn drop_stray_stores(&self, live: BTreeSet<Uid>) -> Result<(), SupervisorGone> {
        self.send(Command::DropStrayStores(live)).await
    }

    async fn drain_targets(&self, leaving: Leaving) -> Result<(), SupervisorGone> {
        let (reply, answer) = oneshot::channel();
        self.send(Command::DrainTargets(leaving, reply)).await?;
        futures::future::join_all(answer.await.map_err(|_| SupervisorGone)?).await;
        Ok(())
    }

    async fn send(&self, command: Command) -> Result<(), SupervisorGone> {
        self.commands
            .send(command)
            .await
            .map_err(|_| SupervisorGone)
    }
}
