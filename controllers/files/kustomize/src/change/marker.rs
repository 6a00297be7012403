//! The comment that marks what we add to a person's kustomization or patch.
//!
//! Only what carries it is removed again when it is no longer needed. It ends the first line of a key or list item.
//! Paths here start with the index of the document, and lead into an inline patch in the same way.

use model::RepoPath;
use serde_json::Value;

use super::delta::Steps;
use super::target::Written;
use crate::FILE_NAMES;
use yaml::encoding;
use yaml::{FieldLines, NodePath, Step};

pub const MARKER: &str = " # GitOps Reverser removes this when it is no longer needed";

/// What precedes the record of an overridden value: after the marker, and in a line without it.
const RECORD: [&str; 2] = ["; overrides ", " # GitOps Reverser: overrides "];

/// The keys that identify the items of merged lists, the most specific first.
pub const IDENTITY: [&str; 4] = ["mountPath", "containerPort", "port", "name"];

/// Splits a line into its text with the marker, and the record of what it overrides. The line break is dropped.
pub fn split_record(line: &str) -> (&str, Option<&str>) {
    let line = line.trim_end();
    let after_marker = line
        .rsplit_once(RECORD[0])
        .filter(|(text, _)| text.ends_with(MARKER));
    match after_marker.or_else(|| line.rsplit_once(RECORD[1])) {
        Some((text, record)) => (text, Some(record)),
        None => (line, None),
    }
}

/// Returns a line with another record of what it overrides.
pub fn with_record(line: &str, record: Option<&str>) -> String {
    let (text, _) = split_record(line);
    let ending = &line[line.trim_end_matches(['\r', '\n']).len()..];
    match record {
        Some(record) if text.ends_with(MARKER) => [text, RECORD[0], record, ending].concat(),
        Some(record) => [text, RECORD[1], record, ending].concat(),
        None => [text, ending].concat(),
    }
}

/// Whether a line of a text may have a record.
pub fn has_record(text: &str) -> bool {
    text.contains(RECORD[1]) || (text.contains(MARKER) && text.contains(RECORD[0]))
}

/// Whether a text may have lines of ours.
pub fn has_mark(text: &str) -> bool {
    text.contains(MARKER) || text.contains(super::PATCH_HEADER.trim_end())
}

/// Returns a text without our comments.
pub(super) fn without_marks(text: &str) -> String {
    let lines = text.split_inclusive('\n');
    String::from_iter(lines.map(|line| with_record(line, None))).replace(MARKER, "")
}

pub(super) fn is_kustomization(file: &RepoPath) -> bool {
    FILE_NAMES.contains(&file.file_name())
}

pub(super) fn path_of(written: &Written) -> Steps {
    [&[Step::Item(written.document)], &written.way[..]].concat()
}

/// Marks the overrides that an edit has added to a kustomization.
pub(crate) fn mark_entries(before: &[u8], after: &mut Vec<u8>) {
    update(before, after, super::pin_comments::keep);
    update(before, after, |before, after| {
        mark(before, after, |old, new| {
            let mut added = new_overrides(old, new, &marked_in(before));
            // A key that has got its comment back is the person's.
            added.retain(|path| !has_comment(after, path));
            added
        })
    });
}

fn has_comment(text: &str, path: &[Step]) -> bool {
    let index = FieldLines::read(text).ok();
    let number = index.and_then(|index| usize::try_from(line_of(&index, path)?).ok());
    let line = number.and_then(|number| text.lines().nth(number.checked_sub(1)?));
    line.is_some_and(|line| line.contains(" #"))
}

/// Marks what an edit has added to a patch, which is the file or inline in it.
pub(super) fn mark_patch(file: &RepoPath, before: &[u8], after: &mut Vec<u8>) {
    update(before, after, |before, after| {
        if !is_kustomization(file) {
            return mark(before, after, additions);
        }
        let (old, mut new) = (documents(before), documents(after));
        for path in inline_patches(&new) {
            if let (Some(Value::String(old)), Some(Value::String(new))) =
                (at(&old, &path), at_mut(&mut new, &path))
                && let Some(marked) = mark(old, new, additions)
            {
                *new = marked;
            }
        }
        yaml::edit(after, &[(0, &new[0])]).ok()
    });
}

/// Marks the keys that an edit has added to a text, where comments are possible.
pub fn mark_keys(before: &str, after: String) -> String {
    let keys = |old: &Value, new: &Value| {
        let empty = Value::from([Value::Null]);
        let mut added = additions(if old.get(0).is_some() { old } else { &empty }, new);
        added.retain(|path| matches!(path.last(), Some(Step::Key(_))));
        added
    };
    mark(before, &after, keys).unwrap_or(after)
}

/// Returns the marked keys and items of a file.
pub fn marked(file: &RepoPath, text: &str) -> Vec<Steps> {
    let mut found = marked_in(text);
    if is_kustomization(file) && text.contains(MARKER) {
        let documents = documents(text);
        for path in inline_patches(&documents) {
            let inner = at(&documents, &path)
                .and_then(Value::as_str)
                .unwrap_or_default();
            found.extend(
                marked_in(inner)
                    .into_iter()
                    .map(|inner| [&path[..], &inner].concat()),
            );
        }
    }
    found
}

/// Returns the documents of a file, with the inline patches of a kustomization parsed.
pub fn expanded(file: &RepoPath, text: &str) -> Value {
    let mut all = documents(text);
    for path in inline_patches(&all)
        .iter()
        .filter(|_| is_kustomization(file))
    {
        if let Some(patch) = at_mut(&mut all, path) {
            *patch = documents(patch.as_str().unwrap_or_default());
        }
    }
    all
}

/// Returns the value at a path.
pub fn at<'v>(value: &'v Value, path: &[Step]) -> Option<&'v Value> {
    path.iter().try_fold(value, |value, step| match step {
        Step::Key(key) => value.get(key),
        Step::Item(at) => value.get(*at),
    })
}

pub(super) fn at_mut<'v>(value: &'v mut Value, path: &[Step]) -> Option<&'v mut Value> {
    super::text::find(value, path)
}

/// Returns the keys or items of a value.
pub fn children(value: &Value) -> Vec<(Step, &Value)> {
    match value {
        Value::Object(fields) => fields
            .iter()
            .map(|(key, it)| (Step::Key(key.clone()), it))
            .collect(),
        Value::Array(items) => items
            .iter()
            .enumerate()
            .map(|(at, it)| (Step::Item(at), it))
            .collect(),
        _ => Vec::new(),
    }
}

pub(super) fn documents(text: &str) -> Value {
    yaml::values(text).unwrap_or_default().into()
}

pub(super) fn inline_patches(documents: &Value) -> Vec<Steps> {
    let key = |key: &str| Step::Key(key.to_owned());
    let mut paths = Vec::new();
    for (list, field) in [("patches", Some("patch")), ("patchesStrategicMerge", None)] {
        for (item, _) in children(&documents[0][list]) {
            paths.push(
                [Step::Item(0), key(list), item]
                    .into_iter()
                    .chain(field.map(key))
                    .collect(),
            );
        }
    }
    paths.retain(|path: &Steps| at(documents, path).is_some_and(Value::is_string));
    paths
}

fn update(before: &[u8], after: &mut Vec<u8>, mark: impl FnOnce(&str, &str) -> Option<String>) {
    let texts = encoding::decode(before).zip(encoding::decode(after));
    if let Some(marked) = texts.and_then(|(before, after)| mark(&before, &after)) {
        *after = marked.into_bytes();
    }
}

/// Appends the marker to the selected additions. One that shares its line with a parent or sibling gets none.
fn mark(
    before: &str,
    after: &str,
    select: impl Fn(&Value, &Value) -> Vec<Steps>,
) -> Option<String> {
    let new = documents(after);
    let mut paths = select(&documents(before), &new);
    let own = marked_in(after);
    paths.retain(|path| !own.iter().any(|own| path.starts_with(own)));
    // JSON has no comments.
    if paths.is_empty() || after.trim_start().starts_with('{') {
        return None;
    }
    let index = FieldLines::read(after).ok()?;
    let mut lines: Vec<String> = after.split_inclusive('\n').map(str::to_owned).collect();
    for path in paths {
        let number = line_of(&index, &path)?;
        if first_in(&index, &new, number).is_some_and(|first| first == path) {
            let line = lines.get_mut(usize::try_from(number).ok()?.checked_sub(1)?)?;
            line.insert_str(line.trim_end_matches(['\r', '\n']).len(), MARKER);
        }
    }
    Some(lines.concat()).filter(|text| documents(text) == new)
}

fn marked_in(text: &str) -> Vec<Steps> {
    let index = text.contains(MARKER).then(|| FieldLines::read(text).ok());
    let Some(index) = index.flatten() else {
        return Vec::new();
    };
    let all = documents(text);
    let lines: Vec<&str> = text.split_inclusive('\n').collect();
    (0..lines.len())
        .filter(|at| {
            split_record(lines[*at]).0.ends_with(MARKER) && !has_comment_above(&lines, *at, &all)
        })
        .filter_map(|at| first_in(&index, &all, u32::try_from(at + 1).ok()?))
        .collect()
}

/// Whether a person has put a comment line directly above the list item that starts in a line. One above a key may be
/// left over from a key that was removed.
fn has_comment_above(lines: &[&str], start: usize, all: &Value) -> bool {
    let indent = |at: usize| lines[at].len() - lines[at].trim_start_matches(' ').len();
    let above = start
        .checked_sub(1)
        .filter(|at| indent(*at) <= indent(start) && lines[start].trim_start().starts_with("- "));
    // In a block scalar, such a line is content.
    above.is_some_and(|at| {
        lines[at].trim_start().starts_with('#')
            && documents(&[&lines[..at], &lines[at + 1..]].concat().concat()) == *all
    })
}

pub(super) fn line_of(index: &FieldLines, path: &[Step]) -> Option<u32> {
    let [Step::Item(document), field @ ..] = path else {
        return None;
    };
    index.line_of(*document, &NodePath::of_steps(field.to_vec()))
}

/// Returns the outermost key or item that starts in a line, unless a sibling starts there too.
fn first_in(index: &FieldLines, documents: &Value, line: u32) -> Option<Steps> {
    let mut path = Steps::new();
    loop {
        let starts = children(at(documents, &path)?)
            .into_iter()
            .filter_map(|(step, _)| {
                let start = line_of(index, &[&path[..], std::slice::from_ref(&step)].concat())?;
                (start <= line).then_some((start, step))
            });
        let mut starts: Vec<(u32, Step)> = starts.collect();
        starts.sort();
        let (start, step) = starts.pop()?;
        path.push(step);
        if start == line && path.len() > 1 {
            return starts
                .last()
                .is_none_or(|(other, _)| *other != line)
                .then_some(path);
        }
    }
}

/// Returns the outermost keys and items that are new.
fn additions(old: &Value, new: &Value) -> Vec<Steps> {
    let mut found = Vec::new();
    for (step, value) in children(new) {
        match counterpart(old, &step, value) {
            None => found.push(vec![step]),
            Some(old) => found.extend(
                additions(old, value)
                    .into_iter()
                    .map(|rest| [vec![step.clone()], rest].concat()),
            ),
        }
    }
    found
}

/// Returns what a key or item was before. In doubt it finds one, so that nothing of a person is marked.
fn counterpart<'v>(old: &'v Value, step: &Step, value: &Value) -> Option<&'v Value> {
    let name = |item: &Value| match item {
        Value::String(literal) => Some(Value::from(literal.split('=').next())),
        _ => IDENTITY.iter().find_map(|key| item.get(key)).cloned(),
    };
    let in_place = at(old, std::slice::from_ref(step));
    match (step, name(value)) {
        (Step::Item(_), wanted @ Some(_)) => {
            let mut candidates = in_place
                .into_iter()
                .chain(old.as_array().into_iter().flatten());
            let unnamed = in_place.filter(|item| name(item).is_none());
            candidates.find(|item| name(item) == wanted).or(unnamed)
        }
        (Step::Item(_), None) => {
            let mut items = old.as_array().into_iter().flatten();
            items.find(|item| *item == value).or(in_place)
        }
        (Step::Key(_), _) => in_place,
    }
}

/// Returns what is new in a kustomization and overrides a base.
fn new_overrides(old: &Value, new: &Value, own: &[Steps]) -> Vec<Steps> {
    let mut found = Vec::new();
    for list in ["images", "replicas", "configMapGenerator"] {
        for (item, entry) in children(&new[0][list]) {
            if list == "configMapGenerator" && entry["behavior"] != "merge" {
                continue;
            }
            let path = vec![Step::Item(0), Step::Key(list.to_owned()), item.clone()];
            let Some(before) = counterpart(&old[0][list], &item, entry) else {
                found.push(path);
                continue;
            };
            // A person's pin stays theirs when it turns from a tag into a digest or back.
            let is_pin = ["newTag", "digest"].iter().any(|key| {
                let field = [&path[..], &[Step::Key((*key).to_owned())]].concat();
                before.get(key).is_some() && !own.contains(&field)
            });
            let mut added = additions(before, entry);
            let is_beside_pin = |rest: &Steps| match &rest[..] {
                [Step::Key(key)] if key == "digest" => entry.get("newTag").is_some(),
                [Step::Key(key)] => key == "newName",
                _ => false,
            };
            added.retain(|rest| !is_pin || is_beside_pin(rest));
            found.extend(added.into_iter().map(|rest| [path.clone(), rest].concat()));
        }
    }
    found
}
