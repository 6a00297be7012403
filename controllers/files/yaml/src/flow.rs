//! Edits flow mappings and flow sequences, keeping their flow style.

use std::ops::Range;

use serde_json::{Map, Value};

use super::align::Step;
use super::diff::{Differ, NodePosition, Uneditable};
use super::event::Style;
use super::layout::Quote;
use super::notation;
use super::sequence::common_quote;
use super::text::{column, line_end, line_start, starts_line};
use super::tree::{Entry, Kind, Node};

/// Deletes and adds entries of a flow mapping.
pub(crate) fn mapping(
    differ: &mut Differ<'_>,
    node: &Node,
    entries: &[Entry],
    kept: &[bool],
    added: &[&String],
    wanted: &Map<String, Value>,
) -> Result<(), Uneditable> {
    if kept.iter().all(|kept| *kept) && added.is_empty() {
        return Ok(());
    }
    if !differ.text()[node.start..].starts_with('{') {
        return Err(Uneditable);
    }
    let json = is_json(entries);
    let spans: Vec<Range<usize>> = entries
        .iter()
        .map(|entry| entry.start()..entry.end())
        .collect();
    let writer = differ.writer();
    let last = kept.iter().rposition(|kept| *kept);
    let insertions = added
        .iter()
        .map(|key| (last, writer.flow_entry(key, &wanted[*key], json)))
        .collect();
    edit_list(differ, node, &spans, kept, insertions)
}

/// Deletes and adds items of a flow sequence.
pub(crate) fn sequence(
    differ: &mut Differ<'_>,
    node: &Node,
    items: &[Node],
    steps: &[Step],
    wanted: &[Value],
) -> Result<(), Uneditable> {
    let spans: Vec<Range<usize>> = items
        .iter()
        .map(|item| item.outer_start()..item.outer_end())
        .collect();
    let mut kept = vec![false; items.len()];
    let mut insertions = Vec::new();
    let mut last = None;
    let quote = common_quote(items);
    let writer = differ.writer();
    for step in steps {
        match *step {
            Step::Keep(i, _) => {
                kept[i] = true;
                last = Some(i);
            }
            Step::Delete(_) => {}
            Step::Insert(j) => {
                let previous = quote.map(|quote| match quote {
                    Quote::Single => Style::Single,
                    Quote::Double => Style::Double,
                });
                let text = match &wanted[j] {
                    Value::String(text) => writer.flow_string(text, previous, false),
                    other => writer.flow(other, false),
                };
                insertions.push((last, text));
            }
        }
    }
    edit_list(differ, node, &spans, &kept, insertions)
}

/// Replaces a flow collection or a value inside one.
pub(crate) fn replace(
    differ: &mut Differ<'_>,
    node: &Node,
    wanted: &Value,
    position: NodePosition,
) -> Result<(), Uneditable> {
    let writer = differ.writer();
    let previous = match &node.kind {
        Kind::Scalar { style, .. } if !style.is_block() => Some(*style),
        _ => None,
    };
    let json = match &node.kind {
        Kind::Mapping { entries, .. } => is_json(entries),
        Kind::Scalar { .. } | Kind::Sequence { .. } | Kind::Alias { .. } => false,
    };
    let mut text = match wanted {
        Value::String(text) => writer.flow_string(text, previous, json),
        other => notation::follow(node, other).unwrap_or_else(|| writer.flow(other, json)),
    };
    let mut start = node.start;
    if node.tagged {
        start = node.outer_start();
        if let Some(anchor) = &node.anchor {
            text = format!("&{anchor} {text}");
        }
    }
    if node.is_missing() && !node.tagged {
        let at = node.outer_end().max(position.after);
        differ.splice(at..at, format!(" {text}"));
    } else {
        differ.splice(start..node.end.max(start), text);
    }
    Ok(())
}

/// Deletes and inserts comma-separated items. Each insertion follows the given index, or goes first. An item on its own
/// lines is deleted with them, including its trailing comment.
fn edit_list(
    differ: &mut Differ<'_>,
    node: &Node,
    spans: &[Range<usize>],
    kept: &[bool],
    insertions: Vec<(Option<usize>, String)>,
) -> Result<(), Uneditable> {
    let first = kept.iter().position(|kept| *kept).ok_or(Uneditable)?;
    let last = kept.iter().rposition(|kept| *kept).ok_or(Uneditable)?;
    let text = differ.text();
    let tails: Vec<Tail> = spans.iter().map(|span| Tail::of(text, span.end)).collect();
    let ends_with_comma = tails.last().is_some_and(|tail| tail.comma.is_some());
    let has_own_lines = |index: usize| {
        let is_closed = tails[index].comma.is_some() || index + 1 == spans.len();
        is_closed && tails[index].ends_line && starts_line(text, spans[index].start)
    };
    for index in (0..last).filter(|index| !kept[*index]) {
        if has_own_lines(index) {
            differ.delete_lines(spans[index].start, tails[index].end);
        } else {
            differ.splice(spans[index].start..spans[index + 1].start, "");
        }
    }
    let deletes_whole_lines = (last + 1..spans.len()).all(has_own_lines);
    let mut last_comma = tails[last].comma;
    if deletes_whole_lines {
        for index in last + 1..spans.len() {
            differ.delete_lines(spans[index].start, tails[index].end);
        }
    } else if let Some(end) = spans.last() {
        differ.splice(spans[last].end..end.end, "");
        last_comma = None;
    }
    let separator = separator(differ, node, spans);
    let mut appended = Vec::new();
    for (after, item) in insertions {
        match after {
            Some(index) if index == last && deletes_whole_lines && tails[last].ends_line => {
                appended.push(item);
            }
            Some(index) if has_own_lines(index) && tails[index].comma.is_some() => {
                let indent = indent(text, spans[index].start);
                let eol = differ.writer().layout.eol;
                let at = tails[index].end;
                differ.splice(at..at, format!("{eol}{indent}{item},"));
            }
            Some(index) => {
                let at = spans[index].end;
                differ.splice(at..at, format!("{separator}{item}"));
            }
            None => {
                let at = spans[first].start;
                differ.splice(at..at, format!("{item}{separator}"));
            }
        }
    }
    if appended.is_empty() {
        if let Some(comma) = last_comma.filter(|_| !ends_with_comma && deletes_whole_lines)
            && last + 1 < spans.len()
        {
            differ.splice(comma..comma + 1, "");
        }
        return Ok(());
    }
    if last_comma.is_none() {
        let at = spans[last].end;
        differ.splice(at..at, ",");
    }
    let indent = indent(text, spans[last].start);
    let eol = differ.writer().layout.eol;
    let comma = if ends_with_comma { "," } else { "" };
    let lines = appended.join(&format!(",{eol}{indent}"));
    let at = tails[last].end;
    differ.splice(at..at, format!("{eol}{indent}{lines}{comma}"));
    Ok(())
}

/// The rest of the line after an item.
struct Tail {
    comma: Option<usize>,
    /// Whether nothing but a comma and a comment follows on the line.
    ends_line: bool,
    /// The end of the line, before its line break.
    end: usize,
}

impl Tail {
    fn of(text: &str, end: usize) -> Self {
        let rest = &text[end..line_end(text, end)];
        let trimmed = rest.trim_start_matches([' ', '\t']);
        let at = end + rest.len() - trimmed.len();
        let comma = trimmed.starts_with(',').then_some(at);
        let after = trimmed.strip_prefix(',').unwrap_or(trimmed);
        let after = after.trim_matches([' ', '\t']);
        Self {
            comma,
            ends_line: after.is_empty() || after.starts_with('#'),
            end: end + rest.len(),
        }
    }
}

/// Returns the indentation that aligns a new line with this offset.
fn indent(text: &str, at: usize) -> String {
    let before = &text[line_start(text, at)..at];
    if before.chars().all(|c| c == ' ' || c == '\t') {
        before.to_owned()
    } else {
        " ".repeat(column(text, at))
    }
}

/// Returns the item separator, with a line break if the list has one item per line.
fn separator(differ: &Differ<'_>, node: &Node, spans: &[Range<usize>]) -> String {
    let text = differ.text();
    let line = |at: usize| line_start(text, at);
    let is_apart = |pair: &[Range<usize>]| line(pair[0].start) != line(pair[1].start);
    let starts_below = |span: &Range<usize>| line(span.start) != line(node.start);
    let spread = spans.windows(2).all(is_apart)
        && (spans.len() > 1 || spans.first().is_some_and(starts_below));
    if spread {
        let indent = spans.last().map(|span| indent(text, span.start));
        let eol = differ.writer().layout.eol;
        format!(",{eol}{}", indent.unwrap_or_default())
    } else {
        ", ".to_owned()
    }
}

/// Returns whether the keys are in double quotes, so that new ones are too.
pub(crate) fn is_json(entries: &[Entry]) -> bool {
    let quoted = |entry: &Entry| {
        matches!(
            entry.key.kind,
            Kind::Scalar {
                style: Style::Double,
                ..
            }
        )
    };
    !entries.is_empty() && entries.iter().all(quoted)
}
