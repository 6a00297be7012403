//! Commit signing and commit message templates.

use std::fs;
use std::process::Command;

use e2e::env::{EnvOptions, REPOSITORY, TEAM, TestEnv};
use serde_json::{Value, json};
use testkit::{GitClone, wait};

const COMMITTER: &str = "shop-bot@example.com";

fn patch(env: &TestEnv, kind: &str, name: &str, spec: &Value) {
    let patch = json!({"spec": spec}).to_string();
    let patch = [
        "patch",
        kind,
        name,
        "-n",
        TEAM,
        "--type=merge",
        "-p",
        &patch,
    ];
    env.admin.run(&patch).unwrap();
}

fn edit(env: &TestEnv, name: &str, value: &str) {
    let object = json!({
        "apiVersion": "v1", "kind": "ConfigMap",
        "metadata": {"name": name, "namespace": TEAM, "labels": {"team": "red"}},
        "data": {"value": value},
    });
    env.admin.apply(&object.to_string()).unwrap();
}

/// Edits an object and waits for it to be in Git.
fn publish(env: &TestEnv, name: &str, value: &str) {
    edit(env, name, value);
    let file = format!("{TEAM}/configmaps/{name}.yaml");
    let wanted = format!("value: {value}");
    env.wait_file(&file, |text| text.contains(&wanted))
        .unwrap_or_else(|error| panic!("{error}: {}", env.explain("demo")));
}

fn status(env: &TestEnv, kind: &str, name: &str) -> Value {
    let get = ["get", kind, name, "-n", TEAM];
    let object = env.admin.json(&get).unwrap();
    object["status"].clone()
}

/// Waits for a condition of an object and returns its message.
fn wait_condition(
    env: &TestEnv,
    object: (&str, &str),
    type_: &str,
    wanted: (&str, &str),
) -> String {
    let (status_wanted, reason) = wanted;
    wait::until(reason, wait::GENEROUS, || {
        let status = status(env, object.0, object.1);
        let conditions = status["conditions"].as_array()?;
        let found = conditions.iter().find(|one| one["type"] == type_)?;
        let is_match = found["status"] == status_wanted && found["reason"] == reason;
        is_match.then(|| found["message"].as_str().unwrap_or_default().to_owned())
    })
    .unwrap_or_else(|error| panic!("{error}: {}", status(env, object.0, object.1)))
}

fn public_key(env: &TestEnv) -> Option<String> {
    let status = status(env, "gitprovider", "platform");
    Some(status["signingPublicKey"].as_str()?.to_owned())
}

fn request_reconcile(env: &TestEnv, value: &str) {
    let annotation = format!("reconcile.configbutler.ai/requestedAt={value}");
    let annotate = [
        "annotate",
        "gitprovider",
        "platform",
        "-n",
        TEAM,
        "--overwrite",
        &annotation,
    ];
    env.admin.run(&annotate).unwrap();
}

/// Returns a fresh clone with these keys as allowed signers.
fn clone_trusting(env: &TestEnv, keys: &[&str]) -> GitClone {
    let clone = env.git.clone(REPOSITORY).unwrap();
    let allowed: String = keys
        .iter()
        .map(|key| format!("{COMMITTER} {key}\n"))
        .collect();
    let file = clone.path().join(".git/allowed-signers");
    fs::write(&file, allowed).unwrap();
    let file = file.to_str().unwrap();
    clone
        .git(&["config", "gpg.ssh.allowedSignersFile", file])
        .unwrap();
    clone
}

/// Generates a key with ssh-keygen, stores it in the Secret, and returns the public key.
fn create_key(env: &TestEnv, kind: &str) -> String {
    let folder = env.logs().join("..").join(format!("key-{kind}"));
    fs::create_dir_all(&folder).unwrap();
    let file = folder.join("signing");
    let made = Command::new("ssh-keygen")
        .args(["-q", "-t", kind, "-N", "", "-C", "", "-f"])
        .arg(&file)
        .output()
        .unwrap();
    assert!(made.status.success(), "{made:?}");
    let from = format!("--from-file=signing.key={}", file.display());
    let create = ["create", "secret", "generic", "signing", "-n", TEAM, &from];
    env.admin.run(&create).unwrap();
    let public = fs::read_to_string(file.with_extension("pub")).unwrap();
    fs::remove_dir_all(&folder).unwrap();
    public
        .split_whitespace()
        .take(2)
        .collect::<Vec<_>>()
        .join(" ")
}

fn delete_key(env: &TestEnv) {
    env.admin
        .run(&["delete", "secret", "signing", "-n", TEAM])
        .unwrap();
}

#[test]
fn commits_are_signed_with_the_key_that_the_status_shows() {
    let env = TestEnv::start(EnvOptions::default()).unwrap();
    env.wait_synced("demo").unwrap();
    publish(&env, "before", "plain");
    let unsigned = env.repository.branch("main").unwrap();
    let committer = json!({"name": "Shop Bot", "email": COMMITTER});
    let signing = json!({"secretRef": {"name": "signing"}, "generateWhenMissing": true});
    let commit = json!({"commit": {"committer": committer, "signing": signing}});
    patch(&env, "gitprovider", "platform", &commit);
    let made = wait::until("a key in the status", wait::GENEROUS, || public_key(&env)).unwrap();
    assert!(made.starts_with("ssh-ed25519 "), "{made}");
    wait_condition(
        &env,
        ("gitprovider", "platform"),
        "Ready",
        ("True", "Succeeded"),
    );

    // The writer gets the key after the provider does. From the first signed commit on, all are signed.
    let first = wait::until("a signed commit", wait::GENEROUS, || {
        let round = env.repository.commits("main").unwrap().len();
        publish(&env, "first", &format!("round-{round}"));
        let head = env.repository.branch("main").unwrap();
        let text = env.repository.git(&["cat-file", "commit", &head]).unwrap();
        text.contains("\ngpgsig -----BEGIN SSH SIGNATURE-----")
            .then_some(head)
    })
    .unwrap();
    publish(&env, "second", "plain");
    publish(&env, "third", "plain");
    let clone = clone_trusting(&env, &[&made]);
    let since = format!("{first}^..HEAD");
    let commits = clone.git(&["rev-list", &since]).unwrap();
    assert!(commits.lines().count() >= 3, "{commits}");
    for commit in commits.lines() {
        clone.git(&["verify-commit", commit]).unwrap();
    }
    clone.refused(&["verify-commit", &unsigned]).unwrap();
    let by = clone.git(&["log", "-1", "--format=%cn <%ce> %G?"]).unwrap();
    assert_eq!(by.trim(), format!("Shop Bot <{COMMITTER}> G"));

    // A replaced key signs the next commit, without a reconcile request.
    delete_key(&env);
    let replacement = create_key(&env, "ecdsa");
    publish(&env, "first", "with-another-key");
    let clone = clone_trusting(&env, &[&replacement]);
    clone.git(&["verify-commit", "HEAD"]).unwrap();
    request_reconcile(&env, "another-key");
    wait::until("the other key in the status", wait::GENEROUS, || {
        (public_key(&env)? == replacement).then_some(())
    })
    .unwrap();
    let events = [
        "get",
        "events",
        "-n",
        TEAM,
        "--field-selector=type=Warning,reason=KeyReplaced",
    ];
    wait::until("a Warning about the old key", wait::GENEROUS, || {
        env.admin.run(&events).ok()?.contains(&made).then_some(())
    })
    .unwrap();
}

#[test]
fn commits_wait_while_the_signing_key_is_missing() {
    let env = TestEnv::start(EnvOptions::default()).unwrap();
    env.wait_synced("demo").unwrap();
    let first = create_key(&env, "ed25519");
    let commit = json!({
        "committer": {"email": COMMITTER}, "signing": {"secretRef": {"name": "signing"}},
    });
    patch(&env, "gitprovider", "platform", &json!({"commit": commit}));
    wait::until("the key in the status", wait::GENEROUS, || {
        (public_key(&env)? == first).then_some(())
    })
    .unwrap();
    delete_key(&env);
    request_reconcile(&env, "no-key");
    let provider = ("gitprovider", "platform");
    let message = wait_condition(&env, provider, "Ready", ("False", "SecretNotFound"));
    assert!(
        message.contains("Secret team-a/signing does not exist"),
        "{message}"
    );
    assert_eq!(public_key(&env), None);
    let commits = env.repository.commits("main").unwrap().len();
    edit(&env, "waits", "for-a-key");
    let branch = ("gitbranch", "main");
    wait::until("the branch's error", wait::GENEROUS, || {
        let message = wait_condition(&env, branch, "Ready", ("False", "GitProviderNotReady"));
        message
            .contains("nothing could be published since")
            .then_some(())
    })
    .unwrap();
    assert_eq!(env.repository.commits("main").unwrap().len(), commits);

    // The pending commit is signed and pushed without another edit.
    let second = create_key(&env, "ed25519");
    let file = format!("{TEAM}/configmaps/waits.yaml");
    env.wait_file(&file, |text| text.contains("for-a-key"))
        .unwrap();
    clone_trusting(&env, &[&second])
        .git(&["verify-commit", "HEAD"])
        .unwrap();
    wait_condition(&env, provider, "Ready", ("True", "Succeeded"));
}

fn use_template(env: &TestEnv, live: &str) {
    let message = json!({"commit": {"message": {"liveTemplate": live}}});
    patch(env, "gittarget", "demo", &message);
}

fn last_message(env: &TestEnv) -> String {
    let log = ["log", "-1", "--format=%B", "main"];
    env.repository.git(&log).unwrap().trim().to_owned()
}

#[test]
fn message_templates_are_validated_rendered_and_fall_back_on_errors() {
    let env = TestEnv::start(EnvOptions::default()).unwrap();
    env.wait_synced("demo").unwrap();
    use_template(&env, "by {{html .Author}}");
    let target = ("gittarget", "demo");
    let message = wait_condition(&env, target, "Validated", ("False", "InvalidConfig"));
    let prefix =
        "spec.commit.message.liveTemplate, line 1, column 6: the function html is not supported";
    assert!(message.starts_with(prefix), "{message}");
    let shown = env
        .admin
        .run(&["get", "gittarget", "demo", "-n", TEAM])
        .unwrap();
    assert!(shown.contains("InvalidConfig"), "{shown}");

    use_template(
        &env,
        "{{.GitTarget}}: {{.Count}} for {{.LabelValue \"team\"}}\n{{range .Resources}}\n\
         {{.Operation}} {{.Kind}} {{.Namespace}}/{{.Name}}{{end}}",
    );
    wait_condition(&env, target, "Validated", ("True", "Succeeded"));
    env.wait_synced("demo").unwrap();
    publish(&env, "templated", "plain");
    let expected = "demo: 1 for red\n\nCREATE ConfigMap team-a/templated";
    assert_eq!(last_message(&env), expected);

    // Validation uses no sample with two objects, so this template fails only at commit time.
    use_template(
        &env,
        "{{if eq .Count 2}}{{.Nothing}}{{end}}{{.Count}} changed",
    );
    env.wait_synced("demo").unwrap();
    let two = ["one", "two"].map(|name| {
        json!({
            "apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name, "namespace": TEAM},
        })
    });
    let list = json!({"apiVersion": "v1", "kind": "List", "items": two});
    env.admin.apply(&list.to_string()).unwrap();
    let file = format!("{TEAM}/configmaps/two.yaml");
    env.wait_file(&file, |_| true).unwrap();
    assert!(
        last_message(&env).starts_with("chore: sync 2 resources"),
        "{}",
        last_message(&env)
    );
    let metrics = Command::new("curl")
        .args([
            "-sS",
            &format!("http://127.0.0.1:{}/metrics", env.metrics_port),
        ])
        .output()
        .unwrap();
    let metrics = String::from_utf8(metrics.stdout).unwrap();
    let counted = metrics.lines().find(|line| line.contains("live_fallback"));
    assert!(
        counted.is_some_and(|line| line.ends_with(" 1")),
        "{counted:?}"
    );
}
