//! Checks a submitted object against the published schema: types, required fields, enumerations and
//! unknown fields.

use serde_json::{Map, Value};

use crate::status::Cause;

/// How many findings of each sort an answer names.
const MAX_NAMED: usize = 20;
/// The most characters of a path in an answer.
const MAX_PATH: usize = 256;

/// What is wrong with an object.
#[derive(Debug, Default)]
pub(crate) struct Findings {
    /// Unknown and duplicate fields; `fieldValidation` decides what they lead to.
    pub(crate) ignorable: Vec<String>,
    /// What makes the object invalid.
    pub(crate) invalid: Vec<Cause>,
}

impl Findings {
    pub(crate) fn ignore(&mut self, finding: String) {
        self.ignorable.push(finding);
        self.ignorable.truncate(MAX_NAMED);
    }

    fn reject(&mut self, cause: Cause) {
        self.invalid.push(cause);
        self.invalid.truncate(MAX_NAMED);
    }
}

/// Checks a value. A null counts as absent.
pub(crate) fn value(given: &Value, schema: &Value, path: &str, findings: &mut Findings) {
    let actual = match given {
        Value::Null => return,
        Value::Bool(_) => "boolean",
        Value::Number(number) if number.is_f64() => "number",
        Value::Number(_) => "integer",
        Value::String(_) => "string",
        Value::Array(_) => "array",
        Value::Object(_) => "object",
    };
    if let Some(expected) = schema["type"].as_str()
        && expected != actual
        && (expected, actual) != ("number", "integer")
    {
        let message = format!("must be of type {expected}");
        let cause = Cause::new("FieldValueTypeInvalid", path, message);
        return findings.reject(cause);
    }
    if let Some(allowed) = schema["enum"].as_array()
        && !allowed.contains(given)
    {
        let allowed = allowed.iter().filter(|one| !one.is_null());
        let allowed: Vec<String> = allowed.map(Value::to_string).collect();
        let message = format!("supported values: {}", allowed.join(", "));
        let cause = Cause::new("FieldValueNotSupported", path, message);
        return findings.reject(cause);
    }
    if let Value::Object(object) = given {
        fields(object, schema, path, findings);
    }
    for (index, item) in given.as_array().into_iter().flatten().enumerate() {
        let path = format!("{path}[{index}]");
        value(item, &schema["items"], &path, findings);
    }
}

/// Checks the fields of an object. A schema that lists no properties allows all.
pub(crate) fn fields(
    given: &Map<String, Value>,
    schema: &Value,
    path: &str,
    findings: &mut Findings,
) {
    let Some(properties) = schema["properties"].as_object() else {
        return;
    };
    let required = schema["required"].as_array().into_iter().flatten();
    for name in required.filter_map(Value::as_str) {
        if given.get(name).is_none_or(Value::is_null) {
            let cause = Cause::new("FieldValueRequired", joined(path, name), "Required value");
            findings.reject(cause);
        }
    }
    for (name, field) in given {
        let path = joined(path, name);
        match properties.get(name) {
            Some(schema) => value(field, schema, &path, findings),
            None => findings.ignore(format!("unknown field {path:?}")),
        }
    }
}

/// Returns the path of a field, shortened so that a small body cannot make a large answer.
pub(crate) fn joined(path: &str, name: &str) -> String {
    let dot = (!path.is_empty()).then_some('.');
    let path = path.chars().chain(dot).chain(name.chars());
    path.take(MAX_PATH).collect()
}
