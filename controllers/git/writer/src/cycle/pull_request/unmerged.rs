//! Refuses a write to an object whose change on the parent is not merged into the branch.
//!
//! On the outdated document such an edit could change nothing and be lost, or create a second document.

use std::collections::BTreeSet;

use manifests::{DecidedActions, Intent, Policy};
use model::{Actor, Refusal, RefusalCode, RefusalScope, ResourceId};
use planning::compare::operation;
use writer_state::pull_request::Commits;

use super::Error;
use crate::cycle::CycleError;
use crate::cycle::decide::SetAside;
use crate::cycle::order::Cycle;

/// How many of the branch's last commits may be the head of an unreported squash.
const MAX_COMPARED: usize = 50;

impl Cycle<'_> {
    /// Takes such objects out of the intents, and returns their refusals.
    pub(in crate::cycle) fn refuse_unmerged(
        &mut self,
        policy: &Policy,
        intents: &mut Vec<Intent>,
    ) -> Result<SetAside, CycleError> {
        let unmerged = match self.unmerged_objects(policy, intents) {
            Ok(objects) if !objects.is_empty() => objects,
            Ok(_) | Err(Error::Permanent(_)) => return Ok(SetAside::default()),
            Err(Error::Transient(error)) => return Err(error),
        };
        intents.retain_mut(|intent| match intent {
            Intent::Upsert(object) => !unmerged.contains(object.id()),
            Intent::Remove { id } => !unmerged.contains(id),
            Intent::Sweep {
                objects, protected, ..
            } => {
                objects.retain(|object| !unmerged.contains(object.id()));
                protected.extend(unmerged.iter().cloned());
                true
            }
            Intent::Replay(_) => true,
        });
        let refused = unmerged.iter().map(|id| (id.clone(), refusal(id)));
        Ok(SetAside {
            refused: refused.collect(),
            ..SetAside::default()
        })
    }

    fn unmerged_objects(
        &mut self,
        policy: &Policy,
        intents: &[Intent],
    ) -> Result<BTreeSet<ResourceId>, Error> {
        let mut objects = BTreeSet::new();
        let tip = self.git.base_commit.as_ref().and_then(|it| it.tip.clone());
        let (Some(tip), Some((_, parent))) = (tip, self.git.branch_cache.parent.clone()) else {
            return Ok(objects);
        };
        self.fetch(&parent, Some(&tip))?;
        let (base, ahead) = self.divergence(&tip, &parent)?;
        let files = self.changed(&base, &parent)?;
        if !self.git.folders.known(policy.index_key()).reads_any(&files) {
            return Ok(objects);
        }
        let DecidedActions { upserts, removals } = DecidedActions::capturing(intents);
        objects.extend(upserts.iter().map(|it| it.id().clone()));
        objects.extend(removals.into_iter().map(|it| it.id));
        // Until the host answers, the parent's change may be our own, squashed.
        let is_unread = self.pull_request.is_unread;
        let own = ahead.iter().take(MAX_COMPARED).filter(|_| is_unread);
        for commit in [&base].into_iter().chain(own) {
            // A commit from before the last merge also agrees with a parent that has reverted a change.
            if objects.is_empty() || (*commit != base && self.divergence(commit, &base)?.0 != base)
            {
                continue;
            }
            let differing =
                self.history()
                    .compare_at(policy, &parent, commit, |parent, other| {
                        let mut differing = BTreeSet::new();
                        for id in &objects {
                            differing.extend(operation(parent, other, id)?.map(|_| id.clone()));
                        }
                        Ok(Some(differing))
                    })?;
            // In a folder that cannot be read, any object may differ.
            objects = differing.unwrap_or(objects);
        }
        Ok(objects)
    }
}

fn refusal(id: &ResourceId) -> Refusal {
    Refusal {
        code: RefusalCode::ParentNotMerged,
        issue: None,
        scope: RefusalScope::Object,
        object: Some(id.clone()),
        at: None,
        actor: Actor::Author,
        message: format!("{id} has a change on the parent branch that the pull request's branch lacks"),
        remedy: "merge the parent into the branch; then repeat a deletion, or an edit that the applier has reverted".to_owned(),
        waits: false,
        yields_to: None,
        fields: Vec::new(),
    }
}
