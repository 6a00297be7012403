//! What Git says about an edited field wins: a revert of our commit, a colleague's value, and a release that the edit
//! would make invalid.

use anyhow::{Result, ensure};
use testkit::wait;

use super::{ROUTES, named};
use crate::suite_company::site::Site;

/// Reverts each push of the operator before anybody can fetch it.
const REVERTING_HOOK: &str = r#"#!/bin/sh
read old new ref
test "$(git log -1 --format=%cn $new)" = 'GitOps Reverser' || exit 0
git update-ref $ref $(git -c user.name=Colleague -c user.email=colleague@example.com commit-tree $old^{tree} -p $new -m Revert)
"#;

#[derive(Clone, Copy, PartialEq)]
enum Timing {
    Before,
    With,
    After,
}

pub(super) fn a_revert_wins_before_with_and_after_the_fetch(site: &Site) -> Result<()> {
    let (routes, repository) = (ROUTES.map(named), &site.company.remote.repository);
    site.configure("10m", "2s")?;

    for (timing, count) in [(Timing::Before, 4), (Timing::With, 5), (Timing::After, 6)] {
        let before = site.tip()?;
        if timing == Timing::Before {
            repository.install_hook("post-receive", REVERTING_HOOK)?;
        }
        site.scale_all(&routes, count)?;
        site.wait_for_pushes()?;

        match timing {
            Timing::Before => repository.remove_hook("post-receive")?,
            Timing::With => site.poll()?,
            Timing::After => {
                site.deploy(&[])?;
                site.wait_for_no_holds()?;
            }
        }
        if timing != Timing::Before {
            site.company
                .push(&format!("git revert --no-commit {before}..HEAD"))?;
        }
        site.poll()?;
        // Nothing but a request makes Helm read a ConfigMap again, once our commit is deployed.
        if timing != Timing::Before {
            site.deploy(&[named("values-file")])?;
        }
        site.wait_for_replicas(&routes, 3)?;
        site.wait_for_no_holds()?;
    }
    Ok(())
}

/// Follows [`a_revert_wins_before_with_and_after_the_fetch`].
pub(super) fn the_rows_of_all_three_say_reverted(site: &Site) -> Result<()> {
    for action in ROUTES.map(named) {
        let results = format!(
            "kubectl reverser status -n {} | grep -c 'reverted, committed'",
            action.name
        );
        site.company.wait_for(&results, "3")?;
    }
    Ok(())
}

pub(super) fn a_colleagues_commit_of_the_same_field_wins(site: &Site) -> Result<()> {
    let plain = named("plain");
    site.configure("10m", "10m")?;
    let since = site.cluster.version()?;
    site.scale(plain, 0)?;
    site.release(plain, "beside-zero")?;
    site.wait_for_release(plain, "beside-zero")?;
    ensure!(!site.was_reverted(plain, 0, since)?, "zero was not kept");

    site.company
        .push("sed -i 's/replicas: .*/replicas: 2/' apps/plain/production/web.yaml")?;
    site.poll()?;
    site.wait_for_replicas(&[plain], 2)?;
    site.wait_to_tell(plain, "replaced, waits")?;

    site.close_windows(&[plain])?;
    site.wait_for_pushes()?;
    site.company.assert_unwritten("replicas: 0")
}

/// Leaves `plain` with the count that the previous scenario has given it.
pub(super) fn it_also_wins_before_it_is_deployed(site: &Site) -> Result<()> {
    let plain = named("plain");
    let release = |count: u32| {
        site.company.push(&format!(
            "sed -i 's/replicas: .*/replicas: {count}/' apps/plain/production/web.yaml"
        ))
    };
    site.scale(plain, 11)?;
    site.wait_to_tell(plain, "kept live until")?;
    release(12)?;
    let commit = format!("commit {:.7}", site.tip()?);

    site.close_windows(&[plain])?;
    site.wait_to_tell(plain, &commit)?;
    site.company.assert_unwritten("replicas: 11")?;
    site.poll()?;
    site.wait_for_replicas(&[plain], 12)?;

    release(2)?;
    site.poll()?;
    site.wait_for_replicas(&[plain], 2)
}

pub(super) fn a_release_that_is_invalid_with_a_fix_ends_its_protection(site: &Site) -> Result<()> {
    let (outage, file) = (named("outage"), "apps/outage/production/web.yaml");
    site.configure("10m", "10m")?;
    site.company.push(&format!(
        "printf '          resources:\\n            requests: {{memory: 128Mi}}\\n' >> {file}"
    ))?;
    site.deploy(&[])?;

    let fix = "kubectl set resources deploy/web --requests=memory=512Mi";
    site.run(outage, Some(&outage.editor()), fix)?;
    site.company.push(&format!(
        "echo '            limits: {{memory: 256Mi}}' >> {file}"
    ))?;
    site.poll()?;
    site.company.wait_for(
        "kubectl get deploy/web -n outage -o jsonpath='{..resources.*.memory}' | tr ' ' '\\n' | sort | xargs",
        "128Mi 256Mi",
    )?;
    site.wait_for_event("EditUnprotected")
}

/// A chart that is invalid only with a fix, which Helm reports in other words than the two tools' own applies.
pub(super) fn a_chart_that_is_invalid_with_a_fix_ends_its_protection(site: &Site) -> Result<()> {
    let (cache, file) = (
        named("values-file"),
        "apps/values-file/production/sizing.yaml",
    );
    site.company.push(&format!(
        "printf '  requests:\\n    memory: 64Mi\\n' >> {file}"
    ))?;
    site.poll()?;
    let memory =
        "kubectl get deploy/web -n values-file -o jsonpath='{..limits.memory} {..requests.memory}'";
    let deploy = |expected| {
        wait::until_ok(expected, wait::GENEROUS, || {
            site.end_intervals(&[cache])?;
            let printed = site.company.run(memory)?;
            ensure!(printed == expected, "{printed}");
            Ok(())
        })
    };
    deploy("256Mi 64Mi")?;

    let fix = "kubectl set resources deploy/web --requests=memory=200Mi";
    site.run(cache, Some(&cache.editor()), fix)?;
    site.company
        .push(&format!("sed -i s/256Mi/128Mi/ {file}"))?;
    site.poll()?;
    deploy("128Mi 64Mi")
}
