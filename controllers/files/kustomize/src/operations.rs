//! JSON 6902 patches, applied as kustomize applies them.

use std::collections::BTreeMap;

use super::node::{Content, Node, Supplier};
use super::object::Object;
use yaml::Kind;

/// One operation of a patch.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Operation {
    pub(crate) line: u32,
    path: Pointer,
    action: Action,
}

#[derive(Debug, Clone, PartialEq)]
enum Action {
    Add(Node),
    Replace(Node),
    Remove,
    Test(Node),
    Move(Pointer),
    Copy(Pointer),
}

/// A JSON pointer below the root.
#[derive(Debug, Clone, PartialEq)]
struct Pointer {
    parents: Vec<String>,
    last: String,
}

/// The most values that the `copy` operations of one patch may add to an object.
const MAX_COPIED_VALUES: usize = 100_000;

impl Pointer {
    fn parse(text: &str) -> Option<Self> {
        // Kustomize ignores whatever precedes the first slash.
        let parts = text.split('/').skip(1);
        let mut parents: Vec<String> = parts
            .map(|part| part.replace("~1", "/").replace("~0", "~"))
            .collect();
        let last = parents.pop()?;
        Some(Self { parents, last })
    }

    fn parent<'n>(&self, root: &'n mut Node) -> Option<&'n mut Content> {
        let mut parts = self.parents.iter();
        let parent = parts.try_fold(root, |node, part| child(&mut node.content, part))?;
        Some(&mut parent.content)
    }

    fn add(&self, root: &mut Node, value: Node) -> Option<()> {
        match self.parent(root)? {
            Content::Mapping(fields) => drop(fields.insert(self.last.clone(), value)),
            Content::Sequence(items) if self.last == "-" => items.push(value),
            Content::Sequence(items) => items.insert(index(&self.last, items.len() + 1)?, value),
            Content::Scalar(_) => return None,
        }
        Some(())
    }

    fn remove(&self, root: &mut Node) -> Option<Node> {
        match self.parent(root)? {
            Content::Mapping(fields) => fields.remove(&self.last),
            Content::Sequence(items) => Some(items.remove(index(&self.last, items.len())?)),
            Content::Scalar(_) => None,
        }
    }
}

fn child<'n>(content: &'n mut Content, part: &str) -> Option<&'n mut Node> {
    match content {
        Content::Mapping(fields) => fields.get_mut(part),
        Content::Sequence(items) => {
            let at = index(part, items.len())?;
            items.get_mut(at)
        }
        Content::Scalar(_) => None,
    }
}

/// Resolves an index among `len` positions; a negative one counts from the end.
fn index(part: &str, len: usize) -> Option<usize> {
    let at: isize = part.parse().ok()?;
    let at = usize::try_from(at)
        .ok()
        .or_else(|| len.checked_add_signed(at))?;
    (at < len).then_some(at)
}

impl Operation {
    /// Returns the field of the object in or below which it writes.
    pub(crate) fn top_field(&self) -> &str {
        self.path.parents.first().unwrap_or(&self.path.last)
    }

    /// Reads an operation. Unlike manifests, kustomize reads these as YAML 1.1, so a plain `yes` is a boolean.
    pub(crate) fn read(
        node: &yaml::Node,
        line: u32,
        supplier: &dyn Fn(usize) -> Supplier,
    ) -> Result<Self, &'static str> {
        let node = convert(node, supplier);
        let pointer = |key| {
            node.get(key)
                .and_then(Node::as_str)
                .and_then(Pointer::parse)
        };
        let value = || {
            node.get("value")
                .cloned()
                .ok_or("an operation has no value")
        };
        let from = || pointer("from").ok_or("an operation has no from that names a field");
        let or_null = || value().unwrap_or_else(|_| Node::scalar((), node.supplier.clone()));
        let action = match node.get("op").and_then(Node::as_str) {
            Some("add") => Action::Add(or_null()),
            Some("replace") => Action::Replace(or_null()),
            Some("remove") => Action::Remove,
            Some("test") => Action::Test(value()?),
            Some("move") => Action::Move(from()?),
            Some("copy") => Action::Copy(from()?),
            _ => return Err("op must be one of add, replace, remove, test, move and copy"),
        };
        let path = pointer("path").ok_or("an operation has no path that names a field")?;
        Ok(Self { line, path, action })
    }

    /// Returns the value that it writes, if any.
    pub(crate) fn value(&self) -> Option<&Node> {
        match &self.action {
            Action::Add(value) | Action::Replace(value) => Some(value),
            Action::Remove | Action::Test(_) | Action::Move(_) | Action::Copy(_) => None,
        }
    }

    fn apply(&self, root: &mut Node, copied: &mut usize) -> Option<()> {
        let path = &self.path;
        match &self.action {
            Action::Add(value) => path.add(root, value.clone()),
            Action::Remove => path.remove(root).map(drop),
            // A missing key is added, a missing index is an error.
            Action::Replace(value) => match path.parent(root)? {
                Content::Mapping(fields) => {
                    fields.insert(path.last.clone(), value.clone());
                    Some(())
                }
                other => child(other, &path.last).map(|slot| *slot = value.clone()),
            },
            Action::Test(value) => {
                let parent = path.parent(root)?;
                let is_mapping = matches!(parent, Content::Mapping(_));
                match child(parent, &path.last) {
                    Some(found) => found.says_as(value).then_some(()),
                    None => (is_mapping && value.is_null()).then_some(()),
                }
            }
            Action::Move(from) => {
                let value = from.remove(root)?;
                path.add(root, value)
            }
            Action::Copy(from) => {
                let value = child(from.parent(root)?, &from.last)?.clone();
                *copied += size(&value);
                (*copied <= MAX_COPIED_VALUES).then_some(())?;
                path.add(root, value)
            }
        }
    }
}

/// Counts the values of a node; a long string counts as several.
fn size(node: &Node) -> usize {
    1 + match &node.content {
        Content::Scalar(value) => value.as_str().map_or(0, |text| text.len() / 64),
        Content::Sequence(items) => items.iter().map(size).sum(),
        Content::Mapping(fields) => fields.values().map(size).sum(),
    }
}

fn convert(node: &yaml::Node, supplier: &dyn Fn(usize) -> Supplier) -> Node {
    let content = match &node.kind {
        Kind::Sequence { items, .. } => {
            Content::Sequence(items.iter().map(|item| convert(item, supplier)).collect())
        }
        Kind::Mapping { entries, .. } if entries.iter().all(|entry| !entry.merge) => {
            let fields = entries
                .iter()
                .map(|entry| (entry.name().to_owned(), convert(&entry.value, supplier)));
            Content::Mapping(fields.collect())
        }
        Kind::Mapping { .. } | Kind::Scalar { .. } | Kind::Alias { .. } => {
            return Node::from_value(node.to_value(), &supplier(node.start));
        }
    };
    Node {
        supplier: supplier(node.start),
        content,
    }
}

/// Applies operations to an object. Returns the first one that fails.
pub(crate) fn apply<'o>(
    object: &mut Object,
    operations: &'o [Operation],
) -> Result<(), &'o Operation> {
    // Kustomize keeps its own records in annotations, so these objects have the mapping whatever their document says.
    let has_records = !object.previous.is_empty() || object.origin.generated;
    let metadata = object.node.get_mut("metadata").and_then(Node::fields_mut);
    if let Some(metadata) = metadata.filter(|_| has_records)
        && metadata.get("annotations").is_none_or(Node::is_null)
    {
        metadata.insert(
            "annotations".to_owned(),
            Node::mapping(Supplier::Synthesised),
        );
    }
    // The object passes through JSON, which keeps no shared values.
    object.ties.clear();
    let mut copied = 0;
    for operation in operations {
        operation
            .apply(&mut object.node, &mut copied)
            .ok_or(operation)?;
    }
    if let Some(metadata) = object.node.get_mut("metadata").and_then(Node::fields_mut)
        && metadata
            .get("annotations")
            .and_then(Node::fields)
            .is_some_and(BTreeMap::is_empty)
    {
        metadata.remove("annotations");
    }
    Ok(())
}
