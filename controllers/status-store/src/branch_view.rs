//! The published state of a branch writer and of each target on its branch.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use model::{
    Author, BranchName, Collection, CommitId, Gap, GitBranchKey, Layout, Millis, Refusal,
    RepositoryId, ResourceId, TargetKey, TypeId,
};
use serde::{Deserialize, Serialize};

/// Published state of one branch. Times are wall-clock milliseconds since 1970.
#[derive(Debug, Clone, PartialEq)]
pub struct BranchView {
    /// The `GitBranch` that this writer serves.
    pub key: GitBranchKey,
    pub repository: RepositoryId,
    pub branch: BranchName,
    /// The branch's position on the remote; `None` until the remote has been read.
    pub base: Option<BaseView>,
    /// The newest external commit seen on the branch. Our later commits build on it, so an applier must have requested
    /// it.
    pub foreign: Option<CommitId>,
    pub window: Option<WindowView>,
    /// Planned writes that are not published yet, oldest first.
    pub pending: Vec<PendingView>,
    /// Changes that are accepted and not yet in a window or a pending write.
    pub queued: usize,
    /// Bytes that count against the buffer.
    pub buffered_bytes: usize,
    /// Whether publishing works.
    pub publication: Publication,
    /// Whether new changes are accepted.
    pub intake: IntakeState,
    /// Progress of the drain, once the process is stopping or the branch is being released.
    pub drain: Option<DrainState>,
    /// Whether accepted changes are kept on the disk until they are settled.
    pub journal: JournalState,
    /// Set if the branch is proposed in pull requests.
    pub pull_request: Option<Arc<crate::PullRequestView>>,
    /// The last push that the server accepted.
    pub last_push: Option<PushView>,
    pub targets: BTreeMap<TargetKey, TargetView>,
    /// How far each target is. Not part of its view, because a change of that updates the GitTarget's status.
    pub processed: BTreeMap<TargetKey, crate::Processed>,
    /// The appliers whose claims the targets name.
    pub appliers: BTreeMap<model::ClaimKey, crate::ApplierView>,
}

impl BranchView {
    /// Formats the message for a branch that is queued at the host limiter. `since` is a formatted time.
    pub fn queued_for_host(&self, since: &str) -> String {
        let host = self.repository.host();
        format!("queued since {since}: concurrency limit for {host} reached")
    }
}

/// The branch's last confirmed position on the remote.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BaseView {
    /// The tip, or `None` while the branch is not on the remote.
    pub commit: Option<CommitId>,
    /// When the position was confirmed.
    pub proved_at: Millis,
    /// How the position was confirmed.
    pub proved_by: ProvedBy,
    /// The parent branch, while the branch does not exist on the remote.
    pub parent: Option<ParentView>,
}

/// The operation that confirmed a branch's position.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum ProvedBy {
    /// The server accepted our push.
    Push,
    /// The remote's refs were read.
    Fetch,
}

/// The parent from which a missing branch would be created.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ParentView {
    pub state: ParentState,
    /// The parent's name, when one is known.
    pub branch: Option<BranchName>,
    /// The parent's tip, when it was found.
    pub commit: Option<CommitId>,
}

/// Whether the parent branch exists on the remote.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum ParentState {
    /// The first commit builds on the parent's tip.
    Found,
    /// The parent is not on the remote either, so nothing is written.
    Missing,
    /// The repository is empty: the first commit starts a history.
    Unborn,
}

/// The open commit window.
#[derive(Debug, Clone, PartialEq)]
pub struct WindowView {
    pub author: Author,
    pub target: TargetKey,
    /// Number of objects in the window.
    pub entries: usize,
    /// When it was opened.
    pub opened_at: Millis,
    /// When it closes if nothing more arrives.
    pub closes_at: Millis,
}

/// A planned write that is not published yet.
#[derive(Debug, Clone, PartialEq)]
pub struct PendingView {
    /// The target whose folder it changes.
    pub target: TargetKey,
    /// Number of objects in the write.
    pub objects: usize,
    /// When the write began to wait.
    pub since: Millis,
}

/// Whether publishing works.
#[derive(Debug, Clone, PartialEq)]
pub enum Publication {
    /// No error.
    Healthy,
    /// The branch has been queued at the host's concurrency limit for long enough to report it.
    Waiting { since: Millis },
    /// The last attempt failed. The writes are kept and retried.
    Failing {
        /// Time of the first failure.
        since: Millis,
        fault: PublicationErrorKind,
        /// Error message, safe to show to users.
        message: String,
        /// How many attempts failed.
        attempts: u32,
        /// Time of the next attempt.
        retry_at: Millis,
    },
}

/// Cause of a publication failure.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum PublicationErrorKind {
    /// The server is unreachable or did not respond as a Git server.
    Unreachable,
    /// The server did not accept the credential.
    Credential,
    /// The server opened the session but refused the push to the branch.
    PushRefused,
    /// Neither the branch nor its parent is on the remote.
    ParentMissing,
    /// The branch moved each time before the push arrived.
    Contended,
    /// The local store failed.
    Store,
    /// Signing is configured but the key is unusable.
    Signing,
    /// The process cannot be sure that it still holds the leader election Lease.
    NotLeader,
}

/// Progress of publishing the changes that were accepted before a drain began.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DrainState {
    /// An attempt is due or running.
    Publishing,
    /// An attempt failed, and a later one may succeed.
    Retrying,
    /// The host keeps refusing, or allows no further attempt in time.
    Failed,
    /// They are published. Later changes may be waiting.
    Published,
}

/// Whether the branch accepts new changes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum IntakeState {
    /// Changes are accepted.
    Open,
    /// The buffer is full and nothing can be published: watches wait.
    Paused,
}

/// Whether accepted changes are kept on the disk until they are settled.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum JournalState {
    /// The journal is disabled.
    Off,
    /// The journal's store has confirmed every accepted change that is not settled.
    Healthy,
    /// The store works, but lacks changes of sensitive objects because there is no key to encrypt them.
    Unkeyed,
    /// Reading the previous writer's journal is taking too long; writes are blocked until it finishes.
    Unread {
        /// When this was first reported.
        since: Millis,
    },
    /// The journal cannot be written; changes are mirrored without it.
    Failing {
        /// Time of the first failure.
        since: Millis,
        /// The error and its remedy.
        message: String,
    },
}

/// A push that the server accepted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PushView {
    /// The tip that it produced.
    pub commit: CommitId,
    /// When it was accepted.
    pub at: Millis,
}

/// Which edits of a collection a later watch has to read again, by resourceVersion.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct UnpublishedEdits {
    /// Whether a snapshot that may write every object is due, or not pushed yet.
    pub needs_snapshot: bool,
    /// The oldest edit that has not reached Git.
    pub oldest: Option<u64>,
    /// The oldest of those that the branch writer still has.
    pub oldest_waiting: Option<u64>,
    /// The latest edits and deletions that got their outcome while an earlier change had none.
    pub settled: BTreeSet<u64>,
}

impl UnpublishedEdits {
    /// The bound of `settled`.
    pub const MAX_SETTLED: usize = 64;
}

/// Published state of one target.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct TargetView {
    /// Whether the folder can be written.
    pub folder: FolderState,
    /// The kustomization that governs the folder; `None` before the first scan.
    pub layout: Option<LayoutView>,
    /// Encrypted files whose recipients are outdated, if there are any.
    pub stale_recipients: Option<StaleRecipients>,
    /// The appliers whose files cannot be read, each with the first issue.
    pub broken: Arc<[(model::ApplierOwner, Refusal)]>,
    /// The overrides that edits have left, sorted.
    pub overrides: Arc<[model::overrides::Override]>,
    /// The appliers whose last build or apply has failed.
    pub failing_appliers: Arc<BTreeSet<model::ApplierOwner>>,

    /// What differs and is not written.
    pub unwritten: Arc<crate::UnwrittenView>,
    /// The edits that were reverted before they reached Git, and the gaps in the history. Oldest first.
    pub lost: Arc<[crate::Unwritten]>,
    /// Why changes wait for a chart or a build. An applier may have reverted them since.
    pub waiting: Option<Refusal>,
    /// Set while objects are neither known to agree with Git nor reported.
    pub uncompared: Option<crate::Uncompared>,
    /// How many live objects of each Kustomization or Application have no document.
    pub undocumented: Arc<BTreeMap<model::ApplierOwner, usize>>,
    /// Progress of each collection's first snapshot.
    pub collections: Arc<BTreeMap<Collection, CollectionProgress>>,
    /// Documents retained by the prune mode; `None` until a snapshot has been planned.
    pub retention: Option<Retention>,
    /// The last published commit that changed the folder.
    pub last_commit: Option<CommitId>,
    /// Objects that are accepted for the folder and not yet published.
    pub pending_objects: usize,
    /// Whether any of them is on its way, rather than waiting for a repair.
    pub is_publishing: bool,
    /// Collections with refused or dropped changes that may be writable now. Each needs a fresh snapshot.
    pub resync_needed: Vec<Collection>,
    /// The resourceVersion of each collection's oldest deletion that has not reached Git. Checkpoints stay behind it.
    pub unpublished_deletions: BTreeMap<Collection, u64>,
    /// Empty unless people own the folder.
    pub unpublished_edits: BTreeMap<Collection, UnpublishedEdits>,
    /// The gaps that are not evaluated yet, or that left documents without an object.
    pub gaps: BTreeMap<Collection, Gap>,
    /// The documents that those gaps left.
    pub unobserved: Option<Unobserved>,
    /// Set if people own the folder, like `status.sharing`. It may have no applier.
    pub shared: Option<crate::SharedView>,
    pub read_request: crate::ReadRequest,
}

/// Documents whose objects are gone and may have been deleted during a gap.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Unobserved {
    pub gap: Gap,
    /// The number of documents.
    pub count: usize,
    /// The objects of the first few.
    pub objects: Vec<ResourceId>,
}

/// Whether a folder can be written.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub enum FolderState {
    /// The folder has not been scanned yet.
    #[default]
    NotChecked,
    /// The folder was accepted.
    Accepted,
    /// The folder was refused as a whole; every issue is listed.
    Refused(Vec<Refusal>),
}

/// Which kustomization governs a folder, and since when.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LayoutView {
    /// The layout found by every scan since the last change.
    pub layout: Layout,
    /// The commit in which it was found first; `None` while the branch has none.
    pub commit: Option<CommitId>,
    /// When the layout changed; `None` if the first scan found it, in which case its age is unknown.
    pub changed_at: Option<Millis>,
}

/// Progress of a collection's first snapshot.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CollectionProgress {
    /// The snapshot is accepted and waits to be planned.
    Queued,
    /// The snapshot is planned; its commit waits to be published.
    Decided,
    /// The snapshot's outcome is on the remote, or it changed nothing.
    Published,
}

/// Documents of deleted objects that the prune mode retained.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Retention {
    /// The mode that was in force: `Never`, `OnEvent` or `Always`.
    pub mode: String,
    /// Number of retained documents by type.
    pub by_type: BTreeMap<String, u64>,
    /// When count or mode last changed.
    pub changed_at: Millis,
}

impl Retention {
    /// Returns the number of documents that were kept.
    pub fn total(&self) -> u64 {
        self.by_type.values().sum()
    }

    /// Returns the key under which a type is counted.
    pub fn type_key(type_id: &TypeId) -> String {
        type_id.to_string()
    }
}

/// Encrypted files whose recipients differ from their creation rule's or, without a rule, the target's.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StaleRecipients {
    pub files: usize,
    /// The first one by path.
    pub first: model::RepoPath,
}

impl TargetView {
    /// Returns whether the first snapshot of each of these collections is on the remote.
    pub fn first_replay_published<'a>(
        &self,
        mut wanted: impl Iterator<Item = &'a Collection>,
    ) -> bool {
        wanted.all(|collection| {
            self.collections.get(collection) == Some(&CollectionProgress::Published)
        })
    }
}

impl FolderState {
    /// Returns whether the folder is refused only until its appliers are listed, as after each start.
    pub fn waits_for_appliers(&self) -> bool {
        let is_unknown = |issue: &Refusal| issue.code == model::RefusalCode::AppliersUnknown;
        matches!(self, Self::Refused(issues) if issues.iter().all(is_unknown))
    }
}
