//! The time of `diff`, beside `kubectl get -o yaml` and `kubectl diff` of the same objects. One object differs.
//! Then its time and its list requests at the root of many builds.

use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};
use std::{fs, thread};

use anyhow::{Context as _, Result, ensure};
use e2e::api::Api;
use e2e::env::TEAM;
use testkit::ControlPlane;

use super::folder::{self, Layout};
use super::{median, program_or_build};

const SIZES: [usize; 1] = [5_000];
const BUILDS: [usize; 2] = [30, 300];
const RUNS: usize = 5;
const POLL_INTERVAL: Duration = Duration::from_millis(2);
/// A command is stopped after this long, and not repeated once its runs add up to it.
const BUDGET: Duration = Duration::from_secs(30);

pub(crate) fn run(sizes: &[usize], program: Option<&Path>) -> Result<()> {
    let program = program_or_build(program, "kubectl-reverser")?;
    let sizes = if sizes.is_empty() { &SIZES } else { sizes };
    sizes
        .iter()
        .try_for_each(|objects| measure(&program, *objects))?;
    BUILDS
        .iter()
        .try_for_each(|builds| measure_root(&program, *builds))
}

/// Each build is an overlay with its own base. All objects have one type and one namespace.
fn measure_root(program: &Path, builds: usize) -> Result<()> {
    let control_plane = ControlPlane::start()?;
    let admin = control_plane.as_admin()?;
    admin.run(&["create", "namespace", TEAM])?;
    let api = Api::start(&admin)?;
    api.in_parallel(builds, |index| api.create(&folder::object(index)))?;
    folder::edit(&api, 0, 1)?;
    let root = testkit::Workbench::new("root")?;
    for index in 0..builds {
        root.write(
            &format!("{index}/base/app.yaml"),
            folder::object(index).to_string(),
        )?;
        root.write(
            &format!("{index}/base/kustomization.yaml"),
            "resources: [app.yaml]\n",
        )?;
        root.write(
            &format!("{index}/prod/kustomization.yaml"),
            "resources: [../base]\n",
        )?;
    }
    let lists = || -> Result<u64> {
        let parts = [
            "apiserver_request_total{",
            r#"resource="configmaps",scope="namespace""#,
            r#"verb="LIST""#,
        ];
        let metrics = admin.run(&["get", "--raw", "/metrics"])?;
        let lines = metrics
            .lines()
            .filter(|line| parts.iter().all(|it| line.contains(it)));
        Ok(lines
            .filter_map(|it| it.rsplit(' ').next()?.parse::<u64>().ok())
            .sum())
    };
    let mut diff = Command::new(program);
    diff.env("KUBECONFIG", control_plane.admin().path())
        .arg("diff")
        .arg(root.folder());
    let before = lists()?;
    diff.output()?;
    let requests = lists()? - before;
    let (taken, method) = time(&mut diff, 1)?;
    println!(
        "{builds} builds: {:.2} s ({method}), {requests} list request(s)",
        taken.as_secs_f64()
    );
    Ok(())
}

fn measure(program: &Path, objects: usize) -> Result<()> {
    let control_plane = ControlPlane::start()?;
    let admin = control_plane.as_admin()?;
    admin.run(&["create", "namespace", TEAM])?;
    let api = Api::start(&admin)?;
    api.in_parallel(objects, |index| api.create(&folder::object(index)))?;
    folder::edit(&api, 0, 1)?;
    let directory = tempfile::tempdir()?;
    for (path, text) in Layout::Flat.files(objects) {
        let path = directory.path().join(path);
        fs::create_dir_all(path.parent().context("a file without a directory")?)?;
        fs::write(path, text)?;
    }

    println!("{objects} objects");
    let mut diff = Command::new(program);
    diff.env("KUBECONFIG", control_plane.admin().path());
    diff.arg("diff").arg(directory.path());
    let (mut get, mut kubectl_diff) = (admin.command(), admin.command());
    get.args(["get", "configmaps", "-n", TEAM, "-o", "yaml"]);
    kubectl_diff
        .args(["diff", "-R", "-f"])
        .arg(directory.path());
    // A stopped `kubectl diff` leaves its temporary files behind.
    let scratch = tempfile::tempdir()?;
    kubectl_diff.env("TMPDIR", scratch.path());

    let mut baseline = None;
    for (name, mut command, code) in [
        ("kubectl reverser diff", diff, 1),
        ("kubectl get -o yaml", get, 0),
        ("kubectl diff", kubectl_diff, 1),
    ] {
        let (taken, method) = time(&mut command, code).context(name)?;
        let seconds = taken.as_secs_f64();
        let ratio = seconds / *baseline.get_or_insert(seconds);
        println!("  {name:<21} {seconds:>8.2} s, ratio {ratio:>5.1} ({method})");
    }
    Ok(())
}

/// Returns the time of a command, and how it was obtained.
fn time(command: &mut Command, code: i32) -> Result<(Duration, String)> {
    let mut taken = Vec::<Duration>::new();
    while taken.len() < RUNS && taken.iter().sum::<Duration>() < BUDGET {
        let log = tempfile::NamedTempFile::new()?;
        let started = Instant::now();
        let mut child = command
            .stdout(Stdio::null())
            .stderr(log.reopen()?)
            .spawn()?;
        while child.try_wait()?.is_none() {
            if started.elapsed() >= BUDGET {
                child.kill()?;
                child.wait()?;
                return Ok((BUDGET, "stopped before its end".to_owned()));
            }
            thread::sleep(POLL_INTERVAL);
        }
        taken.push(started.elapsed());
        let status = child.wait()?;
        ensure!(
            status.code() == Some(code),
            "{status}: {}",
            fs::read_to_string(&log)?
        );
    }
    let method = format!("median of {}", taken.len());
    Ok((median(taken), method))
}
