//! Says where an edit is now, from its row alone.

use model::{FieldPath, Operation, RefusalCode};
use serde_json::Value;

use super::{Liveness, ProposalState, Rollout, Row};
use crate::{ChangeState, ChangeSubject, LaterWrite, Standing};

/// The result of an edit, as `status` and `save` report it to its author.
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

impl Row {
    /// Returns where the edit is.
    pub fn result(&self) -> EditResult {
        match (self.result_in_cluster(), self.result_in_git()) {
            // A rollback has reverted it, and will not bring it back. Git has the value that fails.
            (Some(EditResult::Reverted), EditResult::NotDeployed) => EditResult::NotDeployed,
            (in_cluster, in_git) => in_cluster.unwrap_or(in_git),
        }
    }

    /// Returns whether the applier has put an old value back.
    pub fn is_reverted(&self) -> bool {
        self.liveness == Some(Liveness::Reverted)
            || self.result_in_cluster() == Some(EditResult::Reverted)
    }

    /// Returns `None` while the cluster has the edit.
    fn result_in_cluster(&self) -> Option<EditResult> {
        let all = || self.standings.iter().map(|(_, standing)| *standing);
        let has_ended = !self.standings.is_empty() && self.standings.len() >= self.values().len();
        if all().any(|it| it == Standing::Reverted) {
            Some(EditResult::Reverted)
        } else if has_ended && all().all(|it| it == Standing::Undone) {
            Some(EditResult::Undone)
        } else if has_ended {
            Some(EditResult::Replaced)
        } else if self.liveness == Some(Liveness::Reverted) && self.standings.is_empty() {
            Some(EditResult::Reverted)
        } else {
            None
        }
    }

    /// Returns the result of an edit that the comparison with Git may have found to be lost.
    pub fn result_beside(&self, is_lost: bool) -> EditResult {
        // An edit of an unwatched object counts as lost too, but may still be live.
        let is_watched = self
            .cause()
            .is_none_or(|it| it.reason != RefusalCode::NotWatched.as_str());
        match self.result() {
            EditResult::NotCommitted | EditResult::PartlyCommitted if is_lost && is_watched => {
                EditResult::Reverted
            }
            result => result,
        }
    }

    /// Returns how far it has come on its way through Git.
    pub fn result_in_git(&self) -> EditResult {
        let proposal = self.proposal.as_ref().map(|it| it.state);
        match (&self.report.state, proposal) {
            (ChangeState::Pending, _) => EditResult::Waits,
            (ChangeState::Unchanged | ChangeState::Ignored, _) => EditResult::Committed,
            (ChangeState::NotWritten { commit: None, .. }, _)
            | (_, Some(ProposalState::Withdrawn)) => EditResult::NotCommitted,
            (ChangeState::NotWritten { .. }, _) => EditResult::PartlyCommitted,
            (ChangeState::Pushed(_), Some(ProposalState::Proposed)) => EditResult::WaitsForReview,
            (ChangeState::Pushed(_), _) => match (self.rollout, self.liveness) {
                (Some(Rollout::Failed), _) => EditResult::NotDeployed,
                // The applier has the commit, and its parent has not passed the new settings on yet.
                (None, _) | (_, Some(Liveness::KeptUntil(_))) => EditResult::Committed,
                (Some(Rollout::Done), _) => EditResult::Deployed,
            },
        }
    }

    /// Returns whether its commit is on the branch that appliers follow, and not known to be applied.
    pub(super) fn awaits_rollout(&self) -> bool {
        let is_merged = self
            .proposal
            .as_ref()
            .is_none_or(|it| it.state == ProposalState::Merged);
        self.report.edit.is_some()
            && self.commit().is_some()
            && is_merged
            && self.rollout != Some(Rollout::Done)
    }

    pub(super) fn is_before(&self, write: &LaterWrite) -> bool {
        let versions = [&self.report.resource_version, &write.resource_version];
        let [own, later] = versions.map(|it| it.parse::<u64>().ok());
        self.report.edit.is_some() && self.object() == Some(&write.object) && own < later
    }

    /// Returns its standings after a later write, which has left this state of the object.
    pub(super) fn standings_after(
        &self,
        write: &LaterWrite,
        state: Option<&Value>,
    ) -> Vec<(FieldPath, Standing)> {
        let taken_back = match write.is_by_person {
            true => Standing::Undone,
            false => Standing::Reverted,
        };
        let of_object = |is_taken_back: bool| {
            Vec::from_iter(is_taken_back.then(|| (FieldPath::default(), taken_back)))
        };
        match self.report.subject {
            ChangeSubject::Object(_, Operation::Create) => return of_object(state.is_none()),
            // What happens to the new object says nothing about who has brought it back.
            ChangeSubject::Object(_, Operation::Delete)
                if state.is_some() && !self.standings.is_empty() =>
            {
                return self.standings.clone();
            }
            ChangeSubject::Object(_, Operation::Delete) => return of_object(state.is_some()),
            _ => {}
        }

        let written = write.edit.as_ref().and_then(|it| it.changed_fields());
        let is_written = |field| written.is_none_or(|all| all.iter().any(|it| it.overlaps(field)));
        let is_deployed = self.rollout == Some(Rollout::Done);
        let standings = self.values().iter().filter_map(|value| {
            let field = &value.field;
            let known = self
                .standings
                .iter()
                .find(|it| it.0 == *field)
                .map(|it| it.1);
            let standing = match state {
                None => Some(Standing::Replaced),
                Some(_) if !is_written(field) => known,
                Some(state) => value.after(field.get(state), write.is_by_person, is_deployed),
            };
            // An applier that writes an undone value again has reverted nothing.
            let is_settled = matches!(known, Some(Standing::Undone | Standing::Replaced));
            match standing? {
                Standing::Reverted if is_settled => Some((field.clone(), known?)),
                standing => Some((field.clone(), standing)),
            }
        });
        standings.collect()
    }
}
