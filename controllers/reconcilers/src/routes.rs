//! Maps changes to the objects that they wake, by combining the `watches` modules of all kinds.

use std::time::Duration;

use crds::{ClusterWatchRule, GitBranch, GitProvider, GitTarget, KubeProvider, WatchRule};
use k8s_openapi::api::core::v1::Namespace;
use kube::ResourceExt;
use model::{ClaimKey, ObjectName, RuleKey};
use tokio::sync::mpsc;

use crate::context::Stores;
use crate::follow::Change;
use crate::kind::{self, WakeUp};
use crate::object_key::NamespacedName;
use crate::{applier_claim, git_branch, git_provider, git_target, kube_provider, watch_rule};

/// An object to reconcile.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Wake {
    GitProvider(NamespacedName),
    GitReceiver(NamespacedName),
    GitBranch(NamespacedName),
    KubeProvider(NamespacedName),
    GitTarget(NamespacedName),
    WatchRule(NamespacedName),
    ClusterWatchRule(ObjectName),
    ApplierClaim(ClaimKey),
}

impl Wake {
    /// Wakes a rule of either kind.
    pub(crate) fn rule(key: &RuleKey) -> Self {
        let name = key.name.clone();
        match key.namespace.clone() {
            Some(namespace) => Self::WatchRule(NamespacedName { namespace, name }),
            None => Self::ClusterWatchRule(name),
        }
    }
}

/// The senders for the inboxes of all kinds. Cheap to clone.
#[derive(Debug, Clone)]
pub(crate) struct Wakes {
    git_provider: mpsc::Sender<WakeUp>,
    git_receiver: mpsc::Sender<WakeUp>,
    git_branch: mpsc::Sender<WakeUp>,
    kube_provider: mpsc::Sender<WakeUp>,
    cluster_watch_rule: mpsc::Sender<WakeUp<ObjectName>>,
    git_target: mpsc::Sender<WakeUp>,
    watch_rule: mpsc::Sender<WakeUp>,
    applier_claim: mpsc::Sender<WakeUp<ClaimKey>>,
}

/// The receivers for the inboxes of all kinds.
#[derive(Debug)]
pub(crate) struct Inboxes {
    pub(crate) git_provider: mpsc::Receiver<WakeUp>,
    pub(crate) git_receiver: mpsc::Receiver<WakeUp>,
    pub(crate) git_branch: mpsc::Receiver<WakeUp>,
    pub(crate) kube_provider: mpsc::Receiver<WakeUp>,
    pub(crate) cluster_watch_rule: mpsc::Receiver<WakeUp<ObjectName>>,
    pub(crate) git_target: mpsc::Receiver<WakeUp>,
    pub(crate) watch_rule: mpsc::Receiver<WakeUp>,
    pub(crate) applier_claim: mpsc::Receiver<WakeUp<ClaimKey>>,
}

impl Wakes {
    /// Creates the two ends of every inbox.
    pub(crate) fn channels() -> (Self, Inboxes) {
        let (git_provider, git_provider_inbox) = kind::inbox();
        let (git_receiver, git_receiver_inbox) = kind::inbox();
        let (git_branch, git_branch_inbox) = kind::inbox();
        let (kube_provider, kube_provider_inbox) = kind::inbox();
        let (cluster_watch_rule, cluster_watch_rule_inbox) = kind::inbox();
        let (git_target, git_target_inbox) = kind::inbox();
        let (watch_rule, watch_rule_inbox) = kind::inbox();
        let (applier_claim, applier_claim_inbox) = kind::inbox();
        let wakes = Self {
            git_provider,
            git_receiver,
            git_branch,
            kube_provider,
            cluster_watch_rule,
            git_target,
            watch_rule,
            applier_claim,
        };
        let inboxes = Inboxes {
            git_provider: git_provider_inbox,
            git_receiver: git_receiver_inbox,
            git_branch: git_branch_inbox,
            kube_provider: kube_provider_inbox,
            cluster_watch_rule: cluster_watch_rule_inbox,
            git_target: git_target_inbox,
            watch_rule: watch_rule_inbox,
            applier_claim: applier_claim_inbox,
        };
        (wakes, inboxes)
    }

    /// Queues a reconcile, debounced for at most the given time.
    pub(crate) async fn send(&self, wake: Wake, within: Duration) {
        let (inbox, object_key) = match wake {
            Wake::GitProvider(object_key) => (&self.git_provider, object_key),
            Wake::GitReceiver(object_key) => (&self.git_receiver, object_key),
            Wake::GitBranch(object_key) => (&self.git_branch, object_key),
            Wake::KubeProvider(object_key) => (&self.kube_provider, object_key),
            Wake::ClusterWatchRule(object_key) => {
                let _ended = self
                    .cluster_watch_rule
                    .send(WakeUp { object_key, within })
                    .await;
                return;
            }
            Wake::ApplierClaim(object_key) => {
                let _ended = self.applier_claim.send(WakeUp { object_key, within }).await;
                return;
            }
            Wake::GitTarget(object_key) => (&self.git_target, object_key),
            Wake::WatchRule(object_key) => (&self.watch_rule, object_key),
        };
        // Sending fails only if the loop has stopped.
        let _ended = inbox.send(WakeUp { object_key, within }).await;
    }
}

/// Returns whether the spec, the reconcile request annotation or the deletion state changed. The operator's own status
/// updates do not count.
pub(crate) fn owner_changed<K: ResourceExt>(change: &Change<K>) -> bool {
    change.differs(|object| {
        (
            object.uid(),
            object.meta().generation,
            object.annotations().get(crds::REQUESTED_AT).cloned(),
            object.meta().deletion_timestamp.is_some(),
            crds::decode::is_readable(object),
        )
    })
}

/// Returns the objects that a change of a GitProvider wakes.
pub(crate) fn git_provider(change: &Change<GitProvider>, stores: &Stores) -> Vec<Wake> {
    let own = git_provider::watches::on_self(change)
        .into_iter()
        .map(Wake::GitProvider);
    let branches = git_branch::watches::on_git_provider(change, stores).into_iter();
    let targets = git_target::watches::on_git_provider(change, stores).into_iter();
    own.chain(branches.map(Wake::GitBranch))
        .chain(targets.map(Wake::GitTarget))
        .chain(applier_claim::watches::on_git_provider(change, stores))
        .collect()
}

/// Returns the objects that a change of a GitBranch wakes.
pub(crate) fn git_branch(change: &Change<GitBranch>, stores: &Stores) -> Vec<Wake> {
    let own = git_branch::watches::on_self(change)
        .into_iter()
        .map(Wake::GitBranch);
    let targets = git_target::watches::on_git_branch(change, stores).into_iter();
    own.chain(targets.map(Wake::GitTarget))
        .chain(applier_claim::watches::on_git_branch(change, stores))
        .collect()
}

/// Returns the objects that a change of a KubeProvider wakes.
pub(crate) fn kube_provider(change: &Change<KubeProvider>, stores: &Stores) -> Vec<Wake> {
    let own = kube_provider::watches::on_kube_provider(change, stores).into_iter();
    let targets = git_target::watches::on_kube_provider(change, stores).into_iter();
    let rules = watch_rule::watches::on_kube_provider(change, stores).into_iter();
    own.map(Wake::KubeProvider)
        .chain(targets.map(Wake::GitTarget))
        .chain(rules)
        .chain(applier_claim::watches::on_kube_provider(change, stores))
        .collect()
}

/// Returns the objects that a change of a GitTarget wakes.
pub(crate) fn git_target(change: &Change<GitTarget>, stores: &Stores) -> Vec<Wake> {
    let targets = git_target::watches::on_git_target(change, stores).into_iter();
    let branches = git_branch::watches::on_git_target(change).into_iter();
    let rules = watch_rule::watches::on_git_target(change, stores).into_iter();
    targets
        .map(Wake::GitTarget)
        .chain(branches.map(Wake::GitBranch))
        .chain(kube_provider::commit_requests::on_git_target(
            change, stores,
        ))
        .chain(rules)
        .chain(applier_claim::watches::on_git_target(change, stores))
        .collect()
}

/// Returns the objects that a change of a WatchRule wakes.
pub(crate) fn watch_rule(change: &Change<WatchRule>) -> Vec<Wake> {
    watch_rule::watches::on_self(change)
}

/// Returns the objects that a change of a ClusterWatchRule wakes.
pub(crate) fn cluster_watch_rule(change: &Change<ClusterWatchRule>, _: &Stores) -> Vec<Wake> {
    watch_rule::watches::on_self(change)
}

/// Returns the objects that a change of a Namespace wakes: only its labels and its deletion count.
pub(crate) fn namespace(change: &Change<Namespace>, stores: &Stores) -> Vec<Wake> {
    if !change.differs(|namespace| {
        (
            namespace.labels().clone(),
            crate::object_key::is_leaving(namespace),
        )
    }) {
        return Vec::new();
    }
    let Some(name) = change.object().map(|namespace| namespace.name_any()) else {
        return Vec::new();
    };
    let branches = git_branch::watches::on_namespace(&name, stores).into_iter();
    let targets = git_target::watches::on_namespace(&name, stores).into_iter();
    let rules = watch_rule::watches::on_namespace(&name, stores).into_iter();
    branches
        .map(Wake::GitBranch)
        .chain(kube_provider::commit_requests::on_namespace(&name, stores))
        .chain(targets.map(Wake::GitTarget))
        .chain(rules)
        .chain(applier_claim::watches::on_namespace(&name, stores))
        .collect()
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use kube::runtime::reflector;
    use kube::runtime::watcher::Event;
    use serde_json::{Value, json};

    use super::*;
    use crate::fixtures::{object, object_key, ready};

    fn git_branch_live(more: Value) -> GitBranch {
        let spec =
            json!({"gitProviderRef": {"name": "repo", "namespace": "platform"}, "branch": "main"});
        object("GitBranch", "team-a/live", spec, more)
    }

    fn apps(more: Value) -> GitTarget {
        let spec = json!({
            "gitBranchRef": {"name": "live"}, "path": "apps",
            "kubeProviderRef": {"name": "local", "namespace": "platform"},
        });
        object("GitTarget", "team-a/apps", spec, more)
    }

    fn local(route: &str, at: &str) -> KubeProvider {
        object(
            "KubeProvider",
            at,
            json!({"inCluster": {}, "attribution": {"auditRoute": route}}),
            json!({}),
        )
    }

    /// One GitBranch, one GitTarget on it and one WatchRule for that, all in `team-a`.
    fn stores() -> Stores {
        let (git_providers, _) = reflector::store();
        let (git_branches, mut branches) = reflector::store();
        let (kube_providers, mut providers) = reflector::store();
        let (git_targets, mut targets) = reflector::store();
        let (watch_rules, mut rules) = reflector::store();
        let (namespaces, _) = reflector::store();
        let rule =
            json!({"gitTargetRef": {"name": "apps"}, "rules": [{"resources": ["configmaps"]}]});
        branches.apply_watcher_event(&Event::Apply(git_branch_live(json!({}))));
        targets.apply_watcher_event(&Event::Apply(apps(json!({}))));
        providers.apply_watcher_event(&Event::Apply(local("shared", "platform/local")));
        rules.apply_watcher_event(&Event::Apply(object(
            "WatchRule",
            "team-a/all",
            rule,
            json!({}),
        )));
        Stores {
            git_providers,
            git_receivers: kube::runtime::reflector::store().0,
            git_branches,
            kube_providers,
            cluster_watch_rules: reflector::store().0,
            git_targets,
            watch_rules,
            flux_claims: reflector::store().0,
            argocd_claims: reflector::store().0,
            namespaces,
        }
    }

    fn change<K>(before: K, after: K) -> Change<K> {
        Change {
            before: Some(Arc::new(before)),
            after: Some(Arc::new(after)),
        }
    }

    fn labelled(value: &str) -> Namespace {
        serde_json::from_value(json!({"metadata": {"name": "team-a", "labels": {"tenant": value}}}))
            .unwrap()
    }

    #[test]
    fn only_label_changes_of_a_namespace_trigger_reconciles() {
        let stores = stores();
        assert!(namespace(&change(labelled("true"), labelled("true")), &stores).is_empty());
        let expected = [
            Wake::GitBranch(object_key("team-a/live")),
            Wake::GitTarget(object_key("team-a/apps")),
            Wake::WatchRule(object_key("team-a/all")),
        ];
        assert_eq!(
            namespace(&change(labelled("true"), labelled("false")), &stores),
            expected
        );
    }

    #[test]
    fn a_status_change_wakes_dependants_only_when_ready_changes() {
        let stores = stores();
        let branch = |status: &str, reason: &str| git_branch_live(ready(status, reason));
        let moved = change(branch("False", "Progressing"), branch("True", "Succeeded"));
        assert_eq!(
            git_branch(&moved, &stores),
            [Wake::GitTarget(object_key("team-a/apps"))]
        );
        let heartbeat = change(branch("True", "Succeeded"), branch("True", "Succeeded"));
        assert!(git_branch(&heartbeat, &stores).is_empty());
        let target = change(
            apps(ready("False", "Progressing")),
            apps(ready("True", "Succeeded")),
        );
        assert_eq!(
            git_target(&target, &stores),
            [Wake::WatchRule(object_key("team-a/all"))]
        );
    }

    #[test]
    fn creating_or_deleting_a_target_wakes_its_branch_and_its_siblings() {
        let stores = stores();
        let gone = Change {
            before: Some(Arc::new(apps(json!({})))),
            after: None,
        };
        let expected = [
            Wake::GitTarget(object_key("team-a/apps")),
            Wake::GitBranch(object_key("team-a/live")),
            Wake::WatchRule(object_key("team-a/all")),
        ];
        assert_eq!(git_target(&gone, &stores), expected);
    }

    #[test]
    fn a_provider_that_leaves_a_route_wakes_the_other_providers_on_it() {
        let stores = stores();
        let mut elsewhere = local("own", "other/p");
        elsewhere.metadata.generation = Some(2);
        let moved = change(local("shared", "other/p"), elsewhere);
        let woken = kube_provider(&moved, &stores);
        assert!(
            woken.contains(&Wake::KubeProvider(object_key("platform/local"))),
            "{woken:?}"
        );
        assert!(
            woken.contains(&Wake::KubeProvider(object_key("other/p"))),
            "{woken:?}"
        );
    }

    #[test]
    fn a_new_reconcile_request_counts_as_a_change_by_the_owner() {
        let asked = json!({"metadata": {"annotations": {crds::REQUESTED_AT: "now"}}});
        assert!(owner_changed(&change(apps(json!({})), apps(asked.clone()))));
        assert!(!owner_changed(&change(apps(asked.clone()), apps(asked))));
    }
}
