//! Runs rules and tabulates the results.

use std::collections::BTreeMap;
use std::fmt;

use anyhow::Result;

use super::Rule;
use super::case::Case;
use super::verify::{self, Planned, Question};
use crate::kustomize::effort::number;
use crate::oracle::Oracle;
use crate::rng::Rng;

/// The seed and the number of cases per rule.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Effort {
    pub seed: u64,
    pub cases: usize,
}

/// Results per rule.
#[derive(Debug)]
pub struct Table {
    effort: Effort,
    lines: Vec<Line>,
}

#[derive(Debug)]
struct Line {
    rule: Rule,
    folders: usize,
    edits: usize,
    accepted: usize,
    refused: BTreeMap<&'static str, usize>,
    wrong: Vec<String>,
}

impl Effort {
    /// Returns the generator for one attempt of a rule. Attempts count from 1.
    pub fn rng(self, label: &str, draw: u64) -> Rng {
        let base = Rng::of(label.as_bytes()).number() ^ self.seed;
        Rng::new(base.wrapping_add(draw << 32))
    }

    /// Reads `PLANNER_SEED` and `PLANNER_CASES`.
    pub fn from_environment() -> Result<Self> {
        let cases = number("PLANNER_CASES", 20)?;
        anyhow::ensure!(cases > 0, "PLANNER_CASES must be positive");
        Ok(Self {
            seed: number("PLANNER_SEED", 1)?,
            cases,
        })
    }
}

/// Fails if the oracle fails or a rule generates no cases. Failed cases are recorded in the table.
pub fn run(rules: &[Rule], effort: Effort) -> Result<Table> {
    let mut oracle = Oracle::start()?;
    let lines = rules
        .iter()
        .map(|rule| line(*rule, effort, &mut oracle))
        .collect::<Result<_>>()?;
    Ok(Table { effort, lines })
}

fn line(rule: Rule, effort: Effort, oracle: &mut Oracle) -> Result<Line> {
    let mut line = Line {
        rule,
        folders: 0,
        edits: 0,
        accepted: 0,
        refused: BTreeMap::new(),
        wrong: Vec::new(),
    };
    drawn(&mut line, effort, oracle)?;
    Ok(line)
}

/// A planned case that awaits the oracle.
struct Asked {
    case: Case,
    questions: Vec<Question>,
}

fn drawn(line: &mut Line, effort: Effort, oracle: &mut Oracle) -> Result<()> {
    let mut asked = Vec::new();
    let mut number = 0;
    while asked.len() + line.wrong.len() < effort.cases {
        number += 1;
        let mut rng = effort.rng(line.rule.label, number);
        let Some(mut case) = (line.rule.draw)(&mut rng) else {
            anyhow::ensure!(number < 200_000, "{} draws no cases", line.rule.label);
            continue;
        };
        case.number = number;
        line.folders += 1;
        match verify::check_plan(&case) {
            Ok(planned) => {
                let questions = line.count(planned, &case);
                asked.push(Asked { case, questions });
            }
            Err(problem) => line.wrong.push(failure_report(&case, &problem)),
        }
    }
    let texts: Vec<&str> = asked
        .iter()
        .flat_map(|asked| &asked.questions)
        .map(|question| question.text.as_str())
        .collect();
    let answers = oracle.ask(&texts)?;
    let mut at = 0;
    for asked in &asked {
        let own = &answers[at..at + asked.questions.len()];
        at += asked.questions.len();
        if let Err(problem) = verify::check_oracle(&asked.questions, own) {
            line.wrong.push(failure_report(&asked.case, &problem));
        }
    }
    Ok(())
}

impl Line {
    fn count(&mut self, planned: Planned, case: &Case) -> Vec<Question> {
        self.edits += planned.edits;
        self.accepted += planned.edits - planned.refused.len();
        for code in planned.refused {
            *self.refused.entry(code.as_str()).or_default() += 1;
        }
        if self.rule.required && !planned.unexpected.is_empty() {
            let problem = format!("refused: {}", planned.unexpected.join("; "));
            self.wrong.push(failure_report(case, &problem));
        }
        planned.questions
    }
}

/// Formats a failed case.
fn failure_report(case: &Case, problem: &str) -> String {
    let (number, intents) = (case.number, &case.intents);
    let mut failure_report = format!("case {number}: {problem}\nintents {intents:?}\n");
    for path in case.before.files.paths() {
        let bytes = case.before.bytes(&path).map(|bytes| bytes.to_vec());
        let text = String::from_utf8_lossy(&bytes.unwrap_or_default()).into_owned();
        failure_report.push_str(&format!("== {path}\n{text}\n"));
    }
    failure_report.chars().take(6000).collect()
}

impl Table {
    /// Panics with the first failure of each rule.
    pub fn assert_nothing_wrong(&self) {
        let wrong = self.lines.iter().filter(|line| !line.wrong.is_empty());
        let failures: Vec<String> = wrong
            .map(|line| {
                let first = line.wrong.first().map_or("", String::as_str);
                format!(
                    "{}: {} wrong, first\n{first}",
                    line.rule.label,
                    line.wrong.len()
                )
            })
            .collect();
        assert!(failures.is_empty(), "{self}\n{}", failures.join("\n\n"));
    }
}

impl fmt::Display for Table {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(
            f,
            "seed {}, {} cases per rule\n{:<18} {:<62} {:>7} {:>6} {:>8}  refused",
            self.effort.seed,
            self.effort.cases,
            "rule",
            "description",
            "folders",
            "edits",
            "accepted"
        )?;
        for line in &self.lines {
            let refused: Vec<String> = line
                .refused
                .iter()
                .map(|(code, count)| format!("{count} {code}"))
                .collect();
            let refused = if refused.is_empty() {
                "none".to_owned()
            } else {
                refused.join(", ")
            };
            writeln!(
                f,
                "{:<18} {:<62} {:>7} {:>6} {:>8}  {refused}",
                line.rule.label, line.rule.description, line.folders, line.edits, line.accepted
            )?;
        }
        Ok(())
    }
}
