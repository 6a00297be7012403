//! The values of a release, without the places that they come from.

use serde_json::Value;

use crate::Parameter;

/// The input of a render. Not `Debug`, because values may hold passwords.
#[derive(Clone, Default, PartialEq, Eq, Hash)]
pub struct Values {
    /// The readable layers, lowest first. Helm merges them over the chart's defaults.
    pub layers: Vec<Value>,
    /// These override every layer.
    pub parameters: Vec<Parameter>,
    /// The deployed values that Git does not give, or null. They override everything, and are never written.
    pub hidden: Value,
}

impl Values {
    /// Returns the layers and the hidden values as Helm merges them, without the parameters.
    pub fn merged(&self) -> Value {
        merged(self.layers.iter().chain([&self.hidden]))
    }

    /// Returns the layers with the parameters.
    pub fn without_hidden(&self) -> Value {
        let mut values = merged(&self.layers);
        self.parameters
            .iter()
            .for_each(|parameter| parameter.apply(&mut values));
        values
    }

    /// Returns everything, as Helm stores it with a release.
    pub fn all(&self) -> Value {
        merged([&self.without_hidden(), &self.hidden])
    }

    /// Returns the parameters that no hidden value overrides.
    pub fn arguments(&self) -> impl Iterator<Item = &Parameter> {
        self.parameters.iter().filter(|parameter| {
            let mut set = self.hidden.clone();
            parameter.apply(&mut set);
            set == merged([&set, &self.hidden])
        })
    }
}

fn merged<'a>(layers: impl IntoIterator<Item = &'a Value>) -> Value {
    let mut merged = Value::Object(serde_json::Map::new());
    for layer in layers.into_iter().filter(|layer| layer.is_object()) {
        merge(&mut merged, layer);
    }
    merged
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
