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
        let is_changed = |entry: &Delivery| {
            outcome
                .changed_by_others
                .get(&entry.target)
                .is_some_and(|it| it.contains(entry.object_id()))
        };
        let mark = |edit: &mut Draft| {
            // Only a render shows whether a commit has changed chart output.
            let may_be_changed = outcome.foreign.is_some() && edit.target.capture.helm.is_some();
            let is_shared = edit.target.coordination.is_some();
            for entry in entries_mut(std::slice::from_mut(edit)) {
                if is_shared && (may_be_changed || is_changed(entry)) {
                    entry.recovered.get_or_insert(Recovered {
                        since: Some(since.clone()),
                        at: None,
                    });
                }
            }
        };
        if outcome.refused.is_some() {
            self.deferred
                .windows
                .values_mut()
                .map(Arc::make_mut)
                .for_each(mark);
        }
        for held in self.held.0.values_mut().filter(|it| !it.is_trying()) {
            held.edits.iter_mut().for_each(mark);
            if held
                .edits
                .iter()
                .flat_map(super::entries_of)
                .any(|it| it.recovered.is_some() && is_changed(it))
            {
                (held.stage, self.ls_remote_wanted) = (Stage::Due, true);
            }
        }
    }

    /// Applies the current exclusions, which are the obvious answer to a refused secret.
    pub(in crate::state) fn with_exclusions(&self, mut edits: Vec<Draft>) -> Vec<Draft> {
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

/// Makes an edit from the journal yield to the commits that the previous process has not seen applied.
pub(super) fn yield_to_downtime(edit: &mut Draft) {
    let since = edit
        .target
        .coordination
        .as_ref()
        .and_then(|it| it.recorded.base_commit.clone());
    for entry in entries_mut(std::slice::from_mut(edit)).filter(|_| since.is_some()) {
        entry.recovered = Some(Recovered {
            since: since.clone(),
            at: None,
        });
    }
}

fn entries_mut(edits: &mut [Draft]) -> impl Iterator<Item = &mut Delivery> {
    edits.iter_mut().flat_map(|it| match &mut it.kind {
        DraftKind::Window { entries, .. } => entries.as_mut_slice(),
        DraftKind::Resync(_) => &mut [],
    })
}
