//! Applies the list of expected failures to whole tests.

use anyhow::{Result, ensure};
use toolchain::expected_failures::{ExpectedFailures, Verdict};

use super::runner::TestBinary;
use crate::tally::Tally;

/// The results of the listed tests of one package.
pub(super) struct ListedTests<'a> {
    list: &'a ExpectedFailures,
    package: &'a str,
    /// The name of each that has ended, and whether it has failed.
    results: Vec<(String, bool)>,
}

impl<'a> ListedTests<'a> {
    pub(super) fn new(list: &'a ExpectedFailures, package: &'a str) -> Self {
        Self {
            list,
            package,
            results: Vec::new(),
        }
    }

    /// Reads a line of the harness. Another test's output may precede a result in its line.
    pub(super) fn read(&mut self, line: &str) {
        for name in self.list.cases(&format!("test {}", self.package)) {
            for (result, has_failed) in [("ok", false), ("FAILED", true)] {
                if line.contains(&format!("test {name} ... {result}")) {
                    self.results.push((name.to_owned(), has_failed));
                }
            }
        }
    }

    /// Corrects the harness's totals: an expected failure is none, and a listed test that has passed is one.
    pub(super) fn correct(self, tally: &mut Tally) {
        for (name, has_failed) in self.results {
            let case = format!("test {} {name}", self.package);
            match self.list.verdict(&case, has_failed) {
                Verdict::Expected(fault) => {
                    tally.failed -= 1;
                    tally.failures.retain(|it| it.lines().next() != Some(&name));
                    tally.expected.push(format!("{name}: {fault}"));
                }
                Verdict::Fixed => {
                    tally.passed -= 1;
                    tally.failed += 1;
                    let advice = "passes, so remove it from the expected failures";
                    tally.failures.push(format!("{name}\n  {advice}"));
                }
                Verdict::Passed | Verdict::NewFailure => {}
            }
        }
    }
}

/// Fails if the list names a test that does not exist.
pub(super) fn check_names(binaries: &[TestBinary]) -> Result<()> {
    let list = ExpectedFailures::read()?;
    for case in list.cases("test") {
        let (package, name) = case.split_once(' ').unwrap_or((case, ""));
        let mut found = Vec::new();
        for binary in binaries.iter().filter(|binary| binary.package == package) {
            found.extend(binary.list(&["--exact", name])?);
        }
        ensure!(
            !found.is_empty(),
            "the expected failure `test {case}` names no test"
        );
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_listed_failure_is_taken_out_and_a_listed_pass_is_added() -> Result<()> {
        let list = ExpectedFailures::parse("# A fault.\ntest e2e a::broken\ntest e2e a::fixed\n")?;
        let (mut listed, mut tally) = (ListedTests::new(&list, "e2e"), Tally::default());
        for line in [
            "some outputtest a::broken ... FAILED",
            "test a::broken_too ... FAILED",
            "test a::fixed ... ok",
            "test result: FAILED. 1 passed; 2 failed; 0 ignored",
        ] {
            listed.read(line);
            tally.read(line);
        }
        listed.correct(&mut tally);

        assert_eq!(tally.expected, ["a::broken: A fault."]);
        assert_eq!((tally.passed, tally.failed), (0, 2));
        Ok(())
    }
}
