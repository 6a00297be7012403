//! Finds the values of an object that a copy of it has replaced with placeholders, such as tokens.

use serde_json::Value;

use super::{FieldPath, ItemKey, Step};

/// A value and its placeholder. Not `Debug`, because the value may be secret.
pub struct MaskedValue<'a> {
    /// The field as the copy names it. It ends at a list whose items have no `name`.
    pub field: FieldPath,
    pub placeholder: &'a Value,
    pub value: &'a Value,
}

/// Returns the values that `masked` has replaced. Both have the same list items in the same order.
pub fn masked_values<'a>(literal: &'a Value, masked: &'a Value) -> Vec<MaskedValue<'a>> {
    let mut found = Vec::new();
    let mut descend = |step: &dyn Fn() -> Option<Step>, literal, masked| {
        for mut below in masked_values(literal, masked) {
            match step() {
                Some(step) => below.field.0.insert(0, step),
                None => below.field.0.clear(),
            }
            found.push(below);
        }
    };
    match (literal, masked) {
        (Value::Object(literal), Value::Object(masked)) => {
            for (key, literal) in literal {
                if let Some(masked) = masked.get(key) {
                    descend(&|| Some(Step::Key(key.clone())), literal, masked);
                }
            }
        }
        (Value::Array(literal), Value::Array(masked)) => {
            let keys = std::cell::LazyCell::new(|| ItemKey::of_each(masked, &["name".to_owned()]));
            for (position, (literal, masked)) in literal.iter().zip(masked).enumerate() {
                let step = || keys[position].clone().map(Step::Item);
                descend(&step, literal, masked);
            }
        }
        _ if literal == masked => {}
        _ => found.push(MaskedValue {
            field: FieldPath::default(),
            placeholder: masked,
            value: literal,
        }),
    }
    found
}
