//! Decides whether a GitBranch may claim its branch, and its request to the claim registry. Pure.

use crds::conditions::Reason;
use model::{BranchName, RepositoryId};
use policy::grants::admit_branch;
use policy::{Candidate, ClaimState};

use super::observe::Observed;
use crate::claims::ClaimRequest;
use crate::context::granted_branch;
use crate::convert::{conditions, grants};
use crate::object_key::{created_at, is_leaving, uid};

/// Whether a GitBranch may claim its branch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Eligibility {
    /// It is being deleted.
    Leaving,
    /// Needs user action.
    Refused {
        reason: &'static str,
        message: String,
    },
    /// A dependency is not ready; it recovers automatically.
    Unready { message: String },
    /// It may claim the branch.
    Admitted(Box<Candidate>),
}

/// Runs every check that needs no network.
pub(super) fn eligibility(observed: &Observed) -> Eligibility {
    if is_leaving(observed.object.as_ref()) {
        return Eligibility::Leaving;
    }
    let (Some(object_key), Some(provider)) = (&observed.provider_key, &observed.provider) else {
        return refused(Reason::GitProviderNotFound, provider_missing(observed));
    };
    let Ok(branch) = BranchName::new(observed.object.spec.branch.as_str()) else {
        let message = format!(
            "spec.branch {:?} is not a name that Git accepts",
            observed.object.spec.branch
        );
        return refused(Reason::BranchNotAllowed, message);
    };
    let (holder, list) = grants::of_git_provider(object_key, provider);
    if let Some(refusal) = admit_branch(&observed.consumer, &branch, &holder, &list).refusal() {
        return Eligibility::Refused {
            reason: refusal.code.as_str(),
            message: format!("{}; {}", refusal.message, refusal.remedy),
        };
    }
    let published = provider
        .status
        .as_ref()
        .map(|status| status.conditions.as_slice())
        .unwrap_or_default();
    match candidate(observed) {
        Some(candidate) if conditions::is_ready(published) => Eligibility::Admitted(candidate),
        _ => Eligibility::Unready {
            message: format!(
                "GitProvider {object_key} is not Ready; {}",
                conditions::ready_summary(published)
            ),
        },
    }
}

/// Returns the claim that the GitBranch would make, whether or not its GitProvider is ready.
pub(super) fn candidate(observed: &Observed) -> Option<Box<Candidate>> {
    candidate_in(observed, repository(observed)?)
}

pub(super) fn candidate_in(
    observed: &Observed,
    repository: RepositoryId,
) -> Option<Box<Candidate>> {
    Some(Box::new(Candidate {
        key: observed.key.clone(),
        uid: uid(observed.object.as_ref())?,
        created_at: created_at(observed.object.as_ref()),
        repository,
        branch: BranchName::new(observed.object.spec.branch.as_str()).ok()?,
    }))
}

fn refused(reason: Reason, message: String) -> Eligibility {
    Eligibility::Refused {
        reason: reason.as_str(),
        message,
    }
}

fn provider_missing(observed: &Observed) -> String {
    let named = match &observed.provider_key {
        Some(object_key) => object_key.to_string(),
        None => observed.object.spec.git_provider_ref.name.clone(),
    };
    format!(
        "GitProvider {named} does not exist; create it, and this GitBranch recovers automatically"
    )
}

/// Returns the request for the claim registry. An owner keeps its branch through network and credential failures; only
/// a revoked grant or a deletion releases it.
pub(super) fn question(
    observed: &Observed,
    eligibility: &Eligibility,
    before: &ClaimState,
) -> Option<ClaimRequest> {
    let key = || observed.key.clone();
    let gave_up = *before == ClaimState::GivesUp;
    let proved = observed
        .proof
        .as_ref()
        .is_some_and(|proof| proof.result.is_ok());
    match eligibility {
        Eligibility::Leaving | Eligibility::Refused { .. } => Some(ClaimRequest::Withdraw(key())),
        Eligibility::Unready { .. } => None,
        Eligibility::Admitted(_) if gave_up => None,
        // A credential that cannot push must not keep others from the branch, so this claims a name of its own.
        Eligibility::Admitted(candidate) if observed.is_read_only => {
            let branch = BranchName::new(format!("read-only/{}", candidate.uid).as_str()).ok()?;
            Some(ClaimRequest::Offer(Box::new(Candidate {
                branch,
                ..Candidate::clone(candidate)
            })))
        }
        Eligibility::Admitted(candidate) if proved || *before == ClaimState::Holds => {
            Some(ClaimRequest::Offer(candidate.clone()))
        }
        Eligibility::Admitted(_) => Some(ClaimRequest::Withdraw(key())),
    }
}

/// Returns the repository that the GitProvider names, if it grants the branch.
pub(super) fn repository(observed: &Observed) -> Option<RepositoryId> {
    let (object_key, provider) = (observed.provider_key.as_ref()?, observed.provider.as_ref()?);
    granted_branch(&observed.consumer, &observed.object, object_key, provider)
        .map(|(repository, _)| repository)
}
