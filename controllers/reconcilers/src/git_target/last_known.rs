//! Keeps the coverage of a target with `spec.appliers` in its status, and reads it back. Pure.
//!
//! A process that has no commit cannot decide the coverage. It watches, records and protects what the status has.

use std::collections::BTreeSet;

use applier::observer::LastKnownCoverage;
use crds::git_target::{ApplierState, FolderApplier, Sharing};
use model::{ApplierOwner, FolderPath};

use super::applications::MAX_LISTED;
use super::observe::Observed;
use super::sharing::{is_ignored, mark_of, recorded_status};

/// Beyond this many, the status lists no namespace, so that each counts as reached.
const MAX_NAMESPACES: usize = 2000;

/// Stores what `status.sharing.appliers` does not show.
pub(super) fn record(observed: &Observed, sharing: &mut Sharing) {
    let Some(coverage) = &observed.findings.coverage else {
        return;
    };
    let reached = coverage.reached_namespaces.iter();
    let all = BTreeSet::from_iter(reached.chain(coverage.namespaces.keys()));
    sharing.namespaces = if all.len() <= MAX_NAMESPACES {
        all.into_iter().cloned().collect()
    } else {
        Vec::new()
    };
}

/// Returns `None` if no list of the appliers is recorded.
pub(super) fn coverage(observed: &Observed) -> Option<LastKnownCoverage> {
    let appliers = &recorded(observed)?.appliers;
    let (covered, uncovered): (Vec<_>, Vec<_>) = appliers.iter().partition(|it| is_covered(it));
    (!appliers.is_empty()).then(|| LastKnownCoverage {
        covered: covered.into_iter().filter_map(mark_of).collect(),
        uncovered: uncovered.into_iter().filter_map(mark_of).collect(),
        is_truncated: appliers.len() >= MAX_LISTED,
    })
}

pub(super) fn namespaces(observed: &Observed) -> BTreeSet<String> {
    let sharing = recorded(observed).into_iter();
    sharing.flat_map(|it| it.namespaces.clone()).collect()
}

/// Returns the group and kind of what the covered appliers deploy in namespaces, and no rule watches.
pub(super) fn unwatched_kinds(observed: &Observed) -> BTreeSet<(&str, &str)> {
    let appliers = recorded(observed).into_iter().flat_map(|it| &it.appliers);
    let names = appliers.flat_map(|applier| &applier.unwatched_types);
    names
        .map(|name| name.split_once('.').unwrap_or((name, "")))
        .map(|(kind, group)| (group, kind))
        .collect()
}

/// Returns the recorded appliers whose edits another target takes. `of_neighbours` has the kind, namespace and name of
/// those that other targets with `spec.appliers` cover.
pub(super) fn covered_by_others(
    observed: &Observed,
    of_neighbours: &BTreeSet<(&str, &str, &str)>,
) -> BTreeSet<ApplierOwner> {
    let is_neighbours = |applier: &FolderApplier| {
        let namespace = applier.namespace.as_deref().unwrap_or_default();
        of_neighbours.contains(&(applier.kind.as_str(), namespace, applier.name.as_str()))
    };
    let is_in_held_folder = |applier: &FolderApplier| {
        let path = applier.path.as_deref().map(FolderPath::new);
        let mut held = observed.held.iter();
        matches!(path, Some(Ok(path)) if held.any(|(folder, _)| path.is_in(folder)))
    };
    let appliers = recorded(observed).into_iter().flat_map(|it| &it.appliers);
    appliers
        .filter(|applier| !is_covered(applier))
        .filter(|applier| is_neighbours(applier) || is_in_held_folder(applier))
        .filter_map(mark_of)
        .collect()
}

fn recorded(observed: &Observed) -> Option<&Sharing> {
    let target = &observed.subject.object;
    let has_roots = target.spec.appliers.is_some() && !is_ignored(target);
    let status = recorded_status(observed).filter(|_| has_roots)?;
    status.sharing.as_ref()
}

fn is_covered(applier: &FolderApplier) -> bool {
    applier.state == ApplierState::Applying
}
