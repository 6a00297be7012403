//! One edited field: its values, and what has become of it in Git and in the cluster. A stored format.

use std::sync::Arc;

use model::fields::Place;
use model::keep_live::{DigestKey, KeyedDigest};
use model::{CommitId, FieldName, FieldPath, ResourceId};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{ProposalState, ProposedCommit, Reported};
use crate::Cause;

/// The change of one field. A created or deleted object is one field with the empty path.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct FieldEdit {
    pub name: FieldName,
    /// Set if the name is not the path, because a part of that may be secret.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) hidden_path: Option<HiddenPath>,
    pub old: Held,
    pub new: Held,
    /// Whether a view may list those values, if only as masked.
    pub has_values: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub place: Option<Place>,
    pub git: InGit,
    pub live: Live,
    #[serde(default)]
    pub tracking: Tracking,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reported: Option<Reported>,
}

/// A path that is stored only as its digest.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub(super) struct HiddenPath {
    #[serde(skip)]
    pub(super) path: Option<FieldPath>,
    pub(super) digest: Option<KeyedDigest>,
}

/// A value of a field. Not `Debug`, so that no log gets it.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub struct Held {
    pub shown: Kept,
    /// Set for a masked value, so that it can still be compared.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    digest: Option<KeyedDigest>,
}

/// A value, as far as it may be kept.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub enum Kept {
    Absent,
    Value(Value),
    Masked(Mask),
}

/// Why a value is not kept.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Mask {
    Credential,
    /// An applier or a chart may have taken it from a Secret.
    MayBeSecret,
    /// Only the plan of its edit can tell that it is no secret.
    NotChecked,
    /// Its commit window has only passed through it, so no plan has checked it.
    Intermediate,
    TooLarge,
    Unknown,
}

/// How far a field has come on its way through Git.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum InGit {
    /// With the cause, if it waits for somebody to act.
    Pending(Option<Arc<Cause>>),
    /// Git already matches.
    Unchanged,
    Committed(Commit),
    /// It has parts, as a new object has, and the commit lacks some of them.
    PartlyCommitted(Commit, Arc<Cause>),
    Refused(Arc<Cause>),
}

/// A pushed commit, and its way to the cluster.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Commit {
    pub id: CommitId,
    /// Set on a branch with pull requests.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub proposal: Option<ProposedCommit>,
    /// What the object's applier has made of it, or of a later one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rollout: Option<Rollout>,
    /// The position of a tip that has it, among those of the running branch writer.
    #[serde(skip)]
    pub tip: Option<u64>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Rollout {
    Failed,
    Done,
}

/// What the cluster has in an edited field.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Live {
    Edited,
    /// The applier has put an old value back.
    Reverted,
    /// The applier has set a third value.
    Overwritten,
    /// A person has put the old value back.
    Undone,
    /// A person has set a third value, or the object is gone.
    Replaced,
}

/// What later writes mean for a field.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Tracking {
    #[default]
    Followed,
    /// Its result is that of a later edit in its commit window, so it does not get its value back.
    Superseded,
    /// Nothing, as for the annotation that only goes into the commit's message.
    Ignored,
}

impl FieldEdit {
    /// Returns a pending field whose values are not known.
    pub fn new(name: FieldName) -> Self {
        Self {
            name,
            hidden_path: None,
            old: Held::UNKNOWN,
            new: Held::UNKNOWN,
            has_values: false,
            place: None,
            git: InGit::Pending(None),
            live: Live::Edited,
            tracking: Tracking::Followed,
            reported: None,
        }
    }

    /// Returns a pending field that reports show under this name.
    pub fn at(path: &FieldPath, name: FieldName, digests: Digests<'_>) -> Self {
        let hidden_path = (name.path() != Some(path)).then(|| HiddenPath {
            path: Some(path.clone()),
            digest: digests.of_path(path),
        });
        Self {
            hidden_path,
            ..Self::new(name)
        }
    }

    /// Masks more of its name.
    pub fn mask_name(&mut self, mask: impl FnOnce(&mut String), digests: Digests<'_>) {
        let path = self.path().cloned();
        self.name.mask(mask);
        if let Some(path) = path {
            self.hidden_path = Self::at(&path, self.name.clone(), digests).hidden_path;
        }
    }

    /// Returns `None` for a masked name from an earlier process.
    pub fn path(&self) -> Option<&FieldPath> {
        match &self.hidden_path {
            Some(hidden) => hidden.path.as_ref(),
            None => self.name.path(),
        }
    }

    pub fn is_same_as(&self, other: &Self) -> bool {
        match (self.path(), other.path()) {
            (Some(own), Some(other)) => own == other,
            (Some(own), None) => other.name.names(own),
            (None, Some(other)) => self.name.names(other),
            (None, None) => self.name == other.name,
        }
    }

    pub(super) fn bytes(&self) -> usize {
        let cause = self.git.cause();
        let texts = cause.map_or(0, |it| it.message.len() + it.remedy.len());
        size_of::<Self>() + self.name.as_str().len() + self.old.bytes() + self.new.bytes() + texts
    }
}

impl std::fmt::Debug for FieldEdit {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{:?}: {:?}, {:?}", self.name, self.git, self.live)
    }
}

/// Makes the digests for one object. Without a key there are none.
#[derive(Clone, Copy)]
pub struct Digests<'a> {
    pub(super) key: Option<&'a DigestKey>,
    pub(super) object: &'a ResourceId,
}

impl Digests<'_> {
    fn of(self, value: &Value) -> Option<KeyedDigest> {
        Some(self.key?.digest_in(self.object, value))
    }

    pub(super) fn of_path(self, path: &FieldPath) -> Option<KeyedDigest> {
        self.of(&path.to_string().into())
    }
}

impl Held {
    pub const UNKNOWN: Self = Self::of(Kept::Masked(Mask::Unknown));

    /// Returns a value that needs no digest, or has none.
    pub const fn of(shown: Kept) -> Self {
        Self {
            shown,
            digest: None,
        }
    }

    pub fn masked(value: &Value, why: Mask, digests: Digests<'_>) -> Self {
        Self {
            shown: Kept::Masked(why),
            digest: digests.of(value),
        }
    }

    /// Returns whether the cluster has it; `None` if that cannot be told.
    pub fn is(&self, live: Option<&Value>, digests: Digests<'_>) -> Option<bool> {
        match (&self.shown, live) {
            (Kept::Absent, _) => Some(live.is_none()),
            (Kept::Value(value), _) => Some(live == Some(value)),
            (Kept::Masked(Mask::Unknown), _) => None,
            (Kept::Masked(_), None) => Some(false),
            (Kept::Masked(_), Some(live)) => self.digest.as_ref()?.is(&digests.of(live)?),
        }
    }

    /// Returns a copy that can only be compared. A later plan may find that the value is a secret.
    pub(super) fn concealed(&self, digests: Digests<'_>) -> Self {
        match &self.shown {
            Kept::Value(value) => Self::masked(value, Mask::NotChecked, digests),
            Kept::Absent | Kept::Masked(_) => self.clone(),
        }
    }

    pub(super) fn is_masked(&self) -> bool {
        matches!(self.shown, Kept::Masked(_))
    }

    fn bytes(&self) -> usize {
        match &self.shown {
            Kept::Value(Value::String(text)) => text.len(),
            Kept::Value(other) => other.to_string().len(),
            Kept::Absent | Kept::Masked(_) => 0,
        }
    }
}

impl InGit {
    pub fn commit(&self) -> Option<&Commit> {
        match self {
            Self::Committed(commit) | Self::PartlyCommitted(commit, _) => Some(commit),
            Self::Pending(_) | Self::Unchanged | Self::Refused(_) => None,
        }
    }

    pub(super) fn commit_mut(&mut self) -> Option<&mut Commit> {
        match self {
            Self::Committed(commit) | Self::PartlyCommitted(commit, _) => Some(commit),
            Self::Pending(_) | Self::Unchanged | Self::Refused(_) => None,
        }
    }

    /// Returns why it waits or is not written.
    pub fn cause(&self) -> Option<&Arc<Cause>> {
        match self {
            Self::Pending(cause) => cause.as_ref(),
            Self::PartlyCommitted(_, cause) | Self::Refused(cause) => Some(cause),
            Self::Unchanged | Self::Committed(_) => None,
        }
    }

    pub fn is_pending(&self) -> bool {
        matches!(self, Self::Pending(_))
    }

    pub fn is_deployed(&self) -> bool {
        self.commit()
            .is_some_and(|commit| commit.rollout == Some(Rollout::Done))
    }

    /// Returns whether its branch writer has stopped. The next one may find it in the journal.
    pub fn is_interrupted(&self) -> bool {
        matches!(self, Self::Refused(cause) if cause.reason == Cause::WRITER_STOPPED)
    }

    /// Returns whether it is known that Git does not get it.
    pub fn is_refused(&self) -> bool {
        matches!(self, Self::Refused(_)) && !self.is_interrupted()
    }
}

impl Commit {
    pub fn proposal_state(&self) -> Option<ProposalState> {
        self.proposal.as_ref().map(|proposal| proposal.state)
    }

    /// Returns whether it is on the branch that appliers follow.
    pub fn is_deployable(&self) -> bool {
        matches!(self.proposal_state(), None | Some(ProposalState::Merged))
    }
}
