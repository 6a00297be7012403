//! `cargo xtask capture`: records the watch events, audit events and admission requests that a real API server emits
//! for each kind of mutation. The resolver's tests read the files.

mod normalize;
mod scenarios;

use std::process::ExitCode;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, SystemTime};
use std::{fs, thread};

use anyhow::{Context, Result, anyhow, ensure};
use clap::Args;
use serde_json::{Value, json};
use testkit::json_server::JsonServer;
use testkit::{ControlPlane, Person, wait};

use self::scenarios::{ALL, Scenario};
use crate::repository;

const DIRECTORY: &str = "controllers/cluster/attribution/tests/data/mutations";

/// Record what the API server emits for each kind of mutation, as one directory per Kubernetes version.
#[derive(Debug, Args)]
pub(crate) struct Arguments {
    /// Change no file, and fail when a capture differs from its file.
    #[arg(long)]
    check: bool,
}

pub(crate) fn run(arguments: &Arguments) -> Result<ExitCode> {
    let policy = json!({
        "apiVersion": "audit.k8s.io/v1", "kind": "Policy",
        "omitStages": ["RequestReceived"], "omitManagedFields": true,
        "rules": [{"level": "RequestResponse", "users": ["ann", "ben", "cem"], "verbs": ["create", "update", "patch", "delete", "deletecollection"]}],
    });
    let cluster = ControlPlane::builder()
        .pinned()
        .audit_log()
        .audit_policy(policy)
        .start()?;
    let admitted = Arc::new(Mutex::new(Vec::new()));
    let _webhook = record_admission(&cluster, &admitted)?;
    let version: Value = serde_json::from_str(&cluster.as_admin()?.get_raw("/version")?)?;
    let [major, minor] = ["major", "minor"].map(|part| version[part].as_str().unwrap_or_default());
    ensure!(
        !minor.is_empty(),
        "the API server reports no version: {version}"
    );
    let directory = repository::root()
        .join(DIRECTORY)
        .join(format!("v{major}.{minor}"));

    let watched: Vec<Result<Vec<Value>>> = thread::scope(|scope| {
        let cluster = &cluster;
        let start = |scenario| scope.spawn(move || run_scenario(cluster, scenario));
        let running: Vec<_> = ALL.iter().map(start).collect();
        let finish = |one: thread::ScopedJoinHandle<'_, _>| {
            one.join()
                .unwrap_or_else(|_| Err(anyhow!("a scenario panicked")))
        };
        running.into_iter().map(finish).collect()
    });
    let audited = cluster.audit_events()?;
    let admitted = admitted.lock().unwrap_or_else(PoisonError::into_inner);
    let mut differs = false;
    for (scenario, watch) in ALL.iter().zip(watched) {
        let name = scenario.name;
        let steps = scenario.steps.iter();
        let mut capture = json!({
            "steps": steps.map(|step| format!("{}: kubectl {}", step.user, step.command)).collect::<Vec<_>>(),
            "watchPath": scenario.watch.trim_end_matches(['?', '&']),
            "watch": watch.with_context(|| format!("scenario {name}"))?,
            "audit": audited.iter().filter(|event| event["objectRef"]["namespace"] == name).collect::<Vec<_>>(),
            "admission": admitted.iter().filter(|request| request["namespace"] == name).collect::<Vec<_>>(),
        });
        normalize::normalize(&mut capture);
        let (path, text) = (
            directory.join(format!("{name}.json")),
            format!("{capture:#}\n"),
        );
        if fs::read_to_string(&path).is_ok_and(|old| old == text) {
            continue;
        }
        differs = true;
        println!(
            "{} {}",
            if arguments.check { "differs:" } else { "wrote" },
            path.display()
        );
        if !arguments.check {
            fs::create_dir_all(&directory)?;
            fs::write(&path, text).with_context(|| format!("cannot write {}", path.display()))?;
        }
    }
    Ok(ExitCode::from(u8::from(differs && arguments.check)))
}

/// Installs a validating webhook that allows and records every request.
fn record_admission(
    cluster: &ControlPlane,
    requests: &Arc<Mutex<Vec<Value>>>,
) -> Result<JsonServer> {
    let kept = Arc::clone(requests);
    let server = JsonServer::start(move |_, review| {
        let mut request = review["request"].clone();
        let uid = request
            .as_object_mut()
            .and_then(|members| members.remove("uid"));
        kept.lock()
            .unwrap_or_else(PoisonError::into_inner)
            .push(request);
        json!({"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "response": {"uid": uid, "allowed": true}})
    })?;
    let configuration = json!({
        "apiVersion": "admissionregistration.k8s.io/v1", "kind": "ValidatingWebhookConfiguration",
        "metadata": {"name": "capture"},
        "webhooks": [{
            "name": "capture.example.com", "admissionReviewVersions": ["v1"], "sideEffects": "None",
            "clientConfig": {"url": server.url(), "caBundle": server.ca_bundle()},
            "rules": [{
                "apiGroups": ["", "apps"], "apiVersions": ["v1"], "operations": ["*"],
                "resources": ["configmaps", "deployments", "deployments/scale"],
            }],
        }],
    });
    let admin = cluster.as_admin()?;
    admin.apply(&configuration.to_string())?;
    wait::until_ok("the webhook to be called", wait::GENEROUS, || {
        admin.run(&["create", "configmap", "probe", "--dry-run=server"])?;
        let requests = requests.lock().unwrap_or_else(PoisonError::into_inner);
        ensure!(!requests.is_empty(), "no request yet");
        Ok(())
    })?;
    Ok(server)
}

/// Runs the steps of a scenario and returns its watch events.
fn run_scenario(cluster: &ControlPlane, scenario: &Scenario) -> Result<Vec<Value>> {
    let namespace = scenario.name;
    let admin = cluster.as_admin()?;
    let created = admin.json(&["create", "namespace", namespace])?;
    let since = created["metadata"]["resourceVersion"]
        .as_str()
        .unwrap_or_default();
    for step in scenario.steps {
        let user = cluster.person(&Person::named(step.user).group("system:masters"))?;
        let command = step.command.replace("NAMESPACE", namespace);
        let arguments: Vec<&str> = ["-n", namespace]
            .into_iter()
            .chain(command.split(' '))
            .collect();
        // Each request gets a second of its own, so that a timestamp in metadata says which one set it.
        let into_second = SystemTime::UNIX_EPOCH.elapsed()?.subsec_millis();
        thread::sleep(Duration::from_millis((1001 - into_second).into()));
        let output = cluster
            .kubectl(&user)?
            .output_with_input(&arguments, step.input)?;
        ensure!(
            output.status.success() == step.succeeds,
            "kubectl {command}: {output:?}"
        );
    }
    let path = scenario.watch.replace("NAMESPACE", namespace);
    let events = admin.get_raw(&format!(
        "{path}watch=1&timeoutSeconds=2&resourceVersion={since}"
    ))?;
    events
        .lines()
        .map(|line| Ok(serde_json::from_str(line)?))
        .collect()
}
