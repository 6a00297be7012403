//! Reads a claim's grants, its targets, the other claims of its applier, and the applier itself.

use applier::{Goal, Inspection, Problem, Progress, Source, Target};
use crds::GitTarget;
use crds::conditions::Reason;
use crds::flux_claim::OtherApplier;
use kube::Client;
use model::{
    BranchName, GitBranchKey, KubeProviderKey, Millis, Namespace, RepositoryId, TargetKey,
};
use policy::grants::admit_applier;

use super::{Claim, Memory, WITH_PULL_REQUEST};
use crate::context::{Context, Stores};
use crate::convert::{conditions, grants};
use crate::git_target;
use crate::kube_provider::route;
use crate::object_key::{NamespacedName, is_leaving};
use crate::unreadable;

/// How often the other appliers of a GitRepository are listed.
const LIST_INTERVAL: Millis = 300_000;

/// The input of the decide step.
pub(super) struct Observed {
    pub(super) subject: Candidate,
    /// The other claims of the same kind that name an applier of the same name.
    pub(super) rivals: Vec<Candidate>,
    /// The admitted GitTargets of the claim's namespace that do not use it.
    pub(super) bystanders: Vec<Binding>,
    /// `None` if the claim may not read its applier, or has no reason to.
    pub(super) inspection: Option<Result<Inspection, Problem>>,
    pub(super) other_appliers: Option<Vec<OtherApplier>>,
    pub(super) client: Option<Client>,
    pub(super) now: Millis,
}

/// A claim with what decides whether it is in line for its applier.
#[derive(Debug, Clone)]
pub(super) struct Candidate {
    pub(super) claim: Claim,
    /// Why its KubeProvider does not let it hold the applier.
    pub(super) denial: Option<Problem>,
    /// False while an unreadable object pauses it, so that it cannot take over a hold.
    pub(super) is_reconciled: bool,
    /// The GitTargets that name it.
    pub(super) targets: Vec<(TargetKey, Result<Binding, Problem>)>,
    /// The goal and the progress of its dispatcher.
    pub(super) dispatcher: Option<(Goal, Progress)>,
}

/// An admitted GitTarget, and the branch that it writes.
#[derive(Debug, Clone)]
pub(super) struct Binding {
    pub(super) target: Target,
    pub(super) repository: RepositoryId,
    pub(super) branch: BranchName,
    /// Whether the applier's build reads the target's folder; `None` until the target's observer has read the applier.
    pub(super) is_applied: Option<bool>,
}

impl Binding {
    pub(super) fn writes(&self, source: &Source) -> bool {
        source.is(&self.repository, &self.branch) && self.is_applied != Some(false)
    }
}

impl Candidate {
    pub(super) fn bindings(&self) -> impl Iterator<Item = &Binding> {
        let targets = self.targets.iter();
        targets.filter_map(|(_, binding)| binding.as_ref().ok())
    }
}

pub(super) async fn observe(context: &Context, claim: Claim, memory: &mut Memory) -> Observed {
    let (stores, applier, now) = (&context.stores, claim.applier(), context.wall());
    let provider = claim.provider();
    let client = provider
        .as_ref()
        .and_then(|at| context.kube_clients.get(at));
    let subject = candidate(context, claim);
    let claim = &subject.claim;
    let may_read =
        !claim.is_leaving() && subject.denial.is_none() && subject.bindings().next().is_some();
    let inspection = match &client {
        _ if !may_read => None,
        Some(client) => Some(applier::inspect(client, &applier).await),
        None => provider.map(|provider| Err(not_ready(stores, &provider))),
    };
    let is_due = |(_, at): &(_, Millis)| now >= at + LIST_INTERVAL;
    if let (Some(client), Some(Ok(Inspection { source, .. }))) = (&client, &inspection)
        && let Some(repository) = &source.git_repository
        && (memory.other_appliers.as_ref().is_none_or(is_due)
            || claim.fresh_request().is_some()
            || claim.source().as_ref() != Some(source))
    {
        let found = applier::other_appliers(client, &applier, repository).await;
        memory.other_appliers = Some((found, now));
    }
    let rivals = Claim::all(stores).filter(|one| one.key != claim.key && one.applier() == applier);
    let bystanders = stores.git_targets.state_filter(|target| {
        target.metadata.namespace.as_deref() == Some(claim.key.namespace.as_str())
            && stores.usable_claim(target).as_ref() != Some(&claim.key)
    });
    let bystanders = bystanders.into_iter();
    Observed {
        rivals: rivals.map(|rival| candidate(context, rival)).collect(),
        bystanders: bystanders
            .filter_map(|target| bind(stores, target)?.1.ok())
            .collect(),
        other_appliers: memory.other_appliers.clone().map(|(found, _)| found),
        subject,
        inspection,
        client,
        now,
    }
}

fn candidate(context: &Context, claim: Claim) -> Candidate {
    let stores = &context.stores;
    let targets = stores.targets_naming(&claim.key).into_iter();
    let targets = targets.filter_map(|target| {
        let is_proposed = stores.is_proposed(&target);
        let (key, mut binding) = bind(stores, target)?;
        if is_proposed && binding.is_ok() {
            binding = Err(Problem::new(
                Reason::ClaimWithPullRequest,
                WITH_PULL_REQUEST,
            ));
        }
        Some((key, binding))
    });
    let mut targets: Vec<_> = targets.collect();
    for (key, binding) in &mut targets {
        let findings = context.observers.of_claimed(key, &claim.applier());
        let findings = findings.filter(|it| !it.appliers.is_empty() || it.failure.is_some());
        if let Ok(binding) = binding {
            binding.is_applied = findings.map(|it| !it.is_elsewhere());
        }
    }
    targets.sort_by(|one, other| one.0.cmp(&other.0));
    Candidate {
        is_reconciled: unreadable::claim(stores, &claim.key).is_ok(),
        denial: admit(stores, &claim).err(),
        dispatcher: context.dispatchers.state(&claim),
        targets,
        claim,
    }
}

/// Checks the claim's KubeProvider and its grants.
pub(crate) fn admit(stores: &Stores, claim: &Claim) -> Result<(), Problem> {
    let missing = |message: String| Problem::new(Reason::KubeProviderNotFound, message);
    let object_key = claim
        .provider()
        .ok_or_else(|| missing("spec.kubeProviderRef is not a valid reference".to_owned()))?;
    let provider = object_key.find(&stores.kube_providers).ok_or_else(|| {
        missing(format!(
            "KubeProvider {object_key} does not exist; create it, and this claim recovers automatically"
        ))
    })?;
    let applier = claim.applier();
    let namespace = Namespace::new(applier.namespace.as_str()).map_err(|_| {
        let message = format!("{applier} is not in a valid namespace; recreate the claim");
        Problem::new(Reason::ApplierNamespaceNotAllowed, message)
    })?;
    let consumer = grants::consumer(
        &claim.object_key(),
        stores.namespace_of(&claim.object_key()).as_deref(),
    );
    let (holder, list) = grants::of_kube_provider_for_claims(&object_key, &provider);
    if let Some(refusal) = admit_applier(&consumer, &namespace, &holder, &list).refusal() {
        let message = format!("{}; {}", refusal.message, refusal.remedy);
        return Err(Problem::new(reason(refusal.code.as_str()), message));
    }
    let providers = stores.kube_providers.state();
    let others = providers.iter().map(AsRef::as_ref);
    let route = route::of(&object_key, &provider).ok();
    match route.and_then(|route| route::held_elsewhere(&object_key, &route, others)) {
        None => Ok(()),
        Some(holder) => Err(Problem::new(
            Reason::AuditRouteConflict,
            format!(
                "the audit route of KubeProvider {object_key} is held by namespace \"{holder}\"; give the provider a route \
                 of its own in spec.attribution.auditRoute"
            ),
        )),
    }
}

fn not_ready(stores: &Stores, object_key: &NamespacedName) -> Problem {
    let provider = object_key.find(&stores.kube_providers);
    let status = provider.as_ref().and_then(|one| one.status.as_ref());
    let published = status.map_or(&[][..], |status| status.conditions.as_slice());
    if conditions::is_ready(published) {
        let message = format!("this process has not reconciled KubeProvider {object_key} yet");
        return Problem::new(Reason::Checking, message);
    }
    let message = format!(
        "KubeProvider {object_key} is not Ready; {}",
        conditions::ready_summary(published)
    );
    Problem::new(Reason::KubeProviderNotReady, message)
}

/// Resolves what a target writes. A target that is being deleted counts for nothing.
fn bind(
    stores: &Stores,
    target: std::sync::Arc<GitTarget>,
) -> Option<(TargetKey, Result<Binding, Problem>)> {
    let object_key =
        NamespacedName::of(target.as_ref()).filter(|_| !is_leaving(target.as_ref()))?;
    let (key, is_suspended) = (
        TargetKey::from(&object_key),
        target.spec.suspend == Some(true),
    );
    let binding = git_target::admitted(stores, &object_key, target)
        .map_err(|problem| Problem::new(reason(problem.reason()), problem.message()))
        .and_then(|(branch_key, provider)| {
            let (repository, branch) = stores.remote_branch(&branch_key).ok_or_else(|| {
                let message = format!("GitBranch {branch_key} has no usable GitProvider");
                Problem::new(Reason::GitProviderNotFound, message)
            })?;
            let target = Target {
                key: key.clone(),
                branch: GitBranchKey::from(&branch_key),
                source: KubeProviderKey::from(&provider),
                is_suspended,
            };
            Ok(Binding {
                target,
                repository,
                branch,
                is_applied: None,
            })
        });
    Some((key, binding))
}

fn reason(word: &str) -> Reason {
    Reason::from_word(word).unwrap_or(Reason::NotBound)
}
