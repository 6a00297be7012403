//! Maps byte offsets in a file back to documents and YAML paths.

use std::collections::BTreeMap;

use super::delta::Steps;
use crate::node::{Content, FileId, Node, Site, Supplier};
use yaml::{Kind, Step};

/// The source document of an object.
#[derive(Debug)]
pub(super) struct Source {
    node: Node,
    file: FileId,
    /// Positions of its values. A value repeated by aliases has several paths.
    ways: BTreeMap<u32, Vec<Steps>>,
}

impl Source {
    pub(super) fn new(node: Node, file: FileId) -> Self {
        let mut ways = BTreeMap::new();
        gather(&node, &mut Vec::new(), &mut ways);
        Self { node, file, ways }
    }

    /// Returns the document path of the value that appears at `rendered` in the build.
    pub(super) fn way_to(&self, supplier: &Supplier, rendered: &[Step]) -> Option<&Steps> {
        let Supplier::Document(site) = supplier.underlying() else {
            return None;
        };
        let ways = self.ways.get(&site.at).filter(|_| site.file == self.file)?;
        match &ways[..] {
            [way] => Some(way),
            ways => ways.iter().find(|way| *way == rendered),
        }
    }

    /// Returns the value at a path.
    pub(super) fn at(&self, way: &[Step]) -> Option<&Node> {
        below(&self.node, way)
    }
}

/// Returns the value at a path below another value.
pub(super) fn below<'n>(node: &'n Node, way: &[Step]) -> Option<&'n Node> {
    way.iter().try_fold(node, |node, step| match step {
        Step::Key(key) => node.get(key),
        Step::Item(at) => node.items()?.get(*at),
    })
}

/// Returns the keys or items of a value.
pub(super) fn children(node: &Node) -> Vec<(Step, &Node)> {
    match &node.content {
        Content::Scalar(_) => Vec::new(),
        Content::Sequence(items) => {
            let items = items.iter().enumerate();
            items.map(|(at, item)| (Step::Item(at), item)).collect()
        }
        Content::Mapping(fields) => {
            let fields = fields.iter();
            fields
                .map(|(key, value)| (Step::Key(key.clone()), value))
                .collect()
        }
    }
}

fn gather(node: &Node, way: &mut Steps, ways: &mut BTreeMap<u32, Vec<Steps>>) {
    if let Supplier::Document(Site { at, .. }) = node.supplier {
        ways.entry(at).or_default().push(way.clone());
    }
    match &node.content {
        Content::Scalar(_) => {}
        Content::Sequence(items) => {
            for (at, item) in items.iter().enumerate() {
                way.push(Step::Item(at));
                gather(item, way, ways);
                way.pop();
            }
        }
        Content::Mapping(fields) => {
            for (key, value) in fields {
                way.push(Step::Key(key.clone()));
                gather(value, way, ways);
                way.pop();
            }
        }
    }
}

/// Returns the document and path of the value that starts at a byte offset.
pub fn way_in(text: &str, at: u32) -> Option<(usize, Steps)> {
    let composed = yaml::compose(text).ok()?;
    let at = usize::try_from(at).ok()?.checked_sub(composed.before)?;
    let mut documents = composed.documents.iter().enumerate();
    documents.find_map(|(index, document)| {
        let mut way = Vec::new();
        find(&document.root, at, &mut way).then_some((index, way))
    })
}

fn find(node: &yaml::Node, at: usize, way: &mut Steps) -> bool {
    // Descend first: a list or mapping starts at the same offset as its first child.
    let found = match &node.kind {
        Kind::Scalar { .. } | Kind::Alias { .. } => false,
        Kind::Sequence { items, .. } => items.iter().enumerate().any(|(index, item)| {
            way.push(Step::Item(index));
            let found = find(item, at, way);
            if !found {
                way.pop();
            }
            found
        }),
        Kind::Mapping { entries, .. } => entries.iter().any(|entry| {
            way.push(Step::Key(entry.name().to_owned()));
            let found = find(&entry.value, at, way);
            if !found {
                way.pop();
            }
            found
        }),
    };
    found || node.start == at
}
