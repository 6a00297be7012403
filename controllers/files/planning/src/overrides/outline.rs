//! Reads the nesting of YAML lines from their indentation.
//!
//! Unlike a parser, it sees into a string that has a patch or values. It knows only the block style, which is the one
//! that can have a comment for each key.

use std::ops::RangeInclusive;

use serde_json::Value;

/// The keys and list items of a text, in the order of their lines.
pub(super) struct Outline {
    /// With their line breaks.
    pub(super) lines: Vec<String>,
    pub(super) nodes: Vec<Node>,
}

/// A key with its value, or a list item. An item and its first key start in the same line.
pub(super) struct Node {
    /// `None` for an item.
    pub(super) key: Option<String>,
    /// What follows the key or the dash in its line, without a comment. Empty if an item starts with a key.
    pub(super) inline: String,
    /// The indices of its lines.
    pub(super) lines: RangeInclusive<usize>,
    column: usize,
    /// The number of `---` lines before it.
    document: usize,
    pub(super) parent: Option<usize>,
    pub(super) children: Vec<usize>,
}

impl Node {
    pub(super) fn first_line(&self) -> usize {
        *self.lines.start()
    }

    pub(super) fn is(&self, key: &str) -> bool {
        self.key.as_deref() == Some(key)
    }

    pub(super) fn is_block_scalar(&self) -> bool {
        self.inline.starts_with(['|', '>'])
    }

    /// Returns its inline value without quotes.
    pub(super) fn text(&self) -> &str {
        self.inline.trim_matches(['"', '\''])
    }

    /// The items of a list may start in the column of its key, so they count as indented by half a step.
    fn depth(&self) -> usize {
        2 * self.column + usize::from(self.key.is_none())
    }
}

impl Outline {
    pub(super) fn new(text: &str) -> Self {
        let mut outline = Self {
            lines: text.split_inclusive('\n').map(str::to_owned).collect(),
            nodes: Vec::new(),
        };
        let (mut open, mut document) = (Vec::new(), 0);
        for (at, line) in text.lines().enumerate() {
            let content = split_comment(line.trim_start_matches('\u{feff}')).0;
            if content.starts_with("---") {
                document += 1;
                open.clear();
            } else if !content.trim().is_empty() {
                outline.add_line(at, content, document, &mut open);
            }
        }
        outline
    }

    /// Adds the nodes that start in a line. `open` are those that it may belong to, outermost first.
    fn add_line(&mut self, at: usize, content: &str, document: usize, open: &mut Vec<usize>) {
        let mut rest = content.trim_start();
        let mut starts = Vec::new();
        while let Some(after) = rest.strip_prefix("- ").or((rest == "-").then_some("")) {
            starts.push((content.len() - rest.len(), None, ""));
            rest = after.trim_start();
        }
        match (split_key(rest), starts.last_mut()) {
            (Some((key, inline)), _) => {
                starts.push((content.len() - rest.len(), Some(key.to_owned()), inline));
            }
            (None, Some((_, _, inline))) => *inline = rest,
            (None, None) => {}
        }

        for (column, key, inline) in starts {
            let mut node = Node {
                key,
                inline: inline.trim().to_owned(),
                lines: at..=at,
                column,
                document,
                parent: None,
                children: Vec::new(),
            };
            open.retain(|outer| self.nodes[*outer].depth() < node.depth());
            node.parent = open.last().copied();
            let index = self.nodes.len();
            if let Some(parent) = node.parent {
                self.nodes[parent].children.push(index);
            }
            self.nodes.push(node);
            open.push(index);
        }

        // Extends the open nodes to this line. A line without a key or a dash closes only the nodes that start to its right.
        let indent = content.len() - content.trim_start().len();
        open.retain(|it| self.nodes[*it].first_line() == at || self.nodes[*it].column <= indent);
        for outer in open {
            let node = &mut self.nodes[*outer];
            node.lines = node.first_line()..=at;
        }
    }

    /// Returns a node and those around it, innermost first.
    pub(super) fn path(&self, node: usize) -> impl Iterator<Item = usize> + '_ {
        std::iter::successors(Some(node), |at| self.nodes[*at].parent)
    }

    /// Returns a node and all within it.
    pub(super) fn subtree(&self, node: usize) -> impl Iterator<Item = usize> + '_ {
        (node..self.nodes.len()).take_while(move |at| self.path(*at).any(|outer| outer == node))
    }

    /// Returns the nodes at the top of all documents.
    pub(super) fn tops(&self) -> impl Iterator<Item = usize> + '_ {
        (0..self.nodes.len()).filter(|at| self.nodes[*at].parent.is_none())
    }

    /// Returns a node and the others of its mapping or list.
    pub(super) fn siblings(&self, node: usize) -> Vec<usize> {
        let Node {
            parent, document, ..
        } = self.nodes[node];
        match parent {
            Some(parent) => self.nodes[parent].children.clone(),
            None => Vec::from_iter(
                self.tops()
                    .filter(|at| self.nodes[*at].document == document),
            ),
        }
    }

    /// Finds a key among some nodes.
    pub(super) fn find(&self, among: &[usize], key: &str) -> Option<usize> {
        among.iter().copied().find(|at| self.nodes[*at].is(key))
    }

    pub(super) fn child(&self, node: usize, key: &str) -> Option<usize> {
        self.find(&self.nodes[node].children, key)
    }

    /// Returns the inline value of a key of a node, which may be a mapping of scalars on one line.
    pub(super) fn text_of(&self, node: usize, key: &str) -> Option<&str> {
        if let Some(child) = self.child(node, key) {
            return Some(self.nodes[child].text());
        }
        let pairs = self.nodes[node]
            .inline
            .strip_prefix('{')?
            .strip_suffix('}')?;
        let mut pairs = pairs.split(", ").filter(|_| !pairs.contains(['{', '[']));
        let value = pairs.find_map(|it| it.strip_prefix(key)?.strip_prefix(": "))?;
        Some(value.trim_matches(['"', '\'']))
    }

    /// Whether a node is the first that starts in its line, and so owns the line's comment.
    pub(super) fn starts_line(&self, node: usize) -> bool {
        let Node { parent, lines, .. } = &self.nodes[node];
        parent.is_none_or(|parent| self.nodes[parent].first_line() != *lines.start())
    }

    /// Parses a node alone: a mapping with its key, or a list with its item. An alias has no value there.
    pub(super) fn value(&self, node: usize) -> Option<Value> {
        let Node { lines, column, .. } = &self.nodes[node];
        let mut text = String::new();
        for at in lines.clone() {
            let line = self.lines[at].trim_start_matches('\u{feff}');
            let indent = line.len() - line.trim_start_matches(' ').len();
            let skipped = match at == *lines.start() {
                true => *column,
                false => indent.min(*column),
            };
            text.push_str(line.get(skipped..)?);
        }
        if !text.ends_with('\n') {
            text.push('\n');
        }
        yaml::values(&text).ok()?.into_iter().next()
    }
}

/// Splits a line before the spaces that precede its comment.
pub(super) fn split_comment(line: &str) -> (&str, &str) {
    let line = line.trim_end();
    let (mut quote, mut is_escaped) = (None, false);
    for (at, letter) in line.char_indices() {
        let before = &line[..at];
        match (quote, letter) {
            (Some('"'), '\\') if !is_escaped => {
                is_escaped = true;
                continue;
            }
            (Some(open), _) if letter == open && !is_escaped => quote = None,
            (None, '"' | '\'') if starts_scalar(before) => quote = Some(letter),
            (None, '#') if before.is_empty() || before.ends_with([' ', '\t']) => {
                return line.split_at(before.trim_end().len());
            }
            _ => {}
        }
        is_escaped = false;
    }
    (line, "")
}

/// A quote directly after another one is the second half of `''`.
fn starts_scalar(before: &str) -> bool {
    let before = before.trim_end();
    before.is_empty() || before.ends_with([':', '-', '[', '{', ',', '\''])
}

/// Returns the key that a text starts with, and the rest.
fn split_key(text: &str) -> Option<(&str, &str)> {
    let key_end = match text.chars().next()? {
        quote @ ('"' | '\'') => text[1..].find(quote)? + 2,
        '[' | '{' => return None,
        _ => text.find(": ").or(text.strip_suffix(':').map(str::len))?,
    };
    let rest = text[key_end..].strip_prefix(':')?;
    Some((text[..key_end].trim_matches(['"', '\'']), rest))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_node_has_its_lines_and_its_value() {
        let outline = Outline::new(
            "a:\n- name: x # note\n  \"b: c\": 'it''s # text'\n\n  text: |\n    one\n    two\n- plain\nd: [1,\n  2]\n",
        );
        let described = (0..outline.nodes.len())
            .map(|at| (outline.nodes[at].lines.clone(), outline.value(at).unwrap()));
        let item = json!({"name": "x", "b: c": "it's # text", "text": "one\ntwo\n"});
        assert_eq!(
            Vec::from_iter(described),
            [
                (0..=7, json!({"a": [item, "plain"]})),
                (1..=6, json!([item])),
                (1..=1, json!({"name": "x"})),
                (2..=2, json!({"b: c": "it's # text"})),
                (4..=6, json!({"text": "one\ntwo\n"})),
                (7..=7, json!(["plain"])),
                (8..=9, json!({"d": [1, 2]})),
            ]
        );
        assert_eq!(split_comment("a: 'it''s # text' # note").1, " # note");
    }
}
