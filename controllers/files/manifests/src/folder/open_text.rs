//! A block scalar that ends a file without a final newline. Kustomize and Flux read it as it stands, while kubectl ends
//! its last line. Both values match the document.

use serde_json::Value;

use yaml::position::list_item;

/// The JSON pointer of such a text in its document.
#[derive(Clone, PartialEq)]
pub(crate) struct OpenText(Box<str>);

impl OpenText {
    /// Finds it in the last document of a file, or in an item of that.
    pub(super) fn find(text: &str, item: Option<usize>) -> Option<Self> {
        if text.ends_with('\n') || !text.contains(['|', '>']) {
            return None;
        }
        let last = |text: &str| {
            let value = yaml::fold(text, &[], Value::default, |last, it| *last = it.value).ok()?;
            match item {
                Some(item) => Some(list_item(&value, item)?.into_owned()),
                None => Some(value),
            }
        };
        difference(&last(text)?, &last(&format!("{text}\n"))?).map(|it| Self(it.into()))
    }

    /// Returns the document as kubectl reads it, if the live text ends its last line.
    pub(crate) fn ended(&self, held: &Value, live: &Value) -> Option<Value> {
        live.pointer(&self.0)?.as_str()?.strip_suffix('\n')?;
        let mut ended = held.clone();
        let text = ended.pointer_mut(&self.0)?;
        *text = format!("{}\n", text.as_str()?).into();
        Some(ended)
    }

    /// Gives `wanted` the document's text, if only the final newline differs.
    pub(crate) fn keep(&self, held: &Value, wanted: &mut Value) {
        if let (Some(Value::String(open)), Some(Value::String(text))) =
            (held.pointer(&self.0), wanted.pointer_mut(&self.0))
            && text.strip_suffix('\n') == Some(open)
        {
            text.pop();
        }
    }

    /// Whether an edit adds nothing that could follow the text.
    pub(crate) fn stays_last(&self, held: &Value, wanted: &Value) -> bool {
        let mut parents = self.0.match_indices('/').map(|(at, _)| &self.0[..at]);
        parents.all(
            |parent| match (held.pointer(parent), wanted.pointer(parent)) {
                (Some(Value::Object(old)), Some(Value::Object(new))) => {
                    new.keys().all(|key| old.contains_key(key))
                }
                (Some(Value::Array(old)), Some(Value::Array(new))) => new.len() <= old.len(),
                _ => false,
            },
        )
    }
}

/// Returns the pointer of the first scalar that differs between two values of the same shape.
fn difference(one: &Value, other: &Value) -> Option<String> {
    match one {
        Value::Object(fields) => fields.iter().find_map(|(key, value)| {
            let below = difference(value, &other[key])?;
            Some(format!(
                "/{}{below}",
                key.replace('~', "~0").replace('/', "~1")
            ))
        }),
        Value::Array(items) => {
            let last = items.len().checked_sub(1)?;
            Some(format!(
                "/{last}{}",
                difference(&items[last], &other[last])?
            ))
        }
        _ => (one != other).then(String::new),
    }
}
