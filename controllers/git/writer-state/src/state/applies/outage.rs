//! Applies while the Git host fails.
//!
//! An apply normally waits for its flush. Once pushes have failed for [`FLUSH_TIMEOUT`], other people's changes are
//! applied without it. That reverts the unpushed edits, so a repair stays due until they are pushed.

use model::{CommitId, FieldPath, Millis};

use super::{Applier, BranchFacts, Edit, Phase, Reasons, Tips};
use crate::state::{DraftKind, Targets, WriteQueue, WriteSource};

/// How long failing pushes hold back an apply.
const FLUSH_TIMEOUT: Millis = 120_000;

impl BranchFacts {
    pub(super) fn flush_timeout_at(&self) -> Option<Millis> {
        Some(self.failing_since? + FLUSH_TIMEOUT)
    }
}

impl Applier {
    /// Returns whether an apply may start although its flush has not ended.
    pub(super) fn may_skip_flush(
        &self,
        branch: &BranchFacts,
        targets: &Targets,
        writes: &WriteQueue,
    ) -> bool {
        let now = branch.now.monotonic;
        let has_foreign_changes = self.due.has(Reasons::FOREIGN)
            || self.due.has(Reasons::INPUTS)
            || (self.is_unverified && self.base.as_ref() != branch.tip.as_ref());
        // An edit that waits in a paused watch or in an unplanned snapshot is not known yet, and could not be repaired.
        let knows_all_edits = || {
            let mut drafts = writes.drafts.iter();
            branch.is_intake_open && drafts.all(|draft| !matches!(draft.kind, DraftKind::Resync(_)))
        };
        branch.flush_timeout_at().is_some_and(|at| at <= now)
            && has_foreign_changes
            && self.hold(branch, targets).is_none()
            && knows_all_edits()
    }

    /// Lists what snapshots found and could not push as overwritten edits, so that a later snapshot does not take the
    /// running apply's revert for a user's removal.
    pub(super) fn protect_unpushed_snapshots(&mut self, branch: &BranchFacts, writes: &WriteQueue) {
        if branch.failing_since.is_none() || !matches!(self.phase, Phase::Applying { .. }) {
            return;
        }
        let snapshots = writes.pending.iter().filter(|write| {
            write.source == WriteSource::Resync && self.targets.contains(&write.target.key)
        });
        for write in snapshots {
            for id in &write.objects {
                let key = (write.target.key.clone(), id.clone());
                let edits = self.edits.entry(key).or_default();
                let edit = Edit {
                    field: FieldPath::default(),
                    write: write.id,
                    is_overwritten: true,
                    drops_cascade: false,
                };
                edits.retain(|known| (&known.field, known.write) != (&edit.field, edit.write));
                edits.push(edit);
            }
        }
    }

    /// Returns the commit of the applier's source, if it is unknown and the branch has not been read since.
    pub(super) fn unread_commit(&self, branch: &BranchFacts, tips: &Tips) -> Option<CommitId> {
        let (commit, reported_at) = self.fetched.as_ref()?;
        let is_read = branch.proved_at.is_some_and(|at| at > *reported_at);
        let is_known = tips.position(commit).is_some()
            || self.base.as_ref() == Some(commit)
            || self.applied.as_ref().map(|applied| &applied.commit) == Some(commit);
        (!is_read && !is_known).then(|| commit.clone())
    }
}
