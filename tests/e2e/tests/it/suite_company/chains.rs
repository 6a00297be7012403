//! Real Flux and real Argo CD judge the product's chains, for every application and layout, after an edit of each place.

use std::collections::BTreeMap;
use std::fs;
use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;
use testkit::appliers::ArgoCd;

use super::action::Application::{Billing, Blog, Gateway, Monitoring, Search, Shop};
use super::action::{Action, Step};
use super::actions::PLACES;
use super::applier::Applier;
use super::cluster::identity;
use super::keep_live::steps::application;
use super::render::output_of;
use super::site::Site;

/// The applications that [`PLACES`] lacks.
static OTHERS: [Action; 6] = [
    application("own-shop", Shop),
    application("own-blog", Blog),
    application("own-billing", Billing),
    application("own-gateway", Gateway),
    application("own-monitoring", Monitoring),
    application("own-search", Search),
];

fn edit_each_place(site: &Site) -> Result<()> {
    for action in &site.actions {
        if let Some(Step::Edit(script)) = action.steps.first() {
            site.run(action, Some(&action.editor()), script)?;
        }
    }
    site.wait_for_pushes()?;
    site.deploy(&site.actions)
}

/// Returns what the chains render from the tip, by namespace and `KIND/NAME`. The real programs have to agree with that.
fn rendered(site: &Site) -> Result<BTreeMap<(String, String), Value>> {
    // A chain is made for the appliers of one commit, and renders the next.
    site.company
        .push("echo 'Ask the platform team.' > SUPPORT.md")?;
    let home = &site.company.terminal.home;
    let mut replay = Command::new(e2e::operator::program()?.with_file_name("replay"));
    replay
        .arg(home.path("repository"))
        .args(["--chains", "--commits=1", "--url", &site.company.remote.url])
        .arg(format!("--root={}/root.yaml", site.applier))
        .arg("--objects")
        .arg(home.path("objects.json"));
    let printed = output_of(&mut replay)?;
    ensure!(printed.contains(" 0 differ, 0 unknown"), "{printed}");

    let objects: Vec<Value> = serde_json::from_slice(&fs::read(home.path("objects.json"))?)?;
    Ok(objects.into_iter().map(|it| (identity(&it), it)).collect())
}

fn compare(site: &Site) -> Result<()> {
    edit_each_place(site)?;
    let (rendered, live) = (rendered(site)?, site.cluster.objects()?);
    for action in &site.actions {
        // No applier of an application deploys its namespace, and a chain decrypts nothing.
        let is_judged =
            |name: &str| !name.starts_with("Namespace/") && !name.starts_with("Secret/");
        let objects = Vec::from_iter(live[action.name].iter().filter(|(name, _)| is_judged(name)));
        ensure!(!objects.is_empty(), "{} has no objects", action.name);

        for (name, fields) in objects {
            let manifest = rendered.get(&(action.name.to_owned(), name.clone()));
            let manifest =
                manifest.with_context(|| format!("no chain gives {name} in {}", action.name))?;
            let expected = site.cluster.as_stored(manifest)?;
            let differing = Vec::from_iter(expected.symmetric_difference(fields));
            ensure!(
                differing.is_empty(),
                "{name} in {}: {differing:?}",
                action.name
            );
        }
    }
    Ok(())
}

fn deploys_what_chains_render(applier: Applier) -> Result<()> {
    let actions = PLACES.iter().chain(&OTHERS);
    let site = Site::start(
        applier,
        actions.filter(|it| it.runs_beside(applier)).collect(),
    )?;
    site.company.explain(compare(&site))
}

#[test]
#[ignore = "suite company"]
fn flux_deploys_what_they_render() -> Result<()> {
    deploys_what_chains_render(Applier::Flux)
}

#[test]
#[ignore = "suite company"]
fn argocd_deploys_what_they_render() -> Result<()> {
    ArgoCd::prepare_and_isolate()?;
    deploys_what_chains_render(Applier::ArgoCd)
}
