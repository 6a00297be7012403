//! The comment that records what an override hides: an image as it is written, or a digest of a list.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use serde_json::Value;
use sha2::{Digest, Sha256};

use super::marker::MARKER;

/// What precedes the record of an overridden value: after the marker, and in a line without it.
const RECORD: [&str; 2] = ["; overrides ", " # GitOps Reverser: overrides "];

const SEPARATOR: &str = ", ";

/// Returns the record of the values that one line overrides; `None` if there are none.
pub fn record_of<'v>(hidden: impl IntoIterator<Item = &'v Value>) -> Option<String> {
    let distinct = BTreeSet::from_iter(hidden.into_iter().map(spelled));
    (!distinct.is_empty()).then(|| Vec::from_iter(distinct).join(SEPARATOR))
}

/// Whether a record names a value.
pub fn is_recorded(hidden: &Value, record: &str) -> bool {
    let spelled = spelled(hidden);
    record.split(SEPARATOR).any(|it| it == spelled)
}

fn spelled(value: &Value) -> String {
    let fits_a_comment = |text: &&str| {
        let is_safe = |c: char| c.is_ascii_alphanumeric() || "./:@_+-".contains(c);
        !text.is_empty() && text.chars().all(is_safe)
    };
    if let Some(text) = value.as_str().filter(fits_a_comment) {
        return text.to_owned();
    }

    let mut sorted = value.clone();
    sorted.sort_all_objects();
    let digest = Sha256::digest(sorted.to_string());
    let start = digest[..4]
        .iter()
        .fold(0, |sum, byte| sum << 8 | u32::from(*byte));
    format!("sha256:{start:08x}")
}

/// Splits a line into its text with the marker, and the record of what it overrides. The line break is dropped.
pub fn split_record(line: &str) -> (&str, Option<&str>) {
    let line = line.trim_end();
    let after_marker = line
        .rsplit_once(RECORD[0])
        .filter(|(text, _)| text.ends_with(MARKER));
    match after_marker.or_else(|| line.rsplit_once(RECORD[1])) {
        Some((text, record)) => (text, Some(record)),
        None => (line, None),
    }
}

/// Returns a line with another record of what it overrides.
pub fn with_record(line: &str, record: Option<&str>) -> String {
    let (text, _) = split_record(line);
    let ending = &line[line.trim_end_matches(['\r', '\n']).len()..];
    match record {
        Some(record) if text.ends_with(MARKER) => [text, RECORD[0], record, ending].concat(),
        Some(record) => [text, RECORD[1], record, ending].concat(),
        None => [text, ending].concat(),
    }
}

/// Whether a line of a text may have a record.
pub fn has_record(text: &str) -> bool {
    text.contains(RECORD[1]) || (text.contains(MARKER) && text.contains(RECORD[0]))
}

/// Returns a text without our comments.
pub(super) fn without_marks(text: &str) -> String {
    let lines = text.split_inclusive('\n');
    String::from_iter(lines.map(|line| with_record(line, None))).replace(MARKER, "")
}

/// Returns the indices of the lines of the block key or item that starts in a line.
pub fn extent(text: &str, first: usize) -> RangeInclusive<usize> {
    let indent = |line: &str| line.len() - line.trim_start_matches(' ').len();
    let is_item = |line: &str| line.trim_start().starts_with("- ");
    let mut lines = text.lines().enumerate().skip(first);
    let start = lines.next().unwrap_or_default().1;

    // The items of a key's list may be as far left as the key.
    let is_inside = |line: &str| {
        indent(line) > indent(start)
            || (indent(line) == indent(start) && is_item(line) && !is_item(start))
    };
    let content =
        lines.filter(|(_, line)| !matches!(line.trim_start().chars().next(), None | Some('#')));
    let last = content.take_while(|(_, line)| is_inside(line)).last();
    first..=last.map_or(first, |(index, _)| index)
}

/// Whether the keys of a Helm value call it an image, or a part of one.
pub fn is_image_key(keys: &[String]) -> bool {
    const PARTS: [&str; 6] = [
        "image",
        "registry",
        "repository",
        "tag",
        "version",
        "digest",
    ];
    let mut innermost_first = keys.iter().rev().map(|key| key.to_lowercase());
    let [key, parent] = [(); 2].map(|()| innermost_first.next().unwrap_or_default());
    PARTS.iter().any(|part| key.ends_with(part))
        || (parent.ends_with("image") && ["name", "repo", "sha"].contains(&key.as_str()))
}
