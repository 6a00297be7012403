//! The journal: accepted writes survive SIGKILL, Secrets are never stored in plaintext, and disk errors block nothing.

use std::fs;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use e2e::env::{EnvOptions, TEAM, TestEnv};
use e2e::metrics::Scrape;
use serde_json::{Value, json};
use testkit::{Workbench, wait};

use crate::leak_scanner::LeakScanner;
use crate::rng::{Rng, from_environment};

const KILLS: u32 = 5;

const SECRETS: &str = r#"
apiVersion: configbutler.ai/v1alpha3
kind: WatchRule
metadata: {name: secrets, namespace: team-a}
spec:
  gitTargetRef: {name: demo}
  rules:
    - {apiGroups: [""], resources: [secrets], objectSelector: {matchLabels: {mirrored: "true"}}}
"#;

fn options() -> EnvOptions {
    EnvOptions {
        idle_timeout: "0s".to_owned(),
        ..EnvOptions::default()
    }
}

fn configmap(name: &str, value: &str) -> String {
    json!({
        "apiVersion": "v1", "kind": "ConfigMap",
        "metadata": {"name": name, "namespace": TEAM}, "data": {"value": value},
    })
    .to_string()
}

fn secret(password: &str) -> String {
    json!({
        "apiVersion": "v1", "kind": "Secret",
        "metadata": {"name": "database", "namespace": TEAM, "labels": {"mirrored": "true"}},
        "stringData": {"password": password},
    })
    .to_string()
}

fn encrypt(env: &TestEnv) {
    let age = json!({"enabled": true, "recipients": {"extractFromSecret": true, "generateWhenMissing": true}});
    let spec = json!({"encryption": {"secretRef": {"name": "sops-age-key"}, "age": age}});
    let patch = json!({"spec": spec}).to_string();
    let target = [
        "patch",
        "gittarget",
        "demo",
        "-n",
        TEAM,
        "--type=merge",
        "-p",
        &patch,
    ];
    env.admin.run(&target).unwrap();
    env.admin.apply(SECRETS).unwrap();
}

/// Returns the directory of the newest leadership term.
pub(crate) fn term_directory(env: &TestEnv) -> PathBuf {
    let terms = env.data_folder().join("terms");
    let names = fs::read_dir(&terms).into_iter().flatten().flatten();
    let numbers = names.filter_map(|entry| entry.file_name().to_str()?.parse::<u64>().ok());
    terms.join(numbers.max().unwrap_or(0).to_string())
}

fn journals(env: &TestEnv) -> PathBuf {
    term_directory(env).join("journals")
}

/// Returns the content of the only branch's journal.
fn journal(env: &TestEnv) -> String {
    let files = fs::read_dir(journals(env)).unwrap();
    let is_lock = |path: &PathBuf| path.extension().is_some_and(|kind| kind == "lock");
    let mut paths: Vec<_> = files.map(|file| file.unwrap().path()).collect();
    paths.retain(|path| !is_lock(path));
    assert_eq!(paths.len(), 1, "{paths:?}");
    let bytes = fs::read(&paths[0]).unwrap();
    String::from_utf8_lossy(&bytes).into_owned()
}

fn kept(env: &TestEnv) -> f64 {
    let scrape = Scrape::of(env.metrics_port).unwrap();
    scrape.sum("journal_writes_total", &["outcome=\"kept\""])
}

#[test]
fn intermediate_edits_survive_kills_and_no_secret_is_stored_in_plaintext() {
    let seed = from_environment("SEED", 20_261_130);
    eprintln!("seed {seed}");
    let mut rng = Rng(seed);
    let mut env = TestEnv::start(options()).unwrap();
    env.wait_synced("demo").unwrap();
    encrypt(&env);
    env.admin.apply(&secret("daffodil-password-first")).unwrap();
    let file = "team-a/secrets/database.sops.yaml";
    env.wait_file(file, |text| text.contains("ENC[")).unwrap();
    let mut scanner = LeakScanner::default();
    scanner.add("daffodil-password-first");
    for round in 0..KILLS {
        // Nothing can be pushed, so that all of it waits when the process is killed.
        env.git.stop();
        let password = format!("larkspur-password-{round}-{}", rng.below(1 << 30));
        scanner.add(&password);
        let before = kept(&env);
        for edit in ["first", "second"] {
            let value = format!("round{round}{edit}");
            env.admin.apply(&configmap("settings", &value)).unwrap();
        }
        env.admin.apply(&secret(&password)).unwrap();
        wait::until("the edits to be accepted", wait::GENEROUS, || {
            (kept(&env) >= before + 3.0).then_some(())
        })
        .unwrap_or_else(|error| panic!("{error}: {}", env.explain("demo")));
        assert!(journal(&env).contains(&format!("round{round}first")));
        std::thread::sleep(Duration::from_millis(rng.below(300)));
        env.kill_operator();
        scanner.check_folder(&env.data_folder());
        env.git.resume().unwrap();
        env.start_operator().unwrap();
        env.wait_synced("demo").unwrap();
    }
    let log = ["log", "-p", "--unified=0", "--format=", "main"];
    let history = env.repository.git(&log).unwrap();
    for round in 0..KILLS {
        for edit in ["first", "second"] {
            let line = format!("+  value: round{round}{edit}");
            let times = history.lines().filter(|found| **found == line).count();
            assert_eq!(times, 1, "{line} in {history}");
        }
    }
    wait::until("the journal to be empty", wait::GENEROUS, || {
        (!journal(&env).contains("delivery")).then_some(())
    })
    .unwrap();
    env.git.clone("platform").unwrap().fsck().unwrap();
    env.stop_operator().unwrap();
    scanner.check_folder(&env.data_folder());
    scanner.check_folder(env.logs());
}

fn condition(env: &TestEnv) -> Option<Value> {
    let branches = env.admin.json(&["get", "gitbranches", "-A"]).ok()?;
    let conditions = branches["items"][0]["status"]["conditions"]
        .as_array()?
        .clone();
    conditions
        .into_iter()
        .find(|one| one["type"] == "JournalWritten")
}

#[test]
fn an_unwritable_journal_is_reported_and_mirroring_continues() {
    let mut env = TestEnv::start(options()).unwrap();
    env.wait_synced("demo").unwrap();
    let is = |env: &TestEnv, status: &str, reason: &str| {
        let found = condition(env)?;
        (found["status"] == status && found["reason"] == reason).then_some(found)
    };
    wait::until("a journal that works", wait::GENEROUS, || {
        is(&env, "True", "Succeeded")
    })
    .unwrap();
    // Replace the directory with a file, which makes writes fail even for root.
    fs::remove_dir_all(journals(&env)).unwrap();
    fs::write(journals(&env), "in the way").unwrap();
    env.admin
        .apply(&configmap("settings", "unprotected"))
        .unwrap();
    let path = "team-a/configmaps/settings.yaml";
    env.wait_file(path, |text| text.contains("unprotected"))
        .unwrap();
    let failure = wait::until("the failure condition", wait::GENEROUS, || {
        is(&env, "False", "StorageUnavailable")
    })
    .unwrap_or_else(|error| panic!("{error}: {:?}", condition(&env)));
    let message = failure["message"].as_str().unwrap();
    assert!(message.contains("changes are committed"), "{message}");
    let table = env.admin.run(&["get", "gitbranch", "-n", TEAM]).unwrap();
    let (header, row) = table.split_once('\n').unwrap();
    assert!(
        row[header.find("JOURNAL").unwrap()..].starts_with("False"),
        "{table}"
    );
    let scrape = Scrape::of(env.metrics_port).unwrap();
    assert_eq!(scrape.sum("journal_failing", &[]), 1.0);
    env.wait_ready("demo").unwrap();
    fs::remove_file(journals(&env)).unwrap();
    wait::until("the journal to work again", wait::GENEROUS, || {
        is(&env, "True", "Succeeded")
    })
    .unwrap_or_else(|error| panic!("{error}: {:?}", condition(&env)));
    let before = kept(&env);
    env.admin.apply(&configmap("settings", "kept")).unwrap();
    env.wait_file(path, |text| text.contains("kept")).unwrap();
    assert!(kept(&env) > before);
    env.stop_operator().unwrap();
}

#[test]
fn on_a_shared_volume_the_successor_of_a_hung_leader_publishes_its_changes() {
    let mut env = TestEnv::start(options()).unwrap();
    env.admin.apply(&configmap("obsolete", "x")).unwrap();
    env.wait_synced("demo").unwrap();
    let repository = &env.repository;
    repository
        .install_hook("pre-receive", "#!/bin/sh\nexit 1\n")
        .unwrap();
    let delete = ["delete", "configmap", "obsolete", "-n", TEAM];
    env.admin.run(&delete).unwrap();
    env.admin.apply(&configmap("settings", "unpushed")).unwrap();
    wait::until("both changes in the journal", wait::GENEROUS, || {
        journal(&env).contains("unpushed").then_some(())
    })
    .unwrap();
    let hung = env.operator().unwrap().id();
    let signal = |name: &str| {
        let kill = format!("kill -{name} {hung}");
        assert!(
            Command::new("sh")
                .args(["-c", &kill])
                .status()
                .unwrap()
                .success()
        );
    };
    signal("STOP");
    let old_term = term_directory(&env);
    env.admin.apply(&configmap("settings", "latest")).unwrap();

    let pod = Workbench::new("successor").unwrap();
    std::os::unix::fs::symlink(env.data_folder(), e2e::operator::data_folder(&pod)).unwrap();
    let mut successor = env
        .start_second_operator(&pod, env.operator_kubeconfig())
        .unwrap();
    wait::until("the old term's removal", wait::GENEROUS, || {
        (!old_term.exists()).then_some(())
    })
    .unwrap();
    repository.remove_hook("pre-receive").unwrap();
    let path = "team-a/configmaps/settings.yaml";
    env.wait_file(path, |text| text.contains("latest")).unwrap();
    signal("CONT");
    wait::until("the exit", wait::GENEROUS, || env.check_operator().err()).unwrap();
    env.admin.apply(&configmap("settings", "last")).unwrap();
    env.wait_file(path, |text| text.contains("last")).unwrap();

    let log = ["log", "--reverse", "-p", "--unified=0", "--format=", "main"];
    let history = env.repository.git(&log).unwrap();
    let values: Vec<_> = history
        .lines()
        .filter_map(|line| line.strip_prefix("+  value: "))
        .collect();
    assert_eq!(values, ["x", "unpushed", "latest", "last"]);
    let files = env.repository.files("main").unwrap();
    assert!(
        !files.iter().any(|file| file.contains("obsolete")),
        "{files:?}"
    );
    assert!(successor.terminate(wait::GENEROUS).unwrap().success());
}
