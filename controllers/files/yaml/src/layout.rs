//! Detects the style of a document, so that new lines match it.

use super::event::Style;
use super::text::column;
use super::tree::{Entry, Kind, Node};

/// The formatting style of a document.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Layout {
    /// The line break.
    pub(crate) eol: &'static str,
    /// Columns from a key to the keys below it.
    pub(crate) step: usize,
    /// Columns from a key to the dashes of the list below it.
    pub(crate) list_offset: usize,
    /// The quotes that the document prefers, where it uses any.
    pub(crate) quote: Option<Quote>,
    /// Whether multi-line strings may use block scalars.
    pub(crate) blocks: bool,
    /// Whether the document is JSON, which every edit must keep valid.
    pub(crate) json: bool,
}

/// A kind of quotes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Quote {
    Single,
    Double,
}

/// The style shared by all items of a list, which new items follow.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ItemStyle {
    /// No common style.
    Mixed,
    /// Quoted scalars.
    Quoted(Quote),
    /// Single-line flow collections.
    Flow {
        /// Whether the keys are in double quotes.
        json: bool,
    },
}

impl Layout {
    /// The style of new documents.
    pub(crate) fn canonical() -> Self {
        Self {
            eol: "\n",
            step: 2,
            list_offset: 2,
            quote: None,
            blocks: true,
            json: false,
        }
    }

    /// Detects a document's style, falling back to the canonical one.
    pub(crate) fn of(text: &str, eol: &'static str, root: &Node) -> Self {
        let mut counts = StyleCounts::default();
        counts.count_styles(text, root, 0);
        let canonical = Self::canonical();
        let usual_offset = majority(&counts.list_offsets);
        let step = majority(&counts.steps)
            .or(usual_offset)
            .unwrap_or(canonical.step);
        let list_offset = if counts.indentless > counts.list_offsets.len() {
            0
        } else {
            usual_offset.unwrap_or(step)
        };
        let quote = match (counts.single, counts.double) {
            (0, 0) => None,
            (single, double) if single > double => Some(Quote::Single),
            _ => Some(Quote::Double),
        };
        Self {
            eol,
            step,
            list_offset,
            quote,
            blocks: true,
            json: is_json(root),
        }
    }
}

/// Whether a document is a JSON object, or a JSON array that starts with one.
fn is_json(root: &Node) -> bool {
    match &root.kind {
        Kind::Mapping { flow, entries } => *flow && super::flow::is_json(entries),
        Kind::Sequence { flow, items } => *flow && items.first().is_some_and(is_json),
        Kind::Scalar { .. } | Kind::Alias { .. } => false,
    }
}

#[derive(Default)]
struct StyleCounts {
    steps: Vec<usize>,
    indentless: usize,
    list_offsets: Vec<usize>,
    single: usize,
    double: usize,
}

impl StyleCounts {
    fn count_styles(&mut self, text: &str, node: &Node, parent: usize) {
        match &node.kind {
            Kind::Scalar { style, .. } => match style {
                Style::Single => self.single += 1,
                Style::Double => self.double += 1,
                Style::Plain | Style::Literal | Style::Folded => {}
            },
            Kind::Alias { .. } => {}
            Kind::Sequence { items, flow } => {
                let indent = if *flow {
                    parent
                } else {
                    column(text, node.start)
                };
                for item in items {
                    self.count_styles(text, item, indent);
                }
            }
            Kind::Mapping { entries, flow } => {
                let indent = if *flow {
                    parent
                } else {
                    column(text, node.start)
                };
                for entry in entries {
                    if !flow {
                        self.count_indentation(text, entry, indent);
                    }
                    self.count_styles(text, &entry.key, indent);
                    self.count_styles(text, &entry.value, indent);
                }
            }
        }
    }

    /// Records the indentation of a value relative to its key.
    fn count_indentation(&mut self, text: &str, entry: &Entry, indent: usize) {
        if !entry.value.is_block_collection() {
            return;
        }
        let below = column(text, entry.value.start);
        if matches!(entry.value.kind, Kind::Mapping { .. }) {
            if below > indent {
                self.steps.push(below - indent);
            }
        } else if below > indent {
            self.list_offsets.push(below - indent);
        } else {
            self.indentless += 1;
        }
    }
}

/// Returns the most frequent number; the smallest wins a tie.
fn majority(numbers: &[usize]) -> Option<usize> {
    let count = |number: usize| numbers.iter().filter(|other| **other == number).count();
    let mut distinct: Vec<usize> = numbers.to_vec();
    distinct.sort_unstable();
    distinct.dedup();
    distinct
        .into_iter()
        .max_by_key(|number| (count(*number), std::cmp::Reverse(*number)))
}
