//! The values of a release, without the places that they come from.

use serde_json::Value;

/// The input of a render. Not `Debug`, because values may hold passwords.
#[derive(Clone, Default, PartialEq)]
pub struct Values {
    /// The readable layers, lowest first. Helm merges them over the chart's defaults.
    pub layers: Vec<Value>,
    /// These override every layer.
    pub parameters: Vec<Parameter>,
}

/// An argument of `--set` or `--set-string`.
#[derive(Clone, PartialEq, Eq)]
pub struct Parameter {
    pub name: String,
    pub value: String,
    pub is_string: bool,
}
