//! The operator's resource usage in folders of growing size.
//!
//! A folder that matches the cluster is adopted; then single objects are edited, without a commit window. Each edit is
//! compared with a plain `git push` of an equal commit to a second repository. No figure is asserted.

use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use clap::ValueEnum as _;
use e2e::api::Api;
use e2e::env::{EnvOptions, REPOSITORY, TEAM, TestEnv};
use testkit::{ControlPlane, GitClone, Repository};

use super::folder::{self, Layout, round_line};
use super::{
    cpu_during, median, milliseconds, program_or_build, ready_targets, tip, wait_idle, wait_moved,
};

const SIZES: [usize; 3] = [100, 1_000, 10_000];
const EDITS: usize = 10;
/// Just over the push interval, so that an edit is pushed immediately and is comparable with a plain push.
const COOLDOWN: Duration = Duration::from_millis(5_200);
/// How long idle CPU usage is measured, to subtract it from the edits. Periodic work runs every 30 seconds.
const IDLE: Duration = Duration::from_secs(60);
const ANALYSES: usize = 5;
/// The operator refuses larger files.
const MAX_FILE_SIZE: usize = 1 << 20;
const READY_INTERVAL: Duration = Duration::from_millis(10);
/// The interval between memory samples.
const POLL_INTERVAL: Duration = Duration::from_micros(500);

pub(crate) fn run(sizes: &[usize], layouts: &[Layout], program: Option<&Path>) -> Result<()> {
    let program = program_or_build(program, "gitops-reverser")?;
    let sizes = if sizes.is_empty() { &SIZES } else { sizes };
    let layouts = if layouts.is_empty() {
        Layout::value_variants()
    } else {
        layouts
    };
    println!(
        "{:<9} {:>9} | {:>8} {:>12} {:>6} {:>9} | {:>11} {:>8} {:>12} {:>11} {:>6} | {:>10} {:>6}",
        "layout",
        "documents",
        "Ready ms",
        "adoption CPU",
        "MiB",
        "idle ms/s",
        "CPU ms/edit",
        "requests",
        "edit->push ms",
        "git push ms",
        "ratio",
        "analyze ms",
        "MiB"
    );
    for documents in sizes {
        for layout in layouts {
            measure(&program, *layout, *documents)?;
        }
    }
    Ok(())
}

fn measure(program: &Path, layout: Layout, documents: usize) -> Result<()> {
    let files = layout.files(documents);
    if files.iter().any(|(_, text)| text.len() > MAX_FILE_SIZE) {
        println!("{:<9} {documents:>9} | file too large", layout.name());
        return Ok(());
    }
    let options = EnvOptions {
        control_plane: ControlPlane::builder(),
        values: serde_json::json!({"git": {"pushInterval": "5s"}}),
        seed: files.clone(),
        idle_timeout: "0s".to_owned(),
        program: Some(program.to_owned()),
        ..EnvOptions::default()
    };
    let control_plane = options.control_plane.clone().start()?;
    let mut env = TestEnv::prepare(&options, control_plane)?;
    let plain = plain_repository(&env, &files)?;
    let api = Api::start(&env.admin)?;
    env.admin.run(&["create", "namespace", TEAM])?;
    api.in_parallel(documents, |index| api.create(&folder::object(index)))?;
    env.start_operator()?;

    let adoption = adopt(&env, &api, &options)?;
    let edits = edit(&env, &api, layout, documents)?;
    let pushes = push_plainly(&plain, layout, documents)?;
    let analysis = analyze(program, plain.0.path())?;
    println!(
        "{:<9} {documents:>9} | {:>8.0} {:>10.2} s {:>6.1} {:>9.2} | {:>11.1} {:>8.1} {:>13.1} {pushes:>11.1} {:>6.2} | {:>10.0} {:>6.1}",
        layout.name(),
        milliseconds(adoption.until_ready),
        adoption.cpu_time.as_secs_f64(),
        adoption.resident,
        edits.idle_ms,
        edits.processor_ms,
        edits.requests,
        edits.published_ms,
        edits.published_ms / pushes,
        analysis.ms,
        analysis.resident,
    );
    env.stop_operator()
}

/// Makes a repository with the same files, and a clone of it.
fn plain_repository(env: &TestEnv, files: &[(String, String)]) -> Result<(GitClone, Repository)> {
    let repository = env.git.create_repository("plain")?;
    repository.require_fast_forwards()?;
    let files: Vec<_> = files
        .iter()
        .map(|(path, text)| (path.as_str(), text.as_str()))
        .collect();
    repository.seed(&files)?;
    Ok((env.git.clone("plain")?, repository))
}

struct Adoption {
    until_ready: Duration,
    cpu_time: Duration,
    resident: f64,
}

/// Lets the running operator, which has nothing to do so far, adopt the folder.
fn adopt(env: &TestEnv, api: &Api, options: &EnvOptions) -> Result<Adoption> {
    let before = {
        wait_idle(env)?;
        env.operator()?.usage()?
    };
    let objects = env.mirror(options, &env.git.url(REPOSITORY)).objects();
    let started = Instant::now();
    for object in objects.iter().filter(|it| it["kind"] != "Namespace") {
        api.create(object)?;
    }
    while ready_targets(api)? == 0 {
        ensure!(
            started.elapsed() < super::TIMEOUT,
            "{}",
            env.explain("demo")
        );
        thread::sleep(READY_INTERVAL);
    }
    let until_ready = started.elapsed();
    let after = env.operator()?.usage()?;
    env.wait_synced("demo")?;
    ensure!(
        env.repository.commits("main")?.len() == 1,
        "adopting a matching folder must not commit"
    );
    Ok(Adoption {
        until_ready,
        cpu_time: after.cpu_time.saturating_sub(before.cpu_time),
        resident: after.resident as f64 / 1024.0,
    })
}

struct Edits {
    idle_ms: f64,
    processor_ms: f64,
    requests: f64,
    published_ms: f64,
}

/// Edits objects one after the other.
fn edit(env: &TestEnv, api: &Api, layout: Layout, documents: usize) -> Result<Edits> {
    // The first edit opens connections and fills caches.
    edit_one(env, api, layout, documents, 0)?;
    thread::sleep(COOLDOWN);
    let idle = cpu_during(env, || {
        thread::sleep(IDLE);
        Ok(())
    })?;
    let requests = env.git.requests().len();
    let mut published = Vec::new();
    let started = Instant::now();
    let cpu_time = cpu_during(env, || {
        for edit in 1..=EDITS {
            published.push(edit_one(env, api, layout, documents, edit)?);
            thread::sleep(COOLDOWN);
        }
        Ok(())
    })?;
    let idle_ms = milliseconds(idle) / IDLE.as_secs_f64();
    let busy_ms = milliseconds(cpu_time) - idle_ms * started.elapsed().as_secs_f64();
    let requests = env.git.requests().len() - requests;
    Ok(Edits {
        idle_ms,
        processor_ms: busy_ms / EDITS as f64,
        requests: requests as f64 / EDITS as f64,
        published_ms: milliseconds(median(published)),
    })
}

fn edit_one(
    env: &TestEnv,
    api: &Api,
    layout: Layout,
    documents: usize,
    edit: usize,
) -> Result<Duration> {
    let index = chosen(edit, documents);
    let before = tip(&env.repository)?;
    folder::edit(api, index, edit + 1)?;
    let started = Instant::now();
    wait_moved(&env.repository, &before)?;
    let taken = started.elapsed();
    let text = env.repository.file("main", &layout.path(index))?;
    ensure!(
        text.contains(&round_line(index, edit + 1)),
        "the edit is not in the commit:\n{text}"
    );
    Ok(taken)
}

/// Returns the index of the document to edit, scattered over the folder.
fn chosen(edit: usize, documents: usize) -> usize {
    edit * 7_919 % documents
}

/// Pushes equal commits with git, and returns the median of the milliseconds until the branch has moved.
fn push_plainly(
    (clone, repository): &(GitClone, Repository),
    layout: Layout,
    documents: usize,
) -> Result<f64> {
    let mut taken = Vec::new();
    for edit in 0..=EDITS {
        let index = chosen(edit, documents);
        let path = layout.path(index);
        let lines = (round_line(index, 0), round_line(index, edit + 1));
        clone.write(&path, &clone.read(&path)?.replace(&lines.0, &lines.1))?;
        clone.commit("chore: sync 1 resource")?;
        let before = tip(repository)?;
        let started = Instant::now();
        let moved = thread::scope(|scope| {
            let push = scope.spawn(|| clone.push());
            wait_moved(repository, &before)?;
            let moved = started.elapsed();
            push.join()
                .map_err(|_| anyhow::anyhow!("the push panicked"))??;
            anyhow::Ok(moved)
        })?;
        if edit > 0 {
            taken.push(moved);
        }
    }
    Ok(milliseconds(median(taken)))
}

struct Analysis {
    ms: f64,
    resident: f64,
}

/// Runs `analyze` once to sample its memory, then times it separately, because sampling takes a core.
fn analyze(program: &Path, folder: &Path) -> Result<Analysis> {
    let mut command = Command::new(program);
    command.arg("analyze").arg(folder).stdout(Stdio::null());
    let mut child = command.spawn().context("cannot run analyze")?;
    let status = format!("/proc/{}/status", child.id());
    let mut resident = 0.0_f64;
    while child.try_wait()?.is_none() {
        let text = fs::read_to_string(&status).unwrap_or_default();
        resident = resident.max(peak_mib(&text));
        thread::sleep(POLL_INTERVAL);
    }
    let mut taken = Vec::new();
    for _ in 0..ANALYSES {
        let started = Instant::now();
        let ended = command.status().context("cannot run analyze")?;
        taken.push(started.elapsed());
        ensure!(ended.success(), "analyze ended with {ended}");
    }
    Ok(Analysis {
        ms: milliseconds(median(taken)),
        resident,
    })
}

fn peak_mib(status: &str) -> f64 {
    let peak = status
        .lines()
        .find_map(|line| line.strip_prefix("VmHWM:"))
        .and_then(|rest| rest.split_whitespace().next()?.parse::<f64>().ok());
    peak.unwrap_or_default() / 1024.0
}
