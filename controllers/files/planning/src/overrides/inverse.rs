//! Takes back one change of a text that has changed again since.
//!
//! Unlike a three-way merge, it also puts lines back beside a changed one. A release often changes the line next to an
//! override. The caller renders the result.

use std::ops::Range;

use similar::{Algorithm, DiffTag, capture_diff_slices};

/// Returns `now` without the change from `before` to `after`, unless the lines of that change have changed again.
pub(super) fn reverted([before, after]: [&str; 2], now: &str) -> Option<String> {
    let [before, after, mut now] =
        [before, after, now].map(|it| Vec::from_iter(it.split_inclusive('\n')));
    let positions = positions(&after, &now);
    let position = |at: usize| *positions.get(at)?;

    let changes = capture_diff_slices(Algorithm::Myers, &after, &before);
    for change in changes.iter().rev().filter(|it| it.tag() != DiffTag::Equal) {
        let Range { start, end } = change.old_range();
        let first = match start.checked_sub(1) {
            _ if start < end => position(start)?,
            Some(previous) => position(previous).map(|it| it + 1).or(position(start))?,
            None => 0,
        };
        let replaced = first..first + end - start;
        if now.get(replaced.clone())? != &after[start..end] {
            return None;
        }
        now.splice(replaced, before[change.new_range()].iter().copied());
    }
    Some(now.concat())
}

/// Returns where each old line is among the new ones. Lines that are replaced one for one keep their place.
fn positions(old: &[&str], new: &[&str]) -> Vec<Option<usize>> {
    let mut positions = vec![None; old.len()];
    for change in capture_diff_slices(Algorithm::Myers, old, new) {
        if change.old_range().len() <= change.new_range().len() {
            for (old, new) in change.old_range().zip(change.new_range()) {
                positions[old] = Some(new);
            }
        }
    }
    positions
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn removed_lines_return_beside_changed_ones() {
        let lines = |text: &str| String::from_iter(text.split(' ').map(|it| format!("{it}\n")));
        for (before, after, now, expected) in [
            ("a fix b", "a b", "a b", Some("a fix b")),
            ("a fix b", "a b", "A b", Some("A fix b")),
            ("a fix", "a", "new a later", Some("new a fix later")),
            ("a 1 b", "a 2 b", "x a 2 b", Some("x a 1 b")),
            ("a 1 b", "a 2 b", "a 3 b", None),
            ("x a fix b", "x a b", "x", None),
        ] {
            let result = reverted([&lines(before), &lines(after)], &lines(now));
            assert_eq!(result, expected.map(lines), "{now}");
        }
    }
}
