//! Runs rules against kustomize's library and tabulates the results.

use std::collections::BTreeMap;
use std::fmt;

use anyhow::{Result, ensure};

use super::Rule;
use super::case::{Case, Supplier};
use super::verify::{self, Planned};
use crate::kustomize::archive;
use crate::kustomize::oracle::{Answer, Oracle, Version};
use crate::plain_folders::table::Effort;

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
    accepted: BTreeMap<Supplier, usize>,
    refused: BTreeMap<&'static str, usize>,
    wrong: Vec<String>,
}

/// Fails if the oracle fails or a rule generates no cases. Failed cases are recorded in the table.
pub fn run(rules: &[Rule], effort: Effort) -> Result<Table> {
    let mut oracle = Oracle::start(Version::Followed)?;
    let lines = rules.iter().map(|rule| line(*rule, effort, &mut oracle));
    let lines = lines.collect::<Result<_>>()?;
    Ok(Table { effort, lines })
}

fn line(rule: Rule, effort: Effort, oracle: &mut Oracle) -> Result<Line> {
    let mut line = Line {
        rule,
        folders: 0,
        edits: 0,
        accepted: BTreeMap::new(),
        refused: BTreeMap::new(),
        wrong: Vec::new(),
    };
    let mut planned: Vec<(Case, Planned)> = Vec::new();
    let mut number = 0;
    while line.edits < effort.cases {
        number += 1;
        // Fail if most generated folders do not build.
        let most = 20 + 4 * u64::try_from(line.folders)?;
        ensure!(number < most, "{} draws no cases", rule.label);
        let mut rng = effort.rng(rule.label, number);
        let Some(mut case) = (rule.draw)(&mut rng) else {
            continue;
        };
        case.number = number;
        line.folders += 1;
        line.edits += case.events.len();
        match verify::check_plan(&case) {
            Ok(it) => planned.push((case, it)),
            Err(problem) => line.wrong.push(failure_report(&case, &problem)),
        }
    }
    // One build after the edit suffices: a wrong initial render would show in the unchanged objects.
    let questions = planned.iter().flat_map(|(case, it)| {
        let roots = case.roots.iter();
        roots.map(move |root| (&it.after, *root))
    });
    let mut answers = oracle.build(questions)?.into_iter();
    for (case, planned) in &planned {
        let of_roots: Result<Vec<_>, _> = answers.by_ref().take(case.roots.len()).collect();
        let after: Answer = of_roots.map(|objects| objects.concat());
        match verify::check_oracle(case, planned, after) {
            Ok(()) => line.count(planned),
            Err(problem) => {
                let after = archive::text(&planned.after);
                let failure_report = failure_report(case, &format!("{problem}\nafter:\n{after}"));
                line.wrong.push(failure_report);
            }
        }
    }
    Ok(line)
}

impl Line {
    fn count(&mut self, planned: &Planned) {
        for event in &planned.landed {
            let supplier = event.expect.supplier();
            if let Some(supplier) = supplier {
                *self.accepted.entry(supplier).or_default() += 1;
            }
        }
        for (_, refusal) in &planned.refused {
            let reason = refusal.issue.map(|issue| issue.as_str());
            let reason = reason.unwrap_or(refusal.code.as_str());
            *self.refused.entry(reason).or_default() += 1;
        }
    }
}

/// Formats a failed case.
fn failure_report(case: &Case, problem: &str) -> String {
    let number = case.number;
    let deeds: Vec<String> = case
        .events
        .iter()
        .map(|it| format!("{:?}", it.change))
        .collect();
    format!(
        "case {number}: {problem}\nbefore:\n{}\nchanges:\n{}",
        archive::text(&case.files),
        deeds.join("\n")
    )
}

impl Table {
    /// Panics with the shortest failure of each rule.
    pub fn assert_nothing_wrong(&self) {
        let wrong = self.lines.iter().filter(|line| !line.wrong.is_empty());
        let failures: Vec<String> = wrong
            .map(|line| {
                let shortest = line
                    .wrong
                    .iter()
                    .min_by_key(|failure_report| failure_report.len());
                format!(
                    "{}: {} wrong, the shortest\n{}",
                    line.rule.label,
                    line.wrong.len(),
                    shortest.map_or("", String::as_str)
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
            "seed {}, {} edits per rule\n{:<18} {:<66} {:>7} {:>6} {:>8}  refused",
            self.effort.seed,
            self.effort.cases,
            "rule",
            "description",
            "folders",
            "edits",
            "accepted"
        )?;
        let mut shares: BTreeMap<Supplier, usize> = BTreeMap::new();
        for line in &self.lines {
            let refused: Vec<String> = line
                .refused
                .iter()
                .map(|(reason, count)| format!("{count} {reason}"))
                .collect();
            let refused = match refused.is_empty() {
                true => "none".to_owned(),
                false => refused.join(", "),
            };
            for (supplier, count) in &line.accepted {
                *shares.entry(*supplier).or_default() += count;
            }
            let accepted: usize = line.accepted.values().sum();
            writeln!(
                f,
                "{:<18} {:<66} {:>7} {:>6} {:>8}  {refused}",
                line.rule.label, line.rule.description, line.folders, line.edits, accepted
            )?;
        }
        let all: usize = shares.values().sum();
        let edits: usize = self.lines.iter().map(|line| line.edits).sum();
        let share = 100 * all / edits.max(1);
        writeln!(f, "accepted {all} of {edits} edits ({share} %)")?;
        let shares: Vec<String> = shares
            .iter()
            .map(|(supplier, count)| {
                let share = 100 * count / all.max(1);
                format!("{} {share} % ({count})", supplier.as_str())
            })
            .collect();
        writeln!(f, "accepted by supplier: {}", shares.join(", "))
    }
}
