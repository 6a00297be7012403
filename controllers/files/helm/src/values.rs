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

impl Values {
    /// Returns the layers as Helm merges them, without the parameters.
    pub fn merged(&self) -> Value {
        let mut merged = Value::Object(serde_json::Map::new());
        for layer in self.layers.iter().filter(|it| it.is_object()) {
            merge(&mut merged, layer);
        }
        merged
    }
}

fn merge(lower: &mut Value, higher: &Value) {
    match (lower, higher) {
        (Value::Object(lower), Value::Object(higher)) => {
            for (key, value) in higher {
                merge(lower.entry(key).or_insert(Value::Null), value);
            }
        }
        (lower, _) => lower.clone_from(higher),
    }
}
