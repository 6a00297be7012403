//! The time of `diff`, beside `kubectl get -o yaml` and `kubectl diff` of the same objects. One object differs.

use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use e2e::api::Api;
use e2e::env::TEAM;
use testkit::ControlPlane;

use super::folder::{self, Layout};
use super::{median, program_or_build};

const SIZES: [usize; 1] = [5_000];
const RUNS: usize = 5;
/// A command is not repeated once it has taken this long in total.
const BUDGET: Duration = Duration::from_secs(30);

pub(crate) fn run(sizes: &[usize], program: Option<&Path>) -> Result<()> {
    let program = program_or_build(program, "gitops-reverser")?;
    let sizes = if sizes.is_empty() { &SIZES } else { sizes };
    sizes
        .iter()
        .try_for_each(|objects| measure(&program, *objects))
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
    time(
        "gitops-reverser diff",
        diff.arg("diff").arg(directory.path()),
        1,
    )?;
    time(
        "kubectl get -o yaml",
        admin
            .command()
            .args(["get", "configmaps", "-n", TEAM, "-o", "yaml"]),
        0,
    )?;
    time(
        "kubectl diff",
        admin
            .command()
            .args(["diff", "-R", "-f"])
            .arg(directory.path()),
        1,
    )
}

fn time(name: &str, command: &mut Command, code: i32) -> Result<()> {
    let mut taken = Vec::<Duration>::new();
    while taken.len() < RUNS && taken.iter().sum::<Duration>() < BUDGET {
        let started = Instant::now();
        let output = command.stdout(Stdio::null()).output()?;
        taken.push(started.elapsed());
        ensure!(output.status.code() == Some(code), "{name}: {output:?}");
    }
    let runs = taken.len();
    println!(
        "  {name:<20} {:>8.2} s (median of {runs})",
        median(taken).as_secs_f64()
    );
    Ok(())
}
