//! The supervisor loop that owns all actors.

mod edit_records;
mod leaving;
mod local_stores;
mod published;
mod restarts;
mod shutdown;
mod sources;
mod targets;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use model::{GitBranchKey, KubeProviderKey, TargetKey};
use status_store::DirectoryWriter;
use tokio::sync::mpsc;
use tokio::task::{Id, JoinSet};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use writer::journal::{Backup, ExternalJournals, JournalKey};
use writer::record::Recorder;
use writer::{BranchMessage, Clock, Occurrence};

use crate::order::{
    BranchOrder, BranchSigning, BranchWriter, Command, SourceOrder, SupervisorHandle,
};
use crate::placement::{Incarnation, Placements};
use crate::restarts::{ActorKey, Restarts};
use crate::workers::{BranchSlot, Lookups, SourceSlot, enlist_branch, enlist_source};

/// How many commands may wait.
const INBOX_CAPACITY: usize = 64;

/// Configuration and shared dependencies of the actors.
#[derive(Clone)]
pub struct Settings {
    /// Directory for local stores and journals.
    pub data_dir: PathBuf,
    pub branch: writer::Settings,
    pub source: source::Settings,
    pub clock: Arc<dyn Clock>,
    /// Channel for occurrences that become Events.
    pub occurrences: mpsc::Sender<Occurrence>,
    pub branch_metrics: writer::metrics::Metrics,
    pub source_metrics: source::Metrics,
    /// Optional recorder of the branch writers' steps.
    pub recorder: Option<Recorder>,
    /// Time that branch writers get to publish their pending writes at shutdown.
    pub shutdown_budget: Duration,
    /// With `None`, no template is run.
    pub helm: Option<crate::HelmSettings>,
}

/// Owns the branch writers and sources, and restarts them when they fail.
pub struct Supervisor {
    settings: Settings,
    commands: mpsc::Receiver<Command>,
    directory: DirectoryWriter,
    lookups: Lookups,
    branches: BTreeMap<GitBranchKey, BranchSlot>,
    /// Every usable KubeProvider; `sources` has those that a target uses.
    providers: BTreeMap<KubeProviderKey, SourceOrder>,
    sources: BTreeMap<KubeProviderKey, SourceSlot>,
    placements: Placements,
    /// The requests that follow the first configuration of their targets.
    restores: BTreeMap<TargetKey, writer::message::RecordRequest>,
    checkpoints: source::Checkpoints,
    actors: JoinSet<()>,
    who: BTreeMap<Id, ActorKey>,
    restarts: Restarts<RestartKind>,
    next_incarnation: Incarnation,
    /// Aborts all Git sessions.
    calls: CancellationToken,
    drain: Option<shutdown::Drain>,
    edit_records: edit_records::SaverSlot,
}

/// The actor to restart.
enum RestartKind {
    Branch(Box<BranchOrder>),
    Source(Box<SourceOrder>),
}

impl Supervisor {
    /// Creates an empty supervisor and its handle. The supervisor publishes its running actors to `directory`.
    pub fn new(settings: Settings, directory: DirectoryWriter) -> (Self, SupervisorHandle) {
        let (sender, commands) = mpsc::channel(INBOX_CAPACITY);
        let edit_records = edit_records::SaverSlot::new();
        let handle = SupervisorHandle {
            commands: sender,
            directory: directory.reader(),
            checkpoints: source::Checkpoints::default(),
            record_problems: edit_records.problems(),
        };
        let mut lookups = Lookups::default();
        lookups.catalogs.helm = settings
            .helm
            .clone()
            .map(|it| Arc::new(helm_service::Service::new(it)));
        let supervisor = Self {
            settings,
            commands,
            directory,
            lookups,
            branches: BTreeMap::new(),
            restores: BTreeMap::new(),
            providers: BTreeMap::new(),
            sources: BTreeMap::new(),
            placements: Placements::default(),
            checkpoints: handle.checkpoints.clone(),
            actors: JoinSet::new(),
            who: BTreeMap::new(),
            restarts: Restarts::default(),
            next_incarnation: 1,
            calls: CancellationToken::new(),
            drain: None,
            edit_records,
        };
        (supervisor, handle)
    }

    /// Makes every branch writer check the fence before each push.
    pub fn use_fence(&mut self, fence: Arc<dyn writer::cycle::Fence>) {
        self.lookups.fence = Some(fence);
    }

    /// Keeps the journals in an external store instead of the data directory.
    pub fn use_external_journals(&mut self, journals: ExternalJournals) {
        self.lookups.external_journals = Some(journals);
    }

    /// Also keeps the journals of the data directory in a backup.
    pub fn use_backup(&mut self, backup: Backup) {
        self.lookups.backup = Some(backup);
    }

    /// Runs until the token is cancelled, then stops the watches, lets the branch writers make their final push and
    /// returns once all have exited. Call [`SupervisorHandle::drain`] first. Dropping the future aborts all Git
    /// sessions.
    pub async fn run(mut self, shutdown: CancellationToken) {
        let _abort_sessions = self.calls.clone().drop_guard();
        loop {
            let drain_check = self.next_drain_check();
            tokio::select! { biased;
                () = shutdown.cancelled() => break,
                Some(ended) = self.actors.join_next_with_id() => self.take_end(ended),
                () = wait_for(self.restarts.next()) => self.restart_due(),
                () = wait_for(drain_check) => {}
                command = self.commands.recv() => match command {
                    Some(command) => self.obey(command).await,
                    None => break,
                },
            }
            self.send_due().await;
            self.advance_drain().await;
        }
        self.end().await;
        self.edit_records.stop().await;
    }

    async fn obey(&mut self, command: Command) {
        match command {
            Command::ForgetBranch(key, uid) => self.forget_branch(&key, &uid),
            Command::KeepBranch(order) => self.keep_branch(*order).await,
            Command::RetireBranch(key) => self.retire_branch(&key).await,
            Command::Protect(key, journal_key) => self.protect(&key, journal_key),
            Command::Sign(key, signing) => self.sign(&key, signing).await,
            Command::PushNotice(key) => {
                if let Some(slot) = self.branches.get(&key) {
                    let _gone = slot.handle.notify(BranchMessage::PushNotice).await;
                }
            }
            Command::WriterOf(target, reply) => {
                let placement = self.placements.get(&target);
                let slot =
                    placement.and_then(|placement| self.branches.get(&placement.order.branch));
                let _gone =
                    reply.send(slot.filter(|slot| !slot.retiring).map(|slot| BranchWriter {
                        branch: slot.order.identity.branch.clone(),
                        handle: slot.handle.clone(),
                    }));
            }
            Command::MirrorOf(target, reply) => {
                let _gone = reply.send(self.lookups.mirrors.now().get(&target).cloned());
            }
            Command::Refresh(key) => {
                if let Some(slot) = self.branches.get(&key) {
                    let _gone = slot.handle.notify(BranchMessage::Refresh).await;
                }
            }
            Command::KeepSource(order) => self.set_provider(*order),
            Command::DropSource(key) => self.remove_provider(&key),
            Command::Mirror(order) => self.mirror(*order).await,
            Command::DrainTargets(leaving, reply) => {
                drop(reply.send(self.drain_targets(&leaving).await));
            }
            Command::Pause(target) => self.pause(&target).await,
            Command::Resume(target) => self.resume(&target).await,
            Command::Withdraw(target) => self.withdraw(&target).await,
            Command::Evict(target) => self.evict(&target).await,
            Command::NoteTarget(target) => self.publish_existence(&target),
            Command::ForgetTarget(target) => {
                self.evict(&target).await;
                self.publish_deletion(&target);
            }
            Command::EvictRecovered(key, except) => {
                if let Some(slot) = self.branches.get(&key) {
                    let message = BranchMessage::EvictRecovered { except };
                    let _gone = slot.handle.notify(message).await;
                }
            }
            Command::Resync(target, collection) => {
                if let Some(source) = self.source_of(&target) {
                    let _gone = source.resync(target, collection).await;
                }
            }
            Command::SourceOf(target, reply) => drop(reply.send(self.source_of(&target).cloned())),
            Command::Record(target, request) => {
                let placement = self.placements.get(&target);
                if let Some(slot) = placement.and_then(|it| self.branches.get(&it.order.branch)) {
                    let _gone = slot
                        .handle
                        .notify(BranchMessage::Record(target, request))
                        .await;
                }
            }
            Command::RestoreFirst(target, request) => drop(self.restores.insert(target, request)),
            Command::DropStrayStores(live) => {
                self.drop_stray_stores(live);
                self.keep_edit_records();
            }
            Command::Barrier(reply) => drop(reply),
            Command::Drain {
                is_journal_durable,
                done,
            } => self.begin_drain(is_journal_durable, done),
        }
    }

    async fn keep_branch(&mut self, mut order: BranchOrder) {
        let key = order.identity.key.clone();
        let Some(slot) = self.branches.get_mut(&key) else {
            let again = RestartKind::Branch(Box::new(order));
            return self.start_unless_waiting(&ActorKey::Branch(key), again);
        };
        let same_writer = slot.order.identity == order.identity
            && slot.order.uid == order.uid
            && slot.proposal.is_some() == order.pull_request.is_some()
            && slot.order.provider == order.provider
            && slot.order.provider_uid == order.provider_uid;
        let starts_pull_requests = slot.order.uid == order.uid
            && order.pull_request.is_some()
            && order.identity.parent.as_ref() == Some(&slot.order.identity.branch);
        if starts_pull_requests {
            // A retiring writer would drop what the host refuses. This one stops as at a shutdown, and leaves its journal.
            (slot.successor, slot.retiring) = (Some(order), true);
            return slot.cancel.cancel();
        }
        if slot.retiring || !same_writer {
            slot.successor = Some(order);
            return self.retire(&key).await;
        }
        if let Some((proposal, settings)) = slot.proposal.as_ref().zip(order.pull_request.clone()) {
            proposal.configure(settings);
        }
        if slot.order.committer != order.committer {
            let _gone = slot
                .handle
                .notify(BranchMessage::UseCommitter(order.committer.clone()))
                .await;
        }
        if slot.order.remote_stamp != order.remote_stamp {
            match (order.remote)(slot.calls.clone()) {
                Ok(remote) => {
                    let _gone = slot.handle.use_remote(remote).await;
                }
                Err(error) => {
                    tracing::error!(branch = %key, "cannot use the new credential: {error}");
                    return;
                }
            }
        }
        match &order.journal_key {
            Some(_) => drop(slot.journal_key.set(order.journal_key.clone())),
            // Keep the current key while none is available: it was valid.
            None => order.journal_key.clone_from(&slot.order.journal_key),
        }
        let signing = order.signing.clone();
        // The stored order records which key is in use.
        order.signing.clone_from(&slot.order.signing);
        let has_new_endpoint = slot.order.remote_stamp != order.remote_stamp;
        slot.order = order;
        if has_new_endpoint {
            self.publish_targets();
        }
        self.sign(&key, signing).await;
    }

    async fn sign(&mut self, key: &GitBranchKey, signing: Option<BranchSigning>) {
        let Some(slot) = self.branches.get_mut(key) else {
            return;
        };
        let stamp =
            |signing: &Option<BranchSigning>| signing.as_ref().map(|signing| signing.stamp.clone());
        if stamp(&slot.order.signing) != stamp(&signing) {
            self.lookups.keys.sign(key, signing.as_ref());
            slot.order.signing = signing;
            // Writes that waited for a key can be retried immediately.
            let _gone = slot.handle.notify(BranchMessage::CredentialChanged).await;
        }
    }

    fn protect(&mut self, key: &GitBranchKey, journal_key: JournalKey) {
        if let Some(slot) = self.branches.get_mut(key) {
            slot.order.journal_key = Some(journal_key.clone());
            slot.journal_key.set(Some(journal_key));
        }
    }

    async fn retire_branch(&mut self, key: &GitBranchKey) {
        if let Some(RestartKind::Branch(order)) =
            self.restarts.forget(&ActorKey::Branch(key.clone()))
        {
            self.remove_store(key, &order.uid);
        }
        if let Some(slot) = self.branches.get_mut(key) {
            slot.successor = None;
            self.retire(key).await;
        }
    }

    async fn retire(&mut self, key: &GitBranchKey) {
        let Some(slot) = self.branches.get_mut(key) else {
            return;
        };
        if !slot.retiring {
            slot.retiring = true;
            let _gone = slot.handle.notify(BranchMessage::Retire).await;
        }
    }

    fn start_branch(&mut self, order: BranchOrder) {
        let incarnation = self.new_incarnation();
        let key = order.identity.key.clone();
        let calls = self.calls.child_token();
        self.lookups.keys.sign(&key, order.signing.as_ref());
        match enlist_branch(&order, incarnation, &self.settings, &self.lookups, calls) {
            Ok((mut actor, slot)) => {
                let proposed_on = slot.proposal.is_some().then(|| key.clone());
                actor
                    .report_changes_to(self.directory.changes().recorder(incarnation, proposed_on));
                let cancel = slot.cancel.clone();
                let name = key.clone();
                let ended = async move {
                    let unpublished = actor.run(cancel.clone()).await;
                    if unpublished > 0 {
                        // Changes lost with a branch are counted when its journal is removed.
                        let kept = cancel.is_cancelled();
                        tracing::warn!(branch = %name, unpublished, kept_in_journal = kept, "stopped with writes that were not published");
                    }
                };
                let id = self.actors.spawn(ended).id();
                self.who.insert(id, ActorKey::Branch(key.clone()));
                self.branches.insert(key, slot);
                self.publish_directory();
            }
            Err(error) => {
                tracing::error!(branch = %key, "cannot start the branch writer: {error}");
                let again = RestartKind::Branch(Box::new(order));
                self.start_later(ActorKey::Branch(key), again, Duration::ZERO);
            }
        }
    }

    fn keep_source(&mut self, order: SourceOrder) {
        match self.sources.get(&order.key) {
            None => {
                let who = ActorKey::Source(order.key.clone());
                self.start_unless_waiting(&who, RestartKind::Source(Box::new(order)));
            }
            Some(slot) if slot.order.stamp == order.stamp => {}
            Some(_) => {
                self.drop_source(&order.key);
                self.start_source(order);
            }
        }
    }

    fn drop_source(&mut self, key: &KubeProviderKey) {
        self.restarts.forget(&ActorKey::Source(key.clone()));
        if let Some(slot) = self.sources.remove(key) {
            slot.cancel.cancel();
            self.publish_directory();
        }
    }

    fn start_source(&mut self, order: SourceOrder) {
        let incarnation = self.new_incarnation();
        let (slot, publishers, inbox) = enlist_source(&order, incarnation);
        let key = order.key.clone();
        let clock = Arc::clone(&self.settings.clock);
        let source = source::Source {
            key: key.clone(),
            connection: order.connection.clone(),
            settings: self.settings.source.clone(),
            publishers,
            clock: Arc::new(move || clock.now()),
            metrics: self.settings.source_metrics.clone(),
            checkpoints: self.checkpoints.clone(),
        };
        let run = source.run(inbox, slot.cancel.clone());
        let id = self.actors.spawn(run).id();
        self.who.insert(id, ActorKey::Source(key.clone()));
        self.sources.insert(key, slot);
        self.publish_directory();
    }

    fn new_incarnation(&mut self) -> Incarnation {
        self.next_incarnation += 1;
        self.next_incarnation
    }
}

async fn wait_for(at: Option<Instant>) {
    match at {
        Some(at) => tokio::time::sleep_until(at).await,
        None => std::future::pending().await,
    }
}
