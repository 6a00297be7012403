//! Typed access to one YAML document that records the location of every error.

use std::collections::{HashMap, HashSet};

use model::{Location, RepoPath};
use serde_json::Value;

use super::{Located, Pairs, field_names};
use crate::issue::{Feature, Issue, location};
use crate::lines::{LineIndex, offset};
use yaml::{Kind, Node};

/// Reads the fields of a document and keeps what is wrong with them.
pub(super) struct Reader<'a> {
    pub(super) path: &'a RepoPath,
    pub(super) issues: Vec<Issue>,
    pub(super) body: &'a str,
    lines: LineIndex,
    /// The bytes before the text that positions count in.
    before: usize,
    /// How many lines precede that text.
    pub(super) lines_before: u32,
    /// Whether unknown fields are ignored and integers and booleans count as strings, as in the files of transformers
    /// and replacements.
    pub(super) is_lenient: bool,
    /// Whether a field name in another case is unknown.
    pub(super) is_case_sensitive: bool,
    /// The nodes with each anchor name, in file order.
    anchors: HashMap<&'a str, Vec<&'a Node>>,
}

/// A field of a mapping.
pub(super) struct Field<'a> {
    pub(super) name: &'a str,
    /// Its path, for messages.
    pub(super) way: String,
    pub(super) value: &'a Node,
    /// Where the value is asked for: an alias of it, or the value itself.
    pub(super) place: &'a Node,
}

impl<'a> Reader<'a> {
    pub(super) fn new(path: &'a RepoPath, body: &'a str, before: usize, root: &'a Node) -> Self {
        let mut anchors = HashMap::new();
        collect_anchors(root, &mut anchors);
        Self {
            path,
            issues: Vec::new(),
            body,
            lines: LineIndex::new(body),
            before,
            lines_before: 0,
            is_lenient: false,
            is_case_sensitive: false,
            anchors,
        }
    }

    /// Reports an issue that can be fixed by editing the file.
    pub(super) fn report(
        &mut self,
        feature: Feature,
        node: &Node,
        way: &str,
        message: impl Into<String>,
        remedy: impl Into<String>,
    ) {
        let at = self.location(node, way);
        self.issues
            .push(Issue::of_author(feature, at, message, remedy));
    }

    pub(super) fn location(&self, node: &Node, way: &str) -> Location {
        let field = (!way.is_empty()).then(|| way.to_owned());
        location(self.path, self.line(node), field)
    }

    pub(super) fn line(&self, node: &Node) -> u32 {
        self.lines_before + self.lines.line_of(offset(node.start))
    }

    pub(super) fn at(&self, node: &Node) -> u32 {
        offset(self.before + node.start)
    }

    pub(super) fn located<T>(&self, node: &Node, value: T) -> Located<T> {
        Located {
            value,
            at: self.at(node),
            line: self.line(node),
        }
    }

    /// Returns what an alias stands for, or the node itself.
    pub(super) fn resolve(&self, node: &'a Node) -> &'a Node {
        match &node.kind {
            Kind::Alias { name, .. } => {
                let anchored = self.anchors.get(name.as_str()).into_iter().flatten();
                let mut earlier = anchored.filter(|it| it.start < node.start);
                // An alias inside its own anchor stays unresolved, so that no merge is endless.
                earlier
                    .next_back()
                    .filter(|it| it.end <= node.start)
                    .unwrap_or(&node)
            }
            _ => node,
        }
    }

    fn wrong_type(&mut self, feature: Feature, node: &Node, way: &str, wanted: &str) {
        let message = match way {
            "" => format!("the file is not {wanted}"),
            way => format!("{way} is not {wanted}"),
        };
        let remedy = format!("write {wanted}{}", quotes_help(node, wanted));
        self.report(feature, node, way, message, remedy);
    }

    /// Returns the fields of a mapping under their documented names, since kustomize ignores their case.
    pub(super) fn fields(&mut self, feature: Feature, node: &'a Node, way: &str) -> Vec<Field<'a>> {
        let mut fields = self.entries(feature, node, way);
        if self.is_case_sensitive {
            return fields;
        }
        let mut seen = HashSet::new();
        for field in &mut fields {
            field.name = field_names::canonical(field.name);
            if !seen.insert(field.name) {
                let message = format!("{} is written twice, in different case", field.name);
                self.report(
                    feature,
                    field.place,
                    &field.way,
                    message,
                    "keep one of the two",
                );
            }
        }
        fields
    }

    /// Returns the entries of a mapping; nothing where it is null or no mapping. Of equal keys the last one counts.
    fn entries(&mut self, feature: Feature, node: &'a Node, way: &str) -> Vec<Field<'a>> {
        if !matches!(node.kind, Kind::Mapping { .. }) && !is_null(node) {
            self.wrong_type(feature, node, way, "a mapping");
        }
        let mut fields = Vec::new();
        self.push_entries(node, way, &mut fields);
        let mut seen = HashSet::new();
        fields.reverse();
        fields.retain(|field| seen.insert(field.name));
        fields.reverse();
        fields
    }

    /// Appends the entries of a mapping with its merge keys expanded, the one that counts last.
    fn push_entries(&self, node: &'a Node, way: &str, fields: &mut Vec<Field<'a>>) {
        let Kind::Mapping { entries, .. } = &node.kind else {
            return;
        };
        for entry in entries {
            let value = self.resolve(&entry.value);
            match &value.kind {
                Kind::Sequence { items, .. } if entry.merge => {
                    for item in items.iter().rev() {
                        self.push_entries(self.resolve(item), way, fields);
                    }
                }
                _ if entry.merge => self.push_entries(value, way, fields),
                _ => fields.push(Field {
                    name: entry.name(),
                    way: match way {
                        "" => entry.name().to_owned(),
                        way => format!("{way}.{}", entry.name()),
                    },
                    value,
                    place: &entry.value,
                }),
            }
        }
    }

    /// Returns the items of a list; nothing where it is null or no list.
    pub(super) fn items(&mut self, feature: Feature, field: &Field<'a>) -> Vec<Field<'a>> {
        let items: &[Node] = match &field.value.kind {
            Kind::Sequence { items, .. } => items,
            _ if is_null(field.value) => &[],
            _ => {
                self.wrong_type(feature, field.value, &field.way, "a list");
                &[]
            }
        };
        let items = items.iter().enumerate();
        items
            .map(|(index, item)| Field {
                name: field.name,
                way: format!("{}[{index}]", field.way),
                value: self.resolve(item),
                place: item,
            })
            .collect()
    }

    /// Returns a text; nothing where it is null or no text.
    pub(super) fn text(&mut self, feature: Feature, field: &Field<'a>) -> Option<Located<String>> {
        match as_text(field.value) {
            Some(text) => Some(self.located(field.place, text.to_owned())),
            None => {
                let value = field.value.to_value();
                if self.is_lenient && (value.is_i64() || value.is_boolean()) {
                    return Some(self.located(field.place, value.to_string()));
                }
                if !is_null(field.value) {
                    self.wrong_type(feature, field.value, &field.way, "a string");
                }
                None
            }
        }
    }

    /// Returns a text that is not empty.
    pub(super) fn word(&mut self, feature: Feature, field: &Field<'a>) -> Option<Located<String>> {
        self.text(feature, field)
            .filter(|text| !text.value.is_empty())
    }

    /// Returns a text; an empty one where it is null or no text.
    pub(super) fn string(&mut self, field: &Field<'a>) -> String {
        let text = self.text(Feature::Unparseable, field);
        text.map(|text| text.value).unwrap_or_default()
    }

    /// Returns a list of texts.
    pub(super) fn texts(&mut self, field: &Field<'a>) -> Vec<Located<String>> {
        let items = self.items(Feature::Unparseable, field);
        let mut texts = Vec::with_capacity(items.len());
        for item in items {
            match self.text(Feature::Unparseable, &item) {
                Some(text) => texts.push(text),
                None if is_null(item.value) => {
                    self.wrong_type(Feature::Unparseable, item.value, &item.way, "a string");
                }
                None => {}
            }
        }
        texts
    }

    /// Returns the strings of a list that are neither empty nor null.
    pub(super) fn words(&mut self, field: &Field<'a>) -> Vec<Located<String>> {
        let items = self.items(Feature::Unparseable, field);
        items
            .iter()
            .filter_map(|item| self.word(Feature::Unparseable, item))
            .collect()
    }

    /// Returns a switch; off where it is null or no boolean.
    pub(super) fn flag(&mut self, field: &Field<'a>) -> bool {
        match &field.value.kind {
            Kind::Scalar {
                value: Some(Value::Bool(flag)),
                ..
            } => *flag,
            _ => {
                if !is_null(field.value) {
                    self.wrong_type(Feature::Unparseable, field.value, &field.way, "a boolean");
                }
                false
            }
        }
    }

    /// Returns keys with strings; a null is an empty string.
    pub(super) fn pairs(&mut self, field: &Field<'a>) -> Pairs {
        let fields = self.entries(Feature::Unparseable, field.value, &field.way);
        let mut pairs = Vec::with_capacity(fields.len());
        for field in fields {
            if is_null(field.value) {
                pairs.push((
                    field.name.to_owned(),
                    self.located(field.place, String::new()),
                ));
            } else if let Some(text) = self.text(Feature::Unparseable, &field) {
                pairs.push((field.name.to_owned(), text));
            }
        }
        pairs
    }

    /// Reports a field that kustomize does not know.
    pub(super) fn unknown(&mut self, feature: Feature, field: &Field<'a>) {
        if self.is_lenient {
            return;
        }
        self.report(
            feature,
            field.value,
            &field.way,
            format!("unknown kustomization field {}", field.way),
            "correct the name, or remove the field",
        );
    }
}

/// Returns the hint to quote a value that should be a string.
fn quotes_help(node: &Node, wanted: &str) -> &'static str {
    match &node.kind {
        Kind::Scalar { value: Some(_), .. } if wanted == "a string" => {
            ": put the value between quotes"
        }
        _ => "",
    }
}

pub(super) fn is_null(node: &Node) -> bool {
    matches!(
        node.kind,
        Kind::Scalar {
            value: Some(Value::Null),
            ..
        }
    )
}

/// Returns the text of a scalar that is one.
pub(super) fn as_text(node: &Node) -> Option<&str> {
    match &node.kind {
        Kind::Scalar {
            text, value: None, ..
        } => Some(text),
        Kind::Scalar {
            value: Some(Value::String(text)),
            ..
        } => Some(text),
        _ => None,
    }
}

/// Collects the anchored nodes in file order.
fn collect_anchors<'a>(node: &'a Node, anchors: &mut HashMap<&'a str, Vec<&'a Node>>) {
    if let Some(anchor) = &node.anchor {
        anchors.entry(anchor).or_default().push(node);
    }
    match &node.kind {
        Kind::Scalar { .. } | Kind::Alias { .. } => {}
        Kind::Sequence { items, .. } => {
            items.iter().for_each(|item| collect_anchors(item, anchors));
        }
        Kind::Mapping { entries, .. } => {
            for entry in entries {
                collect_anchors(&entry.key, anchors);
                collect_anchors(&entry.value, anchors);
            }
        }
    }
}
