//! Polling with a deadline, so that no test sleeps for a fixed time.

use std::fmt::Display;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Result, anyhow};

/// A deadline that only a broken product misses, also on a small and busy machine.
pub const GENEROUS: Duration = Duration::from_secs(120);

const FIRST_PAUSE: Duration = Duration::from_millis(10);
const MAX_PAUSE: Duration = Duration::from_millis(250);

/// Calls `probe` until it returns a value, or fails once `deadline` has passed.
///
/// `what` completes the sentence "gave up waiting for ...".
pub fn until<T>(
    what: impl Display,
    deadline: Duration,
    mut probe: impl FnMut() -> Option<T>,
) -> Result<T> {
    poll(what, deadline, || probe().ok_or(None))
}

/// Calls `probe` until it succeeds; when `deadline` has passed the last error says why it did not.
pub fn until_ok<T>(
    what: impl Display,
    deadline: Duration,
    mut probe: impl FnMut() -> Result<T>,
) -> Result<T> {
    poll(what, deadline, || probe().map_err(Some))
}

/// Sets a flag when it is dropped, so that helper threads in a `thread::scope` also stop when the test panics.
#[derive(Debug)]
pub struct SetOnDrop<'a>(pub &'a AtomicBool);

impl Drop for SetOnDrop<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::SeqCst);
    }
}

fn poll<T>(
    what: impl Display,
    deadline: Duration,
    mut probe: impl FnMut() -> Result<T, Option<anyhow::Error>>,
) -> Result<T> {
    let started = Instant::now();
    let mut pause = FIRST_PAUSE;
    loop {
        let probed = Instant::now();
        let last_error = match probe() {
            Ok(value) => return Ok(value),
            Err(error) => error,
        };
        if started.elapsed() >= deadline {
            let gave_up = format!("gave up after {} s waiting for {what}", deadline.as_secs());
            return Err(match last_error {
                Some(error) => error.context(gave_up),
                None => anyhow!(gave_up),
            });
        }
        // A probe that starts kubectl would otherwise take the CPU from what it waits for.
        thread::sleep(pause.max((probed.elapsed() * 3).min(MAX_PAUSE * 3)));
        pause = (pause * 2).min(MAX_PAUSE);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn until_returns_the_first_value() {
        let mut calls = 0;
        let value = until("the third call", GENEROUS, || {
            calls += 1;
            (calls == 3).then_some(calls)
        });
        assert_eq!(value.unwrap(), 3);
    }

    #[test]
    fn a_timeout_reports_the_last_error() {
        let error = until_ok("a miracle", Duration::ZERO, || -> Result<()> {
            Err(anyhow!("no miracle today"))
        })
        .unwrap_err();
        let text = format!("{error:#}");
        assert!(text.contains("waiting for a miracle"), "{text}");
        assert!(text.contains("no miracle today"), "{text}");
    }
}
