//! Handles a block scalar at the end of a text that has no final newline.
//!
//! Appending a line would add a newline to its value. Switching it to strip chomping (`|-`) keeps the value and
//! makes appending safe.

use super::event::Style;
use super::text::{Prepared, line_end};
use super::tree::{Document, Kind, Node};

/// Switches a final block scalar to strip chomping. Returns `None` if there is none that needs it.
pub(crate) fn strip_final_block(prepared: &Prepared<'_>, last: &Document) -> Option<String> {
    if !prepared.padded {
        return None;
    }
    let body: &str = &prepared.body;
    let scalar = last_block(&last.root)?;
    let header = &body[scalar.start..line_end(body, scalar.start)];
    let length = header.find(|c: char| !"|>+-0123456789".contains(c));
    let (indicators, rest) = header.split_at(length.unwrap_or(header.len()));
    if indicators.contains('-') {
        return None;
    }
    let stripping = format!("{}-{rest}", indicators.replace('+', ""));
    let mut stripped = body.to_owned();
    stripped.replace_range(scalar.start..scalar.start + header.len(), &stripping);
    Some(prepared.mark(stripped))
}

/// Returns the block scalar that a node ends in.
fn last_block(node: &Node) -> Option<&Node> {
    match &node.kind {
        Kind::Scalar {
            style: Style::Literal | Style::Folded,
            ..
        } => Some(node),
        Kind::Mapping { entries, .. } => last_block(&entries.last()?.value),
        Kind::Sequence { items, .. } => last_block(items.last()?),
        Kind::Scalar { .. } | Kind::Alias { .. } => None,
    }
}

/// Whether the blank last line of a block scalar is part of its value. Returns `None` if no line shows the indentation.
pub(crate) fn keeps_blank_end(block: &str, value: &str) -> Option<bool> {
    let indentation = |text: &str| text.lines().find_map(|line| line.find(|c| c != ' '));
    let (header, lines) = block.split_once('\n')?;
    let indent = indentation(lines)?.checked_sub(indentation(value)?)?;
    let indicators = header.split([' ', '\t', '#']).next()?;
    Some(indicators.contains('+') || lines.lines().next_back()?.len() > indent)
}
