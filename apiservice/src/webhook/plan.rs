//! The entries of the webhook configuration for what is watched. Pure.
//!
//! No entry names an API version or has a `namespaceSelector`: either can fail a write despite `Ignore`. None of this
//! file filters by user, because a controller's attempt is what contradicts a person's rejected one.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

use attribution::admission::{Rule, UNCOVERED_NAMESPACES, Watched};
use k8s_openapi::api::admissionregistration::v1::{
    MatchCondition, RuleWithOperations, ServiceReference, ValidatingWebhook, WebhookClientConfig,
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use model::{Scope, TypeId};
use serde_json::json;

const CHANGES_SOMETHING: &str = "!request.dryRun && object != oldObject";
/// The writes with which Flux and Argo CD start a run, which name its revision. The operator checks them again, so these only save requests.
const HAS_PROGRESS: &str = "has(OBJECT.status) && has(OBJECT.status.conditions) && OBJECT.status.conditions.exists(c, c.type == 'Reconciling' && c.reason == 'Progressing')";
const STARTS_SYNC: &str = "!request.dryRun && !has(oldObject.operation) && has(object.operation)";
/// Keeps an expression below the API server's size limit.
pub(super) const MAX_NAMES: usize = 300;

/// Types that the control plane depends on, or that GKE does not let a webhook match.
const UNCOVERED_TYPES: [&str; 8] = [
    "certificatesigningrequests.certificates.k8s.io",
    "endpoints",
    "endpointslices.discovery.k8s.io",
    "events",
    "events.events.k8s.io",
    "leases.coordination.k8s.io",
    "nodes",
    "persistentvolumes",
];
pub(super) const SCALABLE_TYPES: [&str; 4] = [
    "deployments.apps",
    "replicasets.apps",
    "replicationcontrollers",
    "statefulsets.apps",
];

/// What serves a type.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Origin {
    BuiltIn,
    Aggregated,
    /// A CRD, with the path of the replica count in each version that has `scale`.
    Custom(BTreeMap<String, String>),
}

#[derive(Debug, Clone, PartialEq)]
pub(super) struct Plan {
    pub(super) webhooks: Vec<ValidatingWebhook>,
    pub(super) rules: BTreeMap<Watched, Rule>,
    /// How a probe's field manager begins. It depends on the entries, so a probe arrives only once they are in effect.
    pub(super) probe_prefix: String,
}

/// Plans the entries that post to `path` of the API server. The probe covers `other_entries` too.
pub(super) fn plan(
    path: &str,
    watched: &BTreeSet<Watched>,
    origins: &BTreeMap<TypeId, Origin>,
    reviews_runs: bool,
    other_entries: Vec<ValidatingWebhook>,
) -> Plan {
    let rules: BTreeMap<Watched, Rule> = (watched.iter())
        .filter_map(|one| Some((one.clone(), rule_for(one, origins.get(&one.type_id)?)?)))
        .collect();
    let mut scopes: BTreeMap<&TypeId, BTreeSet<&Scope>> = BTreeMap::new();
    for one in rules.keys() {
        scopes.entry(&one.type_id).or_default().insert(&one.scope);
    }
    let mut by_condition: BTreeMap<String, Vec<RuleWithOperations>> = BTreeMap::new();
    let mut definitions = Vec::new();
    for (type_id, scopes) in scopes {
        let mut resources = vec![type_id.resource.to_string()];
        let scales = match &origins[type_id] {
            Origin::Custom(paths) => {
                definitions.push(type_id.to_string());
                !paths.is_empty()
            }
            _ => is_among(&SCALABLE_TYPES, type_id),
        };
        resources.extend(scales.then(|| format!("{}/scale", type_id.resource)));
        for condition in conditions(&scopes) {
            let rule = operations(
                &["CREATE", "UPDATE", "DELETE"],
                &type_id.group,
                resources.clone(),
            );
            by_condition.entry(condition).or_default().push(rule);
        }
    }
    let mut webhooks: Vec<_> = (1..)
        .zip(by_condition)
        .map(|(number, (condition, rules))| {
            entry(path, &format!("types-{number}"), rules, condition)
        })
        .collect();
    let single = |name: &str, operation, group, resource: &str, condition| {
        entry(
            path,
            name,
            vec![operations(&[operation], group, vec![resource.to_owned()])],
            condition,
        )
    };
    for (index, names) in definitions.chunks(MAX_NAMES).enumerate() {
        let name = if index == 0 {
            "crds".to_owned()
        } else {
            format!("crds-{index}")
        };
        // In a collection delete, `request.name` is empty.
        let condition = format!(
            "!request.dryRun && oldObject.metadata.name in {}",
            json!(names)
        );
        webhooks.push(single(
            &name,
            "DELETE",
            "apiextensions.k8s.io",
            "customresourcedefinitions",
            condition,
        ));
    }
    webhooks.push(single(
        "commitrequests",
        "CREATE",
        crds::GROUP,
        "commitrequests",
        in_any_namespace(),
    ));
    if reviews_runs {
        webhooks.extend(run_entries(path));
    }
    webhooks.extend(other_entries);
    let revision =
        BuildHasherDefault::<DefaultHasher>::default().hash_one(json!(webhooks).to_string());
    let probe_prefix = format!("gitops-reverser-probe-{revision:016x}-");
    let is_probe = format!(
        "request.dryRun && has(request.options.fieldManager) && request.options.fieldManager.startsWith('{probe_prefix}')"
    );
    webhooks.push(single(
        "probe",
        "UPDATE",
        crds::GROUP,
        "kubeproviders/status",
        is_probe,
    ));
    Plan {
        webhooks,
        rules,
        probe_prefix,
    }
}

/// Returns the entries from which `spec.keepLive` learns that a run has the commit of an edit.
fn run_entries(path: &str) -> [ValidatingWebhook; 2] {
    let updates = |group, resource: &str| operations(&["UPDATE"], group, vec![resource.to_owned()]);
    let flux = vec![
        updates("kustomize.toolkit.fluxcd.io", "kustomizations/status"),
        updates("helm.toolkit.fluxcd.io", "helmreleases/status"),
    ];
    let argocd = vec![updates("argoproj.io", "applications")];

    let [has_progress, had_progress] =
        ["object", "oldObject"].map(|name| HAS_PROGRESS.replace("OBJECT", name));
    let adds_progress = format!("!request.dryRun && {has_progress} && !({had_progress})");
    [
        entry(path, "keep-live-flux", flux, adds_progress),
        entry(path, "keep-live-argocd", argocd, STARTS_SYNC.to_owned()),
    ]
}

fn rule_for(watched: &Watched, origin: &Origin) -> Option<Rule> {
    let Watched {
        type_id,
        scope,
        version,
        ..
    } = watched;
    if is_among(&UNCOVERED_TYPES, type_id)
        || &*type_id.group == "admissionregistration.k8s.io"
        || matches!(scope, Scope::Namespace(name) if UNCOVERED_NAMESPACES.contains(&name.as_str()))
    {
        return None;
    }
    let replicas_path = match origin {
        Origin::Aggregated => return None,
        Origin::BuiltIn => is_among(&SCALABLE_TYPES, type_id).then(|| ".spec.replicas".to_owned()),
        Origin::Custom(paths) => paths.get(version).cloned(),
    };
    Some(Rule { replicas_path })
}

pub(super) fn is_among(names: &[&str], type_id: &TypeId) -> bool {
    names.contains(&type_id.to_string().as_str())
}

/// Returns disjoint expressions that together match the changes in these scopes.
pub(super) fn conditions(scopes: &BTreeSet<&Scope>) -> Vec<String> {
    let mut names = Vec::new();
    for scope in scopes {
        match scope {
            Scope::Cluster => return vec![CHANGES_SOMETHING.to_owned()],
            Scope::AllNamespaces => return vec![in_any_namespace()],
            Scope::Namespace(name) => names.push(name.as_str()),
        }
    }
    let among = |names| {
        format!(
            "request.namespace in {} && {CHANGES_SOMETHING}",
            json!(names)
        )
    };
    names.chunks(MAX_NAMES).map(among).collect()
}

fn in_any_namespace() -> String {
    format!(
        "!(request.namespace in {}) && {CHANGES_SOMETHING}",
        json!(UNCOVERED_NAMESPACES)
    )
}

pub(super) fn operations(
    operations: &[&str],
    group: &str,
    resources: Vec<String>,
) -> RuleWithOperations {
    RuleWithOperations {
        api_groups: Some(vec![group.to_owned()]),
        api_versions: Some(vec!["*".to_owned()]),
        operations: Some(operations.iter().map(ToString::to_string).collect()),
        resources: Some(resources),
        scope: Some("*".to_owned()),
    }
}

/// Spells out the API server's defaults, so that a stored entry equals its plan.
pub(super) fn entry(
    path: &str,
    name: &str,
    rules: Vec<RuleWithOperations>,
    expression: String,
) -> ValidatingWebhook {
    ValidatingWebhook {
        name: format!("{name}.authors.{}", crds::GROUP),
        admission_review_versions: vec!["v1".to_owned()],
        client_config: client_config(path),
        failure_policy: Some("Ignore".to_owned()),
        match_conditions: Some(vec![MatchCondition {
            name: "is-watched".to_owned(),
            expression,
        }]),
        match_policy: Some("Exact".to_owned()),
        namespace_selector: Some(LabelSelector::default()),
        object_selector: Some(LabelSelector::default()),
        rules: Some(rules),
        side_effects: "NoneOnDryRun".to_owned(),
        timeout_seconds: Some(1),
    }
}

/// The API server calls itself, and forwards the review with its front-proxy certificate.
pub(super) fn client_config(path: &str) -> WebhookClientConfig {
    let service = ServiceReference {
        namespace: "default".to_owned(),
        name: "kubernetes".to_owned(),
        path: Some(path.to_owned()),
        port: Some(443),
    };
    WebhookClientConfig {
        service: Some(service),
        ..WebhookClientConfig::default()
    }
}

#[cfg(test)]
mod tests {
    use model::Namespace;

    use super::*;

    /// Plans core types, each in a namespace or in `*`. `metrics` is an aggregated type.
    fn planned(watched: &[(&str, &str)]) -> Plan {
        let watched = BTreeSet::from_iter(watched.iter().map(|&(resource, namespace)| Watched {
            route: "r".to_owned(),
            type_id: TypeId::new("", resource),
            version: "v1".to_owned(),
            scope: Namespace::new(namespace).map_or(Scope::AllNamespaces, Scope::Namespace),
        }));
        let mut origins = BTreeMap::from_iter(
            watched
                .iter()
                .map(|one| (one.type_id.clone(), Origin::BuiltIn)),
        );
        origins.insert(TypeId::new("", "metrics"), Origin::Aggregated);
        plan("/path", &watched, &origins, false, Vec::new())
    }

    #[test]
    fn types_with_the_same_namespaces_share_an_entry() {
        let plan = planned(&[
            ("secrets", "a"),
            ("services", "a"),
            ("configmaps", "a"),
            ("configmaps", "*"),
        ]);
        let rules = plan
            .webhooks
            .iter()
            .map(|entry| entry.rules.iter().flatten());
        let resources = rules.map(|rules| {
            Vec::from_iter(rules.flat_map(|it| it.resources.clone().unwrap())).join(" ")
        });
        assert_eq!(
            Vec::from_iter(resources),
            [
                "configmaps",
                "secrets services",
                "commitrequests",
                "kubeproviders/status"
            ]
        );
        assert_ne!(plan.probe_prefix, planned(&[("secrets", "a")]).probe_prefix);
    }

    #[test]
    fn what_is_never_covered_changes_nothing() {
        assert_eq!(
            planned(&[
                ("endpoints", "a"),
                ("metrics", "a"),
                ("secrets", "kube-system")
            ]),
            planned(&[])
        );
    }

    #[test]
    fn many_namespaces_are_spread_over_several_entries() {
        let names = Vec::from_iter((0..=MAX_NAMES).map(|number| format!("n{number}")));
        let plan = planned(&Vec::from_iter(
            names.iter().map(|name| ("secrets", name.as_str())),
        ));
        assert_eq!(plan.webhooks.len(), planned(&[]).webhooks.len() + 2);
    }
}
