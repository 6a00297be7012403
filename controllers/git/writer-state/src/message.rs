//! Inputs of the state machine. The enums are closed, so a new case must be handled in every state.

use std::collections::BTreeSet;

use model::applications::{Applications, IndexKey, index_key};
use model::{
    Collection, Delivery, FolderPath, Millis, Namespace, Now, Signature, Snapshot, TargetKey,
};
use serde::{Deserialize, Serialize};

use crate::commit_message::MessageTemplates;
use crate::cycle::CycleOutcome;
use crate::journal::{DeliveryNumber, RecoveredDelivery, Sent};

/// An input to the state machine.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum Event {
    /// A previous writer left unsettled writes. If it occurs, this is the first event.
    Recovered {
        /// The writes, in order.
        deliveries: Vec<RecoveredDelivery>,
        /// Commits that were sent with some of these writes and may or may not have landed, in order.
        sent: Vec<Sent>,
        /// The saves whose outcome was not reported, in order.
        #[serde(default)]
        saves: Vec<crate::save::AcceptedSave>,
    },
    /// A message arrived. Deadlines that were due before its arrival are handled first.
    Received {
        /// When it arrived, which may be before it is served.
        arrived: Now,
        message: BranchMessage,
    },
    /// The next deadline has come.
    Deadline,
    /// Helm can go on with an edit that it has made wait.
    HelmIsFree,
    /// The requested host permit was granted, so a cycle may run.
    PermitGranted,
    /// The cycle that was running has ended.
    CycleDone(Box<CycleOutcome>),
    /// The running cycle crashed and its local store is lost.
    CycleLost,
    /// The watches have stopped: publish the last writes, unless the drain has failed, and stop.
    ShutDown,
}

/// One message to the branch writer.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum BranchMessage {
    /// A change of one object.
    Deliver(Box<Accepted>),
    /// A snapshot of one collection.
    Snapshot(Box<Snapshot>),
    /// The state of one object of a folder that people own.
    State(Box<model::ObjectState>),
    /// A watch has sent everything that follows from its events up to a resourceVersion.
    DeliveredUpTo {
        target: TargetKey,
        collection: Collection,
        version: u64,
    },
    /// A target is on the branch, with these settings from now on.
    ConfigureTarget(Box<TargetConfig>),
    /// A target is about to leave: publish its changes without waiting for the window or the push interval.
    DrainTarget(TargetKey),
    /// An applier has deployed another value over the waiting edit of this object, so the edit yields to that commit.
    MarkLate(TargetKey, model::ResourceId),
    /// A target has left the branch. Its planned writes are still published.
    WithdrawTarget(TargetKey),
    /// A withdrawn target was deleted or lost its grant: its writes are dropped if the host refuses them.
    EvictTarget(TargetKey),
    /// The host refused the previous writer's last push: drop the recovered writes of all targets but these.
    EvictRecovered { except: BTreeSet<TargetKey> },
    /// The collection no longer feeds the target, so its state is discarded.
    ForgetCollection {
        target: TargetKey,
        collection: Collection,
    },
    /// News about the objects of a collection that a controller owns.
    Adoption {
        target: TargetKey,
        collection: Collection,
        adoption: model::Adoption,
    },
    /// A request about the target's record of unwritten changes.
    Record(TargetKey, RecordRequest),
    /// Sets the committer of later commits.
    UseCommitter(Signature),
    /// The credential or the remote's connection settings changed: retry immediately.
    CredentialChanged,
    /// A push notice for the branch was received.
    PushNotice,
    /// A request to commit one author's window now.
    Save(crate::save::AcceptedSave),
    /// The outcome of this save has been reported and can be dropped.
    ForgetSave(model::Uid),
    /// A report from the dispatcher of an applier claim.
    Applier(model::ClaimKey, crate::applier::ApplierReport),
    /// A report from the observer of a shared folder.
    Observed(TargetKey, Box<model::observation::Observation>),
    /// Read the remote's refs and scan the folders again.
    Refresh,
    /// The process will stop: publish the accepted changes now, and keep accepting new ones.
    Drain,
    /// The branch is being released: publish or refuse the remaining writes, then stop.
    Retire,
}

/// A request about a record of unwritten changes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum RecordRequest {
    /// A user has seen the entries that no comparison can end.
    Acknowledge,
    /// A user has asked for a resync or changed settings, so the snapshots that follow write what differs.
    WriteSnapshots,
    /// The status has kept these entries, and counted `unnamed` more. Only the first such request has an effect.
    Restore {
        entries: Vec<status_store::Unwritten>,
        #[serde(default)]
        lost: Vec<status_store::Unwritten>,
        unnamed: usize,
    },
    /// Lists an edit that cannot be written, because the target does not watch its object.
    Unwatched(UnwatchedEdit),
}

/// An edit that only the metadata of its object has shown.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnwatchedEdit {
    pub id: model::ResourceId,
    pub live: crate::effect::LiveReference,
    /// The outermost names of the fields that editors own.
    pub fields: Vec<model::FieldName>,
}

/// An accepted change. It stays in the journal until it is settled.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Accepted {
    /// Its number on this branch.
    pub number: DeliveryNumber,
    pub delivery: Delivery,
}

/// The settings of one `GitTarget` that the branch writer needs.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct TargetConfig {
    pub key: TargetKey,
    /// The name of its source cluster.
    #[serde(default)]
    pub cluster: String,
    /// The domain of the email of an author who has none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub email_domain: Option<String>,
    /// The folder that it owns.
    pub folder: FolderPath,
    /// When its commit windows close.
    pub window: CommitWindow,
    /// Which removals reach Git.
    pub prune: manifests::PruneMode,
    /// How many documents may be removed within a minute.
    #[serde(default)]
    pub prune_limit: Option<u32>,
    /// Which changes are captured.
    #[serde(default)]
    pub capture: std::sync::Arc<model::Capture>,
    /// Whether documents carry their namespace; `None` infers it for each document.
    pub serialize_namespace: Option<bool>,
    /// The namespaces that its rules select from, for documents that may omit theirs; `None` means all.
    #[serde(default)]
    pub source_namespaces: BTreeSet<Option<Namespace>>,
    /// Placement rules for new documents.
    pub placement: manifests::Placement,
    /// What may be written in a kustomize folder beyond documents and entries.
    #[serde(default)]
    pub kustomize: kustomize::WriteOptions,
    /// Its commit message templates.
    #[serde(default)]
    pub wording: MessageTemplates,
    /// Identifies its encryption keys without revealing a private key, and changes when they do. With `None`, sensitive
    /// objects are refused.
    pub encryption: Option<String>,
    /// Whether no new commit is planned for it.
    pub suspended: bool,
    /// Set if people own the folder.
    #[serde(default)]
    pub coordination: Option<crate::applier::Coordination>,
}

impl TargetConfig {
    /// Returns what it covers, if it has `spec.appliers`. It then leaves the folders of other targets alone.
    pub fn applications(&self) -> Option<&Applications> {
        self.coordination.as_ref()?.sharing.applications.as_deref()
    }

    pub fn index_key(&self) -> IndexKey {
        index_key(&self.folder, self.applications())
    }

    /// Returns whether it has `spec.appliers`, and those have not been listed.
    pub fn awaits_appliers(&self) -> bool {
        self.applications().is_some_and(|all| !all.are_known)
    }

    /// Returns whether an applier or a chart may put a secret into the name of a field.
    pub fn may_name_secrets(&self) -> bool {
        self.capture.helm.is_some()
            || self.awaits_appliers()
            || self
                .coordination
                .as_ref()
                .is_some_and(|coordination| coordination.sharing.substitutes)
    }
}

/// The timers that close a commit window.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct CommitWindow {
    /// Idle timeout. Zero commits every change separately.
    pub idle: Millis,
    /// Maximum duration from opening, regardless of activity.
    pub longest: Millis,
}

impl BranchMessage {
    /// Returns the bytes that the message adds to the buffer, without the charge for each item.
    pub fn size(&self) -> usize {
        match self {
            Self::Deliver(accepted) => accepted.delivery.size(),
            Self::Snapshot(snapshot) => snapshot.size(),
            _ => 0,
        }
    }

    /// Returns whether the message carries content, so it needs room in the buffer.
    pub fn is_payload(&self) -> bool {
        matches!(self, Self::Deliver(_) | Self::Snapshot(_))
    }

    /// Returns whether both say how far one watch has delivered.
    pub(crate) fn outdates(&self, earlier: &Self) -> bool {
        self.reporting_watch()
            .is_some_and(|watch| earlier.reporting_watch() == Some(watch))
    }

    fn reporting_watch(&self) -> Option<(&TargetKey, &Collection)> {
        match self {
            Self::DeliveredUpTo {
                target, collection, ..
            } => Some((target, collection)),
            _ => None,
        }
    }
}
