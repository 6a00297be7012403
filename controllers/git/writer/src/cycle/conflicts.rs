//! Puts the changes of a write to the rule for conflicts, before each plan. Git's side is the folder's documents.
//!
//! In a mirror the live object wins, except for a deletion from the watch history.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use manifests::plan::{UnseenCommit, UnseenCommits};
use manifests::{DecidedActions, Intent, Policy};
use model::capture::Exclusions;
use model::{CommitId, Delay, Edit, FieldName, Files, Refusal, RefusalCode, ResourceId, Timing};
use planning::conflicts::{FieldDecision, RECENT_COMMITS, Step, Subject};
use repository::Attempt;
use writer_state::applier::SnapshotBase;

use writer_state::state::{Draft, PendingWrite, kept_document};

use super::CycleError;
use super::cycle_error::from_store;
use super::decide::SetAside;
use super::history::Origin;
use super::order::Cycle;
use super::shared::SharedEdits;
use crate::message::TargetConfig;

/// A change that the rule decides.
struct Open {
    id: ResourceId,
    edit: Option<Arc<Edit>>,
    timing: Timing,
}

impl Cycle<'_> {
    /// Takes what Git keeps out of the intents of a commit window or a replay. `files` include the pending writes.
    pub(super) fn resolve_conflicts(
        &mut self,
        (target, policy, files): (&TargetConfig, &Policy, &Files),
        window: Option<&Draft>,
        intents: &mut Vec<Intent>,
    ) -> Result<SetAside, CycleError> {
        let mut found = SetAside::default();
        let open = open_changes(target, window, intents);
        if open.is_empty() {
            return Ok(found);
        }

        let sources = SharedEdits::new(&target.key, policy, &self.request, &self.outcome);
        let entries = window.map(Draft::entries).unwrap_or_default().iter();
        let appliers = BTreeMap::from_iter(
            entries.filter_map(|entry| Some((entry.object_id(), entry.applier()?))),
        );
        let changes = open.iter().map(|Open { id, edit, timing }| Subject {
            deleted_from: appliers.get(id).copied(),
            id,
            edit: edit.as_deref(),
            timing,
            is_applied_by_hand: policy.sharing.as_ref().is_some_and(|it| it.has_no_applier),
            yields_to_commits: policy.yields_to_commits(),
        });
        let changes = Vec::from_iter(changes);
        let mut unchanged = std::mem::take(&mut self.git.unchanged);
        let is_applied = |open: &Open| {
            open.edit
                .as_ref()
                .is_some_and(|edit| !edit.applied_by_kubectl().is_empty())
        };
        let keys = open
            .iter()
            .any(is_applied)
            .then(|| self.git.keyring.encryption(&target.key))
            .flatten();
        let resolutions = self.history().resolve_conflicts(
            (policy, files),
            &changes,
            Origin {
                sources: &sources,
                unchanged: &unchanged,
                keys: keys.as_deref(),
            },
        )?;

        let mut yielding = BTreeMap::new();
        for (Subject { id, edit, .. }, resolution) in changes.into_iter().zip(resolutions) {
            let verdicts = resolution.verdicts().iter();
            // What kubectl applies and the tip has is the commit itself.
            let applied = edit.map(Edit::applied_by_kubectl).unwrap_or_default();
            let same = verdicts.filter(|(field, verdict)| {
                matches!(verdict, FieldDecision::Unchanged(_)) && !applied.contains(field)
            });
            unchanged.extend(same.map(|(field, _)| (id.clone(), field.clone())));

            found.overwritten.extend(
                resolution
                    .overwritten()
                    .map(|commit| (id.clone(), commit.clone())),
            );
            if let Some(report) = resolution.report(id) {
                match edit {
                    Some(_) => drop(found.omitted.insert(id.clone(), report)),
                    None => drop(found.stopped_removals.insert(id.clone(), report.yields_to)),
                }
            }
            if resolution.skips_fields() {
                yielding.insert(id, resolution);
            }
        }

        self.git.unchanged = unchanged;

        for edit in intents.iter_mut().flat_map(Intent::edits_mut) {
            if let Some(rest) = yielding
                .get(edit.id())
                .and_then(|resolution| resolution.rest_of(edit))
            {
                yielding.remove(edit.id());
                *edit = Arc::new(rest);
            }
        }
        planning::leave_out(intents, &yielding.into_keys().collect());
        Ok(found)
    }

    /// Returns the reports about the deletions that a commit of somebody else has stopped.
    pub(super) fn kept_documents(
        &mut self,
        policy: &Policy,
        stopped: &BTreeMap<ResourceId, Option<CommitId>>,
    ) -> BTreeMap<ResourceId, Refusal> {
        let report = |id: ResourceId| {
            let commit = stopped.get(&id).cloned().flatten();
            let cause = match &commit {
                Some(commit) => format!("commit {:.7} has changed the document", commit.as_str()),
                None => "somebody else may have changed the document after the deletion".to_owned(),
            };
            let report = Refusal {
                yields_to: commit,
                ..kept_document(RefusalCode::DocumentChanged, &id, &cause)
            };
            (id, report)
        };
        let removable = self.removable(policy, &stopped.keys().cloned().collect());
        removable.into_iter().map(report).collect()
    }

    /// Returns the recent commits of others since the base of each edit, if the patch of a remote object may have to yield to them.
    pub(super) fn unseen_commits(
        &mut self,
        policy: &Policy,
        intents: &[Intent],
    ) -> Result<UnseenCommits, CycleError> {
        let mut unseen = UnseenCommits::default();
        if !(policy.yields_to_commits() && policy.takes_all_routes()) {
            return Ok(unseen);
        }
        for edit in DecidedActions::capturing(intents).upserts {
            let base = edit.timing.base.as_ref();
            let Some(base) = base.filter(|base| !unseen.0.contains_key(*base)) else {
                continue;
            };
            let steps = self.history().range_since(&edit.timing)?.steps;
            let mut commits = Vec::new();
            if !steps.is_empty() {
                let mut reader = Attempt::new(self.git.opened_store()?, None)
                    .map_err(|error| from_store(&error))?;
                let recent = steps.into_iter().take(RECENT_COMMITS);
                commits.extend(recent.filter_map(|step| with_files(&mut reader, step)));
            }
            unseen.0.insert(base.clone(), commits);
        }
        Ok(unseen)
    }

    /// Returns the base of a snapshot, with the conflicts that were reported since it was queued.
    pub(super) fn snapshot_base(&self, draft: &Draft) -> Option<SnapshotBase> {
        let (mut base, key) = (draft.base.clone()?, draft.target_key());
        if let Some(folder) = self.request.shared.get(key) {
            base.conflicts.clone_from(&folder.conflicts);
            base.leftovers.extend_from_slice(&folder.leftovers);
        }

        // The state machine learns of these only after this cycle.
        let planned = self
            .outcome
            .verdicts_of(key, &self.request)
            .flat_map(|verdict| verdict.details.omitted.values());
        let replayed = self
            .outcome
            .replayed
            .iter()
            .flat_map(|replay| &replay.refusals);
        let conflicts = planned
            .chain(replayed)
            .filter(|report| report.code.is_conflict());
        base.conflicts
            .extend(conflicts.filter_map(|report| Some((report.object.clone()?, Vec::new()))));
        Some(base)
    }

    /// Returns whether a pending write's commit is outdated on any base: it has become late since its plan, or its
    /// target has other exclusions.
    pub(super) fn is_outdated(&self, write: &PendingWrite) -> bool {
        let has_waited =
            write.was_fresh && write.window.as_ref().is_some_and(|window| window.is_late());
        has_waited
            || self.current_config(&write.target).capture.exclude != write.target.capture.exclude
    }

    /// Returns whether others have changed an object of a write since its base, which only a new plan can weigh.
    pub(super) fn has_foreign_change(
        &mut self,
        write: &PendingWrite,
        policy: &Policy,
    ) -> Result<bool, CycleError> {
        let mut intents = [Intent::Replay(write.actions.clone())];
        for Open { id, edit, timing } in
            open_changes(&write.target, write.window.as_deref(), &mut intents)
        {
            // A pipeline may have applied one of their commits, which a later one reverts.
            let is_applied = edit.is_some_and(|edit| !edit.applied_by_kubectl().is_empty());
            if timing.is_late() || is_applied {
                let range = self.history().range_since(&timing)?;
                if range.has_gap
                    || !self
                        .history()
                        .steps_changing(policy, &id, range.steps)?
                        .is_empty()
                {
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }
}

/// Returns `None` if the store lacks one side of the step.
fn with_files(reader: &mut Attempt, step: Step) -> Option<UnseenCommit> {
    let (parent, id) = step.from.zip(step.to)?;
    let before = reader.snapshot_of(&parent).ok()?;
    let after = reader.snapshot_of(&id).ok()?;
    let changes = after.files.changes_since(&before.files).into_iter();
    Some(UnseenCommit {
        id,
        files: changes.map(|change| change.path).collect(),
    })
}

pub(super) fn removed_objects(intent: &Intent) -> Vec<&ResourceId> {
    match intent {
        Intent::Remove { id } => vec![id],
        Intent::Replay(actions) => actions.removals.iter().map(|removal| &removal.id).collect(),
        Intent::Upsert(_) | Intent::Sweep { .. } => Vec::new(),
    }
}

/// Returns the changes that the rule applies to, and gives each edit the delay that its window has by now.
fn open_changes(
    target: &TargetConfig,
    window: Option<&Draft>,
    intents: &mut [Intent],
) -> Vec<Open> {
    let entries = window.map(Draft::entries).unwrap_or_default().iter();
    let observed = BTreeMap::from_iter(entries.map(|entry| (entry.object_id(), &entry.change)));
    let recorded = target
        .coordination
        .as_ref()
        .and_then(|coordination| coordination.recorded.base_commit.as_ref());
    let timing_of = |id: &ResourceId| {
        let mut timing = observed.get(id)?.timing().clone();
        // The target had no commit yet when the change was accepted, or the journal is of an earlier release.
        if timing.base.is_none() && timing.delay != Delay::Recovered {
            timing.base = recorded.cloned();
        }
        Some(timing)
    };

    let mut open = Vec::new();
    for intent in intents {
        // A snapshot was decided when it was reduced.
        if matches!(intent, Intent::Sweep { .. }) {
            continue;
        }
        open.extend(removed_objects(intent).into_iter().filter_map(|id| {
            Some(Open {
                id: id.clone(),
                edit: None,
                timing: timing_of(id)?,
            })
        }));

        for edit in intent
            .edits_mut()
            .iter_mut()
            .filter(|_| target.coordination.is_some())
        {
            if let Some(timing) = timing_of(edit.id()).filter(|timing| *timing != edit.timing) {
                Arc::make_mut(edit).timing = timing;
            }
            open.push(Open {
                id: edit.id().clone(),
                edit: Some(Arc::clone(edit)),
                timing: edit.timing.clone(),
            });
        }
    }
    open.retain(|one| target.coordination.is_some() || one.timing.delay == Delay::Recovered);
    open
}

/// Returns the edited fields that [`leave_out_excluded`] takes out of edits.
pub(super) fn excluded_fields(
    intents: &mut [Intent],
    exclusions: &Exclusions,
) -> Vec<(ResourceId, FieldName)> {
    let mut fields = Vec::new();
    for edit in intents.iter_mut().flat_map(Intent::edits_mut) {
        let Some(rest) = edit.excluding(exclusions) else {
            continue;
        };
        let [all, left] = [&**edit, &rest].map(|it| it.changed_fields().unwrap_or_default());
        let excluded = all.iter().filter(|field| !left.contains(field));
        fields.extend(excluded.map(|field| (edit.id().clone(), field.into())));
    }
    fields
}

/// Applies the first row of the rule, also in a mirror. Returns the objects of which nothing is left.
pub(super) fn leave_out_excluded(
    intents: &mut Vec<Intent>,
    exclusions: &Exclusions,
) -> BTreeSet<ResourceId> {
    let mut excluded = BTreeSet::new();
    for intent in intents.iter_mut() {
        match &*intent {
            Intent::Remove { id } => {
                excluded.extend(Some(id.clone()).filter(|id| exclusions.excludes_object(id)));
            }
            Intent::Replay(actions) => {
                let removed = actions.removals.iter().map(|removal| &removal.id);
                excluded.extend(removed.filter(|id| exclusions.excludes_object(id)).cloned());
            }
            Intent::Upsert(_) | Intent::Sweep { .. } => {}
        }

        for edit in intent.edits_mut() {
            let rest = edit.excluding(exclusions);
            let is_emptied = rest
                .as_ref()
                .is_some_and(|rest| rest.changed_fields() == Some(&[]));
            if is_emptied || exclusions.excludes_object(edit.id()) {
                excluded.insert(edit.id().clone());
            } else if let Some(rest) = rest {
                *edit = Arc::new(rest);
            }
        }
    }
    planning::leave_out(intents, &excluded.iter().collect());
    excluded
}
