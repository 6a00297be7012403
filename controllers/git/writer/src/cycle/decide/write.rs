//! Commits the plan of a draft, and adds it to the pending writes.

use std::collections::BTreeSet;
use std::sync::Arc;

use manifests::{Decision, FileContent, FileEdit, Outcome};
use model::ResourceId;
use planning::HelmReport;
use repository::TreeEdit;

use super::Subject;
use crate::cycle::charts::sent_numbers;
use crate::cycle::keep::Planned;
use crate::cycle::message::Worded;
use crate::cycle::order::Cycle;
use crate::cycle::overwrite::{add_edited_by_file, merge};
use crate::cycle::projection::CommitError;
use crate::message::TargetConfig;
use crate::state::{Draft, OverwrittenCommit, PendingWrite, WriteSource};

impl Cycle<'_> {
    /// Returns `None` if there is nothing to commit. `overruled` are the commits that have lost a conflict.
    pub(super) fn write(
        &mut self,
        subject: &Subject<'_>,
        outcome: Outcome,
        values: &[HelmReport],
        overruled: Vec<OverwrittenCommit>,
    ) -> Result<Option<PendingWrite>, CommitError> {
        let Subject {
            draft,
            target,
            policy,
            files,
            ..
        } = subject;
        let planned = Planned::alone(&outcome, policy);
        let mut overwritten = self.overwritten_by(draft, target, files, &outcome);
        merge(&mut overwritten, overruled);
        let proposals = self
            .find_overwritten_proposals(draft, target, policy, files, &outcome)
            .unwrap_or_default();
        let worded = self
            .message(draft, target, (&outcome, files, policy, values), &proposals)
            .map_err(CommitError::CycleError)?;
        merge(&mut overwritten, proposals);
        add_edited_by_file(&mut overwritten, draft, &outcome);

        let write = self.make_write(draft, Arc::clone(target), outcome, overwritten, worded)?;
        if let (Some(_), Some(planned)) = (&write, planned) {
            self.note_kept(draft.id, target, files, planned);
        }
        Ok(write)
    }

    fn make_write(
        &mut self,
        draft: &Arc<Draft>,
        target: Arc<TargetConfig>,
        outcome: Outcome,
        overwritten: Vec<OverwrittenCommit>,
        (message, message_input): Worded,
    ) -> Result<Option<PendingWrite>, CommitError> {
        let objects = changed(&outcome);
        let author = draft.author();
        let commit = self.commit_plan(
            draft.id,
            &message.text,
            (&author, &target),
            draft.closed_at,
            &outcome,
        );
        let Some(commit) = commit? else {
            return Ok(None);
        };
        if let Some(why) = &message.fell_back {
            tracing::warn!(
                target = %target.key,
                %commit,
                "using the default commit message because the template failed: {why}"
            );
        }
        let bytes = draft.bytes + message.text.len();
        let was_fresh = !draft.is_late() && target.coordination.is_some();
        let write = PendingWrite {
            id: draft.id,
            target,
            closed_at: draft.closed_at,
            author,
            message: message.text,
            message_fell_back: message.fell_back.is_some(),
            numbers: sent_numbers(&draft.numbers, &outcome),
            message_input,
            added: added(&outcome),
            actions: outcome.decided,
            window: (draft.source() == WriteSource::Live).then(|| Arc::clone(draft)),
            was_fresh,
            objects,
            source: draft.source(),
            collections: draft.collections(),
            types: draft.types(),
            commit,
            overwritten,
            results: Arc::default(),
            bytes,
        };
        if let Some(projection) = &mut self.git.projection {
            projection.writes.push(write.id);
        }
        self.pending.push(Arc::new(write.clone()));
        Ok(Some(write))
    }
}

/// Returns the objects whose documents the outcome changes.
pub(in crate::cycle) fn changed(outcome: &Outcome) -> Vec<ResourceId> {
    let changes = |decision: &Decision| {
        matches!(
            decision,
            Decision::Edited { .. } | Decision::Created { .. } | Decision::Removed { .. }
        )
    };
    outcome
        .decisions
        .iter()
        .filter(|one| changes(&one.decision))
        .map(|one| one.id.clone())
        .collect()
}

/// Returns the objects that get a new document.
pub(in crate::cycle) fn added(outcome: &Outcome) -> BTreeSet<ResourceId> {
    outcome
        .decisions
        .iter()
        .filter(|one| matches!(one.decision, Decision::Created { .. }))
        .map(|one| one.id.clone())
        .collect()
}

pub(in crate::cycle) fn tree_edit(edit: &FileEdit) -> TreeEdit {
    let content = match &edit.content {
        FileContent::Plain(bytes) => Some(bytes.clone()),
        FileContent::Encrypted(bytes) => Some(bytes.as_bytes().to_vec()),
        FileContent::Removed => None,
    };
    TreeEdit {
        path: edit.path.clone(),
        content,
    }
}
