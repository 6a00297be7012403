//! A target's status and Events from its start to the deletion of its namespace.

use std::collections::BTreeSet;
use std::fmt;
use std::io::{BufRead as _, BufReader};
use std::process::Stdio;
use std::time::Instant;

use e2e::stage::{FOLDER, GIT_USER, OPERATOR_NAMESPACE, REPOSITORY, Setting, Stage, TEAM};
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
fn start_without_mirror(setting: &Setting, names: &[String]) -> Stage {
    let control_plane = setting.control_plane.clone().start().unwrap();
    let mut stage = Stage::prepare(setting, control_plane).unwrap();
    stage.start_operator().unwrap();
    stage.admin.run(&["create", "namespace", TEAM]).unwrap();
    let items: Vec<Value> = names.iter().map(|name| config_map(name)).collect();
    let list = json!({"apiVersion": "v1", "kind": "List", "items": items});
    stage.admin.apply(&list.to_string()).unwrap();
    let provider = stage.conditions(OPERATOR_NAMESPACE, "kubeprovider/local");
    provider
        .wait("Ready", |found| found.status == "True")
        .unwrap();
    stage
}

fn warnings(stage: &Stage) -> Vec<String> {
    let get = ["get", "events", "-A", "--field-selector=type=Warning"];
    let events = stage.admin.json(&get).unwrap();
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

fn wait_warning(stage: &Stage, words: &[&str]) {
    let matches = |warning: &String| words.iter().all(|word| warning.contains(word));
    let found = wait::until(format!("a Warning with {words:?}"), wait::GENEROUS, || {
        warnings(stage).into_iter().find(matches)
    });
    found.unwrap_or_else(|error| panic!("{error}: {:#?}", warnings(stage)));
}

fn wait_removed(stage: &Stage, name: &str) {
    wait::until(format!("{name} to leave Git"), wait::GENEROUS, || {
        let files = stage.repository.files("main").ok()?;
        (!files.contains(&path(name))).then_some(())
    })
    .unwrap_or_else(|error| panic!("{error}: {}", stage.explain("demo")));
}

fn patch_target(stage: &Stage, patch: &Value) {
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
    stage.admin.run(&command).unwrap();
}

/// Returns the milliseconds from the creation of the last of the four objects to Ready.
fn create_mirror_and_time_it(stage: &Stage, setting: &Setting) -> u128 {
    let columns =
        r#"-o=jsonpath={.metadata.name} {.status.conditions[?(@.type=="Ready")].status}{"\n"}"#;
    let mut watch = stage.admin.command();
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
    stage.apply_mirror(setting).unwrap();
    let created = Instant::now();
    let mut lines = BufReader::new(watch.stdout.take().unwrap()).lines();
    let is_ready = lines.any(|line| line.unwrap() == "demo True");
    let elapsed = created.elapsed();
    watch.kill().unwrap();
    watch.wait().unwrap();
    assert!(is_ready, "{}", stage.explain("demo"));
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
fn a_healthy_start_is_quiet_and_an_overwritten_commit_and_a_wrong_password_are_not() {
    let setting = Setting::default();
    let mut stage = start_without_mirror(&setting, &["app".to_owned()]);
    let took = create_mirror_and_time_it(&stage, &setting);
    println!("from creating provider, branch, target and rule to Ready: {took} ms");
    let rule = stage.conditions(TEAM, "watchrule/configmaps");
    rule.wait("Ready", |found| found.status == "True").unwrap();
    let log = stage.operator().unwrap().log();
    assert!(log.contains(r#""target":"team-a/demo""#), "{log}");
    for line in log.lines().filter(|line| line.ends_with('}')) {
        let mut line = serde_json::Deserializer::from_str(line);
        line.deserialize_map(UniqueKeys).unwrap();
    }
    // Stopping writes every Event that waits.
    stage.stop_operator().unwrap();
    stage.start_operator().unwrap();
    stage.wait_current("demo").unwrap();
    assert_eq!(warnings(&stage), Vec::<String>::new());

    let clone = stage.git.clone(REPOSITORY).unwrap();
    let text = clone.read(&path("app")).unwrap();
    clone
        .write(&path("app"), &text.replace("is: live", "is: reviewed"))
        .unwrap();
    clone.commit("not applied yet").unwrap();
    clone.push().unwrap();
    let theirs = clone.head().unwrap();
    stage
        .admin
        .run(&["label", "configmap", "app", "-n", TEAM, "a=b"])
        .unwrap();
    wait_warning(
        &stage,
        &["GitTarget", "CommitOverwritten", &theirs[..7], &path("app")],
    );

    stage.git.set_access(Access::basic(GIT_USER, "rotated"));
    stage
        .admin
        .run(&["label", "configmap", "app", "-n", TEAM, "c=d"])
        .unwrap();
    let target = stage.conditions(TEAM, "gittarget/demo");
    let first = target
        .wait("Ready", |found| found.status == "False")
        .unwrap();
    assert_ne!(first.reason, "Progressing", "{first:?}");
    target
        .wait_for("Stalled", ["True", "PushSessionFailed", ""])
        .unwrap();
    wait_warning(&stage, &["GitTarget", "PushSessionFailed"]);
    stage.kill_operator();
}

#[test]
fn a_fixed_folder_gets_its_deletes_and_spec_changes_list_again() {
    let setting = Setting::default();
    let mut stage = start_without_mirror(&setting, &["app", "doomed"].map(str::to_owned));
    stage.apply_mirror(&setting).unwrap();
    stage.wait_ready("demo").unwrap();
    let clone = stage.git.clone(REPOSITORY).unwrap();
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
    stage
        .admin
        .run(&["delete", "configmap", "doomed", "-n", TEAM])
        .unwrap();
    let target = stage.conditions(TEAM, "gittarget/demo");
    target
        .wait_for("Ready", ["False", "UnsupportedContent", "broken.yaml"])
        .unwrap();
    // The delete is in the journal, and nothing in the cluster announces the fix.
    stage.kill_operator();
    stage.start_operator().unwrap();
    wait::until("the refusal after the restart", wait::GENEROUS, || {
        stage
            .operator()
            .unwrap()
            .log()
            .contains("broken.yaml")
            .then_some(())
    })
    .unwrap();
    push(&broken, None);
    wait_removed(&stage, "doomed");
    stage.wait_current("demo").unwrap();

    push(&path("app"), None);
    let requested = json!({"reconcile.configbutler.ai/requestedAt": "now"});
    let window = json!({"window": {"idleTimeout": "2s"}});
    patch_target(
        &stage,
        &json!({"metadata": {"annotations": requested}, "spec": {"commit": window}}),
    );
    stage
        .wait_file("team-a/configmaps/app.yaml", |_| true)
        .unwrap();

    push(&path("orphan"), Some(&config_map("orphan").to_string()));
    patch_target(&stage, &json!({"spec": {"prune": {"mode": "Always"}}}));
    wait_removed(&stage, "orphan");
    stage.stop_operator().unwrap();
}

#[test]
fn deleting_the_namespace_of_a_target_removes_nothing_from_its_folder() {
    let setting = Setting {
        control_plane: ControlPlane::builder().controllers(Controllers::Cluster),
        idle_timeout: "0s".to_owned(),
        prune: "Always".to_owned(),
        ..Setting::default()
    };
    let names: Vec<String> = (0..25).map(|number| format!("c{number}")).collect();
    let mut stage = start_without_mirror(&setting, &names);
    stage.apply_mirror(&setting).unwrap();
    stage.wait_ready("demo").unwrap();
    let files = stage.repository.files("main").unwrap();
    assert!(names.iter().all(|name| files.contains(&path(name))));

    stage
        .admin
        .run(&["delete", "namespace", TEAM, "--wait=false"])
        .unwrap();
    // The namespace controller may delete the target first, so one delete is made to come before that.
    wait::until("the target to notice or to go", wait::GENEROUS, || {
        let ready = stage.conditions(TEAM, "gittarget/demo").get("Ready");
        let is_unaware =
            ready.is_ok_and(|it| it.is_some_and(|it| !it.message.contains("terminating")));
        (!is_unaware).then_some(())
    })
    .unwrap();
    stage
        .admin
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
        stage
            .admin
            .run(&left)
            .ok()
            .filter(|names| names.trim().is_empty())
    })
    .unwrap();
    stage.stop_operator().unwrap();
    assert_eq!(stage.repository.files("main").unwrap(), files);
}
