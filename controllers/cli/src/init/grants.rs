//! Finds the grants that a new target lacks, and the commands that add them.

use std::collections::BTreeSet;

use crds::KubeProvider;
use kube::ResourceExt as _;
use model::Namespace;
use policy::Consumer;
use serde_json::{Value, json};
use target_config::grants::{granted_appliers, granted_sources};

use super::configuration::Reference;
use super::script::{Script, quote};

/// A list of grants in a KubeProvider's spec.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum List {
    /// `allowedGitTargets`, which a GitBranch has too.
    Targets,
    /// `allowedApplierClaims`. Without its grant, the target still commits.
    Appliers,
}

impl List {
    fn field(self) -> &'static str {
        match self {
            Self::Targets => "allowedGitTargets",
            Self::Appliers => "allowedApplierClaims",
        }
    }

    /// The chart sets this annotation if it renders the list. An upgrade would undo a patch of it, or conflict with it.
    fn chart_annotation(self) -> &'static str {
        match self {
            Self::Targets => "configbutler.ai/grants-from-values",
            Self::Appliers => "configbutler.ai/applier-grants-from-values",
        }
    }

    pub(super) fn entry(self, consumer: &Consumer, namespaces: &BTreeSet<&str>) -> Value {
        match self {
            Self::Targets => {
                json!({"sourceNamespaces": namespaces, "consumerNamespaces": only(consumer)})
            }
            Self::Appliers => {
                json!({"applierNamespaces": namespaces, "consumerNamespaces": only(consumer)})
            }
        }
    }

    /// Removes the namespaces that a KubeProvider grants.
    pub(super) fn remove_granted(
        self,
        consumer: &Consumer,
        namespaces: &mut BTreeSet<&str>,
        provider: &KubeProvider,
    ) {
        let granted = match self {
            Self::Targets => {
                granted_sources(provider, consumer)
                    .unwrap_or_default()
                    .namespaces
            }
            Self::Appliers => granted_appliers(provider, consumer),
        };
        namespaces.retain(|name| match Namespace::new(*name) {
            Ok(namespace) => !granted.allows(&namespace),
            Err(_) => !granted.allows_every(),
        });
    }

    /// Returns the chart's value with a further grant, if the chart renders the list.
    pub(super) fn chart_value(self, entry: &Value, provider: &KubeProvider) -> Option<String> {
        if !provider.annotations().contains_key(self.chart_annotation()) {
            return None;
        }
        let mut grants = json!(provider.spec)[self.field()].take();
        grants.as_array_mut()?.push(entry.clone());
        Some(format!("kubeProvider.{}={grants}", self.field()))
    }
}

fn only(consumer: &Consumer) -> Value {
    json!({"from": "Names", "names": [consumer.namespace.as_str()]})
}

/// An entry that a list of grants lacks, or may lack.
pub(super) struct Grant {
    pub(super) kind: &'static str,
    pub(super) holder: Reference,
    pub(super) list: List,
    entry: Value,
    pub(super) standing: Standing,
}

/// What is known about the holder of a grant.
pub(super) enum Standing {
    Lacking,
    Unreadable,
    NoHolder,
    /// The chart renders its grants, and needs this value.
    FromChart(String),
}

const KUBE_PROVIDER: &str = "KubeProvider";

impl Grant {
    pub(super) fn of_branch(holder: Reference, consumer: &Consumer) -> Self {
        Self {
            kind: "GitBranch",
            holder,
            list: List::Targets,
            entry: json!({"consumerNamespaces": only(consumer)}),
            standing: Standing::Lacking,
        }
    }

    pub(super) fn of_provider(
        holder: Reference,
        list: List,
        entry: Value,
        standing: Standing,
    ) -> Self {
        Self {
            kind: KUBE_PROVIDER,
            holder,
            list,
            entry,
            standing,
        }
    }

    /// Returns whether somebody else has to act before it can be added.
    pub(super) fn is_blocked(&self) -> bool {
        matches!(self.standing, Standing::FromChart(_) | Standing::NoHolder)
    }

    /// Returns the JSON patch that appends it.
    pub(super) fn patch(&self) -> Value {
        json!([{"op": "add", "path": format!("/spec/{}/-", self.list.field()), "value": self.entry}])
    }

    /// Adds the command that appends it.
    pub(super) fn print(&self, script: &mut Script) {
        let title = format!("{} {}", self.kind, self.holder);
        let purpose = match self.list {
            List::Targets => "this target",
            List::Appliers => "spec.keepLive",
        };
        script.note(&match &self.standing {
            Standing::Lacking if self.kind != KUBE_PROVIDER => format!("The owner of {title} has to allow this target:"),
            Standing::Lacking => format!("{title} lacks a grant for {purpose}. An administrator adds it:"),
            Standing::Unreadable => format!("You may not read {title}. If it lacks a grant for {purpose}, an administrator adds it:"),
            Standing::NoHolder => format!("There is no {title}. Install the operator or create it, or pass --kube-provider or --applier-provider. Then add a grant:"),
            Standing::FromChart(_) => format!("{title} lacks a grant for {purpose}, and takes its grants from the chart's values."),
        });
        if let Standing::FromChart(value) = &self.standing {
            script.comment(
                "An administrator adds it there, for example with these flags of `helm upgrade`:",
            );
            return script.comment(&format!("  --reuse-values --set-json {}", quote(value)));
        }

        let object = format!(
            "{}.{}/{}",
            self.kind.to_lowercase(),
            crds::GROUP,
            self.holder.name
        );
        script.command(script.kubectl(
            &self.holder.namespace,
            &[
                "patch",
                &object,
                "--type=json",
                "-p",
                &self.patch().to_string(),
            ],
        ));
        if self.kind == KUBE_PROVIDER {
            script.comment(&format!("Upgrades keep it, unless you set the chart's value kubeProvider.{}. Then add it only there.", self.list.field()));
        }
    }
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
                "metadata": {"name": "local", "namespace": "operator", "annotations": {List::Targets.chart_annotation(): "true"}},
                "spec": {"inCluster": {}, "allowedGitTargets": [grant]},
            });
            let provider = serde_json::from_value(provider).unwrap();
            List::Targets.remove_granted(&consumer, &mut sources, &provider);
            let value =
                List::Targets.chart_value(&List::Targets.entry(&consumer, &sources), &provider);
            let grants = value.map(|it| it.matches("consumerNamespaces").count());
            assert_eq!(grants, Some(2));
            assert_eq!(Vec::from_iter(sources).join(" "), missing, "{consumers}");
        }
    }
}
