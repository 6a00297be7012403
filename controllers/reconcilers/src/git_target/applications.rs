//! What a GitTarget with `spec.appliers` covers, for its observer, its branch writer and its status. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use applier::observer::{ClusterNames, Coverage, OptIn, Roots, Row, Watches};
use crds::GitTarget;
use crds::conditions::{ConditionType, Reason};
use crds::git_target::{ApplierState, FolderApplier, UncoveredObjects};
use model::applications::Applications;
use model::wildcard::matches;
use model::{ApplierOwner, FolderPath, Scope, Sharing};
use policy::{ConditionSet, Verdict};

use super::observe::{Candidate, Observed, candidate};
use super::{admission, gates, last_known};
use crate::context::Stores;
use crate::object_key::NamespacedName;

/// How many appliers the status lists.
pub(super) const MAX_LISTED: usize = 1000;

/// Returns the KubeProvider of the cluster in which a target's appliers run, if that is another.
pub(crate) fn hub_of(target: &GitTarget) -> Option<NamespacedName> {
    let reference = target.spec.appliers.as_ref()?.kube_provider_ref.as_ref()?;
    NamespacedName::named(
        reference.namespace_or(target.metadata.namespace.as_deref()?),
        &reference.name,
    )
}

/// Returns the folders that other targets write on the same branch, also through pull requests.
pub(super) fn held_folders(stores: &Stores, own: &Candidate) -> Vec<(FolderPath, String)> {
    let applied_branch = |target: &Candidate| {
        let (repository, branch) = admission::remote_branch(stores, target)?;
        let spec = &target.branch.as_ref()?.spec;
        // `None` is the default branch, which may be any.
        Some((
            repository,
            if spec.pull_request.is_some() {
                spec.parent_branch.clone()
            } else {
                Some(branch.to_string())
            },
        ))
    };
    let Some((repository, branch)) = own
        .object
        .spec
        .appliers
        .as_ref()
        .and_then(|_| applied_branch(own))
    else {
        return Vec::new();
    };

    let (mut claims, mut held) = (Vec::new(), Vec::new());
    for target in stores.git_targets.state() {
        let Some(other) =
            NamespacedName::of(target.as_ref()).map(|key| candidate(stores, &key, target))
        else {
            continue;
        };
        let is_on_branch = |other: &Candidate| match applied_branch(other) {
            Some((others, followed)) => {
                others == repository
                    && followed
                        .zip(branch.as_ref())
                        .is_none_or(|(one, other)| one == *other)
            }
            None => other.branch_key == own.branch_key,
        };
        let keeps_folder = match other.object.spec.appliers {
            _ if applied_branch(&other).is_none() && may_await_review(&other, own) => true,
            _ if !is_on_branch(&other) => false,
            Some(_) => {
                admission::applier_namespaces(&other).is_some()
                    && other.provider_key == own.provider_key
                    && takes_precedence(&other.object, &own.object)
            }
            None => {
                claims.extend(admission::claim(&other));
                false
            }
        };
        held.extend(folder_of(&other).filter(|_| keeps_folder));
    }

    let losers = policy::overlap::path_conflicts(&claims);
    claims.retain(|claim| !losers.contains_key(&claim.target));
    held.extend(
        claims
            .into_iter()
            .map(|claim| (claim.path, claim.target.to_string())),
    );
    held.sort();
    held.dedup();
    held
}

/// Returns the other targets of a target's source cluster, if it has `spec.appliers`.
pub(super) fn neighbours(stores: &Stores, own: &Candidate) -> Vec<Arc<GitTarget>> {
    if own.object.spec.appliers.is_none() {
        return Vec::new();
    }
    let is_neighbour = |target: &Arc<GitTarget>| {
        let key = NamespacedName::of(target.as_ref()).filter(|key| *key != own.object_key);
        key.is_some_and(|key| {
            candidate(stores, &key, Arc::clone(target)).provider_key == own.provider_key
        })
    };
    stores
        .git_targets
        .state()
        .into_iter()
        .filter(is_neighbour)
        .collect()
}

/// Returns the appliers that a target's status lists as covered.
pub(super) fn covered_in(target: &GitTarget) -> impl Iterator<Item = &FolderApplier> {
    let sharing = target.status.iter().flat_map(|status| &status.sharing);
    let appliers = sharing.flat_map(|sharing| &sharing.appliers);
    appliers.filter(|applier| applier.state == ApplierState::Applying)
}

/// Returns the appliers that a target does not cover, and a neighbour does, with their HelmReleases. Their edits are not
/// its own to refuse.
pub(super) fn covered_by_others(observed: &Observed) -> BTreeSet<ApplierOwner> {
    let covered = observed
        .neighbours
        .iter()
        .flat_map(|target| covered_in(target));
    let covered = BTreeSet::from_iter(
        covered
            .filter_map(|it| Some((it.kind.as_str(), it.namespace.as_deref()?, it.name.as_str()))),
    );
    if observed.findings.coverage.is_none() {
        return last_known::covered_by_others(observed, &covered);
    }
    let is_covered = |row: &&Row| {
        let applier = &row.applier;
        covered.contains(&(
            applier.kind.applier_kind(),
            &applier.namespace,
            &applier.name,
        ))
    };

    let rows = observed
        .findings
        .coverage
        .iter()
        .flat_map(|coverage| &coverage.rows);
    let others = rows.filter(|row| !row.is_covered).filter(is_covered);
    others.flat_map(Row::marks).cloned().collect()
}

/// Returns what an applier and its HelmReleases mark their objects with.
fn folder_of(target: &Candidate) -> Option<(FolderPath, String)> {
    Some((
        FolderPath::new(&target.object.spec.path).ok()?,
        model::TargetKey::from(&target.object_key).to_string(),
    ))
}

/// Between two targets with `spec.appliers`, the deeper folder wins. With one folder and a common root, the older target does.
fn takes_precedence(other: &GitTarget, own: &GitTarget) -> bool {
    let (Ok(others_folder), Ok(own_folder)) = (
        FolderPath::new(&other.spec.path),
        FolderPath::new(&own.spec.path),
    ) else {
        return false;
    };
    if others_folder != own_folder {
        return others_folder.is_in(&own_folder);
    }

    let [others_roots, own_roots] = [other, own].map(|target| {
        target
            .spec
            .appliers
            .as_ref()
            .map_or(&[][..], |appliers| &appliers.roots)
    });
    let is_common = |root: &String| {
        own_roots
            .iter()
            .any(|own| matches(own, root) || matches(root, own))
    };
    let [others_age, own_age] =
        [other, own].map(|target| (&target.metadata.creation_timestamp, &target.metadata.uid));
    others_roots.iter().any(is_common) && others_age < own_age
}

/// A target with pull requests keeps the folder that it had while its references fail. Otherwise its unreviewed edits would be pushed.
fn may_await_review(other: &Candidate, own: &Candidate) -> bool {
    let recorded = own
        .object
        .status
        .iter()
        .flat_map(|status| &status.sharing)
        .flat_map(|sharing| &sharing.appliers);
    let uncovered = recorded.filter(|applier| applier.state == ApplierState::Elsewhere);
    let mut paths = uncovered.filter_map(|applier| FolderPath::new(applier.path.as_deref()?).ok());
    other
        .branch
        .as_ref()
        .is_none_or(|branch| branch.spec.pull_request.is_some())
        && folder_of(other).is_some_and(|(folder, _)| paths.any(|path| path.is_in(&folder)))
}

pub(super) fn roots(observed: &Observed) -> Option<Roots> {
    let target = &observed.subject.object;
    let spec = target.spec.appliers.as_ref()?;
    let granted = admission::applier_namespaces(&observed.subject)?;
    Some(Roots {
        names: spec.roots.clone(),
        cluster: ClusterNames {
            has_hub: spec.kube_provider_ref.is_some(),
            names: spec.cluster.clone().unwrap_or_default(),
        },
        namespaces: (!granted.allows_every())
            .then(|| granted.names().map(ToString::to_string).collect()),
        held: observed.held.clone(),
        edits_shared_files: target_config::kustomize(target).edit_shared_files,
        shared_with: spec.shared_with.clone().unwrap_or_default(),
        layout: target_config::layout(spec),
        takes_all_routes: spec.routes == Some(crds::git_target::Routes::All),
    })
}

/// Adds the coverage to the settings of the branch writer.
pub(super) fn complete(observed: &Observed, sharing: &mut Sharing) {
    if observed.subject.object.spec.appliers.is_none() {
        return;
    }
    let known = match &observed.findings.coverage {
        Some(coverage) => {
            sharing.builds = coverage.builds();
            Applications {
                versions_only: super::inventory::versions_only(observed, coverage),
                ..coverage.applications()
            }
        }
        None => Applications {
            reached_namespaces: last_known::namespaces(observed),
            ..Applications::default()
        },
    };
    let applications = Applications {
        target: Some(observed.key.clone()),
        substituting: observed.findings.substituting().cloned().collect(),
        held: observed
            .held
            .iter()
            .map(|(folder, _)| folder.clone())
            .collect(),
        ..known
    };

    (sharing.has_no_applier, sharing.has_only_values) = (false, false);
    sharing.applications = Some(Arc::new(applications));
}

/// Returns what the target watches, once that is known.
pub(super) fn watches(observed: &Observed) -> Option<Watches<'_>> {
    let streams = observed
        .source_view
        .as_deref()?
        .targets
        .get(&observed.key)?;
    let watches = streams.served.iter().map(|(collection, served)| {
        let namespace = match &collection.scope {
            Scope::Namespace(namespace) => Some(namespace.as_str()),
            Scope::AllNamespaces | Scope::Cluster => None,
        };
        (&*served.type_id.group, served.kind.as_str(), namespace)
    });
    Some(Watches(watches.collect()))
}

/// Returns `status.sharing.appliers`, or `None` until the appliers are listed.
pub(super) fn status(observed: &Observed) -> Option<Vec<FolderApplier>> {
    let coverage = observed.findings.coverage.as_ref()?;
    let broken = gates::target_view(observed)
        .into_iter()
        .flat_map(|view| view.broken.iter());
    let broken = BTreeMap::from_iter(broken.map(|(owner, issue)| (owner, issue)));
    let watches = watches(observed);
    let undocumented = gates::target_view(observed).map(|view| &view.undocumented);
    let number = |count: usize| i32::try_from(count).unwrap_or(i32::MAX);

    let entry = |row: &Row| {
        let watches = watches.as_ref().filter(|_| row.is_covered);
        let undocumented = undocumented
            .and_then(|counts| counts.get(&row.owner))
            .copied();
        let gaps = watches.map(|watches| coverage.gaps(row, watches, undocumented.unwrap_or(0)));
        let unwatched = row
            .objects()
            .map(|(deployed, _)| deployed)
            .filter(|deployed| {
                let opt_in = coverage.opt_in_for(
                    &deployed.group,
                    &deployed.kind,
                    !deployed.namespace.is_empty(),
                );
                watches.is_some_and(|watches| !watches.has(deployed))
                    && matches!(opt_in, None | Some(OptIn::Secrets))
            });
        let unwatched = unwatched.map(|it| {
            format!("{}.{}", it.kind, it.group)
                .trim_end_matches('.')
                .to_owned()
        });
        let is_failing = observed
            .findings
            .appliers
            .get(&row.owner)
            .is_some_and(|found| found.is_failing == Some(true));
        let fault = match broken.get(&row.owner) {
            Some(issue) => Some(format!("its edits wait: {issue}")),
            None => is_failing.then(|| "it fails to build or apply; see its status".to_owned()),
        };
        FolderApplier {
            kind: row.applier.kind.applier_kind().to_owned(),
            namespace: Some(row.applier.namespace.clone()),
            name: row.applier.name.clone(),
            tracking_name: match &row.owner {
                ApplierOwner::ArgoCd { instance } => Some(instance.clone()),
                _ => None,
            },
            path: row.path.as_ref().map(ToString::to_string),
            state: if row.is_covered {
                ApplierState::Applying
            } else {
                ApplierState::Elsewhere
            },
            substitutes: observed
                .findings
                .appliers
                .get(&row.owner)
                .and_then(|found| found.substitutes.then_some(true)),
            failing: is_failing.then_some(true),
            build: None,
            problem: fault
                .or_else(|| row.unwritten_override.clone())
                .or_else(|| row.problem.clone()),
            unwatched_types: BTreeSet::from_iter(unwatched).into_iter().collect(),
            objects: row
                .is_covered
                .then(|| number(row.objects().map(|(_, count)| count).sum())),
            uncovered: Vec::from_iter(
                gaps.into_iter()
                    .flatten()
                    .map(|(gap, count)| UncoveredObjects::new(gap.as_str(), count)),
            ),
        }
    };

    let mut rows = Vec::from_iter(&coverage.rows);
    if rows.len() > MAX_LISTED {
        rows.sort_by_key(|row| {
            (
                !row.deploys_here,
                row.problem.is_none() && !broken.contains_key(&row.owner),
                !row.has_root,
            )
        });
    }
    let listed = rows.into_iter().map(entry).chain(resource_sets(coverage));
    Some(listed.take(MAX_LISTED).collect())
}

fn resource_sets(coverage: &Coverage) -> impl Iterator<Item = FolderApplier> {
    coverage.resource_sets.iter().map(|set| FolderApplier {
        kind: set.kind.to_owned(),
        namespace: Some(set.namespace.clone()),
        name: set.name.clone(),
        tracking_name: None,
        path: None,
        state: ApplierState::Elsewhere,
        failing: None,
        substitutes: None,
        build: None,
        problem: Some(Coverage::TEMPLATED.to_owned()),
        unwatched_types: Vec::new(),
        objects: None,
        uncovered: Vec::new(),
    })
}

/// Gates `Ready` on the roots. Otherwise returns what its message says about the coverage.
pub(super) fn note(observed: &Observed, set: &mut ConditionSet) -> Option<String> {
    let type_ = ConditionType::AppliersObserved.as_str();
    let Some(coverage) = &observed.findings.coverage else {
        if observed.lookup.is_some() {
            set.gate(
                type_,
                Verdict::Unknown,
                Reason::Progressing.as_str(),
                "the appliers have not been listed yet",
            );
        }
        return None;
    };

    let covered = coverage.covered().count();
    let all = coverage.rows.len() + coverage.resource_sets.len();
    let mut message =
        format!("{covered} of {all} applier(s) are covered, see kubectl reverser status");
    if !coverage.missing_roots.is_empty() {
        message += &format!(
            "; nothing matches the root(s) {} in the namespaces that the KubeProvider grants",
            coverage.missing_roots.join(", ")
        );
    }
    let may_hide_appliers = !coverage.missing_roots.is_empty()
        || coverage
            .rows
            .iter()
            .any(|row| row.deploys_here && !row.has_root && row.followed.is_some());
    let denial = coverage.denials.first().filter(|_| may_hide_appliers);
    if let Some(denial) = denial {
        message += &format!("; {denial}");
    }

    let reason = if denial.is_some() {
        Reason::ApplierUnreadable
    } else {
        Reason::FolderNotApplied
    };
    if covered == 0 {
        set.gate(type_, Verdict::Stalled, reason.as_str(), message);
        return None;
    }
    if denial.is_some() || !coverage.missing_roots.is_empty() {
        set.note(
            type_,
            policy::ConditionStatus::False,
            reason.as_str(),
            message.clone(),
        );
    }
    Some(message)
}
