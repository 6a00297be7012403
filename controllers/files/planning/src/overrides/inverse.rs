//! Takes back one change of a text that has changed again since.
//!
//! Unlike a three-way merge, it also puts lines back beside a changed one. A release often changes the line next to an
//! override. The caller renders the result.

use std::ops::Range;

use similar::{Algorithm, DiffTag, capture_diff_slices};

use super::outline::Outline;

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
        // Whoever resolves the conflict of a revert may have taken them along.
        let is_back = start == end && now.get(first..)?.starts_with(&before[change.new_range()]);
        if is_back {
            continue;
        }
        let replaced = first..first + end - start;
        if now.get(replaced.clone())? != &after[start..end] {
            return None;
        }
        now.splice(replaced, before[change.new_range()].iter().copied());
    }
    let mut text = now.concat();
    while let Some(joined) = with_repeated_key_joined(&text) {
        text = joined;
    }
    Some(text)
}

/// Moves the content of a second `images:` or the like below the first. A cleanup removes a key that it has emptied, and a
/// later fix may have added it again.
fn with_repeated_key_joined(text: &str) -> Option<String> {
    let outline = Outline::new(text);
    let is_block = |at: &usize| {
        let node = &outline.nodes[*at];
        node.key.is_some() && node.inline.is_empty() && !node.children.is_empty()
    };
    let (first, second) = (0..outline.nodes.len()).filter(is_block).find_map(|at| {
        let mut earlier = outline.siblings(at).into_iter().filter(|it| *it < at);
        let first =
            earlier.find(|it| is_block(it) && outline.nodes[*it].key == outline.nodes[at].key)?;
        Some((&outline.nodes[first].lines, &outline.nodes[at].lines))
    })?;

    let mut lines = outline.lines.clone();
    let content = Vec::from_iter(lines.drain(second.clone()).skip(1));
    let end = first.end() + 1;
    lines.splice(end..end, content);
    Some(lines.concat())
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
            ("x a fix b", "x a b", "x A fix b", Some("x A fix b")),
            ("a 1 b", "a 2 b", "x a 2 b", Some("x a 1 b")),
            ("a 1 b", "a 2 b", "a 3 b", None),
            ("x a fix b", "x a b", "x", None),
        ] {
            let result = reverted([&lines(before), &lines(after)], &lines(now));
            assert_eq!(result, expected.map(lines), "{now}");
        }
    }

    #[test]
    fn removed_lines_join_a_key_that_is_there_again() {
        let before = "a: 1\nimage:\n  web:\n    tag: fix\n";
        let now = "a: 1\nb: 2\nimage:\n  web:\n    policy: later\n";
        assert_eq!(
            reverted([before, "a: 1\n"], now).unwrap(),
            "a: 1\nimage:\n  web:\n    tag: fix\n    policy: later\nb: 2\n"
        );
    }
}
