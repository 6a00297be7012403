//! Tells our lines from those of people, in the files of one deployment.

use std::collections::BTreeMap;

use kustomize::FILE_NAMES;
use kustomize::change::marker::{IDENTITY, MARKER, split_record};
use kustomize::change::{ALIAS_DOMAIN, PATCH_COMMENTS, PATCH_HEADER};
use model::{FileTree, ReadError, RepoPath};
use serde_json::Value;

use super::outline::{Node, Outline, split_comment};
use super::record::{self, Record};

/// The keys that say which item is meant, beside those that identify it.
const ADDRESS: [&str; 5] = ["behavior", "namespace", "protocol", "devicePath", "ip"];

/// A node of one of the files.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Place {
    pub(super) file: usize,
    pub(super) node: usize,
}

impl Place {
    pub(super) fn at(self, node: usize) -> Self {
        Self { node, ..self }
    }
}

/// The files that may have overrides of ours.
pub(super) struct Marks {
    pub(super) files: Vec<(RepoPath, Outline)>,
    /// For each override, the lines elsewhere that only work together with it.
    companions: BTreeMap<Place, Vec<Place>>,
    /// For some items of our merges, the operation that moves them to the end of their list.
    pub(super) moves: BTreeMap<Place, Place>,
}

impl Marks {
    /// Reads those of the files that exist.
    pub(super) fn read<'f>(
        tree: FileTree<'_>,
        paths: impl IntoIterator<Item = &'f RepoPath>,
    ) -> Result<Self, ReadError> {
        let mut files = Vec::new();
        for path in paths {
            if let Some(text) = tree.utf8_text(path)? {
                files.push((path.clone(), Outline::new(&text)));
            }
        }
        let mut marks = Self {
            files,
            companions: BTreeMap::new(),
            moves: BTreeMap::new(),
        };
        marks.moves = marks.find_moves();
        let own = marks.places().filter(|place| marks.is_own(*place));
        let companions = own.map(|place| (place, marks.find_companions(place)));
        marks.companions = companions.filter(|(_, it)| !it.is_empty()).collect();
        Ok(marks)
    }

    pub(super) fn places(&self) -> impl Iterator<Item = Place> + '_ {
        let files = self.files.iter().enumerate();
        files.flat_map(|(file, (_, it))| (0..it.nodes.len()).map(move |node| Place { file, node }))
    }

    pub(super) fn path(&self, place: Place) -> &RepoPath {
        &self.files[place.file].0
    }

    pub(super) fn outline(&self, place: Place) -> &Outline {
        &self.files[place.file].1
    }

    pub(super) fn node(&self, place: Place) -> &Node {
        &self.outline(place).nodes[place.node]
    }

    pub(super) fn parent(&self, place: Place) -> Option<Place> {
        Some(place.at(self.node(place).parent?))
    }

    pub(super) fn children(&self, place: Place) -> impl Iterator<Item = Place> + '_ {
        self.node(place)
            .children
            .iter()
            .map(move |it| place.at(*it))
    }

    pub(super) fn subtree(&self, place: Place) -> impl Iterator<Item = Place> + '_ {
        let nodes = self.outline(place).subtree(place.node);
        nodes.map(move |it| place.at(it))
    }

    /// Returns a node and those around it, innermost first.
    pub(super) fn upwards(&self, place: Place) -> impl Iterator<Item = Place> + '_ {
        std::iter::successors(Some(place), |it| self.parent(*it))
    }

    pub(super) fn line(&self, place: Place) -> &str {
        &self.outline(place).lines[self.node(place).first_line()]
    }

    pub(super) fn record_text(&self, place: Place) -> Option<&str> {
        let record = split_record(self.line(place)).1;
        record.filter(|_| self.outline(place).starts_line(place.node))
    }

    pub(super) fn record(&self, place: Place) -> Option<Record> {
        self.record_text(place).map(Record::parse)
    }

    pub(super) fn is_own(&self, place: Place) -> bool {
        self.upwards(place).any(|it| self.starts_override(it))
    }

    /// Whether a node is marked, or is at the top of a patch of ours.
    pub(super) fn starts_override(&self, place: Place) -> bool {
        let is_marked = self.outline(place).starts_line(place.node)
            && split_record(self.line(place)).0.ends_with(MARKER);
        is_marked || self.is_top_of_own_patch(place)
    }

    pub(super) fn is_top_of_own_patch(&self, place: Place) -> bool {
        let header_line = match self.parent(place).map(|it| self.node(it)) {
            None => 0,
            Some(patch) if patch.is("patch") && patch.is_block_scalar() => patch.first_line() + 1,
            Some(_) => return false,
        };
        self.outline(place).lines[header_line].trim() == PATCH_HEADER.trim()
    }

    /// Whether a node only says what its neighbours are about.
    pub(super) fn is_address(&self, place: Place) -> bool {
        let (node, parent) = (self.node(place), self.parent(place));
        let Some(key) = node.key.as_deref() else {
            return self.outline(place).text_of(place.node, "op") == Some("test");
        };
        let is_in_item = parent.is_some_and(|it| self.node(it).key.is_none());
        let is_in_metadata =
            parent.is_some_and(|it| self.node(it).is("metadata") && self.is_top_of_own_patch(it));
        match key {
            "apiVersion" | "kind" => self.is_top_of_own_patch(place),
            // On one line, it only has the name and the namespace.
            "metadata" => node.inline.starts_with('{') && self.is_top_of_own_patch(place),
            "name" | "namespace" if is_in_metadata => true,
            _ => is_in_item && (IDENTITY.contains(&key) || ADDRESS.contains(&key)),
        }
    }

    /// Whether a node is an item that a patch names only to keep the order of its list.
    pub(super) fn keeps_order(&self, place: Place) -> bool {
        let node = self.node(place);
        node.key.is_none()
            && !node.children.is_empty()
            && self.children(place).all(|it| self.is_address(it))
    }

    /// Returns the name of the item that an operation adds.
    pub(super) fn added_name(&self, operation: Place) -> Option<&str> {
        let outline = self.outline(operation);
        outline.text_of(outline.child(operation.node, "value")?, "name")
    }

    /// Whether the parts of a node cannot be removed one by one.
    pub(super) fn is_atomic(&self, place: Place) -> bool {
        let node = self.node(place);
        let starts_with_value = node.key.is_none()
            && self
                .children(place)
                .next()
                .is_some_and(|first| !self.is_address(first));
        node.children.is_empty()
            || !node.inline.is_empty()
            || starts_with_value
            || node.is("valueFrom")
            || self.is_in_list(place, "images")
            || self.is_in_list(place, "replicas")
    }

    /// Whether a node is an entry of a list at the top of a kustomization, or among the settings of an applier.
    pub(super) fn is_in_list(&self, place: Place, list: &str) -> bool {
        let Some(parent) = self.parent(place).filter(|it| self.node(*it).is(list)) else {
            return false;
        };
        let Some(around) = self.parent(parent) else {
            return FILE_NAMES.contains(&self.path(place).file_name());
        };
        if self.is_post_renderer(around) {
            return true;
        }
        let outline = self.outline(place);
        let top = self.upwards(place).last().unwrap_or(place);
        let kind = outline.find(&outline.siblings(top.node), "kind");
        match kind.map(|it| outline.nodes[it].text()) {
            Some("Kustomization") => around == top && self.node(top).is("spec"),
            Some("Application") => self.node(around).is("kustomize"),
            _ => false,
        }
    }

    /// Whether a node is an item of `postRenderers`, or the `kustomize` of one.
    pub(super) fn is_post_renderer(&self, place: Place) -> bool {
        let mut around = self.upwards(place).skip(1).take(2);
        around.any(|it| self.node(it).is("postRenderers"))
    }

    /// Returns the key of a node, or the value that identifies an item.
    pub(super) fn name(&self, place: Place) -> &str {
        let (outline, node) = (self.outline(place), self.node(place));
        let identity = || {
            IDENTITY
                .iter()
                .find_map(|it| outline.text_of(place.node, it))
        };
        let literal = || node.text().split('=').next().unwrap_or_default();
        node.key
            .as_deref()
            .or_else(identity)
            .unwrap_or_else(literal)
    }

    /// Returns the kind and name of the object that the document or patch around a node is about.
    pub(super) fn object(&self, place: Place) -> Option<(&str, &str)> {
        let of_target = || {
            let entry = self.entry(place)?;
            let outline = self.outline(entry);
            let target = outline.child(entry.node, "target")?;
            Some((
                outline.text_of(target, "kind")?,
                outline.text_of(target, "name")?,
            ))
        };
        let outline = self.outline(place);
        let is_top = |it: &Place| self.parent(*it).is_none_or(|it| self.node(it).is("patch"));
        let tops = outline.siblings(self.upwards(place).find(is_top)?.node);
        let of_document = || {
            let kind = outline.nodes[outline.find(&tops, "kind")?].text();
            let name = outline.text_of(outline.find(&tops, "metadata")?, "name")?;
            Some((kind, name))
        };
        of_document().or_else(of_target)
    }

    /// Names a node so that another version of its file has it under the same name.
    pub(super) fn label(&self, place: Place) -> String {
        let step = |it: Place| match self.outline(it).text_of(it.node, "op") {
            Some(op) => format!("{op} {:?}", self.field_of(it)),
            None => self.name(it).to_owned(),
        };
        let steps = Vec::from_iter(self.upwards(place).map(step));
        format!("{} {:?} {steps:?}", self.path(place), self.object(place))
    }

    /// Returns the entry under `patches` that has a node inline, or that names its file.
    pub(super) fn entry(&self, place: Place) -> Option<Place> {
        let names_file = |entry: &Place| {
            let path = self.outline(*entry).text_of(entry.node, "path");
            let folder = self.path(*entry).parent();
            path.and_then(|it| manifests::folder::helm::resolve(folder.as_str(), it))
                .is_some_and(|it| it == *self.path(place))
        };
        let is_entry = |it: &Place| self.is_in_list(*it, "patches");
        let inline = self.upwards(place).find(is_entry);
        inline.or_else(|| self.places().filter(is_entry).find(names_file))
    }

    /// Returns the lines outside of a node that only work together with it.
    pub(super) fn companions(&self, place: Place) -> Vec<Place> {
        let all = self
            .subtree(place)
            .filter_map(|it| self.companions.get(&it));
        let is_outside = |it: &Place| self.upwards(*it).all(|outer| outer != place);
        all.flatten().copied().filter(is_outside).collect()
    }

    pub(super) fn is_companion(&self, place: Place) -> bool {
        self.companions.values().flatten().any(|it| *it == place)
    }

    fn find_companions(&self, place: Place) -> Vec<Place> {
        let (outline, node) = (self.outline(place), self.node(place));
        let is_image = node.is("image")
            || (node.is("value") && self.parent(place).is_some_and(|it| self.is_change(it)));
        if is_image && node.text().contains(ALIAS_DOMAIN) {
            let is_alias = |it: &Place| {
                let mut in_flow_style = self.node(*it).inline.split(['{', '}', ',', ' ']);
                self.is_in_list(*it, "images")
                    && (self.name(*it) == node.text() || in_flow_style.any(|it| it == node.text()))
            };
            return self.places().filter(is_alias).collect();
        }
        if let Some(other) = node.key.as_deref().and_then(other_source)
            && node.inline != "null"
        {
            let null = outline.find(&outline.siblings(place.node), other);
            let null = null.filter(|it| outline.nodes[*it].inline == "null");
            return Vec::from_iter(null.map(|it| place.at(it)).filter(|it| self.is_own(*it)));
        }
        match outline.text_of(place.node, "path") {
            Some(path) if self.is_change(place) => self.preparations(place, path),
            _ => Vec::new(),
        }
    }

    /// Returns what the patch before an operation does for it: delete the item that it appends, create the map
    /// that it adds to, or set the label that it removes.
    fn preparations(&self, operation: Place, path: &str) -> Vec<Place> {
        let outline = self.outline(operation);
        let mut steps = path
            .rsplit('/')
            .map(|it| it.replace("~1", "/").replace("~0", "~"));
        let [last, parent] = [(); 2].map(|()| steps.next().unwrap_or_default());
        let appended = outline
            .child(operation.node, "value")
            .filter(|_| last == "-");
        let appended =
            appended.map(|value| IDENTITY.iter().find_map(|it| outline.text_of(value, it)));

        let is_preparation = |it: &Place| {
            let node = self.node(*it);
            let is_deleted = self.outline(*it).text_of(it.node, "$patch") == Some("delete");
            let is_placeholder = !node.inline.is_empty() && node.text().is_empty();
            let is_in = |key: &str| {
                self.parent(*it)
                    .is_some_and(|outer| self.node(outer).is(key))
            };
            match appended {
                Some(name) => is_deleted && is_in(&parent) && name == Some(self.name(*it)),
                None if node.inline == "{}" => {
                    node.is(&parent) && self.operation(operation) == Some("add")
                }
                None => is_placeholder && ((is_in(&parent) && node.is(&last)) || is_in(&last)),
            }
        };
        let is_in_its_patch =
            |it: &Place| self.is_own(*it) && self.have_same_object(*it, operation);
        self.places()
            .filter(is_preparation)
            .filter(is_in_its_patch)
            .collect()
    }

    /// Returns the checksum of a node's value and those of its companions. Their format and comments do not count.
    pub(super) fn checksum(&self, place: Place) -> Option<String> {
        let parts = std::iter::once(place).chain(self.companions(place));
        let mut values: Option<Vec<_>> = parts.map(|it| self.outline(it).value(it.node)).collect();
        // A cleanup may give an operation another position.
        if let Some(Value::String(path)) =
            values.as_mut().and_then(|it| it[0].pointer_mut("/0/path"))
            && self.is_top_of_own_patch(place)
        {
            path.retain(|it| !it.is_ascii_digit());
        }
        Some(record::checksum(&Value::from(values?)))
    }

    /// Whether a node has a comment that is not ours, on one of its lines or directly above it.
    pub(super) fn has_persons_comment(&self, place: Place) -> bool {
        let (outline, node) = (self.outline(place), self.node(place));
        let texts = Vec::from_iter(
            self.subtree(place)
                .map(|it| self.node(it))
                .filter(|it| it.is_block_scalar() && !it.is("patch")),
        );
        let is_text = |at: &usize| {
            texts
                .iter()
                .any(|it| it.lines.contains(at) && *at != it.first_line())
        };
        // The comments at the top of a file, such as a values file without values, are about the file.
        let is_header = node.key.is_some() && outline.tops().next() == Some(place.node);
        let above = node.first_line().checked_sub(1).filter(|_| !is_header);
        let above = above.filter(|at| outline.lines[*at].trim_start().starts_with('#'));
        let mut lines = above.into_iter().chain(node.lines.clone());
        lines.any(|at| !is_text(&at) && is_persons_comment(&outline.lines[at]))
    }
}

/// A variable has either of the two.
fn other_source(key: &str) -> Option<&'static str> {
    match key {
        "value" => Some("valueFrom"),
        "valueFrom" => Some("value"),
        _ => None,
    }
}

pub(super) fn is_persons_comment(line: &str) -> bool {
    let (text, record) = split_record(line);
    let comment = split_comment(text.trim_end_matches(MARKER)).1.trim();
    let is_ours = PATCH_COMMENTS.iter().any(|it| it.trim() == comment);
    record.is_some_and(|it| it.contains(" #")) || !(comment.is_empty() || is_ours)
}
