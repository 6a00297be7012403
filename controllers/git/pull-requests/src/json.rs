//! Reads the fields of a response by JSON pointer. Errors name the field and never quote the response.

use jiff::Timestamp;
use model::CommitId;
use repository::api::Url;
use serde_json::Value;

use crate::error::{HostError, Result};

const MAX_URL_BYTES: usize = 2048;

pub(crate) fn invalid(pointer: &str) -> HostError {
    HostError::unexpected(&format!("the field {pointer} is missing or invalid"))
}

fn field<'a>(value: &'a Value, pointer: &str) -> &'a Value {
    value.pointer(pointer).unwrap_or(&Value::Null)
}

pub(crate) fn text<'a>(value: &'a Value, pointer: &str) -> Result<&'a str> {
    field(value, pointer)
        .as_str()
        .ok_or_else(|| invalid(pointer))
}

/// Reads a string that hosts omit or set to null when it is empty.
pub(crate) fn text_or_empty<'a>(value: &'a Value, pointer: &str) -> Result<&'a str> {
    match field(value, pointer) {
        Value::Null => Ok(""),
        _ => text(value, pointer),
    }
}

/// Reads a positive number that fits a Kubernetes integer.
pub(crate) fn id(value: &Value, pointer: &str) -> Result<u64> {
    let id = field(value, pointer).as_i64().filter(|id| *id > 0);
    id.map(i64::unsigned_abs).ok_or_else(|| invalid(pointer))
}

pub(crate) fn time(value: &Value, pointer: &str) -> Option<Timestamp> {
    field(value, pointer).as_str()?.parse().ok()
}

pub(crate) fn commit(value: &Value, pointer: &str) -> Result<CommitId> {
    CommitId::new(text(value, pointer)?).map_err(|_| invalid(pointer))
}

pub(crate) fn optional_commit(value: &Value, pointer: &str) -> Result<Option<CommitId>> {
    match field(value, pointer) {
        Value::Null => Ok(None),
        _ => commit(value, pointer).map(Some),
    }
}

/// Reads a URL that is safe to show as a link.
pub(crate) fn web_url(value: &Value, pointer: &str) -> Result<Url> {
    Url::parse(text(value, pointer)?)
        .ok()
        .filter(|url| matches!(url.scheme(), "http" | "https"))
        .filter(|url| url.password().is_none() && url.as_str().len() <= MAX_URL_BYTES)
        .ok_or_else(|| invalid(pointer))
}

pub(crate) fn list(value: Value) -> Result<Vec<Value>> {
    match value {
        Value::Array(items) => Ok(items),
        _ => Err(HostError::unexpected("a list is missing")),
    }
}

/// Reads one string from each item of a list.
pub(crate) fn texts(value: Value, pointer: &str) -> Result<Vec<String>> {
    list(value)?
        .iter()
        .map(|item| text(item, pointer).map(str::to_owned))
        .collect()
}

/// Iterates over a list that hosts omit or set to null when it is empty.
pub(crate) fn items(value: &Value) -> std::slice::Iter<'_, Value> {
    value
        .as_array()
        .map(Vec::as_slice)
        .unwrap_or_default()
        .iter()
}

/// Reads one string from each item that has it.
pub(crate) fn names(value: &Value, key: &str) -> Vec<String> {
    items(value)
        .filter_map(|item| item[key].as_str().map(str::to_owned))
        .collect()
}
