//! What a snapshot or an edit of a shared folder is checked against, and what its plan means for the applier.

use std::collections::{BTreeMap, BTreeSet};

use model::{Millis, ResourceId, Snapshot, TargetKey};
use status_store::FollowedCommit;

use super::{Applier, Applies, Observed, Reasons};
use crate::applier::{HistoryAnswers, SharedFolder, SnapshotBase, Writable};
use crate::cycle::DraftPlan;
use crate::state::{Draft, DraftKind, Targets, WriteQueue};

impl Applies {
    /// Returns how a snapshot is compared with Git, if its folder is shared.
    pub(in crate::state) fn snapshot_base(
        &self,
        now: Millis,
        snapshot: &Snapshot,
        writable: Writable,
    ) -> Option<SnapshotBase> {
        let applier = self.get(&snapshot.target)?;
        let key = (snapshot.target.clone(), snapshot.collection.clone());
        let version = snapshot.resource_version.parse::<u128>().ok();
        // A snapshot from before the end of an apply does not show what that applied.
        let window = applier.windows.iter().find(|window| {
            window
                .fences
                .get(&key)
                .zip(version)
                .is_some_and(|(fence, version)| version < *fence)
        });
        let before_apply = window.and_then(|window| window.base.clone());
        let mut base = SnapshotBase {
            commit: before_apply.or_else(|| applier.base_of(now, &snapshot.collection)),
            leftovers: applier.leftovers.iter().cloned().collect(),
            writable,
            ..SnapshotBase::default()
        };
        if let Some(observed) = applier.observed.get(&snapshot.target) {
            observed.limit(snapshot, !applier.is_unclaimed, &mut base);
        }

        let edits = applier.edits.iter();
        for ((_, id), edits) in
            edits.filter(|((of, id), _)| *of == snapshot.target && snapshot.collection.holds(id))
        {
            for edit in edits {
                let list = if edit.is_overwritten {
                    &mut base.overwritten
                } else {
                    &mut base.edited
                };
                list.push((id.clone(), edit.field.clone()));
            }
        }
        Some(base)
    }

    /// Returns what the edits of each shared folder are checked against, if any is to be planned.
    pub(in crate::state) fn shared_folders(
        &self,
        writes: &WriteQueue,
    ) -> BTreeMap<TargetKey, SharedFolder> {
        let mut folders = BTreeMap::new();
        for key in writes.targets() {
            let Some(applier) = self.get(key).filter(|_| !folders.contains_key(key)) else {
                continue;
            };
            let observed = applier.observed.get(key).into_iter();
            let windows = applier.windows.iter().rev();
            let applied = applier
                .base
                .iter()
                .chain(observed.clone().flat_map(Observed::applied_commits));
            let earlier =
                windows.flat_map(|window| window.facts.attempted.iter().chain(&window.base));
            let earlier = earlier.chain(observed.clone().flat_map(Observed::earlier_commits));
            let mut known = BTreeSet::new();
            let folder = SharedFolder {
                waiting: BTreeMap::new(),
                waiting_fields: Vec::new(),
                overruled_rollbacks: BTreeSet::new(),
                reported: BTreeSet::new(),
                applied: applied
                    .filter(|commit| known.insert(*commit))
                    .cloned()
                    .collect(),
                earlier: earlier
                    .filter(|commit| known.insert(*commit))
                    .cloned()
                    .collect(),
                before_pause: observed
                    .clone()
                    .flat_map(|observed| observed.paused.applied_values().clone())
                    .collect(),
                backlog_base: applier.backlog_base.clone(),
                conflicts: Vec::new(),
                leftovers: applier.leftovers.iter().cloned().collect(),
                refused_fields: observed
                    .flat_map(|it| it.refused_fields.iter().cloned())
                    .collect(),
            };
            folders.insert(key.clone(), folder);
        }
        folders
    }

    /// Forgets the refused fields of objects that another applier deploys, so that no snapshot reports them again.
    pub(in crate::state) fn forget_marks(&mut self, target: &TargetKey, objects: &[ResourceId]) {
        let applier = self.of_target(target).filter(|_| !objects.is_empty());
        if let Some(observed) = applier.and_then(|applier| applier.observed.get_mut(target)) {
            observed
                .refused_fields
                .retain(|mark| !objects.contains(&mark.object));
        }
    }

    /// Takes what planning a draft found out. Called before its refusals are recorded.
    pub(in crate::state) fn note_verdict(
        &mut self,
        draft: &Draft,
        verdict: &DraftPlan,
        targets: &Targets,
    ) {
        let target = draft.target_key();
        let config = targets.config(target);
        let reapplies = config.is_some_and(|config| {
            config
                .coordination
                .as_ref()
                .is_some_and(|it| it.reapply_on_refusal)
        });
        let Some(applier) = self.of_target(target) else {
            return;
        };
        let is_snapshot = matches!(draft.kind, DraftKind::Resync(_));
        if let Some(observed) = applier.observed.get_mut(target) {
            observed.note_verdict(draft, verdict);
        }
        let written = verdict
            .write
            .as_ref()
            .map_or(&[][..], |write| &write.objects);
        for id in verdict.refused.keys().filter(|id| !written.contains(id)) {
            // Reverting a refused edit loses nothing that Git has.
            if let Some(edits) = applier.edits.get_mut(&(target.clone(), id.clone())) {
                edits.retain(|edit| is_snapshot || edit.write != draft.id);
            }
        }
        for id in verdict.findings.reappliable.iter().filter(|_| reapplies) {
            // A snapshot sees the same refused edit again.
            if applier.reapplied.insert((target.clone(), id.clone())) || !is_snapshot {
                applier.due.add(Reasons::REFUSAL);
            }
        }
        let mut after_push = Reasons::NONE;
        if !verdict.tally.placements.is_empty() {
            after_push.add(Reasons::ADOPT);
        }
        if let DraftKind::Resync(snapshot) = &draft.kind {
            // An apply may have reverted what the snapshot found before it was written.
            after_push.add(Reasons::CONVERGE);
            let collection = &snapshot.collection;
            applier.reapplied.retain(|(of, id)| {
                of != target || !collection.holds(id) || verdict.refused.contains_key(id)
            });
            applier
                .leftovers
                .extend(verdict.findings.leftovers.iter().cloned());
            // The base may have followed the other collections too early.
            let is_first = applier.planned.insert(collection.clone());
            if is_first && applier.by_hand && verdict.findings.was_stale {
                applier.base = draft.base.as_ref().and_then(|base| base.commit.clone());
            }
            if let Some(observed) = applier
                .observed
                .get_mut(target)
                .filter(|_| verdict.findings.is_base_on_branch)
            {
                observed.trust_recorded();
            }
        }
        if verdict.write.is_some() && after_push != Reasons::NONE && !applier.is_unclaimed {
            applier.after_push.insert(draft.id, after_push);
        }
    }
}

impl Observed {
    /// What is known about the objects that a snapshot has skipped stays.
    fn note_verdict(&mut self, draft: &Draft, verdict: &DraftPlan) {
        let mut skipped = BTreeSet::new();
        match &draft.kind {
            DraftKind::Window { .. } => {}
            DraftKind::Resync(Snapshot {
                collection,
                protected,
                ..
            }) => {
                self.skipped
                    .retain(|id| !collection.holds(id) || protected.contains(id));
                skipped.extend(
                    self.skipped
                        .iter()
                        .filter(|id| collection.holds(id))
                        .cloned(),
                );
                self.refused_fields
                    .retain(|it| !collection.holds(&it.object) || skipped.contains(&it.object));
                self.paused
                    .note_snapshot((draft.id, collection), verdict, &skipped);
                self.overflow.note_planned(collection);
                self.left_out.retain(|id, _| !collection.holds(id));
            }
        }
        let findings = &verdict.findings;
        self.refused_fields
            .extend(findings.refused_fields.iter().cloned());
        self.left_out.extend(findings.left_out.iter().cloned());
    }
}

impl Applier {
    pub(super) fn take_answers(&mut self, answers: &HistoryAnswers) {
        for parked in &mut self.parked {
            let answer = parked
                .accepted()
                .and_then(|accepted| answers.removals.get(&accepted.number));
            parked.answer = parked.answer.or(answer.copied());
        }
        for (target, id, has_document) in &answers.documents {
            if let Some(observed) = self.observed.get_mut(target)
                && let Some(owner) = observed.unchecked.remove(id)
            {
                match has_document {
                    true => observed.left_out.remove(id),
                    false => observed.left_out.insert(id.clone(), owner),
                };
            }
        }
        for (commit, is_kept) in &answers.followed {
            if let Some(followed) = self.followed.get_mut(commit) {
                followed.is_doubted = false;
                if !is_kept {
                    followed.state = FollowedCommit::Dropped;
                }
            }
        }
    }
}
