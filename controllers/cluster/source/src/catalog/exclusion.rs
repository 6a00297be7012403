//! Types that are never mirrored, whatever a rule names.
//!
//! The cluster writes them itself, many times a minute or on behalf of another object, so they are not desired state.

use model::TypeId;

/// Group and plural resource name.
const NEVER_MIRRORED: &[(&str, &str)] = &[
    ("", "pods"),
    ("", "events"),
    ("events.k8s.io", "events"),
    ("coordination.k8s.io", "leases"),
    ("apps", "controllerrevisions"),
    ("flowcontrol.apiserver.k8s.io", "flowschemas"),
    (
        "flowcontrol.apiserver.k8s.io",
        "prioritylevelconfigurations",
    ),
    // A request to save is not state to keep.
    ("configbutler.ai", "commitrequests"),
];

/// Types that nodes, drivers and the API server generate, mirrored only when a rule names them.
const ONLY_BY_NAME: &[(&str, &str)] = &[
    ("networking.k8s.io", "ipaddresses"),
    ("resource.k8s.io", "resourceslices"),
    ("storage.k8s.io", "csinodes"),
    ("storage.k8s.io", "csistoragecapacities"),
    ("storage.k8s.io", "volumeattachments"),
];
/// The operator's own API group.
const OWN_GROUP: &str = "configbutler.ai";

/// Returns whether `resources: ["*"]` leaves the type out. `api_groups` are those of the rule's item: naming the
/// operator's group selects its kinds.
pub fn is_excluded_from_wildcard(type_id: &TypeId, api_groups: &[String]) -> bool {
    ONLY_BY_NAME.contains(&(&*type_id.group, &*type_id.resource))
        || (&*type_id.group == OWN_GROUP && !api_groups.iter().any(|group| group == OWN_GROUP))
}

/// Returns whether the type is never mirrored.
pub fn is_excluded(type_id: &TypeId, excluded_groups: &[String]) -> bool {
    let id = (&*type_id.group, &*type_id.resource);
    NEVER_MIRRORED.contains(&id)
        || excluded_groups
            .iter()
            .any(|group| **group == *type_id.group)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn runtime_types_are_excluded_and_declarative_types_are_not() {
        let ours = ["views.configbutler.ai".to_owned()];
        let excluded = |group, resource| is_excluded(&TypeId::new(group, resource), &ours);
        assert!(excluded("", "pods"));
        assert!(excluded("configbutler.ai", "commitrequests"));
        assert!(excluded("views.configbutler.ai", "branchstatuses"));
        for (group, resource) in [
            ("batch", "jobs"),
            ("batch", "cronjobs"),
            ("", "configmaps"),
            ("configbutler.ai", "gittargets"),
            ("metrics.k8s.io", "events"),
        ] {
            assert!(!excluded(group, resource), "{resource}.{group}");
        }
    }
}
