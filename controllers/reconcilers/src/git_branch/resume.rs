//! Restarts the writer of a GitBranch that the previous process held, without asking the Git host first.
//!
//! Watches only run behind a writer, and the history that they read deletions from expires within minutes. An owner
//! keeps its branch through an outage anyway, so a restart during one must not make it wait.

use std::sync::Arc;

use crds::conditions::{ConditionType, Reason};
use model::TargetKey;
use policy::ClaimState;

use super::eligibility::{self, Eligibility};
use super::observe::{self, Observed, Proven};
use super::{Memory, apply, hosts};
use crate::claims::ClaimRequest;
use crate::context::{Context, object_keys};
use crate::convert::conditions;
use crate::failure::Failure;
use crate::remote_access;

/// Returns whether the writer was started.
pub(super) async fn resume(
    context: &Arc<Context>,
    observed: &mut Observed,
    eligibility: &Eligibility,
    memory: &mut Memory,
) -> Result<bool, Failure> {
    let is_allowed = matches!(
        eligibility,
        Eligibility::Admitted(_) | Eligibility::Unready { .. }
    );
    let candidate = eligibility::candidate(observed).filter(|_| is_allowed && was_held(observed));
    let (Some(candidate), Some(object_key), Some(provider)) =
        (candidate, &observed.provider_key, &observed.provider)
    else {
        return Ok(false);
    };
    let Ok(access) = remote_access::read(context, object_key, provider).await? else {
        return Ok(false);
    };
    let claim = context
        .registry
        .ask(ClaimRequest::Offer(candidate.clone()))
        .await?;
    if claim != ClaimState::Holds {
        return Ok(false);
    }
    observed.journal_key = observe::journal_key(context, &claim).await?;
    observed.host = hosts::of(context, observed).await;
    observed.proof = Some(Proven {
        access: Some(access),
        result: Ok(()),
    });
    apply::keep(context, observed, &Eligibility::Admitted(candidate), memory).await?;
    evict_recovered(context, observed).await?;
    Ok(true)
}

/// If the previous process ended with a refused push, drops the journaled writes of the targets that are gone since.
/// After any other end they keep waiting for their target.
async fn evict_recovered(context: &Context, observed: &Observed) -> Result<(), Failure> {
    let status = observed.object.status.as_ref();
    let ready = status.and_then(|status| conditions::ready(&status.conditions));
    if ready.is_some_and(|ready| ready.reason == Reason::PushRefused.as_str()) {
        let existing = object_keys(context.stores.targets_on(&observed.object_key));
        let except = existing.iter().map(TargetKey::from).collect();
        context
            .supervisor
            .evict_recovered(&observed.key, except)
            .await?;
    }
    Ok(())
}

/// Returns whether the status shows a writer for this spec and repository. The finalizer alone would not do, because
/// whoever may edit the object can set it.
fn was_held(observed: &Observed) -> bool {
    let object = &observed.object;
    object.status.as_ref().is_some_and(|status| {
        let mut conditions = status.conditions.iter();
        status.observed_generation == object.metadata.generation
            && status.repository == eligibility::repository(observed).map(|id| id.to_string())
            && conditions.any(|condition| condition.type_ == ConditionType::JournalWritten.as_str())
    })
}
