//! Every value that is a setting reaches its flag, and the operator reads what is rendered.

use std::collections::BTreeSet;

use e2e::chart::{RenderedChart, folder, objects, render};
use e2e::helm::{Helm, Release};
use operator::environment::Environment;
use operator::flags::{self, Parsed};
use serde_json::{Value, json};

/// A value, other than the default where the rest allows that, and the argument that it must become.
const VALUE_TO_FLAG: &[(&str, &str, &str)] = &[
    (
        "controllerManager.inClusterKubeProviders",
        r#"["team-a/own"]"#,
        "--in-cluster-kube-providers=team-a/own,gitops-reverser/here",
    ),
    (
        "controllerManager.additionalSensitiveResources",
        r#"["example.com/tokens","vaults"]"#,
        "--additional-sensitive-resources=example.com/tokens,vaults",
    ),
    (
        "controllerManager.commitRequestTTL",
        r#""0""#,
        "--commit-request-ttl=0",
    ),
    (
        "controllerManager.branchBufferMaxSize",
        r#""16Mi""#,
        "--branch-buffer-max-size=16Mi",
    ),
    (
        "controllerManager.insecureAllowGitHTTP",
        "true",
        "--insecure-allow-git-http=true",
    ),
    (
        "controllerManager.defaultKnownHostsConfigMap",
        r#""hosts""#,
        "--default-known-hosts-configmap=hosts",
    ),
    (
        "controllerManager.insecureAllowMissingKnownHosts",
        "true",
        "--insecure-allow-missing-known-hosts=true",
    ),
    (
        "controllerManager.insecureKubeconfigExec",
        "true",
        "--insecure-kubeconfig-exec=true",
    ),
    (
        "controllerManager.insecureKubeconfigTLS",
        "true",
        "--insecure-kubeconfig-tls=true",
    ),
    (
        "controllerManager.recordSteps",
        r#""/tmp/steps""#,
        "--record-steps=/tmp/steps",
    ),
    (
        "git.refreshInterval",
        r#""1h30m""#,
        "--git-refresh-interval=1h30m",
    ),
    ("git.pushInterval", r#""30s""#, "--git-push-interval=30s"),
    (
        "apiservice.unavailableTimeout",
        r#""2m""#,
        "--api-unavailable-timeout=2m",
    ),
    ("git.callTimeout", r#""30s""#, "--git-call-timeout=30s"),
    ("git.cycleTimeout", r#""90s""#, "--git-cycle-timeout=90s"),
    (
        "apiservice.registration",
        r#""chart""#,
        "--api-registration=chart",
    ),
    (
        "service.ports.api",
        "8443",
        "--api-service=gitops-reverser/gitops-reverser:8443",
    ),
    ("servers.enableHTTP2", "true", "--enable-http2=true"),
    (
        "servers.api.bindAddress",
        r#""127.0.0.1:10251""#,
        "--api-bind-address=127.0.0.1:10251",
    ),
    (
        "servers.healthProbe.bindAddress",
        r#"":9081""#,
        "--health-probe-bind-address=:9081",
    ),
    (
        "servers.metrics.bindAddress",
        r#"":9080""#,
        "--metrics-bind-address=:9080",
    ),
    (
        "servers.audit.bindAddress",
        r#"":9445""#,
        "--audit-bind-address=:9445",
    ),
    (
        "servers.audit.maxRequestBodyBytes",
        "20971520",
        "--audit-max-request-body-bytes=20971520",
    ),
    (
        "servers.audit.timeouts.read",
        r#""16s""#,
        "--audit-read-timeout=16s",
    ),
    (
        "servers.audit.timeouts.write",
        r#""31s""#,
        "--audit-write-timeout=31s",
    ),
    (
        "servers.audit.timeouts.idle",
        r#""61s""#,
        "--audit-idle-timeout=61s",
    ),
    ("servers.audit.port", "9445", "--audit-bind-address=:9445"),
    (
        "servers.audit.bindRoutes",
        "true",
        "--audit-bind-routes=true",
    ),
    (
        "attribution.admission.enabled",
        "true",
        "--author-admission-webhook=gitops-reverser-authors",
    ),
    ("attribution.enabled", "true", "--author-attribution=true"),
    (
        "attribution.authorMapping",
        r#"[{"name":"{a}","username":"(?<a>.+)"}]"#,
        r#"--author-mapping=[{"name":"{a}","username":"(?<a>.+)"}]"#,
    ),
    (
        "attribution.appliers",
        r#"["a","b/*"]"#,
        "--applier-users=a,b/*",
    ),
    (
        "attribution.controllers",
        r#"["c"]"#,
        "--controller-users=c",
    ),
    (
        "attribution.auditRouteAnnotationKey",
        r#""a/b""#,
        "--author-attribution-audit-route-annotation-key=a/b",
    ),
    (
        "queue.redis.tls.caFile",
        r#""/ca.crt""#,
        "--redis-ca-file=/ca.crt",
    ),
    (
        "attribution.transport",
        r#""redis""#,
        "--author-attribution-transport=redis",
    ),
    (
        "attribution.ttl",
        r#""11m""#,
        "--author-attribution-ttl=11m",
    ),
    (
        "attribution.grace",
        r#""4s""#,
        "--author-attribution-grace=4s",
    ),
    (
        "attribution.maxFactsPerType",
        "5000000",
        "--author-attribution-max-facts-per-type=5000000",
    ),
    (
        "attribution.maxFacts",
        "60000000",
        "--author-attribution-max-facts=60000000",
    ),
    (
        "attribution.collectionWindow",
        r#""31s""#,
        "--author-attribution-collection-window=31s",
    ),
    (
        "attribution.collectionUIDCap",
        "20000",
        "--author-attribution-collection-uid-cap=20000",
    ),
    (
        "queue.redis.addr",
        r#""valkey:6380""#,
        "--redis-addr=valkey:6380",
    ),
    (
        "queue.redis.auth.username",
        r#""reverser""#,
        "--redis-username=reverser",
    ),
    ("queue.redis.db", "3", "--redis-db=3"),
    (
        "queue.redis.keyPrefix",
        r#""team-a""#,
        "--redis-key-prefix=team-a",
    ),
    ("queue.redis.tls.enabled", "true", "--redis-insecure=false"),
    (
        "kubeProvider.name",
        r#""here""#,
        "--in-cluster-kube-providers=team-a/own,gitops-reverser/here",
    ),
    ("helmValues.enabled", "true", "--helm-program=/helm"),
    (
        "helmValues.chartSources",
        r#"["oci://example.com/charts"]"#,
        "--helm-chart-sources=oci://example.com/charts",
    ),
    (
        "helmValues.followSources",
        "true",
        "--helm-follow-sources=true",
    ),
    ("logging.level", r#""debug""#, "--zap-log-level=debug"),
    ("logging.development", "true", "--zap-devel=true"),
    ("logging.encoder", r#""console""#, "--zap-encoder=console"),
    (
        "logging.stacktraceLevel",
        r#""panic""#,
        "--zap-stacktrace-level=panic",
    ),
    (
        "logging.timeEncoding",
        r#""epoch""#,
        "--zap-time-encoding=epoch",
    ),
    (
        "fullnameOverride",
        r#""gitops-reverser""#,
        "--api-owner=gitops-reverser",
    ),
    ("leaderElection.enabled", "true", "--leader-elect=true"),
    (
        "leaderElection.leaseDuration",
        r#""30s""#,
        "--leader-elect-lease-duration=30s",
    ),
    ("replicaCount", "2", "--replica-count=2"),
    ("persistence.enabled", "true", "--data-dir-persistent=true"),
    (
        "leaderElection.successorTimeout",
        r#""7s""#,
        "--successor-timeout=7s",
    ),
    ("journal.store", r#""redis""#, "--journal=redis"),
    ("tls.mode", r#""secret""#, "--api-tls-mode=secret"),
    ("tls.secretName", r#""mine""#, "--api-tls-secret=mine"),
    (
        "servers.api.port",
        "10251",
        "--api-bind-address=127.0.0.1:10251",
    ),
    (
        "servers.healthProbe.port",
        "9081",
        "--health-probe-bind-address=:9081",
    ),
    (
        "servers.metrics.port",
        "9080",
        "--metrics-bind-address=:9080",
    ),
    (
        "servers.metrics.tls.enabled",
        "true",
        "--metrics-insecure=false",
    ),
    (
        "servers.metrics.tls.secretName",
        r#""scrape""#,
        "--metrics-cert-path=/etc/gitops-reverser/metrics",
    ),
];

/// Values that shape objects and not the operator.
const NO_FLAGS: &[&str] = &[
    "affinity",
    "applierAccess",
    "attribution.admission.guard",
    "attribution.admission.keepLive",
    "crds",
    "deploymentStrategy",
    "env",
    "helmValues.fluxNamespace",
    "helmValues.releaseNamespaces",
    "hostNetwork",
    "image",
    "imagePullSecrets",
    "kubeProvider.allowedApplierClaims",
    "kubeProvider.allowedGitTargets",
    "kubeProvider.create",
    "kubeProvider.secretRef",
    "monitoring",
    "nameOverride",
    "networkPolicy",
    "nodeSelector",
    "openShift",
    "persistence.accessModes",
    "persistence.existingClaim",
    "persistence.size",
    "persistence.storageClass",
    "podAnnotations",
    "podDisruptionBudget",
    "podLabels",
    "podSecurityContext",
    "priorityClassName",
    "queue.redis.auth.existingSecret",
    "queue.redis.auth.existingSecretKey",
    "quickstart",
    "rbac",
    "resources",
    "securityContext",
    "servers.audit.service",
    "servers.audit.tls",
    "servers.metrics.tls.readers",
    "servers.receiver",
    "service",
    "serviceAccount",
    "terminationGracePeriodSeconds",
    "tls.issuerRef",
    "tolerations",
    "topologySpreadConstraints",
    "volumeMounts",
    "volumes",
];

/// Values that hold a piece of an object as Kubernetes defines it.
const IN_KUBERNETES_FORM: [&str; 4] = [
    "monitoring.dashboard.labels",
    "podSecurityContext",
    "resources",
    "securityContext",
];

/// Flags that the chart does not pass, because their defaults fit.
const NOT_FROM_THE_CHART: &[&str] = &[
    "kubeconfig",
    "audit-cert-key",
    "audit-cert-name",
    "audit-insecure",
    "metrics-cert-key",
    "metrics-cert-name",
];

fn rendered(values: &Value) -> RenderedChart {
    render(&Helm::new().unwrap(), &Release::default(), values).unwrap()
}

fn parsed(chart: &RenderedChart) -> Parsed {
    let environment = Environment::read(|name| chart.env.get(name).cloned());
    flags::parse(chart.args.iter().cloned(), &environment)
}

/// Every value of the table in one tree.
fn every_value() -> Value {
    // The table has two replicas and a volume.
    let mut tree = json!({"persistence": {"accessModes": ["ReadWriteMany"]}});
    for &(path, value, _) in VALUE_TO_FLAG {
        let mut place = &mut tree;
        for part in path.split('.') {
            place = &mut place[part];
        }
        *place = serde_json::from_str(value).unwrap();
    }
    tree
}

/// The paths of everything that can be set. A list and an empty map count as one value.
pub(super) fn paths(value: &Value, prefix: &str, found: &mut Vec<String>) {
    match value.as_object().filter(|map| !map.is_empty()) {
        Some(map) => {
            for (key, value) in map {
                let path = if prefix.is_empty() {
                    key.clone()
                } else {
                    format!("{prefix}.{key}")
                };
                paths(value, &path, found);
            }
        }
        None => found.push(prefix.to_owned()),
    }
}

#[test]
fn the_operator_accepts_the_default_values() {
    let parsed = parsed(&rendered(&json!({})));
    assert!(matches!(parsed, Parsed::Act(..)), "{parsed:#?}");
}

#[test]
fn every_value_reaches_its_flag_and_the_operator_reads_it() {
    let chart = rendered(&every_value());
    for &(path, _, argument) in VALUE_TO_FLAG {
        assert!(
            chart.args.iter().any(|found| found == argument),
            "{path}: {:#?}",
            chart.args
        );
    }
    assert!(
        matches!(parsed(&chart), Parsed::Act(..)),
        "{:#?}",
        parsed(&chart)
    );
}

#[test]
fn every_value_is_documented_and_mapped_to_a_flag_or_exempt() {
    let text = std::fs::read_to_string(folder().join("values.yaml")).unwrap();
    let documentation = std::fs::read_to_string(folder().join("README.md")).unwrap();
    let mut all = Vec::new();
    paths(&objects(&text).unwrap()[0], "", &mut all);
    assert!(all.len() > 100, "{all:?}");
    for path in all {
        let lies_in = |group: &str| path == group || path.starts_with(&format!("{group}."));
        let listed = VALUE_TO_FLAG.iter().any(|(reaches, _, _)| path == *reaches);
        let known = listed || NO_FLAGS.iter().any(|group| lies_in(group));
        assert!(
            known,
            "{path} neither reaches a flag nor is known to need none"
        );
        let group = IN_KUBERNETES_FORM.into_iter().find(|group| lies_in(group));
        let shown = group.unwrap_or(&path);
        assert!(
            documentation.contains(&format!("| `{shown}` |")),
            "{path} is not documented"
        );
    }
}

#[test]
fn the_chart_passes_every_flag_exactly_once() {
    let chart = rendered(&every_value());
    let passed: BTreeSet<&str> = chart
        .args
        .iter()
        .filter_map(|argument| argument.strip_prefix("--")?.split_once('='))
        .map(|(flag, _)| flag)
        .collect();
    assert_eq!(
        passed.len(),
        chart.args.len(),
        "a flag is passed twice: {:#?}",
        chart.args
    );
    let command = flags::command();
    let known: BTreeSet<&str> = command
        .get_arguments()
        .filter(|argument| argument.get_help_heading().is_some())
        .filter_map(|argument| argument.get_long())
        .filter(|flag| !NOT_FROM_THE_CHART.contains(flag))
        .collect();
    assert_eq!(passed, known);
}

#[test]
fn only_the_local_kube_provider_may_use_the_in_cluster_identity() {
    let list = |values: Value| {
        let flag = "--in-cluster-kube-providers=";
        let args = rendered(&values).args;
        args.iter()
            .find_map(|argument| argument.strip_prefix(flag))
            .unwrap()
            .to_owned()
    };
    assert_eq!(list(json!({})), "gitops-reverser/local");
    assert_eq!(list(json!({"kubeProvider": {"create": false}})), "");
    assert_eq!(
        list(json!({"kubeProvider": {"secretRef": {"name": "kubeconfig"}}})),
        ""
    );
}

#[test]
fn the_redis_password_comes_from_a_secret_and_is_no_argument() {
    let auth = json!({"existingSecret": "valkey-auth", "existingSecretKey": "word"});
    let values = json!({"queue": {"redis": {"addr": "valkey:6379", "auth": auth}}});
    let chart = rendered(&values);
    let deployment = chart.object("Deployment", "gitops-reverser").unwrap();
    let env = &deployment["spec"]["template"]["spec"]["containers"][0]["env"];
    let entry = env
        .as_array()
        .unwrap()
        .iter()
        .find(|entry| entry["name"] == "REDIS_PASSWORD");
    let source = &entry.unwrap()["valueFrom"]["secretKeyRef"];
    assert_eq!(*source, json!({"name": "valkey-auth", "key": "word"}));
    assert!(
        !chart
            .args
            .iter()
            .any(|argument| argument.contains("valkey-auth"))
    );
}
