//! Substitutes the variables of a Kustomization's `postBuild` in the appliers that it deploys.

use serde_json::Value;

use super::template::map_strings;
use super::unknown::{UNKNOWN, replace_between};
use crate::spec::{Pairs, Read};

/// A label or an annotation with which an object keeps its tokens.
const SUBSTITUTE: &str = "kustomize.toolkit.fluxcd.io/substitute";

/// The variables of one Kustomization. Not `Debug`, because they may hold passwords.
pub(crate) struct Variables {
    values: Pairs,
    /// Whether a source that Git does not give may define more.
    has_unread_source: bool,
}

impl Variables {
    /// Returns those of a parent that is not known.
    pub(crate) fn unknown() -> Self {
        Self {
            values: Pairs::new(),
            has_unread_source: true,
        }
    }

    /// Reads a `postBuild`. `config_map` returns the data of a ConfigMap, if Git has it.
    pub(crate) fn read<E>(
        post_build: &Value,
        mut config_map: impl FnMut(&str) -> Result<Option<Pairs>, E>,
    ) -> Result<Self, E> {
        let (mut values, mut has_unread_source) = (Pairs::new(), false);
        for source in post_build["substituteFrom"]
            .as_array()
            .into_iter()
            .flatten()
        {
            let data = match source["name"].as_str() {
                Some(name) if source["kind"] == "ConfigMap" => config_map(name)?,
                _ => None,
            };
            // An unread Secret could override a value of an earlier ConfigMap. The two hardly ever have the same key, so
            // that value counts as known.
            has_unread_source |= data.is_none();
            values.extend(data.into_iter().flatten());
        }
        values.extend(Pairs::read(&post_build["substitute"]));
        Ok(Self {
            values,
            has_unread_source,
        })
    }

    /// Returns an object as it is applied.
    pub(crate) fn substitute(&self, object: &Value) -> Value {
        let has_none = self.values.is_empty() && !self.has_unread_source;
        match is_exempt(object) || has_none {
            true => object.clone(),
            false => map_strings(object, &mut |text| self.in_text(text)),
        }
    }

    fn in_text(&self, text: &str) -> String {
        let unescaped = text.split("$${");
        let parts = unescaped.map(|part| replace_between(part, ["${", "}"], |it| self.value(it)));
        Vec::from_iter(parts).join("${")
    }

    fn value(&self, expression: &str) -> String {
        let (name, operation, default) = parts_of(expression);

        // A variable can have the token of an outer Kustomization as its value.
        let value = self.values.get(name).filter(|value| !value.contains("${"));
        let is_unknown =
            value.is_none() && (self.has_unread_source || self.values.contains_key(name));
        match (value, default) {
            _ if is_unknown || (default.is_none() && !operation.is_empty()) => UNKNOWN.to_owned(),
            (Some(value), _) if !value.is_empty() => value.clone(),
            _ => default.unwrap_or_default().to_owned(),
        }
    }
}

fn is_exempt(object: &Value) -> bool {
    let is_disabled = |map| object["metadata"][map][SUBSTITUTE] == "disabled";
    is_disabled("labels") || is_disabled("annotations")
}

/// Splits what is between the braces of a token into the name, the operation, and the default if it is one.
fn parts_of(expression: &str) -> (&str, &str, Option<&str>) {
    let is_operator = |letter: char| !letter.is_ascii_alphanumeric() && letter != '_';
    let (name, operation) =
        expression.split_at(expression.find(is_operator).unwrap_or(expression.len()));
    let mut operators = [":=", ":-", "="].iter();
    let default = operators.find_map(|operator| operation.strip_prefix(operator));
    (name, operation, default)
}

/// Fills in the variables that a Kustomization's document spells out. Other tokens stay.
///
/// Where the result is not known, a token stays with the value in it, so that another value still shows as a change.
pub(crate) fn with_variables(object: Value, variables: &Pairs) -> Value {
    let mut variables = variables.clone();
    variables.retain(|_, value| !value.contains("${"));
    match variables.is_empty() || is_exempt(&object) {
        true => object,
        false => fill_value(&object, &variables),
    }
}

fn fill_value(value: &Value, variables: &Pairs) -> Value {
    match value {
        Value::String(text) if text.contains("${") => {
            let filled = fill_text(text, variables);
            // Flux substitutes in the text of a document, where a scalar has quotes only if it needs them.
            match read_plain(text).is_some_and(|it| it == *value) && !filled.contains("${") {
                true => read_plain(&filled).unwrap_or_else(|| format!("${{{filled}}}").into()),
                false => filled.into(),
            }
        }
        Value::Array(items) => items.iter().map(|it| fill_value(it, variables)).collect(),
        Value::Object(fields) => {
            let fields = fields.iter();
            let filled =
                fields.map(|(key, it)| (fill_text(key, variables), fill_value(it, variables)));
            Value::Object(filled.collect())
        }
        _ => value.clone(),
    }
}

fn fill_text(text: &str, variables: &Pairs) -> String {
    let fill = |expression: &str| {
        let (name, operation, default) = parts_of(expression);
        match (variables.get(name), default) {
            (Some(value), Some(default)) if value.is_empty() => default.to_owned(),
            (Some(value), _) if default.is_some() || operation.is_empty() => value.clone(),
            (Some(value), _) => format!("${{{expression}={value}}}"),
            (None, _) => {
                // A default may name another variable.
                let inner = expression.split("${").skip(1);
                let values = inner.filter_map(|it| variables.get(parts_of(it).0));
                format!(
                    "${{{expression}{}}}",
                    String::from_iter(values.map(|it| format!("={it}")))
                )
            }
        }
    };
    let parts = text.split("$${");
    Vec::from_iter(parts.map(|part| replace_between(part, ["${", "}"], fill))).join("$${")
}

/// Returns what a text means as a scalar without quotes.
fn read_plain(text: &str) -> Option<Value> {
    let documents = yaml::values(&format!("key: {text}\n")).ok()?;
    let value = documents
        .first()?
        .get("key")
        .filter(|_| !text.contains('\n'))?;
    Some(value.clone())
}

/// Returns whether a string of an object has a token.
pub(crate) fn has_token(value: &Value) -> bool {
    match value {
        Value::String(text) => text.contains("${"),
        Value::Array(items) => items.iter().any(has_token),
        Value::Object(map) => map.values().any(has_token),
        Value::Null | Value::Bool(_) | Value::Number(_) => false,
    }
}
