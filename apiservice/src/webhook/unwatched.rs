//! The entries with which kubectl warns of edits that no watch sees. Pure.
//!
//! They post to a route of their own, which records nothing. The chart's policy names that route.

use std::collections::BTreeSet;

use attribution::admission::{UNCOVERED_NAMESPACES, Watched};
use k8s_openapi::api::admissionregistration::v1::{MatchCondition, ValidatingWebhook};
use model::keep_live::applier_condition;
use model::{ApplierOwner, Scope, TypeId, Usernames};

use super::plan::{SCALABLE_TYPES, conditions, entry, is_among, operations};

/// Secrets are not watched by default, and the others only if a covered application deploys one. A wildcard would put
/// the webhook in front of every type of the cluster.
const TYPES: [(&str, &str); 9] = [
    ("", "configmaps"),
    ("", "secrets"),
    ("", "services"),
    ("apps", "daemonsets"),
    ("apps", "deployments"),
    ("apps", "statefulsets"),
    ("autoscaling", "horizontalpodautoscalers"),
    ("batch", "cronjobs"),
    ("networking.k8s.io", "ingresses"),
];
const IS_CONTROL_PLANE: &str =
    "request.userInfo.username.startsWith('system:serviceaccount:kube-system:')";

/// Returns the entries for the types that are not watched in all the scopes in which edits are committed.
pub(super) fn entries(
    path: &str,
    edit_scopes: &BTreeSet<Scope>,
    watched: &BTreeSet<Watched>,
    named_appliers: &Usernames,
) -> Vec<ValidatingWebhook> {
    let watched = BTreeSet::from_iter(watched.iter().map(|one| (&one.type_id, &one.scope)));
    let is_reviewed = |scope: &&Scope| !matches!(scope, Scope::Namespace(name) if UNCOVERED_NAMESPACES.contains(&name.as_str()));
    let scopes = BTreeSet::from_iter(edit_scopes.iter().filter(is_reviewed));

    let mut rules = Vec::new();
    for (group, resource) in TYPES {
        let type_id = TypeId::new(group, resource);
        let is_watched_in = |scope: &Scope| watched.contains(&(&type_id, scope));
        if is_watched_in(&Scope::AllNamespaces) || scopes.iter().copied().all(is_watched_in) {
            continue;
        }
        let mut resources = vec![resource.to_owned()];
        resources.extend(is_among(&SCALABLE_TYPES, &type_id).then(|| format!("{resource}/scale")));
        rules.push(operations(&["UPDATE", "DELETE"], group, resources));
    }
    if rules.is_empty() {
        return Vec::new();
    }

    let entries = (1..).zip(conditions(&scopes)).map(|(number, is_in_scope)| {
        let name = format!("unwatched-{number}");
        let mut webhook = entry(path, &name, rules.clone(), is_in_scope);
        let match_conditions = webhook.match_conditions.get_or_insert_default();
        match_conditions.extend(narrowing_conditions(named_appliers));
        webhook
    });
    entries.collect()
}

/// The API server checks these itself, so no other Secret leaves it.
fn narrowing_conditions(named_appliers: &Usernames) -> [MatchCondition; 2] {
    // A Scale has no labels, and nothing but a count.
    let is_deployed = format!(
        "request.kind.kind == 'Scale' || {}",
        ApplierOwner::mark_condition()
    );
    let may_be_edit = format!(
        "!({}) && !{IS_CONTROL_PLANE}",
        applier_condition(named_appliers)
    );
    [("is-deployed", is_deployed), ("may-be-edit", may_be_edit)].map(|(name, expression)| {
        MatchCondition {
            name: name.to_owned(),
            expression,
        }
    })
}

#[cfg(test)]
mod tests {
    use model::Namespace;

    use super::*;

    fn scope(name: &str) -> Scope {
        Namespace::new(name).map_or(Scope::AllNamespaces, Scope::Namespace)
    }

    #[test]
    fn secrets_are_matched_only_where_edits_are_committed_and_no_watch_has_them() {
        for (edited, watched, is_matched) in [
            (&["*"][..], &[][..], true),
            (&["*"], &["shop"], true),
            (&["shop", "data"], &["shop"], true),
            (&["shop"], &["shop"], false),
            (&["shop"], &["*"], false),
            (&["kube-system"], &[], false),
            (&[], &[], false),
        ] {
            let watches = watched.iter().map(|name| Watched {
                route: "r".to_owned(),
                type_id: TypeId::new("", "secrets"),
                version: "v1".to_owned(),
                scope: scope(name),
            });
            let scopes = edited.iter().copied().map(scope).collect();
            let planned = serde_json::json!(entries(
                "/path",
                &scopes,
                &watches.collect(),
                &Usernames::default()
            ));
            assert_eq!(
                planned.to_string().contains("secrets"),
                is_matched,
                "edits in {edited:?}, watched in {watched:?}"
            );
        }
    }
}
