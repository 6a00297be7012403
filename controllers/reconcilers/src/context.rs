//! Shared state of the reconcilers: stores, handles and settings.

use std::sync::Arc;

use crds::{
    ArgoCDClaim, ClusterWatchRule, FluxClaim, GitBranch, GitProvider, GitReceiver, GitTarget,
    KubeProvider, WatchRule,
};
use k8s_openapi::api::core::v1::{ConfigMap, Namespace, Secret};
use kube::runtime::reflector::Store;
use kube::{Api, Client, Resource, ResourceExt};
use model::{BranchName, ClaimKey, Millis, RepositoryId, RepositoryUrl};
use policy::Consumer;
use policy::grants::admit_branch;
use supervisor::SupervisorHandle;
use writer::HostLimiter;

use crate::applier_claim::claim_of;
use crate::applier_claim::dispatchers::Dispatchers;
use crate::claims::ClaimRegistry;
use crate::convert::grants;
use crate::events::EventRecorder;
use crate::failure::Failure;
use crate::fingerprint_key::FingerprintKeys;
use crate::git_branch::hosts::Hosts;
use crate::git_branch::push_notice::PushNotices;
use crate::git_receiver::{Rejections, WebhookPaths};
use crate::kube_provider::KubeClients;
use crate::object_key::NamespacedName;
use crate::routes::Wakes;
use crate::settings::Settings;
use crate::watch_rule::Rule;

/// The dependencies of every reconciler.
pub(crate) struct Context {
    pub(crate) client: Client,
    pub(crate) stores: Stores,
    /// Cancelled once every store has its first complete list.
    pub(crate) stores_ready: tokio_util::sync::CancellationToken,
    pub(crate) supervisor: SupervisorHandle,
    pub(crate) checkpoints: crate::checkpoints::CheckpointStatus,
    pub(crate) registry: ClaimRegistry,
    pub(crate) event_recorder: EventRecorder,
    pub(crate) wakes: Wakes,
    pub(crate) webhook_paths: WebhookPaths,
    pub(crate) rejections: Rejections,
    pub(crate) push_notices: PushNotices,
    pub(crate) hosts: Hosts,
    pub(crate) request_sources: crate::commit_request::SourceClusters,
    pub(crate) kube_clients: KubeClients,
    pub(crate) dispatchers: Dispatchers,
    pub(crate) observers: crate::git_target::observers::Observers,
    pub(crate) keep_live: applier::keep_live::KeepLive,
    pub(crate) settings: Settings,
    pub(crate) fingerprint_key: FingerprintKeys,
    pub(crate) clock: Arc<dyn writer::Clock>,
    /// Limits concurrent checks per Git host.
    pub(crate) asking: HostLimiter,
}

/// Every configuration object and every Namespace of the control cluster, as last seen.
#[derive(Clone)]
pub(crate) struct Stores {
    pub(crate) git_providers: Store<GitProvider>,
    pub(crate) git_receivers: Store<GitReceiver>,
    pub(crate) git_branches: Store<GitBranch>,
    pub(crate) kube_providers: Store<KubeProvider>,
    pub(crate) git_targets: Store<GitTarget>,
    pub(crate) watch_rules: Store<WatchRule>,
    pub(crate) cluster_watch_rules: Store<ClusterWatchRule>,
    pub(crate) flux_claims: Store<FluxClaim>,
    pub(crate) argocd_claims: Store<ArgoCDClaim>,
    pub(crate) namespaces: Store<Namespace>,
}

impl Context {
    /// Returns the wall-clock time, for messages and for comparing with API server timestamps.
    pub(crate) fn wall(&self) -> Millis {
        self.clock.now().wall
    }

    /// Returns the API of a kind in one namespace.
    pub(crate) fn api<K>(&self, object_key: &NamespacedName) -> Api<K>
    where
        K: Resource<DynamicType = (), Scope = k8s_openapi::NamespaceResourceScope>,
    {
        Api::namespaced(self.client.clone(), object_key.namespace.as_str())
    }

    /// Reads a Secret. Secrets are not watched, so their values are never cached.
    pub(crate) async fn secret(
        &self,
        object_key: &NamespacedName,
    ) -> Result<Option<Secret>, Failure> {
        let api: Api<Secret> = self.api(object_key);
        api.get_opt(object_key.name.as_str())
            .await
            .map_err(Failure::api("a request for a Secret"))
    }

    pub(crate) async fn config_map(
        &self,
        object_key: &NamespacedName,
    ) -> Result<Option<ConfigMap>, Failure> {
        let api: Api<ConfigMap> = self.api(object_key);
        api.get_opt(object_key.name.as_str())
            .await
            .map_err(Failure::api("a request for a ConfigMap"))
    }
}

impl Stores {
    /// Returns the Namespace of an object.
    pub(crate) fn namespace_of(&self, object_key: &NamespacedName) -> Option<Arc<Namespace>> {
        self.namespaces
            .get(&kube::runtime::reflector::ObjectRef::new(
                object_key.namespace.as_str(),
            ))
    }

    /// Returns the GitBranches that go through a GitProvider.
    pub(crate) fn branches_through(&self, provider: &NamespacedName) -> Vec<NamespacedName> {
        let through = |branch: &GitBranch| git_provider_of(branch).as_ref() == Some(provider);
        object_keys(self.git_branches.state_filter(through))
    }

    /// Returns the GitTargets that write a GitBranch.
    pub(crate) fn targets_on(&self, branch: &NamespacedName) -> Vec<Arc<GitTarget>> {
        // This runs after every push, so most targets are ruled out without building their reference.
        self.git_targets.state_filter(|target| {
            target.spec.git_branch_ref.name == branch.name.as_str()
                && git_branch_of(target).as_ref() == Some(branch)
        })
    }

    /// Returns the GitTargets that mirror through a KubeProvider.
    pub(crate) fn targets_through(&self, provider: &NamespacedName) -> Vec<Arc<GitTarget>> {
        self.git_targets
            .state_filter(|target| kube_provider_of(target).as_ref() == Some(provider))
    }

    /// Returns the GitTargets that name an applier claim.
    pub(crate) fn targets_naming(&self, claim: &ClaimKey) -> Vec<Arc<GitTarget>> {
        self.git_targets
            .state_filter(|target| claim_of(target).as_ref() == Some(claim))
    }

    /// Returns whether the GitBranch of a target has `spec.pullRequest`.
    pub(crate) fn is_proposed(&self, target: &GitTarget) -> bool {
        let branch = git_branch_of(target).and_then(|branch| branch.find(&self.git_branches));
        branch.is_some_and(|branch| branch.spec.pull_request.is_some())
    }

    /// Returns the applier claim that a target names, unless pull requests rule it out.
    pub(crate) fn usable_claim(&self, target: &GitTarget) -> Option<ClaimKey> {
        claim_of(target).filter(|_| !self.is_proposed(target))
    }

    /// Returns the repository and the branch that a GitBranch writes; `None` unless its GitProvider grants them.
    pub(crate) fn remote_branch(
        &self,
        object_key: &NamespacedName,
    ) -> Option<(RepositoryId, BranchName)> {
        let branch = object_key.find(&self.git_branches)?;
        let provider_key = git_provider_of(&branch)?;
        let provider = provider_key.find(&self.git_providers)?;
        let consumer = grants::consumer(object_key, self.namespace_of(object_key).as_deref());
        granted_branch(&consumer, &branch, &provider_key, &provider)
    }

    /// Returns the WatchRules and ClusterWatchRules that feed a GitTarget, in a stable order.
    pub(crate) fn rules_of(&self, target: &NamespacedName) -> Vec<Rule> {
        self.rules_matching(|rule| {
            rule.target_ref() == (target.namespace.as_str(), target.name.as_str())
        })
    }

    /// Returns the rules of both kinds whose GitTarget reference matches, in a stable order.
    pub(crate) fn rules_where(&self, matches: impl Fn(&NamespacedName) -> bool) -> Vec<Rule> {
        self.rules_matching(|rule| rule.target().is_some_and(|target| matches(&target)))
    }

    fn rules_matching(&self, matches: impl Fn(&Rule) -> bool) -> Vec<Rule> {
        let namespaced = self.watch_rules.state().into_iter().map(Rule::from);
        let cluster = self.cluster_watch_rules.state().into_iter().map(Rule::from);
        let mut rules: Vec<Rule> = namespaced.chain(cluster).filter(matches).collect();
        rules.sort_by_cached_key(Rule::key);
        rules
    }
}

/// Returns the repository and the branch of a GitBranch, if the GitProvider grants them. Without a grant, the URL is
/// another tenant's and must appear in no status.
pub(crate) fn granted_branch(
    consumer: &Consumer,
    branch: &GitBranch,
    provider_key: &NamespacedName,
    provider: &GitProvider,
) -> Option<(RepositoryId, BranchName)> {
    let name = BranchName::new(branch.spec.branch.as_str()).ok()?;
    let (holder, list) = grants::of_git_provider(provider_key, provider);
    admit_branch(consumer, &name, &holder, &list).admitted()?;
    Some((RepositoryUrl::new(&provider.spec.url).ok()?.id(), name))
}

/// Returns the namespaced names of the objects.
pub(crate) fn object_keys<K: ResourceExt>(objects: Vec<Arc<K>>) -> Vec<NamespacedName> {
    objects
        .iter()
        .filter_map(|object| NamespacedName::of(object.as_ref()))
        .collect()
}

/// Returns the GitProvider that a GitBranch names.
pub(crate) fn git_provider_of(branch: &GitBranch) -> Option<NamespacedName> {
    let own = branch.namespace()?;
    let reference = &branch.spec.git_provider_ref;
    NamespacedName::named(reference.namespace_or(&own), &reference.name)
}

/// Returns the GitBranch that a GitTarget names.
pub(crate) fn git_branch_of(target: &GitTarget) -> Option<NamespacedName> {
    let own = target.namespace()?;
    let reference = &target.spec.git_branch_ref;
    NamespacedName::named(reference.namespace_or(&own), &reference.name)
}

/// Returns the KubeProvider that a GitTarget names.
pub(crate) fn kube_provider_of(target: &GitTarget) -> Option<NamespacedName> {
    let own = target.namespace()?;
    let reference = &target.spec.kube_provider_ref;
    NamespacedName::named(reference.namespace_or(&own), &reference.name)
}

/// Returns the value of the reconcile request annotation, if it has not been handled yet.
pub(crate) fn fresh_request(object: &impl ResourceExt, handled: Option<&str>) -> Option<String> {
    let requested = object.annotations().get(crds::REQUESTED_AT)?;
    (handled != Some(requested.as_str())).then(|| requested.clone())
}
