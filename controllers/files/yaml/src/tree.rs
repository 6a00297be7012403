//! The syntax tree: nodes with values and byte positions, built by `compose`.
//!
//! A document that is unsafe to edit is still parsed, so that its identity is known. The reason is in
//! [`Document::problem`].

use std::ops::Range;
use std::sync::Arc;

use serde_json::{Map, Value};

use super::event::Style;
use super::scalar::same;

/// One document of a text.
#[derive(Debug)]
pub struct Document {
    /// The bytes of `---`, with the directives before it; `None` where the document starts without.
    pub marker: Option<Range<usize>>,
    pub root: Node,
    /// The first construct that is unsafe to edit.
    pub problem: Option<Problem>,
}

impl Document {
    /// Returns whether it is empty or has only comments.
    pub fn is_empty(&self) -> bool {
        self.root.is_missing() && self.root.properties.is_none()
    }

    /// Returns whether it resolves to `value`.
    pub fn means(&self, value: &Value) -> bool {
        match self.problem {
            None => self.root.equals(value),
            // `equals` does not handle duplicate keys.
            Some(_) => same(&self.root.to_value(), value),
        }
    }

    /// Returns the bytes of its content.
    pub fn bytes<'a>(&self, text: &'a str) -> &'a str {
        &text[self.root.outer_start()..self.root.outer_end()]
    }

    /// Returns the offset of its content, or of its separator if it is empty.
    pub fn first_byte(&self) -> usize {
        match &self.marker {
            Some(marker) if self.is_empty() => marker.start,
            _ => self.root.outer_start(),
        }
    }
}

/// A construct that makes a document unsafe to edit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Problem {
    pub kind: ProblemKind,
    pub line: u32,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ProblemKind {
    #[error("duplicate key {key:?} in a mapping, first in line {first}")]
    DuplicateKey { key: String, first: u32 },
    #[error("a key is null")]
    NullKey,
    #[error("a key is not a scalar")]
    ComplexKey,
    #[error("a key is a number that is too large")]
    LargeKey,
    #[error("a key is written with '?'")]
    ExplicitKey,
    #[error("an alias has no anchor before it")]
    UnknownAlias,
    #[error("a tag is not a standard YAML tag")]
    UnknownTag,
    #[error("a value is binary")]
    Binary,
    #[error("a value does not match its tag")]
    WrongTag,
    #[error("a number cannot be written as JSON")]
    NotJson,
    #[error("a merge key has a value that cannot be merged")]
    BadMerge,
    #[error("a merge key overrides a key before it")]
    MergeCollision,
}

impl ProblemKind {
    /// Whether the document has a well-defined value nevertheless, and only editing it is unsafe.
    pub fn is_readable(&self) -> bool {
        matches!(
            self,
            Self::DuplicateKey { .. } | Self::ExplicitKey | Self::MergeCollision
        )
    }
}

/// A value in the text. `start..end` are its own bytes, without properties and without the line break.
#[derive(Debug)]
pub struct Node {
    pub kind: Kind,
    pub start: usize,
    pub end: usize,
    /// The bytes of anchor and tag.
    pub properties: Option<Range<usize>>,
    pub anchor: Option<String>,
    pub tagged: bool,
    /// Whether this subtree contains an alias or a merge key.
    pub has_alias: bool,
}

#[derive(Debug)]
pub enum Kind {
    Scalar {
        style: Style,
        text: String,
        /// The resolved value; `None` for a string.
        value: Option<Value>,
    },
    Mapping {
        flow: bool,
        entries: Vec<Entry>,
    },
    Sequence {
        flow: bool,
        items: Vec<Node>,
    },
    Alias {
        name: String,
        target: Arc<Value>,
    },
}

/// A key and its value.
#[derive(Debug)]
pub struct Entry {
    pub key: Node,
    /// The key as Kubernetes reads it, where that is not its text: `true` for `on`.
    pub renamed: Option<String>,
    /// Whether the key is a merge key, `<<`.
    pub merge: bool,
    /// The byte after the colon; `None` where a flow mapping has a key alone.
    pub colon: Option<usize>,
    pub value: Node,
}

impl Entry {
    /// Returns the key as Kubernetes reads it.
    pub fn name(&self) -> &str {
        match (&self.renamed, &self.key.kind) {
            (Some(name), _) => name,
            (None, Kind::Scalar { text, .. }) => text,
            (None, _) => "",
        }
    }

    fn into_named(self) -> (String, Node) {
        let name = match (self.renamed, self.key.kind) {
            (Some(name), _) => name,
            (None, Kind::Scalar { text, .. }) => text,
            (None, _) => String::new(),
        };
        (name, self.value)
    }

    pub fn start(&self) -> usize {
        self.key.outer_start()
    }

    pub fn end(&self) -> usize {
        if self.colon.is_none() {
            return self.key.end;
        }
        self.value.outer_end()
    }
}

impl Node {
    /// Returns the first byte, properties included.
    pub fn outer_start(&self) -> usize {
        self.properties
            .as_ref()
            .map_or(self.start, |range| range.start.min(self.start))
    }

    /// Returns the end, also of a node that has properties and no content.
    pub fn outer_end(&self) -> usize {
        self.properties
            .as_ref()
            .map_or(self.end, |range| range.end.max(self.end))
    }

    /// Returns whether the value is omitted, as in `key:`.
    pub fn is_missing(&self) -> bool {
        self.start == self.end
            && matches!(
                self.kind,
                Kind::Scalar {
                    style: Style::Plain,
                    ..
                }
            )
    }

    /// Returns whether the node is a block mapping or block sequence.
    pub fn is_block_collection(&self) -> bool {
        match &self.kind {
            Kind::Mapping { flow, .. } | Kind::Sequence { flow, .. } => !flow,
            Kind::Scalar { .. } | Kind::Alias { .. } => false,
        }
    }

    /// Returns the value, with aliases and merge keys resolved.
    pub fn to_value(&self) -> Value {
        match &self.kind {
            Kind::Scalar { text, value, .. } => match value {
                Some(value) => value.clone(),
                None => Value::String(text.clone()),
            },
            Kind::Alias { target, .. } => Value::clone(target),
            Kind::Sequence { items, .. } => {
                Value::Array(items.iter().map(Self::to_value).collect())
            }
            Kind::Mapping { entries, .. } => {
                let mut map = Map::new();
                for entry in entries {
                    if entry.merge {
                        merge_into(&mut map, entry.value.to_value());
                    } else {
                        map.insert(entry.name().to_owned(), entry.value.to_value());
                    }
                }
                Value::Object(map)
            }
        }
    }

    /// Like [`Self::to_value`], without copying strings.
    pub fn into_value(self) -> Value {
        match self.kind {
            Kind::Scalar { text, value, .. } => value.unwrap_or(Value::String(text)),
            Kind::Alias { target, .. } => Value::clone(&target),
            Kind::Sequence { items, .. } => {
                Value::Array(items.into_iter().map(Self::into_value).collect())
            }
            Kind::Mapping { entries, .. } => {
                let mut map = Map::new();
                for entry in entries {
                    let merge = entry.merge;
                    let (name, value) = entry.into_named();
                    if merge {
                        merge_into(&mut map, value.into_value());
                    } else {
                        map.insert(name, value.into_value());
                    }
                }
                Value::Object(map)
            }
        }
    }

    /// Compares the node with a value without converting it. The node must have no duplicate keys.
    pub fn equals(&self, other: &Value) -> bool {
        match (&self.kind, other) {
            (Kind::Scalar { text, value, .. }, other) => match value {
                Some(value) => same(value, other),
                None => other.as_str() == Some(text),
            },
            (Kind::Alias { target, .. }, other) => same(target, other),
            (Kind::Sequence { items, .. }, Value::Array(others)) => {
                items.len() == others.len()
                    && items
                        .iter()
                        .zip(others)
                        .all(|(item, other)| item.equals(other))
            }
            (Kind::Mapping { entries, .. }, Value::Object(others)) => {
                if entries.iter().any(|entry| entry.merge) {
                    return same(&self.to_value(), other);
                }
                entries.len() == others.len()
                    && entries.iter().all(|entry| {
                        others
                            .get(entry.name())
                            .is_some_and(|other| entry.value.equals(other))
                    })
            }
            (Kind::Sequence { .. } | Kind::Mapping { .. }, _) => false,
        }
    }
}

/// Merges a mapping or a list of mappings. Existing keys win.
pub(crate) fn merge_into(map: &mut Map<String, Value>, merged: Value) {
    match merged {
        Value::Object(merged) => {
            for (key, value) in merged {
                map.entry(key).or_insert(value);
            }
        }
        Value::Array(list) => list.into_iter().for_each(|merged| merge_into(map, merged)),
        _ => {}
    }
}
