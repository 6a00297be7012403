//! An extension API that the API server cannot reach must not block the rest of the cluster.

use anyhow::ensure;
use e2e::env::{EnvOptions, OPERATOR_NAMESPACE, TestEnv};
use e2e::metrics::Scrape;
use serde_json::json;
use testkit::{ControlPlane, Controllers, Kubectl, ports, wait};

const API_SERVICE: &str = "v1alpha1.views.configbutler.ai";

/// Waits for the garbage collector, the quota controller and the namespace controller, which all use discovery.
fn assert_controllers_work(admin: &Kubectl, namespace: &str) {
    let run = |words: &str| {
        let words = format!("{words} -n {namespace}");
        admin.run(&words.split(' ').collect::<Vec<_>>()).unwrap()
    };
    run(&format!("create namespace {namespace}"));
    run("create quota count --hard=count/secrets=5");
    run("create secret generic counted");
    let uid = run("create configmap owner -o jsonpath={.metadata.uid}");
    let owner =
        json!({"apiVersion": "v1", "kind": "ConfigMap", "name": "owner", "uid": uid.trim()});
    let metadata = json!({"name": "owned", "namespace": namespace, "ownerReferences": [owner]});
    let owned = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata});
    admin.apply(&owned.to_string()).unwrap();
    run("delete configmap owner");
    run("wait configmap/owned --for=delete --timeout=180s");
    run("wait quota/count --for=jsonpath={.status.used.count/secrets}=1 --timeout=180s");
    run(&format!("delete namespace {namespace} --timeout=300s"));
}

#[test]
fn an_unreachable_api_is_reported_withdrawn_and_registered_again() {
    let options = EnvOptions {
        control_plane: ControlPlane::builder().controllers(Controllers::Cluster),
        values: json!({"apiservice": {"unavailableTimeout": "12s"}}),
        ..EnvOptions::default()
    };
    let mut env = TestEnv::start(options).unwrap();
    let admin = env.admin.clone();
    let metrics_port = env.metrics_port;
    let wait_metric = |name: &str, wanted: fn(f64) -> bool| {
        wait::until_ok(name, wait::GENEROUS, || {
            let value = Scrape::of(metrics_port)?.sum(name, &[]);
            ensure!(wanted(value), "it is {value}");
            Ok(())
        })
        .unwrap();
    };
    wait_metric("apiservice_available", |value| value == 1.0);
    assert_controllers_work(&admin, "while-up");
    env.stop_operator().unwrap();
    assert_controllers_work(&admin, "while-stopped");

    // The operator listens on another port than the one that is registered, which looks like a firewall.
    let hidden = ports::free().unwrap();
    let elsewhere = format!("--api-bind-address=127.0.0.1:{hidden}");
    env.start_operator_with(&[elsewhere]).unwrap();
    wait_metric("apiservice_withdrawals_total", |value| value >= 1.0);
    let selector = "--field-selector=reason=APIServiceUnreachable";
    let event = wait::until("the Event", wait::GENEROUS, || {
        let events = admin.json(&["get", "events", "-n", OPERATOR_NAMESPACE, selector]);
        Some(events.ok()?["items"][0]["message"].as_str()?.to_owned())
    })
    .unwrap();
    for part in [
        API_SERVICE,
        "FailedDiscoveryCheck",
        "NetworkPolicy",
        "It was removed",
    ] {
        assert!(event.contains(part), "{event}");
    }
    assert!(
        env.operator()
            .unwrap()
            .log()
            .contains("FailedDiscoveryCheck")
    );
    assert_controllers_work(&admin, "while-unreachable");

    let _open = testkit::Forwarder::between(env.api_port, hidden).unwrap();
    wait_metric("apiservice_available", |value| value == 1.0);
    wait::until_ok("the views", wait::GENEROUS, || {
        admin.run(&["get", "branchstatuses", "-A"])
    })
    .unwrap();
    env.stop_operator().unwrap();
}
