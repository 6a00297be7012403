//! Applies while the Git host fails.
//!
//! An apply normally waits for its flush. Once pushes have failed for [`FLUSH_TIMEOUT`], other people's changes are
//! applied without it. That reverts the unpushed edits, so a repair stays due until they are pushed.

use model::{CommitId, FieldPath, Millis};
use status_store::IntakeState;

use super::{Applier, Edit, Phase, Reasons};
use crate::state::{BranchState, DraftKind, WriteSource};

/// How long failing pushes hold back an apply.
pub(in crate::state) const FLUSH_TIMEOUT: Millis = 120_000;

impl BranchState {
    /// Returns when a waiting flush times out, unless that has passed.
    pub(in crate::state) fn flush_deadline(&self) -> Option<Millis> {
        self.flush_timeout_at()
            .filter(|at| self.applies.is_flushing() && *at > self.applies.now.monotonic)
    }

    fn flush_timeout_at(&self) -> Option<Millis> {
        Some(self.retry.as_ref()?.since.monotonic + FLUSH_TIMEOUT)
    }

    /// Returns whether an apply may start although its flush has not ended.
    pub(super) fn may_skip_flush(&self, applier: &Applier) -> bool {
        let now = self.applies.now.monotonic;
        let has_foreign_changes = applier.due.has(Reasons::FOREIGN)
            || applier.due.has(Reasons::INPUTS)
            || (applier.is_unverified && applier.base.as_ref() != self.tip());
        // An edit that waits in a paused watch or in an unplanned snapshot is not known yet, and could not be repaired.
        let knows_all_edits = || {
            let mut drafts = self.writes.drafts.iter();
            self.intake == IntakeState::Open
                && drafts.all(|draft| !matches!(draft.kind, DraftKind::Resync(_)))
        };
        self.flush_timeout_at().is_some_and(|at| at <= now)
            && has_foreign_changes
            && self.hold_of(applier).is_none()
            && knows_all_edits()
    }

    /// Lists what snapshots found and could not push as overwritten edits, so that a later snapshot does not take the
    /// running apply's revert for a user's removal.
    pub(super) fn protect_unpushed_snapshots(&self, applier: &mut Applier) {
        if self.retry.is_none() || !matches!(applier.phase, Phase::Applying { .. }) {
            return;
        }
        let snapshots = self.writes.pending.iter().filter(|write| {
            write.source == WriteSource::Resync && applier.targets.contains(&write.target.key)
        });
        for write in snapshots {
            for id in &write.objects {
                let key = (write.target.key.clone(), id.clone());
                let edits = applier.edits.entry(key).or_default();
                let edit = Edit {
                    field: FieldPath::default(),
                    write: write.id,
                    is_overwritten: true,
                };
                edits.retain(|known| (&known.field, known.write) != (&edit.field, edit.write));
                edits.push(edit);
            }
        }
    }

    /// Returns the commit of the applier's source, if it is unknown and the branch has not been read since.
    pub(super) fn unread_commit(&self, applier: &Applier) -> Option<CommitId> {
        let (commit, reported_at) = applier.fetched.as_ref()?;
        let base = self.base.as_ref();
        let is_read = base.is_some_and(|base| base.proved_at.monotonic > *reported_at);
        let is_known = self.applies.tips.position(commit).is_some()
            || applier.base.as_ref() == Some(commit)
            || applier.applied.as_ref().map(|applied| &applied.commit) == Some(commit);
        (!is_read && !is_known).then(|| commit.clone())
    }
}
