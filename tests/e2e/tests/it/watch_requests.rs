//! The operator's watch requests, checked in the audit log. Only real changes become commits.

use e2e::env::{EnvOptions, TEAM, TestEnv};
use e2e::metrics::Scrape;
use serde_json::{Value, json};
use testkit::{ControlPlane, Forwarder, Kubeconfig, wait};

const OBJECTS: usize = 1_000;
const NOISE: usize = 200;
/// Real changes in each round.
const CHANGES: usize = 4;
const DISCONNECTS: usize = 3;

#[test]
fn watches_reconnect_without_list_requests_and_each_change_is_one_commit() {
    let options = EnvOptions {
        control_plane: ControlPlane::builder().audit_log(),
        idle_timeout: "0s".to_owned(),
        ..EnvOptions::default()
    };
    let control_plane = options.control_plane.clone().start().unwrap();
    let mut env = TestEnv::prepare(&options, control_plane).unwrap();
    let forwarder = Forwarder::to(&env.control_plane.url()).unwrap();
    route_operator_through(&mut env, &forwarder);
    env.apply_mirror(&options).unwrap();
    create_objects(&env);
    env.start_operator().unwrap();
    env.wait_synced("demo").unwrap();
    let mut wanted = env.repository.commits("main").unwrap().len();
    assert_eq!(sessions(&env), [WatchStart::StreamingList]);
    for round in 0..DISCONNECTS {
        make_noise(&env, round);
        let first = round * (CHANGES + 1);
        (first..first + CHANGES).for_each(|number| change(&env, number));
        wanted += CHANGES;
        wait_commits(&env, wanted);
        assert!(forwarder.cut() > 0, "the operator bypassed the forwarder");
        change(&env, first + CHANGES);
        wanted += 1;
        forwarder.repair();
        wait::until("the next session", wait::GENEROUS, || {
            (sessions(&env).len() == 2 * round + 3).then_some(())
        })
        .unwrap();
        wait_commits(&env, wanted);
    }
    check_sessions(&env);
    let noise = Scrape::of(env.metrics_port)
        .unwrap()
        .sum("watch_events_total", &["resource=\"configmaps\""]);
    let least = NOISE * DISCONNECTS + (CHANGES + 1) * DISCONNECTS;
    assert!(
        noise >= least as f64,
        "the noise was seen: {noise} of {least}"
    );
    restart_of_the_api_server(&env, wanted);
    env.stop_operator().unwrap();
    assert_eq!(env.repository.commits("main").unwrap().len(), wanted + 1);
}

/// A restarted server may reject our resourceVersion, so one streaming relist is allowed. It must cause no commit.
fn restart_of_the_api_server(env: &TestEnv, before: usize) {
    let sessions_before = sessions(env).len();
    env.control_plane.stop_api_server();
    env.control_plane.restart_api_server().unwrap();
    change(env, OBJECTS - 1);
    wait_commits(env, before + 1);
    assert_eq!(lists(env), Vec::<String>::new());
    let later = &sessions(env)[sessions_before..];
    let relists = later
        .iter()
        .filter(|watch_start| **watch_start == WatchStart::StreamingList)
        .count();
    assert!(!later.is_empty() && relists <= 1, "{later:?}");
}

fn check_sessions(env: &TestEnv) {
    let sessions = sessions(env);
    eprintln!("sessions: {sessions:?}");
    assert_eq!(sessions.len(), 1 + 2 * DISCONNECTS);
    assert_eq!(sessions[0], WatchStart::StreamingList);
    for after_cut in sessions[1..].chunks(2) {
        let [WatchStart::StreamingList, WatchStart::From(version)] = after_cut else {
            panic!("{after_cut:?} instead of a streaming list and the history");
        };
        assert!(version.parse::<u64>().unwrap() > 0, "{version}");
    }
    assert_eq!(lists(env), Vec::<String>::new(), "nothing is listed");
}

fn route_operator_through(env: &mut TestEnv, forwarder: &Forwarder) {
    let text = env.operator_kubeconfig().text().unwrap();
    let server = env.control_plane.url();
    assert!(text.contains(&server), "the kubeconfig names the server");
    let path = env.control_plane.folder().join("operator-on-a-wire");
    std::fs::write(&path, text.replace(&server, &forwarder.url())).unwrap();
    env.set_operator_kubeconfig(Kubeconfig::existing(path));
}

fn create_objects(env: &TestEnv) {
    let items: Vec<Value> = (0..OBJECTS)
        .map(|number| {
            let noise = if number < NOISE { "yes" } else { "no" };
            json!({
                "apiVersion": "v1", "kind": "ConfigMap",
                "metadata": {
                    "name": format!("object-{number}"),
                    "namespace": TEAM,
                    "labels": {"noise": noise},
                },
                "data": {"number": number.to_string()},
            })
        })
        .collect();
    let list = json!({"apiVersion": "v1", "kind": "List", "items": items}).to_string();
    env.admin
        .run_with_input(&["create", "-f", "-"], &list)
        .unwrap();
}

/// Updates only an annotation that sanitizing removes.
fn make_noise(env: &TestEnv, round: usize) {
    let revision = format!("deployment.kubernetes.io/revision={round}");
    let selected = ["-n", TEAM, "-l", "noise=yes"];
    let annotate = ["annotate", "configmaps", "--overwrite", &revision];
    env.admin
        .run(&[annotate.as_slice(), &selected].concat())
        .unwrap();
}

fn change(env: &TestEnv, number: usize) {
    let name = format!("object-{number}");
    let patch = json!({"data": {"changed": "yes"}}).to_string();
    let patched = ["patch", "configmap", &name, "-n", TEAM];
    let arguments = [patched.as_slice(), &["--type=merge", "-p", &patch]].concat();
    wait::until_ok("the change to be taken", wait::GENEROUS, || {
        env.admin.run(&arguments)
    })
    .unwrap();
}

fn wait_commits(env: &TestEnv, wanted: usize) {
    wait::until("every change as its own commit", wait::GENEROUS, || {
        let commits = env.repository.commits("main").ok()?;
        (commits.len() >= wanted).then_some(())
    })
    .unwrap();
    let commits = env.repository.commits("main").unwrap();
    assert_eq!(
        commits.len(),
        wanted,
        "one commit for each real change, none for noise"
    );
}

/// How a watch of the mirrored collection was opened.
#[derive(Debug, PartialEq, Eq)]
enum WatchStart {
    /// With initial events.
    StreamingList,
    /// From a version that was seen before.
    From(String),
}

/// Returns the operator's ConfigMap requests, except those for the front proxy's ConfigMap.
fn requests(env: &TestEnv) -> Vec<Value> {
    let events = env.control_plane.audit_events().unwrap();
    let ours = |event: &Value| {
        event["user"]["username"]
            .as_str()
            .is_some_and(|name| name.starts_with("system:serviceaccount:gitops-reverser:"))
            && event["objectRef"]["resource"] == "configmaps"
    };
    let of_the_proxy = |event: &Value| {
        let address = event["requestURI"].as_str().unwrap_or_default();
        let by_name = address.contains("metadata.name%3Dextension-apiserver-authentication")
            || event["objectRef"]["name"] == "extension-apiserver-authentication";
        event["objectRef"]["namespace"] == "kube-system" && by_name
    };
    events
        .into_iter()
        .filter(|event| ours(event) && !of_the_proxy(event))
        .collect()
}

/// Returns the watches that the API server answered, in their order. Each is of the mirrored namespace.
fn sessions(env: &TestEnv) -> Vec<WatchStart> {
    let watches = requests(env).into_iter().filter(|event| {
        event["verb"] == "watch"
            && event["stage"] == "ResponseStarted"
            && event["responseStatus"]["code"] == 200
    });
    watches
        .map(|event| {
            assert_eq!(event["objectRef"]["namespace"], TEAM, "{event}");
            watch_start(event["requestURI"].as_str().unwrap())
        })
        .collect()
}

fn watch_start(address: &str) -> WatchStart {
    let (_, query) = address.split_once('?').unwrap();
    let value = |name: &str| {
        query
            .split('&')
            .filter_map(|pair| pair.split_once('='))
            .find_map(|(key, value)| (key == name).then(|| value.to_owned()))
    };
    match (
        value("sendInitialEvents").as_deref(),
        value("resourceVersion"),
    ) {
        (Some("true"), _) => WatchStart::StreamingList,
        (_, Some(version)) => WatchStart::From(version),
        _ => panic!("a watch without a starting point: {address}"),
    }
}

/// Returns the lists of any ConfigMaps that the operator asked for, answered or not.
fn lists(env: &TestEnv) -> Vec<String> {
    requests(env)
        .iter()
        .filter(|event| event["verb"] == "list")
        .map(|event| event["requestURI"].as_str().unwrap_or_default().to_owned())
        .collect()
}
