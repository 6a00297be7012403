//! Merges an edit of a multi-line text with what Git has changed since the value that the editor replaced.

use model::fields::put;
use model::{Edit, ReadError};
use serde_json::Value;
use similar::TextMerge;

use super::desired_changes::{DesiredChange, DesiredChanges};
use super::{Decision, Outcome, RenderedFolder};

/// Adds the document's changed lines to the edited texts in `wanted`. Returns whether a text has a conflict, and so
/// keeps its live value.
pub(super) fn merge(document: &Value, wanted: &mut Value, object: &Edit) -> bool {
    let changed = object.changed_fields().unwrap_or_default();
    let mut has_conflict = false;
    for (field, base) in object.replaced_texts() {
        let in_git = field.get(document).and_then(Value::as_str);
        let live = field.get(wanted).and_then(Value::as_str);
        let Some((in_git, live)) = in_git.zip(live) else {
            continue;
        };
        if in_git == base || !changed.iter().any(|it| field.starts_with(it)) {
            continue;
        }
        match merge_lines(base, live, in_git) {
            Some(text) => put(wanted, field, text.into()),
            None => has_conflict = true,
        }
    }
    has_conflict
}

/// Returns a text with the changes of both sides, unless they conflict.
pub fn merge_lines(base: &str, live: &str, in_git: &str) -> Option<String> {
    let merge = TextMerge::from_lines(base, live, in_git);
    if !merge.is_conflicted() {
        return Some(merge.to_string());
    }
    // Changes of adjacent lines count as a conflict there, although settings often have a line each.
    let [base, live, in_git] =
        [base, live, in_git].map(|it| Vec::from_iter(it.split_inclusive('\n')));
    let has_moved = |side: &[&str]| {
        side.len() != base.len()
            || side.iter().zip(&base).any(|(new, old)| {
                new != old
                    && base
                        .iter()
                        .zip(side)
                        .any(|(was, now)| was == new && now != was)
            })
    };
    if has_moved(&live) || has_moved(&in_git) {
        return None;
    }
    let line = |at: usize| match (live[at], in_git[at]) {
        (ours, theirs) if theirs == base[at] || theirs == ours => Some(ours),
        (ours, theirs) => (ours == base[at]).then_some(theirs),
    };
    (0..base.len()).map(line).collect()
}

/// Records the written objects that have a conflict.
pub(super) fn note_conflicts(
    outcome: &mut Outcome,
    changes: &DesiredChanges,
    folder: &mut RenderedFolder<'_>,
) -> Result<(), ReadError> {
    for one in &outcome.decisions {
        if let (Decision::Edited { path }, Some(DesiredChange::Upsert(object))) =
            (&one.decision, changes.get(&one.id))
            && object.replaced_texts().next().is_some()
            && let Some(document) = folder.value(&one.id)?
            && merge(&document, &mut Value::Object(object.value()), object)
        {
            outcome.text_conflicts.insert(one.id.clone(), path.clone());
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::merge_lines;

    #[test]
    fn adjacent_lines_merge_unless_they_have_moved() {
        assert_eq!(merge_lines("a\nb\n", "A\nb\n", "a\nB\n").unwrap(), "A\nB\n");
        assert_eq!(
            merge_lines("a\nb\nB\n", "A\nb\nB\n", "a\nB\nB\n").unwrap(),
            "A\nB\nB\n"
        );
        let merged = merge_lines("a\nno\nb\nno\n", "b\nno\nc\nno\n", "a\nno\nb\nyes\n");
        assert_ne!(merged.as_deref(), Some("b\nno\nc\nyes\n"));
    }
}
