//! Checks the documents of one file.

use model::RepoPath;
use serde_json::Value;

use super::measure::{follow, lines};
use super::text::{Cut, Piece, cut, distance, is_crlf, is_trivia};
use super::{Planned, Question, form, text_of};
use crate::plain_folders::case::{Case, Expected};
use crate::plain_folders::yaml_writer::{Comment, Step, is_plain, step_to};

/// Extra changed lines allowed per document, such as an expanded `{}` or a moved dash.
const SLACK: usize = 4;

/// Compares a file with its expected documents.
pub(super) fn compare(
    case: &Case,
    path: &RepoPath,
    wanted: &[Expected],
    after: Option<String>,
    planned: &mut Planned,
) -> Result<(), String> {
    let before = text_of(&case.before, path);
    let left: Vec<&Expected> = wanted
        .iter()
        .filter(|doc| !matches!(doc, Expected::Removed(..)))
        .collect();
    let Some(after) = after else {
        return left
            .is_empty()
            .then_some(())
            .ok_or_else(|| "it is missing".to_owned());
    };
    if left.is_empty() {
        return Err(format!("it is still there:\n{after}"));
    }
    let untouched = wanted.iter().all(|doc| matches!(doc, Expected::Kept(_)));
    if untouched && before.as_deref() != Some(&after) {
        return Err(format!("it changes to\n{after}"));
    }
    let old = cut(before.as_deref().unwrap_or_default());
    // A file that loses all its documents counts as a new file.
    let stays = left.iter().any(|doc| !matches!(doc, Expected::New(_)));
    let loses_first = stays
        && wanted
            .iter()
            .any(|doc| matches!(doc, Expected::Removed(0, _)));
    let below = if loses_first {
        without_header(&old, &after)?
    } else {
        after.clone()
    };
    let new = cut(&below);
    let shown = || format!("\n{}\nto\n{after}", before.as_deref().unwrap_or_default());
    if new.documents.len() != left.len() {
        return Err(format!(
            "it has {} documents:{}",
            new.documents.len(),
            shown()
        ));
    }
    if before.is_some() && stays {
        frame(&old, &new, before.as_deref().unwrap_or_default(), &after)
            .map_err(|problem| format!("{problem}:{}", shown()))?;
    }
    if let Some(before) = &before {
        ask_before(case, path, before.clone(), planned);
    }
    let mut question = Question {
        name: path.to_string(),
        text: after.clone(),
        count: left.len(),
        wanted: Vec::new(),
    };
    for (index, (doc, piece)) in left.iter().zip(&new.documents).enumerate() {
        let places = Positions {
            is_first: index == 0,
            is_last: index + 1 == left.len(),
            old_count: old.documents.len(),
        };
        let found = match doc {
            Expected::Kept(at) => kept(&old.documents[*at], *at, piece, places),
            Expected::Edited(at, value) => {
                question.wanted.push((index, value.clone()));
                let key = (path.clone(), *at);
                let comments = case.comments.get(&key).map_or(&[][..], Vec::as_slice);
                let held = case.values.get(&key).unwrap_or(&Value::Null);
                let spread = case.spread.get(&key).copied().unwrap_or(1);
                let change = Change {
                    held,
                    wanted: value,
                    comments,
                    spread,
                };
                edited(&old.documents[*at], piece, change, places)
            }
            Expected::New(value) => {
                question.wanted.push((index, value.clone()));
                written(piece, value, places)
            }
            Expected::Removed(..) => Ok(()),
        };
        found.map_err(|problem| format!("document {index}: {problem}:{}", shown()))?;
    }
    planned.questions.push(question);
    Ok(())
}

/// Strips the header comment, which must survive the removal of the first document.
fn without_header(old: &Cut<'_>, after: &str) -> Result<String, String> {
    let first = old
        .documents
        .first()
        .filter(|first| first.separator.is_empty());
    let lines = first.map_or("", |first| first.body).split_inclusive('\n');
    let mut header: Vec<&str> = lines.take_while(|line| is_trivia(line)).collect();
    while header.pop_if(|line| !line.trim().is_empty()).is_some() {}
    let header = header.concat();
    if header.trim().is_empty() {
        return Ok(after.to_owned());
    }
    match after.strip_prefix(&format!("{}{header}", old.mark)) {
        Some(below) => Ok(format!("{}{below}", old.mark)),
        None => Err(format!("its header is lost:\n{after}")),
    }
}

#[derive(Clone, Copy)]
struct Positions {
    is_first: bool,
    is_last: bool,
    old_count: usize,
}

/// Has the oracle parse the initial file too, which validates the case generator.
fn ask_before(case: &Case, path: &RepoPath, text: String, planned: &mut Planned) {
    let of_path = case
        .values
        .range((path.clone(), 0)..=(path.clone(), usize::MAX));
    let wanted: Vec<(usize, Value)> = of_path
        .map(|((_, index), value)| (*index, value.clone()))
        .collect();
    planned.questions.push(Question {
        name: format!("{path} before the edit"),
        text,
        count: wanted.len(),
        wanted,
    });
}

fn frame(old: &Cut<'_>, new: &Cut<'_>, before: &str, after: &str) -> Result<(), String> {
    if old.mark != new.mark {
        return Err("the byte order mark changes".to_owned());
    }
    if old.head != new.head {
        return Err("the file header changes".to_owned());
    }
    if is_crlf(before) && !is_crlf(after) && after.contains('\n') {
        return Err("the line ends change".to_owned());
    }
    Ok(())
}

/// Whether two texts differ in the end of their last line at most.
fn same_but_end(a: &str, b: &str) -> bool {
    a.trim_end_matches(['\r', '\n']) == b.trim_end_matches(['\r', '\n'])
        && a.len().abs_diff(b.len()) <= 2
}

fn same_separator(old: &Piece<'_>, new: &Piece<'_>, places: Positions) -> bool {
    old.separator == new.separator || (places.is_first && new.separator.is_empty())
}

fn kept(old: &Piece<'_>, at: usize, new: &Piece<'_>, places: Positions) -> Result<(), String> {
    let was_last = at + 1 == places.old_count;
    let same = if was_last == places.is_last {
        old.body == new.body
    } else {
        same_but_end(old.body, new.body)
    };
    if !same {
        return Err("it loses its bytes".to_owned());
    }
    if !same_separator(old, new, places) {
        return Err("its separator changes".to_owned());
    }
    Ok(())
}

/// The old and the desired value of a document, and its comments.
#[derive(Clone, Copy)]
struct Change<'c> {
    held: &'c Value,
    wanted: &'c Value,
    comments: &'c [Comment],
    spread: usize,
}

fn edited(
    old: &Piece<'_>,
    new: &Piece<'_>,
    change: Change<'_>,
    places: Positions,
) -> Result<(), String> {
    let Change { held, wanted, .. } = change;
    if !same_separator(old, new, places) {
        return Err("its separator changes".to_owned());
    }
    let mut lost = 0;
    for comment in change.comments {
        match new.body.matches(&comment.text).count() {
            0 if must_stay(comment, held, wanted) => {
                return Err(format!("{:?} is lost", comment.text));
            }
            0 => lost += 1,
            1 => in_its_place(comment, old, new, held, wanted)?,
            _ => return Err(format!("{:?} is there twice", comment.text)),
        }
    }
    form::keeps(old.body, new.body, held, wanted)?;
    let needed = lines(held, wanted) * change.spread + 2 * lost + SLACK;
    let changed = distance(old.body, new.body);
    if changed > needed {
        return Err(format!("{changed} lines change, and {needed} would do"));
    }
    let shorter = new.body.lines().count() < old.body.lines().count();
    let opened = !old.body.ends_with('\n') && new.body.ends_with('\n') && places.is_last;
    // If the last lines were removed, the new last line keeps its newline.
    let opened = opened && !shorter;
    if opened && old.body.lines().last() == new.body.lines().last() {
        return Err("a final newline was added".to_owned());
    }
    Ok(())
}

/// A full-line comment must stay while any entry of its collection does, and a trailing comment while its value does.
fn must_stay(comment: &Comment, held: &Value, wanted: &Value) -> bool {
    let (Some(old), Some(new)) = (follow(held, &comment.at), follow(wanted, &comment.at)) else {
        return false;
    };
    let is_tree = |value: &Value| value.is_object() || value.is_array();
    match (comment.own_line, new) {
        (true, Value::Object(map)) => old
            .as_object()
            .is_some_and(|old| map.keys().any(|key| old.contains_key(key))),
        (true, Value::Array(new)) => old.as_array().is_some_and(|old| {
            let stays = |item: &Value| {
                new.iter()
                    .any(|other| step_to(other, new) == step_to(item, old))
            };
            old.iter().any(stays)
        }),
        (true, _) => false,
        (false, _) => is_tree(old) == is_tree(new),
    }
}

/// Returns how a number may be written: one that was octal or hexadecimal stays so.
fn spellings(number: &serde_json::Number) -> Vec<String> {
    let mut all = vec![number.to_string()];
    if let Some(whole) = number.as_u64() {
        all.extend([
            format!("0{whole:o}"),
            format!("0o{whole:o}"),
            format!("0x{whole:X}"),
            format!("0x{whole:x}"),
        ]);
    }
    all
}

/// Checks that a trailing comment stays on the line of its value.
fn in_its_place(
    comment: &Comment,
    old: &Piece<'_>,
    new: &Piece<'_>,
    held: &Value,
    wanted: &Value,
) -> Result<(), String> {
    let line_in = |text: &str| -> String {
        let line = text.lines().find(|line| line.contains(&comment.text));
        line.unwrap_or_default()
            .trim()
            .trim_start_matches("- ")
            .trim_start()
            .to_owned()
    };
    let (before, after) = (line_in(old.body), line_in(new.body));
    if before == after || comment.own_line || !must_stay(comment, held, wanted) {
        return Ok(());
    }
    if let Some(Step::Key(key)) = comment.at.last()
        && !after.contains(key)
    {
        return Err(format!("{:?} moves to {after:?}", comment.text));
    }
    let spelled = match follow(wanted, &comment.at) {
        Some(Value::String(text)) if is_plain(text, false) => vec![text.clone()],
        Some(Value::Number(number)) => spellings(number),
        _ => return Ok(()),
    };
    let number = follow(wanted, &comment.at).and_then(Value::as_f64);
    let reads_so = |word: &str| number.is_some() && word.parse::<f64>().ok() == number;
    let is_there =
        spelled.iter().any(|text| after.contains(text)) || after.split_whitespace().any(reads_so);
    if follow(held, &comment.at) != follow(wanted, &comment.at) && !is_there {
        return Err(format!("{:?} moves to {after:?}", comment.text));
    }
    Ok(())
}

/// Checks that a new document follows one plain separator and has the same value in YAML 1.2.
fn written(piece: &Piece<'_>, wanted: &Value, places: Positions) -> Result<(), String> {
    let separator = piece.separator.trim_end();
    if separator != if places.is_first { "" } else { "---" } {
        return Err(format!("unexpected separator {separator:?}"));
    }
    let read: Value = serde_yaml::from_str(piece.body).map_err(|error| error.to_string())?;
    if !super::measure::same(&read, wanted) {
        return Err(format!("another reader reads {read} and not {wanted}"));
    }
    Ok(())
}
