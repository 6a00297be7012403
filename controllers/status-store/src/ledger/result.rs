//! Says where a field is now, and sums that up for its edit.

use std::sync::Arc;

use model::sanitize::CHANGE_CAUSE_ANNOTATION;
use model::{CommitId, FieldPath};

use super::{Commit, Entry, FieldEdit, InGit, Live, ProposalState, Rollout, Tracking};
use crate::Cause;

/// The result of a field or an edit, as `status` and `save` report it to its author.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EditResult {
    Waits,
    WaitsForReview,
    /// Git has it, and its applier is not known to have tried that commit.
    Committed,
    /// Its applier has tried that commit, and fails.
    NotDeployed,
    Deployed,
    /// The applier has put the old value back, whether or not Git has the edit.
    Reverted,
    /// A person has.
    Undone,
    /// Anybody has set other values.
    Replaced,
    NotCommitted,
    PartlyCommitted,
}

/// The state of a field in Git, or of all fields of a change.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ChangeState {
    Pending,
    /// The branch has it in this commit.
    Pushed(CommitId),
    /// Git already matches.
    Unchanged,
    NotWritten {
        cause: Arc<Cause>,
        /// The commit that has the rest of it, if a part was written.
        commit: Option<CommitId>,
    },
}

/// One field, or the sum of an edit's fields.
#[derive(Debug, Clone)]
pub struct Whereabouts {
    pub git: InGit,
    pub live: Live,
    /// Whether `spec.keepLive` still protects the edit.
    is_kept: bool,
}

impl Entry {
    /// Returns its fields without the annotation that only goes into the commit's message, unless that is all.
    pub fn fields_with_results(&self) -> impl Iterator<Item = &FieldEdit> {
        let is_message = |field: &FieldEdit| {
            let key = field.name.path().and_then(FieldPath::key);
            field.tracking == Tracking::Ignored && key == Some(CHANGE_CAUSE_ANNOTATION)
        };
        let is_alone = self.fields.len() == 1;
        self.fields
            .iter()
            .filter(move |field| is_alone || !is_message(field))
    }

    pub fn whereabouts_of(&self, field: &FieldEdit) -> Whereabouts {
        Whereabouts {
            git: field.git.clone(),
            live: field.live,
            is_kept: self.kept_until.is_some(),
        }
    }

    /// Sums its fields up. A revert of one counts, and any other end only once all have ended.
    pub fn whereabouts(&self) -> Whereabouts {
        let cause = self.cause().cloned().map(Arc::new);
        let git = match (self.commit().cloned(), cause) {
            (_, cause) if self.is_pending() => InGit::Pending(cause),
            (Some(commit), Some(cause)) => InGit::PartlyCommitted(commit, cause),
            (Some(commit), None) => InGit::Committed(commit),
            (None, Some(cause)) => InGit::Refused(cause),
            (None, None) => InGit::Unchanged,
        };

        let followed = self
            .fields
            .iter()
            .filter(|it| it.tracking != Tracking::Ignored);
        let lives = Vec::from_iter(followed.map(|field| field.live));
        let live = if lives.contains(&Live::Reverted) {
            Live::Reverted
        } else if lives.is_empty() || lives.contains(&Live::Edited) {
            Live::Edited
        } else if lives.iter().all(|live| *live == Live::Undone) {
            Live::Undone
        } else {
            Live::Replaced
        };
        Whereabouts {
            git,
            live,
            is_kept: self.kept_until.is_some(),
        }
    }

    pub fn state(&self) -> ChangeState {
        self.whereabouts().state()
    }

    pub fn result(&self) -> EditResult {
        self.whereabouts().result()
    }
}

impl Whereabouts {
    pub fn result(&self) -> EditResult {
        match (self.live, self.result_in_git()) {
            // A rollback has reverted it, and will not bring it back. Git has the value that fails.
            (Live::Reverted, in_git @ EditResult::NotDeployed) | (Live::Edited, in_git) => in_git,
            (Live::Reverted, _) => EditResult::Reverted,
            (Live::Undone, _) => EditResult::Undone,
            (Live::Replaced | Live::Overwritten, _) => EditResult::Replaced,
        }
    }

    /// Returns how far it has come on its way through Git.
    pub fn result_in_git(&self) -> EditResult {
        let proposal = self.git.commit().and_then(Commit::proposal_state);
        match (&self.git, proposal) {
            (InGit::Pending(_), _) => EditResult::Waits,
            (InGit::Unchanged, _) => EditResult::Committed,
            (InGit::Refused(_), _) | (_, Some(ProposalState::Withdrawn)) => {
                EditResult::NotCommitted
            }
            (InGit::PartlyCommitted(..), _) => EditResult::PartlyCommitted,
            (InGit::Committed(_), Some(ProposalState::Proposed)) => EditResult::WaitsForReview,
            (InGit::Committed(commit), _) => match commit.rollout {
                Some(Rollout::Failed) => EditResult::NotDeployed,
                // While it is kept, the applier has the commit, and its parent has not passed the new settings on yet.
                Some(Rollout::Done) if !self.is_kept => EditResult::Deployed,
                Some(Rollout::Done) | None => EditResult::Committed,
            },
        }
    }

    pub fn state(&self) -> ChangeState {
        let commit = self.git.commit().map(|commit| commit.id.clone());
        match (&self.git, self.git.cause(), commit) {
            (InGit::Pending(_), ..) => ChangeState::Pending,
            (_, Some(cause), commit) => ChangeState::NotWritten {
                cause: Arc::clone(cause),
                commit,
            },
            (_, None, Some(commit)) => ChangeState::Pushed(commit),
            (_, None, None) => ChangeState::Unchanged,
        }
    }
}
