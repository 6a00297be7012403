//! Finds the grants that a new target lacks, and the commands that add them.

use std::collections::BTreeSet;

use crds::KubeProvider;
use kube::ResourceExt as _;
use model::Namespace;
use policy::Consumer;
use serde_json::{Value, json};

use super::mirror::Reference;
use super::script::Script;

/// The chart sets this annotation if it renders the grants. An upgrade would undo a patch of them, or conflict with it.
const FROM_VALUES: &str = "configbutler.ai/grants-from-values";

/// Removes the source namespaces that a KubeProvider grants.
pub(super) fn remove_granted(
    consumer: &Consumer,
    sources: &mut BTreeSet<&str>,
    provider: &KubeProvider,
) {
    let granted = target_config::grants::granted_sources(provider, consumer)
        .unwrap_or_default()
        .namespaces;
    sources.retain(|source| match Namespace::new(*source) {
        Ok(namespace) => !granted.allows(&namespace),
        Err(_) => !granted.allows_every(),
    });
}

/// Returns the chart's value with a grant for `sources`, if one is needed and the chart renders the grants.
pub(super) fn chart_value(
    consumer: &Consumer,
    sources: &BTreeSet<&str>,
    provider: &KubeProvider,
) -> Option<String> {
    if sources.is_empty() || !provider.annotations().contains_key(FROM_VALUES) {
        return None;
    }
    let mut grants = json!(provider.spec.allowed_git_targets);
    grants
        .as_array_mut()?
        .push(json!({"consumerNamespaces": only(consumer), "sourceNamespaces": sources}));
    Some(format!("kubeProvider.allowedGitTargets={grants}"))
}

fn only(consumer: &Consumer) -> Value {
    json!({"from": "Names", "names": [consumer.namespace.as_str()]})
}

/// Adds the command that appends `grant`, for this consumer, to an object's `allowedGitTargets`.
pub(super) fn add_grant(
    consumer: &Consumer,
    resource: &str,
    holder: &Reference,
    mut grant: Value,
    script: &mut Script,
) {
    grant["consumerNamespaces"] = only(consumer);
    let patch =
        json!([{"op": "add", "path": "/spec/allowedGitTargets/-", "value": grant}]).to_string();
    let object = format!("{resource}.{}/{}", crds::GROUP, holder.name);
    script.command(script.kubectl(
        &holder.namespace,
        &["patch", &object, "--type=json", "-p", &patch],
    ));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_namespaces_that_no_grant_covers_are_missing() {
        let consumer = Consumer {
            namespace: Namespace::new("shop").unwrap(),
            name: model::ObjectName::new("shop").unwrap(),
            namespace_labels: [("team".to_owned(), "a".to_owned())].into(),
        };
        let labelled =
            |team: &str| json!({"from": "Selector", "selector": {"matchLabels": {"team": team}}});
        for (consumers, source, missing) in [
            (json!({"from": "Same"}), "*", "shop web"),
            (json!({"from": "All"}), "{consumer.namespace}", "web"),
            (json!({"from": "Names", "names": ["shop"]}), "web", "shop"),
            (json!({"from": "Selector", "selector": {}}), "*", "shop web"),
            (labelled("a"), "*", ""),
            (labelled("b"), "*", "shop web"),
        ] {
            let grant = json!({"consumerNamespaces": consumers, "sourceNamespaces": [source]});
            let mut sources = BTreeSet::from(["shop", "web"]);
            let provider = json!({
                "apiVersion": "configbutler.ai/v1alpha3", "kind": "KubeProvider",
                "metadata": {"name": "local", "namespace": "operator", "annotations": {FROM_VALUES: "true"}},
                "spec": {"inCluster": {}, "allowedGitTargets": [grant]},
            });
            let provider = serde_json::from_value(provider).unwrap();
            remove_granted(&consumer, &mut sources, &provider);
            let value = chart_value(&consumer, &sources, &provider);
            let grants = value.map(|it| it.matches("consumerNamespaces").count());
            assert_eq!(grants, (!missing.is_empty()).then_some(2));
            assert_eq!(Vec::from_iter(sources).join(" "), missing, "{consumers}");
        }
    }
}
