//! With a protected branch, a fix stays live while its pull request is open, also across a restart.

use anyhow::{Context as _, Result, ensure};
use e2e::env::OPERATOR_NAMESPACE;
use testkit::appliers::ArgoCd;
use testkit::pull_requests::{Host, MergeMethod, State};
use testkit::wait;

use super::{ROUTES, named, vary_the_releases};
use crate::suite_company::applier::Applier;
use crate::suite_company::review::on_a_protected_branch;
use crate::suite_company::site::Site;

/// Scales every route, and returns the number of the pull request.
fn propose(site: &Site, host: &dyn Host, count: u32) -> Result<u64> {
    let printed = site.scale_all(&ROUTES.map(named), count)?;
    ensure!(printed.contains("keeps it live for 1h"), "{printed}");
    let proposed = format!(
        "kubectl get gitchanges -n {OPERATOR_NAMESPACE} --field-selector status.state=Proposed -o name | wc -l"
    );
    site.company
        .wait_for(&proposed, &ROUTES.len().to_string())?;
    wait::until_ok("the pull request", wait::GENEROUS, || {
        let mut all = host.pull_requests()?.into_iter();
        let open = all.find(|it| it.state == State::Open);
        Ok(open.context("none is open")?.number)
    })
}

fn a_fix_outlasts_a_release_and_a_restart_until_the_merge(
    site: &mut Site,
    host: &dyn Host,
) -> Result<()> {
    let (routes, since) = (ROUTES.map(named), site.cluster.version()?);
    let number = propose(site, host, 3)?;
    site.release_images(&routes, "1.2")?;
    site.wait_until_kept(&routes)?;
    site.wait_to_tell(routes[0], "close its pull request")?;

    // One process cannot answer while it restarts, and Argo CD may heal at any time.
    if site.applier == Applier::Flux {
        site.company.env.stop_operator()?;
        site.company.env.start_operator()?;
        site.configure("1h", "2s")?;
        site.wait_to_tell(routes[0], "close its pull request")?;
    }
    site.release_images(&routes, "1.3")?;
    site.wait_until_kept(&routes)?;

    wait::until_ok("the merge", wait::GENEROUS, || {
        host.merge(number, MergeMethod::Squash, true)
    })?;
    site.deploy(&[])?;
    site.wait_for_no_holds()?;
    site.deploy(&routes)?;
    for action in routes {
        ensure!(
            !site.was_reverted(action, 3, since)?,
            "the fix of {} was reverted",
            action.name
        );
    }
    site.expect_no_forced_upgrade()
}

fn a_closed_pull_request_ends_the_protection(site: &Site, host: &dyn Host) -> Result<()> {
    let routes = ROUTES.map(named);
    let number = propose(site, host, 4)?;
    site.release_images(&routes, "1.4")?;
    site.wait_until_kept(&routes)?;

    host.close(number)?;
    site.wait_for_no_holds()?;
    site.wait_for_replicas(&routes, 3)
}

fn a_revert_wins_before_the_merge_is_seen(site: &Site, host: &dyn Host) -> Result<()> {
    let (routes, before) = (ROUTES.map(named), site.tip()?);
    let number = propose(site, host, 5)?;
    wait::until_ok("the merge", wait::GENEROUS, || {
        host.merge(number, MergeMethod::Squash, true)
    })?;
    site.company
        .push(&format!("git revert --no-commit {before}..HEAD"))?;
    site.poll()?;
    site.wait_for_no_holds()?;
    site.wait_for_replicas(&routes, 3)
}

fn play(applier: Applier) -> Result<()> {
    on_a_protected_branch(|remote, host| {
        let mut site = Site::start_with(applier, ROUTES.map(named).into(), Some(remote))?;
        let played = vary_the_releases(&site)
            .and_then(|()| site.configure("1h", "2s"))
            .and_then(|()| a_fix_outlasts_a_release_and_a_restart_until_the_merge(&mut site, host))
            .and_then(|()| a_closed_pull_request_ends_the_protection(&site, host))
            .and_then(|()| a_revert_wins_before_the_merge_is_seen(&site, host));
        site.company.explain(played)
    })
}

#[test]
#[ignore = "suite keep-live"]
fn reviews_beside_flux() -> Result<()> {
    play(Applier::Flux)
}

#[test]
#[ignore = "suite keep-live"]
fn reviews_beside_argocd() -> Result<()> {
    ArgoCd::prepare_and_isolate()?;
    play(Applier::ArgoCd)
}
