//! The result of each step that takes changes out of a write.

use std::collections::{BTreeMap, BTreeSet};

use manifests::plan::ObjectDecision;
use manifests::{Decision, Outcome};
use model::{CommitId, FolderPath, Leftover, Refusal, ResourceId, TargetKey};
use status_store::Cause;

use crate::cycle::overwrite::add_edited;
use crate::state::{Draft, OverwrittenCommit};

/// The changes that a step keeps from the planner, and what is reported about them.
#[derive(Default)]
pub(in crate::cycle) struct SetAside {
    /// The changes that wait for a build. They count as decisions of the plan.
    pub(in crate::cycle) waiting: Vec<ObjectDecision>,
    pub(in crate::cycle) refused: BTreeMap<ResourceId, Refusal>,
    /// The changes that yield to Git or to a limit, as a whole or in part.
    pub(in crate::cycle) omitted: BTreeMap<ResourceId, Refusal>,
    /// The changes of a commit window that are not this target's to write.
    pub(in crate::cycle) left_out: BTreeMap<ResourceId, Cause>,
    /// The edited fields that the target has excluded meanwhile.
    pub(in crate::cycle) excluded: Vec<(ResourceId, model::FieldName)>,
    /// The new objects of a snapshot that belong to another target.
    pub(in crate::cycle) handed_over: Vec<(TargetKey, ResourceId)>,
    /// The fields whose values did not come from Git.
    pub(in crate::cycle) hidden_fields: Vec<Leftover>,
    /// The deletions that a commit of somebody else has stopped, each with that commit if its report names it.
    pub(in crate::cycle) stopped_removals: BTreeMap<ResourceId, Option<CommitId>>,
    /// The removals that exceed `spec.prune.limit`.
    pub(in crate::cycle) withheld_removals: BTreeSet<ResourceId>,
    /// How many documents the folder has. Counted only if the plan removes one.
    pub(in crate::cycle) documents: usize,
    /// The builds that lose workloads nevertheless.
    pub(in crate::cycle) shrunk_builds: Vec<FolderPath>,
    /// The commits that lose a conflict against the edit of an object.
    pub(in crate::cycle) overwritten: BTreeSet<(ResourceId, CommitId)>,
}

impl SetAside {
    /// Adds the waiting changes to a plan's decisions, which are searched by their objects.
    pub(in crate::cycle) fn move_waiting_to(&mut self, outcome: &mut Outcome) {
        outcome.decisions.append(&mut self.waiting);
        outcome
            .decisions
            .sort_by(|one, other| one.id.cmp(&other.id));
    }

    /// Adds the result of a later step, whose report about an object replaces an earlier one.
    pub(super) fn add(&mut self, later: Self) {
        let Self {
            waiting,
            refused,
            omitted,
            left_out,
            excluded,
            handed_over,
            hidden_fields,
            stopped_removals,
            withheld_removals,
            documents,
            shrunk_builds,
            overwritten,
        } = later;
        self.waiting.extend(waiting);
        self.refused.extend(refused);
        self.omitted.extend(omitted);
        self.left_out.extend(left_out);
        self.excluded.extend(excluded);
        self.handed_over.extend(handed_over);
        self.hidden_fields.extend(hidden_fields);
        self.stopped_removals.extend(stopped_removals);
        self.withheld_removals.extend(withheld_removals);
        self.documents = self.documents.max(documents);
        self.shrunk_builds.extend(shrunk_builds);
        self.overwritten.extend(overwritten);
    }

    /// Returns the commits whose values a plan replaces, each with the file that it writes.
    pub(in crate::cycle) fn overwritten_by(
        &self,
        draft: Option<&Draft>,
        outcome: &Outcome,
    ) -> Vec<OverwrittenCommit> {
        let in_file = |(id, commit): &(ResourceId, CommitId)| {
            let at = outcome
                .decisions
                .binary_search_by(|one| one.id.cmp(id))
                .ok()?;
            let Decision::Edited { path } = &outcome.decisions[at].decision else {
                return None;
            };
            let mut overwritten = OverwrittenCommit::new(commit.clone(), path);
            if let Some(draft) = draft {
                add_edited(&mut overwritten, draft, id);
            }
            Some(overwritten)
        };
        let all = self
            .overwritten
            .iter()
            .chain(&outcome.differences.overwritten);
        all.filter_map(in_file).collect()
    }
}
