//! Makes the edits of an application wait while its files cannot be read. Only a target with `spec.appliers` has any.

use std::collections::BTreeSet;

use manifests::plan::{ObjectDecision, RenderedFolder};
use manifests::{Decision, Intent, Policy, PruneMode};
use model::{FileTree, Files, Refusal, RefusalCode};
use planning::{applier_key, release_key};

use super::CycleError;
use super::conflicts::removed_objects;
use super::cycle_error::from_read;
use super::decide::SetAside;
use super::order::Cycle;
use super::projection::no_projection;
use crate::state::Draft;

impl Cycle<'_> {
    /// Takes those changes out of the intents, and returns their refusals. The rule for conflicts would take a broken
    /// build for a commit that removed its documents.
    pub(super) fn hold_for_builds(
        &mut self,
        draft: &Draft,
        files: &Files,
        policy: &Policy,
        intents: &mut Vec<Intent>,
    ) -> Result<SetAside, CycleError> {
        if policy.applications().is_none() {
            return Ok(SetAside::default());
        }
        let git = &mut *self.git;
        let contents = &git.projection.as_ref().ok_or_else(no_projection)?.attempt;
        let folder = git.folders.known(policy.index_key());
        let tree = FileTree { files, contents };
        RenderedFolder::read(folder, tree, policy).map_err(|error| from_read(&error))?;
        let Ok(folder) = folder.accept() else {
            return Ok(SetAside::default());
        };

        let waiting = &mut self
            .request
            .shared
            .entry(draft.target_key().clone())
            .or_default()
            .waiting;
        // A replay's window still has the deletions that its first plan has withheld.
        let removed = BTreeSet::from_iter(intents.iter().flat_map(removed_objects).cloned());
        let edits = intents
            .iter_mut()
            .flat_map(|intent| &*intent.edits_mut())
            .filter(|edit| edit.changed_fields() != Some(&[]) && edit.other_applier().is_none())
            .map(|edit| {
                (
                    edit.id(),
                    folder.wait_for_edit(tree, edit),
                    release_key(edit),
                )
            });
        let deletions = draft
            .entries()
            .iter()
            .filter(|entry| removed.contains(entry.object_id()) && policy.prune != PruneMode::Never)
            .map(|entry| (entry.object_id(), entry.applier()))
            .map(|(id, applier)| {
                (
                    id,
                    Ok(folder.wait_for_build(id, applier)),
                    applier_key(id, applier),
                )
            });

        let mut refusals = Vec::new();
        for (id, own_wait, key) in edits.chain(deletions) {
            let own_wait = own_wait.map_err(|error| from_read(&error))?;
            // A later change must not overtake one that waits.
            let behind = || {
                let earlier = waiting
                    .get(&key)
                    .filter(|earlier| earlier.code == RefusalCode::BuildFailed)?;
                Some(Refusal {
                    object: Some(id.clone()),
                    ..earlier.clone()
                })
            };
            if let Some(refusal) = own_wait.or_else(behind) {
                waiting.insert(key, refusal.clone());
                refusals.push((id.clone(), refusal));
            }
        }

        planning::leave_out(intents, &refusals.iter().map(|(id, _)| id).collect());
        let refused = |(id, refusal)| ObjectDecision {
            id,
            decision: Decision::refused(refusal),
        };
        Ok(SetAside {
            waiting: refusals.into_iter().map(refused).collect(),
            ..SetAside::default()
        })
    }
}
