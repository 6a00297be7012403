//! Everyday actions after `init --apply`, beside real Flux and real Argo CD, judged by the cluster and Git.
//!
//! Start with the table in `actions`. `site` deploys `examples/company` with one application for each action, and `round`
//! plays them. Once `barrier` has passed, `oracle` answers the questions from `cluster`, `render`, `applier`, `reports`, `records` and `results`.
//! `score` compares the
//! answers with the expected failures. `review` adds a protected branch. On the same site, `keep_live` tries
//! `spec.keepLive`, `undo` takes each edit back, and `texts` gives special characters to the places of `layouts`.
//! `chains` compares the product's renders with the cluster, and `render_costs` is a benchmark.

mod action;
mod actions;
mod applier;
mod barrier;
mod chains;
mod cluster;
mod keep_live;
mod layouts;
mod oracle;
mod pull;
mod records;
mod render;
mod render_costs;
mod reports;
mod results;
mod review;
mod round;
mod score;
mod site;
mod texts;
mod undo;

use anyhow::{Result, bail, ensure};
use testkit::appliers::ArgoCd;
use testkit::tools::expected_failures::ExpectedFailures;

use self::action::Route;
use self::actions::ROUNDS;
use self::applier::Applier;
use self::score::Score;
use self::site::Site;
use crate::applications::company::Remote;

/// How many rounds the first of the two shards plays.
const FIRST_HALF: usize = 2;

/// Plays the actions of a comma-separated list, or all.
fn play(applier: Applier, only: Option<&str>, protected: Option<Remote>) -> Result<()> {
    let route = if protected.is_some() {
        Route::PullRequests
    } else {
        Route::Pushes
    };
    let runs = |action: &action::Action| action.runs_beside(applier) && action.runs_with(route);
    let names = Vec::from_iter(only.into_iter().flat_map(|names| names.split(',')));
    for name in &names {
        ensure!(
            actions::named(name).is_some_and(runs),
            "there is no action {name:?} beside {applier}"
        );
    }
    let is_played =
        |action: &&action::Action| runs(action) && (only.is_none() || names.contains(&action.name));
    let rounds = Vec::from_iter(
        chosen_rounds()?
            .iter()
            .map(|round| Vec::from_iter(round.iter().filter(is_played))),
    );

    if rounds.iter().all(Vec::is_empty) {
        eprintln!("these rounds have none of the chosen actions");
        return Ok(());
    }

    let expected = ExpectedFailures::read()?;
    let mut site = Site::start_with(applier, rounds.concat(), protected)?;
    let mut score = Score::default();
    let played = rounds
        .iter()
        .filter(|round| !round.is_empty())
        .try_for_each(|round| round::play(&site, round, &mut score));
    let played = played.and_then(|()| round::restart(&mut site, &mut score));

    eprintln!("The suite company beside {applier}:\n{score}");
    site.company.explain(played)?;
    score.check(applier, &expected)
}

/// A round stays whole, because some faults need a neighbour.
fn chosen_rounds() -> Result<&'static [&'static [action::Action]]> {
    match std::env::var("COMPANY_HALF").ok().as_deref() {
        None => Ok(ROUNDS),
        Some("1") => Ok(&ROUNDS[..FIRST_HALF]),
        Some("2") => Ok(&ROUNDS[FIRST_HALF..]),
        Some(other) => bail!("COMPANY_HALF is {other:?}, but must be 1 or 2"),
    }
}

fn chosen_actions() -> Option<String> {
    std::env::var("COMPANY_ACTIONS").ok()
}

#[test]
fn a_few_actions_with_flux() -> Result<()> {
    play(
        Applier::Flux,
        Some(
            "image,fix-before-an-apply,chart-replicas,secret-without-decryption,new-secret,shielded-hot-fix",
        ),
        None,
    )
}

#[test]
#[ignore = "suite company"]
fn a_few_actions_with_argocd() -> Result<()> {
    ArgoCd::prepare_and_isolate()?;
    let actions = "image,variable-of-the-base,expose,password,chart-replicas,chart-variable";
    play(Applier::ArgoCd, Some(actions), None)
}

#[test]
#[ignore = "suite company"]
fn beside_flux() -> Result<()> {
    play(Applier::Flux, chosen_actions().as_deref(), None)
}

#[test]
#[ignore = "suite company"]
fn beside_argocd() -> Result<()> {
    ArgoCd::prepare_and_isolate()?;
    play(Applier::ArgoCd, chosen_actions().as_deref(), None)
}

#[test]
#[ignore = "suite company"]
fn with_pull_requests() -> Result<()> {
    review::with_a_reviewer(|protected| {
        play(Applier::Flux, chosen_actions().as_deref(), Some(protected))
    })
}
