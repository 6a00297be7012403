//! `spec.keepLive` after `init --apply`: a fix stays live, no release waits, and Git always wins.
//!
//! No poll ends by itself here, so whatever is deployed without [`Site::poll`] was requested by the operator. This file
//! has the fixes and the faults, [`rollbacks`] what Git takes back, and [`reviews`] a protected branch.

mod benchmark;
mod reviews;
mod rollbacks;
pub(super) mod steps;

use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use anyhow::{Result, ensure};
use testkit::appliers::ArgoCd;
use testkit::wait;

use self::steps::application;
use super::action::Action;
use super::action::Application::{Cache, Mail, Search};
use super::applier::Applier;
use super::site::Site;

static APPLICATIONS: [Action; 7] = [
    application("plain", Mail),
    application("values-file", Cache),
    application("inline", Search),
    application("no-drift", Search),
    application("busy", Mail),
    application("dependant", Mail),
    application("outage", Mail),
];
/// One of each way from a commit to an object.
const ROUTES: [&str; 4] = ["plain", "values-file", "inline", "no-drift"];

fn named(name: &str) -> &'static Action {
    APPLICATIONS
        .iter()
        .find(|action| action.name == name)
        .unwrap()
}

/// A parent waits for its release, a ConfigMap without a hash starts no upgrade, and one release corrects no drift.
fn vary_the_releases(site: &Site) -> Result<()> {
    if site.applier == Applier::Flux {
        site.company.push(
            "printf '  healthChecks: [{apiVersion: helm.toolkit.fluxcd.io/v2, kind: HelmRelease, name: inline, namespace: inline}]\n' >> flux/inline.yaml
            echo 'generatorOptions: {disableNameSuffixHash: true}' >> apps/values-file/production/kustomization.yaml
            sed -i 's/mode: enabled/mode: disabled/' apps/no-drift/production/release.yaml",
        )?;
        site.deploy(&[])?;
    }
    Ok(())
}

fn fixes_stay_live_and_releases_deploy_before_their_commits(site: &Site) -> Result<()> {
    let (routes, plain) = (ROUTES.map(named), named("plain"));
    site.configure("10m", "10m")?;

    let since = site.cluster.version()?;
    for action in routes {
        site.scale(action, 3)?;
    }
    let variables = "kubectl set env deploy/web LOG_LEVEL- TRACE=on";
    site.run(plain, Some(&plain.editor()), variables)?;
    site.release_images(&routes, "1.2")?;
    site.wait_until_kept(&routes)?;
    site.sync_by_hand(plain)?;

    let status = site.company.run("kubectl reverser status")?;
    ensure!(
        status.matches("\nKept live: ").count() == routes.len() && !status.contains("fails"),
        "{status}"
    );
    site.wait_to_tell(plain, "kept live until 2")?;
    ensure!(site.metric("keep_live_holds", &[])? == 4.0);
    ensure!(site.metric("keep_live_events_total", &["write_kept"])? >= 4.0);
    ensure!(site.company.our_commits()? == 0, "the fixes are committed");

    site.close_windows(&routes)?;
    site.poll()?;
    site.wait_for_no_holds()?;
    // Drift correction finds nothing to undo.
    site.deploy(&routes)?;
    let failing = site.failing_appliers()?;
    ensure!(failing.is_empty(), "{failing:?}");

    for action in routes {
        ensure!(
            !site.was_reverted(action, 3, since)?,
            "the fix of {} was reverted",
            action.name
        );
    }
    let history = site.cluster.history()?;
    let own = history.iter().filter(|it| {
        it.version > since && it.namespace == "plain" && it.object == "Deployment/web"
    });
    let mut templates = Vec::from_iter(own.map(|event| &event.template));
    templates.dedup();
    ensure!(
        templates.len() == 3,
        "only the fix and the release may roll the Pods: {templates:#?}"
    );
    site.expect_no_forced_upgrade()
}

fn a_deletion_is_either_committed_or_warned_of(site: &Site) -> Result<()> {
    const WARNING: &str = "will restore the object";
    let plain = named("plain");
    let edit = |script| site.run(plain, Some(&plain.editor()), script);
    let marks = "git pull --quiet; git grep -l 'ConfigMap plain/scratch is deleted by' | wc -l";
    site.configure("10m", "1s")?;

    edit("kubectl create configmap scratch --from-literal=for=debugging")?;
    site.company.wait_for(marks, "1")?;
    site.deploy(&[plain])?;
    let printed = edit("kubectl delete configmap scratch")?;
    ensure!(!printed.contains(WARNING), "{printed}");
    site.company.wait_for(marks, "0")?;
    site.deploy(&[plain])?;

    let printed = edit("kubectl delete networkpolicy deny-egress --wait=false")?;
    ensure!(printed.contains(WARNING), "{printed}");
    site.deploy(&[plain])?;
    site.company.wait_for(
        "kubectl get -n plain configmap/scratch networkpolicy/deny-egress --ignore-not-found -o name",
        "networkpolicy.networking.k8s.io/deny-egress",
    )
}

fn a_fix_outlasts_an_outage_until_the_timeout_and_returns_afterwards(
    site: &mut Site,
) -> Result<()> {
    let outage = named("outage");
    site.configure("10m", "1s")?;
    site.push_release(outage, "during-the-outage")?;
    site.company.env.git.set_read_only(true);
    site.scale(outage, 6)?;
    site.poll()?;
    site.wait_for_release(outage, "during-the-outage")?;
    site.wait_until_kept(&[outage])?;
    // One process cannot answer while it restarts, and Argo CD may heal at any time.
    if site.applier == Applier::Flux {
        site.company.restart()?;
        site.wait_to_tell(outage, "kept live until")?;
        site.deploy(&[outage])?;
        site.wait_to_tell(outage, "kept live until")?;
    }
    site.wait_for_replicas(&[outage], 6)?;

    site.patch_target(&serde_json::json!({"keepLive": {"timeout": "1s"}}), false)?;
    site.wait_for_replicas(&[outage], 1)?;
    site.wait_to_tell(outage, "reverted, waits")?;
    for reason in ["HoldExpired", "EditReverted"] {
        site.wait_for_event(reason)?;
    }

    site.company.env.git.set_read_only(false);
    site.wait_for_pushes()?;
    site.poll()?;
    site.wait_for_replicas(&[outage], 6)?;
    site.wait_to_tell(outage, "deployed from")
}

fn an_edit_every_second_delays_no_release(site: &Site) -> Result<()> {
    let [busy, dependant] = ["busy", "dependant"].map(named);
    if site.applier == Applier::Flux {
        site.company
            .push("echo '  dependsOn: [{name: busy}]' >> flux/dependant.yaml")?;
        site.deploy(&[])?;
    }
    site.configure("10m", "0s")?;

    let (since, is_done) = (site.cluster.version()?, AtomicBool::new(false));
    thread::scope(|scope| {
        let _done = wait::SetOnDrop(&is_done);
        scope.spawn(|| {
            // Above the counts that later scenarios look for in the whole history.
            for count in (20..).take_while(|_| !is_done.load(Ordering::Relaxed)) {
                for action in [busy, dependant] {
                    site.scale(action, count).unwrap();
                }
                thread::sleep(Duration::from_secs(1));
            }
        });
        for name in ["between-edits", "between-more-edits"] {
            for action in [busy, dependant] {
                site.push_release(action, name)?;
            }
            site.poll()?;
            site.wait_for_release(busy, name)?;
            site.wait_for_release(dependant, name)?;
        }
        anyhow::Ok(())
    })?;
    site.wait_for_pushes()?;
    site.deploy(&[])?;

    for action in [busy, dependant] {
        let counts = site.counts(action, since)?;
        ensure!(
            counts.is_sorted(),
            "an edit of {} was reverted: {counts:?}",
            action.name
        );
    }
    let warnings = site.company.run(
        "kubectl get events -A --field-selector type=Warning -o jsonpath='{range .items[*]}{.involvedObject.apiVersion} {.message}{\"\\n\"}{end}' | grep fluxcd.io || true",
    )?;
    ensure!(warnings.trim().is_empty(), "{warnings}");
    Ok(())
}

fn appliers_go_on_beside_an_operator_that_hangs_or_is_killed(site: &mut Site) -> Result<()> {
    let plain = named("plain");
    site.configure("10m", "10m")?;
    for (signal, count) in [("STOP", 7), ("KILL", 8)] {
        site.scale(plain, count)?;
        site.wait_to_tell(plain, "kept live until")?;

        let operator = site.company.env.operator()?.id();
        site.company.run(&format!("kill -{signal} {operator}"))?;
        site.release(plain, signal)?;
        site.wait_for_release(plain, signal)?;

        if signal == "STOP" {
            // The same run writes the Deployment later, and a resumed operator would still keep the fix.
            site.wait_for_replicas(&[plain], 2)?;
            site.company.run(&format!("kill -CONT {operator}"))?;
            site.wait_to_tell(plain, "reverted, waits for its push")?;
            site.close_windows(&[plain])?;
        } else {
            site.company.restart()?;
        }
        site.wait_for_pushes()?;
        site.deploy(&[])?;
        site.wait_for_replicas(&[plain], count)?;
        site.wait_for_no_holds()?;
    }
    Ok(())
}

fn play(applier: Applier) -> Result<()> {
    let mut site = Site::start(applier, APPLICATIONS.iter().collect())?;
    let scenarios = [
        vary_the_releases,
        fixes_stay_live_and_releases_deploy_before_their_commits,
        a_deletion_is_either_committed_or_warned_of,
        an_edit_every_second_delays_no_release,
        rollbacks::a_revert_wins_before_with_and_after_the_fetch,
        rollbacks::a_colleagues_commit_of_the_same_field_wins,
        rollbacks::it_also_wins_before_it_is_deployed,
    ];
    let played = scenarios
        .iter()
        .try_for_each(|scenario| scenario(&site))
        .and_then(|()| a_fix_outlasts_an_outage_until_the_timeout_and_returns_afterwards(&mut site))
        .and_then(|()| appliers_go_on_beside_an_operator_that_hangs_or_is_killed(&mut site))
        // Last, because the commits of their fixes would stop the appliers.
        .and_then(|()| rollbacks::a_release_that_is_invalid_with_a_fix_ends_its_protection(&site))
        .and_then(|()| rollbacks::a_chart_that_is_invalid_with_a_fix_ends_its_protection(&site));
    site.company.explain(played)
}

#[test]
#[ignore = "suite keep-live"]
fn pushes_beside_flux() -> Result<()> {
    play(Applier::Flux)
}

#[test]
#[ignore = "suite keep-live"]
fn pushes_beside_argocd() -> Result<()> {
    ArgoCd::prepare_and_isolate()?;
    play(Applier::ArgoCd)
}

/// Apart from [`play`], so that its expected failure hides none of those scenarios.
fn play_rows(applier: Applier) -> Result<()> {
    let site = Site::start(applier, APPLICATIONS.iter().collect())?;
    let scenarios = [
        vary_the_releases,
        fixes_stay_live_and_releases_deploy_before_their_commits,
        rollbacks::a_revert_wins_before_with_and_after_the_fetch,
        rollbacks::the_rows_of_all_three_say_reverted,
    ];
    let played = scenarios.iter().try_for_each(|scenario| scenario(&site));
    site.company.explain(played)
}

#[test]
#[ignore = "suite keep-live"]
fn rows_beside_flux() -> Result<()> {
    play_rows(Applier::Flux)
}

#[test]
#[ignore = "suite keep-live"]
fn rows_beside_argocd() -> Result<()> {
    ArgoCd::prepare_and_isolate()?;
    play_rows(Applier::ArgoCd)
}
