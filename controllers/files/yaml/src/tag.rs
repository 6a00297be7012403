//! What an explicit tag means to Kubernetes and Helm, which share their parser.
//!
//! That parser converts scalars by the tags of JSON's types and by `!!binary`. It ignores every other tag.

use base64::Engine as _;
use base64::alphabet::STANDARD;
use base64::engine::{GeneralPurpose, GeneralPurposeConfig};
use serde_json::Value;

use super::event::Style;
use super::scalar::{Meaning, looks_like_date, resolve};
use super::tree::ProblemKind;

/// The tags that describe a sequence, without their prefix.
pub(crate) const OF_SEQUENCE: &[&str] = &["seq", "omap", "pairs"];
/// The same for a mapping.
pub(crate) const OF_MAPPING: &[&str] = &["map", "set"];

const PREFIX: &str = "tag:yaml.org,2002:";
/// A lone `!`, which turns a plain scalar into a string.
const NON_SPECIFIC: &str = "!";

/// Go accepts any bits after the last byte.
const BASE64: GeneralPurpose = GeneralPurpose::new(
    &STANDARD,
    GeneralPurposeConfig::new().with_decode_allow_trailing_bits(true),
);

/// Returns whether a key merges its value into the mapping. yq writes such a key as `!!merge <<`.
pub(crate) fn is_merge_key(tag: Option<&str>, text: &str, style: Style) -> bool {
    text == "<<"
        && match tag {
            None => style == Style::Plain,
            Some(tag) => tag == NON_SPECIFIC || tag.strip_prefix(PREFIX) == Some("merge"),
        }
}

/// Returns whether a collection may have a tag, given the names that describe it.
pub(crate) fn fits_collection(tag: &str, names: &[&str]) -> bool {
    let name = tag.strip_prefix(PREFIX);
    tag == NON_SPECIFIC || name.is_some_and(|name| names.contains(&name))
}

/// Returns the value of a tagged scalar, or `None` if that is its text, and what makes it unsafe to edit.
pub(crate) fn read_scalar(tag: &str, text: &str) -> (Option<Value>, Option<ProblemKind>) {
    let fits: fn(&Value) -> bool = match tag.strip_prefix(PREFIX) {
        Some("int") => |value| value.is_i64() || value.is_u64(),
        Some("float") => Value::is_number,
        Some("bool") => Value::is_boolean,
        Some("null") => Value::is_null,
        Some("binary") => return (decode(text).map(Value::from), Some(ProblemKind::Binary)),
        Some("timestamp") if !looks_like_date(text) => return (None, Some(ProblemKind::WrongTag)),
        Some("str" | "timestamp" | "merge" | "value" | "yaml") => return (None, None),
        None if tag == NON_SPECIFIC => return (None, None),
        Some(_) | None => return (None, Some(ProblemKind::UnknownTag)),
    };
    match resolve(text) {
        Meaning::Value(value) if fits(&value) => (Some(value), None),
        Meaning::Value(value) => (Some(value), Some(ProblemKind::WrongTag)),
        Meaning::Text => (None, Some(ProblemKind::WrongTag)),
        Meaning::NotJson => (Some(Value::Null), Some(ProblemKind::NotJson)),
    }
}

/// Decodes base64 to the string that JSON gets. Go replaces each byte that is not UTF-8.
fn decode(text: &str) -> Option<String> {
    let bytes = BASE64.decode(text.replace(['\r', '\n'], "")).ok()?;
    let mut decoded = String::new();
    for chunk in bytes.utf8_chunks() {
        decoded.push_str(chunk.valid());
        decoded.extend(chunk.invalid().iter().map(|_| char::REPLACEMENT_CHARACTER));
    }
    Some(decoded)
}
