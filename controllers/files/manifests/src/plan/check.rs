//! Verifies an edited file by parsing it again.

use serde_json::Value;

use super::edits::{FileWork, NewText};
use super::texts::OpenFile;

/// Whether the new text has exactly the untouched documents byte for byte, the edited ones with their desired values,
/// none of the removed ones, and the new ones at the end.
pub(crate) fn holds(open: &OpenFile, after: &NewText, work: &FileWork) -> bool {
    let before = open.text.as_deref().unwrap_or_default();
    let NewText::Text(after) = after else {
        return work.edits.is_empty() && work.additions.is_empty();
    };
    let (Ok(old), Ok(new)) = (yaml::slices(before), yaml::slices(after)) else {
        return false;
    };
    let Ok(values) = yaml::values(after) else {
        return false;
    };
    let edited = work.edited(open.values());
    let (removed, lists) = work.removed(open.values());
    // Empty documents mean nothing, and their separators may be reused.
    let mut found = new
        .iter()
        .zip(&values)
        .filter(|(_, value)| !value.is_null());
    for (index, (slice, value)) in old.iter().zip(open.values()).enumerate() {
        if removed.contains(&index) || value.is_null() {
            continue;
        }
        let Some((new, value)) = found.next() else {
            return false;
        };
        let right = match lists.get(&index).or(edited.get(&index).map(AsRef::as_ref)) {
            Some(wanted) => yaml::same(value, wanted),
            None => slice == new,
        };
        if !right {
            return false;
        }
    }
    let mut additions = work.additions.iter();
    let added = found.all(|(_, value)| {
        additions
            .next()
            .is_some_and(|wanted| yaml::same(value, &Value::Object(wanted.value())))
    });
    added && additions.next().is_none()
}
