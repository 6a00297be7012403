//! Formats values as YAML: whole documents, and the fragments that an edit inserts.

use serde_json::{Map, Number, Value};

use super::event::Style;
use super::layout::{ItemStyle, Layout};
use super::order::KeyOrder;
use super::quote::{self, Context};
use super::scalar::format_float;

/// Writes a document in the canonical layout: `apiVersion`, `kind`, `metadata`, then the other keys sorted, but
/// `name` first in list items.
pub fn canonical(object: &Map<String, Value>) -> String {
    if object.is_empty() {
        return "{}\n".to_owned();
    }
    Writer::new(Layout::canonical()).entries(object, 0, KeyOrder::of_root(object))
}

/// A formatted value, to follow a key or a dash.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Rendered {
    /// The text on the line of the key or dash; may be empty.
    pub(crate) head: String,
    /// The lines below, each with its line break; may be empty.
    pub(crate) body: String,
}

impl Rendered {
    pub(crate) fn inline(head: String) -> Self {
        Self {
            head,
            body: String::new(),
        }
    }

    /// Splits off the first line and strips its indentation.
    pub(crate) fn split(lines: &str, indent: usize) -> Self {
        let lines = lines.get(indent..).unwrap_or_default();
        let at = lines.find('\n').map_or(lines.len(), |newline| newline + 1);
        Self {
            head: lines[..at].trim_end_matches(['\n', '\r']).to_owned(),
            body: lines[at..].to_owned(),
        }
    }
}

/// The syntax that precedes a value.
#[derive(Debug, Clone, Copy)]
pub(crate) enum ParentKind {
    /// A key in this column.
    Key(usize),
    /// A dash: its column and the column of its content.
    Dash(usize, usize),
}

impl ParentKind {
    fn column(self) -> usize {
        match self {
            Self::Key(column) | Self::Dash(column, _) => column,
        }
    }
}

/// The style of the value being replaced, which the new value keeps.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct PreviousStyle {
    pub(crate) style: Option<Style>,
    /// The column of the content of a block scalar.
    pub(crate) block_column: Option<usize>,
    /// Whether it was a quoted multi-line string.
    pub(crate) quoted_multiline: bool,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Writer {
    pub(crate) layout: Layout,
}

impl Writer {
    pub(crate) fn new(layout: Layout) -> Self {
        Self { layout }
    }

    /// Writes the entries of a block mapping.
    pub(crate) fn entries(
        &self,
        map: &Map<String, Value>,
        column: usize,
        order: KeyOrder,
    ) -> String {
        order
            .sorted(map)
            .into_iter()
            .map(|key| self.entry(key, &map[key], column, order.below(key)))
            .collect()
    }

    /// Writes one entry of a mapping.
    pub(crate) fn entry(&self, key: &str, value: &Value, column: usize, order: KeyOrder) -> String {
        let rendered = self.value(
            value,
            ParentKind::Key(column),
            PreviousStyle::default(),
            order,
        );
        let key = self.key(key);
        let space = if rendered.head.is_empty() { "" } else { " " };
        format!(
            "{:column$}{key}:{space}{}{}{}",
            "", rendered.head, self.layout.eol, rendered.body
        )
    }

    /// Writes one list item with `spacing` spaces after the dash.
    pub(crate) fn item(
        &self,
        value: &Value,
        column: usize,
        spacing: usize,
        style: ItemStyle,
    ) -> String {
        let rendered = match (value, style) {
            (Value::String(text), ItemStyle::Quoted(quote)) if !text.contains('\n') => {
                Rendered::inline(quote::quoted(text, quote))
            }
            (Value::Object(_) | Value::Array(_), ItemStyle::Flow { json })
                if !has_multiline_string(value) =>
            {
                Rendered::inline(self.flow(value, json))
            }
            _ => {
                let parent = ParentKind::Dash(column, column + 1 + spacing);
                self.value(value, parent, PreviousStyle::default(), KeyOrder::Named)
            }
        };
        format!(
            "{:column$}-{:spacing$}{}{}{}",
            "", "", rendered.head, self.layout.eol, rendered.body
        )
    }

    pub(crate) fn key(&self, key: &str) -> String {
        quote::write(key, None, self.layout.quote, Context::Block)
    }

    /// Writes a value that follows a key or dash.
    pub(crate) fn value(
        &self,
        value: &Value,
        parent: ParentKind,
        previous: PreviousStyle,
        order: KeyOrder,
    ) -> Rendered {
        match value {
            Value::String(text) => self.string(text, parent, previous),
            Value::Object(map) if !map.is_empty() => match parent {
                ParentKind::Key(column) => Rendered {
                    head: String::new(),
                    body: self.entries(map, column + self.layout.step, order),
                },
                ParentKind::Dash(_, content) => {
                    Rendered::split(&self.entries(map, content, order), content)
                }
            },
            Value::Array(items) if !items.is_empty() => match parent {
                ParentKind::Key(column) => Rendered {
                    head: String::new(),
                    body: self.items(items, column + self.layout.list_offset),
                },
                ParentKind::Dash(_, content) => {
                    Rendered::split(&self.items(items, content), content)
                }
            },
            other => Rendered::inline(self.flow(other, false)),
        }
    }

    pub(crate) fn items(&self, items: &[Value], column: usize) -> String {
        items
            .iter()
            .map(|item| self.item(item, column, 1, ItemStyle::Mixed))
            .collect()
    }

    fn string(&self, text: &str, parent: ParentKind, previous: PreviousStyle) -> Rendered {
        if self.layout.blocks
            && !previous.quoted_multiline
            && quote::fits_block(text)
            && let Some(block) = self.block(text, parent, previous)
        {
            return block;
        }
        Rendered::inline(quote::write(
            text,
            previous.style,
            self.layout.quote,
            Context::Block,
        ))
    }

    /// Writes a literal block, keeping the previous block's indentation.
    fn block(&self, text: &str, parent: ParentKind, previous: PreviousStyle) -> Option<Rendered> {
        let outer = parent.column();
        let column = previous.block_column.unwrap_or(outer + self.layout.step);
        let needs_indicator = text.starts_with([' ', '\n']);
        let indicator = match (needs_indicator, column.checked_sub(outer)) {
            (false, _) => String::new(),
            (true, Some(width @ 1..=9)) => width.to_string(),
            (true, _) => return None,
        };
        let content = text.trim_end_matches('\n');
        let chomping = match text.len() - content.len() {
            0 => "-",
            1 => "",
            _ => "+",
        };
        let mut body = String::new();
        for line in text.strip_suffix('\n').unwrap_or(text).split('\n') {
            if !line.is_empty() {
                body.extend(std::iter::repeat_n(' ', column));
                body.push_str(line);
            }
            body.push_str(self.layout.eol);
        }
        Some(Rendered {
            head: format!("|{indicator}{chomping}"),
            body,
        })
    }

    /// Writes a value in flow style.
    pub(crate) fn flow(&self, value: &Value, json: bool) -> String {
        match value {
            Value::Null => "null".to_owned(),
            Value::Bool(flag) => flag.to_string(),
            Value::Number(number) => write_number(number),
            Value::String(text) => self.flow_string(text, None, json),
            Value::Array(items) => {
                let items: Vec<String> = items.iter().map(|item| self.flow(item, json)).collect();
                format!("[{}]", items.join(", "))
            }
            Value::Object(map) => {
                let entries: Vec<String> = KeyOrder::Named
                    .sorted(map)
                    .into_iter()
                    .map(|key| self.flow_entry(key, &map[key], json))
                    .collect();
                format!("{{{}}}", entries.join(", "))
            }
        }
    }

    /// Writes an entry of a flow mapping.
    pub(crate) fn flow_entry(&self, key: &str, value: &Value, json: bool) -> String {
        format!(
            "{}: {}",
            self.flow_string(key, None, json),
            self.flow(value, json)
        )
    }

    pub(crate) fn flow_string(&self, text: &str, previous: Option<Style>, json: bool) -> String {
        if self.layout.json {
            return quote::json(text);
        }
        let previous = if json { Some(Style::Double) } else { previous };
        quote::write(text, previous, self.layout.quote, Context::Flow)
    }
}

fn write_number(number: &Number) -> String {
    match number.as_f64() {
        Some(float) if number.is_f64() => format_float(float),
        _ => number.to_string(),
    }
}

/// Returns whether a value contains a multi-line string.
fn has_multiline_string(value: &Value) -> bool {
    match value {
        Value::String(text) => text.contains('\n'),
        Value::Array(items) => items.iter().any(has_multiline_string),
        Value::Object(map) => map.values().any(has_multiline_string),
        Value::Null | Value::Bool(_) | Value::Number(_) => false,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn emit(value: Value) -> String {
        canonical(value.as_object().unwrap())
    }

    #[test]
    fn a_new_document_has_the_canonical_order_and_indentation() {
        let text = emit(json!({
            "spec": {"template": {"containers": [{"name": "a", "image": "b", "args": ["-x", "1"]}]}, "empty": {}, "none": []},
            "kind": "Deployment", "apiVersion": "apps/v1",
            "metadata": {"annotations": {"b": "on", "a10": "1"}, "labels": {"x": "z"}, "namespace": "ns", "name": "d", "finalizers": []},
        }));
        assert_eq!(
            text,
            "apiVersion: apps/v1\nkind: Deployment\nmetadata:\n  name: d\n  namespace: ns\n  labels:\n    x: z\n  annotations:\n    a10: \"1\"\n    b: \"on\"\n  finalizers: []\nspec:\n  empty: {}\n  none: []\n  template:\n    containers:\n      - name: a\n        image: b\n        args:\n          - -x\n          - \"1\"\n"
        );
    }

    #[test]
    fn multiline_strings_are_written_as_literal_blocks() {
        let text = emit(json!({"data": {
            "a": "one\ntwo\n", "b": "one\ntwo", "c": "one\n\n", "d": "  x\ny\n", "e": "x \ny\n", "f": "\n", "g": "a\r\nb",
        }}));
        assert_eq!(
            text,
            "data:\n  a: |\n    one\n    two\n  b: |-\n    one\n    two\n  c: |+\n    one\n\n  d: |2\n      x\n    y\n  e: |\n    x \n    y\n  f: \"\\n\"\n  g: \"a\\r\\nb\"\n"
        );
    }

    #[test]
    fn lists_in_lists_are_compact() {
        assert_eq!(
            emit(json!({"l": [["a", "b"], [], [{"k": 1, "m": [2]}]]})),
            "l:\n  - - a\n    - b\n  - []\n  - - k: 1\n      m:\n        - 2\n"
        );
    }
}
