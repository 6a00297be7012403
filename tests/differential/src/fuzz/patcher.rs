//! Fuzz target: an edit gives the desired value and leaves other documents unchanged, or is refused.

use serde_json::Value;
use yaml::{self, EditError, Reading};

use super::ensure;
use crate::change::{self, Change};
use crate::rng::Rng;

/// Edits the bytes; which edits is decided by the bytes as well.
pub fn check(bytes: &[u8]) -> Result<(), String> {
    let Ok(text) = str::from_utf8(bytes) else {
        return Ok(());
    };
    let Ok(readings) = yaml::read(text) else {
        return Ok(());
    };
    let mut rng = Rng::of(bytes);
    for index in 0..readings.len().min(3) {
        for _ in 0..2 {
            let kind = rng.one(&Change::ALL);
            if let Some(wanted) = kind.apply(&readings[index].value, &mut rng) {
                edit(text, &readings, index, &wanted)?;
            }
        }
    }
    if !readings.is_empty() {
        let removed: Vec<usize> = (0..readings.len()).filter(|_| rng.once_in(2)).collect();
        remove(text, &removed)?;
    }
    append(text, &readings, &mut rng)
}

fn edit(text: &str, readings: &[Reading], index: usize, wanted: &Value) -> Result<(), String> {
    let after = match yaml::edit(text, &[(index, wanted)]) {
        Ok(after) => after,
        Err(EditError::NotEditable { .. } | EditError::NotExpressible) => return Ok(()),
        Err(error) => return Err(format!("a text that parses is refused: {error}")),
    };
    let context =
        |what: &str| format!("{what}\nwanted {wanted} in document {index}\nbecame {after:?}");
    let values = yaml::values(&after).map_err(|error| context(&error.to_string()))?;
    ensure(values.len() == readings.len(), || {
        context("the number of documents changed")
    })?;
    let (before, now) = (slices(text)?, slices(&after)?);
    for (other, value) in values.iter().enumerate() {
        if other == index {
            ensure(yaml::same(value, wanted), || {
                context("the document has the wrong value")
            })?;
        } else {
            ensure(before[other] == now[other], || {
                context("another document changed")
            })?;
            ensure(*value == readings[other].value, || {
                context("another document means something else")
            })?;
        }
    }
    ensure(
        text.starts_with('\u{feff}') == after.starts_with('\u{feff}'),
        || context("the mark changed"),
    )?;
    let again = yaml::edit(&after, &[(index, wanted)]);
    ensure(again.as_ref() == Ok(&after), || {
        context("a second edit changes it again")
    })
}

fn remove(text: &str, removed: &[usize]) -> Result<(), String> {
    let Ok(after) = yaml::remove(text, removed) else {
        return Ok(());
    };
    let mut expected = slices(text)?;
    let mut index = 0;
    expected.retain(|_| {
        index += 1;
        !removed.contains(&(index - 1))
    });
    let now = slices(&after)?;
    ensure(now == expected, || {
        format!("without {removed:?} it became {after:?}")
    })
}

fn append(text: &str, readings: &[Reading], rng: &mut Rng) -> Result<(), String> {
    let object = change::object(rng);
    let Ok(after) = yaml::append(text, &yaml::canonical(&object)) else {
        return Ok(());
    };
    ensure(after.starts_with(text), || {
        format!("appending changed existing text: {after:?}")
    })?;
    let mut expected: Vec<Value> = readings
        .iter()
        .map(|reading| reading.value.clone())
        .collect();
    let values = yaml::values(&after).map_err(|error| format!("{error}: {after:?}"))?;
    // A separator that ends the text opens the new document instead of an empty one.
    let visible = text.trim_end_matches(|c: char| c.is_whitespace() || c == '\u{feff}');
    if values.len() == expected.len() && visible.ends_with("---") {
        expected.pop_if(|last| last.is_null());
    }
    expected.push(Value::Object(object));
    let same = values.len() == expected.len()
        && values.iter().zip(&expected).all(|(a, b)| yaml::same(a, b));
    ensure(same, || {
        format!("with another document it became {after:?}")
    })
}

fn slices(text: &str) -> Result<Vec<String>, String> {
    yaml::slices(text).map_err(|error| format!("{error}: {text:?}"))
}
