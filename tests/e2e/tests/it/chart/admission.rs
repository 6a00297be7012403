//! When the chart turns the admission webhook and the user roles on, and what the guard admits.

use e2e::chart::{folder, overlay, render};
use serde_json::{Value, json};
use testkit::wait;

use super::cluster::{Cluster, SERVICE_ACCOUNT};

const NAME: &str = "gitops-reverser-authors";
const USER_ROLE: &str = "gitops-reverser-users-edit";
const KIND: &str = "validatingwebhookconfiguration";

fn entry() -> Value {
    json!({
        "name": "probe.authors.configbutler.ai", "admissionReviewVersions": ["v1"],
        "failurePolicy": "Ignore", "timeoutSeconds": 1, "sideEffects": "NoneOnDryRun",
        "clientConfig": {"service": {
            "namespace": "default", "name": "kubernetes", "port": 443,
            "path": "/apis/views.configbutler.ai/v1alpha1/admissionreviews",
        }},
    })
}

/// Replaces the entries of the configuration as the operator.
fn register(cluster: &Cluster, entry: &Value) -> anyhow::Result<String> {
    replace_entries(cluster, &format!("{KIND}/{NAME}"), &json!([entry]))
}

/// The same for any webhook configuration.
pub(super) fn replace_entries(
    cluster: &Cluster,
    name: &str,
    entries: &Value,
) -> anyhow::Result<String> {
    let admin = cluster.admin();
    let mut configuration = admin.json(&["get", name])?;
    configuration["webhooks"] = entries.clone();
    let replace = [
        "replace",
        "--validate=false",
        "--as",
        SERVICE_ACCOUNT,
        "-f",
        "-",
    ];
    admin.run_with_input(&replace, &configuration.to_string())
}

#[test]
fn auto_is_on_only_at_an_installation_with_the_extension_api_and_rbac_and_without_audit() {
    let cluster = Cluster::start();
    for (values, expected) in [
        (json!({}), true),
        (json!({"apiservice": {"registration": "chart"}}), true),
        (json!({"apiservice": {"registration": "none"}}), false),
        (json!({"servers": {"api": {"bindAddress": "0"}}}), false),
        (json!({"rbac": {"create": false}}), false),
        (
            json!({"attribution": {"enabled": true, "transport": "memory"}}),
            false,
        ),
        // As after an upgrade with --reuse-values.
        (json!({"attribution": {"admission": null}}), false),
    ] {
        // A dry run installs no CRDs.
        let values = overlay(values, &json!({"kubeProvider": {"create": false}}));
        let printed = cluster.install(&values, &["--dry-run=server"]);
        assert_eq!(printed.contains(NAME), expected, "{values}");
    }
    let template = render(&cluster.helm, &cluster.release, &json!({})).unwrap();
    assert!(!json!(template.manifests).to_string().contains(NAME));
    assert!(!json!(template.manifests).to_string().contains(USER_ROLE));
}

#[test]
fn an_upgrade_keeps_the_entries_and_never_turns_the_webhook_or_the_user_roles_on() {
    let cluster = Cluster::start();
    let (chart, release) = (folder(), cluster.release.name.as_str());
    let upgrade = |option: &str| {
        let chart = chart.to_str().unwrap();
        let command = [
            "upgrade",
            release,
            chart,
            "-n",
            release,
            "--no-hooks",
            option,
        ];
        let admin = cluster.control_plane.admin();
        cluster.helm.run(Some(admin), &command).unwrap();
        cluster.admin().json(&["get", KIND]).unwrap()["items"].take()
    };
    cluster.install(&json!({}), &[]);
    register(&cluster, &entry()).unwrap();
    let kept = upgrade("--set=attribution.enabled=true,attribution.transport=memory");
    assert_eq!(kept[0]["webhooks"][0]["name"], entry()["name"]);
    cluster
        .admin()
        .run(&["get", "clusterrole", USER_ROLE])
        .unwrap();
    assert_eq!(
        upgrade("--set=attribution.admission.enabled=false,rbac.userRoles=false"),
        json!([])
    );
    assert_eq!(upgrade("--reset-values"), json!([]));
    cluster
        .admin()
        .refused(&["get", "clusterrole", USER_ROLE])
        .unwrap();
}

#[test]
fn the_guard_pins_the_address_failure_policy_and_timeout_of_our_configuration_only() {
    let cluster = Cluster::start();
    // An upgrade with --reuse-values leaves guard unset.
    let admission = json!({"enabled": true, "guard": null});
    cluster.install(&json!({"attribution": {"admission": admission}}), &[]);
    let failing = overlay(entry(), &json!({"failurePolicy": "Fail"}));
    wait::until("the policy to be loaded", wait::GENEROUS, || {
        let refusal = format!("{:#}", register(&cluster, &failing).err()?);
        refusal
            .contains("failurePolicy must be Ignore")
            .then_some(())
    })
    .unwrap();
    let service = |service: Value| json!({"clientConfig": {"service": service}});
    for change in [
        json!({"timeoutSeconds": 2}),
        json!({"clientConfig": {"service": null, "url": cluster.control_plane.url()}}),
        json!({"clientConfig": {"caBundle": "YQ=="}}),
        service(json!({"namespace": "other"})),
        service(json!({"name": "other"})),
        service(json!({"port": 8443})),
        service(json!({"path": "/other"})),
    ] {
        let error = register(&cluster, &overlay(entry(), &change)).unwrap_err();
        let refusal = format!("{error:#}");
        assert!(refusal.contains("denied request"), "{change}: {refusal}");
    }
    let unwatched = json!({"path": "/apis/views.configbutler.ai/v1alpha1/unwatchededits"});
    register(&cluster, &overlay(entry(), &service(unwatched))).unwrap();
    register(&cluster, &entry()).unwrap();
    let other = json!({
        "apiVersion": "admissionregistration.k8s.io/v1", "kind": "ValidatingWebhookConfiguration",
        "metadata": {"name": "other"}, "webhooks": [failing],
    });
    cluster.admin().apply_all(&[other]).unwrap();
}
