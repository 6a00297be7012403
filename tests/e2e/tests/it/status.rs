//! A target's status and Events from its start to the deletion of its namespace.

use std::collections::BTreeSet;
use std::fmt;
use std::io::{BufRead as _, BufReader};
use std::process::Stdio;
use std::time::Instant;

use e2e::env::{EnvOptions, FOLDER, GIT_USER, OPERATOR_NAMESPACE, REPOSITORY, TEAM, TestEnv};
use serde::de::{Deserializer as _, IgnoredAny, MapAccess, Visitor};
use serde_json::{Value, json};
use testkit::git::Access;
use testkit::{ControlPlane, Controllers, wait};

fn config_map(name: &str) -> Value {
    json!({
        "apiVersion": "v1", "kind": "ConfigMap",
        "metadata": {"name": name, "namespace": TEAM}, "data": {"is": "live"},
    })
}

fn path(name: &str) -> String {
    format!("{FOLDER}/{TEAM}/configmaps/{name}.yaml")
}

/// Starts the operator and creates the namespace with these ConfigMaps, but no mirror yet.
fn start_without_mirror(options: &EnvOptions, names: &[String]) -> TestEnv {
    let control_plane = options.control_plane.clone().start().unwrap();
    let mut env = TestEnv::prepare(options, control_plane).unwrap();
    env.start_operator().unwrap();
    env.admin.run(&["create", "namespace", TEAM]).unwrap();
    let items: Vec<Value> = names.iter().map(|name| config_map(name)).collect();
    let list = json!({"apiVersion": "v1", "kind": "List", "items": items});
    env.admin.apply(&list.to_string()).unwrap();
    let provider = env.conditions(OPERATOR_NAMESPACE, "kubeprovider/local");
    provider
        .wait("Ready", |found| found.status == "True")
        .unwrap();
    env
}

fn warnings(env: &TestEnv) -> Vec<String> {
    let get = ["get", "events", "-A", "--field-selector=type=Warning"];
    let events = env.admin.json(&get).unwrap();
    let all = events["items"].as_array().unwrap().iter();
    all.filter(|event| event["reportingComponent"] == "gitops-reverser")
        .map(|event| {
            format!(
                "{} {}: {}",
                event["involvedObject"]["kind"], event["reason"], event["message"]
            )
        })
        .collect()
}

fn wait_warning(env: &TestEnv, words: &[&str]) {
    let matches = |warning: &String| words.iter().all(|word| warning.contains(word));
    let found = wait::until(format!("a Warning with {words:?}"), wait::GENEROUS, || {
        warnings(env).into_iter().find(matches)
    });
    found.unwrap_or_else(|error| panic!("{error}: {:#?}", warnings(env)));
}

fn wait_removed(env: &TestEnv, name: &str) {
    wait::until(format!("{name} to leave Git"), wait::GENEROUS, || {
        let files = env.repository.files("main").ok()?;
        (!files.contains(&path(name))).then_some(())
    })
    .unwrap_or_else(|error| panic!("{error}: {}", env.explain("demo")));
}

fn patch_target(env: &TestEnv, patch: &Value) {
    let command = [
        "patch",
        "gittarget",
        "demo",
        "-n",
        TEAM,
        "--type=merge",
        "-p",
        &patch.to_string(),
    ];
    env.admin.run(&command).unwrap();
}

/// Returns the milliseconds from the creation of the last of the four objects to Ready.
fn create_mirror_and_time_it(env: &TestEnv, options: &EnvOptions) -> u128 {
    let columns =
        r#"-o=jsonpath={.metadata.name} {.status.conditions[?(@.type=="Ready")].status}{"\n"}"#;
    let mut watch = env.admin.command();
    watch.args([
        "get",
        "gittargets",
        "-n",
        TEAM,
        "--watch",
        "--request-timeout=120s",
        columns,
    ]);
    let mut watch = watch.stdout(Stdio::piped()).spawn().unwrap();
    env.apply_mirror(options).unwrap();
    let created = Instant::now();
    let mut lines = BufReader::new(watch.stdout.take().unwrap()).lines();
    let is_ready = lines.any(|line| line.unwrap() == "demo True");
    let elapsed = created.elapsed();
    watch.kill().unwrap();
    watch.wait().unwrap();
    assert!(is_ready, "{}", env.explain("demo"));
    elapsed.as_millis()
}

/// Fails on a JSON object that has a key twice.
struct UniqueKeys;

impl<'de> Visitor<'de> for UniqueKeys {
    type Value = ();

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<(), A::Error> {
        let mut keys = BTreeSet::new();
        while let Some((key, IgnoredAny)) = map.next_entry::<String, _>()? {
            assert!(keys.insert(key.clone()), "{key} appears twice");
        }
        Ok(())
    }
}

#[test]
fn warnings_are_emitted_for_overwrites_and_auth_failures_but_not_at_startup() {
    let options = EnvOptions::default();
    let mut env = start_without_mirror(&options, &["app".to_owned()]);
    let took = create_mirror_and_time_it(&env, &options);
    println!("from creating provider, branch, target and rule to Ready: {took} ms");
    let rule = env.conditions(TEAM, "watchrule/configmaps");
    rule.wait("Ready", |found| found.status == "True").unwrap();
    let log = env.operator().unwrap().log();
    assert!(log.contains(r#""target":"team-a/demo""#), "{log}");
    for line in log.lines().filter(|line| line.ends_with('}')) {
        let mut line = serde_json::Deserializer::from_str(line);
        line.deserialize_map(UniqueKeys).unwrap();
    }
    // Stopping writes every Event that waits.
    env.stop_operator().unwrap();
    env.start_operator().unwrap();
    env.wait_synced("demo").unwrap();
    assert_eq!(warnings(&env), Vec::<String>::new());

    let clone = env.git.clone(REPOSITORY).unwrap();
    let text = clone.read(&path("app")).unwrap();
    clone
        .write(&path("app"), &text.replace("is: live", "is: reviewed"))
        .unwrap();
    clone.commit("not applied yet").unwrap();
    clone.push().unwrap();
    let theirs = clone.head().unwrap();
    env.admin
        .run(&["label", "configmap", "app", "-n", TEAM, "a=b"])
        .unwrap();
    wait_warning(
        &env,
        &["GitTarget", "CommitOverwritten", &theirs[..7], &path("app")],
    );

    env.git.set_access(Access::basic(GIT_USER, "rotated"));
    env.admin
        .run(&["label", "configmap", "app", "-n", TEAM, "c=d"])
        .unwrap();
    let target = env.conditions(TEAM, "gittarget/demo");
    let first = target
        .wait("Ready", |found| found.status == "False")
        .unwrap();
    assert_ne!(first.reason, "Progressing", "{first:?}");
    target
        .wait_for("Stalled", ["True", "PushSessionFailed", ""])
        .unwrap();
    wait_warning(&env, &["GitTarget", "PushSessionFailed"]);
    env.kill_operator();
}

#[test]
fn deletes_apply_once_a_folder_is_fixed_and_spec_changes_trigger_a_relist() {
    let options = EnvOptions::default();
    let mut env = start_without_mirror(&options, &["app", "doomed"].map(str::to_owned));
    env.apply_mirror(&options).unwrap();
    env.wait_ready("demo").unwrap();
    let clone = env.git.clone(REPOSITORY).unwrap();
    let push = |path: &str, content: Option<&str>| {
        clone.pull().unwrap();
        match content {
            Some(content) => clone.write(path, content).unwrap(),
            None => clone.remove(path).unwrap(),
        }
        clone.commit("by hand").unwrap();
        clone.push().unwrap();
    };
    let broken = format!("{FOLDER}/broken.yaml");
    push(&broken, Some("a: [\n"));
    env.admin
        .run(&["delete", "configmap", "doomed", "-n", TEAM])
        .unwrap();
    let target = env.conditions(TEAM, "gittarget/demo");
    target
        .wait_for("Ready", ["False", "UnsupportedContent", "broken.yaml"])
        .unwrap();
    // The delete is in the journal, and nothing in the cluster announces the fix.
    env.kill_operator();
    env.start_operator().unwrap();
    wait::until("the refusal after the restart", wait::GENEROUS, || {
        env.operator()
            .unwrap()
            .log()
            .contains("broken.yaml")
            .then_some(())
    })
    .unwrap();
    push(&broken, None);
    wait_removed(&env, "doomed");
    env.wait_synced("demo").unwrap();

    push(&path("app"), None);
    let requested = json!({"reconcile.configbutler.ai/requestedAt": "now"});
    let window = json!({"window": {"idleTimeout": "2s"}});
    patch_target(
        &env,
        &json!({"metadata": {"annotations": requested}, "spec": {"commit": window}}),
    );
    env.wait_file("team-a/configmaps/app.yaml", |_| true)
        .unwrap();

    push(&path("orphan"), Some(&config_map("orphan").to_string()));
    patch_target(&env, &json!({"spec": {"prune": {"mode": "Always"}}}));
    wait_removed(&env, "orphan");
    env.stop_operator().unwrap();
}

#[test]
fn deleting_the_namespace_of_a_target_removes_nothing_from_its_folder() {
    let options = EnvOptions {
        control_plane: ControlPlane::builder().controllers(Controllers::Cluster),
        idle_timeout: "0s".to_owned(),
        prune: "Always".to_owned(),
        ..EnvOptions::default()
    };
    let names: Vec<String> = (0..25).map(|number| format!("c{number}")).collect();
    let mut env = start_without_mirror(&options, &names);
    env.apply_mirror(&options).unwrap();
    env.wait_ready("demo").unwrap();
    let files = env.repository.files("main").unwrap();
    assert!(names.iter().all(|name| files.contains(&path(name))));

    env.admin
        .run(&["delete", "namespace", TEAM, "--wait=false"])
        .unwrap();
    // The namespace controller may delete the target first, so one delete is made to come before that.
    wait::until("the target to notice or to go", wait::GENEROUS, || {
        let ready = env.conditions(TEAM, "gittarget/demo").get("Ready");
        let is_unaware =
            ready.is_ok_and(|it| it.is_some_and(|it| !it.message.contains("terminating")));
        (!is_unaware).then_some(())
    })
    .unwrap();
    env.admin
        .run(&[
            "delete",
            "configmap",
            "c0",
            "-n",
            TEAM,
            "--ignore-not-found",
        ])
        .unwrap();
    wait::until("the namespace to be emptied", wait::GENEROUS, || {
        let left = [
            "get",
            "configmaps,gittargets,gitbranches",
            "-n",
            TEAM,
            "-o",
            "name",
        ];
        env.admin
            .run(&left)
            .ok()
            .filter(|names| names.trim().is_empty())
    })
    .unwrap();
    env.stop_operator().unwrap();
    assert_eq!(env.repository.files("main").unwrap(), files);
}

#[test]
fn a_deletion_during_a_suspension_is_reported_across_a_restart_until_its_object_is_back() {
    let options = EnvOptions::default();
    let mut env = start_without_mirror(&options, &["gone".to_owned()]);
    env.apply_mirror(&options).unwrap();
    let wait = |env: &TestEnv, expected| {
        env.conditions(TEAM, "gittarget/demo")
            .wait_for("InSync", expected)
            .unwrap()
    };
    wait(&env, ["True", "Succeeded", ""]);
    patch_target(&env, &json!({"spec": {"suspend": true}}));
    wait(&env, ["False", "Suspended", ""]);
    env.admin
        .run(&["delete", "configmap/gone", "-n", TEAM])
        .unwrap();
    wait::until("the deletion to be in the status", wait::GENEROUS, || {
        let target = env
            .admin
            .json(&["get", "gittarget/demo", "-n", TEAM])
            .ok()?;
        (target["status"]["unwritten"]["count"] == 1).then_some(())
    })
    .unwrap();
    env.stop_operator().unwrap();
    patch_target(&env, &json!({"spec": {"suspend": false}}));
    env.start_operator().unwrap();
    wait(&env, ["False", "ChangesNotWritten", "/gone: Suspended"]);
    let gauge = || {
        let labels = ["gittarget_name=\"demo\"", "reason=\"Suspended\""];
        e2e::metrics::Scrape::of(env.metrics_port)
            .unwrap()
            .sum("git_unwritten_changes", &labels)
    };
    assert_eq!(gauge(), 1.0);
    env.admin.apply(&config_map("gone").to_string()).unwrap();
    wait(&env, ["True", "Succeeded", ""]);
    assert_eq!(gauge(), 0.0);
}

#[test]
fn a_commit_makes_in_sync_unknown_until_git_and_the_cluster_agree() {
    let options = EnvOptions::default();
    let env = start_without_mirror(&options, &["drifted".to_owned()]);
    env.apply_mirror(&options).unwrap();
    let written = |name: &str| env.wait_file(&format!("{TEAM}/configmaps/{name}.yaml"), |_| true);
    let text = written("drifted").unwrap();
    let clone = env.git.clone(REPOSITORY).unwrap();
    for (value, expected) in [
        ("pushed", ["Unknown", "GitAhead", "/drifted"]),
        ("live", ["True", "Succeeded", ""]),
    ] {
        clone.pull().unwrap();
        clone
            .write(&path("drifted"), text.replace("live", value).as_str())
            .unwrap();
        clone.commit("Change a value").unwrap();
        clone.push().unwrap();
        // The push of another object finds the commit.
        env.admin.apply(&config_map(value).to_string()).unwrap();
        written(value).unwrap();
        env.conditions(TEAM, "gittarget/demo")
            .wait_for("InSync", expected)
            .unwrap();
    }
}
