//! The answers of a run, and their comparison with the list of expected failures.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use anyhow::{Context as _, Result, ensure};
use testkit::tools::expected_failures::ExpectedFailures;

use super::actions;
use super::applier::Applier;

/// Stands for an action in the answers about the target as a whole.
pub(super) const WHOLE: &str = "whole-target";

/// The six questions. Some have parts, so that one known failure hides no other.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Question {
    Git,
    Live,
    Returns,
    Told,
    Applies,
    Release,
    Status,
    RestartGit,
    RestartStatus,
    Rows,
    RestartRows,
    Undo,
}

/// In the order of the variants.
const QUESTIONS: [&str; 12] = [
    "1-git",
    "1-live",
    "1-returns",
    "1-told",
    "2-applies",
    "3-release",
    "4-status",
    "5-git",
    "5-status",
    "4-rows",
    "5-rows",
    "6-undo",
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

    /// Fails for a failure that the list lacks, and for an entry that has not failed.
    pub(super) fn check(&self, applier: Applier, list: &ExpectedFailures) -> Result<()> {
        let suite = format!("company {applier}");
        let mut surprises = Vec::new();
        for ((action, question), problem) in &self.answers {
            let checked = list.check(&format!("{suite} {action} {question}"), problem.as_deref());
            surprises.extend(checked.err().map(|error| error.to_string()));
        }
        for case in list.cases(&suite) {
            let (action, question) = parse_case(applier, case)?;
            let is_asked = self.answers.keys().any(|key| *key == (action, question));
            let has_own_run = question == QUESTIONS[Question::Undo as usize];
            if !is_asked && !has_own_run && self.counts.contains_key(action) {
                surprises.push(format!("never asked: {suite} {case}"));
            }
        }
        ensure!(
            surprises.is_empty(),
            "the run differs from the expected failures:\n{}",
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

/// Returns the action and the question of an expected failure.
fn parse_case(applier: Applier, case: &str) -> Result<(&str, &str)> {
    let (action, question) = case
        .split_once(' ')
        .filter(|(_, question)| QUESTIONS.contains(question))
        .with_context(|| format!("{case:?} is not an action and a question"))?;
    let is_known = actions::named(action).is_some_and(|action| action.runs_beside(applier));
    ensure!(
        is_known || action == WHOLE,
        "{case:?} names no action beside {applier}"
    );
    Ok((action, question))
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
        (true, "flux image 1-live", true), (false, "flux image 1-live", false), (true, "argocd image 1-live", false),
        (true, "flux image 1-live race", false),
        (false, "flux image 1-told", false), (false, "flux imago 1-live", false), (false, "flux expose 1-live", true),
    ];
    for (has_failed, list, is_accepted) in cases {
        let mut score = Score::default();
        score.count("image", 0, 0);
        score.answer("image", Question::Live, has_failed.then(String::new));
        score.answer("image", Question::Live, None);
        let entries = list
            .lines()
            .map(|case| format!("# A fault.\ncompany {case}"));
        let expected = ExpectedFailures::parse(&String::from_iter(entries)).unwrap();
        assert_eq!(
            score.check(Applier::Flux, &expected).is_ok(),
            is_accepted,
            "{has_failed}, {list}"
        );
    }
}
