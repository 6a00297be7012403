//! Builds documents with byte positions from parser events.
//!
//! Event ranges are not value ranges: a block ends at its last line, anchors and tags are not part of the value,
//! and a missing value is located after its colon. This module corrects the ranges and resolves scalars, keys and
//! aliases.

use std::collections::{HashMap, HashSet};
use std::ops::Range;
use std::sync::Arc;

use serde_json::{Map, Value};

use super::chomping::keeps_blank_end;
use super::event::{Event, Events, LibyamlEvents, Lines, Properties, Style, SyntaxError, line_of};
use super::extent::{block_scalar_end, properties_end};
use super::scalar::{Meaning, format_float_key, resolve};
use super::tag;
use super::text::{BYTE_ORDER_MARK, line_end, skip_trivia};
use super::tree::{Document, Entry, Kind, Node, Problem, ProblemKind, merge_into};

/// Deeper nesting is refused, so that no text can exhaust the stack.
const MAX_DEPTH: usize = 200;
/// The maximum number of nodes, including expanded aliases and anchored copies. It bounds memory use.
const MAX_NODES: usize = 2_000_000;
const TOO_MANY_NODES: &str = "it contains too many values once aliases are expanded";
/// Aliases may expand the input to this multiple of its size...
const MAX_EXPANSION: usize = 8;
/// ...or this many bytes, whichever is more.
const MIN_EXPANDED_BYTES: usize = 4 << 20;

/// Reads every document of a text that has no byte order mark and ends with a line break. `padded` says that
/// the last line break was added, so that a block scalar at the end does not gain it.
pub(crate) fn parse(text: &str, padded: bool) -> Result<Vec<Document>, SyntaxError> {
    parse_as(text, padded, |document| document)
}

/// Like [`parse`], but converts each document at once, so that only one tree is in memory at a time.
pub(crate) fn parse_as<T>(
    text: &str,
    padded: bool,
    convert: impl FnMut(Document) -> T,
) -> Result<Vec<T>, SyntaxError> {
    parse_within(text, padded, MAX_NODES, convert)
}

/// Returns whether a text has more keys and values than this, with its aliases expanded. It reads no further.
pub fn has_more_nodes(text: &str, limit: usize) -> bool {
    let prepared = crate::text::Prepared::new(text);
    parse_within(&prepared.body, prepared.padded, limit, drop)
        .is_err_and(|it| it.problem == TOO_MANY_NODES)
}

fn parse_within<T>(
    text: &str,
    padded: bool,
    nodes: usize,
    mut convert: impl FnMut(Document) -> T,
) -> Result<Vec<T>, SyntaxError> {
    if let Some(offset) = text.find(BYTE_ORDER_MARK) {
        // Readers disagree whether it is part of a key, a separator or nothing.
        return Err(SyntaxError {
            line: line_of(text, offset),
            problem: "a byte order mark appears after the start of the file".to_owned(),
        });
    }
    let mut builder = Builder {
        text,
        padded,
        events: LibyamlEvents::new(text),
        lines: Lines::new(text),
        anchors: HashMap::new(),
        problem: None,
        size: Size {
            nodes: MAX_NODES.saturating_sub(nodes),
            bytes: 0,
        },
    };
    let mut documents = Vec::new();
    loop {
        let (event, range) = builder.events.next()?;
        match event {
            Event::StreamEnd => return Ok(documents),
            Event::DocumentStart { explicit } => {
                documents.push(convert(builder.document(explicit.then_some(range))?));
            }
            _ => return Err(builder.error(range.start, "a document was expected")),
        }
    }
}

/// Up to this many keys are compared pairwise, which is faster than hashing them.
const SMALL_MAPPING: usize = 16;

struct Builder<'a, E = LibyamlEvents<'a>> {
    text: &'a str,
    padded: bool,
    events: E,
    lines: Lines<'a>,
    anchors: HashMap<String, Option<Anchored>>,
    /// The first problem of the document, and where it is.
    problem: Option<(ProblemKind, usize)>,
    size: Size,
}

/// The size of a value with its aliases expanded.
#[derive(Clone, Copy, Default)]
struct Size {
    nodes: usize,
    /// Total length of its scalars.
    bytes: usize,
}

impl Size {
    fn since(self, earlier: Self) -> Self {
        Self {
            nodes: self.nodes - earlier.nodes,
            bytes: self.bytes - earlier.bytes,
        }
    }
}

/// The value of an anchor.
#[derive(Clone)]
struct Anchored {
    value: Arc<Value>,
    weight: Size,
}

impl<E: Events> Builder<'_, E> {
    fn error(&self, offset: usize, problem: &str) -> SyntaxError {
        SyntaxError {
            line: line_of(self.text, offset),
            problem: problem.to_owned(),
        }
    }

    /// Records a problem. A document reports its first, but prefers one that makes it unreadable.
    fn problem(&mut self, kind: ProblemKind, offset: usize) {
        let is_worse =
            |(first, _): &(ProblemKind, usize)| first.is_readable() && !kind.is_readable();
        if self.problem.as_ref().is_none_or(is_worse) {
            self.problem = Some((kind, offset));
        }
    }

    fn document(&mut self, marker: Option<Range<usize>>) -> Result<Document, SyntaxError> {
        self.anchors.clear();
        let (event, range) = self.events.next()?;
        let root = self.node(event, range, 0)?;
        let (event, range) = self.events.next()?;
        if event != Event::DocumentEnd {
            return Err(self.error(range.start, "the end of the document was expected"));
        }
        let problem = self.problem.take().map(|(kind, offset)| Problem {
            kind,
            line: self.lines.line_of(offset),
        });
        Ok(Document {
            marker,
            root,
            problem,
        })
    }

    fn count(&mut self, size: Size, offset: usize) -> Result<(), SyntaxError> {
        self.size.nodes += size.nodes;
        self.size.bytes += size.bytes;
        let limit = (self.text.len() * MAX_EXPANSION).max(MIN_EXPANDED_BYTES);
        if self.size.bytes > limit {
            let problem = format!("its aliases expand to more than {} MiB", limit >> 20);
            return Err(self.error(offset, &problem));
        }
        if self.size.nodes > MAX_NODES {
            return Err(self.error(offset, TOO_MANY_NODES));
        }
        Ok(())
    }

    fn node(
        &mut self,
        event: Event,
        range: Range<usize>,
        depth: usize,
    ) -> Result<Node, SyntaxError> {
        if depth > MAX_DEPTH {
            return Err(self.error(range.start, "it is nested too deeply"));
        }
        let bytes = match &event {
            Event::Scalar { text, .. } => text.len(),
            _ => 0,
        };
        self.count(Size { nodes: 1, bytes }, range.start)?;
        match event {
            Event::Alias(name) => self.alias(name, range),
            Event::Scalar {
                properties,
                text,
                style,
            } => Ok(self.scalar(properties, text, style, range)?),
            Event::SequenceStart { properties, flow } => {
                self.sequence(properties, flow, range, depth)
            }
            Event::MappingStart { properties, flow } => {
                self.mapping(properties, flow, range, depth)
            }
            Event::StreamEnd
            | Event::DocumentStart { .. }
            | Event::DocumentEnd
            | Event::SequenceEnd
            | Event::MappingEnd => Err(self.error(range.start, "a value was expected")),
        }
    }

    fn alias(&mut self, name: String, range: Range<usize>) -> Result<Node, SyntaxError> {
        let target = match self.anchors.get(&name).cloned().flatten() {
            Some(anchored) => {
                self.count(anchored.weight, range.start)?;
                anchored.value
            }
            None => {
                self.problem(ProblemKind::UnknownAlias, range.start);
                Arc::new(Value::Null)
            }
        };
        Ok(Node {
            kind: Kind::Alias { name, target },
            start: range.start,
            end: range.end,
            properties: None,
            anchor: None,
            tagged: false,
            has_alias: true,
        })
    }

    /// Returns the range of a node's anchor and tag, and the offset of its content.
    fn split_properties(
        &self,
        properties: &Properties,
        range: &Range<usize>,
    ) -> (Option<Range<usize>>, usize) {
        if properties.anchor.is_none() && properties.tag.is_none() {
            return (None, range.start);
        }
        let end = properties_end(self.text, range.start);
        (Some(range.start..end), skip_trivia(self.text, end))
    }

    fn scalar(
        &mut self,
        properties: Properties,
        mut text: String,
        style: Style,
        range: Range<usize>,
    ) -> Result<Node, SyntaxError> {
        let (bytes, mut start) = self.split_properties(&properties, &range);
        let mut end = range.end;
        if style == Style::Plain && text.is_empty() {
            start = bytes.as_ref().map_or(range.start, |bytes| bytes.end);
            end = start;
        }
        if style.is_block() {
            self.trim_padding(&mut text, start, range.end)?;
            end = block_scalar_end(self.text, start, range.end);
        }
        let value = self.scalar_value(properties.tag.as_deref(), &text, style, start);
        let bytes_of_text = text.len();
        let node = Node {
            kind: Kind::Scalar { style, text, value },
            start,
            end,
            properties: bytes,
            anchor: properties.anchor,
            tagged: properties.tag.is_some(),
            has_alias: false,
        };
        self.close_anchor(
            &node,
            Size {
                nodes: 1,
                bytes: bytes_of_text,
            },
        )?;
        Ok(node)
    }

    /// Removes the line break that padding added to a final block scalar.
    fn trim_padding(&self, text: &mut String, start: usize, end: usize) -> Result<(), SyntaxError> {
        if !self.padded || end < self.text.len() {
            return Ok(());
        }
        let body = self.text.trim_end_matches(['\n', '\r']);
        let last_line = body.rsplit('\n').next().unwrap_or_default();
        let is_padded = match body.get(start..) {
            Some(block) if last_line.trim().is_empty() => keeps_blank_end(block, text),
            block => block.map(|_| true),
        };
        let Some(is_padded) = is_padded else {
            return Err(self.error(
                self.text.len(),
                "it ends in a blank line without a line break",
            ));
        };
        // The parser treats a lone carriage return as a line break; our line helpers do not.
        if body
            .get(start..)
            .is_some_and(|block| block.replace("\r\n", "").contains('\r'))
        {
            return Err(self.error(
                self.text.len(),
                "it ends in a block scalar with a carriage return and no line break",
            ));
        }
        if is_padded && line_end(self.text, start) < body.len() && text.ends_with('\n') {
            text.pop();
        }
        Ok(())
    }

    fn scalar_value(
        &mut self,
        tag: Option<&str>,
        text: &str,
        style: Style,
        offset: usize,
    ) -> Option<Value> {
        let Some(tag) = tag else {
            return match style {
                Style::Plain => self.plain_value(text, offset),
                _ => None,
            };
        };
        let (value, problem) = tag::read_scalar(tag, text);
        if let Some(problem) = problem {
            self.problem(problem, offset);
        }
        value
    }

    /// Resolves a plain scalar. Returns `None` for a string.
    fn plain_value(&mut self, text: &str, offset: usize) -> Option<Value> {
        match resolve(text) {
            Meaning::Text => None,
            Meaning::Value(value) => Some(value),
            Meaning::NotJson => {
                self.problem(ProblemKind::NotJson, offset);
                Some(Value::Null)
            }
        }
    }

    fn check_collection_tag(&mut self, tag: Option<&str>, names: &[&str], offset: usize) {
        if tag.is_some_and(|tag| !tag::fits_collection(tag, names)) {
            self.problem(ProblemKind::UnknownTag, offset);
        }
    }

    /// Marks an anchor as open: an alias to it inside its own node has no value.
    fn open_anchor(&mut self, properties: &Properties) {
        if let Some(anchor) = &properties.anchor {
            self.anchors.insert(anchor.clone(), None);
        }
    }

    /// Records the value of an anchored node for its aliases.
    fn close_anchor(&mut self, node: &Node, weight: Size) -> Result<(), SyntaxError> {
        let Some(anchor) = &node.anchor else {
            return Ok(());
        };
        self.count(weight, node.start)?;
        let value = Arc::new(node.to_value());
        self.anchors
            .insert(anchor.clone(), Some(Anchored { value, weight }));
        Ok(())
    }

    fn sequence(
        &mut self,
        properties: Properties,
        flow: bool,
        range: Range<usize>,
        depth: usize,
    ) -> Result<Node, SyntaxError> {
        let (bytes, start) = self.split_properties(&properties, &range);
        self.check_collection_tag(properties.tag.as_deref(), tag::OF_SEQUENCE, start);
        self.open_anchor(&properties);
        let size_before = self.size;
        let mut items: Vec<Node> = Vec::new();
        let end = loop {
            let (event, range) = self.events.next()?;
            if event == Event::SequenceEnd {
                break range.end;
            }
            items.push(self.node(event, range, depth + 1)?);
        };
        let last = items.last().map_or(start, Node::outer_end);
        let has_alias = items.iter().any(|item| item.has_alias);
        let node = Node {
            start,
            end: if flow { end } else { last },
            kind: Kind::Sequence { flow, items },
            properties: bytes,
            anchor: properties.anchor,
            tagged: properties.tag.is_some(),
            has_alias,
        };
        self.close_anchor(&node, self.size.since(size_before))?;
        Ok(node)
    }

    fn mapping(
        &mut self,
        properties: Properties,
        flow: bool,
        range: Range<usize>,
        depth: usize,
    ) -> Result<Node, SyntaxError> {
        let (bytes, start) = self.split_properties(&properties, &range);
        self.check_collection_tag(properties.tag.as_deref(), tag::OF_MAPPING, start);
        self.open_anchor(&properties);
        let size_before = self.size;
        let mut entries: Vec<Entry> = Vec::new();
        let end = loop {
            let (event, range) = self.events.next()?;
            if event == Event::MappingEnd {
                break range.end;
            }
            let before = entries.last().map_or(start, Entry::end);
            let entry = self.entry(event, range, before, depth)?;
            entries.push(entry);
        };
        self.check_keys(&entries);
        let last = entries.last().map_or(start, Entry::end);
        let braced = flow && self.text[start..].starts_with('{');
        let has_alias = entries
            .iter()
            .any(|entry| entry.merge || entry.key.has_alias || entry.value.has_alias);
        let node = Node {
            start,
            end: if braced { end } else { last },
            kind: Kind::Mapping { flow, entries },
            properties: bytes,
            anchor: properties.anchor,
            tagged: properties.tag.is_some(),
            has_alias,
        };
        self.close_anchor(&node, self.size.since(size_before))?;
        Ok(node)
    }

    fn entry(
        &mut self,
        event: Event,
        range: Range<usize>,
        before: usize,
        depth: usize,
    ) -> Result<Entry, SyntaxError> {
        let merge = matches!(&event, Event::Scalar { properties, text, style }
            if tag::is_merge_key(properties.tag.as_deref(), text, *style));
        let key = self.node(event, range, depth + 1)?;
        let lead = &self.text[before.min(key.outer_start())..key.outer_start()];
        if is_explicit_key(lead) {
            self.problem(ProblemKind::ExplicitKey, key.start);
        }
        let renamed = self.key_name(&key);
        let colon = self.colon_after(&key);
        let (event, range) = self.events.next()?;
        let value = self.node(event, range, depth + 1)?;
        if merge && !can_merge(&value.to_value()) {
            self.problem(ProblemKind::BadMerge, value.start);
        }
        Ok(Entry {
            key,
            renamed,
            merge,
            colon,
            value,
        })
    }

    fn colon_after(&self, key: &Node) -> Option<usize> {
        let at = skip_trivia(self.text, key.outer_end());
        self.text[at..].starts_with(':').then_some(at + 1)
    }

    /// Returns the key as Kubernetes reads it, where that is not its text.
    fn key_name(&mut self, key: &Node) -> Option<String> {
        let value = match &key.kind {
            Kind::Scalar { value, .. } => value.as_ref(),
            Kind::Alias { target, .. } if !target.is_array() && !target.is_object() => {
                Some(&**target)
            }
            Kind::Alias { .. } | Kind::Mapping { .. } | Kind::Sequence { .. } => {
                self.problem(ProblemKind::ComplexKey, key.start);
                return None;
            }
        };
        let name = match value {
            None => return None,
            Some(Value::String(text)) => text.clone(),
            Some(Value::Bool(flag)) => flag.to_string(),
            Some(Value::Number(number)) if number.is_f64() => {
                format_float_key(number.as_f64().unwrap_or_default())
            }
            Some(Value::Number(number)) => {
                if number.as_i64().is_none() {
                    self.problem(ProblemKind::LargeKey, key.start);
                }
                number.to_string()
            }
            Some(Value::Null | Value::Array(_) | Value::Object(_)) => {
                // An infinity is a legal key, and has been reported already.
                self.problem(ProblemKind::NullKey, key.start);
                return None;
            }
        };
        Some(name)
    }

    /// Reports a duplicate key, or one that a later merge key overrides.
    fn check_keys(&mut self, entries: &[Entry]) {
        for (index, entry) in entries.iter().enumerate().filter(|(_, entry)| entry.merge) {
            let mut merged = Map::new();
            merge_into(&mut merged, entry.value.to_value());
            let overrides = |before: &Entry| !before.merge && merged.contains_key(before.name());
            if entries[..index].iter().any(overrides) {
                self.problem(ProblemKind::MergeCollision, entry.key.start);
            }
        }
        if let Some((first, second)) = first_duplicate(entries)
            && self.problem.is_none()
        {
            let kind = ProblemKind::DuplicateKey {
                key: second.name().to_owned(),
                first: line_of(self.text, first.key.start),
            };
            self.problem(kind, second.key.start);
        }
    }
}

/// Returns both entries of the first duplicate key.
fn first_duplicate(entries: &[Entry]) -> Option<(&Entry, &Entry)> {
    let same_key = |a: &Entry, b: &Entry| a.merge == b.merge && a.name() == b.name();
    let second = if entries.len() <= SMALL_MAPPING {
        let mut indexes = 1..entries.len();
        indexes.find(|index| {
            let before = &entries[..*index];
            before.iter().any(|other| same_key(other, &entries[*index]))
        })
    } else {
        let mut names = HashSet::with_capacity(entries.len());
        let mut entries = entries.iter();
        entries.position(|entry| !names.insert((entry.name(), entry.merge)))
    }?;
    let second = &entries[second];
    let first = entries.iter().find(|entry| same_key(entry, second))?;
    Some((first, second))
}

fn can_merge(value: &Value) -> bool {
    match value {
        Value::Object(_) => true,
        Value::Array(list) => list.iter().all(Value::is_object),
        _ => false,
    }
}

/// Returns whether the text before a key ends in the explicit key indicator `?`.
fn is_explicit_key(lead: &str) -> bool {
    let last = lead
        .rsplit('\n')
        .next()
        .unwrap_or_default()
        .trim_start_matches(['-', ' ', '\t', ',', '{', '[']);
    last.starts_with('?')
}
