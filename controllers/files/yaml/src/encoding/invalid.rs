//! Keeps the bytes of a file that are not UTF-8, such as Latin-1 letters, across an edit.

use std::collections::HashMap;
use std::ops::Range;

use similar::{Algorithm, DiffOp, capture_diff_slices};

/// Longer stretches of changed lines are not compared by character, which takes quadratic time.
const MAX_COMPARED_BYTES: usize = 16 << 10;

/// Encodes `edited`, an edit of `original` read with U+FFFD for its invalid bytes, with these bytes wherever their
/// text is unchanged. The result always reads as `edited`.
pub(super) fn restore(original: &[u8], edited: &str) -> Vec<u8> {
    let old: Vec<&[u8]> = original.split_inclusive(|byte| *byte == b'\n').collect();
    let decoded = String::from_utf8_lossy(original);
    let before: Vec<&str> = decoded.split_inclusive('\n').collect();
    let after: Vec<&str> = edited.split_inclusive('\n').collect();
    let restored = splice(&old, &before, &after, |old_lines, new_lines| {
        restore_characters(&old[old_lines].concat(), &after[new_lines].concat())
    });
    // A line that has moved gets its bytes back.
    let by_text: HashMap<&[u8], &[u8]> =
        before.iter().map(|line| line.as_bytes()).zip(old).collect();
    let lines = restored.split_inclusive(|byte| *byte == b'\n');
    lines
        .flat_map(|line| by_text.get(line).copied().unwrap_or(line))
        .copied()
        .collect()
}

/// Does the same within changed lines, for a comment after an edited value.
fn restore_characters(original: &[u8], edited: &str) -> Vec<u8> {
    if !edited.contains(char::REPLACEMENT_CHARACTER)
        || original.len() + edited.len() > MAX_COMPARED_BYTES
    {
        return edited.into();
    }
    let (mut old, mut before) = (Vec::new(), Vec::new());
    for chunk in original.utf8_chunks() {
        old.extend(characters(chunk.valid()).map(str::as_bytes));
        before.extend(characters(chunk.valid()));
        if !chunk.invalid().is_empty() {
            old.push(chunk.invalid());
            before.push("\u{fffd}");
        }
    }
    let after: Vec<&str> = characters(edited).collect();
    let restored = splice(&old, &before, &after, |_, new| after[new].concat().into());
    // Two invalid sequences that become neighbours can form a valid one.
    if String::from_utf8_lossy(&restored) == edited {
        restored
    } else {
        edited.into()
    }
}

fn characters(text: &str) -> impl Iterator<Item = &str> {
    text.split_inclusive(|_| true)
}

/// Joins the `old` bytes of the parts that `before` and `after` share with what `changed` returns for the others.
fn splice(
    old: &[&[u8]],
    before: &[&str],
    after: &[&str],
    changed: impl Fn(Range<usize>, Range<usize>) -> Vec<u8>,
) -> Vec<u8> {
    let operations = capture_diff_slices(Algorithm::Myers, before, after);
    let parts = operations.iter().map(|operation| match operation {
        DiffOp::Equal { .. } => old[operation.old_range()].concat(),
        DiffOp::Delete { .. } => Vec::new(),
        DiffOp::Insert { .. } => after[operation.new_range()].concat().into(),
        DiffOp::Replace { .. } => changed(operation.old_range(), operation.new_range()),
    });
    parts.flatten().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_moved_line_keeps_its_bytes() {
        let restored = restore(b"- a # f\xfcr\n- b\n- c\n", "- b\n- c\n- a # f\u{fffd}r\n");
        assert_eq!(restored, b"- b\n- c\n- a # f\xfcr\n");
    }

    #[test]
    fn invalid_bytes_are_not_joined_into_another_character() {
        let edited = "a: \u{fffd}\u{fffd}\n";
        assert_eq!(restore(b"a: \xc3x\xa9\n", edited), edited.as_bytes());
    }
}
