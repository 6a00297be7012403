//! Counting: the `test result:` lines of all test programs, added up.

const ERROR_LINES: usize = 6;

/// How many tests passed, failed and were left out.
#[derive(Debug, Default)]
pub(crate) struct Tally {
    /// The duration and name of each test.
    pub(crate) durations: Vec<(std::time::Duration, String)>,
    /// The first lines of each failed test's error.
    pub(crate) failures: Vec<String>,
    /// Each test that has failed as listed, with its fault. These count neither as passed nor as failed.
    pub(crate) expected: Vec<String>,
    pub(crate) passed: u64,
    pub(crate) failed: u64,
    pub(crate) ignored: u64,
}

impl Tally {
    /// Returns how many tests have run.
    pub(crate) fn count(&self) -> u64 {
        self.passed + self.failed + self.expected.len() as u64
    }

    /// Keeps the errors in a test binary's output for the summary, since a CI log may be cut to its end.
    pub(crate) fn read_failures(&mut self, output: &str) {
        let sections = output.split("\n---- ").skip(1);
        for (name, printed) in sections.filter_map(|it| it.split_once(" stdout ----\n")) {
            let is_error =
                |line: &&str| line.starts_with("Error: ") || line.contains(" panicked at ");
            let error = printed.lines().skip_while(|line| !is_error(line));
            let lines = error
                .take(ERROR_LINES)
                .map(|line| format!("\n  {line:.300}"));
            self.failures
                .push(lines.fold(name.to_owned(), |all, line| all + &line));
        }
    }

    /// Adds the numbers of a line such as `test result: ok. 3 passed; 0 failed; 1 ignored; ...`.
    pub(crate) fn read(&mut self, line: &str) {
        let Some((_, numbers)) = line
            .strip_prefix("test result: ")
            .and_then(|result| result.split_once(". "))
        else {
            return;
        };
        for entry in numbers.split("; ") {
            let Some((number, what)) = entry.split_once(' ') else {
                continue;
            };
            let counter = match what {
                "passed" => &mut self.passed,
                "failed" => &mut self.failed,
                "ignored" => &mut self.ignored,
                _ => continue,
            };
            *counter += number.parse::<u64>().unwrap_or(0);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_failure_is_kept_from_its_error_on() {
        let mut tally = Tally::default();
        tally.read_failures("failures:\n---- a stdout ----\nnoise\nError: no\n---- b stdout ----\nthread 'b' panicked at x:\nwhy");
        assert_eq!(
            tally.failures,
            ["a\n  Error: no", "b\n  thread 'b' panicked at x:\n  why"]
        );
    }

    #[test]
    fn results_of_all_programs_are_added_up() {
        let mut tally = Tally::default();
        let lines = [
            "running 3 tests",
            "test a ... ok",
            "test result: ok. 3 passed; 0 failed; 1 ignored; 0 measured; 0 filtered out; \
             finished in 0.03s",
            "test result: FAILED. 9 passed; 2 failed; 0 ignored; 0 measured; 5 filtered out; \
             finished in 1.04s",
            "a test printed: 7 passed; 7 failed",
        ];
        for line in lines {
            tally.read(line);
        }
        assert_eq!((tally.passed, tally.failed, tally.ignored), (12, 2, 1));
    }
}
