//! One edit, from its review until its applier has the commit. Its serialized form is a stored format.

use std::collections::BTreeSet;

use applier_api::run::Run;
use model::keep_live::EditedField;
use model::{CommitId, FieldPath, Millis, RepoPath};
use serde::{Deserialize, Serialize};
use status_store::ledger::{ProposedCommit, Rollout};

use super::object::SETTLE_TIME;

/// Ends an edit whose end is never reported, such as that of an abandoned pull request.
const MAX_AGE: Millis = 7 * 24 * 3_600_000;
/// How long after its push or merge its end is still read.
const REPORT_TIME: Millis = 3_600_000;

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(super) struct Protection {
    /// Its resourceVersion or, while it is only reviewed, the one that it replaces.
    pub(super) version: u64,
    pub(super) made_at: Millis,
    pub(super) stage: Stage,
    /// The fields that have not lost their values. Empty if its review was not seen.
    pub(super) fields: Vec<EditedField>,
    /// The others. They are never protected again.
    pub(super) lost: Vec<EditedField>,
    /// Whether one of those still lacks its value. Earlier releases require it in the store.
    pub(super) is_reverted: bool,
    /// Whether it is only followed, and an applier may revert it.
    pub(super) is_released: bool,
    /// The last write that would have reverted it.
    pub(super) kept: Option<KeptWrite>,
    /// What it does to its object, once a branch writer has reported it. With its version, that gives its `EditId`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) operation: Option<model::Operation>,
    #[serde(default, rename = "listing", skip_serializing)]
    pub(super) earlier_row: Option<super::earlier_rows::EarlierRow>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(super) enum Stage {
    /// No watch has delivered it yet. After `until`, it was never stored.
    Reviewed {
        until: Millis,
    },
    /// It waits for its push. `until` is set while no running branch writer is known to have it.
    Pending {
        until: Option<Millis>,
    },
    Proposed(Commit, ProposedCommit),
    /// It is pushed or merged, and the history around it is not read yet.
    Pushed {
        commit: Commit,
        is_merged: bool,
        #[serde(skip)]
        is_being_read: bool,
    },
    Landed(Landed),
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Commit {
    pub(super) id: CommitId,
    /// The file that got the values, for an edit of chart output.
    pub(super) values_file: Option<RepoPath>,
}

/// A commit on the branch that the applier follows.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(super) struct Landed {
    pub(super) commit: Commit,
    pub(super) at: Millis,
    /// A revision that has it.
    pub(super) tip: CommitId,
    /// The revisions that are known to lack it. Any other may have it, and its revert too.
    pub(super) lacking: BTreeSet<CommitId>,
    /// Whether the request to fetch has ended.
    pub(super) is_fetched: bool,
    /// Since when an idle applier has it, or will in its next run.
    pub(super) confirmed_at: Option<Millis>,
    /// Whether a run that has it has started.
    pub(super) is_reached: bool,
    /// Whether its applier need not be read any more.
    pub(super) is_finished: bool,
    /// Set after a restart with a shallow clone, until a run of its applier is seen: the commits that are known to have it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) later: Option<BTreeSet<CommitId>>,
    /// How the run of a HelmRelease with it has ended.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) rollout: Option<Rollout>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(super) struct KeptWrite {
    pub(super) at: Millis,
    /// Those of the applier's last known run.
    pub(super) revisions: Vec<CommitId>,
}

impl Protection {
    pub(super) fn new(now: Millis, version: u64, stage: Stage) -> Self {
        Self {
            version,
            made_at: now,
            stage,
            fields: Vec::new(),
            lost: Vec::new(),
            is_reverted: false,
            is_released: false,
            kept: None,
            operation: None,
            earlier_row: None,
        }
    }

    pub(super) fn is_protected(&self) -> bool {
        !self.fields.is_empty() && !self.is_released && !self.is_reached()
    }

    pub(super) fn is_reviewed(&self) -> bool {
        matches!(self.stage, Stage::Reviewed { .. })
    }

    pub(super) fn is_reached(&self) -> bool {
        self.landed().is_some_and(|landed| landed.is_reached)
    }

    pub(super) fn landed(&self) -> Option<&Landed> {
        match &self.stage {
            Stage::Landed(landed) => Some(landed),
            _ => None,
        }
    }

    pub(super) fn landed_mut(&mut self) -> Option<&mut Landed> {
        match &mut self.stage {
            Stage::Landed(landed) => Some(landed),
            _ => None,
        }
    }

    pub(super) fn commit(&self) -> Option<&CommitId> {
        self.stage.commit()
    }

    pub(super) fn kept_at(&self) -> Option<Millis> {
        self.kept.as_ref().map(|kept| kept.at)
    }

    /// Returns whether no report of it has come in time.
    pub(super) fn is_overdue(&self, now: Millis) -> bool {
        match self.stage {
            Stage::Reviewed { until } | Stage::Pending { until: Some(until) } => until <= now,
            _ => self.made_at + MAX_AGE <= now,
        }
    }

    /// Returns whether its end still has to be read from its applier.
    pub(super) fn is_unfinished(&self) -> bool {
        !self.fields.is_empty() && self.landed().is_none_or(|landed| !landed.is_finished)
    }

    /// Returns whether a write of its object can still end a protection, or make an edit late.
    pub(super) fn is_followed(&self) -> bool {
        !self.fields.is_empty() || !self.lost.is_empty()
    }

    /// Returns whether nothing is left to protect, to request or to report.
    pub(super) fn is_over(&self, now: Millis, is_of_release: bool) -> bool {
        let has_news = self.is_followed() || is_of_release;
        self.landed().is_some_and(|landed| {
            !has_news || (!self.is_unfinished() && landed.at + REPORT_TIME <= now)
        })
    }

    /// Returns its commit, if that is on the branch which the applier follows.
    pub(super) fn deployable_commit(&self) -> Option<&CommitId> {
        self.commit()
            .filter(|_| !matches!(self.stage, Stage::Proposed(..)))
    }

    pub(super) fn overlaps(&self, path: &FieldPath) -> bool {
        self.fields.iter().any(|own| own.path.overlaps(path))
    }

    /// Ends the protection of the fields that overlap this one.
    pub(super) fn lose(&mut self, path: &FieldPath) {
        let lost = self.fields.extract_if(.., |own| own.path.overlaps(path));
        self.lost.extend(lost);
    }
}

impl Stage {
    pub(super) fn commit(&self) -> Option<&CommitId> {
        match self {
            Self::Reviewed { .. } | Self::Pending { .. } => None,
            Self::Proposed(commit, _)
            | Self::Pushed { commit, .. }
            | Self::Landed(Landed { commit, .. }) => Some(&commit.id),
        }
    }
}

impl Landed {
    /// Takes the first run that is seen as one from before the commit, unless it is known to have it. A new clone
    /// is shallow, so it cannot tell.
    pub(super) fn note_first_run(&mut self, run: &Run) {
        if let Some(later) = self.later.take() {
            let earlier = run.revisions.iter().filter(|it| !later.contains(it));
            self.lacking.extend(earlier.cloned());
        }
    }

    /// Whether a read that began then shows the run that was requested with it.
    pub(super) fn was_confirmed_before(&self, read_at: Millis) -> bool {
        self.confirmed_at
            .is_some_and(|at| at + SETTLE_TIME <= read_at)
    }

    /// Returns whether a run of these revisions may have the commit. In doubt it has, so that a rollback passes.
    pub(super) fn may_be_in(&self, revisions: &[CommitId]) -> bool {
        revisions.is_empty() || revisions.iter().any(|it| !self.lacking.contains(it))
    }

    pub(super) fn passes_parent_of(&self, run: &Run) -> bool {
        run.gets_through_parent(self.commit.values_file.as_ref())
    }
}
