//! Replaces a whole value.
//!
//! The new value keeps the old one's quotes, indentation and trailing comment where its type allows.

use serde_json::Value;

use super::diff::{Differ, NodePosition, Uneditable};
use super::emit::{ParentKind, PreviousStyle, Rendered, Writer};
use super::event::Style;
use super::flow;
use super::folded;
use super::layout::Layout;
use super::notation;
use super::order::KeyOrder;
use super::text::{line_end, line_start, next_line, starts_line, trim_blanks_before};
use super::tree::{Kind, Node};

impl Differ<'_> {
    /// Replaces a node whole.
    pub(crate) fn replace(
        &mut self,
        node: &Node,
        wanted: &Value,
        position: NodePosition,
    ) -> Result<(), Uneditable> {
        self.each_child(node, Self::drop_anchors);
        if position.flow {
            return flow::replace(self, node, wanted, position);
        }
        let flow_stays = match (&node.kind, wanted) {
            (
                Kind::Mapping {
                    flow: true,
                    entries,
                },
                Value::Object(_),
            ) => !entries.is_empty(),
            (Kind::Sequence { flow: true, items }, Value::Array(_)) => !items.is_empty(),
            _ => false,
        };
        if flow_stays {
            return flow::replace(self, node, wanted, position);
        }
        if node.is_block_collection() {
            return self.replace_collection(node, wanted, position);
        }
        let previous = self.previous_style(node);
        let rendered = match (
            notation::follow(node, wanted),
            self.folded(node, wanted, previous),
        ) {
            (Some(number), _) => Rendered::inline(number),
            (None, Some(folded)) => folded,
            (None, None) => self
                .writer()
                .value(wanted, position.parent, previous, position.order),
        };
        match &node.kind {
            Kind::Scalar { style, .. } if style.is_block() => self.replace_block(node, rendered),
            _ => self.replace_inline(node, rendered, position),
        }
        Ok(())
    }

    /// Reads the style that a scalar's replacement keeps.
    fn previous_style(&self, node: &Node) -> PreviousStyle {
        match &node.kind {
            Kind::Scalar { style, text, .. } if style.is_block() => PreviousStyle {
                style: None,
                block_column: self.block_column(node, text),
                quoted_multiline: false,
            },
            Kind::Scalar { style, text, .. } => PreviousStyle {
                style: Some(*style),
                block_column: None,
                quoted_multiline: *style == Style::Double && text.contains('\n'),
            },
            Kind::Mapping { .. } | Kind::Sequence { .. } | Kind::Alias { .. } => {
                PreviousStyle::default()
            }
        }
    }

    /// Renders the replacement of a folded block.
    fn folded(&self, node: &Node, wanted: &Value, previous: PreviousStyle) -> Option<Rendered> {
        let is_folded = matches!(
            node.kind,
            Kind::Scalar {
                style: Style::Folded,
                ..
            }
        );
        let layout = self.writer().layout;
        if !is_folded || !layout.blocks {
            return None;
        }
        let body = self
            .text()
            .get(next_line(self.text(), node.start)..node.end)?;
        folded::rewrite(body, wanted.as_str()?, previous, layout.eol)
    }

    /// Returns the column where the lines of a block scalar start.
    fn block_column(&self, node: &Node, value: &str) -> Option<usize> {
        let body = self
            .text()
            .get(next_line(self.text(), node.start)..node.end)?;
        let line = body.lines().find(|line| !line.trim().is_empty())?;
        let content = value.lines().find(|line| !line.trim().is_empty())?;
        let spaces = |line: &str| line.len() - line.trim_start_matches(' ').len();
        spaces(line).checked_sub(spaces(content))
    }

    /// Replaces an inline or missing value. A trailing comment stays on its line.
    fn replace_inline(&mut self, node: &Node, rendered: Rendered, position: NodePosition) {
        let Rendered { mut head, body } = rendered;
        let mut start = node.start;
        if node.tagged {
            // The tag describes the old value and is dropped. Aliases still need the anchor.
            start = node.outer_start();
            if let Some(anchor) = &node.anchor {
                head = if head.is_empty() {
                    format!("&{anchor}")
                } else {
                    format!("&{anchor} {head}")
                };
            }
        }
        let below = next_line(self.text(), node.outer_end());
        if node.is_missing() && !node.tagged {
            let head = if head.is_empty() {
                head
            } else {
                format!(" {head}")
            };
            self.splice(start..start, head);
        } else if head.is_empty() {
            self.splice(
                trim_blanks_before(self.text(), start).max(position.after)..node.end,
                "",
            );
        } else {
            self.splice(start..node.end.max(start), head);
        }
        self.splice(below..below, body);
    }

    /// Replaces a block scalar; a comment after its header stays.
    fn replace_block(&mut self, node: &Node, rendered: Rendered) {
        let Rendered { head, body } = rendered;
        let token = self.text()[node.start..]
            .find(|c: char| !"|>+-0123456789".contains(c))
            .map_or(self.text().len(), |length| node.start + length);
        let start = if head.is_empty() {
            trim_blanks_before(self.text(), node.start)
        } else {
            node.start
        };
        let header = next_line(self.text(), node.start);
        let lines = if node.end < header {
            header
        } else {
            next_line(self.text(), node.end)
        };
        self.splice(start..token, head);
        self.splice(header..lines, body);
    }

    /// Replaces a block mapping or list.
    fn replace_collection(
        &mut self,
        node: &Node,
        wanted: &Value,
        position: NodePosition,
    ) -> Result<(), Uneditable> {
        if node.tagged {
            return Err(Uneditable);
        }
        let text = self.text();
        let is_root = position.depth == 0;
        let render = |writer: Writer| {
            writer.value(
                wanted,
                position.parent,
                PreviousStyle::default(),
                position.order,
            )
        };
        if is_root {
            return self.replace_root(node, wanted);
        }
        if !starts_line(text, node.start) {
            let Rendered { head, body } = render(self.writer());
            let lines = format!("{head}{}{body}", self.writer().layout.eol);
            let lines = lines.trim_end_matches(['\n', '\r']);
            self.splice(node.start..line_end(text, node.end), lines);
            return Ok(());
        }
        let after = node
            .properties
            .as_ref()
            .map_or(position.after, |range| range.end);
        let first = line_start(text, node.start);
        let between = text.get(next_line(text, after)..first).unwrap_or_default();
        if !between.contains('#') {
            let Rendered { head, body } = render(self.writer());
            let head = if head.is_empty() {
                head
            } else {
                format!(" {head}")
            };
            self.splice(after..after, head);
            self.splice(first..next_line(text, node.end), body);
            return Ok(());
        }
        self.replace_below_comments(node, wanted, position);
        Ok(())
    }

    /// Replaces a block collection, keeping the comments between it and its key or dash.
    fn replace_below_comments(&mut self, node: &Node, wanted: &Value, position: NodePosition) {
        let mut inline = self.writer();
        inline.layout.blocks = false;
        let Rendered { head, body } = inline.value(
            wanted,
            position.parent,
            PreviousStyle::default(),
            position.order,
        );
        let Layout { eol, step, .. } = inline.layout;
        let column = match position.parent {
            ParentKind::Key(column) => column + step,
            ParentKind::Dash(_, content) => content,
        };
        let lines = match head.is_empty() {
            true => body,
            false => format!("{:column$}{head}{eol}{body}", ""),
        };
        let first = line_start(self.text(), node.start);
        self.splice(first..next_line(self.text(), node.end), lines);
    }

    /// Replaces a mapping or list that is the whole document.
    fn replace_root(&mut self, node: &Node, wanted: &Value) -> Result<(), Uneditable> {
        let writer = self.writer();
        let body = match wanted {
            Value::Object(map) if !map.is_empty() => writer.entries(map, 0, KeyOrder::of_root(map)),
            Value::Array(items) if !items.is_empty() => writer.items(items, 0),
            Value::Object(_) | Value::Array(_) => {
                format!("{}{}", writer.flow(wanted, false), writer.layout.eol)
            }
            _ => return Err(Uneditable),
        };
        let text = self.text();
        self.splice(
            line_start(text, node.start)..next_line(text, node.end),
            body,
        );
        Ok(())
    }
}
