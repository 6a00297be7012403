//! Field paths, and their line numbers in a text.

use std::fmt;
use std::ops::Range;

use super::compose;
use super::event::SyntaxError;
use super::text::Prepared;
use super::tree::{Document, Kind, Node};

/// The path from a document's root to a value, displayed as `spec.ports[0].name`.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct NodePath(Vec<Step>);

/// One segment of a path.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Step {
    /// A mapping key.
    Key(String),
    /// A list index.
    Item(usize),
}

/// An index of the line numbers of all fields in a text.
#[derive(Debug)]
pub struct FieldLines {
    documents: Vec<Document>,
    /// The first byte of every line.
    starts: Vec<usize>,
}

/// A borrowed path built during a traversal. It allocates only when converted to a [`NodePath`].
#[derive(Debug, Clone, Copy, Default)]
pub struct Way<'a> {
    last: Option<(&'a Way<'a>, BorrowedStep<'a>)>,
}

impl NodePath {
    /// Builds a path from keys.
    pub fn of_keys(keys: &[&str]) -> Self {
        Self(
            keys.iter()
                .map(|key| Step::Key((*key).to_owned()))
                .collect(),
        )
    }

    /// Builds a path from segments.
    pub fn of_steps(steps: Vec<Step>) -> Self {
        Self(steps)
    }

    /// Returns the steps.
    pub fn steps(&self) -> &[Step] {
        &self.0
    }
}

impl Way<'_> {
    /// Extends the path with a mapping key.
    pub fn key<'b>(&'b self, key: &'b str) -> Way<'b> {
        Way {
            last: Some((self, BorrowedStep::Key(key))),
        }
    }

    /// Extends the path with a list index.
    pub fn item(&self, index: usize) -> Way<'_> {
        Way {
            last: Some((self, BorrowedStep::Item(index))),
        }
    }

    /// Returns the owned path.
    pub fn path(&self) -> NodePath {
        let way = std::iter::successors(self.last, |(up, _)| up.last);
        let mut steps: Vec<Step> = way
            .map(|(_, step)| match step {
                BorrowedStep::Key(key) => Step::Key(key.to_owned()),
                BorrowedStep::Item(index) => Step::Item(index),
            })
            .collect();
        steps.reverse();
        NodePath(steps)
    }
}

impl fmt::Display for NodePath {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, step) in self.0.iter().enumerate() {
            match step {
                Step::Item(at) => write!(f, "[{at}]")?,
                Step::Key(key) if key.is_empty() || key.contains(['.', '[', ']', '"']) => {
                    write!(f, "[{key:?}]")?;
                }
                Step::Key(key) if index == 0 => f.write_str(key)?,
                Step::Key(key) => write!(f, ".{key}")?,
            }
        }
        Ok(())
    }
}

impl FieldLines {
    /// Reads a text.
    ///
    /// # Errors
    /// Fails if the text is not valid YAML.
    pub fn read(text: &str) -> Result<Self, SyntaxError> {
        let prepared = Prepared::new(text);
        let documents = compose::parse(&prepared.body, prepared.padded)?;
        let breaks = prepared.body.match_indices('\n').map(|(at, _)| at + 1);
        let starts = std::iter::once(0).chain(breaks).collect();
        Ok(Self { documents, starts })
    }

    /// Returns the line of a field, from 1. A missing field gets the line of its nearest ancestor.
    pub fn line_of(&self, document: usize, field: &NodePath) -> Option<u32> {
        let document = self.documents.get(document)?;
        let keys = field.steps().iter().map(Step::as_borrowed);
        let offset = offset_of(&document.root, keys).unwrap_or_else(|| document.first_byte());
        let line = self.starts.partition_point(|start| *start <= offset);
        u32::try_from(line).ok()
    }

    /// Returns the first field that starts on a line (1-based), unless a duplicate key overrides it.
    pub fn field_in(&self, document: usize, line: u32) -> Option<NodePath> {
        let index = usize::try_from(line).ok()?.checked_sub(1)?;
        let start = *self.starts.get(index)?;
        let end = self.starts.get(index + 1).copied().unwrap_or(usize::MAX);
        let root = &self.documents.get(document)?.root;
        let mut found = None;
        descend(root, &(start..end), Way::default(), &mut found);
        found.filter(|field| self.line_of(document, field) == Some(line))
    }
}

/// Finds the first key that starts in the byte range.
fn descend(node: &Node, line: &Range<usize>, way: Way<'_>, found: &mut Option<NodePath>) {
    match &node.kind {
        Kind::Mapping { entries, .. } => {
            for entry in entries {
                let way = way.key(entry.name());
                if line.contains(&entry.start()) {
                    found.get_or_insert_with(|| way.path());
                    return;
                }
                if entry.start() < line.end && entry.end() >= line.start {
                    descend(&entry.value, line, way, found);
                }
            }
        }
        Kind::Sequence { items, .. } => {
            for (index, item) in items.iter().enumerate() {
                if item.outer_start() < line.end && item.outer_end() >= line.start {
                    descend(item, line, way.item(index), found);
                }
            }
        }
        Kind::Scalar { .. } | Kind::Alias { .. } => {}
    }
}

/// A step that borrows its key.
#[derive(Debug, Clone, Copy)]
pub enum BorrowedStep<'a> {
    Key(&'a str),
    Item(usize),
}

impl Step {
    fn as_borrowed(&self) -> BorrowedStep<'_> {
        match self {
            Self::Key(key) => BorrowedStep::Key(key),
            Self::Item(index) => BorrowedStep::Item(*index),
        }
    }
}

/// Returns the offset of a field or of its nearest ancestor; `None` if even the first segment is missing.
pub(crate) fn offset_of<'a>(
    root: &Node,
    steps: impl Iterator<Item = BorrowedStep<'a>>,
) -> Option<usize> {
    let mut node = root;
    let mut offset = None;
    for step in steps {
        let (start, next) = match (step, &node.kind) {
            (BorrowedStep::Key(key), Kind::Mapping { entries, .. }) => {
                // The last of duplicate keys wins.
                let found = entries
                    .iter()
                    .rev()
                    .find(|entry| !entry.merge && entry.name() == key);
                match found {
                    Some(entry) => (entry.start(), &entry.value),
                    None => break,
                }
            }
            (BorrowedStep::Item(index), Kind::Sequence { items, .. }) => match items.get(index) {
                Some(item) => (item.outer_start(), item),
                None => break,
            },
            _ => break,
        };
        offset = Some(start);
        node = next;
    }
    offset
}

#[cfg(test)]
mod tests {
    use super::*;

    fn path(text: &str) -> NodePath {
        let steps = text.split('/').map(|step| match step.parse() {
            Ok(index) => Step::Item(index),
            Err(_) => Step::Key(step.to_owned()),
        });
        NodePath(steps.collect())
    }

    #[test]
    fn fields_map_to_lines_and_back() {
        let text = "# head\na: 1\nlist:\n- x # first\n-\n  name: n\n  map: {k: v,\n    l: w}\ndot.ted:\n  deep: 1\n---\na: &x\n  b: 2\nc: *x\na: 3";
        let field_lines = FieldLines::read(text).unwrap();
        let line = |content: &str| {
            let at = text.lines().position(|line| line.contains(content));
            Some(u32::try_from(at.unwrap() + 1).unwrap())
        };
        for (field, content) in [
            ("a", "a: 1"),
            ("list", "list:"),
            ("list/0", "# first"),
            ("list/1/name", "name: n"),
            ("list/1/map/k", "k: v"),
            ("list/1/map/l", "l: w"),
            ("list/7", "list:"),
            ("dot.ted/missing/more", "dot.ted"),
            ("missing", "a: 1"),
        ] {
            assert_eq!(
                field_lines.line_of(0, &path(field)),
                line(content),
                "{field}"
            );
        }
        for (content, field) in [
            ("a: 1", Some("a")),
            ("name: n", Some("list[1].name")),
            ("{k: v", Some("list[1].map")),
            ("l: w", Some("list[1].map.l")),
            ("deep", Some("[\"dot.ted\"].deep")),
            ("# head", None),
            ("# first", None),
        ] {
            let found = field_lines.field_in(0, line(content).unwrap());
            let found = found.as_ref().map(ToString::to_string);
            assert_eq!(found.as_deref(), field, "{content}");
        }
        // The last of duplicate keys wins.
        assert_eq!(field_lines.field_in(1, line("&x").unwrap()), None);
        assert_eq!(
            field_lines.field_in(1, line("a: 3").unwrap()),
            Some(path("a"))
        );
        assert_eq!(field_lines.line_of(1, &path("a")), line("a: 3"));
        assert_eq!(field_lines.line_of(1, &path("c/b")), line("c: *x"));
        assert_eq!(field_lines.line_of(2, &path("a")), None);
    }

    #[test]
    fn a_path_displays_in_dotted_notation() {
        let root = Way::default();
        let metadata = root.key("metadata");
        let labels = metadata.key("labels");
        assert_eq!(
            labels.key("app.kubernetes.io/name").path().to_string(),
            "metadata.labels[\"app.kubernetes.io/name\"]"
        );
        assert_eq!(path("spec/ports/0/name").to_string(), "spec.ports[0].name");
        assert_eq!(NodePath::default().to_string(), "");
    }
}
