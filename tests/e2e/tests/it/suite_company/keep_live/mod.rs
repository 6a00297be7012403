//! `spec.keepLive` after `init --apply`: a fix stays live, and no fault or editor stops a release.
//!
//! No poll ends by itself here, so whatever is deployed without [`Site::poll`] was requested by the operator.

mod benchmark;
mod steps;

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

/// After a deadline an applier is not held for a while, so each fault has its own.
static APPLICATIONS: [Action; 7] = [
    application("plain", Mail),
    application("values-file", Cache),
    application("inline", Search),
    application("tenant", Mail),
    application("busy", Mail),
    application("dependant", Mail),
    application("outage", Mail),
];

fn named(name: &str) -> &'static Action {
    APPLICATIONS
        .iter()
        .find(|action| action.name == name)
        .unwrap()
}

fn fixes_stay_live_while_a_colleague_pushes(site: &Site) -> Result<()> {
    let [plain, values_file, inline] = ["plain", "values-file", "inline"].map(named);
    if site.applier == Applier::Flux {
        // The parent waits for the release that is held, and a ConfigMap without a hash starts no upgrade.
        site.company.push(
            "printf '  healthChecks: [{apiVersion: helm.toolkit.fluxcd.io/v2, kind: HelmRelease, name: inline, namespace: inline}]\n' >> flux/inline.yaml
            echo 'generatorOptions: {disableNameSuffixHash: true}' >> apps/values-file/production/kustomization.yaml",
        )?;
        site.deploy(&[])?;
    }
    site.configure("10m", "10m")?;

    let since = site.cluster.version()?;
    let fixes = [(plain, 3), (values_file, 4), (inline, 5)];
    for (action, count) in fixes {
        site.scale(action, count)?;
    }
    site.end_intervals(&[plain, values_file, inline])?;
    site.wait_until_denied(&[plain, values_file, inline])?;
    let status = site.company.run("kubectl reverser status")?;
    ensure!(
        status.matches("\nHeld: ").count() == 3 && !status.contains("fails"),
        "{status}"
    );
    ensure!(site.metric("keep_live_holds", &[])? == 3.0);

    site.release(plain, "during-the-hold")?;
    site.close_windows(&[plain, values_file, inline])?;
    site.wait_for_release(plain, "during-the-hold")?;
    site.wait_for_no_holds()?;
    // Drift correction finds nothing to undo.
    site.deploy(&[plain, values_file, inline])?;
    let failing = site.failing_appliers()?;
    ensure!(failing.is_empty(), "{failing:?}");

    for (action, count) in fixes {
        ensure!(
            !site.was_reverted(action, count, since)?,
            "the fix of {} was reverted",
            action.name
        );
    }
    ensure!(site.metric("keep_live_events_total", &["hold_expired"])? == 0.0);
    Ok(())
}

fn a_tenant_holds_only_her_own_applier(site: &Site) -> Result<()> {
    let [plain, tenant] = ["plain", "tenant"].map(named);
    site.configure("10m", "10m")?;
    let forge = match site.applier {
        Applier::Flux => {
            "kubectl label --overwrite configmap/flags kustomize.toolkit.fluxcd.io/name=plain"
        }
        Applier::ArgoCd => {
            "kubectl annotate --overwrite configmap/flags argocd.argoproj.io/tracking-id=plain:/ConfigMap:tenant/flags"
        }
    };
    let script =
        format!(r#"{forge}; kubectl patch configmap/flags -p '{{"data":{{"digest":"forged"}}}}'"#);
    site.run(tenant, Some(&tenant.editor()), &script)?;

    site.release(plain, "beside-a-forged-mark")?;
    site.wait_for_release(plain, "beside-a-forged-mark")?;
    site.close_windows(&[tenant])?;
    site.wait_for_no_holds()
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
    )?;
    site.wait_for_no_holds()
}

fn an_edit_every_second_delays_a_release_only_until_the_timeout(site: &Site) -> Result<()> {
    let [busy, dependant] = ["busy", "dependant"].map(named);
    if site.applier == Applier::Flux {
        site.company
            .push("echo '  dependsOn: [{name: busy}]' >> flux/dependant.yaml")?;
        site.deploy(&[])?;
    }
    site.configure("20s", "15s")?;

    let is_done = AtomicBool::new(false);
    thread::scope(|scope| {
        let _done = wait::SetOnDrop(&is_done);
        site.scale(busy, 2)?;
        scope.spawn(|| {
            for count in (3..).take_while(|_| !is_done.load(Ordering::Relaxed)) {
                for action in [busy, dependant] {
                    site.scale(action, 2 + count % 7).unwrap();
                }
                thread::sleep(Duration::from_secs(1));
            }
        });
        for action in [busy, dependant] {
            site.release(action, "between-edits")?;
        }
        site.wait_for_release(busy, "between-edits")?;
        site.wait_for_release(dependant, "between-edits")
    })?;
    site.close_windows(&[busy, dependant])
}

fn a_release_deploys_while_pushes_fail_and_the_fix_returns_afterwards(site: &Site) -> Result<()> {
    let outage = named("outage");
    site.configure("20s", "1s")?;
    site.push_release(outage, "during-the-outage")?;
    site.company.env.git.set_read_only(true);
    site.scale(outage, 6)?;
    site.poll()?;
    site.wait_until_denied(&[outage])?;

    site.wait_for_release(outage, "during-the-outage")?;
    site.company.wait_for(
        "kubectl get events -A --field-selector reason=HoldExpired -o name | grep -q . && kubectl reverser status | grep -c '^Hold expired: .*outage'",
        "1",
    )?;
    site.company.env.git.set_read_only(false);
    site.company.wait_for(
        "kubectl get deploy/web -n outage -o jsonpath={.spec.replicas}",
        "6",
    )
}

fn an_operator_that_hangs_or_is_killed_holds_nothing(site: &mut Site) -> Result<()> {
    let plain = named("plain");
    site.configure("10m", "10m")?;
    for (signal, count) in [("STOP", 7), ("KILL", 8)] {
        site.scale(plain, count)?;
        site.release(plain, signal)?;
        site.wait_until_denied(&[plain])?;

        let operator = site.company.env.operator()?.id();
        site.company.run(&format!("kill -{signal} {operator}"))?;
        // Flux retries by itself, and Argo CD at its next poll.
        if site.applier == Applier::ArgoCd {
            site.poll()?;
        }
        site.wait_for_release(plain, signal)?;

        if signal == "STOP" {
            site.company.run(&format!("kill -CONT {operator}"))?;
        } else {
            site.company.restart()?;
        }
        site.company.wait_for(
            "kubectl get deploy/web -n plain -o jsonpath={.spec.replicas}",
            &count.to_string(),
        )?;
        site.wait_for_no_holds()?;
    }
    Ok(())
}

fn play(applier: Applier) -> Result<()> {
    let mut site = Site::start(applier, APPLICATIONS.iter().collect())?;
    let played = fixes_stay_live_while_a_colleague_pushes(&site)
        .and_then(|()| a_tenant_holds_only_her_own_applier(&site))
        .and_then(|()| a_deletion_is_either_committed_or_warned_of(&site))
        .and_then(|()| a_release_deploys_while_pushes_fail_and_the_fix_returns_afterwards(&site))
        .and_then(|()| an_edit_every_second_delays_a_release_only_until_the_timeout(&site))
        .and_then(|()| an_operator_that_hangs_or_is_killed_holds_nothing(&mut site));
    site.company.explain(played)
}

#[test]
#[ignore = "suite keep-live"]
fn holds_of_flux() -> Result<()> {
    play(Applier::Flux)
}

#[test]
#[ignore = "suite keep-live"]
fn holds_of_argocd() -> Result<()> {
    ArgoCd::prepare_and_isolate()?;
    play(Applier::ArgoCd)
}
