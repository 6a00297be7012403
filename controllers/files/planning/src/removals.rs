//! Predicts which removals the operator would withhold, for previews and `plan`.

use std::collections::BTreeMap;

use manifests::plan::{RemovalCause, removed_workloads};
use manifests::{Folder, Outcome, Policy};
use model::{Refusal, RefusalCode, ResourceId};

use crate::doubts::refusal;

/// Returns the objects whose documents stay, each with its report. The removals of earlier plans are not counted.
pub(crate) fn withheld(
    folder: &Folder,
    outcome: &Outcome,
    policy: &Policy,
    limit: Option<u32>,
) -> BTreeMap<ResourceId, Refusal> {
    let has_no_inventory = policy.sharing.as_ref().is_some_and(|it| it.has_no_applier);
    let removals = outcome.decided.removals.iter();
    let (guessed, mut counted): (Vec<_>, Vec<_>) =
        removals.partition(|it| has_no_inventory && it.cause == RemovalCause::Sweep);
    // Only the next pass is without the guessed removals.
    let empties_build = || {
        guessed.is_empty()
            && removed_workloads(folder, policy, outcome)
                .values()
                .any(|build| build.empties_build(0))
    };
    if limit.is_none_or(|limit| counted.len() <= limit as usize && !empties_build()) {
        counted.clear();
    }
    let mut found = BTreeMap::new();
    for (removals, code, message) in [
        (
            guessed,
            RefusalCode::RemovalWithheld,
            "the document is kept, because its object may never have been applied",
        ),
        (
            counted,
            RefusalCode::PruneLimitExceeded,
            "the document is kept, because more would be removed than spec.prune.limit allows, or every workload of a build",
        ),
    ] {
        let remedy = "remove it in Git or with kubectl reverser pull --prune";
        found.extend(
            removals
                .iter()
                .map(|it| (it.id.clone(), refusal(code, &it.id, message, remedy))),
        );
    }
    found
}
