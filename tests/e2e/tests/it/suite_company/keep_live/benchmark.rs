//! Fifty fixes beside releases, and a run of 500 objects, with and without `spec.keepLive`.
#![allow(clippy::print_stdout, reason = "the benchmark prints its figures")]

use std::time::Instant;

use anyhow::Result;
use serde_json::json;
use testkit::appliers::ArgoCd;

use super::steps::application;
use crate::suite_company::action::Action;
use crate::suite_company::action::Application::Mail;
use crate::suite_company::applier::Applier;
use crate::suite_company::site::Site;

static APPLICATIONS: [Action; 6] = [
    application("one", Mail),
    application("two", Mail),
    application("three", Mail),
    application("four", Mail),
    application("five", Mail),
    application("large", Mail),
];
const ROUNDS: u32 = 10;
const OBJECTS: u32 = 500;
const RUNS: usize = 3;
const RUNNING_REFRESHES: &str = r"kubectl get applications -n argocd -o jsonpath='{.items[*].metadata.annotations.argocd\.argoproj\.io/refresh}'";

struct Measured {
    reverted: usize,
    /// The median seconds from the fetch of a release until it is live, beside five unpushed fixes.
    release: f64,
    /// The same for a release of one object, and of all, in the large application.
    runs: [f64; 2],
}

fn median(mut seconds: Vec<f64>) -> f64 {
    seconds.sort_by(f64::total_cmp);
    seconds[seconds.len() / 2]
}

fn measure(site: &Site, first_count: u32) -> Result<Measured> {
    let fixed = Vec::from_iter(&APPLICATIONS[..5]);
    let (mut reverted, mut seconds) = (0, Vec::new());
    for count in first_count..first_count + ROUNDS {
        let (since, release) = (site.cluster.version()?, format!("release-{count}"));
        site.push_release(fixed[0], &release)?;
        site.scale_all(&fixed, count)?;

        let fetched = Instant::now();
        site.poll()?;
        site.wait_for_release(fixed[0], &release)?;
        seconds.push(fetched.elapsed().as_secs_f64());

        site.wait_for_pushes()?;
        if site.applier == Applier::ArgoCd {
            // It drops a request that comes during a refresh, and that of the large application takes seconds.
            site.company.wait_for(RUNNING_REFRESHES, "")?;
        }
        site.deploy(&[])?;
        for action in &fixed {
            reverted += usize::from(site.was_reverted(action, count, since)?);
        }
    }
    Ok(Measured {
        reverted,
        release: median(seconds),
        runs: [time_runs(site, 1)?, time_runs(site, OBJECTS)?],
    })
}

/// Returns the median seconds until a release that changes so many objects is deployed.
fn time_runs(site: &Site, changed: u32) -> Result<f64> {
    let mut seconds = Vec::new();
    for _ in 0..RUNS {
        site.company.push(&format!(
            r#"sed -i "1,{}s/^data: .*/data: {{v: at-$(date +%s%N)}}/" apps/large/production/many.yaml"#,
            changed * 5
        ))?;
        let fetched = Instant::now();
        site.deploy(&[])?;
        seconds.push(fetched.elapsed().as_secs_f64());
    }
    Ok(median(seconds))
}

fn compare(applier: Applier) -> Result<()> {
    let site = Site::start(applier, APPLICATIONS.iter().collect())?;
    site.company.push(&format!(
        r"cd apps/large/production; sed -i 's/^resources:/&\n  - many.yaml/' kustomization.yaml
        printf -- '---\napiVersion: v1\nkind: ConfigMap\nmetadata: {{name: many-%s}}\ndata: {{v: one}}\n' $(seq {OBJECTS}) > many.yaml; cd -"
    ))?;
    site.deploy(&[])?;

    site.configure("1h", "5s")?;
    let with = site.company.explain(measure(&site, 2))?;
    site.patch_target(&json!({"keepLive": null}), true)?;
    let entries = "kubectl get mutatingwebhookconfigurations -o jsonpath={..webhooks}";
    site.company.wait_for(entries, "")?;
    let without = site.company.explain(measure(&site, 2 + ROUNDS))?;

    let print = |what: &str, with: f64, without: f64, aim: &str| {
        let ratio = with / without;
        println!(
            "{applier}: {what}: {with:.1} s with keepLive, {ratio:.2} times the {without:.1} s without (aim {aim})"
        );
    };
    println!(
        "{applier}: reverted fixes of 50: {} with keepLive (aim 0), {} without",
        with.reverted, without.reverted
    );
    print("a release beside fixes", with.release, without.release, "1");
    print(
        "a run that changes 1 of 500 objects",
        with.runs[0],
        without.runs[0],
        "1.1",
    );
    print(
        "a run that changes all 500",
        with.runs[1],
        without.runs[1],
        "1.1",
    );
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
