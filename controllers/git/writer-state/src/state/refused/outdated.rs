//! Keeps held edits up to date with what happens while they wait: commits of others, and new exclusions.

use std::sync::Arc;

use model::{Change, Delivery, Recovered};

use super::Stage;
use crate::cycle::CycleOutcome;
use crate::state::{BranchState, Draft, DraftKind};

impl BranchState {
    /// Tries the objects whose documents others have changed again, without the fields that those commits set.
    pub(super) fn yield_held(&mut self, outcome: &CycleOutcome) {
        let Some(since) = self.base.as_ref().and_then(|it| it.commit.as_ref()) else {
            return;
        };
        for ((key, id), held) in &mut self.held.0 {
            if outcome
                .changed_by_others
                .get(key)
                .is_some_and(|it| it.contains(id))
                && !held.is_trying()
                && held.edits.iter().any(|it| it.target.coordination.is_some())
            {
                for entry in entries_mut(&mut held.edits) {
                    entry.recovered.get_or_insert(Recovered {
                        since: Some(since.clone()),
                        at: None,
                    });
                }
                (held.stage, self.ls_remote_wanted) = (Stage::Due, true);
            }
        }
    }

    /// Applies the current exclusions, which are the obvious answer to a refused secret.
    pub(super) fn with_exclusions(&self, mut edits: Vec<Draft>) -> Vec<Draft> {
        for entry in entries_mut(&mut edits) {
            if let (Some(target), Change::Upsert { object, .. }) =
                (self.targets.get(&entry.target), &mut entry.change)
            {
                *object = Arc::new(object.excluding(&target.config.capture.exclude));
            }
        }
        edits
    }
}

fn entries_mut(edits: &mut [Draft]) -> impl Iterator<Item = &mut Delivery> {
    edits.iter_mut().flat_map(|it| match &mut it.kind {
        DraftKind::Window { entries, .. } => entries.as_mut_slice(),
        DraftKind::Resync(_) => &mut [],
    })
}
