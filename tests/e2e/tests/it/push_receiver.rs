//! A GitReceiver on the running operator: its status, its routing, and what a delivery costs the Git host.

use std::io::{Read, Write};
use std::net::TcpStream;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use e2e::env::{EnvOptions, REPOSITORY, TEAM, TestEnv};
use e2e::metrics::Scrape;
use hmac::{Hmac, KeyInit as _, Mac as _};
use serde_json::{Value, json};
use testkit::{ports, wait};

pub(crate) const TOKEN: &str = "heron-41d0-webhook-token";

/// Returns chart values that serve the receiver on this port.
fn values(port: u16) -> Value {
    let address = format!("127.0.0.1:{port}");
    json!({"servers": {"receiver": {"enabled": true, "bindAddress": address, "port": port}}})
}

pub(crate) fn apply_token(env: &TestEnv, entries: &Value) {
    let secret = json!({
        "apiVersion": "v1", "kind": "Secret",
        "metadata": {"name": "webhook", "namespace": "default"}, "stringData": entries,
    });
    env.admin.apply(&secret.to_string()).unwrap();
}

/// Applies the GitReceiver that is named after its type, in another namespace than the GitProvider.
pub(crate) fn apply_receiver(env: &TestEnv, sender: &str) {
    let now = jiff::Timestamp::now().to_string();
    let receiver = json!({
        "apiVersion": "configbutler.ai/v1alpha3", "kind": "GitReceiver",
        "metadata": {
            "name": sender, "namespace": "default",
            "annotations": {"reconcile.configbutler.ai/requestedAt": now},
        },
        "spec": {"type": sender, "secretRef": {"name": "webhook"}},
    });
    env.admin.apply(&receiver.to_string()).unwrap();
}

/// Waits until the receiver publishes a path other than `old`.
pub(crate) fn wait_path(env: &TestEnv, sender: &str, old: &str) -> String {
    wait::until("status.webhookPath", wait::GENEROUS, || {
        let get = ["get", "gitreceiver", sender, "-n", "default"];
        let receiver = env.admin.json(&get).ok()?;
        let path = receiver["status"]["webhookPath"].as_str()?;
        (path != old).then(|| path.to_owned())
    })
    .unwrap()
}

/// Waits until the branch writer knows that the remote is at this commit.
pub(crate) fn wait_known(env: &TestEnv, commit: &str) {
    wait::until("the foreign push to be known", wait::GENEROUS, || {
        let get = ["get", "branchstatuses", "-n", TEAM];
        env.admin
            .json(&get)
            .ok()?
            .to_string()
            .contains(commit)
            .then_some(())
    })
    .unwrap();
    wait::until("status.lastPushNoticeAt", wait::GENEROUS, || {
        last_notice(env).as_str().map(drop)
    })
    .unwrap();
}

fn last_notice(env: &TestEnv) -> Value {
    let branch = env.admin.json(&["get", "gitbranch", "main", "-n", TEAM]);
    branch.unwrap()["status"]["lastPushNoticeAt"].clone()
}

fn last_rejected(env: &TestEnv) -> Value {
    let receiver = env
        .admin
        .json(&["get", "gitreceiver", "github", "-n", "default"]);
    receiver.unwrap()["status"]["lastRejectedDelivery"].clone()
}

fn request(port: u16, target: &str, header: &str, body: &str) -> String {
    let mut stream = TcpStream::connect(("127.0.0.1", port)).unwrap();
    let length = body.len();
    let request =
        format!("{target} HTTP/1.0\r\n{header}\r\nContent-Length: {length}\r\n\r\n{body}");
    stream.write_all(request.as_bytes()).unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).unwrap();
    response
}

/// Delivers a push as that sender does, and returns the status code.
fn deliver(port: u16, path: &str, sender: &str, token: &str, [url, branch]: [&str; 2]) -> String {
    let reference = format!("refs/heads/{branch}");
    let body = match sender {
        "gitlab" => json!({"ref": reference, "project": {"git_http_url": url}}),
        "generic-hmac" => json!({"branch": branch, "repository": url}),
        "bitbucket-cloud" => json!({
            "repository": {"links": {"html": {"href": url}}},
            "push": {"changes": [{"new": {"type": "branch", "name": branch}}]},
        }),
        "bitbucket-data-center" => json!({
            "repository": {"links": {"clone": [{"href": url}]}}, "changes": [{"ref": {"id": reference}}],
        }),
        "azure-devops" => json!({
            "resource": {"repository": {"remoteUrl": url}, "refUpdates": [{"name": reference}]},
        }),
        _ => json!({"ref": reference, "repository": {"clone_url": url}}),
    };
    let body = body.to_string();
    let mac = Hmac::<sha2::Sha256>::new_from_slice(token.as_bytes()).unwrap();
    let mac = mac.chain_update(&body).finalize().into_bytes();
    let hex: String = mac.iter().map(|byte| format!("{byte:02x}")).collect();
    let header = match sender {
        "github" => format!("X-Hub-Signature-256: sha256={hex}"),
        "gitlab" => format!("X-Gitlab-Token: {token}"),
        "gitea" => format!("X-Gitea-Signature: {hex}"),
        "bitbucket-cloud" | "bitbucket-data-center" => format!("X-Hub-Signature: sha256={hex}"),
        "azure-devops" => format!(
            "Authorization: Basic {}",
            STANDARD.encode(format!("hook:{token}"))
        ),
        _ => format!("X-Signature: sha256={hex}"),
    };
    request(port, &format!("POST {path}"), &header, &body)[9..12].to_owned()
}

fn deliveries(env: &TestEnv, outcome: &str) -> f64 {
    let scrape = Scrape::of(env.metrics_port).unwrap();
    scrape.sum(
        "receiver_deliveries_total",
        &[&format!("outcome=\"{outcome}\"")],
    )
}

fn fetches(env: &TestEnv) -> f64 {
    let scrape = Scrape::of(env.metrics_port).unwrap();
    scrape.sum("git_fetches_total", &[])
}

#[test]
fn only_a_verified_delivery_for_a_mirrored_branch_triggers_a_refresh() {
    let port = ports::free().unwrap();
    let mut env = TestEnv::start(EnvOptions {
        values: values(port),
        ..EnvOptions::default()
    })
    .unwrap();
    let ready = |env: &TestEnv, wanted: [&str; 3]| {
        let conditions = env.conditions("default", "gitreceiver/github");
        conditions.wait_for("Ready", wanted).unwrap();
    };
    apply_receiver(&env, "github");
    ready(&env, ["False", "SecretNotFound", "webhook"]);
    apply_token(&env, &json!({"password": "x"}));
    apply_receiver(&env, "github");
    ready(&env, ["False", "SecretMalformed", "token"]);
    apply_token(&env, &json!({"token": format!("{TOKEN}\n")}));
    let senders = [
        "github",
        "gitlab",
        "gitea",
        "bitbucket-cloud",
        "bitbucket-data-center",
        "azure-devops",
        "generic-hmac",
    ];
    for sender in senders {
        apply_receiver(&env, sender);
    }
    let paths = senders.map(|sender| wait_path(&env, sender, ""));
    ready(&env, ["True", "Succeeded", ""]);
    env.wait_synced("demo").unwrap();

    let url = env.git.url(REPOSITORY);
    let github =
        |path: &str, token: &str, push: [&str; 2]| deliver(port, path, "github", token, push);
    let path = &paths[0];
    assert_eq!(github(path, "forged", [&url, "main"]), "404");
    assert_eq!(github(&paths[1], TOKEN, [&url, "main"]), "404");
    assert_eq!(github(path, TOKEN, [&url, "other"]), "202");
    assert_eq!(
        github(path, TOKEN, ["git@alias.test:platform.git", "main"]),
        "202"
    );
    let outcomes = ["rejected", "unknown_branch", "unknown_repository", "woken"];
    assert_eq!(
        outcomes.map(|one| deliveries(&env, one)),
        [2.0, 1.0, 1.0, 0.0]
    );
    assert_eq!(last_notice(&env), Value::Null);
    let rejected = wait::until("status.lastRejectedDelivery", wait::GENEROUS, || {
        Some(last_rejected(&env)).filter(Value::is_object)
    })
    .unwrap();
    assert_eq!(rejected["reason"], "InvalidSignature");
    ready(&env, ["True", "Succeeded", ""]);

    let clone = env.git.clone(REPOSITORY).unwrap();
    clone.write("NOTES.md", "by a person\n").unwrap();
    let commit = clone.commit("Add notes").unwrap();
    clone.push().unwrap();
    let spelling = url.trim_end_matches(".git").to_uppercase();
    assert_eq!(github(path, TOKEN, [&spelling, "main"]), "202");
    wait_known(&env, &commit);

    // Deliveries for a tip that is known fetch nothing.
    let (fetched, requests) = (fetches(&env), env.git.requests().len());
    for (sender, path) in senders.iter().zip(&paths) {
        assert_eq!(deliver(port, path, sender, TOKEN, [&url, "main"]), "202");
    }
    assert_eq!(deliveries(&env, "woken"), 8.0);
    wait::until("an ls-remote", wait::GENEROUS, || {
        (env.git.requests().len() > requests).then_some(())
    })
    .unwrap();

    apply_token(&env, &json!({"token": "rotated"}));
    assert_eq!(github(path, TOKEN, [&url, "main"]), "404");
    let rotated = wait_path(&env, "github", path);
    assert_eq!(github(path, "rotated", [&url, "main"]), "404");
    assert_eq!(github(&rotated, "rotated", [&url, "main"]), "202");
    assert_eq!(deliveries(&env, "stale_path"), 2.0);
    let log = env.operator().unwrap().log();
    assert!(log.contains("token rotation") && !log.contains(TOKEN) && !log.contains(path));
    assert_eq!(fetches(&env), fetched);
    env.stop_operator().unwrap();

    let off = ["--receiver-bind-address=0".to_owned()];
    env.start_operator_with(&off).unwrap();
    ready(&env, ["False", "ListenerDisabled", ""]);
    assert_eq!(wait_path(&env, "github", ""), rotated);
    assert!(last_rejected(&env).is_object(), "kept over a restart");
}
