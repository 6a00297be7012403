//! Runs the demo binary, with its own cluster and with an existing one.

#![allow(
    clippy::unwrap_used,
    clippy::disallowed_methods,
    reason = "a test reports a failure by panicking, and runs the command that it tests"
)]

use std::fs::{self, File};
use std::path::Path;
use std::process::{Child, Command, ExitStatus, Stdio};

use rustix::process::{Pid, Signal, kill_process};
use testkit::{ControlPlane, Controllers, Kubectl, wait};

/// Returns the demo command, with that directory as `TMPDIR`.
fn demo(folder: &Path) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_demo"));
    command.env("TMPDIR", folder).stdin(Stdio::null());
    command
}

fn assert_empty(folder: &Path) {
    let left: Vec<_> = fs::read_dir(folder)
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .collect();
    assert!(left.is_empty(), "the demo left {left:?}");
}

#[test]
#[ignore = "suite flux"]
fn the_recording_shows_a_deployed_fix_and_nothing_of_this_machine() {
    let (folder, elsewhere) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let file = elsewhere.path().join("run.cast");
    let output = demo(folder.path())
        .arg("--cast")
        .arg(&file)
        .output()
        .unwrap();
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{stderr}");
    let cast = fs::read_to_string(file).unwrap();
    assert!(cast.contains("deployed from"), "{cast}");
    for local in [folder.path().to_str().unwrap(), "127.0.0.1"] {
        assert!(!cast.contains(local), "{cast}");
    }
    assert_empty(folder.path());
}

#[test]
fn the_demo_passes_its_checks_and_removes_its_files() {
    let folder = tempfile::tempdir().unwrap();
    // The operator's path is relative, and not the one that the demo would find itself.
    let elsewhere = tempfile::tempdir().unwrap();
    let (wrapper, operator) = (
        elsewhere.path().join("wrapper"),
        e2e::operator::program().unwrap(),
    );
    let script = format!("#!/bin/sh\n: >\"$0.ran\"\nexec {operator:?} \"$@\"\n");
    fs::write(&wrapper, script).unwrap();
    fs::set_permissions(&wrapper, operator.metadata().unwrap().permissions()).unwrap();
    let output = demo(folder.path())
        .args(["--once", "--program=wrapper"])
        .current_dir(&elsewhere)
        .output()
        .unwrap();
    let text = String::from_utf8_lossy(&output.stdout);
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{text}\n{stderr}");
    assert!(wrapper.with_extension("ran").exists());
    let shown = [
        "chore(team-a): set worker's image to example.com/worker:1.1",
        "-  logLevel: info",
        "+  logLevel: debug",
        "+replicaCount: 3   # one for each zone",
        "Author: alice",
        "Author: bob",
        "kubectl get branchstatuses",
        "kubectl get placementpreviews",
        "kubectl get refusal",
        "kubectl get gitchanges",
        "ended with 0",
    ];
    for line in shown {
        assert!(text.contains(line), "no {line} in:\n{text}");
    }
    assert_empty(folder.path());
}

/// Returns the names of everything that the demo could leave in a cluster.
fn inventory(admin: &Kubectl) -> String {
    let kinds = "namespaces,crds,clusterroles,clusterrolebindings,apiservices";
    let mut names = admin.run(&["get", kinds, "-o", "name"]).unwrap();
    let kinds = "rolebindings,roles,configmaps,secrets,leases,events";
    names.push_str(&admin.run(&["get", kinds, "-A", "-o", "name"]).unwrap());
    // Controllers create these asynchronously.
    let ours = |line: &&str| !line.contains("kube-root-ca.crt");
    names.lines().filter(ours).collect::<Vec<_>>().join("\n")
}

/// Kills the demo on drop.
struct Running(Child);

impl Drop for Running {
    fn drop(&mut self) {
        self.0.kill().ok();
        self.0.wait().ok();
    }
}

/// Runs the demo in the cluster until it prints `line`, calls `act`, and returns its exit status and output.
fn in_cluster(
    cluster: &ControlPlane,
    line: &str,
    act: impl Fn(&Path, i32),
) -> (ExitStatus, String) {
    let folder = tempfile::tempdir().unwrap();
    let output_folder = tempfile::tempdir().unwrap();
    let output = output_folder.path().join("output");
    let file = File::create(&output).unwrap();
    let demo = demo(folder.path())
        .arg("--kubeconfig")
        .arg(cluster.admin().path())
        .stdout(file.try_clone().unwrap())
        .stderr(file)
        .spawn();
    let mut demo = Running(demo.unwrap());
    let text = || fs::read_to_string(&output).unwrap();
    wait::until(format!("the demo to print {line}"), wait::GENEROUS, || {
        let ended = demo.0.try_wait().unwrap();
        assert!(ended.is_none(), "it ended with {ended:?}:\n{}", text());
        text().contains(line).then_some(())
    })
    .unwrap();
    act(folder.path(), i32::try_from(demo.0.id()).unwrap());
    let ended = demo.0.wait().unwrap();
    assert_empty(folder.path());
    (ended, text())
}

fn interrupt(_: &Path, demo: i32) {
    kill_process(Pid::from_raw(demo).unwrap(), Signal::INT).unwrap();
}

/// Kills the process that keeps its data in that folder.
fn kill_operator(folder: &Path, _: i32) {
    let is_operator = |id: &i32| {
        let words = fs::read_to_string(format!("/proc/{id}/cmdline")).unwrap_or_default();
        words.contains("--data-dir=") && words.contains(&folder.display().to_string())
    };
    let processes = fs::read_dir("/proc").unwrap();
    let operator = processes
        .filter_map(|entry| entry.unwrap().file_name().to_str()?.parse().ok())
        .find(is_operator)
        .unwrap();
    kill_process(Pid::from_raw(operator).unwrap(), Signal::KILL).unwrap();
}

#[test]
fn the_demo_leaves_an_existing_cluster_unchanged() {
    let cluster = ControlPlane::builder()
        .controllers(Controllers::Cluster)
        .start()
        .unwrap();
    let admin = cluster.as_admin().unwrap();
    let before = inventory(&admin);
    assert_refused_beside_a_namespace(&cluster, &admin);

    let (ended, text) = in_cluster(&cluster, "Up until Ctrl-C", interrupt);
    assert!(ended.success(), "{ended}:\n{text}");
    assert_eq!(inventory(&admin), before, "{text}");

    let (ended, text) = in_cluster(&cluster, "   operator", kill_operator);
    assert_eq!(ended.code(), Some(1), "{text}");
    assert!(text.contains("operator-1 ended with signal: 9"), "{text}");
    assert_eq!(inventory(&admin), before, "{text}");
}

/// Checks that the demo refuses a cluster that already has its namespace.
fn assert_refused_beside_a_namespace(cluster: &ControlPlane, admin: &Kubectl) {
    admin.run(&["create", "namespace", "team-a"]).unwrap();
    let before = inventory(admin);
    let folder = tempfile::tempdir().unwrap();
    let output = demo(folder.path())
        .arg("--kubeconfig")
        .arg(cluster.admin().path())
        .output()
        .unwrap();
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(!output.status.success());
    assert!(stderr.contains("namespace team-a exists"), "{stderr}");
    assert_eq!(stderr.lines().count(), 1, "{stderr}");
    assert_eq!(inventory(admin), before);
    assert_empty(folder.path());
    admin.run(&["delete", "namespace", "team-a"]).unwrap();
}

#[test]
fn a_missing_prerequisite_gives_a_one_line_error() {
    let folder = tempfile::tempdir().unwrap();
    let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let port = taken.local_addr().unwrap().port().to_string();
    let cases: [(&str, &[&str], &str); 4] = [
        ("/nonexistent", &[], "not installed: git"),
        (
            "",
            &["--program", "/nonexistent"],
            "no program /nonexistent",
        ),
        ("", &["--kubeconfig", "/nonexistent"], "/nonexistent"),
        ("", &["--first-port", &port], "in use"),
    ];
    for (path, arguments, wanted) in cases {
        let mut command = demo(folder.path());
        command.args(arguments);
        if !path.is_empty() {
            command.env("PATH", path);
        }
        let output = command.output().unwrap();
        let stderr = String::from_utf8_lossy(&output.stderr);
        assert!(!output.status.success());
        assert_eq!(stderr.lines().count(), 1, "{stderr}");
        assert!(stderr.contains(wanted), "{stderr}");
        assert!(output.stdout.is_empty());
    }
    assert_empty(folder.path());
}
