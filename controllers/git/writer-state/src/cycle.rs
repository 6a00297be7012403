//! The request for one Git cycle and its outcome, as plain values.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use manifests::plan::{EncryptReason, Listing, PlacementSource};
use model::{CommitId, Layout, Millis, Refusal, ResourceId, Signature, TargetKey, TypeId};
use serde::{Deserialize, Serialize};
use status_store::{FolderState, ParentView, ProvedBy, PublicationErrorKind};

use crate::message::TargetConfig;
use crate::results::{CheckedField, OfFields};
use crate::state::{Draft, PendingWrite, WriteId};

/// Input of one Git cycle.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct CycleRequest {
    /// Whether planning may use the cached base without reading the remote's refs first.
    pub trusted: bool,
    /// The last known tip, used to distinguish external commits from ours.
    pub known_tip: Option<CommitId>,
    /// Pushes that were never answered, oldest first: find out whether they landed.
    #[serde(default)]
    pub unanswered: Vec<Unanswered>,
    /// Pushes of a previous writer that may have landed. The cycle determines which did, and then does nothing else.
    pub doubtful: Vec<Unanswered>,
    /// Time after which the cycle stops retrying, in milliseconds.
    pub budget: Millis,
    /// The wall time of the cycle's start, which its merge commits carry.
    #[serde(default)]
    pub started_at: Millis,
    /// Whether planned writes may be pushed now.
    pub publish: bool,
    /// Whether to read the remote's refs even if there is nothing to write.
    pub ls_remote: bool,
    pub committer: Signature,
    /// Every target on the branch, as it is configured now.
    pub targets: Vec<Arc<TargetConfig>>,
    /// Decided writes that are not on the remote, oldest first.
    pub pending: Vec<Arc<PendingWrite>>,
    /// Writes to decide, oldest first.
    pub drafts: Vec<Arc<Draft>>,
    #[serde(default)]
    pub backlog: Backlog,
    /// The pending writes and drafts of evicted targets, which are dropped if the host refuses them.
    #[serde(default)]
    pub evicted: BTreeSet<WriteId>,
    /// The saves that pending writes and drafts carry.
    #[serde(default)]
    pub saves: Vec<crate::save::SaveWrite>,
    /// Questions about applied commits.
    #[serde(default)]
    pub history: crate::applier::HistoryQueries,
    /// What edits of each shared folder are checked against.
    #[serde(default, with = "crate::record::as_pairs")]
    pub shared: BTreeMap<TargetKey, crate::applier::SharedFolder>,
    /// For each folder, the objects whose reports end with their documents. A scan finds out which have no document.
    #[serde(default, with = "crate::record::as_pairs")]
    pub unobserved: BTreeMap<TargetKey, Vec<ResourceId>>,
    /// The recent and the withheld removals of each target that has a draft.
    #[serde(default, with = "crate::record::as_pairs")]
    pub prune_limits: BTreeMap<TargetKey, crate::state::PruneLimit>,
    /// What is watched for each folder that is not shared.
    #[serde(default, with = "crate::record::as_pairs")]
    pub watched: BTreeMap<TargetKey, Watched>,
    /// What to compare at the end, in each folder that people own.
    #[serde(default, with = "crate::record::as_pairs")]
    pub comparisons: BTreeMap<TargetKey, ComparisonRequest>,
    /// Whether that is all. The remote's refs are not read then.
    #[serde(default)]
    pub only_compares: bool,
}

/// The objects of one folder to compare with Git.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct ComparisonRequest {
    pub subjects: Vec<planning::status::Subject>,
    pub applied: planning::status::Applied,
}

/// How the writes of a request relate to those of the one before.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Backlog {
    #[default]
    Same,
    /// A write may have other objects under the same id, so no commit is reused.
    Changed,
    /// They are a part of the backlog, and are pushed together or not at all.
    Trial,
}

/// Collections, each with the type that it is read as.
pub type Watched = Arc<Vec<(model::Collection, Arc<model::ServedType>)>>;

/// Result of one Git cycle.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct CycleOutcome {
    /// The branch's position, if the cycle confirmed it.
    pub base: Option<ProvedBase>,
    /// The tip, if it is a new external commit.
    pub foreign: Option<CommitId>,
    /// The tip of the parent, if the branch is proposed in pull requests.
    #[serde(default)]
    pub parent: Option<CommitId>,
    /// The last tip of a deleted branch that could not be restored.
    #[serde(default)]
    pub lost: Option<CommitId>,
    /// Number of pushes that failed because the branch had moved.
    #[serde(default)]
    pub lost_races: u32,
    /// For each folder whose files others have changed, the objects that it now renders differently.
    #[serde(default, with = "crate::record::as_pairs")]
    pub changed_by_others: BTreeMap<TargetKey, BTreeSet<ResourceId>>,
    /// Those of them that were found to match the cluster.
    #[serde(default, with = "crate::record::as_pairs")]
    pub agreeing: BTreeMap<TargetKey, BTreeSet<ResourceId>>,
    /// The results of the comparisons. A folder that could not be read has none.
    #[serde(default, with = "crate::record::as_pairs")]
    pub compared: BTreeMap<TargetKey, Vec<planning::status::Finding>>,
    /// The targets whose comparison has failed.
    #[serde(default)]
    pub failed_comparisons: BTreeSet<TargetKey>,
    /// Results of folder scans.
    pub folders: Vec<FolderScan>,
    /// Pending writes that were reapplied to a newer tip.
    pub replayed: Vec<Replay>,
    /// Drafts that were decided, in order; the rest waits.
    pub drafts: Vec<DraftOutcome>,
    /// The writes that reached the remote.
    pub published: Option<Published>,
    /// The writes of evicted targets that the host refused, and those that followed them.
    #[serde(default)]
    pub dropped: Vec<WriteId>,
    /// The host's words, if it refused a trial, or the oldest remaining write alone.
    #[serde(default)]
    pub refused: Option<String>,
    /// Why commits were fetched, once for each fetch.
    pub fetches: Vec<FetchReason>,
    /// Those of the doubtful commits that are on the branch.
    pub landed: BTreeSet<CommitId>,
    /// The answers to the questions about applied commits.
    #[serde(default)]
    pub history: crate::applier::HistoryAnswers,
    /// The cleanups that the host has answered.
    #[serde(default)]
    pub cleanups: Vec<CleanupOutcome>,
    /// All dropped fixes of each target whose tip has been examined.
    #[serde(default)]
    pub dropped_fixes: Vec<(TargetKey, Vec<DroppedFix>)>,
    /// Whether a cleanup is due, or has been pushed and is not fetched yet.
    #[serde(default)]
    pub wants_next_cycle: bool,
    /// What went wrong.
    pub cycle_error: Option<CycleError>,
}

/// An override that a cleanup has removed, and whose fix nothing replaces.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DroppedFix {
    pub report: model::overrides::Override,
    /// The commit that has removed it.
    pub cleanup: CommitId,
}

/// A commit that removes, renumbers or restores overrides.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CleanupOutcome {
    pub target: TargetKey,
    pub overrides: Vec<model::overrides::Override>,
    #[serde(default)]
    pub is_restoration: bool,
    /// The commit, or the words with which the host has refused it.
    pub result: Result<CommitId, String>,
}

impl CycleOutcome {
    /// Returns the verdicts on the drafts of one target.
    pub fn verdicts_of(
        &self,
        target: &TargetKey,
        request: &CycleRequest,
    ) -> impl Iterator<Item = &DraftPlan> {
        let drafts = request.drafts.iter().zip(&self.drafts);
        drafts.filter_map(move |(draft, decided)| match &decided.result {
            DraftResult::Classified(verdict) if draft.target_key() == target => Some(&**verdict),
            _ => None,
        })
    }
}

/// Why commits were fetched from the remote.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum FetchReason {
    /// The local store was empty.
    Initial,
    /// A scheduled or requested ls-remote found external commits.
    Refresh,
    /// A push found that the branch had moved.
    Moved,
    /// The local store had grown too large and was replaced.
    Renewal,
    /// History was deepened to search for an unanswered push, the commit of a checkpoint, or a merge base.
    Unanswered,
}

impl FetchReason {
    /// Returns the metric label value.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Initial => "initial",
            Self::Refresh => "refresh",
            Self::Moved => "moved",
            Self::Renewal => "renewal",
            Self::Unanswered => "unanswered",
        }
    }
}

/// The branch's confirmed position on the remote.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProvedBase {
    /// The tip, or `None` while the branch is not there.
    pub commit: Option<CommitId>,
    /// How the position was confirmed.
    pub by: ProvedBy,
    /// The parent branch, while the branch does not exist.
    pub parent: Option<ParentView>,
}

/// Result of scanning a folder.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct FolderScan {
    pub target: TargetKey,
    /// The scanned commit; `None` if there is no commit yet.
    pub commit: Option<CommitId>,
    /// Whether the folder can be written.
    pub state: FolderState,
    /// The kustomization that governs the folder; `None` if there is no folder to scan.
    pub layout: Option<Layout>,
    /// Its encrypted files with outdated recipients.
    #[serde(default)]
    pub stale_recipients: Option<status_store::StaleRecipients>,
    /// Whether the commit has the folder.
    #[serde(default)]
    pub exists: bool,
    /// Why no new document is written: a skipped file cannot be read, or the folder was removed.
    #[serde(default)]
    pub obstacle: Option<Refusal>,
    /// The appliers whose files cannot be read, each with the first issue.
    #[serde(default)]
    pub broken: Vec<(model::ApplierOwner, Refusal)>,
    /// The overrides that edits have left, sorted.
    #[serde(default)]
    pub overrides: Vec<model::overrides::Override>,
    /// Those of the request's `unobserved` objects that have no document any more.
    #[serde(default)]
    pub removed: Vec<ResourceId>,
    /// Those whose documents `prune.mode: Created` keeps anyway.
    #[serde(default)]
    pub unmarked: Vec<ResourceId>,
}

/// A push that was sent and not answered.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Unanswered {
    /// The commit that was sent.
    pub commit: CommitId,
    /// The tip that the push was based on; the commit cannot be older than it.
    pub on: Option<CommitId>,
    /// The last write in the push, which also contains all earlier ones; `None` for a previous writer's push.
    #[serde(default)]
    pub through: Option<WriteId>,
}

/// Result of reapplying a pending write to a newer tip.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Replay {
    pub id: WriteId,
    /// The updated write; `None` if the newer tip already contains all of it, or all of it was refused.
    pub write: Option<PendingWrite>,
    /// Refusals on the newer tip. All have folder scope if the folder itself was refused.
    pub refusals: Vec<Refusal>,
    #[serde(default)]
    pub of_fields: OfFields,
}

/// A draft's id and planning result.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct DraftOutcome {
    pub id: WriteId,
    pub result: DraftResult,
}

/// Result of planning one draft.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum DraftResult {
    /// The folder was refused as a whole, with every issue.
    FolderRefused(Vec<Refusal>),
    /// The target is suspended, so nothing was planned.
    Suspended,
    /// Each object was classified.
    Classified(Box<DraftPlan>),
}

/// Classification of a draft's objects.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct DraftPlan {
    /// The committed write; `None` if nothing differs from the branch.
    pub write: Option<PendingWrite>,
    /// Objects that could not be written.
    #[serde(with = "crate::record::as_pairs")]
    pub refused: BTreeMap<ResourceId, Refusal>,
    /// Objects that are gone and whose documents the prune mode kept.
    pub retained: BTreeSet<ResourceId>,
    /// Counts for the remaining objects.
    pub tally: Tally,
    #[serde(default)]
    pub details: Details,
    /// Empty unless the folder is shared.
    #[serde(default)]
    pub findings: crate::applier::Findings,
}

/// What a plan found out about single objects, apart from refusals.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Details {
    /// The new objects of a snapshot that belong to another target.
    #[serde(default)]
    pub handed_over: Vec<(TargetKey, ResourceId)>,
    /// The first fields that a commit window has edited, without secrets.
    #[serde(default, with = "crate::record::as_pairs")]
    pub checked: BTreeMap<ResourceId, Vec<CheckedField>>,
    #[serde(default)]
    pub of_fields: OfFields,
    /// The fields that differ.
    #[serde(with = "crate::record::as_pairs")]
    pub fields: BTreeMap<ResourceId, Vec<String>>,
    /// The objects that differ and are not written, although nobody asked for that.
    #[serde(with = "crate::record::as_pairs")]
    pub omitted: BTreeMap<ResourceId, Refusal>,
    /// The objects of a commit window that are left out, on purpose or not.
    #[serde(with = "crate::record::as_pairs")]
    pub left_out: BTreeMap<ResourceId, status_store::Cause>,
    /// The values that cannot be compared with Git, as keyed digests.
    #[serde(with = "crate::record::as_pairs")]
    pub opaque: BTreeMap<ResourceId, manifests::plan::OpaqueValues>,
    /// The file that got the values for each edit of chart output.
    #[serde(default, with = "crate::record::as_pairs")]
    pub values_files: BTreeMap<ResourceId, model::RepoPath>,
    /// The objects in its namespace that the values for an edit change too.
    #[serde(default, with = "crate::record::as_pairs")]
    pub side_effects: BTreeMap<ResourceId, Vec<String>>,
    /// The objects whose replica count an autoscaler has changed.
    pub scaled: BTreeSet<ResourceId>,
    /// How many documents the folder had before. Counted only if the plan removes one.
    #[serde(default)]
    pub documents: usize,
    /// The absent objects whose documents an observed deletion would have removed.
    #[serde(default)]
    pub unobserved: BTreeSet<ResourceId>,
    /// The builds that the plan takes workloads from.
    #[serde(default)]
    pub shrunk_builds: Vec<model::FolderPath>,
    /// The warnings about new autoscalers whose workloads have a replica count in Git.
    #[serde(default)]
    pub autoscaler_conflicts: Vec<String>,
    /// The warnings about workloads that now need an object which Git does not have.
    #[serde(default)]
    pub missing_references: Vec<String>,
    /// The objects whose edits go to a line that Flux's image automation sets again, each with that ImagePolicy.
    #[serde(default, with = "crate::record::as_pairs")]
    pub image_policies: BTreeMap<ResourceId, String>,
}

impl Details {
    /// The reason in `left_out` of an object that another target writes or reports.
    pub const OTHER_TARGET: &str = "OtherTarget";

    pub(crate) fn is_left_to_other_target(&self, id: &ResourceId) -> bool {
        let cause = self.left_out.get(id);
        cause.is_some_and(|cause| cause.reason == Self::OTHER_TARGET)
            || self.handed_over.iter().any(|(_, new)| new == id)
    }
}

/// The writes that reached the remote.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Published {
    /// The tip that the remote has now.
    pub tip: CommitId,
    /// Every pending write up to this one is on the remote.
    pub through: WriteId,
    /// Whether the push response or a later fetch confirmed the commit.
    pub by: ProvedBy,
}

/// The error that ended a cycle.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CycleError {
    pub kind: PublicationErrorKind,
    /// Error message, safe to show to users.
    pub message: String,
    /// Minimum retry delay requested by the server, in milliseconds.
    pub not_before: Option<Millis>,
    /// The push that was sent and not answered.
    pub unanswered: Option<Unanswered>,
}

/// Counts of planning results, without object identities.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Tally {
    /// Documents by type and outcome. Refused and retained ones are counted from their objects instead.
    #[serde(with = "crate::record::as_pairs")]
    pub documents: BTreeMap<(TypeId, DocumentOutcome), u64>,
    /// New documents by type and by the rule that chose their path.
    #[serde(with = "crate::record::as_pairs")]
    pub placements: BTreeMap<(TypeId, PlacementSource), u64>,
    /// New files by whether a kustomization lists them.
    #[serde(with = "crate::record::as_pairs")]
    pub listings: BTreeMap<Listing, u64>,
    /// Encrypted documents by reason.
    #[serde(with = "crate::record::as_pairs")]
    pub encrypted: BTreeMap<EncryptReason, u64>,
}

/// Outcome for a document whose object was neither refused nor retained.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum DocumentOutcome {
    /// It was written.
    Written,
    /// Removed because its object's deletion was observed.
    DeletedLive,
    /// Removed because a snapshot lacks its object.
    DeletedSweep,
    /// Already matches the live object.
    Unchanged,
    /// The folder has no place for it, by design.
    LeftOut,
}

impl DocumentOutcome {
    /// Returns the metric label value.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Written => "written",
            Self::DeletedLive => "deleted_live",
            Self::DeletedSweep => "deleted_sweep",
            Self::Unchanged => "unchanged",
            Self::LeftOut => "left_out",
        }
    }
}
