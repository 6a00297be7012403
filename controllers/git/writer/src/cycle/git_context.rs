//! The resources of the Git job: the remote, the local store and the parsed target folders.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use manifests::plan::Defaults;
use manifests::{Encryption, Folder, Outcome, Policy, TypeCatalog};
pub use model::Fence;
use model::access::{Access, LookupError};
use model::applications::IndexKey;
use model::{
    CommitId, DesiredObject, FileTree, FolderPath, ResourceId, ServedType, Signature, TargetKey,
};
use planning::Planner;
use repository::{Attempt, ObjectFormat, Remote, SigningKey, Store};

use super::CycleError;
use super::cycle_error::{from_plan, from_remote, from_store, store_error, store_is_closed};
use super::inspection::Inspection;
use super::keep::Kept;
use super::pull_request::BranchCache;
use crate::Proposal;
use crate::journal::Sent;
use crate::message::TargetConfig;
use crate::state::{BranchIdentity, WriteId};

/// Delay before retrying a failed store renewal.
const RENEW_AGAIN: Duration = Duration::from_secs(60 * 60);
/// Name of a new store until it replaces the old one.
const RENEWED: &str = "renewed";

/// Provides the kinds that a target's cluster serves.
pub trait Catalogs: Send + Sync {
    /// Returns the currently known kinds.
    fn of(&self, target: &TargetKey) -> Arc<TypeCatalog>;

    /// Returns the cluster's API server defaults, falling back to those common to all clusters.
    fn defaults(&self, _target: &TargetKey) -> Defaults {
        Defaults::builtin()
    }

    /// Reads the same state of an object in another API version; `None` if the cluster lacks that version or no longer
    /// has that state. May block.
    ///
    /// # Errors
    /// Fails if the cluster cannot be queried.
    fn read_as(
        &self,
        _target: &TargetKey,
        _object: &DesiredObject,
        _version: &str,
    ) -> Result<Option<DesiredObject>, String> {
        Ok(None)
    }

    /// Lists the live objects of a type in a namespace, or the one with a name. May block.
    ///
    /// # Errors
    /// Fails if the cluster cannot be queried.
    fn list(
        &self,
        _target: &TargetKey,
        _served: &model::ServedType,
        _namespace: Option<&model::Namespace>,
        _name: Option<&str>,
    ) -> Result<Vec<DesiredObject>, String> {
        Ok(Vec::new())
    }

    /// Returns the values from Secrets that an object may have got from its applier until the wall time `since`. May block.
    ///
    /// # Errors
    /// Fails if the cluster cannot be queried.
    fn substituted_secrets(
        &self,
        _target: &TargetKey,
        _owner: &model::ApplierOwner,
        _since: model::Millis,
    ) -> Result<model::applier::SubstitutedSecrets, String> {
        Ok(model::applier::SubstitutedSecrets::default())
    }

    /// Returns the entries of a Secret that are text. May block.
    ///
    /// # Errors
    /// Fails if it may not be read.
    fn secret(
        &self,
        _target: &TargetKey,
        _namespace: &model::Namespace,
        _name: &str,
    ) -> Result<BTreeMap<String, model::Secret<String>>, String> {
        Ok(BTreeMap::new())
    }

    /// Reads one live object; `None` if it does not exist. May block.
    ///
    /// # Errors
    /// Fails if the cluster cannot be queried.
    fn object(
        &self,
        _target: &TargetKey,
        _served: &model::ServedType,
        _id: &model::ResourceId,
    ) -> Result<Option<model::LiveObject>, LookupError> {
        Err(LookupError::Permanent("there is no cluster".to_owned()))
    }

    /// Returns whether a user of the target's cluster may make a request. May block.
    ///
    /// # Errors
    /// Fails if the cluster cannot be queried.
    fn allows(
        &self,
        _target: &TargetKey,
        _user: &model::Identity,
        _access: &Access,
    ) -> Result<bool, LookupError> {
        Err(LookupError::Permanent("there is no cluster".to_owned()))
    }

    /// Returns Helm for one plan, if the administrator allows it.
    fn helm(&self, _target: &TargetKey) -> Option<Box<dyn helm::Program>> {
        None
    }

    /// Returns whether a namespace is gone or being deleted, or may be. May block.
    fn is_terminating(&self, _target: &TargetKey, _namespace: &model::Namespace) -> bool {
        false
    }
}

/// Provides each target's encryption keys and the commit signing key. Keys never travel in messages, because messages
/// may be recorded.
pub trait Keyring: Send + Sync {
    /// Returns the target's current encryption settings; with `None`, sensitive objects are refused.
    fn encryption(&self, target: &TargetKey) -> Option<Arc<Encryption>>;

    /// Returns the current signing key; `None` leaves commits unsigned. Called before committing; may block.
    ///
    /// # Errors
    /// Fails if signing is configured but the key is unavailable. Nothing is committed then.
    fn signing(&self) -> Result<Option<Arc<SigningKey>>, String> {
        Ok(None)
    }
}

/// Records every push before its first byte is sent, so that a restarted process can determine whether it landed.
/// Called from the Git job, so it may block.
pub trait PushLog: Send {
    /// Records a commit. Returns once the record is durable or is known to have failed.
    ///
    /// # Errors
    /// Fails if the push log is closed, in which case nothing may be pushed.
    fn note(&self, sent: &Sent) -> Result<(), PushLogClosed>;
}

/// The push log's owner has stopped.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("push cancelled: the branch writer has stopped")]
pub struct PushLogClosed;

/// All mutable state of the Git job. It is moved into the job and returned when the job ends.
pub struct GitContext {
    pub(super) identity: BranchIdentity,
    pub(super) remote: Box<dyn Remote>,
    pub(super) catalogs: Arc<dyn Catalogs>,
    pub(super) keyring: Arc<dyn Keyring>,
    pub(super) folder: PathBuf,
    pub(super) store: Option<Store>,
    pub(super) base_commit: Option<BaseCommit>,
    pub(super) projection: Option<Projection>,
    /// Parsed target folders, updated incrementally from commit to commit.
    pub(super) folders: Folders,
    /// The same for applied commits of shared folders.
    pub(super) earlier_folders: Folders,
    pub(super) changed_objects: super::history::ChangedObjects,
    pub(super) unchanged: super::history::UnchangedFields,
    /// Earliest time to retry a failed store renewal.
    pub(super) renew_after: Option<Instant>,
    /// Records pushes; `None` disables recording.
    pub(super) push_log: Option<Box<dyn PushLog>>,
    /// `None` allows every push.
    pub(crate) fence: Option<Arc<dyn Fence>>,
    pub(super) foreign_changes: super::overwrite::ForeignChanges,
    pub(super) overrides: super::overrides::OverrideLog,
    pub(super) recent_changes: super::message_notes::RecentChanges,
    /// Set if the branch is proposed in pull requests.
    pub(crate) proposal: Option<Arc<Proposal>>,
    pub(super) branch_cache: BranchCache,
    /// State published for the views.
    pub(crate) inspection: Arc<Inspection>,
}

/// The folders of a branch's targets, as they were last read.
#[derive(Default)]
pub(super) struct Folders(BTreeMap<IndexKey, Folder>);

impl Folders {
    /// Validates a folder in a commit and explains its issues, without planning.
    pub(super) fn inspect(
        &mut self,
        tree: FileTree<'_>,
        policy: &Policy,
    ) -> Result<Outcome, CycleError> {
        let plan = Planner::new(self.known(policy.index_key()), tree).plan(&[], policy);
        Ok(plan.map_err(from_plan)?.outcome)
    }

    /// Returns the cached state of a folder.
    pub(super) fn known(&mut self, key: IndexKey) -> &mut Folder {
        self.0
            .entry(key)
            .or_insert_with_key(|(path, _)| Folder::new(path.clone()))
    }

    /// Returns those of the objects that have a document or are built in the folder as it was last planned.
    pub(super) fn existing<'a>(
        &mut self,
        folder: IndexKey,
        objects: impl Iterator<Item = &'a ResourceId>,
    ) -> Vec<ResourceId> {
        let Ok(folder) = self.known(folder).accept() else {
            return Vec::new();
        };
        objects.filter(|id| folder.contains(id)).cloned().collect()
    }

    /// Forgets the folders that no target has any more.
    pub(super) fn keep(&mut self, is_used: impl Fn(&FolderPath) -> bool) {
        self.0.retain(|(path, _), _| is_used(path));
    }
}

/// The base for new commits: the branch's tip, or its parent's while the branch does not exist on the remote.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct BaseCommit {
    /// The branch's tip on the remote.
    pub tip: Option<CommitId>,
    /// The commit that the next one builds on; `None` starts a history.
    pub root: Option<CommitId>,
    /// The parent from which the branch would be created.
    pub parent: Option<status_store::ParentView>,
}

/// The pending writes as commits on one base commit. Rebuilt, never patched, when the base changes.
pub(super) struct Projection {
    pub root: Option<CommitId>,
    pub writes: Vec<WriteId>,
    pub attempt: Attempt,
    /// Committer and signing key of the commits; `None` before the first.
    pub made_by: Option<MadeBy>,
    /// Writes that can be reapplied to another base commit without planning.
    pub kept: BTreeMap<WriteId, Kept>,
}

/// Committer and signing key. Commits are rebuilt when either changes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct MadeBy {
    pub committer: Signature,
    /// The public half of the key that they are signed with.
    pub key: Option<String>,
}

impl GitContext {
    /// Creates the context. No I/O happens before the first cycle.
    pub fn new(
        identity: BranchIdentity,
        remote: Box<dyn Remote>,
        catalogs: Arc<dyn Catalogs>,
        keyring: Arc<dyn Keyring>,
        folder: &Path,
    ) -> Self {
        Self {
            identity,
            remote,
            catalogs,
            keyring,
            folder: folder.to_owned(),
            store: None,
            base_commit: None,
            projection: None,
            folders: Folders::default(),
            earlier_folders: Folders::default(),
            changed_objects: super::history::ChangedObjects::default(),
            unchanged: super::history::UnchangedFields::new(),
            renew_after: None,
            push_log: None,
            fence: None,
            proposal: None,

            branch_cache: BranchCache::default(),
            foreign_changes: super::overwrite::ForeignChanges::default(),
            overrides: super::overrides::OverrideLog::default(),
            recent_changes: super::message_notes::RecentChanges::default(),
            inspection: Arc::default(),
        }
    }

    /// Publishes the base commit and refusal explanations to `inspection`.
    #[must_use]
    pub fn inspected_by(self, inspection: Arc<Inspection>) -> Self {
        Self { inspection, ..self }
    }

    /// Proposes the branch in pull requests, if there is a proposal.
    #[must_use]
    pub fn proposed_by(self, proposal: Option<Arc<Proposal>>) -> Self {
        Self { proposal, ..self }
    }

    /// Publishes the commit that the next write builds on. There is none while the parent is missing.
    pub(super) fn publish_base(&self) {
        let base = self.base_commit.as_ref().filter(|base| {
            let state = base.parent.as_ref().map(|parent| parent.state);
            state != Some(status_store::ParentState::Missing)
        });
        let commit = base.map(|base| base.root.as_ref());
        self.inspection.set_base(self.store.as_ref().zip(commit));
    }

    /// Records every later push in the push log.
    pub fn use_push_log(&mut self, push_log: Box<dyn PushLog>) {
        self.push_log = Some(push_log);
    }

    /// Checks the fence before every push from now on.
    pub fn use_fence(&mut self, fence: Arc<dyn Fence>) {
        self.fence = Some(fence);
    }

    /// Replaces the remote.
    pub fn use_remote(&mut self, remote: Box<dyn Remote>) {
        self.remote = remote;
    }

    /// Opens the local store, or starts a new one. It is a cache: what cannot be opened is fetched again.
    pub(super) fn open_store(&mut self, format: ObjectFormat) -> Result<&mut Store, CycleError> {
        if self
            .store
            .as_ref()
            .is_some_and(|store| store.object_format() != format)
        {
            self.drop_store();
        }
        let store = match self.store.take() {
            Some(store) => store,
            None => match Store::open(&self.folder) {
                Ok(store) if store.object_format() == format => store,
                Ok(_) | Err(_) => {
                    remove_folder(&self.folder)?;
                    Store::create(&self.folder, format).map_err(|error| from_store(&error))?
                }
            },
        };
        Ok(self.store.insert(store))
    }

    pub(super) fn opened_store(&mut self) -> Result<&mut Store, CycleError> {
        self.store.as_mut().ok_or_else(store_is_closed)
    }

    /// Replaces an oversized store with a fresh one, since stores are never garbage collected. The old store stays
    /// until the new one contains the base commit, so an unreachable remote loses nothing. Returns whether it was
    /// replaced.
    pub(super) fn renew_worn_store(&mut self) -> bool {
        let (Some(store), Some(base_commit)) = (&self.store, &self.base_commit) else {
            return false;
        };
        // It may be the only place that has the last commits of a deleted branch.
        let is_needed = base_commit.tip.is_none()
            && (self.proposal.as_ref()).is_some_and(|it| it.state().record.tip.is_some());
        if is_needed || self.renew_after.is_some_and(|after| Instant::now() < after) {
            return false;
        }
        let Some(root) = base_commit.root.clone().filter(|_| store.is_worn()) else {
            return false;
        };
        let branch = self.identity.key.clone();
        match self.fetch_beside(store.object_format(), &root) {
            Ok(()) => {
                tracing::info!(%branch, "replaced the oversized local store with a fresh fetch");
                true
            }
            Err(cycle_error) => {
                tracing::warn!(%branch, "cannot create a new local store: {}", cycle_error.message);
                self.renew_after = Some(Instant::now() + RENEW_AGAIN);
                false
            }
        }
    }

    /// Fetches a commit into a new store and switches to that store.
    fn fetch_beside(&mut self, format: ObjectFormat, root: &CommitId) -> Result<(), CycleError> {
        let beside = self.folder.join(RENEWED);
        remove_folder(&beside)?;
        let mut renewed = Store::create(&beside, format).map_err(|error| from_store(&error))?;
        let fetched = self.remote.fetch(&mut renewed, root, None);
        fetched.map_err(|error| from_remote(&error))?;
        drop(renewed);
        self.projection = None;
        self.store = None;
        // Move out of the old directory first, so that at most one store has this name at any time.
        let aside = self.folder.with_extension(RENEWED);
        remove_folder(&aside)?;
        move_folder(&beside, &aside)?;
        let old = self.folder.with_extension("worn");
        remove_folder(&old)?;
        move_folder(&self.folder, &old)?;
        move_folder(&aside, &self.folder)?;
        remove_folder(&old)?;
        self.open_store(format).map(drop)
    }

    pub(super) fn drop_store(&mut self) {
        self.store = None;
        self.projection = None;
        self.base_commit = None;
        self.branch_cache = BranchCache::default();
        self.folders = Folders::default();
        self.earlier_folders = Folders::default();
        if let Err(cycle_error) = remove_folder(&self.folder) {
            tracing::warn!(branch = %self.identity.key, "{}", cycle_error.message);
        }
    }

    /// Returns the planning policy for a target. `types` are those of the objects being written, which discovery may
    /// not know yet or any more.
    pub(super) fn policy(
        &self,
        target: &TargetConfig,
        prune: manifests::PruneMode,
        types: &[Arc<ServedType>],
    ) -> Policy {
        let mut policy = policy_of(self.catalogs.as_ref(), target, prune, types);
        self.inspection.complete(&mut policy, target);
        policy
    }
}

/// Returns the policy that writes and previews of a target are planned with.
pub fn policy_of(
    catalogs: &dyn Catalogs,
    target: &TargetConfig,
    prune: manifests::PruneMode,
    types: &[Arc<ServedType>],
) -> Policy {
    let mut catalog = catalogs.of(&target.key);
    for served in types {
        if catalog.find(&served.type_id.group, &served.kind).is_none() {
            Arc::make_mut(&mut catalog).insert(served);
        }
    }
    let mut policy = Policy::new(target.folder.clone(), catalog);
    policy.prune = prune;
    policy.defaults = catalogs.defaults(&target.key);
    policy.serialize_namespace = target.serialize_namespace;
    policy
        .source_namespaces
        .clone_from(&target.source_namespaces);
    policy.placement = target.placement.clone();
    policy.kustomize = target.kustomize;
    policy.sharing = target.coordination.as_ref().map(|it| it.sharing.clone());
    policy.capture = Arc::clone(&target.capture);
    policy.edits_helm_values = target.capture.helm.is_some();
    policy.bootstrap = true;
    policy
}

fn move_folder(from: &Path, to: &Path) -> Result<(), CycleError> {
    std::fs::rename(from, to).map_err(|error| {
        store_error(format!(
            "cannot move the local store {} to {}: {error}",
            from.display(),
            to.display()
        ))
    })
}

/// Removes a store, or any other entry at its path.
fn remove_folder(folder: &Path) -> Result<(), CycleError> {
    let removed = match std::fs::remove_dir_all(folder) {
        Err(error) if error.kind() == std::io::ErrorKind::NotADirectory => {
            std::fs::remove_file(folder)
        }
        other => other,
    };
    match removed {
        Ok(()) => Ok(()),
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(()),
        Err(error) => Err(store_error(format!(
            "cannot remove the local store {}: {error}",
            folder.display()
        ))),
    }
}
