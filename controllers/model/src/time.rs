//! Time as a value, so that pure code can take it as an argument.

use std::time::Duration;

use serde::{Deserialize, Serialize};

/// A span of time in milliseconds.
pub type Millis = u64;

/// One moment on both clocks. It can be written to a file and read back, so a recorded run can be replayed.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Now {
    /// Milliseconds since the process started; never goes back. Deadlines are computed from it.
    pub monotonic: Millis,
    /// Milliseconds since 1970 UTC; shown to people and written into commits.
    pub wall: Millis,
}

impl Now {
    /// Returns the moment `by` milliseconds later on both clocks.
    pub fn after(self, by: Millis) -> Self {
        Self {
            monotonic: self.monotonic.saturating_add(by),
            wall: self.wall.saturating_add(by),
        }
    }
}

/// Returns the delay before a retry: `first`, doubled for each earlier retry, and at most `max`.
pub fn backoff(first: Duration, max: Duration, retries: u32) -> Duration {
    first.saturating_mul(2_u32.saturating_pow(retries)).min(max)
}

/// [`backoff`] in milliseconds.
pub fn backoff_millis(first: Millis, max: Millis, retries: u32) -> Millis {
    let delay = backoff(
        Duration::from_millis(first),
        Duration::from_millis(max),
        retries,
    );
    delay.as_millis().try_into().unwrap_or(max)
}

/// Reads a timestamp as the API server writes it, such as `2026-01-31T12:00:00Z`, as wall time.
///
/// Pure crates may not depend on `jiff`, which reads the clock.
pub fn parse_timestamp(text: &str) -> Option<Millis> {
    let parts = text.strip_suffix('Z')?.split(['-', 'T', ':']);
    let parts: Option<Vec<_>> = parts
        .map(|it| it.parse::<u16>().ok().map(u64::from))
        .collect();
    let [
        year @ 1970..=9999,
        month @ 1..=12,
        day @ 1..=31,
        hour,
        minute,
        second,
    ] = parts?[..]
    else {
        return None;
    };
    // In a year that starts in March, the leap day comes last.
    let (year, month) = (year - u64::from(month < 3), (month + 9) % 12);
    let days =
        year * 365 + year / 4 - year / 100 + year / 400 + (153 * month + 2) / 5 + day - 719_469;
    Some((((days * 24 + hour) * 60 + minute) * 60 + second) * 1000)
}

/// The length of a day.
pub const DAY: Millis = 86_400_000;

/// Writes the UTC date of a wall time, such as `2026-01-31`.
pub fn format_date(wall: Millis) -> String {
    let (year, month, day) = date_of(wall / DAY);
    format!("{year:04}-{month:02}-{day:02}")
}

/// Turns days since 1970 into year, month and day. Eras of 400 years start on the first of March, so that the
/// leap day is the last of its year.
fn date_of(days: u64) -> (u64, u64, u64) {
    let days = days + 719_468;
    let era = days / 146_097;
    let of_era = days % 146_097;
    let year_of_era = (of_era - of_era / 1460 + of_era / 36_524 - of_era / 146_096) / 365;
    let of_year = of_era - (365 * year_of_era + year_of_era / 4 - year_of_era / 100);
    let shifted = (5 * of_year + 2) / 153;
    let day = of_year - (153 * shifted + 2) / 5 + 1;
    let month = if shifted < 10 {
        shifted + 3
    } else {
        shifted - 9
    };
    let year = year_of_era + era * 400 + u64::from(month <= 2);
    (year, month, day)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn backoff_doubles_up_to_its_limit() {
        let delays = [0, 1, 2, 3, 4, u32::MAX].map(|retries| backoff_millis(2, 30, retries));
        assert_eq!(delays, [2, 4, 8, 16, 30, 30]);
    }
}
