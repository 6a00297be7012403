//! A property: a marker in a Secret's values reaches no file, log, status, Event or view, whatever repeats it.

use anyhow::{Result, ensure};
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use e2e::stage::{Setting, Stage, TEAM};
use serde_json::{Map, Value, json};
use testkit::wait;

use crate::encrypted::{MIRRORED, encrypt_with};
use crate::needles::Needles;
use crate::rng::{Rng, from_environment};

const SECRETS: u64 = 4;

#[test]
fn a_marker_in_the_values_of_a_secret_is_found_nowhere() -> Result<()> {
    let seed = from_environment("MARKER_SEED", 1);
    println!("MARKER_SEED={seed}");
    let (mut rng, mut markers) = (Rng(seed), Needles::default());
    let setting = Setting {
        idle_timeout: "0s".to_owned(),
        ..Setting::default()
    };
    let mut stage = Stage::prepare(&setting, setting.control_plane.clone().start()?)?;
    stage.apply_mirror(&setting)?;
    stage.admin.apply(MIRRORED)?;
    let record = stage.logs().join("steps.jsonl");
    let flags = [
        "--zap-log-level=debug".to_owned(),
        format!("--record-steps={}", record.display()),
    ];
    stage.start_operator_with(&flags)?;
    run(&stage, "create configmap plain")?;

    // First while Secrets are refused, then encrypted, then while Git is down and across a kill.
    change_secrets(&stage, &mut rng, &mut markers)?;
    wait_shown(&stage, "get refusal -o yaml", "EncryptionNotConfigured")?;
    search_cluster(&stage, &markers)?;
    let generated = json!({"extractFromSecret": true, "generateWhenMissing": true});
    encrypt_with(&stage, generated);
    stage.wait_current("demo")?;
    change_secrets(&stage, &mut rng, &mut markers)?;
    stage.git.stop();
    change_secrets(&stage, &mut rng, &mut markers)?;
    wait_shown(&stage, "get branchstatus -o yaml", "Unreachable")?;
    stage.kill_operator();
    markers.check_folder(&stage.data_folder());
    markers.check_folder(stage.logs());
    stage.git.resume()?;
    stage.start_operator_with(&flags)?;

    let last = secret(0, "last", &marker(&mut rng, &mut markers), |copies| copies);
    stage
        .admin
        .run_with_input(&["apply", "-f", "-"], &last.to_string())?;
    stage.wait_file("team-a/secrets/s0.sops.yaml", |text| {
        text.contains("round: last")
    })?;
    for shown in ["get refusal -o yaml", "get gittarget -o yaml", "get events"] {
        wait_shown(&stage, shown, "SecretInAnnotation")?;
    }
    search_cluster(&stage, &markers)?;
    let review = json!({
        "apiVersion": "views.configbutler.ai/v1alpha1", "kind": "PlacementReview",
        "spec": {"gitTargetRef": {"name": "demo"}, "object": last},
    });
    let create = ["create", "-n", TEAM, "-o", "yaml", "-f", "-"];
    let answer = stage.admin.run_with_input(&create, &review.to_string())?;
    markers.check("a review", answer.as_bytes());

    stage.stop_operator()?;
    markers.check_folder(&stage.data_folder());
    markers.check_folder(stage.logs());
    markers.check_objects(stage.repository.path());
    Ok(())
}

/// Returns a new value that has a marker, with text around it that may need escaping.
fn marker(rng: &mut Rng, markers: &mut Needles) -> String {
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

fn change_secrets(stage: &Stage, rng: &mut Rng, markers: &mut Needles) -> Result<()> {
    for step in 0..from_environment("MARKER_STEPS", 6) {
        let number = rng.below(SECRETS);
        if rng.below(3) == 0 {
            run(
                stage,
                &format!("delete secret s{number} --ignore-not-found"),
            )?;
        }
        let value = marker(rng, markers);
        let secret = secret(number, &format!("r{step}"), &value, |mut copies| {
            copies.retain(|_, _| rng.below(2) == 0);
            copies
        });
        // Client-side, so that kubectl adds its own copy.
        let apply = ["apply", "-f", "-"];
        stage.admin.run_with_input(&apply, &secret.to_string())?;
    }
    Ok(())
}

fn search_cluster(stage: &Stage, markers: &Needles) -> Result<()> {
    let previews = run(stage, "get pp -o name")?.replace('\n', " ");
    ensure!(previews.contains(".secrets."), "{previews}");
    for what in [
        "gitops,gittargets,gitbranches,watchrules,refusal,events,leases",
        previews.trim(),
    ] {
        markers.check(what, run(stage, &format!("get {what} -o yaml"))?.as_bytes());
    }
    Ok(())
}

fn wait_shown(stage: &Stage, command: &str, text: &str) -> Result<()> {
    wait::until_ok(format!("{text} in {command}"), wait::GENEROUS, || {
        let shown = run(stage, command)?;
        ensure!(shown.contains(text), "{shown}");
        Ok(())
    })
}

fn run(stage: &Stage, command: &str) -> Result<String> {
    let arguments: Vec<_> = command.split(' ').chain(["-n", TEAM]).collect();
    stage.admin.run(&arguments)
}
