//! Reads YAML as Kubernetes does, and edits it in place.
//!
//! An edit replaces only the bytes that differ and is verified by parsing the result. If no safe edit exists, it is
//! refused. New text uses one canonical style.
//!
//! - Files: [`encoding`] (UTF-16, invalid UTF-8, JSON) and [`position`] (documents and the items of a `List`).
//! - Reading: `simple` (fast path), `event` (full parser), `scalar`, `tag`, `tree`, `extent`, `compose`, `node_path`.
//! - Editing: `diff` with `sequence`, `replace`, `align` and `flow` computes replacements; `splice` applies them;
//!   [`mod@edit`] verifies them. `framing`, `chomping` and `repair` handle whole documents.
//! - Formatting: `layout`, `quote`, `notation`, `order`, `folded`, `emit`.

mod align;
mod chomping;
mod compose;
mod diff;
mod edit;
mod emit;
pub mod encoding;
mod event;
mod extent;
mod flow;
mod folded;
mod framing;
mod layout;
mod node_path;
mod notation;
mod order;
pub mod position;
mod quote;
mod repair;
mod replace;
mod scalar;
mod sequence;
mod simple;
mod splice;
mod tag;
mod text;
mod tree;

pub use align::{counterparts, is_similar, merge_key, pairs};
pub use compose::has_more_nodes;
pub use edit::{EditError, edit};
pub use emit::canonical;
pub use event::Style;
pub use event::SyntaxError;
pub use framing::only_header;
pub use framing::{append, remove};
pub use node_path::{BorrowedStep, FieldLines, NodePath, Step, Way};
pub use repair::{RepairKind, repairs};
pub use scalar::{Meaning, leading_dot, number};
pub use tree::{Document, Entry, Kind, Node};

use serde_json::Value;

/// One parsed document.
#[derive(Clone, PartialEq)]
pub struct Reading {
    /// The line where its content starts, counted from 1.
    pub line: u32,
    /// Its value.
    pub value: Value,
    /// Whether it is empty or has only comments.
    pub is_empty: bool,
    /// The line and description of a construct that is unsafe to edit.
    pub problem: Option<(u32, String)>,
    /// The lines of the fields that were asked for, in that order.
    pub lines: Vec<u32>,
}

/// Reads every document of a text.
///
/// # Errors
/// Fails if the text is not valid YAML.
pub fn read(text: &str) -> Result<Vec<Reading>, SyntaxError> {
    read_with(text, &[])
}

/// Reads every document, and records the line numbers of the given fields. A missing field gets the line of its
/// nearest ancestor.
///
/// # Errors
/// Fails if the text is not valid YAML.
pub fn read_with(text: &str, fields: &[&[&str]]) -> Result<Vec<Reading>, SyntaxError> {
    fold(text, fields, Vec::new, Vec::push)
}

/// Like [`read_with`], but adds each document to a state and keeps none. It may start over once, with a new state.
///
/// # Errors
/// Fails if the text is not valid YAML.
pub fn fold<S>(
    text: &str,
    fields: &[&[&str]],
    start: impl Fn() -> S,
    add: impl Fn(&mut S, Reading),
) -> Result<S, SyntaxError> {
    let mut state = start();
    if simple::read_each(text, fields, &mut |reading| add(&mut state, reading)).is_none() {
        state = start();
        parse_as(text, fields, |reading| add(&mut state, reading))?;
    }
    Ok(state)
}

/// Does the same as [`read_with`], always with the parser. For tests, which compare the two.
///
/// # Errors
/// Fails if the text is not valid YAML.
pub fn parse_with(text: &str, fields: &[&[&str]]) -> Result<Vec<Reading>, SyntaxError> {
    parse_as(text, fields, |reading| reading)
}

fn parse_as<T>(
    text: &str,
    fields: &[&[&str]],
    mut convert: impl FnMut(Reading) -> T,
) -> Result<Vec<T>, SyntaxError> {
    let prepared = text::Prepared::new(text);
    let mut lines = event::Lines::new(&prepared.body);
    compose::parse_as(&prepared.body, prepared.padded, |document| {
        convert(Reading {
            line: lines.line_of(document.first_byte()),
            lines: fields
                .iter()
                .map(|keys| lines.peek_line(offset_of(&document, keys)))
                .collect(),
            is_empty: document.is_empty(),
            problem: document
                .problem
                .as_ref()
                .map(|problem| (problem.line, problem.kind.to_string())),
            value: document.root.into_value(),
        })
    })
}

fn offset_of(document: &tree::Document, keys: &[&str]) -> usize {
    let steps = keys.iter().copied().map(node_path::BorrowedStep::Key);
    node_path::offset_of(&document.root, steps).unwrap_or_else(|| document.first_byte())
}

/// Parsed documents with byte positions.
pub struct Composed<'a> {
    /// The documents.
    pub documents: Vec<Document>,
    /// The text that the positions refer to.
    pub body: std::borrow::Cow<'a, str>,
    /// The length of the byte order marks that precede `body`.
    pub before: usize,
}

/// Reads every document of a text as nodes with positions.
///
/// # Errors
/// Fails if the text is not valid YAML.
pub fn compose(text: &str) -> Result<Composed<'_>, SyntaxError> {
    let prepared = text::Prepared::new(text);
    Ok(Composed {
        documents: compose::parse(&prepared.body, prepared.padded)?,
        before: prepared.offset(),
        body: prepared.body,
    })
}

/// Reads the value of every document of a text.
///
/// # Errors
/// Fails if the text is not valid YAML.
pub fn values(text: &str) -> Result<Vec<Value>, SyntaxError> {
    let prepared = text::Prepared::new(text);
    compose::parse_as(&prepared.body, prepared.padded, |document| {
        document.root.into_value()
    })
}

/// Returns the bytes of every document of a text: its content, without separators and what surrounds it.
///
/// # Errors
/// Fails if the text is not valid YAML.
pub fn slices(text: &str) -> Result<Vec<String>, SyntaxError> {
    let prepared = text::Prepared::new(text);
    compose::parse_as(&prepared.body, prepared.padded, |document| {
        document.bytes(&prepared.body).to_owned()
    })
}

/// Returns whether two values are the same to Kubernetes: numbers are compared by value.
pub fn same(a: &Value, b: &Value) -> bool {
    scalar::same(a, b)
}
