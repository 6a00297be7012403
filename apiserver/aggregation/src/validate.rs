//! Checks a submitted object against the published schema: types, required fields, enumerations,
//! unknown and duplicate fields.

use std::collections::HashSet;
use std::fmt;

use serde::de::{DeserializeSeed, Deserializer, MapAccess, SeqAccess, Visitor};
use serde_json::{Map, Value};

use crate::status::Cause;

/// What is wrong with an object.
#[derive(Debug, Default)]
pub(crate) struct Findings {
    /// Unknown and duplicate fields; `fieldValidation` decides what they lead to.
    pub(crate) ignorable: Vec<String>,
    /// What makes the object invalid.
    pub(crate) invalid: Vec<Cause>,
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
        return findings.invalid.push(cause);
    }
    if let Some(allowed) = schema["enum"].as_array()
        && !allowed.contains(given)
    {
        let allowed = allowed.iter().filter(|one| !one.is_null());
        let allowed: Vec<String> = allowed.map(Value::to_string).collect();
        let message = format!("supported values: {}", allowed.join(", "));
        let cause = Cause::new("FieldValueNotSupported", path, message);
        return findings.invalid.push(cause);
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
            findings.invalid.push(cause);
        }
    }
    for (name, field) in given {
        let path = joined(path, name);
        match properties.get(name) {
            Some(schema) => value(field, schema, &path, findings),
            None => findings.ignorable.push(format!("unknown field {path:?}")),
        }
    }
}

/// Finds fields that occur twice, which parsing into a map would hide.
pub(crate) fn duplicates<'de, D: Deserializer<'de>>(
    text: D,
    findings: &mut Findings,
) -> Result<(), D::Error> {
    let found = &mut findings.ignorable;
    Duplicates { path: "", found }.deserialize(text)
}

fn joined(path: &str, name: &str) -> String {
    if path.is_empty() {
        name.to_owned()
    } else {
        format!("{path}.{name}")
    }
}

struct Duplicates<'a> {
    path: &'a str,
    found: &'a mut Vec<String>,
}

impl<'de> DeserializeSeed<'de> for Duplicates<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, text: D) -> Result<(), D::Error> {
        text.deserialize_any(self)
    }
}

macro_rules! skip_scalars {
    ($($method:ident($($scalar:ty)?)),+) => {
        $(fn $method<E>(self $(, _: $scalar)?) -> Result<(), E> { Ok(()) })+
    };
}

impl<'de> Visitor<'de> for Duplicates<'_> {
    type Value = ();

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("a JSON value")
    }

    skip_scalars!(
        visit_unit(),
        visit_bool(bool),
        visit_i64(i64),
        visit_u64(u64),
        visit_f64(f64),
        visit_str(&str)
    );

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<(), A::Error> {
        let Self { path, found } = self;
        while items
            .next_element_seed(Duplicates { path, found })?
            .is_some()
        {}
        Ok(())
    }

    fn visit_map<A: MapAccess<'de>>(self, mut fields: A) -> Result<(), A::Error> {
        /// Paths are shortened and findings counted, so that a small body cannot make a large answer.
        const MAX_PATH: usize = 256;
        const MAX_FOUND: usize = 20;
        let found = self.found;
        let mut seen = HashSet::new();
        while let Some(name) = fields.next_key::<String>()? {
            let path: String = joined(self.path, &name).chars().take(MAX_PATH).collect();
            if !seen.insert(name) && found.len() < MAX_FOUND {
                found.push(format!("duplicate field {path:?}"));
            }
            fields.next_value_seed(Duplicates { path: &path, found })?;
        }
        Ok(())
    }
}
