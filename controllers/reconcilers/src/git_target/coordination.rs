//! What a GitTarget takes from the applier claim that it names: its settings and `ApplierClaimReady`. Pure.

use branch::applier::Coordination;
use crds::conditions::{ConditionType, Reason};
use crds::git_target::OnRefusal;
use policy::conditions::STALLED;
use policy::{ConditionSet, Verdict};

use super::observe::Observed;
use crate::convert::conditions;

/// A folder is coordinated as soon as its claim exists, so that no write of the applier is taken for an edit.
pub(super) fn config(observed: &Observed) -> Option<Coordination> {
    let claim = observed.claim.as_ref()?;
    Some(Coordination {
        claim: claim.key.clone(),
        applier: claim.applier(),
        reapply_on_refusal: observed.subject.object.spec.on_refusal == Some(OnRefusal::Reapply),
        catch_up_after: claim.catch_up_after(),
        recorded: claim.apply_status().recorded(),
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
