//! The end of a leader: it loses no change, and its older state never lands on top of a successor's.

use e2e::stage::{FOLDER, OPERATOR_NAMESPACE, REPOSITORY, Setting, Stage, TEAM};
use serde_json::json;
use testkit::{Forwarder, Kubeconfig, Process, Workbench, wait};

const FILE: &str = "team-a/configmaps/app.yaml";
const GONE: &str = "team-a/configmaps/gone.yaml";

fn apply(stage: &Stage, value: &str) {
    let object = json!({
        "apiVersion": "v1", "kind": "ConfigMap",
        "metadata": {"name": "app", "namespace": TEAM}, "data": {"is": value},
    });
    stage.admin.apply(&object.to_string()).unwrap();
}

fn wait_value(stage: &Stage, value: &str) {
    let line = format!("is: {value}\n");
    stage.wait_file(FILE, |text| text.contains(&line)).unwrap();
}

fn wait_log(process: &Process, words: &str) {
    let found = wait::until(words, wait::GENEROUS, || {
        process.log().contains(words).then_some(())
    });
    found.unwrap_or_else(|error| panic!("{error}: {}", process.log_tail()));
}

fn holder(stage: &Stage) -> Option<String> {
    let get = ["get", "lease", "gitops-reverser", "-n", OPERATOR_NAMESPACE];
    let lease = stage.admin.json(&get).unwrap();
    lease["spec"]["holderIdentity"].as_str().map(str::to_owned)
}

#[test]
fn a_successor_waits_for_the_drain_of_the_holder() {
    let mut stage = Stage::start(Setting::default()).unwrap();
    stage.wait_ready("demo").unwrap();
    let first = holder(&stage);
    let workbench = Workbench::new("successor").unwrap();
    let kubeconfig = stage.operator_kubeconfig();
    let mut successor = stage.start_second_operator(&workbench, kubeconfig).unwrap();
    wait_log(&successor, "waiting for the Lease");

    // Every push hangs until the file `go` exists.
    let slow = "#!/bin/sh\ntouch \"$GIT_DIR/pushing\"\nfor i in $(seq 1200); do [ -e \"$GIT_DIR/go\" ] && break; sleep 0.1; done\n";
    stage.repository.install_hook("pre-receive", slow).unwrap();
    let repository = stage.repository.path().to_owned();
    apply(&stage, "v1");
    wait::until("the push of v1", wait::GENEROUS, || {
        repository.join("pushing").exists().then_some(())
    })
    .unwrap();
    let log = stage.operator().unwrap().log_path().to_owned();
    let admin = stage.control_plane.as_admin().unwrap();
    std::thread::scope(|scope| {
        let stopping = scope.spawn(|| stage.stop_operator());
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
    wait_value(&stage, "v2");
    assert!(successor.terminate(wait::GENEROUS).unwrap().success());
    assert_eq!(holder(&stage), None, "the Lease is released");
}

#[test]
fn a_holder_that_is_cut_off_pushes_nothing_and_exits_once_it_is_replaced() {
    let setting = Setting {
        values: json!({"leaderElection": {"leaseDuration": "6s"}}),
        ..Setting::default()
    };
    let control_plane = setting.control_plane.clone().start().unwrap();
    let mut stage = Stage::prepare(&setting, control_plane).unwrap();
    let direct = stage.operator_kubeconfig().clone();
    let server = stage.control_plane.url();
    let wire = Forwarder::to(&server).unwrap();
    let path = stage.control_plane.folder().join("operator-on-a-wire");
    std::fs::write(&path, direct.text().unwrap().replace(&server, &wire.url())).unwrap();
    stage.set_operator_kubeconfig(Kubeconfig::existing(path));
    stage.apply_mirror(&setting).unwrap();
    stage.start_operator().unwrap();
    stage.wait_ready("demo").unwrap();

    // The holder keeps v1, which the Git host refuses, and retries it later.
    let refuse = "#!/bin/sh\nexit 1\n";
    stage
        .repository
        .install_hook("pre-receive", refuse)
        .unwrap();
    apply(&stage, "v1");
    wait_log(stage.operator().unwrap(), "the server refused the push");
    wire.cut();
    apply(&stage, "v2");
    let workbench = Workbench::new("successor").unwrap();
    let mut successor = stage.start_second_operator(&workbench, &direct).unwrap();
    wait_log(&successor, "acquired the Lease");
    stage.repository.remove_hook("pre-receive").unwrap();
    wait_value(&stage, "v2");
    wait_log(stage.operator().unwrap(), "pushes are paused");
    let commits = stage.repository.commits("main").unwrap();

    wire.repair();
    wait_log(stage.operator().unwrap(), "has taken over Lease");
    wait::until("the exit", wait::GENEROUS, || stage.check_operator().err()).unwrap();
    assert_eq!(stage.repository.commits("main").unwrap(), commits);
    wait_value(&stage, "v2");
    assert!(successor.terminate(wait::GENEROUS).unwrap().success());
}

#[test]
fn a_holder_that_cannot_renew_writes_no_status_until_it_can() {
    let stage = Stage::start(Setting {
        values: json!({"leaderElection": {"leaseDuration": "6s"}}),
        ..Setting::default()
    })
    .unwrap();
    stage.wait_ready("demo").unwrap();
    let run = |words: &str| stage.admin.run(&Vec::from_iter(words.split(' '))).unwrap();
    let role = format!("role/gitops-reverser-leader-election -n {OPERATOR_NAMESPACE}");
    let rules = run(&format!("get {role} -o jsonpath={{.rules}}"));
    run(&format!(r#"patch {role} -p {{"rules":[]}}"#));
    let mut edits = 0..;
    wait::until("the end of the term", wait::GENEROUS, || {
        apply(&stage, &format!("v{}", edits.next()?));
        std::thread::sleep(std::time::Duration::from_secs(2));
        let log = stage.operator().unwrap().log();
        log.contains("pushes are paused").then_some(())
    })
    .unwrap();

    let target = format!("gittarget/demo -n {TEAM}");
    let status = || run(&format!("get {target} -o jsonpath={{.status}}"));
    let before = status();
    run(&format!(
        r#"patch {target} --type=merge -p {{"spec":{{"suspend":true}}}}"#
    ));
    wait_log(stage.operator().unwrap(), "writes are paused");
    assert_eq!(status(), before);

    run(&format!(r#"patch {role} -p {{"rules":{rules}}}"#));
    run(&format!(
        "wait {target} --for=jsonpath={{.status.observedGeneration}}=2 --timeout=120s"
    ));
}

#[test]
fn in_a_git_outage_a_stopping_holder_keeps_working_unless_its_journal_outlives_it() {
    let setting = Setting::default();
    let control_plane = setting.control_plane.clone().start().unwrap();
    let mut stage = Stage::prepare(&setting, control_plane).unwrap();
    let wire = Forwarder::to(&stage.git.address().to_string()).unwrap();
    let address = wire.url().replace("https:", "http:");
    let url = format!("{address}/{REPOSITORY}.git");
    stage.apply_mirror_of(&setting, &url).unwrap();
    let admin = stage.admin.clone();
    let run = |words: &str| admin.run(&Vec::from_iter(words.split(' ')));
    run(&format!("create configmap gone -n {TEAM}")).unwrap();
    let wait_pending = |count: usize| {
        let get = format!("get branchstatus main -n {TEAM} -o jsonpath={{.status.pendingObjects}}");
        let shown = || run(&get).ok().filter(|shown| *shown == count.to_string());
        wait::until(format!("{count} pending objects"), wait::GENEROUS, shown).unwrap();
    };

    // `stop_operator` fails long before the end of the shutdown budget.
    let persistent = ["--data-dir-persistent".to_owned()];
    stage.start_operator_with(&persistent).unwrap();
    stage.wait_ready("demo").unwrap();
    wire.cut();
    apply(&stage, "v1");
    wait_pending(1);
    stage.stop_operator().unwrap();
    wire.repair();
    stage.start_operator().unwrap();
    wait_value(&stage, "v1");
    stage.wait_ready("demo").unwrap();
    wait_pending(0);

    stage.wait_file(GONE, |_| true).unwrap();
    wire.cut();
    apply(&stage, "v2");
    wait_pending(1);
    let log = stage.operator().unwrap().log_path().to_owned();
    let signals = || {
        std::fs::read_to_string(&log)
            .unwrap()
            .matches("SIGTERM")
            .count()
    };
    let before = signals();
    std::thread::scope(|scope| {
        let stopping = scope.spawn(|| stage.stop_operator());
        wait::until("the drain", wait::GENEROUS, || {
            (signals() > before).then_some(())
        })
        .unwrap();
        run(&format!("delete configmap gone -n {TEAM}")).unwrap();
        wait_pending(2);
        wire.repair();
        stopping.join().unwrap().unwrap();
    });
    let show = |path: &str| stage.repository.file("main", &format!("{FOLDER}/{path}"));
    assert!(show(FILE).unwrap().contains("is: v2"));
    assert!(show(GONE).is_err());
}
