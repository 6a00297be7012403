//! An argument of `--set`, and what it does to values.

use serde_json::{Value, json};

/// Helm's limit.
const MAX_INDEX: usize = 65_536;

/// An argument of `--set` or `--set-string`.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct Parameter {
    pub name: String,
    pub value: String,
    pub is_string: bool,
}

impl Parameter {
    pub(crate) fn apply(&self, values: &mut Value) {
        let (mut place, mut room) = (values, MAX_INDEX);
        // Helm rejects a deeper path.
        for step in self.name.replace("\\.", "\0").split(['.', '[']).take(64) {
            let index = step
                .strip_suffix(']')
                .and_then(|index| index.parse::<usize>().ok());
            if let Some(index) = index.filter(|index| *index <= room) {
                let mut items = place.as_array_mut().map(std::mem::take).unwrap_or_default();
                items.resize(items.len().max(index + 1), Value::Null);
                room -= index;
                *place = items.into();
                place = &mut place[index];
            } else {
                if !place.is_object() {
                    *place = json!({});
                }
                place = &mut place[step.replace('\0', ".")];
            }
        }

        *place = match self
            .value
            .strip_prefix('{')
            .and_then(|rest| rest.strip_suffix('}'))
        {
            Some(list) => list.split(',').map(|item| self.typed(item)).collect(),
            None => self.typed(&self.value),
        };
    }

    pub(crate) fn is_number(&self) -> bool {
        self.typed(&self.value).is_number()
    }

    fn typed(&self, escaped: &str) -> Value {
        let (mut letters, mut text) = (escaped.chars(), String::new());
        while let Some(letter) = letters.next() {
            text.extend(if letter == '\\' {
                letters.next()
            } else {
                Some(letter)
            });
        }

        match text.to_lowercase().as_str() {
            _ if self.is_string => text.into(),
            "true" => true.into(),
            "false" => false.into(),
            "null" => Value::Null,
            digits if digits != "0" && digits.starts_with('0') => text.into(),
            digits => digits.parse::<i64>().map_or(text.into(), Value::from),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_and_types_are_those_of_helm() {
        let mut values = json!({"env": [{"name": "A"}]});
        for (name, value) in [
            ("env[0].value", "007"),
            (r"labels.a\.b", r"x\,y"),
            ("ports", "{80,TRUE}"),
        ] {
            Parameter {
                name: name.into(),
                value: value.into(),
                is_string: false,
            }
            .apply(&mut values);
        }
        assert_eq!(
            values,
            json!({"env": [{"name": "A", "value": "007"}], "labels": {"a.b": "x,y"}, "ports": [80, true]})
        );
    }
}
