//! Reads `tests/expected-failures.txt`, the one list of what fails today, and compares results with it.

use std::collections::BTreeMap;
use std::fs;

use anyhow::{Context, Result, bail, ensure};

use crate::repository;

const FILE: &str = "tests/expected-failures.txt";
/// The first word of a case. Each kind has one reader, which validates the rest.
const KINDS: [&str; 4] = ["company", "oracle", "simulation", "test"];

/// The cases that fail today, each with its fault.
#[derive(Debug, Default)]
pub struct ExpectedFailures(BTreeMap<String, String>);

/// A result, compared with the list.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verdict<'a> {
    Passed,
    /// It has failed, and is listed with this fault.
    Expected(&'a str),
    /// It has failed, and is not listed.
    NewFailure,
    /// It has passed, and is listed.
    Fixed,
}

impl ExpectedFailures {
    /// Reads the list of the checkout.
    pub fn read() -> Result<Self> {
        let text = fs::read_to_string(repository::root().join(FILE));
        Self::parse(&text.with_context(|| format!("cannot read {FILE}"))?).context(FILE)
    }

    /// Parses paragraphs, each of a comment that names a fault and of the cases that it fails.
    pub fn parse(text: &str) -> Result<Self> {
        let (mut list, mut fault) = (Self::default(), Vec::new());
        for (number, line) in (1..).zip(text.lines().map(str::trim)) {
            match line.strip_prefix('#') {
                Some(comment) => fault.push(comment.trim()),
                None if line.is_empty() => fault.clear(),
                None => list
                    .add(line, fault.join(" "))
                    .with_context(|| format!("line {number}"))?,
            }
        }
        Ok(list)
    }

    fn add(&mut self, line: &str, fault: String) -> Result<()> {
        ensure!(!fault.is_empty(), "name the fault in a comment above it");
        let words = Vec::from_iter(line.split_whitespace());
        ensure!(
            matches!(words[..], [kind, _, ..] if KINDS.contains(&kind)),
            "expected one of {KINDS:?}, and then a case"
        );
        let earlier = self.0.insert(words.join(" "), fault);
        ensure!(earlier.is_none(), "it repeats an entry");
        Ok(())
    }

    /// Returns the cases that begin with some words, without those.
    pub fn cases<'a>(&'a self, start: &'a str) -> impl Iterator<Item = &'a str> {
        let cases = self.0.keys();
        cases.filter_map(move |case| case.strip_prefix(start)?.strip_prefix(' '))
    }

    /// Compares the result of a case with the list.
    pub fn verdict(&self, case: &str, has_failed: bool) -> Verdict<'_> {
        match (self.0.get(case), has_failed) {
            (Some(fault), true) => Verdict::Expected(fault),
            (Some(_), false) => Verdict::Fixed,
            (None, true) => Verdict::NewFailure,
            (None, false) => Verdict::Passed,
        }
    }

    /// Fails for a problem that is not listed, and for a listed case that has none.
    pub fn check(&self, case: &str, problem: Option<&str>) -> Result<()> {
        match self.verdict(case, problem.is_some()) {
            Verdict::Passed | Verdict::Expected(_) => Ok(()),
            Verdict::NewFailure => bail!("new failure: {case}: {}", problem.unwrap_or_default()),
            Verdict::Fixed => bail!("passes, so remove it from {FILE}: {case}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Verdict::{Expected, Fixed, NewFailure, Passed};
    use super::*;

    #[test]
    fn a_case_must_fail_exactly_as_listed() -> Result<()> {
        let list = ExpectedFailures::parse("# A\n# fault.\ntest a  always\n")?;
        let verdicts = |case| [false, true].map(|has_failed| list.verdict(case, has_failed));
        assert_eq!(verdicts("test a always"), [Fixed, Expected("A fault.")]);
        assert_eq!(verdicts("test a other"), [Passed, NewFailure]);
        Ok(())
    }

    #[test]
    fn an_entry_needs_a_fault_a_known_kind_and_a_case_of_its_own() {
        for text in [
            "# A fault.\n\ntest a b\n",
            "# A fault.\ntests a b\n",
            "# A fault.\ntest\n",
            "# A fault.\ntest a b\ntest a b\n",
        ] {
            assert!(ExpectedFailures::parse(text).is_err(), "{text}");
        }
    }
}
