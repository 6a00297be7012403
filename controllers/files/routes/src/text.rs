//! Carries a change of a rendered text over to a value that the text was made from.

use serde_json::Value;

/// Returns a scalar as a template prints it.
pub fn text_of(value: &Value) -> Option<String> {
    match value {
        Value::String(text) => Some(text.clone()),
        Value::Number(_) | Value::Bool(_) => Some(value.to_string()),
        _ => None,
    }
}

/// Returns a text as a number or a boolean, if it replaces one and prints the same.
pub fn typed_like(held: &Value, text: &str) -> Value {
    let typed = text
        .parse::<Value>()
        .ok()
        .filter(|value| text_of(value).as_deref() == Some(text));
    typed
        .filter(|_| held.is_number() || held.is_boolean())
        .unwrap_or_else(|| text.into())
}

/// Returns what `held` becomes if it is the old text, is its changed part, or contains its changed lines.
pub fn carry(held: &str, old: &str, new: &str) -> Option<String> {
    if held == old {
        return Some(new.to_owned());
    }
    let core = held.trim();
    if core.is_empty() {
        return None;
    }
    if let Some(part) = changed_part(core, old, new) {
        return Some(held.replacen(core, part, 1));
    }
    let (old, new) = changed_lines(old, new);
    let (old, new) = (old.trim(), new.trim());
    let mut places = held
        .match_indices(old)
        .filter(|(start, _)| old.len() > 2 && is_whole(held, *start, old.len()));
    let (start, _) = places.next()?;
    Some([&held[..start], new, &held[start + old.len()..]].concat())
}

fn changed_part<'a>(part: &str, old: &str, new: &'a str) -> Option<&'a str> {
    let places = old
        .match_indices(part)
        .filter(|(start, _)| is_whole(old, *start, part.len()));
    let mut parts = places.filter_map(|(start, _)| {
        new.strip_prefix(&old[..start])?
            .strip_suffix(&old[start + part.len()..])
    });
    // A further line or option would render from the end of any value, but does not belong there.
    parts.find(|new| {
        let is_extended = new.contains(part)
            && [' ', '=', ';']
                .iter()
                .any(|separator| new.contains(*separator) && !part.contains(*separator));
        part.contains('\n') || !(is_extended || new.contains('\n'))
    })
}

/// Returns a text without the empty lines around it, and without the indentation that all of its lines have.
pub fn unwrapped(text: &str) -> String {
    let lines = Vec::from_iter(
        text.trim_end()
            .lines()
            .skip_while(|it| it.trim().is_empty()),
    );
    let filled = lines.iter().filter(|it| !it.trim().is_empty());
    let indent = filled
        .map(|it| it.len() - it.trim_start_matches(' ').len())
        .min()
        .unwrap_or_default();
    Vec::from_iter(lines.iter().map(|it| it.get(indent..).unwrap_or_default())).join("\n")
}

/// Returns whether a part of a text splits no word or number.
fn is_whole(text: &str, start: usize, length: usize) -> bool {
    let splits = |at: usize| {
        [char::is_alphabetic, char::is_numeric]
            .iter()
            .any(|class| text[..at].ends_with(class) && text[at..].starts_with(class))
    };
    !splits(start) && !splits(start + length)
}

/// Cuts off the equal lines at both ends. One stays as the anchor of an insertion or a removal.
pub fn changed_lines(old: &str, new: &str) -> (String, String) {
    let [old, new] = [old, new].map(|text| text.lines().collect::<Vec<_>>());
    let spare = old.len().min(new.len()).saturating_sub(1);
    let end = old
        .iter()
        .rev()
        .zip(new.iter().rev())
        .take(spare)
        .take_while(|(a, b)| a == b)
        .count();
    let start = old
        .iter()
        .zip(&new)
        .take(spare - end)
        .take_while(|(a, b)| a == b)
        .count();
    [old, new]
        .map(|lines| lines[start..lines.len() - end].join("\n"))
        .into()
}
