//! Computes the smallest text replacements that give a document its desired value.
//!
//! Equal values keep their spelling. This module handles mappings, `sequence` handles lists, and `replace` handles
//! values whose type changes. [`mod@super::edit`] verifies the result.

use std::collections::{BTreeMap, HashSet};

use serde_json::{Map, Value};

use super::emit::{ParentKind, Writer};
use super::flow;
use super::layout::Layout;
use super::order::KeyOrder;
use super::scalar::same;
use super::splice::Splice;
use super::text::{column, line_end, line_start, next_line, starts_line, trim_blanks_before};
use super::tree::{Entry, Kind, Node};

/// A value that cannot be edited without disturbing its surroundings.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the change cannot be located in the file")]
pub(crate) struct Uneditable;

/// Collects the replacements of one document.
pub(crate) struct Differ<'a> {
    text: &'a str,
    writer: Writer,
    /// From this depth on, a value that differs is replaced whole.
    depth: usize,
    pub(crate) splices: Vec<Splice>,
    /// The new value of every anchor visited so far; `None` if it was removed.
    anchors: BTreeMap<String, Option<Value>>,
}

/// The position of a node within its parent.
#[derive(Debug, Clone, Copy)]
pub(crate) struct NodePosition {
    pub(crate) parent: ParentKind,
    /// The byte after the colon or the dash.
    pub(crate) after: usize,
    pub(crate) flow: bool,
    pub(crate) order: KeyOrder,
    pub(crate) depth: usize,
}

impl<'a> Differ<'a> {
    pub(crate) fn new(text: &'a str, layout: Layout, depth: usize) -> Self {
        Self {
            text,
            writer: Writer::new(layout),
            depth,
            splices: Vec::new(),
            anchors: BTreeMap::new(),
        }
    }

    /// Changes a whole document.
    pub(crate) fn document(&mut self, root: &Node, wanted: &Value) -> Result<(), Uneditable> {
        let position = NodePosition {
            parent: ParentKind::Key(0),
            after: root.start,
            flow: false,
            order: wanted.as_object().map_or(KeyOrder::Root, KeyOrder::of_root),
            depth: 0,
        };
        self.node(root, wanted, position)
    }

    pub(crate) fn splice(&mut self, range: std::ops::Range<usize>, text: impl Into<String>) {
        let text = text.into();
        if !range.is_empty() || !text.is_empty() {
            self.splices.push(Splice { range, text });
        }
    }

    pub(crate) fn text(&self) -> &'a str {
        self.text
    }

    pub(crate) fn writer(&self) -> Writer {
        self.writer
    }

    pub(crate) fn node(
        &mut self,
        node: &Node,
        wanted: &Value,
        position: NodePosition,
    ) -> Result<(), Uneditable> {
        let equal = !node.has_alias && node.equals(wanted);
        let whole = position.depth >= self.depth && !node.has_alias;
        match (&node.kind, wanted) {
            _ if equal => self.keep_anchors(node),
            (Kind::Alias { name, .. }, _) => {
                let kept = self.anchors.get(name).and_then(Option::as_ref);
                if !kept.is_some_and(|value| same(value, wanted)) {
                    self.replace(node, wanted, position)?;
                }
            }
            (Kind::Mapping { entries, flow }, Value::Object(map))
                if !whole && self.shares_key(entries, map) =>
            {
                self.mapping(node, entries, *flow, map, position)?;
            }
            (Kind::Sequence { items, flow }, Value::Array(values))
                if !whole && !items.is_empty() && !values.is_empty() =>
            {
                self.sequence(node, items, *flow, values, position)?;
            }
            _ => self.replace(node, wanted, position)?,
        }
        if let Some(anchor) = &node.anchor {
            self.anchors.insert(anchor.clone(), Some(wanted.clone()));
        }
        Ok(())
    }

    /// Records the anchors in an unchanged node.
    fn keep_anchors(&mut self, node: &Node) {
        if let Some(anchor) = &node.anchor {
            self.anchors.insert(anchor.clone(), Some(node.to_value()));
        }
        self.each_child(node, Self::keep_anchors);
    }

    /// Marks the anchors of a node and its descendants as removed.
    pub(crate) fn drop_anchors(&mut self, node: &Node) {
        if let Some(anchor) = &node.anchor {
            self.anchors.insert(anchor.clone(), None);
        }
        self.each_child(node, Self::drop_anchors);
    }

    pub(crate) fn each_child(&mut self, node: &Node, visit: fn(&mut Self, &Node)) {
        match &node.kind {
            Kind::Mapping { entries, .. } => entries.iter().for_each(|entry| {
                visit(self, &entry.key);
                visit(self, &entry.value);
            }),
            Kind::Sequence { items, .. } => items.iter().for_each(|item| visit(self, item)),
            Kind::Scalar { .. } | Kind::Alias { .. } => {}
        }
    }

    /// Returns whether a mapping can be edited in place: it keeps at least one entry and every merged key.
    fn shares_key(&self, entries: &[Entry], wanted: &Map<String, Value>) -> bool {
        let mut merges = entries.iter().filter(|entry| entry.merge);
        merges.all(|entry| self.still_merges(&entry.value))
            && self
                .merged(entries)
                .keys()
                .all(|key| wanted.contains_key(key))
            && entries
                .iter()
                .any(|entry| entry.merge || wanted.contains_key(entry.name()))
    }

    /// Returns whether the value of a merge key can still be merged: its anchors may be gone by now.
    fn still_merges(&self, node: &Node) -> bool {
        match &node.kind {
            Kind::Mapping { .. } => true,
            Kind::Sequence { items, .. } => items.iter().all(|item| self.still_merges(item)),
            Kind::Alias { name, .. } => {
                matches!(self.anchors.get(name), Some(Some(Value::Object(_))))
            }
            Kind::Scalar { .. } => false,
        }
    }

    /// Returns the entries that merge keys contribute, using the anchors' new values.
    fn merged(&self, entries: &[Entry]) -> Map<String, Value> {
        let mut merged = Map::new();
        for entry in entries.iter().filter(|entry| entry.merge) {
            self.merge_node(&entry.value, &mut merged);
        }
        merged
    }

    fn merge_node(&self, node: &Node, merged: &mut Map<String, Value>) {
        let value = match &node.kind {
            Kind::Sequence { items, .. } => {
                items.iter().for_each(|item| self.merge_node(item, merged));
                return;
            }
            Kind::Alias { name, .. } => self
                .anchors
                .get(name)
                .cloned()
                .flatten()
                .unwrap_or_default(),
            Kind::Mapping { .. } | Kind::Scalar { .. } => node.to_value(),
        };
        if let Value::Object(map) = value {
            for (key, value) in map {
                merged.entry(key).or_insert(value);
            }
        }
    }

    fn mapping(
        &mut self,
        node: &Node,
        entries: &[Entry],
        flow: bool,
        wanted: &Map<String, Value>,
        position: NodePosition,
    ) -> Result<(), Uneditable> {
        let column = column(self.text, node.start);
        for entry in entries {
            match wanted.get(entry.name()) {
                _ if entry.merge => self.keep_anchors(&entry.value),
                Some(value) => self.entry(entry, value, column, flow, position)?,
                None => {
                    self.drop_anchors(&entry.key);
                    self.drop_anchors(&entry.value);
                }
            }
        }
        let added = self.added(entries, wanted, position.order);
        let kept: Vec<bool> = entries
            .iter()
            .map(|entry| entry.merge || wanted.contains_key(entry.name()))
            .collect();
        if flow {
            return flow::mapping(self, node, entries, &kept, &added, wanted);
        }
        self.delete_entries(entries, &kept);
        for key in added {
            let at = self.insertion_point(entries, &kept, key, position)?;
            let text = self
                .writer
                .entry(key, &wanted[key], column, position.order.below(key));
            self.splice(at..at, text);
        }
        Ok(())
    }

    /// Changes the value of an entry that stays.
    fn entry(
        &mut self,
        entry: &Entry,
        value: &Value,
        column: usize,
        flow: bool,
        mapping: NodePosition,
    ) -> Result<(), Uneditable> {
        self.keep_anchors(&entry.key);
        if let Kind::Alias { name, target } = &entry.key.kind
            && self.anchors.get(name).and_then(Option::as_ref) != Some(&**target)
        {
            // The key must not follow its anchor to another value.
            let key = self.writer.flow(&entry.name().into(), false);
            self.splice(entry.key.start..entry.key.end, key);
        }
        let Some(after) = entry.colon else {
            if !entry.value.equals(value) {
                let text = self.writer.flow(value, false);
                self.splice(entry.key.end..entry.key.end, format!(": {text}"));
            }
            return Ok(());
        };
        let position = NodePosition {
            parent: ParentKind::Key(column),
            after,
            flow: flow || mapping.flow,
            order: mapping.order.below(entry.name()),
            depth: mapping.depth + 1,
        };
        self.node(&entry.value, value, position)
    }

    /// Returns the keys to add, in output order.
    fn added<'w>(
        &self,
        entries: &[Entry],
        wanted: &'w Map<String, Value>,
        order: KeyOrder,
    ) -> Vec<&'w String> {
        let merged = self.merged(entries);
        let own: HashSet<&str> = entries
            .iter()
            .filter(|entry| !entry.merge)
            .map(|entry| entry.name())
            .collect();
        let mut added: Vec<&String> = wanted
            .iter()
            .filter(|(key, value)| {
                !own.contains(key.as_str())
                    && !merged.get(*key).is_some_and(|other| same(other, value))
            })
            .map(|(key, _)| key)
            .collect();
        added.sort_by(|a, b| order.compare(a, b));
        added
    }

    /// Deletes entries of a block mapping. If the first key shares its line with a dash, the next key moves up.
    fn delete_entries(&mut self, entries: &[Entry], kept: &[bool]) {
        let mut from = 0;
        if !starts_line(self.text, entries[0].start()) {
            from = kept.iter().position(|kept| *kept).unwrap_or(entries.len());
            if from > 0 && from < entries.len() {
                self.pull_up(
                    entries[0].start(),
                    entries[from - 1].end(),
                    entries[from].start(),
                );
            }
        }
        for (entry, kept) in entries.iter().zip(kept).skip(from) {
            if !kept {
                self.delete_lines(entry.start(), entry.end());
            }
        }
    }

    /// Deletes from the middle of a line up to `next`, keeping any full-line comments in between.
    pub(crate) fn pull_up(&mut self, start: usize, end: usize, next: usize) {
        let rest = line_end(self.text, end);
        if rest < next && self.text[rest..next].contains('#') {
            self.splice(trim_blanks_before(self.text, start)..rest, "");
        } else {
            self.splice(start..next, "");
        }
    }

    pub(crate) fn delete_lines(&mut self, start: usize, end: usize) {
        self.splice(line_start(self.text, start)..next_line(self.text, end), "");
    }

    /// Finds the line where a new key goes: after its predecessor in a sorted mapping or a kustomization, else behind
    /// the last entry that stays. Never between the first entry and a comment above it.
    fn insertion_point(
        &self,
        entries: &[Entry],
        kept: &[bool],
        key: &str,
        position: NodePosition,
    ) -> Result<usize, Uneditable> {
        let order = position.order;
        let own: Vec<&Entry> = entries.iter().filter(|entry| !entry.merge).collect();
        let sorted = |order: KeyOrder| {
            own.windows(2)
                .all(|pair| order.compare(pair[0].name(), pair[1].name()).is_lt())
        };
        let order = match order {
            KeyOrder::Kustomization => Some(order),
            _ => [order, KeyOrder::Sorted]
                .into_iter()
                .find(|order| sorted(*order)),
        };
        let kept_entries = || {
            entries
                .iter()
                .zip(kept)
                .filter(|(_, kept)| **kept)
                .map(|(entry, _)| entry)
        };
        let before = order.and_then(|order| {
            kept_entries().rfind(|entry| !entry.merge && order.compare(entry.name(), key).is_lt())
        });
        if before.is_none() && order == Some(KeyOrder::Kustomization) && entries[0].start() == 0 {
            return Ok(0);
        }
        // People write the count first; behind the template it would look like a part of it.
        if before.is_none()
            && key == "replicas"
            && position.depth > 0
            && starts_line(self.text, entries[0].start())
            && own.iter().any(|entry| entry.name() == "template")
        {
            return Ok(next_line(self.text, position.after));
        }
        let entry = before
            .or_else(|| kept_entries().next_back())
            .ok_or(Uneditable)?;
        Ok(self.line_after(entry))
    }

    /// Returns the line after an entry and after the items of its list that are commented out.
    fn line_after(&self, entry: &Entry) -> usize {
        let end = next_line(self.text, entry.end());
        if !entry.value.is_missing()
            && !matches!(entry.value.kind, Kind::Sequence { flow: false, .. })
        {
            return end;
        }

        let indent = column(self.text, entry.start());
        let (mut at, mut dash) = (end, None);
        for line in self.text[end..].split_inclusive('\n') {
            let Some(comment) = line.trim_start_matches(' ').strip_prefix('#') else {
                break;
            };
            let content = comment.trim_start_matches(' ');
            let depth = line.len() - content.len();
            if content.starts_with("- ") && depth > indent {
                dash.get_or_insert(depth);
            } else if dash.is_none_or(|dash| depth <= dash) {
                break;
            }
            at += line.len();
        }
        at
    }
}
