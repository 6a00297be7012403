//! The image in real Pods, on one node: the manual from installation to uninstallation, with restarts in between.
//!
//! `site` is the cluster with its Git host and Redis, `guides` follows the manual, and `pods` finds the operator.
//! `matrix` lists the restarts; `load` edits objects during each, and `folder` checks what Git has afterwards.
//! `applications`, `authors`, `charts` and `tasks` are tests of their own, on nodes without audit flags.
#![allow(
    clippy::print_stdout,
    reason = "the suite reports its progress and measurements"
)]

mod applications;
mod authors;
mod charts;
mod folder;
mod guides;
mod image;
mod load;
mod matrix;
mod pods;
mod site;
mod tasks;

use std::sync::{Mutex, PoisonError};
use std::time::Instant;

use anyhow::{Result, ensure};
use testkit::node::{self, Node};

use self::load::Load;
use self::matrix::Selection;
use self::site::Site;

fn step<T>(name: &str, run: impl FnOnce() -> Result<T>) -> Result<T> {
    let started = Instant::now();
    let result = run();
    let verdict = if result.is_ok() { "done" } else { "FAILED" };
    println!("{name}: {verdict} after {} s", started.elapsed().as_secs());
    result
}

/// Runs a test on a new node with the image, a Git host and Redis.
fn on_a_node(variables: &[&str], test: impl FnOnce(&Site) -> Result<()>) -> Result<()> {
    on_a_bare_node(variables, |node| test(&step("image", || Site::new(node))?))
}

/// Runs a test on a new node. One node runs at a time: two would starve each other into webhook timeouts.
fn on_a_bare_node(variables: &[&str], test: impl FnOnce(&Node) -> Result<()>) -> Result<()> {
    static RUNNING: Mutex<()> = Mutex::new(());
    let _guard = RUNNING.lock().unwrap_or_else(PoisonError::into_inner);
    node::run_test(variables, test)
}

#[test]
#[ignore = "suite node"]
fn the_manual_works_in_pods_and_no_restart_loses_a_change() -> Result<()> {
    let selection = Selection::from_environment()?;
    on_a_node(&Selection::VARIABLES, |site| {
        step("install", || guides::install(site))?;
        step("mirror guide", || guides::mirror_guide(site))?;
        step("team-a", || guides::mirror_team(site))?;
        step("audit", || guides::set_up_audit(site))?;
        let mut load = Load::new(site)?;
        let outcomes = matrix::run(site, &mut load, &selection)?;
        step("process", || image::check_process(site))?;
        step("reinstall", || guides::reinstall(site, &mut load))?;
        step("uninstall", || guides::uninstall(site, &mut load))?;

        println!("{}", matrix::HEADER);
        outcomes.iter().for_each(|outcome| println!("{outcome}"));
        let failed = outcomes.iter().filter(|it| !it.problems.is_empty()).count();
        ensure!(failed == 0, "{failed} of {} events failed", outcomes.len());
        Ok(())
    })
}
