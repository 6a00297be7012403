//! Reads the display form of a path, as the views have it.

use std::str::FromStr;

use serde_json::Value;

use super::{FieldPath, ItemKey, Step};

/// A text that is no path. It is not repeated, because a key may be secret.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("it is not the path of a field")]
pub struct InvalidPath;

impl FromStr for FieldPath {
    type Err = InvalidPath;

    fn from_str(text: &str) -> Result<Self, InvalidPath> {
        match Self::parse_start(text) {
            (path, "") => Ok(path),
            _ => Err(InvalidPath),
        }
    }
}

impl FieldPath {
    /// Returns the steps that a text begins with, and the rest of it.
    pub(super) fn parse_start(mut text: &str) -> (Self, &str) {
        let mut steps = Vec::new();
        while let Some((step, rest)) = step(text) {
            steps.push(step);
            text = rest;
        }
        (Self(steps), text)
    }
}

fn step(text: &str) -> Option<(Step, &str)> {
    if let Some(text) = text.strip_prefix('.') {
        let (key, rest) = text.split_at(text.find(['.', '[']).unwrap_or(text.len()));
        return Some((Step::Key(key.to_owned()), rest));
    }

    let mut text = text.strip_prefix('[')?;
    if text.starts_with('"') {
        let (key, rest) = scalar(text)?;
        return Some((Step::Key(key.as_str()?.to_owned()), rest.strip_prefix(']')?));
    }
    let mut fields = Vec::new();
    loop {
        let (name, rest) = text.split_once('=')?;
        let (value, rest) = scalar(rest)?;
        fields.push((name.to_owned(), Some(value.to_string())));
        let Some(next) = rest.strip_prefix(',') else {
            let (occurrence, rest) = rest.split_once(']')?;
            let repeats = repeats(occurrence)?;
            return Some((Step::Item(ItemKey { fields, repeats }), rest));
        };
        text = next;
    }
}

/// Reads what follows the key fields of an item: nothing, or `#2` for its second occurrence.
fn repeats(occurrence: &str) -> Option<usize> {
    if occurrence.is_empty() {
        return Some(0);
    }
    let number: u16 = occurrence.strip_prefix('#')?.parse().ok()?;
    usize::from(number).checked_sub(1)
}

/// Splits a JSON value off the start of a text.
fn scalar(text: &str) -> Option<(Value, &str)> {
    // The parser takes a `#` right after a number for a part of it.
    let end = text.find('#').filter(|_| !text.starts_with('"'));
    let start = &text[..end.unwrap_or(text.len())];
    let mut values = serde_json::Deserializer::from_str(start).into_iter::<Value>();
    let value = values.next()?.ok()?;
    Some((value, &text[values.byte_offset()..]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_display_form_is_read_back() {
        for text in [
            "",
            ".spec.replicas",
            r#".metadata.annotations["a.b/c[0]"]"#,
            r#".spec.containers[name="a],\"b"].env[name="A.B"].value"#,
            r#".spec.ports[port=80,protocol="TCP"]"#,
            r##".env[name="#"#2].value"##,
            ".ports[port=80#3]",
        ] {
            assert_eq!(text.parse::<FieldPath>().unwrap().to_string(), text);
        }
        for text in [
            "spec",
            ".a[",
            ".a[name=web]",
            ".a[n=1#0]",
            ".a[n=1x]",
            r#".a["b""#,
        ] {
            assert_eq!(text.parse::<FieldPath>(), Err(InvalidPath));
        }
    }
}
