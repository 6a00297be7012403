//! Makes each committed edit of the table, and takes it back with `undo`.

use anyhow::Result;
use testkit::appliers::ArgoCd;
use testkit::tools::expected_failures::ExpectedFailures;

use super::action::{Action, Outcome, Route, Step};
use super::actions::ROUNDS;
use super::applier::Applier;
use super::cluster::text;
use super::score::{Question, Score};
use super::site::Site;
use super::{oracle, records, reports, round};

fn play(applier: Applier) -> Result<()> {
    let chosen = super::chosen_actions();
    let is_played = |action: &&Action| {
        let is_one_edit = matches!(action.steps, [Step::Edit(_) | Step::EditBeforeApply(_)]);
        let is_chosen = chosen
            .iter()
            .all(|names| names.split(',').any(|it| it == action.name));
        is_one_edit
            && is_chosen
            && action.right == Outcome::Kept
            && action.runs_beside(applier)
            && action.runs_with(Route::Pushes)
    };
    let actions = Vec::from_iter(
        ROUNDS
            .iter()
            .flat_map(|round| round.iter())
            .filter(is_played),
    );
    let (site, mut score) = (Site::start(applier, actions)?, Score::default());
    let played = edit_and_undo(&site, &mut score);

    eprintln!("undo beside {applier}:\n{score}");
    site.company.explain(played)?;
    score.check(applier, &ExpectedFailures::read()?)
}

fn edit_and_undo(site: &Site, score: &mut Score) -> Result<()> {
    let actions = &site.actions;
    let deploy = || {
        site.wait_for_pushes()?;
        site.deploy(actions)?;
        site.company.run("git pull --quiet").map(drop)
    };
    let before = actions
        .iter()
        .map(|it| site.render(it))
        .collect::<Result<Vec<_>>>()?;
    for action in actions {
        round::take(site, action, action.steps[0])?;
    }
    deploy()?;

    let refusals = actions
        .iter()
        .map(|it| undo(site, it))
        .collect::<Result<Vec<_>>>()?;
    deploy()?;
    for ((action, before), refusal) in actions.iter().zip(before).zip(refusals) {
        let problem = match refusal {
            // It deletes and creates nothing, and has no value of a Secret.
            Some(text)
                if ["has created", "has deleted", "values of a Secret"]
                    .iter()
                    .any(|it| text.contains(it)) =>
            {
                None
            }
            Some(text) => Some(text),
            None if site.render(action)? != before => Some(format!(
                "Git renders otherwise: {}",
                reports::changes_of(site, action)?
            )),
            None => oracle::check_no_line_is_left(site, action)
                .err()
                .map(|it| it.to_string()),
        };
        score.answer(action.name, Question::Undo, problem);
    }
    Ok(())
}

/// Takes back every commit of the editor, the last first. Returns what `undo` says if it changes nothing.
fn undo(site: &Site, action: &Action) -> Result<Option<String>> {
    let mut commands = Vec::new();
    for row in records::rows(site, action)?
        .iter()
        .rev()
        .filter(|it| it["commit"].is_string())
    {
        let object = text(&row["object"]).replace(&format!(" {}/", action.name), "/");
        let command = format!(
            "kubectl reverser undo {object} --commit {} --yes",
            text(&row["commit"])
        );
        commands.extend((!commands.contains(&command)).then_some(command));
    }
    if commands.is_empty() {
        return Ok(Some("no edit has a commit".to_owned()));
    }
    let script = format!("{} || echo exit $?", commands.join(" && "));
    let printed = site.run(action, Some(&action.editor()), &script)?;
    Ok(printed.contains("\nexit ").then_some(printed))
}

#[test]
#[ignore = "suite company"]
fn beside_flux() -> Result<()> {
    play(Applier::Flux)
}

#[test]
#[ignore = "suite company"]
fn beside_argocd() -> Result<()> {
    ArgoCd::prepare_and_isolate()?;
    play(Applier::ArgoCd)
}
