//! Mirroring over SSH: host keys, client keys and broken connections.

use std::net::{Ipv4Addr, SocketAddr};

use e2e::env::{EnvOptions, FOLDER, REPOSITORY, TEAM, TestEnv};
use e2e::mirror::Mirror;
use e2e::oracle::Oracle;
use serde_json::json;
use testkit::wire::{Break, Way, Wire};
use testkit::{SshKey, SshServer, wait};

use crate::rng::{Rng, from_environment};

#[test]
fn a_repository_over_ssh_is_mirrored_once_its_host_and_our_key_are_known() {
    let options = EnvOptions::default();
    let control_plane = options.control_plane.clone().start().unwrap();
    let mut env = TestEnv::prepare(&options, control_plane).unwrap();
    let host = SshServer::serving(&env.git).unwrap();
    let locked = host.generate_key("locked", "ecdsa", "a phrase").unwrap();
    host.authorize(std::slice::from_ref(&locked)).unwrap();
    apply_mirror(&env, &host.url(REPOSITORY), &locked);
    env.start_operator().unwrap();

    // No host key, then another host's, then the right one.
    wait_provider(&env, "False ConnectionFailed", "no host key is known");
    let other = host.generate_key("other", "ed25519", "").unwrap();
    apply_host_keys(&env, TEAM, &host.known_hosts_line(&other));
    trust_host_keys(&env, TEAM);
    wait_provider(
        &env,
        "False ConnectionFailed",
        &format!("not the key in line 1 of known_hosts of ConfigMap {TEAM}/hosts"),
    );
    apply_host_keys(&env, TEAM, &host.known_hosts());
    wait_provider(&env, "True Succeeded", "can be read");
    env.wait_ready("demo").unwrap();
    let color = |color: &'static str| move |text: &str| text.contains(color);
    let edit = |color: &str| {
        let object = json!({
            "apiVersion": "v1", "kind": "ConfigMap",
            "metadata": {"name": "paint", "namespace": TEAM}, "data": {"color": color},
        });
        env.admin.apply(&object.to_string()).unwrap();
    };
    edit("green");
    let file = mirrored_path(&env, "paint");
    env.wait_file(&file, color("green")).unwrap();

    // An unauthorized key is reported, and fixed without a restart.
    let next = host.generate_key("next", "ed25519", "").unwrap();
    apply_key(&env, TEAM, &next, "");
    request_reconcile(&env);
    wait_provider(
        &env,
        "False ConnectionFailed",
        "does not accept the SSH key SHA256:",
    );
    host.authorize(&[locked, next]).unwrap();
    request_reconcile(&env);
    wait_provider(&env, "True Succeeded", "can be read");
    edit("blue");
    env.wait_file(&file, color("blue")).unwrap();

    // A read-only deploy key: the host's message is reported, and the edit is pushed once the key may write.
    let words = "ERROR: The key you are authenticating with has been marked as read only.";
    host.before_each_command(&format!(
        "case $SSH_ORIGINAL_COMMAND in git-receive-pack*) echo '{words}' >&2; exit 1;; esac"
    ))
    .unwrap();
    edit("red");
    wait::until("the host's message", wait::GENEROUS, || {
        let shown = env
            .admin
            .run(&["get", "gitbranches,gittargets", "-n", TEAM, "-o", "yaml"]);
        shown
            .ok()
            .filter(|text| text.contains("marked as read only"))
    })
    .unwrap();
    host.before_each_command("").unwrap();
    env.wait_file(&file, color("red")).unwrap();
    env.repository.git(&["fsck", "--full", "--strict"]).unwrap();
    let log = env.operator().unwrap().log();
    assert!(
        !log.contains("PRIVATE KEY") && !log.contains("a phrase"),
        "a key is in the log"
    );
    env.stop_operator().unwrap();
}

/// The number of connections that break.
const BREAKS: usize = 6;
const EDITS: usize = 8;

#[test]
fn each_edit_is_committed_once_when_ssh_connections_break() {
    let seed = from_environment("SSH_SEED", 1);
    eprintln!("SSH_SEED={seed}");
    let mut rng = Rng(seed);
    // A whole push carries about this much each way.
    let fates: Vec<_> = (0..BREAKS)
        .map(|_| {
            let way = [Way::ToServer, Way::ToClient][usize::from(rng.below(2) == 1)];
            let how =
                [Break::Cut, Break::Cut, Break::Stall][usize::try_from(rng.below(3)).unwrap()];
            (way, usize::try_from(rng.below(6_000)).unwrap(), how)
        })
        .collect();
    eprintln!("{fates:?}");

    let options = EnvOptions::default();
    let control_plane = options.control_plane.clone().start().unwrap();
    let mut env = TestEnv::prepare(&options, control_plane).unwrap();
    let host = SshServer::serving(&env.git).unwrap();
    let (here, port) = (Ipv4Addr::LOCALHOST, host.port());
    // Healthy connections in between keep the writer's backoff short.
    let wire = Wire::to(SocketAddr::from((here, port)), move |number| {
        let breaks = number % 3 == 2;
        fates.get(number / 3).copied().filter(|_| breaks)
    })
    .unwrap();
    let through = |text: String| text.replace(&port.to_string(), &wire.port().to_string());
    apply_mirror(&env, &through(host.url(REPOSITORY)), host.client_key());
    apply_host_keys(&env, TEAM, &through(host.known_hosts()));
    trust_host_keys(&env, TEAM);
    let bounded = ["--git-call-timeout=5s".to_owned()];
    env.start_operator_with(&bounded).unwrap();
    // Each edit is waited for, so that there are as many pushes to break.
    for round in 0..EDITS {
        let object = json!({
            "apiVersion": "v1", "kind": "ConfigMap",
            "metadata": {"name": "paint", "namespace": TEAM},
            "data": {"round": round.to_string()},
        });
        env.admin.apply(&object.to_string()).unwrap();
        let value = format!("round: \"{round}\"");
        wait::until(format!("{value} on the branch"), 2 * wait::GENEROUS, || {
            let files = env.repository.files("main").ok()?;
            let file = files.iter().find(|file| file.ends_with("paint.yaml"))?;
            let text = env.repository.file("main", file).ok()?;
            text.contains(&value).then_some(())
        })
        .unwrap_or_else(|error| panic!("{error}\n{}", env.explain("demo")));
    }
    env.stop_operator().unwrap();

    let oracle = Oracle::of(host.clone(REPOSITORY).unwrap(), "main").unwrap();
    // Each edit is in history once and in its order.
    let expected: Vec<String> = (0..EDITS).map(|round| round.to_string()).collect();
    assert_eq!(oracle.values("*/paint.yaml", "round").unwrap(), expected);
}

/// Finds where the mirror wrote the ConfigMap, below the folder.
fn mirrored_path(env: &TestEnv, name: &str) -> String {
    let below = format!("{FOLDER}/");
    wait::until("the file", wait::GENEROUS, || {
        let files = env.repository.files("main").ok()?;
        let file = files
            .iter()
            .find(|file| file.ends_with(&format!("{name}.yaml")))?;
        file.strip_prefix(&below).map(str::to_owned)
    })
    .unwrap()
}

pub(crate) fn apply_key(env: &TestEnv, namespace: &str, key: &SshKey, passphrase: &str) {
    let secret = json!({
        "apiVersion": "v1", "kind": "Secret",
        "metadata": {"name": "git-credential", "namespace": namespace},
        "stringData": {"ssh-privatekey": key.private(), "ssh-password": passphrase},
    });
    env.admin.apply(&secret.to_string()).unwrap();
}

pub(crate) fn trust_host_keys(env: &TestEnv, namespace: &str) {
    let patch = r#"{"spec":{"knownHostsRef":{"name":"hosts"}}}"#;
    let provider = ["patch", "gitprovider", "platform", "-n", namespace];
    let patched = [provider.as_slice(), &["--type=merge", "-p", patch]].concat();
    env.admin.run(&patched).unwrap();
}

pub(crate) fn apply_host_keys(env: &TestEnv, namespace: &str, lines: &str) {
    let map = json!({
        "apiVersion": "v1", "kind": "ConfigMap",
        "metadata": {"name": "hosts", "namespace": namespace},
        "data": {"known_hosts": lines},
    });
    env.admin.apply(&map.to_string()).unwrap();
}

/// Requests a reconcile instead of waiting for the periodic one.
fn request_reconcile(env: &TestEnv) {
    let when = format!(
        "reconcile.configbutler.ai/requestedAt={}",
        jiff::Timestamp::now()
    );
    for object in ["gitprovider/platform", "gitbranch/main"] {
        let arguments = ["annotate", object, "-n", TEAM, "--overwrite", &when];
        env.admin.run(&arguments).unwrap();
    }
}

fn wait_provider(env: &TestEnv, state: &str, words: &str) {
    let reached = env
        .conditions(TEAM, "gitprovider/platform")
        .wait("Ready", |it| {
            let line = format!("{} {} {}", it.status, it.reason, it.message);
            line.starts_with(state) && line.contains(words)
        });
    assert!(reached.is_ok(), "{reached:?}\n{}", env.explain("demo"));
}

fn apply_mirror(env: &TestEnv, url: &str, key: &SshKey) {
    env.start_mirror(&Mirror::at(url)).unwrap();
    apply_key(env, TEAM, key, "a phrase");
}
