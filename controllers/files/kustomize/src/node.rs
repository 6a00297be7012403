//! Rendered values, each annotated with its supplier.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::Value;

pub use super::derived::{Alias, Derivation, Derived, Input, Piece, PieceSource};

/// Index of a file among those that a render read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct FileId(pub u32);

/// The position of a value in an input file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Site {
    pub file: FileId,
    /// Where the value starts, in bytes from the start of the file.
    pub at: u32,
}

/// The input that supplied a rendered value, and that must be edited to change it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Supplier {
    /// A value of a document among the resources.
    Document(Site),
    /// A value of a patch file.
    Patch(Site),
    /// An image reference of which an `images:` entry wrote at least one part.
    Image(Arc<ImageParts>),
    /// The `count` of a `replicas:` entry.
    Replicas(Site),
    /// The `namespace:` of a kustomization.
    Namespace(Site),
    /// A value of `labels:` or `commonLabels:`.
    Label(Site),
    /// A value of `commonAnnotations:` or of a generator's annotations.
    Annotation(Site),
    /// An item of a generator's `literals:`.
    Literal(Site),
    /// A line of a generator's `envs:` file; the place is the start of the line.
    EnvLine(Site),
    /// The whole content of a generator's `files:` input.
    Content(FileId),
    /// Another field of a generator's entry, as its name.
    Entry(Site),
    /// Computed from other values.
    Derived(Arc<Derived>),
    /// Added by kustomize itself.
    Synthesised,
}

impl Supplier {
    /// Returns the supplier of what stood in this place before any value was derived for it.
    pub(crate) fn underlying(&self) -> &Self {
        match self {
            Self::Derived(derived) => derived.over.underlying(),
            _ => self,
        }
    }
}

/// The suppliers of the parts of an image reference.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ImageParts {
    /// The supplier of the reference before any entry.
    pub original: Supplier,
    /// The name: `newName` of an entry, or what the reference was before.
    pub name: ImagePart,
    /// The tag, where the reference has one.
    pub tag: Option<ImagePart>,
    /// The digest, where the reference has one.
    pub digest: Option<ImagePart>,
}

/// The supplier of one part of an image reference.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ImagePart {
    /// A key of an `images:` entry; the place is its value.
    Entry(Site),
    /// The reference as it was before any entry.
    Before(Box<Supplier>),
}

/// A rendered value.
#[derive(Debug, Clone, PartialEq)]
pub struct Node {
    /// Its supplier. For a mapping or list, the input that it was first read from.
    pub supplier: Supplier,
    /// Its content.
    pub content: Content,
}

/// The content of a rendered value.
#[derive(Debug, Clone, PartialEq)]
pub enum Content {
    /// A string, number, boolean or null, as Kubernetes reads it.
    Scalar(Value),
    /// A list.
    Sequence(Vec<Node>),
    /// A mapping.
    Mapping(BTreeMap<String, Node>),
}

impl Node {
    /// Creates a scalar node.
    pub fn scalar(value: impl Into<Value>, supplier: Supplier) -> Self {
        Self {
            supplier,
            content: Content::Scalar(value.into()),
        }
    }

    /// Creates an empty mapping node.
    pub fn mapping(supplier: Supplier) -> Self {
        Self {
            supplier,
            content: Content::Mapping(BTreeMap::new()),
        }
    }

    /// Converts a plain value, all of which has one supplier.
    pub(crate) fn from_value(value: Value, supplier: &Supplier) -> Self {
        let convert = |value| Self::from_value(value, supplier);
        let content = match value {
            Value::Array(items) => Content::Sequence(items.into_iter().map(convert).collect()),
            Value::Object(map) => {
                let fields = map.into_iter().map(|(key, value)| (key, convert(value)));
                Content::Mapping(fields.collect())
            }
            scalar => Content::Scalar(scalar),
        };
        Self {
            supplier: supplier.clone(),
            content,
        }
    }

    /// Whether this value, or one below it, meets a condition.
    pub fn any(&self, is_this: &impl Fn(&Self) -> bool) -> bool {
        is_this(self)
            || match &self.content {
                Content::Scalar(_) => false,
                Content::Sequence(items) => items.iter().any(|item| item.any(is_this)),
                Content::Mapping(fields) => fields.values().any(|value| value.any(is_this)),
            }
    }

    /// Calls `visit` with every value below this one, and then with this one.
    pub(crate) fn each_mut(&mut self, visit: &mut impl FnMut(&mut Self)) {
        match &mut self.content {
            Content::Scalar(_) => {}
            Content::Sequence(items) => items.iter_mut().for_each(|item| item.each_mut(visit)),
            Content::Mapping(fields) => fields.values_mut().for_each(|it| it.each_mut(visit)),
        }
        visit(self);
    }

    /// Says whether the value is null.
    pub fn is_null(&self) -> bool {
        matches!(self.content, Content::Scalar(Value::Null))
    }

    /// Returns the fields, if this is a mapping.
    pub fn fields(&self) -> Option<&BTreeMap<String, Self>> {
        match &self.content {
            Content::Mapping(fields) => Some(fields),
            Content::Scalar(_) | Content::Sequence(_) => None,
        }
    }

    /// Returns the fields mutably, if this is a mapping.
    pub fn fields_mut(&mut self) -> Option<&mut BTreeMap<String, Self>> {
        match &mut self.content {
            Content::Mapping(fields) => Some(fields),
            Content::Scalar(_) | Content::Sequence(_) => None,
        }
    }

    /// Returns the items, if this is a list.
    pub fn items(&self) -> Option<&[Self]> {
        match &self.content {
            Content::Sequence(items) => Some(items),
            Content::Scalar(_) | Content::Mapping(_) => None,
        }
    }

    /// Returns a field of a mapping mutably, if it exists.
    pub fn get_mut(&mut self, key: &str) -> Option<&mut Self> {
        self.fields_mut()?.get_mut(key)
    }

    /// Converts to a plain value, dropping the suppliers.
    pub fn to_value(&self) -> Value {
        match &self.content {
            Content::Scalar(value) => value.clone(),
            Content::Sequence(items) => Value::Array(items.iter().map(Self::to_value).collect()),
            Content::Mapping(fields) => {
                let fields = fields.iter();
                Value::Object(
                    fields
                        .map(|(key, node)| (key.clone(), node.to_value()))
                        .collect(),
                )
            }
        }
    }

    /// Returns a field of a mapping, if it exists.
    pub fn get(&self, key: &str) -> Option<&Self> {
        match &self.content {
            Content::Mapping(fields) => fields.get(key),
            Content::Scalar(_) | Content::Sequence(_) => None,
        }
    }

    /// Returns the string, if this is one.
    pub fn as_str(&self) -> Option<&str> {
        match &self.content {
            Content::Scalar(value) => value.as_str(),
            Content::Sequence(_) | Content::Mapping(_) => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_node_converts_to_the_value_that_was_read() {
        let site = |at| {
            Supplier::Document(Site {
                file: FileId(0),
                at,
            })
        };
        let scalar = |at, value| Node {
            supplier: site(at),
            content: Content::Scalar(value),
        };
        let list = Node {
            supplier: site(4),
            content: Content::Sequence(vec![scalar(6, json!(1)), scalar(8, json!("b"))]),
        };
        let node = Node {
            supplier: site(0),
            content: Content::Mapping(BTreeMap::from([
                ("a".to_owned(), list),
                ("n".to_owned(), scalar(12, json!("text"))),
            ])),
        };
        assert_eq!(node.to_value(), json!({"a": [1, "b"], "n": "text"}));
        assert_eq!(node.get("n").and_then(Node::as_str), Some("text"));
        assert_eq!(node.get("a").and_then(Node::as_str), None);
    }
}
