//! An encrypted Secret in a folder that is shared with Flux, which decrypts it.

use anyhow::{Context, ensure};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};
use testkit::appliers::Flux;
use testkit::network;

use super::client::{BRANCH_STATUS, SECRET, USER, WATCH_RULE};
use super::folder::{Folder, Options};
use super::suite::Suite;
use crate::encrypted::decrypted;
use crate::leak_scanner::LeakScanner;

const FIRST_USER: &str = "marigold-user-41c7";
const NEXT_USER: &str = "larkspur-user-93b1";
const FIRST_PASSWORD: &str = "heliotrope-password-8e02";
const NEXT_PASSWORD: &str = "cornflower-password-55d9";

pub(super) fn edits_of_a_secret_on_both_sides_survive_and_leak_nowhere(suite: &'static Suite) {
    let folder = Folder::claimed(suite, encrypted());
    let (client, name) = (&suite.client, &folder.name);
    let key = share_key_with_flux(&folder);
    let file = mirror_secret(&folder);
    let path = SECRET.path(name, "database");

    // Flux takes the Secret over, which is no edit.
    folder.push_value("web", "color", "green");
    folder.settle();
    assert!(suite.applier.owns(&client.get(&path).unwrap()));
    assert_eq!(folder.our_commits(), [USER]);

    // The operator learns of the colleague's commit only when it pushes the live edit.
    push_with_sops(&folder, &file, &key, &STANDARD.encode(NEXT_USER));
    client.patch(&path, json!({"stringData": {"password": NEXT_PASSWORD}}));
    folder.wait("the colleague's value in the cluster", || {
        ensure!(client.get(&path)?["data"]["user"] == STANDARD.encode(NEXT_USER));
        Ok(())
    });
    folder.settle();
    let data =
        json!({"user": STANDARD.encode(NEXT_USER), "password": STANDARD.encode(NEXT_PASSWORD)});
    assert_eq!(client.get(&path).unwrap()["data"], data);
    let text = folder.repository.file("main", &file).unwrap();
    let in_git = decrypted(&text, &key);
    assert_eq!(in_git["data"], data);
    assert_eq!(folder.our_commits(), [USER, USER]);

    let mut scanner = LeakScanner::default();
    for secret in [FIRST_USER, NEXT_USER, FIRST_PASSWORD, NEXT_PASSWORD] {
        scanner.add(secret);
    }
    let events = format!("/api/v1/namespaces/{name}/events");
    let changes = format!("/apis/views.configbutler.ai/v1alpha1/namespaces/{name}/gitchanges");
    for path in [
        events,
        changes,
        folder.target_path(),
        folder.path(BRANCH_STATUS),
    ] {
        scanner.check(&path, client.get(&path).unwrap().to_string().as_bytes());
    }
    let claims = Value::from(folder.claim_history()).to_string();
    scanner.check("the claim", claims.as_bytes());
    scanner.check_objects(folder.repository.path());
    scanner.check_folder(suite.env().logs());
}

pub(super) fn a_reverted_edit_that_a_write_without_the_key_undoes_is_reported(
    suite: &'static Suite,
) {
    let folder = Folder::unclaimed(suite, encrypted());
    share_key_with_flux(&folder);
    let text = folder
        .repository
        .file("main", &mirror_secret(&folder))
        .unwrap();
    let recipient = text
        .split_whitespace()
        .find(|it| it.starts_with("age1"))
        .unwrap();
    let recipients =
        json!({"publicKeys": [recipient], "extractFromSecret": null, "generateWhenMissing": null});
    let encryption = json!({"secretRef": null, "age": {"recipients": recipients}});
    let (client, path) = (&suite.client, SECRET.path(&folder.name, "database"));
    client.patch(
        &folder.target_path(),
        json!({"spec": {"encryption": encryption}}),
    );
    folder.wait_quiet();
    folder.fetch_and_apply();

    client.patch(&path, json!({"stringData": {"password": NEXT_PASSWORD}}));
    folder.wait("the revert", || {
        ensure!(client.get(&path)?["data"]["password"] == STANDARD.encode(FIRST_PASSWORD));
        Ok(())
    });
    client.patch(&path, json!({"stringData": {"user": NEXT_USER}}));
    folder.wait_quiet();
    folder.fetch_and_apply();
    folder.wait("the report", || {
        // Git and the cluster agree, on the old password.
        let lost = folder.target()["status"]["lostEdits"].to_string();
        ensure!(
            lost.contains("NotApplied") && lost.contains("database"),
            "{lost}"
        );
        Ok(())
    });
}

fn encrypted() -> Options {
    let recipients = json!({"extractFromSecret": true, "generateWhenMissing": true});
    let age = json!({"enabled": true, "recipients": recipients});
    Options::default().target(
        "encryption",
        json!({"secretRef": {"name": "age"}, "age": age}),
    )
}

/// Creates the Secret `database`, and returns its file.
fn mirror_secret(folder: &Folder) -> String {
    let (client, name) = (&folder.suite.client, &folder.name);
    let selector = json!({"matchLabels": {"mirrored": "true"}});
    let rules = json!([{"apiGroups": [""], "resources": ["secrets"], "objectSelector": selector}]);
    let rule = json!({"gitTargetRef": {"name": name}, "rules": rules});
    folder.create(WATCH_RULE, "secrets", rule);
    let rule = WATCH_RULE.path(name, "secrets");
    folder.wait_condition(&rule, "Ready", "True", "");

    let secret = json!({
        "metadata": {"labels": {"mirrored": "true"}},
        "stringData": {"user": FIRST_USER, "password": FIRST_PASSWORD},
    });
    client.create(SECRET, name, "database", secret);
    folder.wait("the encrypted file", || {
        let mut files = folder.repository.files("main")?;
        files.retain(|file| file.ends_with("database.sops.yaml"));
        files.pop().context("no such file")
    })
}

/// Lets the Kustomization decrypt with the key that the operator made, and returns that key.
fn share_key_with_flux(folder: &Folder) -> String {
    let (client, name) = (&folder.suite.client, format!("{}-age", folder.name));
    let values = "go-template={{range .data}}{{. | base64decode}}{{end}}";
    let get = ["get", "secret", "age", "-n", &folder.name, "-o", values];
    let key = client.kubectl.run(&get).unwrap();
    let secret = json!({"stringData": {"age.agekey": key}});
    client.create(SECRET, Flux::NAMESPACE, &name, secret);
    let decryption = json!({"provider": "sops", "secretRef": {"name": name}});
    let patch = json!({"spec": {"decryption": decryption}});
    client.patch(&folder.applier_path(), patch);
    key
}

/// Pushes a commit that sets `data.user`, without a push notice.
fn push_with_sops(folder: &Folder, file: &str, key: &str, value: &str) {
    let clone = folder.colleague.lock().unwrap();
    clone.pull().unwrap();
    let output = network::offline_sops()
        .unwrap()
        .args([
            "set",
            file,
            r#"["data"]["user"]"#,
            &json!(value).to_string(),
        ])
        .current_dir(clone.path())
        .env("SOPS_AGE_KEY", key)
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
    clone.commit("Rename the user").unwrap();
    clone.push().unwrap();
}
