//! Refusal explanations and placement reviews, and who may see values in them.

use anyhow::{Result, ensure};
use e2e::env::{EnvOptions, FOLDER, REPOSITORY, TestEnv};
use serde_json::{Value, json};
use testkit::{Kubectl, Process, Workbench, wait};

use super::{
    SECRETS, apply_diff, config_map, get, items, patch_target, printed, reader, run, start, text,
    words,
};

const LIVE: &str = "yarrow-live-3b71";
const IN_GIT: &str = "${TANSY_IN_GIT}";
const NEIGHBOUR: &str = "campion-neighbour-90ad";
const PASSWORD: &str = "foxglove-password-66e0";
const PASSWORD_IN_BASE64: &str = "Zm94Z2xvdmUtcGFzc3dvcmQtNjZlMA";

fn watch(workbench: &Workbench, name: &str, kubectl: &Kubectl, more: &str) -> Result<Process> {
    let mut command = kubectl.command();
    command.args(words(&format!("get refusal -w {more}")));
    workbench.start(name, &mut command)
}

pub(super) fn wait_printed(process: &Process, parts: &[&str]) -> Result<()> {
    wait::until_ok(format!("a line with {parts:?}"), wait::GENEROUS, || {
        let log = process.log();
        let has_all = |line: &str| parts.iter().all(|part| line.contains(part));
        ensure!(log.lines().any(has_all), "{log}");
        Ok(())
    })
}

/// Waits until there is exactly one refusal, of this scope, and the watch has shown it.
fn refusal(env: &TestEnv, watch: &Process, scope: &str) -> Result<Value> {
    let found = wait::until_ok(
        format!("a refusal of scope {scope}"),
        wait::GENEROUS,
        || {
            let list = get(&env.admin, "refusal")?;
            match items(&list) {
                [one] if one["status"]["scope"] == scope => Ok(one.clone()),
                _ => anyhow::bail!("{list}"),
            }
        },
    )?;
    wait_printed(watch, &["ADDED", text(&found["metadata"]["name"])])?;
    Ok(found)
}

fn wait_gone(watch: &Process, refusal: &Value) -> Result<()> {
    wait_printed(watch, &["DELETED", text(&refusal["metadata"]["name"])])
}

fn review_of(object: &Value) -> Value {
    json!({
        "apiVersion": "views.configbutler.ai/v1alpha1", "kind": "PlacementReview",
        "spec": {"gitTargetRef": {"name": "demo"}, "object": object},
    })
}

fn review(kubectl: &Kubectl, review: &Value) -> Result<Value> {
    let answer = kubectl.run_with_input(&words("create -f - -o json"), &review.to_string())?;
    Ok(serde_json::from_str(&answer)?)
}

fn manifest(name: &str, key: &str, value: &str) -> Value {
    json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}, "data": {key: value}})
}

#[test]
fn applying_the_suggested_fix_clears_each_refusal() -> Result<()> {
    let in_the_way = format!("{FOLDER}/team-a/configmaps/blocked.yaml/other.yaml");
    let options = EnvOptions {
        seed: vec![
            (
                format!("{FOLDER}/edge.yaml"),
                config_map("edge", "host", IN_GIT),
            ),
            (in_the_way, config_map("other", "a", "b")),
        ],
        ..EnvOptions::default()
    };
    let mut env = start(&options, &json!({}))?;
    let (admin, workbench) = (&env.admin.clone(), Workbench::new("watch")?);
    let watch = watch(&workbench, "table", admin, "--output-watch-events")?;
    let clone = env.git.clone(REPOSITORY)?;
    let push_fix = |refusal: &Value| {
        apply_diff(&clone, text(&refusal["status"]["fix"]["diff"]))?;
        clone.commit("Apply the fix")?;
        clone.pull_and_push()?;
        wait_gone(&watch, refusal)
    };

    admin.apply(&config_map("edge", "host", LIVE))?;
    let object = refusal(&env, &watch, "object")?;
    let status = &object["status"];
    assert_eq!(status["reason"], "RenderDoesNotMatchLive", "{object}");
    assert_eq!([&status["expected"], &status["live"]], [IN_GIT, LIVE]);
    assert_eq!(status["field"], "data.host");
    wait_printed(
        &watch,
        &["ConfigMap team-a/edge", "clusters/demo/edge.yaml:7"],
    )?;
    for what in ["gittarget demo", "events"] {
        wait::until_ok("a pointer to the explanation", wait::GENEROUS, || {
            let message = get(admin, what)?.to_string();
            ensure!(
                message.contains("see kubectl get refusal -n team-a"),
                "{message}"
            );
            Ok(())
        })?;
    }
    push_fix(&object)?;

    clone.write(&format!("{FOLDER}/broken.yaml"), "a: [\n")?;
    clone.commit("Break the folder")?;
    clone.pull_and_push()?;
    let folder = refusal(&env, &watch, "folder")?;
    assert_eq!(folder["status"]["issue"], "invalid-yaml", "{folder}");
    push_fix(&folder)?;

    admin.apply(&config_map("blocked", "a", "b"))?;
    let placement = refusal(&env, &watch, "placement")?;
    let fix = &placement["status"]["fix"];
    assert_eq!(fix["setting"], "spec.placement.byType[v1/configmaps]");
    let by_type = json!({"v1/configmaps": fix["value"]});
    patch_target(&env, "demo", &json!({"placement": {"byType": by_type}}))?;
    wait_gone(&watch, &placement)?;
    run(
        admin,
        "wait branchstatus/main --for=condition=Published --timeout=120s",
    )?;
    env.wait_file("team-a/configmaps-blocked.yaml", |_| true)?;
    env.stop_operator()
}

#[test]
fn reviews_and_refusals_show_values_only_to_users_who_may_get_the_object() -> Result<()> {
    let pair = [
        config_map("neighbour", "word", NEIGHBOUR),
        config_map("open", "word", "old"),
    ];
    let options = EnvOptions {
        seed: vec![
            (
                format!("{FOLDER}/edge.yaml"),
                config_map("edge", "host", IN_GIT),
            ),
            (format!("{FOLDER}/pair.yaml"), pair.join("---\n")),
            (
                format!("{FOLDER}/ledger.yaml"),
                foreign_manifest(NEIGHBOUR).to_string(),
            ),
        ],
        prune: "Never".to_owned(),
        ..EnvOptions::default()
    };
    let mut env = start(&options, &json!({}))?;
    let (admin, workbench) = (&env.admin.clone(), Workbench::new("watch")?);
    let carol = &reader(&env, "carol", "open")?;
    let carols_watch = watch(&workbench, "carol", carol, "-o json")?;
    let admins_watch = watch(&workbench, "admin", admin, "-o json")?;
    let secret = json!({
        "apiVersion": "v1", "kind": "Secret", "stringData": {"password": PASSWORD},
        "metadata": {"name": "database", "namespace": "team-a", "labels": {"mirrored": "true"}},
    });
    admin.apply(&format!("{SECRETS}---\n{secret}"))?;
    admin.apply(&config_map("edge", "host", LIVE))?;
    for watch in [&carols_watch, &admins_watch] {
        wait_printed(watch, &["demo.configmaps.team-a.edge"])?;
        wait_printed(watch, &["demo.secrets.team-a.database"])?;
    }
    check_reviews(admin)?;
    reviews_hide_what_is_not_granted(admin)?;

    let everything = |kubectl: &Kubectl, watch: &Process| -> Result<String> {
        let mut seen = watch.log();
        for arguments in [
            "get gitops -o yaml",
            "get refusal -o wide --sort-by=.status.reason",
            "describe refusal",
            "get pp demo.configmaps.team-a.edge demo.secrets.team-a.database -o yaml",
        ] {
            seen += &printed(kubectl, arguments, "")?;
        }
        let mut deletion = review_of(&manifest("edge", "a", "b"));
        deletion["spec"]["operation"] = json!("Delete");
        for asked in [
            review_of(&manifest("edge", "host", "guess")),
            review_of(&manifest("neighbour", "word", "guess")),
            review_of(&secret),
            deletion,
        ] {
            seen += &review(kubectl, &asked)?.to_string();
        }
        Ok(seen)
    };
    let by_admin = everything(admin, &admins_watch)?;
    let by_carol = everything(carol, &carols_watch)?;
    assert!(admins_watch.log().contains(LIVE));
    for value in [LIVE, IN_GIT, NEIGHBOUR] {
        assert!(by_admin.contains(value), "{value}");
        assert!(!by_carol.contains(value), "{value}: {by_carol}");
    }
    for value in [PASSWORD, PASSWORD_IN_BASE64] {
        assert!(!by_admin.contains(value) && !by_carol.contains(value));
    }
    let warning =
        "Warning: some content is hidden: to see it you need permission to get configmaps/edge";
    assert!(by_carol.contains(warning), "{by_carol}");

    // A right guess and a wrong one get the same answer.
    let guess = |value| review(carol, &review_of(&manifest("neighbour", "word", value)));
    assert_eq!(guess(NEIGHBOUR)?, guess("wrong")?);
    // The object that she may get has a diff, which stops at its own document.
    let open = review(carol, &review_of(&manifest("open", "word", "new")))?;
    let diff = text(&open["status"]["diff"]);
    assert!(diff.contains("-  word: old\n+  word: new\n"), "{open}");
    assert!(!diff.contains(NEIGHBOUR), "{diff}");
    env.stop_operator()
}

fn foreign_manifest(value: &str) -> Value {
    let mut manifest = manifest("ledger", "word", value);
    manifest["metadata"]["namespace"] = json!("team-b");
    manifest
}

fn reviews_hide_what_is_not_granted(admin: &Kubectl) -> Result<()> {
    let right = review(admin, &review_of(&foreign_manifest(NEIGHBOUR)))?;
    let mut asked = review_of(&foreign_manifest("wrong"));
    assert_eq!(review(admin, &asked)?, right);
    assert_eq!(right["status"]["reason"], "NotGranted", "{right}");
    asked["spec"]["operation"] = json!("Delete");
    assert_eq!(review(admin, &asked)?["status"], right["status"]);
    Ok(())
}

fn check_reviews(admin: &Kubectl) -> Result<()> {
    let asked = review_of(&manifest("fresh", "a", "b"));
    let create = |more: &str, asked: &Value| {
        printed(admin, &format!("create -f - {more}"), &asked.to_string())
    };
    let diff = create("-o jsonpath={.status.diff}", &asked)?;
    let header = "--- /dev/null\n+++ b/clusters/demo/team-a/configmaps/fresh.yaml\n";
    assert!(diff.starts_with(header), "{diff}");
    assert!(diff.ends_with("+  a: b\n"), "{diff}");
    let dry = create("--dry-run=server -o jsonpath={.status.diff}", &asked)?;
    assert_eq!(dry, diff);
    assert_eq!(review(admin, &asked)?["status"]["selected"], true);
    let unlabelled = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "other"}});
    let status = review(admin, &review_of(&unlabelled))?["status"].take();
    assert_eq!(status["selected"], false);
    assert_eq!(status["refusal"]["reason"], "EncryptionNotConfigured");

    let with = |pointer: &str, key: &str, value: Value| {
        let mut changed = asked.clone();
        changed.pointer_mut(pointer).unwrap()[key] = value;
        changed
    };
    let odd = with("/spec", "colour", json!("red"));
    let no_target = with("/spec/gitTargetRef", "name", json!("none"));
    let no_kind = with("/spec/object", "kind", json!("Nothing"));
    let no_operation = with("/spec", "operation", json!("Patch"));
    for (validate, asked, message) in [
        ("strict", &odd, "strict decoding error: unknown field"),
        ("warn", &odd, "Warning: unknown field"),
        ("false", &odd, "created"),
        ("strict", &no_target, "does not exist or is not active"),
        ("strict", &no_kind, "does not serve kind Nothing"),
        ("strict", &no_operation, "supported values"),
    ] {
        let answer = create(&format!("--validate={validate}"), asked)?;
        assert!(answer.contains(message), "{message}: {answer}");
    }
    Ok(())
}
