//! Reads and edits a file or string of values, which may have nothing but comments.

use kustomize::change::marker;
use serde_json::{Value, json};

/// What becomes of a text's `{}` while it has values, so that an undo can tell it from an empty text.
const WAS_EMPTY_MAP: &str = "# {}";

/// Returns the values of a text, or `None` if it has no document.
pub(super) fn parse(text: &str) -> Result<Option<Value>, String> {
    let documents = yaml::read(text)
        .map_err(|error| format!("does not parse at line {}: {}", error.line, error.problem))?;
    let mut filled = documents
        .into_iter()
        .enumerate()
        .filter(|(_, document)| !document.is_empty);
    match (filled.next(), filled.next()) {
        (None, _) => Ok(None),
        (Some((0, first)), None) if first.value.is_object() || first.value.is_null() => {
            Ok(Some(first.value))
        }
        (Some((0, _)), None) => Err("is not a map".to_owned()),
        _ => Err("has several documents".to_owned()),
    }
}

/// Changes the values of a text, and marks the new keys.
pub(super) fn edit(
    before: &str,
    is_json: bool,
    change: impl FnOnce(&mut Value),
) -> Result<String, String> {
    let old = parse(before)?;
    let mut value = old.clone().unwrap_or_default();
    change(&mut value);
    let is_empty = |value: &Value| !is_json && *value == json!({});

    let comments = match &old {
        None => Some(before.to_owned()),
        Some(old) => replace_end(before, "{}", WAS_EMPTY_MAP).filter(|_| is_empty(old)),
    };
    let ending = if before.contains("\r\n") {
        "\r\n"
    } else {
        "\n"
    };
    let after = match comments.zip(value.as_object()) {
        Some((comments, map)) => {
            let gap = if comments.is_empty() || comments.ends_with('\n') {
                ""
            } else {
                ending
            };
            [&comments, gap, &yaml::canonical(map).replace('\n', ending)].concat()
        }
        None => yaml::edit(before, &[(0, &value)]).map_err(|error| {
            match before.replace("\r\n", "").contains('\r') {
                true => "its lines end with CR, and must end with LF or CRLF".to_owned(),
                false => error.to_string(),
            }
        })?,
    };

    Ok(
        match after
            .trim_end()
            .strip_suffix("{}")
            .filter(|_| is_empty(&value))
        {
            Some(comments) => {
                replace_end(comments, WAS_EMPTY_MAP, "{}").unwrap_or_else(|| comments.to_owned())
            }
            None => marker::mark_keys(before, after),
        },
    )
}

/// Replaces what a text ends with, before its trailing white space.
fn replace_end(text: &str, old: &str, new: &str) -> Option<String> {
    let (content, space) = text.split_at(text.trim_end().len());
    Some([content.strip_suffix(old)?, new, space].concat())
}
