//! What the branch writer exchanges with an applier claim's dispatcher and with the Git job about applies.
//!
//! The dispatcher reads [`status_store::ApplierView`] and sends [`ApplierReport`]s. One attempt goes like this:
//!
//! 1. The view shows `Preparing`. The dispatcher makes the applier's source ready and sends `Confirm` with the commit
//!    that would be applied, or `Undelivered`.
//! 2. The view leaves `Preparing` for that attempt. `Applying` with the same attempt means proceed; anything else
//!    means that the attempt was declined and nothing may be sent.
//! 3. The dispatcher records and starts the operation, follows it, and always ends with `Completed`.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use model::{
    Applier, ClaimKey, Collection, CommitId, Delivery, Millis, ResourceId, Sharing, TargetKey,
};
pub use planning::compare::{Findings, SnapshotBase, Writable};
use serde::{Deserialize, Serialize};
use status_store::Leftover;

use crate::journal::DeliveryNumber;
use crate::message::TargetConfig;

/// How a target shares its folder with an applier.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Coordination {
    /// The claim that holds the applier, and that applier. Without one, the appliers are only observed.
    pub claim: Option<(ClaimKey, Applier)>,
    pub sharing: Sharing,
    /// Whether a refused edit asks for an apply.
    pub reapply_on_refusal: bool,
    /// How long after a push of ours the applier is asked to catch up; `None` is never.
    pub catch_up_after: Option<Millis>,
    /// Set with `capture: Edits`.
    #[serde(default)]
    pub coverage: Option<crate::coverage::Coverage>,
    /// The appliers that other targets cover in its place, as those of another repository.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub covered_by_others: BTreeSet<model::ApplierOwner>,
    /// Read only when the branch writer first learns of the claim or target.
    pub recorded: RecordedState,
}

impl PartialEq for Coordination {
    /// Ignores `recorded`, which changes with every apply and is no setting.
    fn eq(&self, other: &Self) -> bool {
        let settings = |it: &Self| (it.reapply_on_refusal, it.catch_up_after);
        self.claim == other.claim
            && self.sharing == other.sharing
            && self.coverage == other.coverage
            && self.covered_by_others == other.covered_by_others
            && settings(self) == settings(other)
    }
}

/// What the status of the claim and of the target say about earlier applies.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct RecordedState {
    /// Whether the folder has existed in Git.
    #[serde(default)]
    pub has_had_folder: bool,
    pub base_commit: Option<CommitId>,
    pub repair_pending: bool,
    /// The commit that the last operation applied, if it succeeded.
    pub applied: Option<CommitId>,
    /// The commits that the last operation requested and reported.
    pub attempted: Vec<CommitId>,
    pub leftovers: Vec<Leftover>,
    /// The oldest commit that the observer last saw applied.
    pub observed: Option<CommitId>,
    pub refused_fields: Vec<Leftover>,
    #[serde(default)]
    pub unlisted: BTreeMap<String, model::applier::Unlisted>,
}

/// A message about one claim's applier. One for a claim that no target on the branch names is ignored.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum ApplierReport {
    /// The claim holds its applier. An operation in flight must be reported as `Discovered` before the first of these.
    InControl {
        /// Why no apply may start yet, such as a target whose watches have not delivered their snapshots.
        held_by: Option<String>,
    },
    /// The claim does not hold its applier at the moment, so no apply is requested.
    NotInControl,
    /// The applier was read after the view showed this `read_request`. An operation that the read found must be
    /// reported as `Discovered` first.
    Read(u64),
    /// The applier is ready to apply this commit.
    Confirm { attempt: u64, commit: CommitId },
    /// The attempt could not be prepared.
    Undelivered { attempt: u64, message: String },
    /// An operation runs, or ran, that this branch writer did not confirm. It cancels any attempt, and must be followed
    /// by `Completed`.
    Discovered,
    /// The operation has not completed in time.
    Unresolved(OperationFacts),
    /// The operation is over, and nothing of it still runs.
    Completed {
        /// The applied revision, or why the operation failed.
        result: Result<AppliedRevision, String>,
        facts: OperationFacts,
        /// For each collection of the claim's targets, the resourceVersion of a consistent list made after the
        /// operation ended. One that could not be read is left out.
        fences: Vec<(TargetKey, Collection, String)>,
    },
    /// The claim hands its applier back: finish the running operation, flush, and show `Released`. `InControl` undoes
    /// this.
    Release,
    /// A save asks for an apply of the tip, and follows its own commit in the view.
    Follow(CommitId),
    /// The save no longer follows its commit.
    Unfollow(CommitId),
    /// An apply is due although the branch has not moved.
    Trigger(Trigger),
    /// The applier's own source has fetched this commit. If it is new, the branch is read.
    Fetched(CommitId),
}

/// A cause for an apply outside the branch.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Trigger {
    /// The applier's spec or variables changed, or a person asked.
    Inputs,
    /// The applier's own interval has passed.
    Interval,
}

/// What is known about an operation.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct OperationFacts {
    /// Every commit that the applier was seen to attempt.
    pub attempted: Vec<CommitId>,
    /// Whether the applier may delete and recreate any object.
    pub force: bool,
}

/// The result of a successful operation.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct AppliedRevision {
    pub commit: CommitId,
    /// As the applier spells it.
    pub revision: String,
}

/// Questions about earlier commits, for the Git job.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct HistoryQueries {
    /// Removals that may be an applier's.
    pub removals: Vec<RemovalQuery>,
    /// Commits that must still be on the branch after somebody else's push.
    pub followed: Vec<CommitId>,
    /// Objects that an applier created, and that may have no document.
    pub documents: Vec<(Arc<TargetConfig>, Vec<ResourceId>)>,
}

/// Asks whether applying one of the commits explains a removal.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct RemovalQuery {
    pub number: DeliveryNumber,
    pub target: Arc<TargetConfig>,
    pub delivery: Delivery,
    pub commits: Vec<CommitId>,
    /// What the applier had attempted before. Commits in between may have been applied unseen.
    pub since: Vec<CommitId>,
    /// Whether the removal of something applied is withheld anyway, so that the answer only decides about a report.
    #[serde(default)]
    pub is_withheld: bool,
    /// Whether its author is an editor whose name is not taken for an applier's.
    #[serde(default)]
    pub has_trusted_author: bool,
}

/// What the commits of a [`RemovalQuery`] say about it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum RemovalAnswer {
    /// Applying one of them has this effect.
    Applied,
    /// The same, and the tip does not have what was removed either.
    NotInGit,
    Unexplained,
    /// It is chart output, and its release still has what was removed.
    EditOfRelease,
    /// It is chart output, and an upgrade or uninstall has this effect. People run those too.
    AppliedByRelease,
    /// It is chart output, and the revisions of its release do not tell.
    UnreadRelease,
    /// One of them has a build that cannot be read, and the author does not tell.
    UnreadBuild,
}

/// The answers to [`HistoryQueries`].
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct HistoryAnswers {
    #[serde(with = "crate::record::as_pairs")]
    pub removals: BTreeMap<DeliveryNumber, RemovalAnswer>,
    /// Whether the branch still has each followed commit.
    pub followed: Vec<(CommitId, bool)>,
    /// Whether the folder has each object.
    pub documents: Vec<(TargetKey, ResourceId, bool)>,
}

/// What the Git job checks the edits of a shared folder against.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct SharedFolder {
    /// The Helm releases whose edits wait for a chart.
    #[serde(default)]
    pub waiting: BTreeMap<String, model::Refusal>,
    /// The fields of those edits.
    #[serde(default)]
    pub waiting_fields: Vec<(ResourceId, model::FieldPath)>,
    /// The releases whose edits a save commits although Flux has rolled them back.
    #[serde(default)]
    pub overruled_rollbacks: std::collections::BTreeSet<String>,
    /// The objects that a plan has left unwritten, if the target edits Helm values.
    #[serde(default)]
    pub reported: std::collections::BTreeSet<ResourceId>,
    /// The base commit, and the commits that the appliers have applied last.
    pub applied: Vec<CommitId>,
    /// Those before, newest first. A waiting edit may have replaced one of their values.
    pub earlier: Vec<CommitId>,
    /// The base commit when no edit was last waiting. Any commit since may have been applied before a waiting edit.
    #[serde(default)]
    pub backlog_base: Option<CommitId>,
    pub leftovers: Vec<Leftover>,
    /// What an applier had set in the fields that were changed during a pause, by object. No step record has it.
    #[serde(skip)]
    pub before_pause: BTreeMap<ResourceId, Vec<model::edit::OldValue>>,
    /// The fields that are reported because Git may be right, by object. No fields stand for all.
    #[serde(default)]
    pub conflicts: Vec<(ResourceId, Vec<model::FieldName>)>,
    /// Edited fields that are refused because Git does not supply them or their object.
    pub refused_fields: Vec<Leftover>,
}
