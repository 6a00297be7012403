//! Fifty fixes with `spec.keepLive`, and fifty without it but with a fetch at each push, as a Git webhook would cause.
#![allow(clippy::print_stdout, reason = "the benchmark prints its figures")]

use std::time::Instant;

use anyhow::{Result, ensure};
use serde_json::json;
use testkit::appliers::ArgoCd;
use testkit::wait;

use super::steps::application;
use crate::suite_company::action::Action;
use crate::suite_company::action::Application::Mail;
use crate::suite_company::applier::Applier;
use crate::suite_company::site::Site;

static APPLICATIONS: [Action; 5] = [
    application("one", Mail),
    application("two", Mail),
    application("three", Mail),
    application("four", Mail),
    application("five", Mail),
];
const ROUNDS: u32 = 10;

/// Returns the reverted fixes, and the median seconds from a push until all five applications have applied it.
fn measure(site: &Site, keeps_live: bool) -> Result<(usize, f64)> {
    let (mut reverted, mut seconds) = (0, Vec::new());
    for count in (2..2 + ROUNDS).map(|round| round + if keeps_live { 0 } else { ROUNDS }) {
        let (since, before) = (site.cluster.version()?, site.tip()?);
        let scale = |action: &Action| {
            format!(
                "kubectl scale deploy/web -n {} --replicas={count}\n",
                action.name
            )
        };
        site.company
            .run(&String::from_iter(APPLICATIONS.iter().map(scale)))?;
        // Flux gets the run that a colleague's commit, or our previous one, would cause.
        site.end_intervals(&site.actions)?;

        wait::until("the push", wait::GENEROUS, || {
            site.tip().ok().filter(|tip| *tip != before)
        })?;
        let pushed = Instant::now();
        if !keeps_live {
            site.poll()?;
        }
        wait::until_ok("the deployment", wait::GENEROUS, || {
            let mut failing = site.failing_appliers()?;
            failing.retain(|name, _| APPLICATIONS.iter().any(|action| action.name == name));
            ensure!(failing.is_empty(), "{failing:?}");
            Ok(())
        })?;
        seconds.push(pushed.elapsed().as_secs_f64());

        for action in &APPLICATIONS {
            reverted += usize::from(site.was_reverted(action, count, since)?);
        }
    }
    seconds.sort_by(f64::total_cmp);
    Ok((reverted, seconds[seconds.len() / 2]))
}

/// Returns the mean milliseconds for which the API server has waited for the review of a run.
fn review_time(site: &Site) -> Result<f64> {
    let metrics = site.company.env.admin.get_raw("/metrics")?;
    let total = |suffix: &str| {
        let family = format!("apiserver_admission_webhook_admission_duration_seconds_{suffix}");
        let series = metrics
            .lines()
            .filter(|line| line.starts_with(&family) && line.contains("keep-live-"));
        series
            .filter_map(|line| line.rsplit(' ').next()?.parse::<f64>().ok())
            .sum::<f64>()
    };
    Ok(1000.0 * total("sum") / total("count"))
}

fn compare(applier: Applier) -> Result<()> {
    let site = Site::start(applier, APPLICATIONS.iter().collect())?;
    site.configure("2m", "5s")?;
    let (reverted, seconds) = site.company.explain(measure(&site, true))?;
    let review = review_time(&site)?;
    site.patch_target(&json!({"keepLive": null}))?;
    let (reverted_without, seconds_without) = site.company.explain(measure(&site, false))?;

    println!(
        "{applier}: reverted fixes of 50: {reverted} with keepLive (aim 0), {reverted_without} without"
    );
    println!(
        "{applier}: push to deployed: {seconds:.1} s (aim 5), {:.2} times the {seconds_without:.1} s with a Git webhook",
        seconds / seconds_without
    );
    println!("{applier}: the webhook adds {review:.1} ms to a run");
    Ok(())
}

#[test]
#[ignore = "bench keep-live"]
fn benchmark_flux() -> Result<()> {
    compare(Applier::Flux)
}

#[test]
#[ignore = "bench keep-live"]
fn benchmark_argocd() -> Result<()> {
    ArgoCd::prepare_and_isolate()?;
    compare(Applier::ArgoCd)
}
