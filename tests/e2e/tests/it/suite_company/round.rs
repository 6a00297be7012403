//! Plays a round of actions and the releases after it, or the restart, and has the oracle answer its questions.

use std::time::{Duration, Instant};
use std::{fs, thread};

use anyhow::{Result, bail};
use e2e::env::OPERATOR_NAMESPACE;
use testkit::wait;

use super::action::{Action, Outcome, Release, Route, Step};
use super::applier::{APPLY_TIMEOUT, Applier};
use super::barrier::Appliers;
use super::oracle::{self, Observation, Played};
use super::records;
use super::reports::Status;
use super::score::{Question, Score};
use super::site::Site;
use crate::applications::company::TARGET;

/// Holds a push until the hook is removed.
const HOLDING_HOOK: &str = "#!/bin/sh\nwhile [ -e \"$0\" ]; do sleep 0.1; done\n";
/// The run's one wait that does not trust the operator. A loop of commits would show in it.
const QUIET_PERIOD: Duration = Duration::from_secs(15);

pub(super) fn play(site: &Site, actions: &[&'static Action], score: &mut Score) -> Result<()> {
    let (started, version) = (Instant::now(), site.cluster.version()?);
    let mut played = Vec::from_iter(actions.iter().map(|action| Played {
        action,
        first_version: version,
        last_version: version,
        steps: Vec::new(),
        printed: String::new(),
    }));

    let longest = actions.iter().map(|action| action.steps.len()).max();
    for number in 0..longest.unwrap_or(0) {
        let (reverted, others): (Vec<_>, Vec<_>) = played.iter_mut().partition(|one| {
            one.action.reverted_by == Some(site.applier) && one.action.steps.len() == number + 1
        });
        revert_before_the_commit(site, reverted, number)?;
        // The edits take a moment each, so their commit windows are open together.
        take_steps(site, others, number)?;
        site.wait_for_pushes()?;
        oracle::check_leaks(site, score)?;
        check_before_the_apply(site, actions, number, score)?;
        site.deploy(actions)?;
    }
    let edited = Observation::take(site, Appliers::AtRest)?;
    edited.check_edits(site, &played, score)?;
    edited.check_appliers_and_status(site, score);
    edited.check_rows(site, actions, score)?;

    let releases = Vec::from_iter(actions.iter().map(|action| (*action, action.release)));
    let released = release(site, &releases, &edited, score)?;
    let second = actions
        .iter()
        .filter_map(|it| Some((*it, it.second_release?)));
    let second = Vec::from_iter(second.filter(|_| site.cleans_up()));
    if !second.is_empty() {
        release(site, &second, &released, score)?;
    }

    eprintln!(
        "a round of {} actions took {} s",
        actions.len(),
        started.elapsed().as_secs()
    );
    Ok(())
}

fn take_steps(site: &Site, played: Vec<&mut Played>, number: usize) -> Result<()> {
    for one in played {
        if let Some(step) = one.action.steps.get(number) {
            one.last_version = site.cluster.version()?;
            one.printed += &take(site, one.action, *step)?;
            if !matches!(step, Step::Push(_) | Step::Wait) {
                one.steps
                    .push(one.last_version + 1..site.cluster.version()? + 1);
            }
        }
    }
    Ok(())
}

/// Takes steps while the Git host holds each push, until the applier has reverted them. Left alone, that is a race.
fn revert_before_the_commit(site: &Site, played: Vec<&mut Played>, number: usize) -> Result<()> {
    if played.is_empty() {
        return Ok(());
    }
    let actions = Vec::from_iter(played.iter().map(|one| one.action));
    let repository = &site.company.remote.repository;
    // Gitea's own hook runs those in this folder.
    let hook = match site.route {
        Route::Pushes => "pre-receive",
        Route::PullRequests => "pre-receive.d/hold",
    };
    repository.install_hook(hook, HOLDING_HOOK)?;

    take_steps(site, played, number)?;
    site.end_intervals(&actions)?;
    wait::until_ok("the applier to revert the edits", APPLY_TIMEOUT, || {
        let live = site.cluster.objects()?;
        let kept = actions.iter().find(|it| it.shows_in(&live[it.name]));
        kept.map_or(Ok(()), |action| bail!("{} is live", action.name))
    })?;
    repository.remove_hook(hook)
}

/// Pushes releases, and lets the applier deploy them and the cleanups that they cause.
fn release(
    site: &Site,
    releases: &[(&'static Action, Release)],
    before: &Observation,
    score: &mut Score,
) -> Result<Observation> {
    let script = |(action, Release(script, _)): &(&Action, Release)| {
        format!("(cd apps/{}/production; {script})\n", action.name)
    };
    site.company
        .push(&String::from_iter(releases.iter().map(script)))?;
    site.deploy(&[])?;

    let ending = releases
        .iter()
        .filter(|(it, _)| it.second_release.is_some() && site.cleans_up());
    for (action, _) in ending {
        let cleaned = wait::until_ok("the cleanup", wait::GENEROUS, || {
            oracle::check_no_line_is_left(site, action)
        });
        score.answer(
            action.name,
            Question::Release,
            cleaned.err().map(|it| format!("{it:#}")),
        );
    }
    site.deploy(&[])?;

    let released = Observation::take(site, Appliers::AtRest)?;
    released.check_releases(before, releases, score);
    released.check_appliers_and_status(site, score);
    released.check_rows(site, &Vec::from_iter(releases.iter().map(|it| it.0)), score)?;
    Ok(released)
}

/// Replaces the operator as a rollout does: it stops cleanly, and the next one has an empty volume.
pub(super) fn restart(site: &mut Site, score: &mut Score) -> Result<()> {
    site.cluster.check_watches()?;
    let before = (Status::when_processed(site)?, site.tip()?);
    let rows = |site: &Site| {
        site.actions
            .iter()
            .map(|it| records::summary(site, it))
            .collect::<Result<Vec<_>>>()
    };
    let rows_before = rows(site)?;

    let env = &mut site.company.env;
    env.stop_operator()?;
    fs::remove_dir_all(env.data_folder())?;
    env.start_operator()?;
    wait::until_ok("the snapshots", wait::GENEROUS, || {
        env.check_synced(OPERATOR_NAMESPACE, TARGET)
    })?;

    site.wait_for_pushes()?;
    thread::sleep(QUIET_PERIOD);

    oracle::check_leaks(site, score)?;
    oracle::check_restart(site, before, &Status::when_processed(site)?, score)?;
    for (action, (old, new)) in site
        .actions
        .iter()
        .zip(rows_before.into_iter().zip(rows(site)?))
    {
        let problem = (old != new).then(|| format!("{old:?} became {new:?}"));
        score.answer(action.name, Question::RestartRows, problem);
    }
    Ok(())
}

/// Flux leaves a refused edit live until it is asked to apply, and the status must name it meanwhile.
fn check_before_the_apply(
    site: &Site,
    actions: &[&'static Action],
    step: usize,
    score: &mut Score,
) -> Result<()> {
    let mut refused = actions.to_vec();
    refused.retain(|action| action.right == Outcome::Told && action.steps.len() == step + 1);
    if site.applier == Applier::Flux && !refused.is_empty() {
        Observation::take(site, Appliers::AsTheyAre)?.check_status_of(&refused, score);
    }
    Ok(())
}

/// Returns what the step prints.
pub(super) fn take(site: &Site, action: &Action, step: Step) -> Result<String> {
    match step {
        Step::Edit(script) => site.run(action, Some(&action.editor()), script),
        Step::EditBeforeApply(script) => {
            let printed = take(site, action, Step::Edit(script))?;
            site.end_intervals(&[action])?;
            Ok(printed)
        }
        Step::Admin(script) => site.run(action, None, script),
        Step::Push(script) => site
            .company
            .push(&format!("NAME={}\n{script}", action.name))
            .map(|()| String::new()),
        Step::Wait => Ok(String::new()),
    }
}
