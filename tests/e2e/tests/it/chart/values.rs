//! Validation of the chart's values, and the rendered objects.

use e2e::chart::{folder, render};
use e2e::helm::{Helm, Release};
use serde_json::{Value, json};

fn refusal(values: &Value) -> String {
    let helm = Helm::new().unwrap();
    match render(&helm, &Release::default(), values) {
        Ok(_) => panic!("{values} was accepted"),
        Err(error) => format!("{error:#}"),
    }
}

#[test]
fn the_chart_passes_helm_lint() {
    let helm = Helm::new().unwrap();
    let folder = folder();
    helm.run(
        None,
        &["lint".as_ref(), "--strict".as_ref(), folder.as_os_str()],
    )
    .unwrap();
}

#[test]
fn a_digest_pins_the_image() {
    let digest = format!("sha256:{}", "0a".repeat(32));
    let values = json!({"image": {"repository": "reverser", "tag": "1", "digest": digest}});
    let chart = render(&Helm::new().unwrap(), &Release::default(), &values).unwrap();
    let deployment = chart.object("Deployment", "gitops-reverser").unwrap();
    let container = &deployment["spec"]["template"]["spec"]["containers"][0];
    assert_eq!(container["image"], format!("reverser:1@{digest}"));

    assert!(refusal(&json!({"image": {"digest": "0a0a"}})).contains("digest"));
}

#[test]
fn values_that_contradict_each_other_are_refused() {
    let admission = json!({"admission": {"enabled": true}});
    let cases = [
        (
            json!({"attribution": admission, "servers": {"api": {"bindAddress": "0"}}}),
            "needs the extension API",
        ),
        (
            json!({"attribution": admission, "apiservice": {"registration": "none"}}),
            "needs the extension API",
        ),
        (
            json!({"attribution": admission, "kubeProvider": {"create": false}}),
            "needs an in-cluster KubeProvider",
        ),
        (
            json!({"serviceAccount": {"create": false}}),
            "needs serviceAccount.name",
        ),
        (
            json!({"rbac": {"watchTypes": {"mode": "selected"}}}),
            "rbac.watchTypes.selected",
        ),
        (
            json!({"service": {"type": "ExternalName"}}),
            "needs service.externalName",
        ),
        (
            json!({"quickstart": {"enabled": true}}),
            "needs quickstart.gitProvider.url",
        ),
        (
            json!({"quickstart": {"enabled": true}, "kubeProvider": {"create": false}}),
            "needs kubeProvider.create=true",
        ),
        (
            json!({"replicaCount": 2, "leaderElection": {"enabled": false}}),
            "needs leaderElection.enabled=true",
        ),
        (
            json!({"replicaCount": 2, "attribution": {"enabled": true, "transport": "memory"}}),
            "needs attribution.transport=redis",
        ),
        (
            json!({"replicaCount": 2, "persistence": {"enabled": true}}),
            "needs ReadWriteMany",
        ),
        (
            json!({"journal": {"store": "redis"}}),
            "needs queue.redis.addr",
        ),
        (json!({"hostNetwork": true}), "port 10250 is the kubelet's"),
        (json!({"tls": {"mode": "secret"}}), "needs tls.secretName"),
        (
            json!({"servers": {"api": {"bindAddress": ":10270"}}}),
            "servers.api.port must be the port of",
        ),
        (
            json!({"monitoring": {"prometheusRule": {"enabled": true, "disabled": ["Typo"]}}}),
            "names Typo, which is not one of",
        ),
    ];
    for (values, words) in cases {
        let refusal = refusal(&values);
        assert!(refusal.contains(words), "{refusal}");
    }
}

#[test]
fn a_misspelt_or_malformed_value_is_refused() {
    let with_verbs = json!([{"apiGroups": [""], "resources": ["pods"], "verbs": ["delete"]}]);
    let cases = [
        json!({"replicas": 1}),
        json!({"securityContext": {"readonlyRootFilesystem": true}}),
        json!({"servers": {"metrics": {"bindaddress": ":1"}}}),
        json!({"rbac": {"watchTypes": {"mode": "selected", "selected": with_verbs}}}),
        json!({"git": {"callTimeout": "2 minutes"}}),
        json!({"git": {"callTimeout": 120}}),
        json!({"logging": {"level": "warn"}}),
        json!({"kubeProvider": {"allowedGitTargets": "everybody"}}),
        json!({"queue": {"redis": {"addr": "user:word@valkey:6379"}}}),
    ];
    for values in cases {
        let refusal = refusal(&values);
        assert!(
            refusal.contains("values don't meet the specifications"),
            "{refusal}"
        );
    }
}

#[test]
fn the_values_schema_forbids_additional_properties() {
    fn check(schema: &Value, path: &str) {
        if let Some(properties) = schema["properties"].as_object() {
            assert_eq!(schema["additionalProperties"], json!(false), "{path}");
            for (name, property) in properties {
                check(property, &format!("{path}.{name}"));
            }
        }
        if schema["items"].is_object() {
            check(&schema["items"], &format!("{path}[]"));
        }
    }
    let text = std::fs::read_to_string(folder().join("values.schema.json")).unwrap();
    let schema: Value = serde_json::from_str(&text).unwrap();
    assert!(
        schema["properties"]
            .as_object()
            .is_some_and(|properties| properties.len() > 30)
    );
    check(&schema, "values");
}

#[test]
fn the_pod_has_a_restricted_security_context_probes_and_a_grace_period() {
    let chart = render(&Helm::new().unwrap(), &Release::default(), &json!({})).unwrap();
    let deployment = chart.object("Deployment", "gitops-reverser").unwrap();
    let pod = &deployment["spec"]["template"]["spec"];
    let container = &pod["containers"][0];
    assert_eq!(pod["terminationGracePeriodSeconds"], 330);
    assert_eq!(pod["securityContext"]["runAsUser"], 65532);
    let security = &container["securityContext"];
    assert_eq!(security["readOnlyRootFilesystem"], true);
    assert_eq!(security["allowPrivilegeEscalation"], false);
    assert_eq!(security["capabilities"], json!({"drop": ["ALL"]}));
    let mounts = container["volumeMounts"].as_array().unwrap();
    let mounts: Vec<_> = mounts.iter().map(|mount| &mount["mountPath"]).collect();
    assert_eq!(mounts, ["/var/lib/gitops-reverser", "/tmp"]);
    assert_eq!(container["readinessProbe"]["httpGet"]["path"], "/readyz");
    assert_eq!(container["livenessProbe"]["httpGet"]["path"], "/healthz");
    assert_eq!(
        container["livenessProbe"]["terminationGracePeriodSeconds"],
        30
    );
    assert_eq!(chart.env["POD_NAMESPACE"], "gitops-reverser");
}

#[test]
fn appliers_can_be_read_by_default_and_changed_only_on_request() {
    let helm = Helm::new().unwrap();
    let rights = |values: Value| {
        let chart = render(&helm, &Release::default(), &values).unwrap();
        let role = chart.object("ClusterRole", "gitops-reverser-appliers");
        let rules = role.ok().and_then(|role| role["rules"].as_array().cloned());
        let right = |rule: Value| json!([rule["resources"], rule["verbs"]]);
        Value::from_iter(rules.into_iter().flatten().map(right))
    };
    let read = json!([
        [["kustomizations"], ["get", "list"]],
        [["gitrepositories", "externalartifacts"], ["get"]],
        [["artifactgenerators"], ["get"]],
        [["helmreleases"], ["get"]],
        [["applications"], ["get", "list"]],
        [["applicationsets"], ["list"]],
        [["resourcesets"], ["list"]],
    ]);
    assert_eq!(rights(json!({})), read);
    // As after an upgrade with --reuse-values.
    assert_eq!(rights(json!({"rbac": {"readAppliers": null}})), read);
    let off = json!({"readAppliers": false});
    assert_eq!(rights(json!({"rbac": off})), json!([]));
    assert_eq!(
        rights(json!({"rbac": off, "applierAccess": {"argocd": true}})),
        json!([[["applications"], ["get", "patch"]]])
    );
}

#[test]
fn persistence_replaces_the_empty_dir_with_a_pvc() {
    let helm = Helm::new().unwrap();
    let claim = |persistence: Value| {
        let values = json!({ "persistence": persistence });
        let chart = render(&helm, &Release::default(), &values).unwrap();
        let deployment = chart.object("Deployment", "gitops-reverser").unwrap();
        let volume = &deployment["spec"]["template"]["spec"]["volumes"][0];
        let made = chart
            .object("PersistentVolumeClaim", "gitops-reverser")
            .is_ok();
        (volume["persistentVolumeClaim"]["claimName"].clone(), made)
    };
    assert_eq!(claim(json!({"enabled": false})), (Value::Null, false));
    assert_eq!(
        claim(json!({"enabled": true})),
        (json!("gitops-reverser"), true)
    );
    let existing = json!({"enabled": true, "existingClaim": "mine"});
    assert_eq!(claim(existing), (json!("mine"), false));
}

#[test]
fn disabled_servers_get_no_service_port_or_probe() {
    let off = json!({"bindAddress": "0"});
    let values = json!({"servers": {"api": off, "metrics": off, "healthProbe": off}});
    let chart = render(&Helm::new().unwrap(), &Release::default(), &values).unwrap();
    assert!(
        !chart
            .manifests
            .iter()
            .any(|object| object["kind"] == "Service")
    );
    let deployment = chart.object("Deployment", "gitops-reverser").unwrap();
    let container = &deployment["spec"]["template"]["spec"]["containers"][0];
    assert!(container["ports"].is_null());
    assert!(container["readinessProbe"].is_null());
}

#[test]
fn attribution_needs_a_transport_and_renders_certificates_by_tls_mode() {
    let refused = refusal(&json!({"attribution": {"enabled": true}}));
    assert!(refused.contains("needs queue.redis.addr"), "{refused}");
    for (mode, expected) in [
        ("helm", "Secret Secret Service"),
        (
            "cert-manager",
            "Certificate Certificate Certificate Issuer Issuer Service",
        ),
        ("secret", "Service"),
    ] {
        let values = json!({
            "attribution": {"enabled": true, "transport": "memory"},
            "servers": {"audit": {"tls": {"mode": mode}}},
        });
        let chart = render(&Helm::new().unwrap(), &Release::default(), &values).unwrap();
        let for_audit = |object: &&Value| object["metadata"]["name"].to_string().contains("-audit");
        let objects = chart.manifests.iter().filter(for_audit);
        let mut kinds: Vec<_> = objects.flat_map(|object| object["kind"].as_str()).collect();
        kinds.sort_unstable();
        assert_eq!(kinds.join(" "), expected);
    }
}
