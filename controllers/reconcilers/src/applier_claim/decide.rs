//! Decides whether a claim holds its applier, and its conditions. Pure.

use std::time::Duration;

use applier::{Goal, Inspection, Problem, Progress, Source, Stage, Target};
use crds::applier_claim::OperationPhase;
use crds::conditions::{ConditionType, Reason};
use crds::flux_claim::{FluxSource, OtherApplier};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use model::ApplierKind;
use policy::{ConditionSet, ConditionStatus, Verdict};
use serde::Serialize;

use super::Claim;
use super::observe::{Binding, Candidate, Observed};
use crate::convert::conditions;

/// Appliers are not watched. This read finds one that somebody resumed, and changes of its inputs.
const READ_INTERVAL: Duration = Duration::from_secs(30);
/// While something in the applier's cluster keeps the claim from being Ready.
const RECOVERY_INTERVAL: Duration = Duration::from_secs(15);
/// While the applier cannot be read.
const UNREADABLE_INTERVAL: Duration = Duration::from_secs(3);

/// The result of the decide step.
#[derive(Debug, PartialEq)]
pub(super) struct Decision {
    pub(super) action: Action,
    /// `None` while the client or the dispatcher starts, so that a restart does not make the conditions flap.
    pub(super) status: Option<Status>,
    pub(super) next: Duration,
}

#[derive(Debug, Clone, PartialEq)]
pub(super) enum Action {
    /// No dispatcher runs.
    Nothing,
    AddFinalizer,
    Dispatch(Goal, Vec<Target>),
    RemoveFinalizer,
}

/// The reconciler's part of the status of both kinds. Argo CD's source is Flux's without two of its fields.
#[derive(Debug, Clone, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Status {
    pub(super) conditions: Vec<Condition>,
    observed_generation: Option<i64>,
    source: Option<FluxSource>,
    last_handled_reconcile_at: Option<String>,
}

impl Status {
    pub(super) fn published(claim: &Claim) -> Self {
        Self {
            conditions: claim.conditions().to_vec(),
            observed_generation: claim.observed_generation(),
            source: shown(claim.source(), claim.also_applied_by()),
            last_handled_reconcile_at: claim.handled_request().map(str::to_owned),
        }
    }
}

/// Whether a claim may hold its applier.
#[derive(Debug)]
enum Eligibility<'a> {
    Eligible(&'a Inspection),
    /// It keeps a hold that it has, because the problem may pass and resuming the applier may revert edits.
    Blocked(Problem),
    /// It hands a held applier back.
    Ineligible(Problem),
}

pub(super) fn decide(observed: &Observed) -> Decision {
    let subject = &observed.subject;
    let claim = &subject.claim;
    let eligibility = eligibility(observed);
    if let (Eligibility::Blocked(problem), None) = (&eligibility, &subject.dispatcher)
        && problem.reason == Reason::Checking
    {
        return Decision {
            action: Action::Nothing,
            status: None,
            next: UNREADABLE_INTERVAL,
        };
    }
    let action = action(observed, &eligibility);
    let progress = subject.dispatcher.as_ref();
    let progress = progress
        .map(|(_, progress)| progress.clone())
        .unwrap_or_default();
    let problem = match &eligibility {
        Eligibility::Eligible(_) => progress.problem.as_ref(),
        Eligibility::Blocked(problem) | Eligibility::Ineligible(problem) => Some(problem),
    };
    let read = observed
        .inspection
        .as_ref()
        .and_then(|read| read.as_ref().ok());
    let source = match read {
        Some(inspection) => shown(
            Some(inspection.source.clone()),
            observed.other_appliers.clone(),
        ),
        None => Status::published(claim)
            .source
            .filter(|_| claim.has_finalizer()),
    };
    let mut set = evaluate(observed, problem, &action, &progress);
    applied(observed, problem, &action, &progress, &mut set);
    let is_starting = progress.stage == Stage::Starting
        && matches!(action, Action::Dispatch(Goal::Hold { .. }, _));
    let generation = claim.metadata().generation;
    let status = Status {
        conditions: conditions::finish(&set, claim.conditions(), generation, observed.now),
        observed_generation: generation,
        source,
        last_handled_reconcile_at: claim.last_request(),
    };
    let next = match problem.map(|problem| problem.reason) {
        Some(Reason::Checking | Reason::Unreachable | Reason::KubeProviderNotReady) => {
            UNREADABLE_INTERVAL
        }
        Some(_) if observed.inspection.is_some() || claim.has_finalizer() => RECOVERY_INTERVAL,
        _ => READ_INTERVAL,
    };
    Decision {
        action,
        status: (!is_starting).then_some(status),
        next,
    }
}

fn shown(source: Option<Source>, others: Option<Vec<OtherApplier>>) -> Option<FluxSource> {
    source.map(|source| FluxSource {
        git_repository: source.git_repository,
        url: Some(source.url),
        branch: Some(source.branch),
        also_applied_by: others.filter(|others| !others.is_empty()),
    })
}

fn eligibility(observed: &Observed) -> Eligibility<'_> {
    let subject = &observed.subject;
    let ineligible = |reason, message: &str| Eligibility::Ineligible(Problem::new(reason, message));
    if subject.claim.is_leaving() {
        return ineligible(Reason::Releasing, "the claim is being deleted");
    }
    if subject.targets.is_empty() {
        return ineligible(
            Reason::NotReferenced,
            "no GitTarget names this claim in spec.applierClaimRef, so the applier is left alone",
        );
    }
    if let Some(denial) = &subject.denial {
        return Eligibility::Ineligible(denial.clone());
    }
    let inspection = match &observed.inspection {
        None => return Eligibility::Ineligible(not_bound(subject, None)),
        Some(Err(problem)) if problem.reason == Reason::UnsupportedSource => {
            return Eligibility::Ineligible(problem.clone());
        }
        Some(Err(problem)) => return Eligibility::Blocked(problem.clone()),
        Some(Ok(inspection)) => inspection,
    };
    if !is_in_line(subject, &inspection.source) {
        return Eligibility::Ineligible(not_bound(subject, Some(&inspection.source)));
    }
    if !subject.claim.has_finalizer() && subject.bindings().all(|it| it.is_applied != Some(true)) {
        let message = "it is not known yet whether the applier builds the target's folder";
        return Eligibility::Blocked(Problem::new(Reason::Checking, message));
    }
    let held_by = |rival: &Candidate| {
        let message = format!(
            "{} holds {}; name that claim in the GitTargets, or delete it",
            rival.claim.key,
            subject.claim.applier()
        );
        Problem::new(Reason::HeldByAnotherClaim, message)
    };
    let is_named = |one: &Candidate| inspection.holder.as_deref() == Some(one.claim.uid());
    let rank = |one: &Candidate| {
        let (claim, uid) = (&one.claim, one.claim.uid().to_owned());
        (
            !is_named(one),
            !claim.has_finalizer(),
            claim.created_at(),
            uid,
        )
    };
    // Two providers may reach one cluster, which shows when the applier names a claim of the other.
    let rivals = observed.rivals.iter();
    let mut rivals = rivals.filter(|rival| shares_provider(subject, rival) || is_named(rival));
    let ahead = rivals.clone().filter(|rival| {
        is_in_line(rival, &inspection.source)
            && !is_handing_back(rival)
            && rank(rival) < rank(subject)
    });
    if let Some(winner) = ahead.min_by_key(|rival| rank(rival)) {
        return Eligibility::Ineligible(held_by(winner));
    }
    let has_yielded = |rival: &Candidate| {
        let progress = rival.dispatcher.as_ref();
        progress.is_some_and(|(_, progress)| progress.stage == Stage::AwaitingSuccessor)
    };
    let predecessor = rivals.find(|rival| rival.claim.has_finalizer() && !has_yielded(rival));
    match (
        predecessor.filter(|_| !is_named(subject)),
        &inspection.obstacle,
    ) {
        (Some(predecessor), _) => Eligibility::Blocked(held_by(predecessor)),
        (None, Some(obstacle)) => Eligibility::Blocked(obstacle.clone()),
        (None, None) => Eligibility::Eligible(inspection),
    }
}

fn is_in_line(candidate: &Candidate, source: &Source) -> bool {
    !candidate.claim.is_leaving()
        && candidate.denial.is_none()
        && candidate.is_reconciled
        && candidate.bindings().any(|binding| binding.writes(source))
}

fn is_handing_back(candidate: &Candidate) -> bool {
    matches!(candidate.dispatcher, Some((Goal::HandBack { .. }, _)))
}

fn shares_provider(one: &Candidate, other: &Candidate) -> bool {
    one.claim.provider() == other.claim.provider()
}

/// Explains why none of the targets that name the claim is eligible.
fn not_bound(subject: &Candidate, source: Option<&Source>) -> Problem {
    let mismatch = |binding: &Binding| {
        if source.is_some_and(|source| source.is(&binding.repository, &binding.branch)) {
            let message = format!(
                "the build of {} does not read its folder; align their paths",
                subject.claim.applier()
            );
            return Problem::new(Reason::SourceMismatch, message);
        }
        let applied = source.map(ToString::to_string).unwrap_or_default();
        let message = format!(
            "it writes branch {} of {}, and {} applies {applied}; align them",
            binding.branch,
            binding.repository,
            subject.claim.applier()
        );
        Problem::new(Reason::SourceMismatch, message)
    };
    let mut reasons = Vec::new();
    let mut messages = Vec::new();
    for (key, binding) in &subject.targets {
        let problem = binding.as_ref().map_or_else(Clone::clone, mismatch);
        messages.push(format!(
            "GitTarget {key}: {}: {}",
            problem.reason, problem.message
        ));
        reasons.push(problem.reason);
    }
    reasons.dedup();
    let reason = match reasons[..] {
        [
            common @ (Reason::SourceMismatch
            | Reason::NamespaceNotAuthorized
            | Reason::ClaimWithPullRequest),
        ] => common,
        _ => Reason::NotBound,
    };
    Problem::new(reason, messages.join(". "))
}

fn action(observed: &Observed, eligibility: &Eligibility<'_>) -> Action {
    let subject = &observed.subject;
    if !subject.claim.has_finalizer() {
        return match eligibility {
            Eligibility::Eligible(_) => Action::AddFinalizer,
            Eligibility::Blocked(_) | Eligibility::Ineligible(_) => Action::Nothing,
        };
    }
    let source = match &observed.inspection {
        Some(Ok(inspection)) => Some(inspection.source.clone()),
        _ => subject.claim.source(),
    };
    let writes_source = |binding: &&Binding| source.as_ref().is_none_or(|it| binding.writes(it));
    let targets = |bindings: Vec<&Binding>| bindings.iter().map(|it| it.target.clone()).collect();
    let own: Vec<&Binding> = subject.bindings().filter(writes_source).collect();
    let goal = match (&subject.dispatcher, eligibility) {
        (Some((_, progress)), _) if progress.stage == Stage::Released => {
            return Action::RemoveFinalizer;
        }
        // A hand-back that has begun is finished, even if the claim is eligible again.
        (Some((Goal::HandBack { .. }, _)), _) | (_, Eligibility::Ineligible(_)) => {
            let has_successor = source.as_ref().is_some_and(|source| {
                let mut rivals = observed.rivals.iter();
                rivals.any(|rival| shares_provider(subject, rival) && can_succeed(rival, source))
            });
            // A target that has stopped naming the claim may still have edits to push.
            let former = observed.bystanders.iter().filter(writes_source);
            let all = own.into_iter().chain(former).collect();
            return Action::Dispatch(Goal::HandBack { has_successor }, targets(all));
        }
        (_, Eligibility::Eligible(inspection)) => Goal::Hold {
            replaces: inspection.holder.clone(),
        },
        (Some((goal, _)), Eligibility::Blocked(problem))
            if problem.reason == Reason::Unreachable =>
        {
            goal.clone()
        }
        (_, Eligibility::Blocked(_)) => Goal::Pause,
    };
    Action::Dispatch(goal, targets(own))
}

/// Returns whether a claim is in line and reports no problem other than having to wait.
fn can_succeed(rival: &Candidate, source: &Source) -> bool {
    let is_stuck = rival.claim.conditions().iter().any(|condition| {
        condition.type_ == ConditionType::Configured.as_str()
            && condition.status == ConditionStatus::False.as_str()
            && condition.reason != Reason::HeldByAnotherClaim.as_str()
    });
    is_in_line(rival, source) && !is_handing_back(rival) && !is_stuck
}

fn evaluate(
    observed: &Observed,
    problem: Option<&Problem>,
    action: &Action,
    progress: &Progress,
) -> ConditionSet {
    let subject = &observed.subject;
    let applier = subject.claim.applier();
    let failure = progress.failure.as_ref();
    let mut set = ConditionSet::new(match failure {
        _ if subject.claim.is_paused() => format!("the claim holds {applier} and is paused"),
        Some(cause) => {
            format!("the claim holds {applier}; the last apply failed and is retried: {cause}")
        }
        None => format!("the claim decides when {applier} applies"),
    });
    configured(observed, problem, &mut set);
    let status = subject.claim.apply_status();
    let operation = status.in_flight().filter(|_| subject.claim.has_finalizer());
    if let Some(operation) = operation.filter(|it| it.phase == OperationPhase::Unresolved) {
        let detail = operation.message.as_ref().map(|text| format!(": {text}"));
        let message = format!(
            "an operation of {applier} has not completed, and no other starts until it does; inspect the applier{}",
            detail.unwrap_or_default()
        );
        set.contribute(
            Verdict::Progressing,
            Reason::OperationUnresolved.as_str(),
            message,
        );
    }
    let in_control = ConditionType::InControl.as_str();
    let is_held = progress.stage == Stage::Held;
    let (verdict, reason, message) = match action {
        Action::Dispatch(Goal::HandBack { .. }, _) | Action::RemoveFinalizer => {
            let is_revoked = subject.denial.is_some() && !subject.claim.is_leaving();
            let reason = if is_revoked {
                Reason::Revoking
            } else {
                Reason::Releasing
            };
            let detail = failure
                .map(|cause| format!(": {cause}"))
                .unwrap_or_default();
            (
                Verdict::Progressing,
                reason,
                format!("handing {applier} back{detail}"),
            )
        }
        Action::Dispatch(Goal::Hold { .. }, _) if is_held => {
            match (applier.kind, operation.map(|operation| operation.reason)) {
                (_, None) if subject.claim.is_paused() => (
                    Verdict::Met,
                    Reason::Paused,
                    format!("{applier} is held, and applies nothing until spec.paused is cleared"),
                ),
                (ApplierKind::ArgoCd, _) => (
                    Verdict::Met,
                    Reason::AutomatedSyncOff,
                    format!("{applier} syncs only on request"),
                ),
                (ApplierKind::Flux, None) => (
                    Verdict::Met,
                    Reason::Suspended,
                    format!("{applier} is suspended, and is resumed for each apply"),
                ),
                (ApplierKind::Flux, Some(Some(_))) => (
                    Verdict::Met,
                    Reason::Applying,
                    format!("{applier} is resumed for a requested apply"),
                ),
                (ApplierKind::Flux, Some(None)) => (
                    Verdict::Progressing,
                    Reason::Suspending,
                    format!("somebody else resumed {applier}, and it is being suspended again"),
                ),
            }
        }
        Action::Dispatch(Goal::Hold { .. }, _) if progress.stage == Stage::Suspending => (
            Verdict::Progressing,
            Reason::Suspending,
            format!(
                "Flux has not acknowledged that {applier} is suspended; if this lasts, check kustomize-controller"
            ),
        ),
        _ => match problem.filter(|problem| problem.reason == Reason::NotReferenced) {
            Some(Problem { reason, message }) => {
                set.note(in_control, ConditionStatus::False, reason.as_str(), message);
                set.succeed_with(reason.as_str(), message);
                return set;
            }
            None => (
                Verdict::Progressing,
                Reason::NotConfigured,
                "no apply is requested until the claim is configured and holds its applier"
                    .to_owned(),
            ),
        },
    };
    set.gate(in_control, verdict, reason.as_str(), message);
    set
}

/// Adds `Applied`, which does not affect `Ready`.
fn applied(
    observed: &Observed,
    problem: Option<&Problem>,
    action: &Action,
    progress: &Progress,
    set: &mut ConditionSet,
) {
    let is_transient = |reason| matches!(reason, Reason::Checking | Reason::Unreachable);
    let (status, reason, mut message) = match (action, problem, &progress.applied) {
        (_, Some(problem), _) if problem.reason == Reason::ApplierStopped => {
            (Some(false), problem.reason, problem.message.clone())
        }
        // The applier is probably held, so it does not apply on its own either.
        (Action::Dispatch(Goal::Hold { .. } | Goal::Pause, _), Some(problem), _)
            if !is_transient(problem.reason) =>
        {
            let message = format!("the claim cannot request applies: {}", problem.message);
            (Some(false), Reason::NotConfigured, message)
        }
        (Action::Dispatch(Goal::Hold { .. }, _), _, Some(applied)) => {
            (applied.status, applied.reason, applied.message.clone())
        }
        _ => {
            let message = "the claim does not decide when the applier applies".to_owned();
            (None, Reason::NotConfigured, message)
        }
    };
    let read = observed.inspection.iter().flatten().next();
    if let Some(read) = read.filter(|read| !read.inputs.forbidden.is_empty()) {
        message.push_str(&format!(
            "; changes of {} are applied only at the Kustomization's interval, because the KubeProvider's identity \
             may not get them",
            read.inputs.forbidden.join(", ")
        ));
    }
    let status = status.map_or(ConditionStatus::Unknown, ConditionStatus::from);
    set.note(
        ConditionType::Applied.as_str(),
        status,
        reason.as_str(),
        message,
    );
}

fn configured(observed: &Observed, problem: Option<&Problem>, set: &mut ConditionSet) {
    let type_ = ConditionType::Configured.as_str();
    let subject = &observed.subject;
    let Some(Problem { reason, message }) = problem else {
        let read = observed.inspection.iter().flatten().next();
        let source = read.map(|read| read.source.to_string()).unwrap_or_default();
        let message = format!("{} applies {source}", subject.claim.applier());
        return set.gate(type_, Verdict::Met, Reason::Succeeded.as_str(), message);
    };
    // Objects that are applied together arrive in any order.
    let mut problems = subject
        .targets
        .iter()
        .filter_map(|(_, it)| it.as_ref().err());
    let is_undecided = problems.any(|problem| {
        matches!(
            problem.reason,
            Reason::GitBranchNotFound | Reason::GitProviderNotFound | Reason::KubeProviderNotFound
        )
    });
    let verdict = match reason {
        Reason::NotReferenced | Reason::Releasing => {
            return set.note(type_, ConditionStatus::Unknown, reason.as_str(), message);
        }
        Reason::NotBound if is_undecided => Verdict::Unknown,
        Reason::Checking | Reason::Unreachable | Reason::KubeProviderNotReady => Verdict::Unknown,
        Reason::ApplierNotFound => Verdict::Progressing,
        _ => Verdict::Stalled,
    };
    set.gate(type_, verdict, reason.as_str(), message);
}
