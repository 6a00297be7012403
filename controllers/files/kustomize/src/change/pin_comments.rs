//! Keeps a person's comment on `newTag` or `digest` while an `images` entry has only the other key.
//!
//! The comment of the absent key ends the other's line, as `# newTag: # COMMENT`. There no later edit can separate it from
//! its entry, and Flux's image automation, which takes a comment only if it is all JSON, ignores it.

use yaml::{FieldLines, Step};

use super::marker::{MARKER, at, children, documents, line_of};

const KEYS: [&str; 2] = ["newTag", "digest"];

/// Rewrites the comments of the entries that have gained or lost one of the keys.
pub(super) fn keep(before: &str, after: &str) -> Option<String> {
    if !before.contains("digest") && !after.contains("digest") {
        return None;
    }
    let (old, new) = (documents(before), documents(after));
    let (old_index, new_index) = (
        FieldLines::read(before).ok()?,
        FieldLines::read(after).ok()?,
    );
    let mut lines: Vec<String> = after.split_inclusive('\n').map(str::to_owned).collect();
    for (item, entry) in children(&new[0]["images"]) {
        let path = |key: &str| {
            let [images, key] = ["images", key].map(|key| Step::Key(key.to_owned()));
            [Step::Item(0), images, item.clone(), key]
        };
        let line_in = |index, documents, key| {
            at(documents, &path(key))?;
            usize::try_from(line_of(index, &path(key))?)
                .ok()?
                .checked_sub(1)
        };
        let had = KEYS.map(|key| before.lines().nth(line_in(&old_index, &old, key)?));
        let has = KEYS.map(|key| line_in(&new_index, &new, key));
        // In a flow mapping, the comment stays where it is.
        if at(&old, &path("name")) != entry.get("name")
            || had.map(|it| it.is_some()) == has.map(|it| it.is_some())
            || had
                .iter()
                .flatten()
                .any(|line| split_comment(line).0.contains('{'))
        {
            continue;
        }
        let comments = comments(had);
        for (own, other) in [(0, 1), (1, 0)] {
            let Some(line) = has[own].and_then(|at| lines.get_mut(at)) else {
                continue;
            };
            let is_replacement = had[own].is_none() && comments[own].is_empty();
            let carried = match comments[other] {
                comment
                    if has[other].is_some()
                        || comment.is_empty()
                        || comment.starts_with(MARKER) =>
                {
                    String::new()
                }
                comment if is_replacement && !comment.contains("$imagepolicy") => {
                    comment.to_owned()
                }
                comment => format!(" # {}:{comment}", KEYS[other]),
            };
            let ending = &line[line.trim_end_matches(['\r', '\n']).len()..];
            *line = [split_comment(line).0, comments[own], &carried, ending].concat();
        }
    }
    Some(lines.concat()).filter(|text| text != after && documents(text) == new)
}

/// Returns the comment of each key, from its own line or from the other's.
fn comments(lines: [Option<&str>; 2]) -> [&str; 2] {
    let mut comments = lines.map(|line| split_comment(line.unwrap_or_default()).1);
    for (own, other) in [(0, 1), (1, 0)] {
        if lines[other].is_none()
            && let Some((first, carried)) =
                comments[own].split_once(&format!(" # {}:", KEYS[other]))
            && carried.trim_start().starts_with('#')
        {
            (comments[own], comments[other]) = (first, carried);
        }
    }
    comments
}

/// Splits a line before the spaces that precede its comment. No tag or digest contains `#`.
fn split_comment(line: &str) -> (&str, &str) {
    let line = line.trim_end();
    line.split_at(line.split('#').next().unwrap_or_default().trim_end().len())
}
