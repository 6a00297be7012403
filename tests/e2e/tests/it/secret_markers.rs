//! A property: a marker in a Secret's values reaches no file, log, status, Event or view, whatever repeats it.

use anyhow::{Result, ensure};
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use e2e::env::{EnvOptions, TEAM, TestEnv};
use serde_json::{Map, Value, json};
use testkit::wait;

use crate::encrypted::{MIRRORED, encrypt_with};
use crate::leak_scanner::LeakScanner;
use crate::rng::{Rng, from_environment};

const SECRETS: u64 = 4;

#[test]
fn secret_values_copied_into_annotations_never_leak() -> Result<()> {
    let seed = from_environment("MARKER_SEED", 1);
    println!("MARKER_SEED={seed}");
    let (mut rng, mut markers) = (Rng(seed), LeakScanner::default());
    let options = EnvOptions {
        idle_timeout: "0s".to_owned(),
        ..EnvOptions::default()
    };
    let mut env = TestEnv::prepare(&options, options.control_plane.clone().start()?)?;
    env.apply_mirror(&options)?;
    env.admin.apply(MIRRORED)?;
    let record = env.logs().join("steps.jsonl");
    let flags = [
        "--zap-log-level=debug".to_owned(),
        format!("--record-steps={}", record.display()),
    ];
    env.start_operator_with(&flags)?;
    run(&env, "create configmap plain")?;

    // First while Secrets are refused, then encrypted, then while Git is down and across a kill.
    change_secrets(&env, &mut rng, &mut markers)?;
    wait_shown(&env, "get refusal -o yaml", "EncryptionNotConfigured")?;
    search_cluster(&env, &markers)?;
    let generated = json!({"extractFromSecret": true, "generateWhenMissing": true});
    encrypt_with(&env, generated);
    env.wait_synced("demo")?;
    change_secrets(&env, &mut rng, &mut markers)?;
    env.git.stop();
    change_secrets(&env, &mut rng, &mut markers)?;
    wait_shown(&env, "get branchstatus -o yaml", "Unreachable")?;
    env.kill_operator();
    markers.check_folder(&env.data_folder());
    markers.check_folder(env.logs());
    env.git.resume()?;
    env.start_operator_with(&flags)?;

    let last = secret(0, "last", &marker(&mut rng, &mut markers), |copies| copies);
    env.admin
        .run_with_input(&["apply", "-f", "-"], &last.to_string())?;
    env.wait_file("team-a/secrets/s0.sops.yaml", |text| {
        text.contains("round: last")
    })?;
    for shown in ["get refusal -o yaml", "get gittarget -o yaml", "get events"] {
        wait_shown(&env, shown, "SecretInAnnotation")?;
    }
    search_cluster(&env, &markers)?;
    let review = json!({
        "apiVersion": "views.configbutler.ai/v1alpha1", "kind": "PlacementReview",
        "spec": {"gitTargetRef": {"name": "demo"}, "object": last},
    });
    let create = ["create", "-n", TEAM, "-o", "yaml", "-f", "-"];
    let answer = env.admin.run_with_input(&create, &review.to_string())?;
    markers.check("a review", answer.as_bytes());

    env.stop_operator()?;
    markers.check_folder(&env.data_folder());
    markers.check_folder(env.logs());
    markers.check_objects(env.repository.path());
    Ok(())
}

/// Returns a new value that has a marker, with text around it that may need escaping.
fn marker(rng: &mut Rng, markers: &mut LeakScanner) -> String {
    let marker = format!("marker-{:09}-{:09}", rng.below(1 << 29), rng.below(1 << 29));
    markers.add(&marker);
    let around = ["", "\n", "\"<é>\\", "url: x\n  p="];
    let mut pick = || around[usize::try_from(rng.below(4)).unwrap()];
    format!("{}{marker}{}", pick(), pick())
}

/// Returns a Secret whose annotations are a choice of the ways in which tools repeat a value.
fn secret(
    number: u64,
    round: &str,
    value: &str,
    choose: impl FnOnce(Map<String, Value>) -> Map<String, Value>,
) -> Value {
    let encoded = BASE64_STANDARD.encode(value);
    let command = format!("kubectl patch --patch={}", json!({"p": value}));
    let copies = [
        ("example.org/note", format!("now {value}")),
        ("example.org/encoded", format!("v1:{encoded}")),
        (
            "example.org/manifest",
            BASE64_STANDARD.encode(format!("data:\n  password: {encoded}\n")),
        ),
        ("example.org/audit", json!({"command": command}).to_string()),
        ("kubernetes.io/change-cause", command),
    ];
    let mut annotations = choose(
        copies
            .into_iter()
            .map(|(key, text)| (key.to_owned(), text.into()))
            .collect(),
    );
    annotations.insert("round".to_owned(), round.into());
    json!({
        "apiVersion": "v1", "kind": "Secret", "data": {"password": encoded},
        "metadata": {"name": format!("s{number}"), "namespace": TEAM, "labels": {"mirrored": "true"}, "annotations": annotations},
    })
}

fn change_secrets(env: &TestEnv, rng: &mut Rng, markers: &mut LeakScanner) -> Result<()> {
    for step in 0..from_environment("MARKER_STEPS", 6) {
        let number = rng.below(SECRETS);
        if rng.below(3) == 0 {
            run(env, &format!("delete secret s{number} --ignore-not-found"))?;
        }
        let value = marker(rng, markers);
        let secret = secret(number, &format!("r{step}"), &value, |mut copies| {
            copies.retain(|_, _| rng.below(2) == 0);
            copies
        });
        // Client-side, so that kubectl adds its own copy.
        let apply = ["apply", "-f", "-"];
        env.admin.run_with_input(&apply, &secret.to_string())?;
    }
    Ok(())
}

fn search_cluster(env: &TestEnv, markers: &LeakScanner) -> Result<()> {
    let previews = run(env, "get pp -o name")?.replace('\n', " ");
    ensure!(previews.contains(".secrets."), "{previews}");
    for what in [
        "gitops,gittargets,gitbranches,watchrules,refusal,events,leases",
        previews.trim(),
    ] {
        markers.check(what, run(env, &format!("get {what} -o yaml"))?.as_bytes());
    }
    Ok(())
}

fn wait_shown(env: &TestEnv, command: &str, text: &str) -> Result<()> {
    wait::until_ok(format!("{text} in {command}"), wait::GENEROUS, || {
        let shown = run(env, command)?;
        ensure!(shown.contains(text), "{shown}");
        Ok(())
    })
}

fn run(env: &TestEnv, command: &str) -> Result<String> {
    let arguments: Vec<_> = command.split(' ').chain(["-n", TEAM]).collect();
    env.admin.run(&arguments)
}
