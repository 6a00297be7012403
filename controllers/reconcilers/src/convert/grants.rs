//! The two sides of a grant: its holder's entries, and the object that asks.

use kube::ResourceExt;
use policy::Consumer;
pub(crate) use target_config::grants::{
    consumers, of_git_branch, of_git_provider, of_kube_provider, of_kube_provider_for_claims,
};

use crate::object_key::NamespacedName;

/// Builds the consumer for an object in the control cluster, with the labels of its namespace.
pub(crate) fn consumer(
    object_key: &NamespacedName,
    namespace: Option<&k8s_openapi::api::core::v1::Namespace>,
) -> Consumer {
    Consumer {
        namespace: object_key.namespace.clone(),
        name: object_key.name.clone(),
        namespace_labels: namespace
            .map(|namespace| namespace.labels().clone())
            .unwrap_or_default(),
    }
}

#[cfg(test)]
mod tests {
    use crds::{GitBranch, GitProvider, KubeProvider};
    use policy::grants::{admit_branch, admit_source, admit_writer};
    use serde_json::{Value, json};

    use super::*;

    fn object_key(text: &str) -> NamespacedName {
        let (namespace, name) = text.split_once('/').unwrap();
        NamespacedName::named(namespace, name).unwrap()
    }

    fn kube_provider(allowed: Value) -> KubeProvider {
        let mut spec = json!({"inCluster": {}});
        if !allowed.is_null() {
            spec["allowedGitTargets"] = allowed;
        }
        serde_json::from_value(json!({
            "apiVersion": "configbutler.ai/v1alpha3", "kind": "KubeProvider",
            "metadata": {"name": "local", "namespace": "platform"}, "spec": spec,
        }))
        .unwrap()
    }

    fn admits(provider: &KubeProvider, namespace: &str) -> bool {
        let (holder, grants) = of_kube_provider(&object_key("platform/local"), provider);
        let asks = consumer(&object_key(&format!("{namespace}/apps")), None);
        admit_source(&asks, &holder, &grants).admitted().is_some()
    }

    #[test]
    fn an_absent_grant_list_is_the_default_and_an_empty_one_admits_none() {
        assert!(admits(&kube_provider(Value::Null), "platform"));
        assert!(!admits(&kube_provider(Value::Null), "team-a"));
        assert!(!admits(&kube_provider(json!([])), "platform"));
    }

    #[test]
    fn an_invalid_grant_admits_no_namespace() {
        let broken =
            json!([{"consumerNamespaces": {"from": "Selector"}, "sourceNamespaces": ["*"]}]);
        assert!(!admits(&kube_provider(broken), "platform"));
        let empty = json!([{"consumerNamespaces": {"from": "Selector", "selector": {}}, "sourceNamespaces": ["*"]}]);
        assert!(!admits(&kube_provider(empty), "platform"));
    }

    #[test]
    fn labels_of_the_namespace_decide_a_selector() {
        let provider: GitProvider = serde_json::from_value(json!({
            "apiVersion": "configbutler.ai/v1alpha3", "kind": "GitProvider",
            "metadata": {"name": "shared-repo", "namespace": "platform"},
            "spec": {"url": "https://git.example.com/platform/config.git", "allowedGitBranches": [{
                "consumerNamespaces": {"from": "Selector", "selector": {"matchLabels": {"tenant": "true"}}},
                "branchPatterns": ["teams/{consumer.namespace}/*"]}]},
        }))
        .unwrap();
        let (holder, grants) = of_git_provider(&object_key("platform/shared-repo"), &provider);
        let namespace: k8s_openapi::api::core::v1::Namespace = serde_json::from_value(
            json!({"metadata": {"name": "team-a", "labels": {"tenant": "true"}}}),
        )
        .unwrap();
        let branch = model::BranchName::new("teams/team-a/live").unwrap();
        let labelled = consumer(&object_key("team-a/live"), Some(&namespace));
        assert!(
            admit_branch(&labelled, &branch, &holder, &grants)
                .admitted()
                .is_some()
        );
        let unlabelled = consumer(&object_key("team-a/live"), None);
        assert!(
            admit_branch(&unlabelled, &branch, &holder, &grants)
                .refusal()
                .is_some()
        );
    }

    #[test]
    fn a_branch_without_a_list_lets_its_own_namespace_write() {
        let branch: GitBranch = serde_json::from_value(json!({
            "apiVersion": "configbutler.ai/v1alpha3", "kind": "GitBranch",
            "metadata": {"name": "live", "namespace": "team-a"},
            "spec": {"gitProviderRef": {"name": "p"}, "branch": "main"},
        }))
        .unwrap();
        let (holder, grants) = of_git_branch(&object_key("team-a/live"), &branch);
        assert!(
            admit_writer(&consumer(&object_key("team-a/x"), None), &holder, &grants)
                .admitted()
                .is_some()
        );
        assert!(
            admit_writer(&consumer(&object_key("team-b/x"), None), &holder, &grants)
                .refusal()
                .is_some()
        );
    }
}
