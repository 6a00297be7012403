//! What a GitTarget takes from the applier claim that it names: its settings and `ApplierClaimReady`. Pure.

use crds::conditions::{ConditionType, Reason};
use crds::git_target::OnRefusal;
use policy::conditions::STALLED;
use policy::{ConditionSet, Verdict};
use writer::applier::Coordination;
use writer::coverage::{Coverage, CoveredItem};

use super::observe::Observed;
use super::sharing;
use crate::applier_claim::{Claim, WITH_PULL_REQUEST};
use crate::convert::conditions;

/// Returns the settings of a folder that people own.
pub(super) fn config(
    observed: &Observed,
    rules: &[source::RuleDeclaration],
) -> Option<Coordination> {
    sharing::is_owned(observed).then_some(())?;
    let claim = observed.claim.as_ref();
    let recorded = claim.map(|claim| claim.apply_status().recorded());
    Some(Coordination {
        claim: claim.map(|claim| (claim.key.clone(), claim.applier())),
        sharing: sharing::settings(observed),
        reapply_on_refusal: observed.subject.object.spec.on_refusal == Some(OnRefusal::Reapply),
        catch_up_after: claim.and_then(Claim::catch_up_after),
        coverage: coverage(observed, rules),
        covered_by_others: super::applications::covered_by_others(observed),
        recorded: sharing::complete(observed, recorded.unwrap_or_default()),
    })
}

fn coverage(observed: &Observed, rules: &[source::RuleDeclaration]) -> Option<Coverage> {
    let spec = &observed.subject.object.spec;
    let provider = &spec.kube_provider_ref;
    let namespace = provider
        .namespace
        .as_deref()
        .unwrap_or(observed.key.namespace.as_str());

    let items = rules
        .iter()
        .flat_map(|rule| rule.items.clone())
        .map(|item| CoveredItem {
            api_groups: item.api_groups,
            resources: item.resources,
            scope: item.scope,
            selector: item.selector,
        });
    (spec.capture == Some(crds::git_target::Capture::Edits)).then(|| Coverage {
        provider: format!("{namespace}/{}", provider.name),
        items: items.collect(),
    })
}

/// Adds `ApplierClaimReady`, if the target names a claim. It affects `Ready`, but mirroring goes on.
pub(super) fn gate(observed: &Observed, set: &mut ConditionSet) {
    let Some(reference) = &observed.subject.object.spec.applier_claim_ref else {
        return;
    };
    let name = format!(
        "{} {}/{}",
        reference.kind, observed.key.namespace, reference.name
    );
    let (verdict, reason, message) = evaluate(observed, &name);
    let type_ = ConditionType::ApplierClaimReady.as_str();
    set.gate(type_, verdict, reason.as_str(), message);
}

fn evaluate(observed: &Observed, name: &str) -> (Verdict, Reason, String) {
    let branch = observed.subject.branch.as_ref();
    if branch.is_some_and(|branch| branch.spec.pull_request.is_some()) {
        let message = format!("{name} is not used: {WITH_PULL_REQUEST}");
        return (Verdict::Stalled, Reason::ClaimWithPullRequest, message);
    }
    let Some(claim) = &observed.claim else {
        let message = format!(
            "{name} does not exist, so the applier applies on its own schedule; create it, or remove \
             spec.applierClaimRef"
        );
        return (Verdict::Stalled, Reason::ApplierClaimNotFound, message);
    };
    let applier = claim.applier();
    if let (Some(source), Some((repository, branch))) = (claim.source(), &observed.remote_branch)
        && !source.is(repository, branch)
    {
        let message = format!(
            "{applier} applies {source}, and this target writes branch {branch} of {repository}; align them"
        );
        return (Verdict::Stalled, Reason::SourceMismatch, message);
    }
    if observed.findings.is_elsewhere() && claim.source().is_some() {
        let message = format!(
            "the build of {applier} does not read folder {}; align spec.path with its path",
            observed.subject.object.spec.path
        );
        return (Verdict::Stalled, Reason::SourceMismatch, message);
    }
    let published = claim.conditions();
    let ready = conditions::ready(published);
    let Some(ready) = ready.filter(|ready| ready.reason != Reason::NotReferenced.as_str()) else {
        let message = format!("{name} has not seen this target yet");
        return (Verdict::Unknown, Reason::NotReferenced, message);
    };
    let is_stalled = published
        .iter()
        .any(|condition| condition.type_ == STALLED && condition.status == "True");
    let verdict = match conditions::is_ready(published) {
        true => Verdict::Met,
        false if is_stalled => Verdict::Stalled,
        false => Verdict::Progressing,
    };
    let reason = Reason::from_word(&ready.reason).unwrap_or(Reason::NotConfigured);
    (verdict, reason, format!("{name}: {}", ready.message))
}
