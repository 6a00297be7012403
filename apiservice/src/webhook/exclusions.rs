//! Recognizes the selector by which a provider, such as GKE Autopilot, keeps webhooks out of its namespaces. Pure.

use std::collections::BTreeSet;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{LabelSelector, LabelSelectorRequirement};

const SYSTEM_PREFIXES: [&str; 2] = ["kube-", "gke-"];

/// Removes the exclusions of system namespaces from the selectors of entries, and returns those namespaces.
pub(super) fn take<'a>(
    selectors: impl Iterator<Item = &'a mut Option<LabelSelector>>,
) -> BTreeSet<String> {
    let mut namespaces = BTreeSet::new();
    for selector in selectors.flatten() {
        let taken = selector
            .match_expressions
            .take_if(|all| all.iter().all(is_exclusion));
        namespaces.extend(
            taken
                .into_iter()
                .flatten()
                .filter_map(|it| it.values)
                .flatten(),
        );
    }
    namespaces
}

fn is_exclusion(requirement: &LabelSelectorRequirement) -> bool {
    let is_system = |name: &String| {
        SYSTEM_PREFIXES
            .iter()
            .any(|prefix| name.starts_with(prefix))
    };
    requirement.key == "kubernetes.io/metadata.name"
        && requirement.operator == "NotIn"
        && requirement.values.iter().flatten().all(is_system)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use serde_json::json;

    use super::*;
    use crate::webhook::plan::plan;

    #[test]
    fn only_an_exclusion_of_system_namespaces_is_no_difference() {
        let planned = plan(
            "/path",
            &BTreeSet::new(),
            &BTreeMap::new(),
            false,
            Vec::new(),
        )
        .webhooks;
        for (key, operator, name, is_tolerated) in [
            (
                "kubernetes.io/metadata.name",
                "NotIn",
                "gke-gmp-system",
                true,
            ),
            ("kubernetes.io/metadata.name", "NotIn", "shop", false),
            ("kubernetes.io/metadata.name", "In", "gke-gmp-system", false),
            ("team", "NotIn", "gke-gmp-system", false),
        ] {
            let requirement =
                json!({"key": key, "operator": operator, "values": ["kube-system", name]});
            let mut stored = planned.clone();
            stored[0].namespace_selector =
                serde_json::from_value(json!({"matchExpressions": [requirement]})).unwrap();
            let selectors = stored.iter_mut().map(|it| &mut it.namespace_selector);
            assert_eq!(take(selectors).contains(name), is_tolerated);
            assert_eq!(stored == planned, is_tolerated);
        }
    }
}
