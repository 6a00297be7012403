//! The entry of the mutating webhook, with which `spec.keepLive` keeps edited fields. Pure.
//!
//! The chart's policy pins everything but the types and the last condition, so a change here needs one there.

use std::collections::BTreeSet;

use attribution::admission::UNCOVERED_NAMESPACES;
use k8s_openapi::api::admissionregistration::v1::{
    MatchCondition, MutatingWebhook, RuleWithOperations,
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use model::keep_live::{applier_condition, is_protectable};
use model::{Namespace, Scope, TypeId, Usernames};
use serde_json::json;

use super::plan::{MAX_NAMES, client_config, operations};

/// Most writes of a run change nothing, and so cost no request.
const CHANGES_SOMETHING: &str = "object != oldObject";

/// Returns the entry for the updates of these types and scopes, unless none of them can be protected. It spells out
/// the API server's defaults, so that a stored entry equals it.
pub(super) fn entry(
    path: &str,
    (own_namespace, named_appliers): (&Namespace, &Usernames),
    covered: &BTreeSet<(TypeId, Scope)>,
) -> Option<MutatingWebhook> {
    let covered = covered.iter();
    let covered =
        covered.filter(|(type_id, scope)| is_protectable(type_id) && *scope != Scope::Cluster);
    let (types, scopes): (BTreeSet<_>, BTreeSet<_>) =
        covered.map(|(type_id, scope)| (type_id, scope)).unzip();
    let rule = |type_id: &&TypeId| RuleWithOperations {
        scope: Some("Namespaced".to_owned()),
        ..operations(
            &["UPDATE"],
            &type_id.group,
            vec![type_id.resource.to_string()],
        )
    };

    let excluded = [&UNCOVERED_NAMESPACES[..], &[own_namespace.as_str()]].concat();
    let conditions = [
        ("is-applier", applier_condition(named_appliers)),
        (
            "is-not-excluded",
            format!("!(request.namespace in {})", json!(excluded)),
        ),
        ("is-covered", covered_condition(&scopes)),
    ];
    let conditions = conditions.map(|(name, expression)| MatchCondition {
        name: name.to_owned(),
        expression,
    });

    (!types.is_empty()).then(|| MutatingWebhook {
        name: format!("keep-live.{}", crds::GROUP),
        admission_review_versions: vec!["v1".to_owned()],
        client_config: client_config(path),
        failure_policy: Some("Ignore".to_owned()),
        match_conditions: Some(conditions.into()),
        match_policy: Some("Exact".to_owned()),
        namespace_selector: Some(LabelSelector::default()),
        object_selector: Some(LabelSelector::default()),
        // Another webhook may rewrite an image to the value that the edit has replaced.
        reinvocation_policy: Some("IfNeeded".to_owned()),
        rules: Some(types.iter().map(rule).collect()),
        side_effects: "NoneOnDryRun".to_owned(),
        timeout_seconds: Some(1),
    })
}

fn covered_condition(scopes: &BTreeSet<&Scope>) -> String {
    let names = scopes.iter().map(|scope| match scope {
        Scope::Namespace(name) => Some(name.as_str()),
        Scope::AllNamespaces | Scope::Cluster => None,
    });
    match names.collect::<Option<Vec<_>>>() {
        Some(names) if names.len() <= MAX_NAMES => {
            format!(
                "request.namespace in {} && {CHANGES_SOMETHING}",
                json!(names)
            )
        }
        _ => CHANGES_SOMETHING.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_protectable_types_and_their_namespaces_are_matched() {
        let namespace = |name| Namespace::new(name).unwrap();
        let planned = |covered: &[(&str, &str, &'static str)]| {
            let covered = covered.iter().map(|&(group, resource, name)| {
                (
                    TypeId::new(group, resource),
                    Scope::Namespace(namespace(name)),
                )
            });
            entry(
                "/path",
                (&namespace("operator"), &Usernames::default()),
                &covered.collect(),
            )
        };
        let unprotected = [
            ("", "secrets", "vault"),
            ("rbac.authorization.k8s.io", "roles", "vault"),
            ("argoproj.io", "applications", "argocd"),
        ];
        assert_eq!(planned(&unprotected), None);

        let entry =
            planned(&[&unprotected[..], &[("argoproj.io", "rollouts", "shop")]].concat()).unwrap();
        assert_eq!(entry.rules.unwrap().len(), 1);
        assert_eq!(
            entry.match_conditions.unwrap()[2].expression,
            r#"request.namespace in ["shop"] && object != oldObject"#
        );
    }
}
