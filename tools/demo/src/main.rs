//! `cargo xtask demo`: runs the operator on a real cluster, and shows two users' edits becoming commits.
//!
//! `preflight` checks prerequisites, `overlay`, `scenario` and `release` make the edits, `checks` verifies the result, `playground` keeps
//! everything running afterwards, and `existing` supports `--kubeconfig`. `recording` is another run, for the README.
#![allow(
    clippy::disallowed_methods,
    clippy::print_stdout,
    reason = "a development command runs other programs and writes to the terminal"
)]

mod arguments;
mod checks;
mod existing;
mod interrupt;
mod overlay;
mod playground;
mod preflight;
mod recording;
mod release;
mod save;
mod scenario;
mod terminal;
mod views;

use std::fs;
use std::path::{self, Path};
use std::process::ExitCode;
use std::time::Instant;

use anyhow::{Context, Result, ensure};
use clap::Parser;
use e2e::cluster::Cluster;
use e2e::env::{EnvOptions, FOLDER, OPERATOR_NAMESPACE, REPOSITORY, TEAM, TestEnv};
use serde_json::json;
use testkit::{ControlPlane, Tools};

use self::arguments::Arguments;
use self::existing::Existing;
use self::interrupt::Interrupt;
use self::scenario::{Editor, SEED_FILE, SEED_MANIFEST};
use self::terminal::{entry, heading, say, seconds};

const API_SERVICE: &str = "v1alpha1.views.configbutler.ai";
/// The conventional exit code after SIGINT.
const INTERRUPTED: u8 = 130;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Outcome {
    Completed,
    Interrupted,
}

fn main() -> ExitCode {
    toolchain::exit_code(run(&Arguments::parse()))
}

fn run(arguments: &Arguments) -> Result<ExitCode> {
    preflight::check(arguments)?;
    let interrupt = Interrupt::listen()?;
    println!("GitOps Reverser: edits in a cluster become commits");
    let ending = match (&arguments.cast, &arguments.kubeconfig) {
        (Some(cast), _) => or_interrupted(recording::run(cast, &interrupt), &interrupt),
        (None, None) => in_own_cluster(arguments, &interrupt),
        (None, Some(path)) => in_existing_cluster(arguments, path, &interrupt),
    };
    Ok(match ending? {
        Outcome::Completed => ExitCode::SUCCESS,
        Outcome::Interrupted => {
            println!("\nInterrupted; nothing is left behind.");
            ExitCode::from(INTERRUPTED)
        }
    })
}

fn in_own_cluster(arguments: &Arguments, interrupt: &Interrupt) -> Result<Outcome> {
    let prepared = Tools::ensure(arguments.tools()).and_then(|_| {
        heading("Starting");
        let started = Instant::now();
        let env = TestEnv::prepare(&options(arguments)?, ControlPlane::start()?)?;
        let url = env.control_plane.url();
        entry(
            "Kubernetes",
            &format!("{url}, {}", seconds(started.elapsed())),
        );
        interrupt.check()?;
        Ok(env)
    });
    let mut env = match prepared {
        Ok(prepared) => prepared,
        Err(error) => return or_interrupted(Err(error), interrupt),
    };
    let result = run_with_diagnostics(arguments, &mut env, &[], interrupt);
    let stopped = stop(&mut env);
    let ending = or_interrupted(result, interrupt)?;
    stopped.map(|()| ending)
}

/// Stops the operator and checks that it removed its APIService.
fn stop(env: &mut TestEnv) -> Result<()> {
    heading("Stopping");
    env.stop_operator()?;
    let left = ["get", "apiservice", API_SERVICE, "--ignore-not-found"];
    let left = env.admin.run(&left)?;
    ensure!(
        left.is_empty(),
        "the operator left its APIService behind: {left}"
    );
    say("the operator removed its APIService and ended with 0");
    Ok(())
}

fn in_existing_cluster(
    arguments: &Arguments,
    kubeconfig: &Path,
    interrupt: &Interrupt,
) -> Result<Outcome> {
    // The API server there cannot reach us, and would report an API that it cannot reach as broken.
    let more = ["--api-bind-address=0", "--api-registration=none"].map(str::to_owned);
    let kubeconfig = fs::canonicalize(kubeconfig)
        .with_context(|| format!("cannot find {}", kubeconfig.display()))?;
    let connected =
        Tools::ensure(arguments.tools()).and_then(|tools| Existing::connect(&kubeconfig, tools));
    let existing = match connected {
        Ok(existing) => existing,
        Err(error) => return or_interrupted(Err(error), interrupt),
    };
    heading("Starting");
    entry("Kubernetes", &format!("that of {}", kubeconfig.display()));
    let prepared = options(arguments).and_then(|options| TestEnv::prepare(&options, &existing));
    let mut stopped = Ok(());
    let result = match prepared {
        Err(error) => Err(error),
        Ok(mut env) => {
            let result = run_with_diagnostics(arguments, &mut env, &more, interrupt);
            heading("Stopping");
            let released = existing.release_branches(env.check_operator().is_ok());
            stopped = env.stop_operator().and(released);
            result
        }
    };
    // Always clean up, before reporting any error.
    existing
        .clean_up()
        .context("something of the demo may be left in the cluster")?;
    say("the operator ended, and the cluster is as it was");
    let ending = or_interrupted(result, interrupt)?;
    stopped.map(|()| ending)
}

/// Treats a failure after Ctrl-C as an interruption, because the signal also reaches child processes.
fn or_interrupted(outcome: Result<()>, interrupt: &Interrupt) -> Result<Outcome> {
    match outcome {
        Ok(()) => Ok(Outcome::Completed),
        Err(_) if interrupt.explains_failure() => Ok(Outcome::Interrupted),
        Err(error) => Err(error),
    }
}

fn options(arguments: &Arguments) -> Result<EnvOptions> {
    let mut options = EnvOptions {
        ports: preflight::ports(arguments)?,
        // The API server of an existing cluster cannot reach this machine.
        values: json!({
            "attribution": {"admission": {"enabled": arguments.kubeconfig.is_none()}},
            "helmValues": {"enabled": arguments.kubeconfig.is_none()},
        }),
        program: arguments.program.as_ref().map(path::absolute).transpose()?,
        ..EnvOptions::default()
    };
    let path = format!("{FOLDER}/{SEED_FILE}");
    options.seed.push((path, SEED_MANIFEST.to_owned()));
    options
        .seed
        .extend(overlay::FILES.map(|(path, text)| (path.to_owned(), text.to_owned())));
    Ok(options)
}

/// Runs the demo and prints diagnostics on failure; `more` are extra operator arguments.
fn run_with_diagnostics<C: Cluster>(
    arguments: &Arguments,
    env: &mut TestEnv<C>,
    more: &[String],
    interrupt: &Interrupt,
) -> Result<()> {
    let result = run_demo(arguments, env, more, interrupt);
    if result.is_err() && !interrupt.explains_failure() {
        eprintln!("\n{}\n", env.explain("demo"));
    }
    result
}

fn run_demo<C: Cluster>(
    arguments: &Arguments,
    env: &mut TestEnv<C>,
    more: &[String],
    interrupt: &Interrupt,
) -> Result<()> {
    let views = more.is_empty();
    entry("Git", &env.git.url(REPOSITORY));
    interrupt.check()?;
    env.apply_mirror(&options(arguments)?)?;
    let edits_only = r#"--patch={"spec":{"capture":"Edits"}}"#;
    env.admin.run(&[
        "patch",
        "gittarget/demo",
        "-n",
        TEAM,
        "--type=merge",
        edits_only,
    ])?;
    let editors = [Editor::new(env, "alice")?, Editor::new(env, "bob")?];
    editors[0].kubectl.apply(SEED_MANIFEST)?;
    interrupt.check()?;
    let started = Instant::now();
    env.start_operator_with(more)?;
    let account = format!("{OPERATOR_NAMESPACE}:{}", env.chart.service_account);
    let identity = format!("as system:serviceaccount:{account}, without git on its PATH");
    entry("operator", &identity);
    scenario::wait_ready(env, "", interrupt)?;
    entry(
        "ready",
        &format!("{} after its start", seconds(started.elapsed())),
    );
    if checks::is_attributed(env) {
        scenario::wait_for_reviews(env, interrupt)?;
        entry("authors", "from an admission webhook; no API server flag");
    }

    // In an existing cluster, a Deployment would start Pods.
    let has_deployments = arguments.kubeconfig.is_none();
    let mut image_set_by_alice = None;
    if has_deployments {
        overlay::install(env)?;
        image_set_by_alice = Some(overlay::set_image(env, &editors[0], interrupt)?);
        release::install(env)?;
    }
    let mut edits = scenario::run(env, &editors, interrupt)?;
    edits.image_set_by_alice = image_set_by_alice;
    if has_deployments {
        edits.scaled_by_alice = Some(release::scale(env, &editors[0], interrupt)?);
    }

    scenario::show_status(env, views, interrupt)?;
    if !checks::is_attributed(env) {
        heading("Why the commits name neither alice nor bob");
        say(
            "Authors come from an admission webhook, and your API server cannot reach this machine.",
        );
        say(&format!(
            "An installation with Helm names them (see docs/guides/attribution.md). Here {} commits.",
            checks::AUTHOR
        ));
    }
    if views {
        views::show_changes(env, interrupt)?;
        views::show(env, interrupt)?;
    }
    if arguments.once {
        checks::check(env, &edits)
    } else {
        playground::stay_up(env, &editors, views, interrupt)
    }
}
