//! Flags of features that are not implemented yet.
//!
//! They are declared so that an installation need not change later. Each is parsed and validated, and logs that it has
//! no effect when changed from its default. Remove a row when its feature is implemented.

use std::fmt;

use clap::ArgMatches;
use clap::parser::ValueSource;

/// A flag that has no effect yet.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct NotBuilt {
    /// The flag with its dashes.
    pub flag: &'static str,
    /// The behaviour without the feature.
    pub instead: &'static str,
}

impl fmt::Display for NotBuilt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} is not built yet: {}", self.flag, self.instead)
    }
}

const METRICS_TLS: &str = "metrics are served without TLS";
const STACKS: &str = "log lines contain the error chain instead of a stack trace";

/// Each flag, and what happens instead.
const TABLE: [NotBuilt; 6] = {
    const fn row(flag: &'static str, instead: &'static str) -> NotBuilt {
        NotBuilt { flag, instead }
    }
    [
        row("--metrics-cert-path", METRICS_TLS),
        row("--metrics-cert-name", METRICS_TLS),
        row("--metrics-cert-key", METRICS_TLS),
        row(
            "--enable-http2",
            "the affected listeners serve HTTP/1.1 only",
        ),
        row(
            "--replica-count",
            "replicas do not share the work yet, so run exactly one",
        ),
        row("--zap-stacktrace-level", STACKS),
    ]
};

/// Returns the unimplemented flags that differ from their defaults.
pub(super) fn asked_for(matches: &ArgMatches) -> Vec<NotBuilt> {
    TABLE
        .iter()
        .filter(|row| is_asked_for(row.flag, matches))
        .copied()
        .collect()
}

/// Returns every row.
pub(crate) fn all() -> &'static [NotBuilt] {
    &TABLE
}

fn is_asked_for(flag: &str, matches: &ArgMatches) -> bool {
    let id = flag.trim_start_matches('-').replace('-', "_");
    let values = |id: &str| -> Vec<String> {
        let raw = matches.get_raw(id).into_iter().flatten();
        raw.map(|value| value.to_string_lossy().into_owned())
            .collect()
    };
    // A boolean is asked for where it is true, whether by default or by hand.
    if let Ok(Some(asked)) = matches.try_get_one::<bool>(&id) {
        return *asked;
    }
    given(&id, matches) && values(&id) != defaults(&id)
}

fn given(id: &str, matches: &ArgMatches) -> bool {
    matches.value_source(id) == Some(ValueSource::CommandLine)
}

fn defaults(id: &str) -> Vec<String> {
    let command = super::command();
    let argument = command
        .get_arguments()
        .find(|argument| argument.get_id().as_str() == id);
    let values = argument
        .map(clap::Arg::get_default_values)
        .unwrap_or_default();
    values
        .iter()
        .map(|value| value.to_string_lossy().into_owned())
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_row_names_a_flag_that_exists_and_no_flag_twice() {
        let command = crate::flags::command();
        let mut seen = std::collections::BTreeSet::new();
        for row in TABLE {
            let name = row.flag.trim_start_matches('-');
            let known = command
                .get_arguments()
                .any(|argument| argument.get_long() == Some(name));
            assert!(known, "{}", row.flag);
            assert!(seen.insert(row.flag), "{}", row.flag);
        }
    }
}
