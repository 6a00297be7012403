//! The rendered chart for replicas, restricted networks, OpenShift and certificates.

use e2e::chart::{RenderedChart, render};
use e2e::helm::{Helm, Release};
use serde_json::{Value, json};

fn rendered(values: &Value) -> RenderedChart {
    render(&Helm::new().unwrap(), &Release::default(), values).unwrap()
}

fn spec(chart: &RenderedChart, kind: &str, name: &str) -> Value {
    chart.object(kind, name).unwrap()["spec"].clone()
}

fn deployment(values: &Value) -> Value {
    spec(&rendered(values), "Deployment", "gitops-reverser")
}

#[test]
fn one_replica_is_rolled_unless_it_cannot_run_beside_its_successor() {
    let surge = json!({"maxSurge": 1, "maxUnavailable": 0});
    for values in [
        json!({}),
        json!({"persistence": {"enabled": true, "accessModes": ["ReadWriteMany"]}}),
        json!({"volumes": [{"name": "ca", "configMap": {"name": "ca"}}]}),
    ] {
        let rolling = json!({"type": "RollingUpdate", "rollingUpdate": surge});
        assert_eq!(deployment(&values)["strategy"], rolling, "{values}");
    }
    let api = json!({"bindAddress": ":10270", "port": 10270});
    for values in [
        json!({"persistence": {"enabled": true}}),
        json!({"volumes": [{"name": "steps", "persistentVolumeClaim": {"claimName": "steps"}}]}),
        json!({"hostNetwork": true, "servers": {"api": api}}),
        json!({"leaderElection": {"enabled": false}}),
    ] {
        let recreate = json!({"type": "Recreate"});
        assert_eq!(deployment(&values)["strategy"], recreate, "{values}");
    }
}

#[test]
fn replicas_are_replaced_one_by_one_and_surge_only_where_a_further_pod_can_start() {
    let two = deployment(&json!({"replicaCount": 2}));
    let surge = json!({"maxSurge": 1, "maxUnavailable": 0});
    assert_eq!(two["strategy"]["rollingUpdate"], surge);
    assert!(two["template"]["spec"]["affinity"]["podAntiAffinity"].is_object());

    let in_place = json!({"maxSurge": 0, "maxUnavailable": 1});
    let api = json!({"bindAddress": ":10270", "port": 10270});
    let values = json!({"replicaCount": 2, "hostNetwork": true, "servers": {"api": api}});
    let on_the_node = deployment(&values);
    assert_eq!(on_the_node["strategy"]["rollingUpdate"], in_place);
    let policy = &on_the_node["template"]["spec"]["dnsPolicy"];
    assert_eq!(policy, "ClusterFirstWithHostNet");
    let rolling = json!({"type": "RollingUpdate"});
    let values = json!({"deploymentStrategy": rolling, "persistence": {"enabled": true}});
    assert_eq!(deployment(&values)["strategy"]["rollingUpdate"], in_place);
}

#[test]
fn a_pod_joins_its_services_at_once_and_stays_through_a_few_failed_probes() {
    let deployment = deployment(&json!({}));
    let container = &deployment["template"]["spec"]["containers"][0];
    let probe = &container["readinessProbe"];
    assert!(container["startupProbe"].is_null() && probe["initialDelaySeconds"].is_null());
    assert_eq!(probe["periodSeconds"], 1);
    assert_eq!(probe["failureThreshold"], 10);
}

#[test]
fn openshift_assigns_the_ids_that_the_values_do_not_choose() {
    let values = json!({"openShift": true, "podSecurityContext": {"fsGroup": 1000}});
    let deployment = deployment(&values);
    let pod = &deployment["template"]["spec"];
    let seccomp = json!({"type": "RuntimeDefault"});
    let expected = json!({"runAsNonRoot": true, "fsGroup": 1000, "seccompProfile": seccomp});
    assert_eq!(pod["securityContext"], expected);
    assert!(pod["containers"][0]["securityContext"]["runAsUser"].is_null());
}

#[test]
fn a_strict_network_policy_still_lets_replicas_reach_each_other() {
    let control_plane = json!([{"ipBlock": {"cidr": "192.0.2.0/24"}}]);
    let egress = json!({"to": control_plane});
    let chart = rendered(&json!({
        "networkPolicy": {"enabled": true, "apiServerFrom": control_plane, "egress": [egress]},
        "servers": {"receiver": {"enabled": true}},
    }));
    let policy = spec(&chart, "NetworkPolicy", "gitops-reverser");
    let port = |name: &str| json!({"port": name, "protocol": "TCP"});
    let replicas = json!([{"podSelector": policy["podSelector"]}]);
    let forwarded = json!([port("api"), port("receiver")]);
    let ingress = json!([
        {"ports": [port("api")], "from": control_plane},
        {"ports": [port("health")]},
        {"ports": [port("metrics")]},
        {"ports": [port("receiver")]},
        {"ports": forwarded, "from": replicas},
    ]);
    assert_eq!(policy["ingress"], ingress);
    assert_eq!(policy["policyTypes"], json!(["Ingress", "Egress"]));
    let between = json!({"ports": forwarded, "to": replicas});
    assert_eq!(policy["egress"].as_array().unwrap()[1..], [between, egress]);
}

#[test]
fn the_operator_reads_the_secret_that_cert_manager_writes() {
    let chart = rendered(&json!({"tls": {"mode": "cert-manager"}}));
    let certificate = spec(&chart, "Certificate", "gitops-reverser-api");
    let secret = certificate["secretName"].as_str().unwrap();
    assert!(chart.args.contains(&format!("--api-tls-secret={secret}")));
    assert!(chart.args.contains(&"--api-tls-mode=secret".to_owned()));
    let host = "gitops-reverser.gitops-reverser.svc";
    assert_eq!(certificate["dnsNames"], json!([host]));
    let issuer = certificate["issuerRef"]["name"].as_str().unwrap();
    let authority = spec(&chart, "Certificate", "gitops-reverser-api-ca");
    assert_eq!(
        spec(&chart, "Issuer", issuer)["ca"]["secretName"],
        authority["secretName"]
    );
}

#[test]
fn secure_metrics_are_scraped_with_a_token_and_verified_against_their_secret() {
    let chart = rendered(&json!({
        "servers": {"metrics": {"tls": {"enabled": true, "secretName": "scrape"}}},
        "monitoring": {"serviceMonitor": {"enabled": true}},
    }));
    assert!(chart.args.contains(&"--metrics-insecure=false".to_owned()));
    let endpoint = &spec(&chart, "ServiceMonitor", "gitops-reverser")["endpoints"][0];
    assert_eq!(endpoint["scheme"], "https");
    assert!(endpoint["bearerTokenFile"].is_string());
    assert_eq!(endpoint["tlsConfig"]["ca"]["secret"]["name"], "scrape");
    assert!(endpoint["tlsConfig"]["insecureSkipVerify"].is_null());
}

#[test]
fn on_openshift_the_service_monitor_takes_its_token_from_a_secret() {
    let with = |authorization: Value| {
        let monitor = json!({"enabled": true, "namespace": "ops", "authorization": authorization});
        let chart = rendered(&json!({
            "openShift": true,
            "servers": {"metrics": {"tls": {"enabled": true}}},
            "monitoring": {"serviceMonitor": monitor},
        }));
        let mut endpoint = spec(&chart, "ServiceMonitor", "gitops-reverser")["endpoints"][0].take();
        assert!(endpoint["bearerTokenFile"].is_null());
        (chart, endpoint["authorization"].take())
    };
    let (chart, authorization) = with(json!({}));
    let secret = authorization["credentials"]["name"].as_str().unwrap();
    let secret = &chart.object("Secret", secret).unwrap()["metadata"];
    assert_eq!(secret["namespace"], "ops");
    let account = secret["annotations"]["kubernetes.io/service-account.name"].as_str();
    chart.object("ServiceAccount", account.unwrap()).unwrap();
    let binding = chart.object("ClusterRoleBinding", "gitops-reverser-metrics-reader");
    let subjects = json!([{"kind": "ServiceAccount", "name": account, "namespace": "ops"}]);
    assert_eq!(binding.unwrap()["subjects"], subjects);

    let own = json!({"credentials": {"name": "own", "key": "token"}});
    let (chart, authorization) = with(own.clone());
    assert_eq!(authorization, own);
    assert!(chart.object("Secret", "gitops-reverser-scraper").is_err());
}
