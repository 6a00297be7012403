//! Reads the dependencies and the writer of a GitBranch, and verifies its credential when due.

use std::sync::Arc;

use crds::{GitBranch, GitProvider};
use model::{GitBranchKey, Millis};
use policy::{ClaimState, Consumer};
use pull_requests::Host;
use sops::JournalKey;
use status_store::BranchView;

use super::Memory;
use super::eligibility::Eligibility;
use super::hosts::Unavailable;
use crate::context::{Context, fresh_request, git_provider_of};
use crate::convert::grants;
use crate::failure::Failure;
use crate::fingerprint_key::KeyError;
use crate::object_key::NamespacedName;
use crate::proof::ProofError;
use crate::remote_access::{self, Access, AccessError, Ask};

/// The input of the decide step.
pub(super) struct Observed {
    pub(super) object_key: NamespacedName,
    pub(super) key: GitBranchKey,
    pub(super) object: Arc<GitBranch>,
    pub(super) provider_key: Option<NamespacedName>,
    pub(super) provider: Option<Arc<GitProvider>>,
    pub(super) consumer: Consumer,
    pub(super) target_count: usize,
    /// Whether its writer runs for previews alone, because the credential cannot push and every target is suspended.
    pub(super) is_read_only: bool,
    pub(super) request: Option<String>,
    pub(super) now: Millis,
    /// The last push session check; `None` if the check is not allowed.
    pub(super) proof: Option<Proven>,
    /// The state of the claim after the request.
    pub(super) claim: ClaimState,
    /// What the writer last published; `None` while none runs.
    pub(super) view: Option<Arc<BranchView>>,
    /// When `status.remote` was last written, as far as this process knows.
    pub(super) remote_written_at: Option<Millis>,
    /// The key for sensitive journal content, or why there is none; `None` while the branch is not claimed.
    pub(super) journal_key: Option<Result<JournalKey, String>>,
    /// The client of the host's API, or why there is none; `None` unless the branch is claimed and has pull requests.
    pub(super) host: Option<Result<Arc<dyn Host>, Unavailable>>,
    /// Whether the writer that was told to end is known to have ended.
    pub(super) drained: bool,
}

/// A push session check and the endpoint that it used.
#[derive(Clone)]
pub(super) struct Proven {
    pub(super) access: Option<Access>,
    pub(super) result: Result<(), ProofError>,
}

pub(super) fn objects(
    context: &Context,
    object_key: &NamespacedName,
    object: Arc<GitBranch>,
) -> Observed {
    let provider_key = git_provider_of(&object);
    let provider = provider_key
        .as_ref()
        .and_then(|object_key| object_key.find(&context.stores.git_providers));
    let namespace = context.stores.namespace_of(object_key);
    let handled = object
        .status
        .as_ref()
        .and_then(|status| status.last_handled_reconcile_at.as_deref());
    Observed {
        request: fresh_request(object.as_ref(), handled),
        consumer: grants::consumer(object_key, namespace.as_deref()),
        target_count: context.stores.targets_on(object_key).len(),
        is_read_only: false,
        key: GitBranchKey::from(object_key),
        object_key: object_key.clone(),
        object,
        provider_key,
        provider,
        now: context.wall(),
        proof: None,
        claim: ClaimState::Absent,
        view: None,
        remote_written_at: None,
        journal_key: None,
        host: None,
        drained: false,
    }
}

/// Opens a push session if the GitBranch is admitted and has no valid result. Grants are checked before the credential
/// is ever used.
pub(super) async fn proof(
    context: &Context,
    observed: &Observed,
    eligibility: &Eligibility,
    memory: &mut Memory,
) -> Result<Option<Proven>, Failure> {
    let Eligibility::Admitted(_) = eligibility else {
        memory.proof = None;
        return Ok(None);
    };
    let (Some(object_key), Some(provider)) = (&observed.provider_key, &observed.provider) else {
        return Ok(None);
    };
    let access = match remote_access::read(context, object_key, provider).await? {
        Ok(access) => access,
        Err(error) => {
            return Ok(Some(Proven {
                access: None,
                result: Err(of_access(&error)),
            }));
        }
    };
    let asked = observed.request.is_some();
    let proof =
        remote_access::prove(context, &access, Ask::PushSession, asked, &mut memory.proof).await;
    Ok(Some(Proven {
        access: Some(access),
        result: proof.result,
    }))
}

/// Returns whether the writer may run without a push session. An owner of the branch stays one.
pub(super) fn is_read_only(context: &Context, observed: &Observed, memory: &Memory) -> bool {
    let targets = context.stores.targets_on(&observed.object_key);
    let cannot_push = observed
        .proof
        .as_ref()
        .is_some_and(|proof| proof.access.is_some() && proof.result.is_err());
    cannot_push
        && (memory.is_read_only || !memory.kept)
        && !targets.is_empty()
        && targets
            .iter()
            .all(|target| target.spec.suspend == Some(true))
}

/// Gets the key that encrypts the journal. The branch is mirrored even without it.
pub(super) async fn journal_key(
    context: &Context,
    claim: &ClaimState,
) -> Result<Option<Result<JournalKey, String>>, Failure> {
    if *claim != ClaimState::Holds {
        return Ok(None);
    }
    let own = &context.settings.namespace;
    match context.fingerprint_key.get(&context.client, own).await {
        Ok(key) => Ok(Some(Ok(JournalKey::derive(&key)))),
        Err(KeyError::Unusable(problem)) => Ok(Some(Err(problem))),
        Err(KeyError::Api(failure)) => Err(failure),
    }
}

/// Reads the writer's view last, so that the decision uses the most recent one.
pub(super) fn writer(context: &Context, observed: &mut Observed, memory: &Memory) {
    let directory = context.supervisor.directory().now();
    observed.view = directory
        .branches
        .get(&observed.key)
        .map(|entry| entry.view.now());
    observed.drained = observed.view.is_none() && (memory.retired || !memory.kept);
    observed.remote_written_at = memory.remote_written_at;
    observed.now = context.wall();
}

fn of_access(error: &AccessError) -> ProofError {
    ProofError {
        message: error.to_string(),
        needs_change: true,
        not_before: None,
    }
}
