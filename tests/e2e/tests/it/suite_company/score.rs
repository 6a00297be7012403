//! The answers of a run, and their comparison with the list of expected failures.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use anyhow::{Context as _, Result, bail, ensure};

use super::actions;
use super::applier::Applier;

/// Stands for an action in the answers about the target as a whole.
pub(super) const WHOLE: &str = "whole-target";

/// The five questions. The first and the last have parts, so that one known failure hides no other.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Question {
    Git,
    Live,
    Told,
    Applies,
    Release,
    Status,
    RestartGit,
    RestartStatus,
}

/// In the order of the variants.
const QUESTIONS: [&str; 8] = [
    "1-git",
    "1-live",
    "1-told",
    "2-applies",
    "3-release",
    "4-status",
    "5-git",
    "5-status",
];

#[derive(Default)]
pub(super) struct Score {
    /// The first problem, if there was one, by action and question.
    answers: BTreeMap<(&'static str, &'static str), Option<String>>,
    /// The reverts and rollouts of each action.
    counts: BTreeMap<&'static str, (usize, usize)>,
}

impl Score {
    /// Records an answer. A question that is asked repeatedly must be right each time.
    pub(super) fn answer(
        &mut self,
        action: &'static str,
        question: Question,
        problem: Option<String>,
    ) {
        let known = self
            .answers
            .entry((action, QUESTIONS[question as usize]))
            .or_default();
        *known = known.take().or(problem);
    }

    pub(super) fn count(&mut self, action: &'static str, reverts: usize, rollouts: usize) {
        self.counts.insert(action, (reverts, rollouts));
    }

    /// Fails for a failure that the list lacks, and for an entry that has not failed and is no race.
    pub(super) fn check(&self, applier: Applier, list: &'static str) -> Result<()> {
        let expected = expected_failures(applier, list)?;
        let mut surprises = Vec::new();
        for (key @ (action, question), problem) in self.failures() {
            if !expected.contains_key(&key) {
                surprises.push(format!(
                    "new failure: {action} {question} {applier}: {problem}"
                ));
            }
        }
        for (key @ (action, question), is_race) in expected {
            match self.answers.get(&key) {
                Some(None) if !is_race => surprises.push(format!(
                    "passes, so remove it: {action} {question} {applier}"
                )),
                None if self.counts.contains_key(action) => {
                    surprises.push(format!("never asked: {action} {question}"));
                }
                _ => {}
            }
        }
        ensure!(
            surprises.is_empty(),
            "the run differs from expected-failures.txt:\n{}",
            surprises.join("\n")
        );
        Ok(())
    }

    fn failures(&self) -> impl Iterator<Item = ((&'static str, &'static str), &String)> {
        self.answers
            .iter()
            .filter_map(|(key, problem)| Some((*key, problem.as_ref()?)))
    }
}

/// Returns the entries for an applier, each with whether it is a race.
fn expected_failures(applier: Applier, list: &str) -> Result<BTreeMap<(&str, &str), bool>> {
    let mut entries = BTreeMap::new();
    for line in list
        .lines()
        .filter(|line| !line.is_empty() && !line.starts_with('#'))
    {
        let entry = line.strip_suffix(" race");
        let words = Vec::from_iter(entry.unwrap_or(line).split_whitespace());
        let [action, question, beside @ ("flux" | "argocd" | "both")] = words[..] else {
            bail!("{line:?} is not ACTION QUESTION flux|argocd|both [race]");
        };
        ensure!(
            QUESTIONS.contains(&question),
            "{line:?} has an unknown question"
        );

        if beside == "both" || beside == applier.to_string() {
            if action != WHOLE {
                let known = actions::named(action).filter(|action| action.runs_beside(applier));
                known.with_context(|| format!("{line:?} names no action beside {applier}"))?;
            }
            ensure!(
                entries
                    .insert((action, question), entry.is_some())
                    .is_none(),
                "{line:?} repeats an entry"
            );
        }
    }
    Ok(entries)
}

impl fmt::Display for Score {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (action, (reverts, rollouts)) in &self.counts {
            writeln!(f, "{action:<28} {reverts} revert(s), {rollouts} rollout(s)")?;
        }
        for ((action, question), problem) in self.failures() {
            writeln!(f, "{action:<28} {question:<10} {problem}")?;
        }
        for question in QUESTIONS {
            let asked = self
                .answers
                .keys()
                .filter(|(_, asked)| *asked == question)
                .count();
            let failed = self
                .failures()
                .filter(|((_, asked), _)| *asked == question)
                .count();
            writeln!(f, "question {question:<10} {} of {asked}", asked - failed)?;
        }

        let failed = BTreeSet::from_iter(self.failures().map(|((action, _), _)| action));
        let right = self
            .counts
            .keys()
            .filter(|action| !failed.contains(*action))
            .count();
        let reverts: usize = self.counts.values().map(|(reverts, _)| reverts).sum();
        let rollouts: usize = self.counts.values().map(|(_, rollouts)| rollouts).sum();
        write!(
            f,
            "score: {right} of {} actions pass every question; {reverts} reverts, {rollouts} rollouts",
            self.counts.len()
        )
    }
}

#[test]
fn a_run_must_fail_exactly_as_listed() {
    #[rustfmt::skip]
    let cases = [
        (false, "", true), (true, "", false),
        (true, "image 1-live both", true), (false, "image 1-live flux", false), (true, "image 1-live argocd", false),
        (true, "image 1-live flux race", true), (false, "image 1-live flux race", true),
        (false, "image 1-told flux", false), (false, "imago 1-live flux", false), (false, "expose 1-live flux", true),
    ];
    for (has_failed, list, is_accepted) in cases {
        let mut score = Score::default();
        score.count("image", 0, 0);
        score.answer("image", Question::Live, has_failed.then(String::new));
        score.answer("image", Question::Live, None);
        assert_eq!(
            score.check(Applier::Flux, list).is_ok(),
            is_accepted,
            "{has_failed}, {list}"
        );
    }
}
