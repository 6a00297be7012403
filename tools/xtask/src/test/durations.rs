//! The duration of each test, which the stable test harness does not report.
//!
//! The harness starts tests in the order of their names, one whenever another has ended. So the times of the results
//! also give the times of the starts.

use std::time::Duration;

/// The tests of one binary in the order in which they ended, with the time since it started.
#[derive(Default)]
pub(super) struct Results(Vec<(String, Duration)>);

impl Results {
    pub(super) fn read(&mut self, line: &str, elapsed: Duration) {
        let result = line
            .strip_prefix("test ")
            .and_then(|rest| rest.split_once(" ... "));
        self.0
            .extend(result.map(|(name, _)| (name.to_owned(), elapsed)));
    }

    pub(super) fn durations(&self, threads: usize) -> impl Iterator<Item = (Duration, &str)> {
        let mut by_name: Vec<_> = self.0.iter().collect();
        by_name.sort();
        let ends = self.0.iter().map(|(_, end)| *end);
        let starts = std::iter::repeat_n(Duration::ZERO, threads).chain(ends);
        starts
            .zip(by_name)
            .map(|(start, (name, end))| (end.saturating_sub(start), name.as_str()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_test_starts_when_a_thread_becomes_free() {
        let mut results = Results::default();
        for (name, end) in [("b", 2), ("c", 5), ("a", 9)] {
            results.read(&format!("test {name} ... ok"), Duration::from_secs(end));
        }
        let seconds = results
            .durations(2)
            .map(|(took, name)| (name, took.as_secs()));
        assert_eq!(seconds.collect::<Vec<_>>(), [("a", 9), ("b", 2), ("c", 3)]);
    }
}
