//! The response headers that ask a client to wait.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use reqwest::header::HeaderMap;

/// The longest delay that is honoured.
const MAX_WAIT: Duration = Duration::from_secs(3600);
/// A reset from this value on is a Unix time, and below it a number of seconds.
const MIN_UNIX_TIME: u64 = 1_000_000_000;

/// Parses `Retry-After`: seconds, or a date.
pub(super) fn retry_after(headers: &HeaderMap, clock: SystemTime) -> Option<Duration> {
    let value = text(headers, "retry-after")?;
    let wait = match value.parse() {
        Ok(seconds) => Duration::from_secs(seconds),
        Err(_) => until(httpdate::parse_http_date(value).ok()?, headers, clock),
    };
    Some(wait.min(MAX_WAIT))
}

/// Returns the time until the rate limit is reset, if it is exhausted.
pub(super) fn rate_limit_reset(headers: &HeaderMap, clock: SystemTime) -> Option<Duration> {
    let prefix = ["x-ratelimit", "ratelimit"]
        .into_iter()
        .find(|prefix| text(headers, &format!("{prefix}-remaining")) == Some("0"))?;
    let reset: u64 = text(headers, &format!("{prefix}-reset"))?.parse().ok()?;
    let mut wait = Duration::from_secs(reset);
    if reset >= MIN_UNIX_TIME {
        wait = until(UNIX_EPOCH.checked_add(wait)?, headers, clock);
    }
    Some(wait.min(MAX_WAIT))
}

/// Returns the time until `moment` on the server's clock, or on ours if the response has no `Date`.
pub(super) fn until(moment: SystemTime, headers: &HeaderMap, clock: SystemTime) -> Duration {
    let date = text(headers, "date").and_then(|date| httpdate::parse_http_date(date).ok());
    moment
        .duration_since(date.unwrap_or(clock))
        .unwrap_or_default()
}

fn text<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    headers.get(name)?.to_str().ok().map(str::trim)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn headers(pairs: [(&'static str, &str); 2]) -> HeaderMap {
        let mut headers = HeaderMap::new();
        for (name, value) in pairs {
            headers.insert(name, value.parse().unwrap());
        }
        headers
    }

    #[test]
    fn retry_after_is_parsed_from_seconds_and_dates() {
        let noon = "Sun, 29 Nov 2026 12:00:00 GMT";
        let later = "Sun, 29 Nov 2026 12:01:30 GMT";
        let clock = httpdate::parse_http_date(noon).unwrap();
        let an_hour_ahead = clock + Duration::from_secs(3600);
        let cases = [
            ("7", "", Some(7)),
            (" 7 ", noon, Some(7)),
            ("999999", "", Some(3600)),
            (later, "", Some(0)),
            (later, noon, Some(90)),
            (noon, later, Some(0)),
            ("soon", noon, None),
            ("-1", "", None),
        ];
        for (value, date, seconds) in cases {
            let headers = headers([("retry-after", value), ("date", date)]);
            let wait = retry_after(&headers, an_hour_ahead);
            assert_eq!(wait, seconds.map(Duration::from_secs), "{headers:?}");
        }
    }

    #[test]
    fn only_an_exhausted_rate_limit_asks_for_a_wait() {
        let clock = UNIX_EPOCH + Duration::from_secs(1_800_000_000);
        let github = ["x-ratelimit-remaining", "x-ratelimit-reset"];
        let gitlab = ["ratelimit-remaining", "ratelimit-reset"];
        for (names, remaining, reset, seconds) in [
            (github, "0", "1800000090", Some(90)),
            (github, "1", "1800000090", None),
            (gitlab, "0", "1900000000", Some(3600)),
            (gitlab, "0", "30", Some(30)),
            (gitlab, "0", "18446744073709551615", None),
        ] {
            let headers = headers([(names[0], remaining), (names[1], reset)]);
            let wait = rate_limit_reset(&headers, clock);
            assert_eq!(wait, seconds.map(Duration::from_secs), "{headers:?}");
        }
    }
}
