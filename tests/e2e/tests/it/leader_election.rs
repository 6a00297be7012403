//! Leader handover: no change is lost, and an old leader never overwrites its successor's commits.

use e2e::env::{EnvOptions, FOLDER, OPERATOR_NAMESPACE, REPOSITORY, TEAM, TestEnv};
use serde_json::json;
use testkit::{Forwarder, Kubeconfig, Process, Workbench, wait};

const FILE: &str = "team-a/configmaps/app.yaml";
const GONE: &str = "team-a/configmaps/gone.yaml";

fn apply(env: &TestEnv, value: &str) {
    let object = json!({
        "apiVersion": "v1", "kind": "ConfigMap",
        "metadata": {"name": "app", "namespace": TEAM}, "data": {"is": value},
    });
    env.admin.apply(&object.to_string()).unwrap();
}

fn wait_value(env: &TestEnv, value: &str) {
    let line = format!("is: {value}\n");
    env.wait_file(FILE, |text| text.contains(&line)).unwrap();
}

fn wait_log(process: &Process, words: &str) {
    let found = wait::until(words, wait::GENEROUS, || {
        process.log().contains(words).then_some(())
    });
    found.unwrap_or_else(|error| panic!("{error}: {}", process.log_tail()));
}

fn holder(env: &TestEnv) -> Option<String> {
    let get = ["get", "lease", "gitops-reverser", "-n", OPERATOR_NAMESPACE];
    let lease = env.admin.json(&get).unwrap();
    lease["spec"]["holderIdentity"].as_str().map(str::to_owned)
}

#[test]
fn a_successor_waits_until_the_leader_has_drained() {
    let mut env = TestEnv::start(EnvOptions::default()).unwrap();
    env.wait_ready("demo").unwrap();
    let first = holder(&env);
    let workbench = Workbench::new("successor").unwrap();
    let kubeconfig = env.operator_kubeconfig();
    let mut successor = env.start_second_operator(&workbench, kubeconfig).unwrap();
    wait_log(&successor, "waiting for the Lease");

    // Every push hangs until the file `go` exists.
    let slow = "#!/bin/sh\ntouch \"$GIT_DIR/pushing\"\nfor i in $(seq 1200); do [ -e \"$GIT_DIR/go\" ] && break; sleep 0.1; done\n";
    env.repository.install_hook("pre-receive", slow).unwrap();
    let repository = env.repository.path().to_owned();
    apply(&env, "v1");
    wait::until("the push of v1", wait::GENEROUS, || {
        repository.join("pushing").exists().then_some(())
    })
    .unwrap();
    let log = env.operator().unwrap().log_path().to_owned();
    let admin = env.control_plane.as_admin().unwrap();
    std::thread::scope(|scope| {
        let stopping = scope.spawn(|| env.stop_operator());
        let is_draining = || std::fs::read_to_string(&log).unwrap().contains("SIGTERM");
        wait::until("the drain", wait::GENEROUS, || is_draining().then_some(())).unwrap();
        let patch = [
            "patch",
            "configmap",
            "app",
            "-n",
            TEAM,
            "-p",
            r#"{"data":{"is":"v2"}}"#,
        ];
        admin.run(&patch).unwrap();
        let get = ["get", "lease", "gitops-reverser", "-n", OPERATOR_NAMESPACE];
        let lease = || admin.json(&get).unwrap()["spec"].clone();
        let before = lease();
        let renewed = wait::until("a renewal during the drain", wait::GENEROUS, || {
            Some(lease()).filter(|now| *now != before)
        });
        assert_eq!(
            renewed.unwrap()["holderIdentity"].as_str(),
            first.as_deref()
        );
        std::fs::write(repository.join("go"), "").unwrap();
        stopping.join().unwrap().unwrap();
    });
    wait_log(&successor, "acquired the Lease");
    wait_value(&env, "v2");
    assert!(successor.terminate(wait::GENEROUS).unwrap().success());
    assert_eq!(holder(&env), None, "the Lease is released");
}

#[test]
fn a_partitioned_leader_pushes_nothing_and_exits_once_it_is_replaced() {
    let options = EnvOptions::default();
    let control_plane = options.control_plane.clone().start().unwrap();
    let mut env = TestEnv::prepare(&options, control_plane).unwrap();
    let direct = env.operator_kubeconfig().clone();
    let server = env.control_plane.url();
    let forwarder = Forwarder::to(&server).unwrap();
    let path = env.control_plane.folder().join("operator-on-a-wire");
    std::fs::write(
        &path,
        direct.text().unwrap().replace(&server, &forwarder.url()),
    )
    .unwrap();
    env.set_operator_kubeconfig(Kubeconfig::existing(path));
    env.apply_mirror(&options).unwrap();
    env.start_operator().unwrap();
    env.wait_ready("demo").unwrap();

    // The holder keeps v1, which the Git host refuses, and retries it later.
    let refuse = "#!/bin/sh\nexit 1\n";
    env.repository.install_hook("pre-receive", refuse).unwrap();
    apply(&env, "v1");
    wait_log(env.operator().unwrap(), "the server refused the push");
    forwarder.cut();
    apply(&env, "v2");
    let workbench = Workbench::new("successor").unwrap();
    let mut successor = env.start_second_operator(&workbench, &direct).unwrap();
    wait_log(&successor, "acquired the Lease");
    env.repository.remove_hook("pre-receive").unwrap();
    wait_value(&env, "v2");
    wait_log(env.operator().unwrap(), "pushes are paused");
    let commits = env.repository.commits("main").unwrap();

    forwarder.repair();
    wait_log(env.operator().unwrap(), "has taken over Lease");
    wait::until("the exit", wait::GENEROUS, || env.check_operator().err()).unwrap();
    assert_eq!(env.repository.commits("main").unwrap(), commits);
    wait_value(&env, "v2");
    assert!(successor.terminate(wait::GENEROUS).unwrap().success());
}

#[test]
fn a_leader_writes_no_status_while_it_cannot_renew_its_lease() {
    let env = TestEnv::start(EnvOptions::default()).unwrap();
    env.wait_ready("demo").unwrap();
    let run = |words: &str| env.admin.run(&Vec::from_iter(words.split(' '))).unwrap();
    let role = format!("role/gitops-reverser-leader-election -n {OPERATOR_NAMESPACE}");
    let rules = run(&format!("get {role} -o jsonpath={{.rules}}"));
    run(&format!(r#"patch {role} -p {{"rules":[]}}"#));
    let mut edits = 0..;
    wait::until("the end of the term", wait::GENEROUS, || {
        apply(&env, &format!("v{}", edits.next()?));
        std::thread::sleep(std::time::Duration::from_secs(2));
        let log = env.operator().unwrap().log();
        log.contains("pushes are paused").then_some(())
    })
    .unwrap();

    let target = format!("gittarget/demo -n {TEAM}");
    let status = || run(&format!("get {target} -o jsonpath={{.status}}"));
    let before = status();
    run(&format!(
        r#"patch {target} --type=merge -p {{"spec":{{"suspend":true}}}}"#
    ));
    wait_log(env.operator().unwrap(), "writes are paused");
    assert_eq!(status(), before);

    run(&format!(r#"patch {role} -p {{"rules":{rules}}}"#));
    run(&format!(
        "wait {target} --for=jsonpath={{.status.observedGeneration}}=2 --timeout=120s"
    ));
}

#[test]
fn shutdown_waits_for_a_git_outage_to_end_unless_the_journal_is_persistent() {
    let options = EnvOptions::default();
    let control_plane = options.control_plane.clone().start().unwrap();
    let mut env = TestEnv::prepare(&options, control_plane).unwrap();
    let forwarder = Forwarder::to(&env.git.address().to_string()).unwrap();
    let address = forwarder.url().replace("https:", "http:");
    let url = format!("{address}/{REPOSITORY}.git");
    env.apply_mirror_of(&options, &url).unwrap();
    let admin = env.admin.clone();
    let run = |words: &str| admin.run(&Vec::from_iter(words.split(' ')));
    run(&format!("create configmap gone -n {TEAM}")).unwrap();
    let wait_pending = |count: usize| {
        let get = format!("get branchstatus main -n {TEAM} -o jsonpath={{.status.pendingObjects}}");
        let shown = || run(&get).ok().filter(|shown| *shown == count.to_string());
        wait::until(format!("{count} pending objects"), wait::GENEROUS, shown).unwrap();
    };

    let persistent = ["--data-dir-persistent".to_owned()];
    env.start_operator_with(&persistent).unwrap();
    env.wait_ready("demo").unwrap();
    forwarder.cut();
    apply(&env, "v1");
    wait_pending(1);
    env.stop_operator_within(wait::GENEROUS).unwrap();
    forwarder.repair();
    env.start_operator().unwrap();
    wait_value(&env, "v1");
    env.wait_ready("demo").unwrap();
    wait_pending(0);

    env.wait_file(GONE, |_| true).unwrap();
    forwarder.cut();
    apply(&env, "v2");
    wait_pending(1);
    let log = env.operator().unwrap().log_path().to_owned();
    let signals = || {
        std::fs::read_to_string(&log)
            .unwrap()
            .matches("SIGTERM")
            .count()
    };
    let before = signals();
    std::thread::scope(|scope| {
        let stopping = scope.spawn(|| env.stop_operator());
        wait::until("the drain", wait::GENEROUS, || {
            (signals() > before).then_some(())
        })
        .unwrap();
        run(&format!("delete configmap gone -n {TEAM}")).unwrap();
        wait_pending(2);
        forwarder.repair();
        stopping.join().unwrap().unwrap();
    });
    let show = |path: &str| env.repository.file("main", &format!("{FOLDER}/{path}"));
    assert!(show(FILE).unwrap().contains("is: v2"));
    assert!(show(GONE).is_err());
}
