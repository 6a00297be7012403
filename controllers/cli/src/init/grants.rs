//! Finds the grants that a new target lacks, and the commands that add them.

use std::collections::{BTreeMap, BTreeSet};

use crds::grants::{ConsumerNamespaces, NamespacesFrom, SourceGrant};
use kube::core::{Selector, SelectorExt as _};
use serde_json::{Value, json};

use super::mirror::Reference;
use super::script::Script;

/// The namespace of the new target.
pub(super) struct Consumer<'a> {
    pub(super) namespace: &'a str,
    pub(super) labels: BTreeMap<String, String>,
}

impl Consumer<'_> {
    /// `owner` is the namespace of the object with the grant.
    pub(super) fn is_among(&self, consumers: &ConsumerNamespaces, owner: &str) -> bool {
        match consumers.from {
            NamespacesFrom::All => true,
            NamespacesFrom::Same => self.namespace == owner,
            NamespacesFrom::Names => consumers
                .names
                .iter()
                .flatten()
                .any(|it| it == self.namespace),
            NamespacesFrom::Selector => {
                let selector = consumers
                    .selector
                    .clone()
                    .and_then(|it| Selector::try_from(it).ok());
                selector.is_some_and(|it| it.matches(&self.labels))
            }
        }
    }

    /// Removes the source namespaces that a KubeProvider grants.
    pub(super) fn remove_granted(
        &self,
        sources: &mut BTreeSet<&str>,
        grants: &[SourceGrant],
        owner: &str,
    ) {
        let matching = grants
            .iter()
            .filter(|it| self.is_among(&it.consumer_namespaces, owner));
        for granted in matching.flat_map(|it| it.source_namespaces.iter().flatten()) {
            let granted = granted.replace("{consumer.namespace}", self.namespace);
            sources.retain(|source| granted != "*" && granted != *source);
        }
    }

    /// Adds the command that appends `grant`, for this consumer, to an object's `allowedGitTargets`.
    pub(super) fn add_grant(
        &self,
        resource: &str,
        holder: &Reference,
        mut grant: Value,
        script: &mut Script,
    ) {
        grant["consumerNamespaces"] = json!({"from": "Names", "names": [self.namespace]});
        let patch =
            json!([{"op": "add", "path": "/spec/allowedGitTargets/-", "value": grant}]).to_string();
        let object = format!("{resource}.{}/{}", crds::GROUP, holder.name);
        script.command(script.kubectl(
            &holder.namespace,
            &["patch", &object, "--type=json", "-p", &patch],
        ));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_namespaces_that_no_grant_covers_are_missing() {
        let consumer = Consumer {
            namespace: "shop",
            labels: [("team".to_owned(), "a".to_owned())].into(),
        };
        let labelled =
            |team: &str| json!({"from": "Selector", "selector": {"matchLabels": {"team": team}}});
        for (consumers, source, missing) in [
            (json!({"from": "Same"}), "*", "shop web"),
            (json!({"from": "All"}), "{consumer.namespace}", "web"),
            (json!({"from": "Names", "names": ["shop"]}), "web", "shop"),
            (labelled("a"), "*", ""),
            (labelled("b"), "*", "shop web"),
        ] {
            let grant = json!({"consumerNamespaces": consumers, "sourceNamespaces": [source]});
            let mut sources = BTreeSet::from(["shop", "web"]);
            consumer.remove_granted(
                &mut sources,
                &[serde_json::from_value(grant).unwrap()],
                "operator",
            );
            assert_eq!(Vec::from_iter(sources).join(" "), missing, "{consumers}");
        }
    }
}
