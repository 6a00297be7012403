//! Reads the settings in a text, and carries its changes over to values.

pub(super) use routes::text::{carry, changed_lines, text_of, typed_like, unwrapped};

/// Splits `--name=value`, `name = value` or `name: value`. A bare option is true.
pub(super) fn setting(text: &str) -> Option<(&str, &str)> {
    let (name, value) = text
        .split_once(['=', ':'])
        .or(text.starts_with("--").then_some((text, "true")))?;
    Some((name.trim().trim_start_matches('-'), value.trim()))
}
