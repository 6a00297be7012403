//! The operator's resource usage under load, with its Git host on loopback HTTP.
//!
//! Measured at rest, during a first mirror, after a burst of edits, and while a peer pushes every second. No figure is
//! asserted, only that every edit and every peer commit arrived.

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Result, anyhow, ensure};
use e2e::api::{Api, config_map};
use e2e::env::{EnvOptions, FOLDER, REPOSITORY, TEAM, TestEnv};
use serde_json::{Value, json};
use testkit::{ControlPlane, GitClone, Repository};

use super::{TIMEOUT, cpu_during, program_or_build, tip, wait_idle, wait_moved};

/// The default number of objects.
const OBJECTS: usize = 5_000;
/// One in this many objects is edited in the burst, and during peer pushes.
const BURST_DIVISOR: usize = 10;
const CONTENDED_DIVISOR: usize = 25;
/// The size of one object, in bytes.
const CONTENT: usize = 1_024;
/// The target's `commit.window.idleTimeout`.
const WINDOW: Duration = Duration::from_secs(1);
/// How long the operator waits after a push before the next one.
const COOLDOWN: Duration = Duration::from_millis(5_200);
/// The duration and interval of the peer's pushes.
const PUSHING: Duration = Duration::from_secs(20);
const PAUSE: Duration = Duration::from_secs(1);

pub(crate) fn run(objects: &[usize], program: Option<&Path>) -> Result<()> {
    let program = program_or_build(program, "gitops-reverser")?;
    let objects = objects.first().copied().unwrap_or(OBJECTS);
    println!("{:<58} {:>9} {:>9}", "", "measured", "goal");
    at_rest(&program)?;
    let (mut env, api) = many(&program, objects)?;
    first_mirror(&env, &api, objects)?;
    burst(&env, &api, objects)?;
    contended(&env, &api, objects)?;
    let backend_usage = env.git.backend_usage();
    println!(
        "(the Git host answered {} requests with {:.1} s of CPU)",
        backend_usage.processes,
        backend_usage.cpu_time.as_secs_f64()
    );
    env.stop_operator()
}

fn line(what: &str, measured: f64, goal: f64, unit: &str) {
    println!("{what:<58} {measured:>9.2} {goal:>9.2} {unit}");
}

fn options(program: &Path) -> EnvOptions {
    EnvOptions {
        control_plane: ControlPlane::builder(),
        values: serde_json::json!({"git": {"pushInterval": "5s"}}),
        idle_timeout: format!("{}s", WINDOW.as_secs()),
        program: Some(PathBuf::from(program)),
        ..EnvOptions::default()
    }
}

/// Measures the operator that has nothing to do, first without a mirror and then with a small one.
fn at_rest(program: &Path) -> Result<()> {
    let options = options(program);
    let control_plane = options.control_plane.clone().start()?;
    let mut env = TestEnv::prepare(&options, control_plane)?;
    env.start_operator()?;
    wait_idle(&env)?;
    line(
        "at rest, nothing mirrored: resident",
        resident(&env)?,
        20.0,
        "MiB",
    );
    env.apply_mirror(&options)?;
    let object = object(0);
    env.admin.apply(&object.to_string())?;
    env.wait_file(&file_of(0), |_| true)?;
    env.wait_synced("demo")?;
    wait_idle(&env)?;
    line(
        "at rest, one target: resident",
        resident(&env)?,
        24.0,
        "MiB",
    );
    env.stop_operator()
}

fn resident(env: &TestEnv) -> Result<f64> {
    Ok(mebibytes(env.operator()?.usage()?.resident))
}

fn mebibytes(kibibytes: u64) -> f64 {
    kibibytes as f64 / 1024.0
}

/// Creates many objects and starts an operator without a mirror.
fn many(program: &Path, objects: usize) -> Result<(TestEnv, Api)> {
    let options = options(program);
    let control_plane = options.control_plane.clone().start()?;
    let mut env = TestEnv::prepare(&options, control_plane)?;
    let api = Api::start(&env.admin)?;
    env.admin.run(&["create", "namespace", TEAM])?;
    api.in_parallel(objects, |index| api.create(&object(index)))?;
    env.start_operator()?;
    wait_idle(&env)?;
    Ok((env, api))
}

fn first_mirror(env: &TestEnv, api: &Api, objects: usize) -> Result<()> {
    let options = options(Path::new(""));
    let mirror = env.mirror(&options, &env.git.url(REPOSITORY)).objects();
    let mut taken = Duration::ZERO;
    let cpu_time = cpu_during(env, || {
        let started = Instant::now();
        // The namespace is there.
        mirror[1..]
            .iter()
            .try_for_each(|object| api.create(object))?;
        let is_complete = |repository: &Repository| {
            let files = repository.files("main")?;
            let mirrored = files.iter().filter(|file| file.starts_with(FOLDER));
            Ok(mirrored.filter(|file| file.contains("config-")).count() >= objects)
        };
        taken = wait_until(&env.repository, is_complete)?.duration_since(started);
        wait_idle(env)
    })?;
    let what = format!("first mirror of {objects} ConfigMaps of 1 KiB");
    line(&format!("{what}: time"), taken.as_secs_f64(), 3.0, "s");
    line(&format!("{what}: CPU"), cpu_time.as_secs_f64(), 1.5, "s");
    let peak = mebibytes(env.operator()?.usage()?.peak);
    line(&format!("{what}: peak"), peak, 60.0, "MiB");
    Ok(())
}

fn burst(env: &TestEnv, api: &Api, objects: usize) -> Result<()> {
    let edits = objects / BURST_DIVISOR;
    thread::sleep(COOLDOWN);
    let mut taken = Duration::ZERO;
    let cpu_time = cpu_during(env, || {
        api.in_parallel(edits, |number| {
            edit(api, chosen(number, objects), "at-once")
        })?;
        let started = Instant::now();
        let is_complete = |repository: &Repository| Ok(with_value(repository, "at-once")? == edits);
        taken = wait_until(&env.repository, is_complete)?.duration_since(started);
        wait_idle(env)
    })?;
    let what = format!("{edits} edits at once");
    let goal = WINDOW.as_secs_f64() + 1.0;
    line(
        &format!("{what}: the last one to its push"),
        taken.as_secs_f64(),
        goal,
        "s",
    );
    line(&format!("{what}: CPU"), cpu_time.as_secs_f64(), 0.5, "s");
    Ok(())
}

/// Lets a person push every second during edits.
fn contended(env: &TestEnv, api: &Api, objects: usize) -> Result<()> {
    let edits = objects / CONTENDED_DIVISOR;
    let person = env.git.clone(REPOSITORY)?;
    thread::sleep(COOLDOWN);
    let is_over = AtomicBool::new(false);
    let (mut pushes, mut taken) = (0, Duration::ZERO);
    let cpu_time = cpu_during(env, || {
        let published = thread::scope(|scope| {
            let person = scope.spawn(|| push_until(&is_over, &person));
            let edited = edit_steadily(api, objects, edits);
            is_over.store(true, Ordering::SeqCst);
            let pushed = person.join();
            pushes = pushed.map_err(|_| anyhow!("the person panicked"))??;
            edited
        })?;
        let is_complete =
            |repository: &Repository| Ok(with_value(repository, "contended")? == edits);
        taken = wait_until(&env.repository, is_complete)?.duration_since(published);
        wait_idle(env)
    })?;
    check_history(env, pushes)?;
    let what = format!("{edits} edits while a person pushed {pushes} times");
    line(&format!("{what}: CPU"), cpu_time.as_secs_f64(), 1.0, "s");
    println!(
        "(the last of them was pushed after {:.1} s; none is lost, and no commit of the person)",
        taken.as_secs_f64()
    );
    Ok(())
}

/// Edits objects one after the other, evenly over the time, and returns when the last one was made.
fn edit_steadily(api: &Api, objects: usize, edits: usize) -> Result<Instant> {
    let started = Instant::now();
    for number in 0..edits {
        edit(api, chosen(number, objects), "contended")?;
        let due = PUSHING.mul_f64((number + 1) as f64 / edits as f64);
        thread::sleep(due.saturating_sub(started.elapsed()));
    }
    Ok(Instant::now())
}

/// Pushes a commit on top of the tip every second, until `is_over` is set.
fn push_until(is_over: &AtomicBool, person: &GitClone) -> Result<usize> {
    let mut pushed = 0;
    while !is_over.load(Ordering::SeqCst) {
        let started = Instant::now();
        person.write(&format!("person/{pushed}.txt"), "here\n")?;
        person.git(&["add", "person"])?;
        person.git(&[
            "commit",
            "--quiet",
            "--message",
            &format!("person {pushed}"),
        ])?;
        person.pull_and_push()?;
        pushed += 1;
        thread::sleep(PAUSE.saturating_sub(started.elapsed()));
    }
    Ok(pushed)
}

/// Checks that the history is linear, no push was forced, and each peer commit appears once.
fn check_history(env: &TestEnv, pushes: usize) -> Result<()> {
    let clone = env.git.clone(REPOSITORY)?;
    clone.fsck()?;
    let merges = clone.git(&["rev-list", "--merges", "--count", "HEAD"])?;
    ensure!(merges == "0", "{merges} merges");
    let subjects = clone.log("%s")?;
    for push in 0..pushes {
        let wanted = format!("person {push}");
        let found = subjects
            .iter()
            .filter(|subject| **subject == wanted)
            .count();
        ensure!(found == 1, "{wanted}: {found} commits");
    }
    let updates = env.repository.updates()?;
    ensure!(
        updates.iter().all(|update| update.accepted),
        "an update was forced"
    );
    Ok(())
}

/// Waits until the branch is as wanted, and returns when it moved there.
fn wait_until(
    repository: &Repository,
    is_complete: impl Fn(&Repository) -> Result<bool>,
) -> Result<Instant> {
    let started = Instant::now();
    let mut arrived = started;
    loop {
        let seen = tip(repository)?;
        if is_complete(repository)? {
            return Ok(arrived);
        }
        ensure!(started.elapsed() < TIMEOUT, "the edits were not pushed");
        wait_moved(repository, &seen)?;
        arrived = Instant::now();
    }
}

/// Counts the documents with that value.
fn with_value(repository: &Repository, value: &str) -> Result<usize> {
    let wanted = format!("  round: {value}");
    let grep = [
        "grep",
        "--name-only",
        "--fixed-strings",
        &wanted,
        "main",
        "--",
        FOLDER,
    ];
    // `git grep` fails when nothing matches.
    Ok(repository
        .git(&grep)
        .map_or(0, |found| found.lines().count()))
}

/// Returns the index of the object to edit, scattered over the folder.
fn chosen(number: usize, objects: usize) -> usize {
    number * 7_919 % objects
}

fn edit(api: &Api, index: usize, value: &str) -> Result<()> {
    api.merge(
        &config_map(TEAM, &name(index)),
        &json!({"data": {"round": value}}),
    )
}

fn name(index: usize) -> String {
    format!("config-{index:05}")
}

fn file_of(index: usize) -> String {
    format!("{TEAM}/configmaps/{}.yaml", name(index))
}

fn object(index: usize) -> Value {
    let mut text = String::with_capacity(CONTENT);
    for number in 0.. {
        let line = format!("setting-{number} = value {number} of service {index}\n");
        if text.len() + line.len() > CONTENT {
            break;
        }
        text.push_str(&line);
    }
    json!({
        "apiVersion": "v1", "kind": "ConfigMap",
        "metadata": {"name": name(index), "namespace": TEAM},
        "data": {"round": "none", "settings.conf": text},
    })
}
