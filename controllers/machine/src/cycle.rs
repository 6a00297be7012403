//! The request for one Git cycle and its outcome, as plain values.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use board::{FolderState, ParentView, ProvedBy, PublicationErrorKind};
use manifests::plan::{EncryptReason, Listing, PlacementSource};
use model::{CommitId, Layout, Millis, Refusal, ResourceId, Signature, TargetKey, TypeId};
use serde::{Deserialize, Serialize};

use crate::message::TargetConfig;
use crate::state::{Draft, PendingWrite, WriteId};

/// What one cycle is asked to do.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct CycleRequest {
    /// Whether the base may be planned on before the remote was asked.
    pub trusted: bool,
    /// The tip that the machine knows, to tell somebody else's commits from ours.
    pub known_tip: Option<CommitId>,
    /// Pushes that were never answered, oldest first: find out whether they landed.
    #[serde(default)]
    pub unanswered: Vec<Unanswered>,
    /// Pushes of an earlier writer that may land: find out which of them have, and then do nothing else.
    pub doubtful: Vec<Unanswered>,
    /// How long the cycle may take before it stops starting over, in milliseconds.
    pub budget: Millis,
    /// Whether what is decided may be pushed now.
    pub publish: bool,
    /// Whether to look at the remote even when there is nothing to write.
    pub ls_remote: bool,
    /// Who commits.
    pub committer: Signature,
    /// Every target on the branch, as it is configured now.
    pub targets: Vec<Arc<TargetConfig>>,
    /// Decided writes that are not on the remote, oldest first.
    pub pending: Vec<Arc<PendingWrite>>,
    /// Writes to decide, oldest first.
    pub drafts: Vec<Arc<Draft>>,
    /// The saves that pending writes and drafts carry.
    #[serde(default)]
    pub saves: Vec<crate::save::SaveWrite>,
}

/// What one cycle came to.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct CycleOutcome {
    /// Where the branch is, if that was proved.
    pub base: Option<ProvedBase>,
    /// The tip, if it is neither known nor ours: somebody else has pushed.
    pub foreign: Option<CommitId>,
    /// How many pushes of the cycle found the branch elsewhere.
    #[serde(default)]
    pub lost_races: u32,
    /// Folders that were looked at.
    pub folders: Vec<FolderScan>,
    /// Pending writes that were made again on a newer tip.
    pub replayed: Vec<Replay>,
    /// Drafts that were decided, in order; the rest waits.
    pub drafts: Vec<DraftOutcome>,
    /// What reached the remote.
    pub published: Option<Published>,
    /// Why commits were fetched, once for each fetch.
    pub fetches: Vec<FetchReason>,
    /// Those of the doubtful commits that are on the branch.
    pub landed: BTreeSet<CommitId>,
    /// What went wrong.
    pub cycle_error: Option<CycleError>,
}

/// Why commits were fetched from the remote.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum FetchReason {
    /// The local store was empty.
    Initial,
    /// A look, because one was due or asked for, found commits of somebody else.
    Refresh,
    /// A push found that the branch had moved.
    Moved,
    /// The local store had grown and was begun anew.
    Renewal,
    /// A push that was never answered was looked for in history that the store lacked.
    Unanswered,
}

impl FetchReason {
    /// Returns the text that metrics use.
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

/// Where the branch is on the remote.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProvedBase {
    /// The tip, or `None` while the branch is not there.
    pub commit: Option<CommitId>,
    /// What proved it.
    pub by: ProvedBy,
    /// What the branch would be created from, while it is not there.
    pub parent: Option<ParentView>,
}

/// What a look at a folder found.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct FolderScan {
    /// Whose folder.
    pub target: TargetKey,
    /// The commit that was looked at; `None` before a first one.
    pub commit: Option<CommitId>,
    /// Whether the folder can be written.
    pub state: FolderState,
    /// Which kustomization governs it; `None` where there is no folder to look into.
    pub layout: Option<Layout>,
    /// Its encrypted files with outdated recipients.
    #[serde(default)]
    pub stale_recipients: Option<board::StaleRecipients>,
}

/// A push that was sent and not answered.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Unanswered {
    /// The commit that was sent.
    pub commit: CommitId,
    /// The tip that it was sent on, below which it cannot be.
    pub on: Option<CommitId>,
    /// The last write in it, with which those before it were sent; `None` for a push of an earlier writer.
    #[serde(default)]
    pub through: Option<WriteId>,
}

/// What became of a pending write on a newer tip.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Replay {
    /// Which write.
    pub id: WriteId,
    /// The write as it is now; `None` when the newer tip holds all of it, or nothing of it has a place there.
    pub write: Option<PendingWrite>,
    /// What of it was refused on the newer tip; all of scope folder when the folder itself was.
    pub refusals: Vec<Refusal>,
}

/// What became of one draft.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct DraftOutcome {
    /// Which draft.
    pub id: WriteId,
    /// What became of it.
    pub result: DraftResult,
}

/// What became of one draft.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum DraftResult {
    /// The folder was refused as a whole, with every issue.
    FolderRefused(Vec<Refusal>),
    /// The target is suspended, so nothing was planned.
    Suspended,
    /// Each object was judged.
    Classified(Box<Verdict>),
}

/// How the objects of a draft were judged.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Verdict {
    /// What was committed; `None` when nothing differs from the branch.
    pub write: Option<PendingWrite>,
    /// Objects that could not be written.
    #[serde(with = "crate::record::as_pairs")]
    pub refused: BTreeMap<ResourceId, Refusal>,
    /// Objects that are gone and whose documents the prune mode kept.
    pub retained: BTreeSet<ResourceId>,
    /// What is counted of the rest.
    pub tally: Tally,
}

/// What reached the remote.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Published {
    /// The tip that the remote has now.
    pub tip: CommitId,
    /// Every pending write up to this one is on the remote.
    pub through: WriteId,
    /// Whether the server answered the push, or a look found the commit there.
    pub by: ProvedBy,
}

/// Why a cycle could not do what it was asked.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CycleError {
    /// What kind of trouble.
    pub kind: PublicationErrorKind,
    /// What happened, safe to show.
    pub message: String,
    /// The least wait that the server asked for, in milliseconds.
    pub not_before: Option<Millis>,
    /// The push that was sent and not answered.
    pub unanswered: Option<Unanswered>,
}

/// Counts of what was decided. Nothing in it says which object.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Tally {
    /// Documents by type and by what became of them; refused and retained ones are counted by their objects.
    #[serde(with = "crate::record::as_pairs")]
    pub documents: BTreeMap<(TypeId, DocumentOutcome), u64>,
    /// New documents by type and by what chose their place.
    #[serde(with = "crate::record::as_pairs")]
    pub placements: BTreeMap<(TypeId, PlacementSource), u64>,
    /// New files by whether a kustomization lists them.
    #[serde(with = "crate::record::as_pairs")]
    pub listings: BTreeMap<Listing, u64>,
    /// Why each document that was encrypted was.
    #[serde(with = "crate::record::as_pairs")]
    pub encrypted: BTreeMap<EncryptReason, u64>,
}

/// What became of a document whose object was neither refused nor retained.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum DocumentOutcome {
    /// It was written.
    Written,
    /// It was taken out because its object was seen to go.
    DeletedLive,
    /// It was taken out because a snapshot lacks its object.
    DeletedSweep,
    /// It says already what is live.
    Unchanged,
}

impl DocumentOutcome {
    /// Returns the text that metrics use.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Written => "written",
            Self::DeletedLive => "deleted_live",
            Self::DeletedSweep => "deleted_sweep",
            Self::Unchanged => "unchanged",
        }
    }
}
