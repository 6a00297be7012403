//! Texts with parts that may differ.

use serde_json::Value;

use super::references::References;
use super::tokens::positions;
use crate::{HASH_LENGTH, is_hash, scalar_text};

/// A part of a pattern.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Segment {
    Text(String),
    /// Any content hash.
    Hash,
    /// Any text within a line, so that an added line is never taken for part of it. Alone, it matches any value.
    Any,
}

/// Splits a text at its tokens. An escaped token loses one dollar sign.
pub(super) fn of_template(references: References, text: &str) -> Vec<Segment> {
    let mut segments = Vec::new();
    let mut done = 0;
    for token in positions(references, text) {
        segments.push(Segment::Text(text[done..token.start].to_owned()));
        done = token.end;
        segments.push(
            match text[token]
                .strip_prefix('$')
                .filter(|rest| rest.starts_with('$'))
            {
                Some(escaped) => Segment::Text(escaped.to_owned()),
                None => Segment::Any,
            },
        );
    }
    segments.push(Segment::Text(text[done..].to_owned()));
    segments.retain(|segment| *segment != Segment::Text(String::new()));
    segments
}

/// Whether substituting the tokens of a template can give a text.
pub fn matches_template(template: &str, text: &str) -> bool {
    matches_text(
        &of_template(References::default(), template),
        text.as_bytes(),
    )
}

/// Whether a value, read as text, matches a pattern.
pub(super) fn matches(pattern: &[Segment], value: &Value) -> bool {
    pattern == [Segment::Any]
        || scalar_text(value).is_some_and(|text| matches_text(pattern, text.as_bytes()))
}

fn matches_text(pattern: &[Segment], text: &[u8]) -> bool {
    // The offsets at which the segments so far can end, ascending.
    let mut ends = vec![0];
    for segment in pattern {
        let mut next: Vec<usize> = Vec::new();
        for at in ends {
            let rest = &text[at..];
            match segment {
                Segment::Text(part) if rest.starts_with(part.as_bytes()) => {
                    next.push(at + part.len());
                }
                Segment::Hash if rest.get(..HASH_LENGTH).is_some_and(is_hash) => {
                    next.push(at + HASH_LENGTH);
                }
                Segment::Any if next.last().is_none_or(|last| *last < at) => {
                    let line = rest
                        .iter()
                        .position(|byte| *byte == b'\n')
                        .unwrap_or(rest.len());
                    next.extend(at..=at + line);
                }
                Segment::Text(_) | Segment::Hash | Segment::Any => {}
            }
        }
        ends = next;
    }
    ends.last() == Some(&text.len())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_literal_parts_of_a_template_have_to_match() {
        for (template, text, expected) in [
            ("https://${domain}/x", "https://a.test/x", true),
            ("https://${domain}/x", "https://a.test/y", false),
            ("${a}-${b}", "1-2-3", true),
            ("${a:=x}${b}", "", true),
            ("url: ${a}\nport: 1\n", "url: u\nport: 1\n", true),
            ("url: ${a}\nport: 1\n", "url: u\nmore: 2\nport: 1\n", false),
            ("echo $${HOME}", "echo ${HOME}", true),
            ("echo $${HOME}", "echo /root", false),
        ] {
            assert_eq!(
                matches_template(template, text),
                expected,
                "{template} {text}"
            );
        }
    }
}
