//! Converts values to Helm's input.

use helm::{Chart, Parameter, Values};
use serde_json::Value;

/// Merges layers of which the lowest stands for the chart's `values.yaml`, so that a null above it deletes a key.
pub(crate) fn over_defaults(chart: &Chart, values: &Values) -> Value {
    let mut merged = values.merged();
    let mut defaults = values.layers.first().cloned().unwrap_or_default();
    if let Some(defaults) = defaults.as_object_mut() {
        // Helm needs the null to delete the subchart's own default.
        defaults.retain(|key, _| {
            chart
                .templates
                .iter()
                .all(|template| template.keys.first() != Some(key))
        });
    }
    delete_defaults(&mut merged, &defaults);
    merged
}

fn delete_defaults(merged: &mut Value, defaults: &Value) {
    if let Some(entries) = merged.as_object_mut() {
        entries.retain(|key, value| {
            delete_defaults(value, &defaults[key]);
            !value.is_null() || defaults[key].is_null()
        });
    }
}

/// Returns JSON that means the same as YAML, which forbids or folds some characters.
pub(crate) fn text(values: &Value) -> String {
    let mut text = String::new();
    for character in values.to_string().chars() {
        match character {
            '\u{7f}'..='\u{9f}'
            | '\u{2028}'
            | '\u{2029}'
            | '\u{feff}'
            | '\u{fffe}'
            | '\u{ffff}' => {
                text.push_str(&format!("\\u{:04x}", u32::from(character)));
            }
            _ => text.push(character),
        }
    }
    text + "\n"
}

/// Returns the argument that Argo CD passes: commas are escaped, except in a list.
pub(crate) fn argument(
    Parameter {
        name,
        value,
        is_string,
    }: &Parameter,
) -> String {
    let flag = if *is_string { "--set-string" } else { "--set" };
    if value.starts_with('{') && value.ends_with('}') {
        return format!("{flag}={name}={value}");
    }
    format!(
        "{flag}={name}={}",
        value.replace("\\,", ",").replace(',', "\\,")
    )
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_null_deletes_a_default_of_the_lowest_layer() {
        let layers = vec![json!({"a": {"b": 1, "c": null}}), json!({"a": {"b": null}})];
        let values = Values {
            layers,
            ..Values::default()
        };
        assert_eq!(
            over_defaults(&Chart::default(), &values),
            json!({"a": {"c": null}})
        );
    }

    #[test]
    fn commas_are_escaped_once_and_not_in_lists() {
        for (value, expected) in [(r"a,b\,c", r"--set=x=a\,b\,c"), ("{a,b}", "--set=x={a,b}")] {
            let parameter = Parameter {
                name: "x".into(),
                value: value.into(),
                is_string: false,
            };
            assert_eq!(argument(&parameter), expected);
        }
    }
}
