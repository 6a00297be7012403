//! What the operator may do with the right that `rbac.keepLive` gives it.

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use testkit::wait;

use super::cluster::{Cluster, SERVICE_ACCOUNT};
use crate::applications::recorded::crd;

const FLUX: &str = "reconcile.fluxcd.io/requestedAt";
/// The group, kind and plural of each type, and its annotation.
const TYPES: [[&str; 4]; 4] = [
    [
        "kustomize.toolkit.fluxcd.io",
        "Kustomization",
        "kustomizations",
        FLUX,
    ],
    [
        "source.toolkit.fluxcd.io",
        "GitRepository",
        "gitrepositories",
        FLUX,
    ],
    [
        "helm.toolkit.fluxcd.io",
        "HelmRelease",
        "helmreleases",
        FLUX,
    ],
    [
        "argoproj.io",
        "Application",
        "applications",
        "argocd.argoproj.io/refresh",
    ],
];

/// Has the operator patch the object of this name.
fn patch(cluster: &Cluster, plural: &str, name: &str, patch: &Value) -> Result<String> {
    let (object, patch) = (format!("{plural}/{name}"), patch.to_string());
    let command = [
        "patch",
        &object,
        "--type=merge",
        "-p",
        &patch,
        "--dry-run=server",
        "--as",
        SERVICE_ACCOUNT,
    ];
    cluster.admin().run(&command)
}

fn wait_until_denied(cluster: &Cluster, plural: &str, change: &Value) -> Result<()> {
    wait::until_ok(change, wait::GENEROUS, || {
        let result = format!("{:?}", patch(cluster, plural, "full", change));
        ensure!(result.contains("the operator may"), "{plural}: {result}");
        Ok(())
    })
}

#[test]
fn the_operator_can_only_request_a_reconcile_unless_claims_need_more() -> Result<()> {
    let cluster = Cluster::start();
    let admin = cluster.admin();
    admin.apply_all(&TYPES.map(|[group, kind, plural, _]| crd(group, kind, plural)))?;
    admin.run(&["wait", "--for=condition=Established", "crd", "--all"])?;
    for [group, kind, ..] in TYPES {
        let bare = json!({"apiVersion": format!("{group}/v1"), "kind": kind, "metadata": {"name": "bare"}});
        let metadata =
            json!({"name": "full", "annotations": {"a": "b"}, "finalizers": ["example.com/a"]});
        let more =
            json!({"metadata": metadata, "spec": {"path": "apps"}, "status": {"phase": "Done"}});
        admin.apply_all(&[e2e::chart::overlay(bare.clone(), &more), bare])?;
    }
    cluster.install(&json!({}), &[]);

    let repoint = json!({"spec": {"path": "other"}});
    for [_, _, plural, annotation] in TYPES {
        for change in [
            repoint.clone(),
            json!({"spec": null}),
            json!({"operation": {"sync": {}}}),
            json!({"status": {"phase": "Running"}}),
            json!({"metadata": {"finalizers": null}}),
            json!({"metadata": {"labels": {"a": "b"}}}),
            json!({"metadata": {"annotations": {"a": null}}}),
            json!({"metadata": {"annotations": {annotation: "normal", "reconcile.fluxcd.io/forceAt": "1"}}}),
        ] {
            wait_until_denied(&cluster, plural, &change)?;
        }
        for name in ["bare", "full"] {
            patch(
                &cluster,
                plural,
                name,
                &json!({"metadata": {"annotations": {annotation: "normal"}}}),
            )?;
        }
    }

    let upgrade = |values: &str| {
        let (chart, release) = (e2e::chart::folder(), cluster.release.name.as_str());
        let command = [
            "upgrade",
            release,
            chart.to_str().unwrap(),
            "-n",
            release,
            "--no-hooks",
            values,
        ];
        cluster
            .helm
            .run(Some(cluster.control_plane.admin()), &command)
    };
    upgrade("--set=applierAccess.argocd=true")?;
    wait::until_ok("the claims' right", wait::GENEROUS, || {
        patch(&cluster, "applications", "full", &repoint)
    })?;
    wait_until_denied(&cluster, "kustomizations", &repoint)?;

    // An upgrade does not add the right.
    upgrade("--set=rbac.keepLive=false")?;
    upgrade("--reset-values")?;
    admin
        .refused(&["get", "clusterrole", "gitops-reverser-keep-live"])
        .map(drop)
}
