//! The task guides, in the order of a company's first week, with the chart in a Pod beside real Flux and Gitea.
//!
//! `platform` is the cluster with its repository, and `shell` runs the commands of a page as one user. The other
//! modules have the tasks. A run goes on after a failed task, and lists all failures at its end.

mod alerts;
mod configuration;
mod credentials;
mod developer;
mod helm;
mod outage;
mod platform;
mod pull_requests;
mod readme;
mod secrets;
mod shell;
mod tenants;
mod trial;

use anyhow::{Result, ensure};
use testkit::appliers::Flux;
use testkit::{Tool, Tools, node};

use self::platform::Platform;
use super::{on_a_bare_node, step};

type Task = (&'static str, fn(&Platform) -> Result<()>);

/// The first task is the set-up, without which no other can pass.
fn run(tasks: &[Task]) -> Result<()> {
    if !node::is_inside() {
        Flux::prepare()?;
        Tools::ensure(&[Tool::Gitea, Tool::Sops])?;
    }
    on_a_bare_node(&node::TOOL_VARIABLES, |node| {
        let platform = step("servers", || Platform::new(node))?;
        let mut failed = Vec::new();
        for (name, task) in tasks {
            shell::record(&format!("### {name}"))?;
            let result = step(name, || task(&platform));
            node.keep_container_logs()?;
            if let Err(error) = result {
                ensure!(*name != tasks[0].0, "{error:?}");
                println!("{error:?}");
                failed.push(name);
            }
        }
        ensure!(failed.is_empty(), "{failed:?} failed; see log/transcript");
        Ok(())
    })
}

/// A public repository over HTTPS, and the README's values.
#[test]
#[ignore = "suite node"]
fn the_readme_leads_to_a_commit() -> Result<()> {
    run(&[
        ("README: install", readme::install),
        ("README: init and edit", readme::edit),
        ("hot fix", readme::hot_fix),
        ("existing Secret", credentials::existing_secret),
        ("one team", trial::one_team),
        ("deploy key", credentials::deploy_key),
    ])
}

#[test]
#[ignore = "suite node"]
fn fixes_outlast_a_git_outage_in_a_new_pod() -> Result<()> {
    run(&[
        ("README: install", readme::install),
        ("README: init and edit", readme::edit),
        ("new Pod in a Git outage", outage::new_pod),
    ])
}

/// A private repository that Flux reads over SSH, a private CA, and the chart's default values.
#[test]
#[ignore = "suite node"]
fn a_first_week_needs_no_edit_of_our_objects() -> Result<()> {
    run(&[
        ("Flux over SSH", trial::install),
        ("trial", trial::start),
        ("end of the trial", trial::end),
        ("developer", developer::commits),
        ("refused edits", developer::refusals),
        ("logs", alerts::logs),
        ("alerts", alerts::fire),
        ("Helm later", helm::turn_on),
        ("SOPS", secrets::encrypt),
        ("second tenant", tenants::learn_nothing),
        ("token", credentials::replace_token),
        ("protected branch", pull_requests::protect_main),
        ("configuration in Git", configuration::export),
        ("uninstall", configuration::uninstall),
        ("second cluster", pull_requests::second_cluster),
    ])
}
