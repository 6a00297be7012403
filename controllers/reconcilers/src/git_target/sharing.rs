//! Whether a GitTarget shares its folder with an applier, and what its status says about that. Pure.

use applier::observer::{Findings, Found};
use crds::GitTarget;
use crds::applier_claim::Leftover;
use crds::conditions::{ConditionType, Reason};
use crds::git_target::{self as crd, AppliedBy, DetectedApplier, FolderApplier, GitTargetStatus};
use model::observation::ApplierState;
use model::{Applier, ApplierKind, ApplierOwner, CommitId, FolderPath, Sharing};
use policy::{ConditionSet, ConditionStatus, Summary, Verdict};
use status_store::{SharedView, TargetView};
use writer::applier::RecordedState;

use super::gates;
use super::observe::Observed;
use super::{applications, applied_build};

/// How many appliers the status lists.
const MAX_APPLIERS: usize = 256;
/// How many a message names.
const MAX_NAMED_APPLIERS: usize = 5;

const STATES: [(ApplierState, crd::ApplierState); 5] = [
    (ApplierState::Applying, crd::ApplierState::Applying),
    (ApplierState::OtherSource, crd::ApplierState::OtherSource),
    (ApplierState::Elsewhere, crd::ApplierState::Elsewhere),
    (ApplierState::Gone, crd::ApplierState::Gone),
    (ApplierState::Unreadable, crd::ApplierState::Unreadable),
];

/// Returns the tool that `spec.appliedBy` names.
pub(super) fn declared(target: &GitTarget) -> Option<ApplierKind> {
    match target.spec.applied_by? {
        AppliedBy::Flux => Some(ApplierKind::Flux),
        AppliedBy::ArgoCd => Some(ApplierKind::ArgoCd),
        AppliedBy::Auto | AppliedBy::None => None,
    }
}

pub(super) fn is_ignored(target: &GitTarget) -> bool {
    target.spec.applied_by == Some(AppliedBy::None)
}

/// Returns whether the spec says that people own the folder, whether or not it has an applier.
fn is_declared_owned(target: &GitTarget) -> bool {
    target.spec.capture == Some(crd::Capture::Edits) || target_config::helm(target).is_some()
}

pub(super) fn is_owned(observed: &Observed) -> bool {
    kind(observed).is_some() || is_declared_owned(&observed.subject.object)
}

/// Returns the status, unless it is about another branch or the target has stopped sharing.
pub(super) fn recorded_status(observed: &Observed) -> Option<&GitTargetStatus> {
    let target = &observed.subject.object;
    let branch = observed
        .subject
        .branch
        .as_ref()
        .map(|branch| &branch.spec.branch);
    let is_current = |status: &&GitTargetStatus| {
        branch
            .zip(status.branch.as_ref())
            .is_none_or(|(now, then)| now == then)
    };
    target
        .status
        .as_ref()
        .filter(is_current)
        .filter(|_| !is_ignored(target) || is_declared_owned(target))
}

/// Returns the tool that the status names.
pub(super) fn recorded_kind(observed: &Observed) -> Option<ApplierKind> {
    match recorded_status(observed)?.applied_by? {
        DetectedApplier::Flux => Some(ApplierKind::Flux),
        DetectedApplier::ArgoCd => Some(ApplierKind::ArgoCd),
        DetectedApplier::None => None,
    }
}

/// Returns the tool that applies the folder. Once it is known, deleting the applier does not change that.
pub(super) fn kind(observed: &Observed) -> Option<ApplierKind> {
    let target = &observed.subject.object;
    let claimed = crate::applier_claim::claim_of(target).map(|claim| claim.kind);
    let ordered = observed
        .order
        .as_ref()
        .filter(|order| order.appliers == observed.lookup)
        .and_then(|order| order.config.coordination.as_ref())
        .filter(|it| !it.sharing.has_no_applier);
    // The status may not have been written yet.
    let found = || {
        ordered.and(
            observed
                .findings
                .appliers
                .keys()
                .find_map(ApplierOwner::kind),
        )
    };
    let kind = claimed
        .or(declared(target))
        .or(observed.findings.detected())
        .or(recorded_kind(observed))
        .or_else(found);
    kind.filter(|_| !is_ignored(target))
}

pub(super) fn settings(observed: &Observed) -> Sharing {
    let folder = FolderPath::new(&observed.subject.object.spec.path).ok();
    let is_below = |path: &FolderPath| {
        folder
            .as_ref()
            .zip(path.as_repo_path())
            .is_some_and(|(folder, path)| folder.contains(path))
    };
    let appliers = observed.findings.appliers.values();
    let mut sharing = Sharing {
        applications: None,
        has_no_applier: kind(observed).is_none(),
        has_only_values: observed.findings.detected().is_some()
            && appliers
                .clone()
                .all(|found| found.path.is_none() && found.state != ApplierState::OtherSource),
        trusts_other_sources: declared(&observed.subject.object).is_some(),
        keeps_live: observed.subject.object.spec.keep_live.is_some(),
        builds: appliers.filter_map(|found| found.build.clone()).collect(),
        substitutes: observed.findings.substitutes(),
        paths: observed
            .findings
            .appliers
            .values()
            .filter_map(|found| found.path.clone())
            .filter(is_below)
            .collect(),
    };
    applications::complete(observed, &mut sharing);
    sharing
}

/// Returns what an observer starts from. It looks for the appliers that could not be read again.
pub(super) fn recorded_findings(observed: &Observed) -> Findings {
    let claimed = observed
        .claim
        .as_ref()
        .map(crate::applier_claim::Claim::applier);
    let is_declared = declared(&observed.subject.object).is_some();
    let listed = recorded_status(observed).and_then(|status| status.sharing.as_ref());
    let appliers = listed
        .filter(|_| {
            !is_ignored(&observed.subject.object) && observed.subject.object.spec.appliers.is_none()
        })
        .into_iter()
        .flat_map(|sharing| &sharing.appliers)
        .filter_map(|listed| {
            let applier = Applier::parse(&format!(
                "{}/{}/{}",
                listed.kind,
                listed.namespace.as_ref()?,
                listed.name
            ))
            .ok()?;
            let (state, _) = STATES.into_iter().find(|(_, word)| *word == listed.state)?;
            let is_kept = state != ApplierState::Unreadable
                && (is_declared || state != ApplierState::OtherSource);
            (is_kept && claimed.as_ref().is_none_or(|claimed| *claimed == applier)).then_some(())?;
            let owner = mark_of(listed)?;
            let path = listed
                .path
                .as_deref()
                .and_then(|path| FolderPath::new(path).ok());
            let found = Found {
                applier: Some(applier),
                state,
                path: path.clone(),
                substitutes: listed.substitutes == Some(true),
                is_failing: Some(listed.failing == Some(true)),
                build: path
                    .zip(listed.build.clone())
                    .map(|(path, recorded)| applied_build::from_status(&owner, path, recorded)),
                problem: None,
                other_instances: Vec::new(),
            };
            Some((owner, found))
        });
    Findings {
        appliers: appliers.collect(),
        last_known: super::last_known::coverage(observed).map(Into::into),
        ..Findings::default()
    }
}

/// Returns what an applier in the status marks its objects with. A ResourceSet is no applier.
pub(super) fn mark_of(listed: &FolderApplier) -> Option<ApplierOwner> {
    match listed.tracking_name.clone() {
        Some(instance) => Some(ApplierOwner::ArgoCd { instance }),
        None if listed.kind == ApplierKind::Flux.applier_kind() => Some(ApplierOwner::Flux {
            namespace: listed.namespace.clone()?,
            name: listed.name.clone(),
        }),
        None => None,
    }
}

/// Adds what the target's status has recorded to what its claim's has.
pub(super) fn complete(observed: &Observed, mut recorded: RecordedState) -> RecordedState {
    let Some(sharing) = recorded_status(observed).and_then(|status| status.sharing.as_ref()) else {
        return recorded;
    };
    let commit = |text: &Option<String>| CommitId::new(text.as_deref()?).ok();
    if recorded.base_commit.is_none() {
        recorded.base_commit = commit(&sharing.base_commit);
        recorded.leftovers = sharing
            .leftovers
            .iter()
            .filter_map(applier::leftover_from_status)
            .collect();
    }
    for it in &sharing.unlisted {
        let counts = recorded.unlisted.entry(it.objects.clone()).or_default();
        counts.leftovers = it.leftovers.try_into().unwrap_or(0);
        counts.refused_fields = it.refused_fields.try_into().unwrap_or(0);
    }
    recorded.observed = commit(&sharing.applied_commit);
    recorded.has_had_folder = sharing.folder_found == Some(true);
    recorded.refused_fields = sharing
        .refused_fields
        .iter()
        .filter_map(applier::leftover_from_status)
        .collect();
    recorded
}

pub(super) fn status(observed: &Observed) -> (DetectedApplier, Option<crd::Sharing>) {
    let applied_by = match kind(observed) {
        Some(ApplierKind::Flux) => DetectedApplier::Flux,
        Some(ApplierKind::ArgoCd) => DetectedApplier::ArgoCd,
        None if is_declared_owned(&observed.subject.object) => DetectedApplier::None,
        None => return (DetectedApplier::None, None),
    };
    let before = recorded_status(observed).and_then(|status| status.sharing.clone());
    let mut sharing = before.unwrap_or_default();
    if observed.subject.object.spec.appliers.is_some() {
        sharing.appliers = applications::status(observed).unwrap_or(sharing.appliers);
        super::inventory::record(observed, &mut sharing);
        super::last_known::record(observed, &mut sharing);
    } else if observed.lookup.is_some() {
        let appliers = observed.findings.appliers.iter().take(MAX_APPLIERS);
        sharing.appliers = appliers
            .filter_map(|(owner, found)| listed(owner, found))
            .collect();
    }
    if let Some(view) =
        gates::target_view(observed).and_then(|view: &TargetView| view.shared.as_ref())
    {
        let text = |commit: &Option<CommitId>| commit.as_ref().map(ToString::to_string);
        // A collection that has not been compared yet needs the old base after another restart too.
        if sharing.base_commit.is_none()
            || matches!(
                gates::first_replay(observed),
                policy::FirstReplay::Pushing | policy::FirstReplay::InGit
            )
        {
            sharing.base_commit = text(&view.base_commit).or(sharing.base_commit);
        }
        sharing.applied_commit = text(&view.applied_commit).or(sharing.applied_commit);
        sharing.leftovers = view
            .leftovers
            .iter()
            .map(applier::leftover_for_status)
            .collect();
        sharing.refused_fields = view
            .refused_fields
            .iter()
            .map(applier::leftover_for_status)
            .collect();
        let unlisted = view.unlisted.iter().map(|(objects, counts)| crd::Unlisted {
            objects: objects.clone(),
            leftovers: counts.leftovers.try_into().unwrap_or(i32::MAX),
            refused_fields: counts.refused_fields.try_into().unwrap_or(i32::MAX),
        });
        sharing.unlisted = unlisted.collect();
        sharing.left_out = left_out(view);
        sharing.folder_found = sharing.folder_found.or(view.has_had_folder.then_some(true));
    }
    (applied_by, Some(sharing))
}

fn listed(owner: &ApplierOwner, found: &Found) -> Option<FolderApplier> {
    let (namespace, name, tracking_name) = match (owner, &found.applier) {
        (ApplierOwner::Flux { namespace, name }, _) => (Some(namespace), name, None),
        (ApplierOwner::ArgoCd { instance }, Some(it)) => {
            (Some(&it.namespace), &it.name, Some(instance))
        }
        (ApplierOwner::ArgoCd { instance }, None) => (None, instance, Some(instance)),
        (ApplierOwner::HelmRelease { .. } | ApplierOwner::Manager { .. }, _) => return None,
    };
    Some(FolderApplier {
        kind: owner.kind()?.applier_kind().to_owned(),
        namespace: namespace.cloned(),
        name: name.clone(),
        tracking_name: tracking_name.cloned(),
        path: found.path.as_ref().map(ToString::to_string),
        state: STATES
            .into_iter()
            .find(|(state, _)| *state == found.state)?
            .1,
        failing: found.is_failing.filter(|is_failing| *is_failing),
        substitutes: found.substitutes.then_some(true),
        build: found.build.as_ref().map(applied_build::for_status),
        problem: found.problem.clone(),
        unwatched_types: Vec::new(),
        objects: None,
        uncovered: Vec::new(),
    })
}

fn left_out(view: &SharedView) -> Option<crd::LeftOut> {
    (view.left_out_count > 0).then(|| crd::LeftOut {
        count: i32::try_from(view.left_out_count).unwrap_or(i32::MAX),
        objects: view
            .left_out
            .iter()
            .map(|(id, owner)| format!("{id} ({owner})"))
            .collect(),
    })
}

/// Says which applier fails to build or apply the folder. A claim reports that itself.
pub(super) fn apply_failure(observed: &Observed) -> Option<String> {
    let failing = observed.findings.failing();
    failing
        .filter(|_| observed.claim.is_none())
        .map(describe_failure)
}

/// Leaves out the applier's own message, which can quote secret values and other tenants' objects.
fn describe_failure(owner: &ApplierOwner) -> String {
    format!(
        "{owner} fails to build or apply, so commits to the folder may not reach the cluster; fix the cause that its status names"
    )
}

/// Adds the conditions `Applied` and `AppliersObserved` while they are false, and says in a true `Ready` what is left out.
pub(super) fn note(observed: &Observed, set: &mut ConditionSet) {
    if let Some(message) = apply_failure(observed) {
        let (type_, reason) = (ConditionType::Applied, Reason::ApplyFailed);
        set.note(
            type_.as_str(),
            ConditionStatus::False,
            reason.as_str(),
            message,
        );
    }
    let type_ = ConditionType::AppliersObserved.as_str();
    if let Some(failure) = &observed.findings.failure {
        let message =
            format!("writes wait until the appliers of the watched objects can be read: {failure}");
        return set.gate(
            type_,
            Verdict::Progressing,
            Reason::ApplierReadFailed.as_str(),
            message,
        );
    }
    let has_roots = observed.subject.object.spec.appliers.is_some();
    let coverage = has_roots
        .then(|| applications::note(observed, set))
        .flatten();
    let mut add_to_ready = |more: &str| {
        if set.summary() == Summary::Ready {
            set.succeed_with(
                set.reason().to_owned(),
                format!("{}; {more}", set.message()),
            );
        }
    };
    if has_roots {
        return coverage.iter().for_each(|message| add_to_ready(message));
    }
    let shared = gates::target_view(observed).and_then(|view| view.shared.as_ref());
    if let Some(count) = shared
        .map(|view| view.left_out_count)
        .filter(|count| *count > 0)
    {
        add_to_ready(&format!(
            "{count} applied object(s) are left out, see status.sharing.leftOut"
        ));
    }
    let mut builds = observed
        .findings
        .appliers
        .values()
        .flat_map(|found| &found.build);
    if let Some((owner, setting)) =
        builds.find_map(|build| Some((&build.owner, applied_build::unmodelled(build)?)))
    {
        add_to_ready(&format!(
            "{owner} uses {setting}, whose output is unknown, so a resync reports no missing field"
        ));
    }

    let problems = Vec::from_iter(
        problem(observed)
            .into_iter()
            .chain(several_clusters(observed)),
    );
    if let Some((reason, _)) = problems.first() {
        let message =
            Vec::from_iter(problems.iter().map(|(_, message)| message.as_str())).join("; ");
        add_to_ready(&message);
        set.note(type_, ConditionStatus::False, reason.as_str(), message);
    }
}

/// Warns of a folder that is deployed several times.
fn several_clusters(observed: &Observed) -> Option<(Reason, String)> {
    let findings = &observed.findings;
    let mut appliers = findings.of_several_clusters.clone();
    if appliers.is_empty() {
        let live = findings
            .appliers
            .values()
            .flat_map(|found| &found.other_instances);
        appliers.extend(live.map(ToString::to_string));
    }
    appliers.first()?;

    let message = format!(
        "a commit also changes the other deployments of the folder ({}); use an overlay or a pull request, or accept that with spec.kustomize.sharedFiles: Edit",
        appliers[..appliers.len().min(MAX_NAMED_APPLIERS)].join(", ")
    );
    Some((Reason::SharedByClusters, message))
}

/// A claim reports the problems of its applier itself.
fn problem(observed: &Observed) -> Option<(Reason, String)> {
    let appliers = || {
        observed
            .findings
            .appliers
            .iter()
            .filter(|_| observed.claim.is_none())
    };
    if let Some((_, found)) = appliers().find(|(_, found)| found.state == ApplierState::Unreadable)
    {
        let effect = match kind(observed) {
            None if !is_declared_owned(&observed.subject.object) => {
                "every write is mirrored, including the applier's; set spec.appliedBy to Flux or ArgoCD if it applies \
                 this folder, otherwise to None"
            }
            _ => {
                "a removed field is written only if a person is known to have removed it, and a deletion only if spec.editors names its author"
            }
        };
        let cause = found.problem.as_deref().unwrap_or_default();
        return Some((
            Reason::ApplierUnreadable,
            format!("watched objects name an applier that cannot be read ({cause}), so {effect}"),
        ));
    }
    let has_left =
        |found: &Found| matches!(found.state, ApplierState::Gone | ApplierState::Elsewhere);
    let (owner, _) = appliers()
        .next()
        .filter(|_| appliers().all(|(_, found)| has_left(found)))?;
    let message = format!(
        "{owner} is deleted or applies another folder, so no deletion is written; set spec.appliedBy to None if nothing applies this folder any more"
    );
    Some((Reason::FolderNotApplied, message))
}

/// Returns the reason and message of each Warning Event that a new status causes.
pub(super) fn warnings(
    observed: &Observed,
    after: &GitTargetStatus,
) -> Vec<(&'static str, String)> {
    let before = observed.subject.object.status.clone().unwrap_or_default();
    let mut warnings = Vec::new();
    for (type_, reason) in [
        (ConditionType::AppliersObserved, Reason::ApplierUnreadable),
        (ConditionType::AppliersObserved, Reason::SharedByClusters),
        (ConditionType::Applied, Reason::ApplyFailed),
    ] {
        let [old, new] = [&before, after].map(|status| {
            let mut conditions = status.conditions.iter();
            conditions.find(|it| it.type_ == type_.as_str() && it.reason == reason.as_str())
        });
        if let (None, Some(new)) = (old, new) {
            warnings.push((reason.as_str(), new.message.clone()));
        }
    }
    let leftovers = |status: &GitTargetStatus| -> Vec<Leftover> {
        status
            .sharing
            .iter()
            .flat_map(|it| it.leftovers.clone())
            .collect()
    };
    let known = leftovers(&before);
    let new = leftovers(after)
        .into_iter()
        .filter(|it| observed.claim.is_none() && !known.contains(it));
    warnings.extend(new.map(|leftover| ("Leftover", applier::describe_leftover(&leftover))));
    warnings.extend(super::stale_overrides::warnings(&before, after));
    warnings
}
