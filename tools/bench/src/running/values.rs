//! What it costs the operator to turn edits into Helm values, among many releases of the chart of `helm create`.

use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::Result;
use e2e::api::Api;
use e2e::env::{EnvOptions, FOLDER, REPOSITORY, TEAM, TestEnv};
use e2e::helm::Helm;
use e2e::releases::{self, TARGET};
use serde_json::json;
use testkit::{ControlPlane, GitClone};

use super::{folder, median, milliseconds, program_or_build, tip, wait_idle, wait_moved};

const RELEASES: usize = 100;
const CHART: &str = "web";
const ROUNDS: usize = 9;
/// Just over the push interval, so that an edit is pushed immediately.
const COOLDOWN: Duration = Duration::from_millis(1_200);

/// Lets a search end before the next round.
const SEARCH: Duration = Duration::from_secs(15);
/// Is slow to render, and has many fields.
const LARGE: &str = "{{- range until 400000 }}{{ $_ := sha256sum (toString .) }}{{ end }}
apiVersion: v1
kind: Service
metadata:
  name: large
  labels: {fixed: not-a-value}
  annotations:
    {{- range until 5000 }}
    key-{{ . }}: value
    {{- end }}
spec: {clusterIP: None}
";

pub(crate) fn run(sizes: &[usize], program: Option<&Path>) -> Result<()> {
    let program = program_or_build(program, "gitops-reverser")?;
    let sizes = if sizes.is_empty() { &[RELEASES] } else { sizes };
    sizes
        .iter()
        .try_for_each(|it| measure(&program, (*it).max(1)))
}

fn measure(program: &Path, count: usize) -> Result<()> {
    let options = EnvOptions {
        values: json!({"helmValues": {"enabled": true}}),
        idle_timeout: "0s".to_owned(),
        program: Some(program.to_owned()),
        ..EnvOptions::default()
    };
    let mut env = TestEnv::prepare(&options, ControlPlane::start()?)?;
    env.apply_mirror(&options)?;
    let (api, helm, clone) = (
        Api::start(&env.admin)?,
        Helm::new()?,
        env.git.clone(REPOSITORY)?,
    );
    api.create(&folder::object(0))?;
    env.start_operator()?;
    env.wait_synced("demo")?;
    println!("{count} releases");
    print_memory(&env, "without them")?;
    install(&env, &helm, &clone, count)?;
    print_memory(&env, "before any edit")?;

    let scale = |index: usize, replicas: usize| {
        let path = format!(
            "/apis/apps/v1/namespaces/{TEAM}/deployments/web-{}",
            index % count
        );
        api.merge(
            &format!("{path}?fieldManager=kubectl-patch"),
            &json!({"spec": {"replicas": replicas}}),
        )
    };
    let template = median_of(|_| {
        let started = Instant::now();
        helm.run(None, &[Path::new("template"), &clone.path().join(CHART)])?;
        Ok(started.elapsed())
    })?;
    let value = median_of(|round| until_pushed(&env, TARGET, || scale(round, 2 + round)))?;
    let plain = median_of(|round| until_pushed(&env, FOLDER, || folder::edit(&api, 0, 1 + round)))?;
    let behind = median_of(|round| {
        wait_idle(&env)?;
        scale(ROUNDS + round, 20 + round)?;
        until_pushed(&env, FOLDER, || folder::edit(&api, 0, 20 + round))
    })?;
    println!("  {template:.0} ms: helm template");
    println!(
        "  {value:.0} ms: from an edit to the push of its value, {:.1} times as long",
        value / template
    );
    println!("  {plain:.0} ms: from a plain edit to its push");
    println!(
        "  {behind:.0} ms: the same right after an edit of a release, with a push interval of 1 s"
    );

    wait_idle(&env)?;
    for index in 0..count {
        until_pushed(&env, TARGET, || scale(index, 50))?;
    }
    print_memory(&env, "after an edit of each")?;
    beside_a_refusal(&env, &api, &helm, &clone, plain)?;
    env.stop_operator()
}

/// Measures plain edits beside an edit of a large chart for which every guess fails.
fn beside_a_refusal(
    env: &TestEnv,
    api: &Api,
    helm: &Helm,
    clone: &GitClone,
    usual: f64,
) -> Result<()> {
    clone.pull()?;
    let guesses = String::from_iter((0..12).map(|index| format!("fixed{index}: not-a-value\n")));
    clone.write(
        &releases::values_file("web-0"),
        &(guesses + "replicaCount: 50\n"),
    )?;
    clone.write(&format!("{CHART}/templates/large.yaml"), LARGE)?;
    clone.commit("Enlarge the chart")?;
    clone.pull_and_push()?;
    helm.run(
        Some(env.control_plane.admin()),
        &releases::upgrade(clone, "web-0", CHART),
    )?;

    let refuse = |round: usize| {
        wait_idle(env)?;
        let path = format!("/api/v1/namespaces/{TEAM}/services/large?fieldManager=kubectl-patch");
        api.merge(
            &path,
            &json!({"metadata": {"labels": {"fixed": format!("edited-{round}")}}}),
        )
    };
    let during = median_of(|round| {
        refuse(round)?;
        let taken = until_pushed(env, FOLDER, || folder::edit(api, 0, 40 + round));
        thread::sleep(SEARCH);
        taken
    })?;
    let after = median_of(|round| {
        clone.write("README.md", &round.to_string())?;
        clone.commit("Change something else")?;
        clone.pull_and_push()?;
        // This push finds that commit, which has the refusal checked again.
        until_pushed(env, FOLDER, || folder::edit(api, 0, 60 + round))?;
        thread::sleep(COOLDOWN);
        until_pushed(env, FOLDER, || folder::edit(api, 0, 80 + round))
    })?;

    for (taken, when) in [
        (during, "at the start of a large chart's search"),
        (after, "beside its refusal, after another commit"),
    ] {
        println!(
            "  {taken:.0} ms: a plain edit {when}, {:.1} times its usual time",
            taken / usual
        );
    }
    Ok(())
}

fn install(env: &TestEnv, helm: &Helm, clone: &GitClone, count: usize) -> Result<()> {
    helm.run(None, &[Path::new("create"), &clone.path().join(CHART)])?;
    let mut entries = Vec::new();
    for index in 0..count {
        let name = format!("web-{index}");
        clone.write(&releases::values_file(&name), "replicaCount: 1\n")?;
        helm.run(
            Some(env.control_plane.admin()),
            &releases::upgrade(clone, &name, CHART),
        )?;
        entries.push(releases::entry(&name, CHART));
    }
    clone.commit("Add the releases")?;
    clone.pull_and_push()?;
    env.admin
        .apply_all(&releases::target(&entries, &["deployments", "services"]))?;
    env.wait_synced(TARGET)
}

/// Returns the time from an edit until a push changes that directory.
fn until_pushed(
    env: &TestEnv,
    directory: &str,
    edit: impl FnOnce() -> Result<()>,
) -> Result<Duration> {
    let tree = |commit: &str| {
        env.repository
            .git(&["rev-parse", &format!("{}:{directory}", commit.trim())])
    };
    let mut commit = tip(&env.repository)?;
    let before = tree(&commit)?;
    edit()?;
    let started = Instant::now();
    loop {
        wait_moved(&env.repository, &commit)?;
        let taken = started.elapsed();
        commit = tip(&env.repository)?;
        if tree(&commit)? != before {
            return Ok(taken);
        }
    }
}

fn median_of(measure: impl Fn(usize) -> Result<Duration>) -> Result<f64> {
    let rounds = (0..ROUNDS).map(|round| {
        thread::sleep(COOLDOWN);
        measure(round)
    });
    Ok(milliseconds(median(rounds.collect::<Result<_>>()?)))
}

fn print_memory(env: &TestEnv, when: &str) -> Result<()> {
    wait_idle(env)?;
    println!(
        "  {} MiB resident, Helm not counted: {when}",
        env.operator()?.usage()?.resident / 1024
    );
    Ok(())
}
