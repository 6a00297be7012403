//! Prints panics without the values that their messages quote, which may be secret.

use std::any::Any;
use std::backtrace::{Backtrace, BacktraceStatus};
use std::io::Write;
use std::panic::PanicHookInfo;

/// Prints where a panic happened, and a backtrace if `RUST_BACKTRACE` asks for one.
pub fn report(info: &PanicHookInfo<'_>) {
    let location = info.location().map(ToString::to_string).unwrap_or_default();
    // Each panic of the YAML parser is caught and reported as an error with file and line.
    if location.contains("libyaml-safer") {
        return;
    }
    let mut text = format!("panicked at {location}: {}\n", message(info.payload()));
    let backtrace = Backtrace::capture();
    if backtrace.status() == BacktraceStatus::Captured {
        text.push_str(&backtrace.to_string());
    }
    let _closed = std::io::stderr().write_all(text.as_bytes());
}

/// Returns the message only if it is a string literal.
fn message(payload: &dyn Any) -> &'static str {
    let literal = payload.downcast_ref::<&'static str>().copied();
    literal.unwrap_or("the message is withheld, because it may contain a secret")
}

#[cfg(test)]
mod tests {
    use std::panic::catch_unwind;

    use super::*;

    #[test]
    fn only_a_literal_message_is_printed() {
        let literal = catch_unwind(|| panic!("broken")).unwrap_err();
        assert_eq!(message(literal.as_ref()), "broken");
        let secret = "hunter2".to_owned();
        let formatted = catch_unwind(|| panic!("bad token {secret}")).unwrap_err();
        assert!(message(formatted.as_ref()).contains("withheld"));
    }
}
