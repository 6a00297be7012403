//! Reads the GitTarget, its references, competing targets, rules and actor views. Its Secrets are read beforehand.

use std::collections::BTreeMap;
use std::sync::Arc;

use applier::observer::{Clients, Findings, Subject};
use crds::{GitBranch, GitTarget, KubeProvider};
use model::{
    BranchName, Collection, FolderPath, GitBranchKey, KubeProviderKey, Millis, RepositoryId,
    Sensitivity, TargetKey,
};
use policy::Consumer;
use status_store::{BranchView, SourceView};
use supervisor::MirrorOrder;

use super::encryption::Prepared;
use super::helm::HelmAccess;
use super::{Memory, admission, applications, sharing};
use crate::applier_claim::{Claim, claim_of};
use crate::context::{Context, Stores, fresh_request, git_branch_of, kube_provider_of};
use crate::convert::grants;
use crate::object_key::NamespacedName;
use crate::watch_rule::Rule;

/// The input of the decide step.
pub(super) struct Observed {
    pub(super) subject: Candidate,
    pub(super) key: TargetKey,
    /// The GitProvider of its GitBranch.
    pub(super) git_provider: Option<Arc<crds::GitProvider>>,
    /// Whether the target's own namespace is being deleted.
    pub(super) namespace_terminating: bool,
    /// Every GitTarget on the same GitBranch, this one included.
    pub(super) siblings: Vec<Candidate>,
    /// Every KubeProvider: any of them may carry the audit route of this target's.
    pub(super) providers: Vec<Arc<KubeProvider>>,
    /// With `spec.appliers`, the folders of other targets.
    pub(super) held: Vec<(FolderPath, String)>,
    /// With `spec.appliers`, the other targets of its KubeProvider.
    pub(super) neighbours: Vec<Arc<GitTarget>>,
    pub(super) rules: Vec<Rule>,
    /// The applier claim that the target names, if it exists and the GitBranch has no pull requests.
    pub(super) claim: Option<Claim>,
    /// The repository and branch that the target writes; `None` unless it is granted.
    pub(super) remote_branch: Option<(RepositoryId, BranchName)>,
    /// The target's observer, if it has one, and what that has found.
    pub(super) lookup: Option<source::ApplierLookup>,
    pub(super) findings: Findings,
    /// Set with `spec.keepLive`, while the target has an observer.
    pub(super) keep_live: Option<super::keep_live::Observed>,
    /// The resolved encryption state.
    pub(super) encryption: Prepared,
    pub(super) helm: HelmAccess,
    /// The types that hold secrets.
    pub(super) sensitivity: Sensitivity,
    /// What the branch writer last published; `None` while none runs.
    pub(super) branch_view: Option<Arc<BranchView>>,
    /// What the source last published; `None` while none runs.
    pub(super) source_view: Option<Arc<SourceView>>,
    /// With `spec.appliers`, the types that its source cluster serves.
    pub(super) types: Option<Arc<source::TypeCatalogView>>,
    /// The deployed types that it does not watch, and whose metadata cannot be watched either.
    pub(super) unreported: std::collections::BTreeSet<model::TypeId>,
    /// Why the target's checkpoints are not being stored.
    pub(super) checkpoint_error: Option<String>,
    pub(super) record_problems: Arc<supervisor::RecordProblems>,
    /// What the supervisor was last asked for.
    pub(super) order: Option<MirrorOrder>,
    pub(super) generation: u64,
    pub(super) resynced: BTreeMap<Collection, Millis>,
    pub(super) request: Option<String>,
    pub(super) now: Millis,
}

/// A GitTarget with what decides whether it is admitted.
#[derive(Clone)]
pub(super) struct Candidate {
    pub(super) object_key: NamespacedName,
    pub(super) object: Arc<GitTarget>,
    pub(super) branch_key: Option<NamespacedName>,
    pub(super) branch: Option<Arc<GitBranch>>,
    pub(super) provider_key: Option<NamespacedName>,
    pub(super) provider: Option<Arc<KubeProvider>>,
    /// The KubeProvider that `spec.appliers` names, if it exists.
    pub(super) hub: Option<Arc<KubeProvider>>,
    pub(super) consumer: Consumer,
}

pub(super) fn observe(
    context: &Context,
    object_key: &NamespacedName,
    object: Arc<GitTarget>,
    encryption: Prepared,
    helm: HelmAccess,
    memory: &Memory,
) -> Observed {
    let stores = &context.stores;
    let handled = object
        .status
        .as_ref()
        .and_then(|status| status.last_handled_reconcile_at.as_deref());
    let request = fresh_request(object.as_ref(), handled);
    let subject = candidate(stores, object_key, object);
    let siblings = subject
        .branch_key
        .iter()
        .flat_map(|branch| stores.targets_on(branch));
    let siblings = siblings.filter_map(|sibling| {
        let object_key = NamespacedName::of(sibling.as_ref())?;
        Some(candidate(stores, &object_key, sibling))
    });
    let directory = context.supervisor.directory().now();
    let branch = subject
        .branch_key
        .as_ref()
        .and_then(|object_key| directory.branches.get(&GitBranchKey::from(object_key)));
    let source = subject.provider_key.as_ref();
    let source =
        source.and_then(|object_key| directory.sources.get(&KubeProviderKey::from(object_key)));
    let mut observed = Observed {
        lookup: None,
        types: None,
        unreported: memory.unwatched.failing(),
        keep_live: None,
        findings: Findings::default(),
        key: TargetKey::from(object_key),
        namespace_terminating: stores
            .namespace_of(object_key)
            .is_some_and(|namespace| crate::object_key::is_leaving(namespace.as_ref())),
        siblings: siblings.collect(),
        providers: stores.kube_providers.state(),
        held: applications::held_folders(stores, &subject),
        neighbours: applications::neighbours(stores, &subject),
        rules: stores.rules_of(object_key),
        claim: stores
            .usable_claim(&subject.object)
            .and_then(|key| Claim::find(stores, &key)),
        remote_branch: admission::remote_branch(stores, &subject),
        encryption,
        helm,
        sensitivity: context.settings.sensitivity.clone(),
        branch_view: branch.map(|entry| entry.view.now()),
        source_view: source.map(|entry| entry.view.now()),
        checkpoint_error: memory
            .uid
            .as_ref()
            .and_then(|uid| context.checkpoints.error_of(uid)),
        record_problems: context.supervisor.record_problems().now(),
        order: memory.order.clone(),
        generation: memory.generation,
        resynced: memory.resynced.clone(),
        request,
        git_provider: subject
            .branch
            .as_deref()
            .and_then(|it| crate::context::git_provider_of(it)?.find(&stores.git_providers)),
        subject,
        now: context.wall(),
    };
    match observer_subject(&observed) {
        Some(subject) => {
            let recorded = || sharing::recorded_findings(&observed);
            let (lookup, findings) =
                context
                    .observers
                    .keep(subject, clients(context, &observed), recorded);
            (observed.lookup, observed.findings) = (Some(lookup), findings);
        }
        // The GitProvider may be missing for a moment, while the branch writer and the watches keep running.
        None if observed.remote_branch.is_none() && admission::is_admitted(&observed.subject) => {
            if let Some((lookup, findings)) = context.observers.running(&observed.key) {
                (observed.lookup, observed.findings) = (Some(lookup), findings);
            }
        }
        None => context.observers.stop(&observed.key),
    }
    observed.keep_live = super::keep_live::configure(context, &observed);
    observed
}

/// Only a target that both grants admit has anything read for it.
fn observer_subject(observed: &Observed) -> Option<Subject> {
    let target = &observed.subject;
    admission::is_admitted(target).then_some(())?;
    let ignores_appliers = sharing::is_ignored(&target.object);
    let (repository, branch) = observed.remote_branch.clone()?;
    let spec = &target.branch.as_ref()?.spec;
    let parent = spec.parent_branch.as_deref().unwrap_or("HEAD");
    Some(Subject {
        target: observed.key.clone(),
        git_branch: GitBranchKey::from(target.branch_key.as_ref()?),
        repository,
        branch,
        base: spec.pull_request.as_ref().map(|_| parent.to_owned()),
        folder: FolderPath::new(&target.object.spec.path).ok()?,
        declared: sharing::declared(&target.object)
            .or(claim_of(&target.object).map(|claim| claim.kind)),
        claimed: observed
            .claim
            .as_ref()
            .map(Claim::applier)
            .filter(|_| !ignores_appliers),
        ignores_appliers,
        edits_helm_values: target_config::helm(&target.object).is_some(),
        may_change_other_instances: spec.pull_request.is_some()
            || target_config::kustomize(&target.object).edit_shared_files,
        roots: applications::roots(observed),
    })
}

pub(super) fn clients(context: &Context, observed: &Observed) -> Clients {
    let client = |provider: Option<NamespacedName>| context.kube_clients.get(&provider?);
    let claim = observed.claim.as_ref();
    Clients {
        source: client(observed.subject.provider_key.clone()),
        claimed: client(claim.and_then(Claim::provider)),
        are_remote: claim
            .and_then(Claim::provider)
            .or(applications::hub_of(&observed.subject.object))
            .is_some_and(|provider| Some(provider) != observed.subject.provider_key),
        of_appliers: client(
            applications::hub_of(&observed.subject.object)
                .or(observed.subject.provider_key.clone()),
        ),
        deployments: context.observers.deployments(
            claim
                .and_then(Claim::provider)
                .or(observed.subject.provider_key.clone()),
        ),
        is_claim_denied: claim
            .is_some_and(|claim| crate::applier_claim::admit(&context.stores, claim).is_err()),
    }
}

pub(super) fn candidate(
    stores: &Stores,
    object_key: &NamespacedName,
    object: Arc<GitTarget>,
) -> Candidate {
    let branch_key = git_branch_of(&object);
    let provider_key = kube_provider_of(&object);
    Candidate {
        branch: branch_key
            .as_ref()
            .and_then(|object_key| object_key.find(&stores.git_branches)),
        provider: provider_key
            .as_ref()
            .and_then(|object_key| object_key.find(&stores.kube_providers)),
        hub: applications::hub_of(&object)
            .and_then(|object_key| object_key.find(&stores.kube_providers)),
        consumer: grants::consumer(object_key, stores.namespace_of(object_key).as_deref()),
        object_key: object_key.clone(),
        object,
        branch_key,
        provider_key,
    }
}
