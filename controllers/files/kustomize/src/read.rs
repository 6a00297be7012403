//! Parses manifests as kustomize does: YAML or JSON, with aliases, merge keys and `List` objects expanded, and the
//! position of every value.
//!
//! Input that kustomize reads in a surprising way (a silently dropped document, a key that turns into another) is
//! refused.

use std::collections::btree_map::Entry as Slot;
use std::collections::{BTreeMap, HashMap, VecDeque};

use serde_json::Value;

use super::folded::refold;
use super::lines::{LineIndex, offset};
use super::manifest::{Manifests, Unreadable, take_apart, whole};
use super::node::{Content, FileId, Node, Site, Supplier};
use super::operations::Operation;
use super::parse::Inline;
use super::scalar::{Moment, moment, resolve};
use yaml::encoding::{self, Utf16};
use yaml::{Document, Entry, Kind, Meaning, Style};

/// What the documents are read for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// They are objects.
    Objects,
    /// They are patches, in which null takes something away.
    Patches,
}

/// Reads the objects of a file.
pub(crate) fn manifests(
    bytes: &[u8],
    file: FileId,
    purpose: Purpose,
) -> Result<Manifests, Unreadable> {
    let text = encoding::decode(bytes).ok_or_else(|| whole("the file is not UTF-8"))?;
    let source = Source {
        file,
        at: 0,
        lines: 0,
        is_utf16: Utf16::of(bytes).is_some(),
    };
    read(&text, source, purpose)
}

/// Reads a patch that is written inside a kustomization.
pub(crate) fn inline_patch(inline: &Inline, file: FileId) -> Result<Manifests, Unreadable> {
    let source = Source {
        file,
        at: inline.at as usize,
        lines: inline.line - 1,
        is_utf16: false,
    };
    read(&inline.text, source, Purpose::Patches)
}

/// Where a text comes from.
#[derive(Clone, Copy)]
struct Source {
    file: FileId,
    /// How many bytes and lines of the file precede the text.
    at: usize,
    lines: u32,
    is_utf16: bool,
}

fn read(text: &str, source: Source, purpose: Purpose) -> Result<Manifests, Unreadable> {
    let composed = yaml::compose(text).map_err(|error| Unreadable {
        line: source.lines + error.line,
        field: None,
        message: format!("the file does not parse: {}", error.problem),
    })?;
    let mut reader = Reader {
        text: &composed.body,
        lines: LineIndex::new(&composed.body),
        before: source.at + composed.before,
        lines_before: source.lines,
        file: source.file,
        purpose,
        rewrites: false,
        open: 0,
        anchors: HashMap::new(),
        empties: Vec::new(),
    };
    let mut found = VecDeque::new();
    let is_alone = composed.documents.len() == 1;
    if purpose == Purpose::Patches
        && let Some(first) = composed.documents.first()
        && let Kind::Sequence { items, .. } = &first.root.kind
        && !items.is_empty()
    {
        // Kustomize ignores further documents.
        return reader.operations(first, items);
    }
    if source.is_utf16 && composed.documents.iter().skip(1).any(|it| !it.is_empty()) {
        return Err(whole(
            "it is UTF-16 with several documents, of which kustomize reads only the first",
        ));
    }
    for (index, document) in composed.documents.into_iter().enumerate() {
        reader.check_marker(index, &document)?;
        reader.anchors.clear();
        reader.rewrites = is_rewritten(&document, is_alone);
        let line = reader.line(document.root.start);
        let node = reader.value(document.root, ValuePosition::Object)?;
        found.push_back((offset(index), None, line, node));
    }
    Ok(Manifests {
        list: take_apart(found, purpose)?,
        empties: reader.empties,
        operations: Vec::new(),
    })
}

/// Whether kustomize round-trips a document through JSON. It does so for lists of objects, except a plain `List` that
/// is alone in its file.
fn is_rewritten(document: &Document, is_alone: bool) -> bool {
    let Kind::Mapping { entries, .. } = &document.root.kind else {
        return false;
    };
    let kind = entries.iter().find(|entry| entry.name() == "kind");
    let kind = kind.and_then(|entry| match &entry.value.kind {
        Kind::Scalar { text, .. } => Some(text.as_str()),
        Kind::Mapping { .. } | Kind::Sequence { .. } | Kind::Alias { .. } => None,
    });
    let is_list = kind.is_some_and(|kind| kind.ends_with("List"))
        && entries.iter().any(|entry| entry.name() == "items");
    is_list && !(is_alone && matches!(kind, Some("List" | "ResourceList")))
}

/// The position of a value in an object, where that affects parsing.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ValuePosition {
    /// It is an object.
    Object,
    /// It is the items of a list of objects.
    Items,
    Metadata,
    Annotations,
    /// It is the value of an annotation, which is always a text.
    Annotation,
    Elsewhere,
}

impl ValuePosition {
    fn below(self, key: &str, is_list: bool) -> Self {
        match (self, key) {
            (Self::Object, "metadata") => Self::Metadata,
            (Self::Object, "items") if is_list => Self::Items,
            (Self::Metadata, "annotations") => Self::Annotations,
            (Self::Annotations, _) => Self::Annotation,
            _ => Self::Elsewhere,
        }
    }
}

struct Reader<'a> {
    text: &'a str,
    lines: LineIndex,
    before: usize,
    lines_before: u32,
    file: FileId,
    purpose: Purpose,
    /// Whether what is read now is written as JSON in between, so that no style of YAML is left.
    rewrites: bool,
    /// How many braces and brackets are open.
    open: usize,
    anchors: HashMap<String, Node>,
    empties: Vec<Site>,
}

impl Reader<'_> {
    fn line(&self, at: usize) -> u32 {
        self.lines_before + self.lines.line_of(offset(at))
    }

    /// Reads the items of a document as a JSON 6902 patch.
    fn operations(
        &self,
        document: &Document,
        items: &[yaml::Node],
    ) -> Result<Manifests, Unreadable> {
        let at = document.root.start;
        if let Some(problem) = document
            .problem
            .as_ref()
            .filter(|it| !it.kind.is_readable())
        {
            return Err(self.error(at, problem.kind.to_string()));
        }
        if self.text.trim_start().starts_with('[') && !encoding::is_json(self.text) {
            return Err(self.error(at, "a patch that starts with a bracket must be JSON"));
        }
        let operations = items.iter().map(|item| {
            let operation = Operation::read(item, self.line(item.start), &|at| self.supplier(at));
            operation.map_err(|problem| self.error(item.start, problem))
        });
        Ok(Manifests {
            operations: operations.collect::<Result<_, _>>()?,
            ..Manifests::default()
        })
    }

    fn error(&self, at: usize, message: impl Into<String>) -> Unreadable {
        Unreadable {
            line: self.line(at),
            field: None,
            message: message.into(),
        }
    }

    fn site(&self, at: usize) -> Site {
        Site {
            file: self.file,
            at: offset(self.before + at),
        }
    }

    fn supplier(&self, at: usize) -> Supplier {
        let site = self.site(at);
        match self.purpose {
            Purpose::Objects => Supplier::Document(site),
            Purpose::Patches => Supplier::Patch(site),
        }
    }

    /// Refuses separators that kustomize reads in another way.
    fn check_marker(&self, index: usize, document: &Document) -> Result<(), Unreadable> {
        let at = document.root.start;
        let Some(marker) = &document.marker else {
            return match index {
                0 => Ok(()),
                _ => Err(self.error(at, "a document without a separator, which kustomize drops")),
            };
        };
        if self.text[marker.clone()].starts_with('%') {
            return Err(self.error(marker.start, "a directive, which kustomize does not read"));
        }
        let rest = self.text[marker.end..].lines().next().unwrap_or_default();
        let rest = rest.trim();
        if index > 0 && !rest.is_empty() && !rest.starts_with('#') {
            return Err(self.error(
                marker.start,
                "content on the same line as a document separator",
            ));
        }
        Ok(())
    }

    fn value(&mut self, node: yaml::Node, place: ValuePosition) -> Result<Node, Unreadable> {
        let at = node.start;
        let supplier = self.supplier(at);
        let anchor = node.anchor;
        let tag = match &node.properties {
            Some(properties) if node.tagged => Tag::read(&self.text[properties.clone()])
                .ok_or_else(|| self.error(at, "a custom YAML tag"))?,
            _ => Tag::None,
        };
        let content = match node.kind {
            Kind::Alias { name, .. } => {
                return match self.anchors.get(&name) {
                    Some(node) => Ok(in_place(node.clone(), place)),
                    None => {
                        Err(self.error(at, "an alias refers to an undefined or enclosing anchor"))
                    }
                };
            }
            Kind::Scalar { style, text, .. } => self.scalar(style, text, tag, place, at)?,
            Kind::Sequence { items, flow } => {
                self.open += usize::from(flow);
                let place = match place {
                    ValuePosition::Items => ValuePosition::Object,
                    _ => ValuePosition::Elsewhere,
                };
                let items = items.into_iter().map(|item| self.value(item, place));
                let items = items.collect::<Result<_, _>>()?;
                self.open -= usize::from(flow);
                Content::Sequence(items)
            }
            Kind::Mapping { entries, flow } => {
                if flow && !self.rewrites {
                    self.note_empties(&entries);
                }
                self.open += usize::from(flow);
                let fields = self.mapping(entries, place)?;
                self.open -= usize::from(flow);
                fields
            }
        };
        let node = in_place(Node { supplier, content }, place);
        if let Some(anchor) = anchor {
            self.anchors.insert(anchor, node.clone());
        }
        Ok(node)
    }

    /// Records implicit nulls.
    fn note_empties(&mut self, entries: &[Entry]) {
        for entry in entries {
            if entry.value.is_missing() && !entry.value.tagged {
                self.empties.push(self.site(entry.value.start));
            }
        }
    }

    fn scalar(
        &self,
        style: Style,
        text: String,
        tag: Tag,
        place: ValuePosition,
        at: usize,
    ) -> Result<Content, Unreadable> {
        if style.is_block() && text.starts_with('\t') {
            return Err(self.error(
                at,
                "a block scalar that begins with a tab: put it in quotes",
            ));
        }
        let plain = style == Style::Plain && tag == Tag::None;
        let is_null = plain && resolve(&text) == Meaning::Value(Value::Null);
        let stays_null = is_null && (self.purpose == Purpose::Patches || text.is_empty());
        if place == ValuePosition::Annotation && !stays_null && !self.rewrites {
            return Ok(Content::Scalar(Value::String(text)));
        }
        let meaning = match tag {
            // Between braces or brackets kustomize writes what has a colon in quotes, also a time of day.
            Tag::None if plain && self.open > 0 && !self.rewrites && text.contains(':') => {
                Meaning::Text
            }
            Tag::None if plain => resolve(&text),
            Tag::None | Tag::Text => Meaning::Text,
            Tag::Moment => match moment(&text) {
                Some(Moment::Written(moment)) => Meaning::Value(Value::String(moment)),
                Some(Moment::Unwritable) | None => Meaning::NotJson,
            },
            Tag::Typed(fits) => match resolve(&text) {
                Meaning::Value(value) if fits(&value) => Meaning::Value(value),
                _ => return Err(self.error(at, "a value that does not fit its tag")),
            },
        };
        match meaning {
            Meaning::Text if style == Style::Folded && !self.rewrites => {
                Ok(Content::Scalar(Value::String(refold(text))))
            }
            Meaning::Text => Ok(Content::Scalar(Value::String(text))),
            Meaning::Value(value) => Ok(Content::Scalar(value)),
            Meaning::NotJson => {
                Err(self.error(at, "a value that cannot be represented in a manifest"))
            }
        }
    }

    fn mapping(
        &mut self,
        entries: Vec<Entry>,
        place: ValuePosition,
    ) -> Result<Content, Unreadable> {
        let text_of = |entry: &Entry| match &entry.value.kind {
            Kind::Scalar { text, .. } if entry.name() == "kind" => Some(text.ends_with("List")),
            _ => None,
        };
        let is_list = entries.iter().find_map(text_of).unwrap_or(false);
        let mut fields = BTreeMap::new();
        let mut merged = None;
        for entry in entries {
            let at = entry.key.start;
            self.check_key_tag(&entry, place)?;
            if entry.merge {
                let value = self.value(entry.value, place)?;
                if self.brings_nothing(&value) {
                    let message = "a merge key that merges an implicit null";
                    return Err(self.error(at, message));
                }
                if merged.replace((at, value)).is_some() {
                    return Err(self.error(at, "a second merge key"));
                }
                continue;
            }
            let key = self.key(entry.key)?;
            let value = self.value(entry.value, place.below(&key, is_list))?;
            match fields.entry(key) {
                Slot::Vacant(slot) => drop(slot.insert(value)),
                Slot::Occupied(mut slot) => {
                    let place = place.below(slot.key(), is_list);
                    let may_repeat = self.purpose == Purpose::Objects && !self.rewrites;
                    if !may_repeat || repeat(slot.get_mut(), value, place).is_none() {
                        let message = format!("duplicate key {:?} in a mapping", slot.key());
                        return Err(self.error(at, message));
                    }
                }
            }
        }
        if let Some((at, merged)) = merged {
            let merged = merge_into(&mut fields, merged);
            merged.ok_or_else(|| self.error(at, "a merge key whose value is not a mapping"))?;
        }
        Ok(Content::Mapping(fields))
    }

    /// Accepts `!!merge` on a merge key, and `!!str` on others. Kustomize rejects most other keys with a tag, and merges
    /// whatever has `!!merge`.
    fn check_key_tag(&self, entry: &Entry, place: ValuePosition) -> Result<(), Unreadable> {
        let Some(properties) = entry.key.properties.clone().filter(|_| entry.key.tagged) else {
            return Ok(());
        };
        let is_supported = match Tag::name(&self.text[properties]) {
            Some("merge") => entry.merge,
            // Kustomize writes annotations anew, without their tags.
            Some("str") => {
                place != ValuePosition::Annotations || resolve(entry.name()) == Meaning::Text
            }
            _ => false,
        };
        match is_supported {
            true => Ok(()),
            false => Err(self.error(entry.key.start, "a key has a YAML tag: remove the tag")),
        }
    }

    /// Whether a merged mapping has an implicit null in a flow mapping, whose meaning depends on where it is merged.
    fn brings_nothing(&self, merged: &Node) -> bool {
        let mut values = merged.fields().into_iter().flat_map(BTreeMap::values);
        values.any(|value| match value.supplier {
            Supplier::Document(site) | Supplier::Patch(site) => self.empties.contains(&site),
            _ => false,
        })
    }

    fn key(&mut self, key: yaml::Node) -> Result<String, Unreadable> {
        let at = key.start;
        match key.kind {
            Kind::Scalar { style, text, .. } => {
                let is_text =
                    style != Style::Plain || key.tagged || resolve(&text) == Meaning::Text;
                if text == "<<" {
                    let message =
                        "kustomize drops a key \"<<\" even in quotes: give it another name";
                    Err(self.error(at, message))
                } else if is_text {
                    if let Some(anchor) = key.anchor {
                        let (supplier, content) =
                            (self.supplier(at), Content::Scalar(text.as_str().into()));
                        self.anchors.insert(anchor, Node { supplier, content });
                    }
                    Ok(text)
                } else {
                    Err(self.error(
                        at,
                        format!("the key {text:?} is not a string: put it in quotes"),
                    ))
                }
            }
            Kind::Alias { name, .. } => match self.anchors.get(&name).and_then(Node::as_str) {
                Some(text) if text != "<<" => Ok(text.to_owned()),
                _ => Err(self.error(
                    at,
                    format!("the key *{name} is not a string: put it in quotes at its anchor"),
                )),
            },
            Kind::Mapping { .. } | Kind::Sequence { .. } => {
                Err(self.error(at, "a key is not a scalar"))
            }
        }
    }
}

/// Takes in the value of a repeated key. Kustomize rewrites an object's annotations before it looks for duplicates, so only those
/// may have any.
fn repeat(first: &mut Node, next: Node, place: ValuePosition) -> Option<()> {
    match (place, &mut first.content) {
        (ValuePosition::Annotations, _) if next.is_null() => {}
        (ValuePosition::Annotations, Content::Mapping(fields)) => merge_into(fields, next)?,
        (ValuePosition::Annotations, Content::Scalar(Value::Null))
        | (ValuePosition::Annotation, _) => *first = next,
        _ => return None,
    }
    Some(())
}

/// Converts a value for its position: an annotation value becomes a string.
fn in_place(mut node: Node, place: ValuePosition) -> Node {
    if place == ValuePosition::Annotation {
        let text = match &node.content {
            Content::Scalar(Value::Null | Value::String(_)) => return node,
            Content::Scalar(value) => value.to_string(),
            Content::Sequence(_) | Content::Mapping(_) => String::new(),
        };
        node.content = Content::Scalar(Value::String(text));
    }
    node
}

/// Adds what a merge key brings; what is there already wins, and so does what comes first. Returns `None` where
/// that is no mapping.
fn merge_into(fields: &mut BTreeMap<String, Node>, merged: Node) -> Option<()> {
    match merged.content {
        Content::Mapping(merged) => {
            for (key, value) in merged {
                fields.entry(key).or_insert(value);
            }
            Some(())
        }
        Content::Sequence(list) => list
            .into_iter()
            .try_for_each(|merged| match merged.content {
                Content::Mapping(_) => merge_into(fields, merged),
                Content::Scalar(_) | Content::Sequence(_) => None,
            }),
        Content::Scalar(_) => None,
    }
}

/// A standard YAML scalar tag.
#[derive(Debug, Clone, Copy)]
enum Tag {
    None,
    Text,
    Moment,
    /// The value has to be one of these.
    Typed(fn(&Value) -> bool),
}

impl PartialEq for Tag {
    fn eq(&self, other: &Self) -> bool {
        matches!(
            (self, other),
            (Self::None, Self::None) | (Self::Text, Self::Text) | (Self::Moment, Self::Moment)
        )
    }
}

impl Tag {
    /// Returns the name of the standard tag among a node's anchor and tag.
    fn name(properties: &str) -> Option<&str> {
        let tag = properties
            .split_whitespace()
            .find(|word| word.starts_with('!'))?;
        match tag.strip_prefix("!!") {
            Some(name) => Some(name),
            None => tag.strip_prefix("!<tag:yaml.org,2002:")?.strip_suffix('>'),
        }
    }

    fn read(properties: &str) -> Option<Self> {
        Some(match Self::name(properties)? {
            // Kustomize ignores the tag of a collection, and converts no scalar by these.
            "str" | "map" | "seq" | "set" | "omap" | "pairs" | "merge" | "value" | "yaml" => {
                Self::Text
            }
            "timestamp" => Self::Moment,
            "int" => Self::Typed(|value| value.is_i64() || value.is_u64()),
            "float" => Self::Typed(Value::is_number),
            "bool" => Self::Typed(Value::is_boolean),
            "null" => Self::Typed(Value::is_null),
            _ => return None,
        })
    }
}
