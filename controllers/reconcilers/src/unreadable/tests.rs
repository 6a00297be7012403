use crds::decode::Lenient;
use kube::runtime::reflector::store::Writer;
use kube::runtime::watcher::Event;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::*;

fn store<K>(writer: &mut Writer<K>, objects: &Value)
where
    K: Resource<DynamicType = ()> + Clone + DeserializeOwned + 'static,
{
    let mut object = objects[K::kind(&()).as_ref()].clone();
    object["metadata"]["name"] = json!("a");
    object["metadata"]["namespace"] = json!("shop");
    let Lenient(object) = serde_json::from_value(object).unwrap();
    writer.apply_watcher_event(&Event::Apply(object));
}

/// Sets fields in a working configuration with one object of each kind, and returns the paused kinds.
fn paused(changes: &[(&str, Value)]) -> String {
    let named = json!({"name": "a"});
    let grants = json!([{"consumerNamespaces": {"from": "Same"}, "branchPatterns": ["*"], "sourceNamespaces": ["*"], "applierNamespaces": ["*"]}]);
    let mut objects = json!({
        "GitProvider": {"spec": {"url": "https://example.com/a.git", "allowedGitBranches": grants}},
        "GitBranch": {"spec": {"gitProviderRef": named, "branch": "main"}},
        "KubeProvider": {"spec": {"secretRef": named, "allowedGitTargets": grants, "allowedApplierClaims": grants}},
        "GitTarget": {"spec": {"gitBranchRef": named, "kubeProviderRef": named, "path": "a", "applierClaimRef": {"kind": "FluxClaim", "name": "a"}}},
        "WatchRule": {"spec": {"gitTargetRef": named, "rules": []}},
        "FluxClaim": {"spec": {"kubeProviderRef": named, "kustomizationRef": named}},
    });
    for (path, value) in changes {
        *path
            .split('.')
            .fold(&mut objects, |parent, key| &mut parent[key]) = value.clone();
    }

    let (stores, mut writers) = crate::run::stores();
    store(&mut writers.git_providers, &objects);
    store(&mut writers.git_branches, &objects);
    store(&mut writers.kube_providers, &objects);
    store(&mut writers.git_targets, &objects);
    store(&mut writers.watch_rules, &objects);
    store(&mut writers.flux_claims, &objects);

    let name = || NamespacedName::named("shop", "a").unwrap();
    let all = [
        ("git", Wake::GitProvider(name())),
        ("branch", Wake::GitBranch(name())),
        ("kube", Wake::KubeProvider(name())),
        ("target", Wake::GitTarget(name())),
        ("rule", Wake::WatchRule(name())),
        (
            "claim",
            Wake::ApplierClaim(Claim::all(&stores).next().unwrap().key),
        ),
    ];
    let paused = all
        .iter()
        .filter(|(_, object)| check(&stores, object).is_err());
    Vec::from_iter(paused.map(|(kind, _)| *kind)).join(" ")
}

#[test]
fn an_unreadable_field_pauses_its_object_and_the_dependants() {
    assert_eq!(paused(&[]), "");
    for (field, expected) in [
        (
            "GitProvider.spec.allowedGitBranches",
            "git branch target rule claim",
        ),
        ("GitBranch.spec.branch", "branch target rule claim"),
        ("GitBranch.spec.gitProviderRef", "branch target rule claim"),
        (
            "KubeProvider.spec.allowedGitTargets",
            "kube target rule claim",
        ),
        (
            "KubeProvider.spec.allowedApplierClaims",
            "kube target rule claim",
        ),
        ("GitTarget.spec.gitBranchRef", "target rule claim"),
        ("GitTarget.status.unwritten", "target rule claim"),
        ("WatchRule.spec.rules", "target rule claim"),
        ("WatchRule.spec.gitTargetRef", "rule"),
        ("FluxClaim.spec.kustomizationRef", "target rule claim"),
    ] {
        assert_eq!(paused(&[(field, json!(1))]), expected, "{field}");
    }
}

#[test]
fn a_pause_delays_neither_a_deletion_nor_a_revocation() {
    let now = json!("2026-01-01T00:00:00Z");
    for (field, value, expected) in [
        (
            "GitBranch.metadata.deletionTimestamp",
            now.clone(),
            "target rule claim",
        ),
        (
            "GitProvider.spec.allowedGitBranches",
            json!([]),
            "target rule claim",
        ),
        (
            "FluxClaim.metadata.deletionTimestamp",
            now,
            "branch target rule",
        ),
        (
            "KubeProvider.spec.allowedApplierClaims",
            json!([]),
            "branch target rule",
        ),
        ("KubeProvider.spec.allowedGitTargets", json!([]), "branch"),
    ] {
        let changes = [("GitBranch.spec.parentBranch", json!(1)), (field, value)];
        assert_eq!(paused(&changes), expected, "{field}");
    }
}
