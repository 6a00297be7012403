//! Restarts the writer of a GitBranch that the previous process held, without asking the Git host first.
//!
//! Watches only run behind a writer, and the history that they read deletions from expires within minutes. An owner
//! keeps its branch through an outage anyway, so a restart during one must not make it wait.

use std::sync::Arc;

use crds::conditions::{ConditionType, Reason};
use model::RepositoryUrl;
use model::TargetKey;
use policy::Candidate;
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
    let observed_generation = observed
        .object
        .status
        .as_ref()
        .and_then(|status| status.observed_generation);
    let is_current = observed_generation == observed.object.metadata.generation;
    let candidate = recorded_claim(observed).filter(|_| is_allowed && is_current);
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

/// Returns the claim of the previous process, if the status shows a writer for this repository. The finalizer alone
/// would not do, because whoever may edit the object can set it.
pub(super) fn recorded_claim(observed: &Observed) -> Option<Box<Candidate>> {
    let status = observed.object.status.as_ref()?;
    let repository = RepositoryUrl::new(&observed.provider.as_ref()?.spec.url)
        .ok()?
        .id();
    let mut conditions = status.conditions.iter();
    let was_held = status.read_only.is_none()
        && status.repository.as_deref() == Some(repository.as_str())
        && conditions.any(|condition| condition.type_ == ConditionType::JournalWritten.as_str());
    eligibility::candidate_in(observed, repository).filter(|_| was_held)
}
