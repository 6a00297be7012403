//! Field specs: fields selected by kind and path, as in kustomize's transformer tables.

use std::borrow::Cow;
use std::collections::BTreeMap;

use serde_json::Value;

use super::node::{Content, Node, Supplier};
use super::object::{Step, Trail, TypeOf};

/// Selects types; an empty part matches all.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Gvk {
    pub(crate) group: String,
    pub(crate) version: String,
    pub(crate) kind: String,
}

impl Gvk {
    pub(crate) fn new(group: &str, version: &str, kind: &str) -> Self {
        Self {
            group: group.to_owned(),
            version: version.to_owned(),
            kind: kind.to_owned(),
        }
    }

    pub(crate) fn selects(&self, what: TypeOf<'_>) -> bool {
        (self.kind.is_empty() || self.kind == what.kind)
            && (self.group.is_empty() || self.group == what.group)
            && (self.version.is_empty() || self.version == what.version)
    }

    pub(crate) fn as_type(&self) -> TypeOf<'_> {
        TypeOf {
            group: &self.group,
            version: &self.version,
            kind: &self.kind,
        }
    }
}

/// A field that a transformer writes.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct FieldSpec {
    /// The types that have it.
    pub(crate) of: Gvk,
    /// The keys that lead to the field. Lists are traversed; a key with brackets must contain a list.
    pub(crate) path: String,
    /// Whether missing fields are created.
    pub(crate) create: bool,
}

impl FieldSpec {
    /// Returns a spec whose field is created if missing.
    pub(crate) fn made(group: &str, version: &str, kind: &str, path: &str) -> Self {
        Self {
            of: Gvk::new(group, version, kind),
            path: path.to_owned(),
            create: true,
        }
    }

    /// Returns a spec, for all versions, whose field is written only if it exists.
    pub(crate) fn found(group: &str, kind: &str, path: &str) -> Self {
        Self {
            create: false,
            ..Self::made(group, "", kind, path)
        }
    }

    pub(crate) fn is_for(&self, what: TypeOf<'_>) -> bool {
        self.of.selects(what)
    }

    /// Calls `visit` with every node at the path, creating fields if the spec allows it.
    pub(crate) fn walk(
        &self,
        node: &mut Node,
        make: &Make<'_>,
        visit: &mut Visit<'_>,
    ) -> Result<(), WrongShape> {
        let make = if self.create { make } else { &Make::Nothing };
        walk(node, &self.path, make, visit)
    }
}

/// Calls `visit` with every node at a path, creating missing fields.
pub(crate) fn walk(
    node: &mut Node,
    path: &str,
    make: &Make<'_>,
    visit: &mut Visit<'_>,
) -> Result<(), WrongShape> {
    let path = path.strip_prefix('/').unwrap_or(path);
    Walk { make }.down(node, Some(path), Trail::Start, visit)
}

/// Splits the first key off a path. A slash in a key is escaped by a backslash.
fn first_key(path: &str) -> (Cow<'_, str>, Option<&str>) {
    let mut slashes = path.match_indices('/').map(|(at, _)| at);
    let end = slashes.find(|at| !path[..*at].ends_with('\\'));
    let (key, rest) = end.map_or((path, None), |at| (&path[..at], Some(&path[at + 1..])));
    match key.contains('/') {
        true => (key.replace("\\/", "/").into(), rest),
        false => (key.into(), rest),
    }
}

/// Callback for a node at the end of a path.
pub(crate) type Visit<'v> = dyn FnMut(&mut Node, Trail<'_>) -> Result<(), WrongShape> + 'v;

/// The value to create for a missing field.
pub(crate) enum Make<'a> {
    /// Nothing.
    Nothing,
    /// A string, for `visit` to overwrite.
    Scalar(&'a Supplier),
    /// A mapping.
    Mapping(&'a Supplier),
}

impl Make<'_> {
    /// Returns an empty value of the requested type, an empty mapping for an intermediate field, or nothing.
    fn content(&self, is_last: bool) -> Option<Content> {
        match self {
            Self::Nothing => None,
            Self::Scalar(_) if is_last => Some(Content::Scalar(Value::String(String::new()))),
            Self::Scalar(_) | Self::Mapping(_) => Some(Content::Mapping(Default::default())),
        }
    }

    fn supplier(&self) -> Supplier {
        match self {
            Self::Nothing => Supplier::Synthesised,
            Self::Scalar(supplier) | Self::Mapping(supplier) => Supplier::clone(supplier),
        }
    }
}

/// A value of an unexpected type, at which kustomize fails.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct WrongShape {
    /// The path to the value.
    pub(crate) field: String,
    /// The expected type.
    pub(crate) wanted: &'static str,
}

impl WrongShape {
    pub(crate) fn at(trail: Trail<'_>, wanted: &'static str) -> Self {
        Self::of(&trail.way(), wanted)
    }

    pub(crate) fn of(way: &[Step], wanted: &'static str) -> Self {
        let mut field = String::new();
        for step in way {
            match step {
                Step::Key(key) if field.is_empty() => field.push_str(key),
                Step::Key(key) => {
                    field.push('.');
                    field.push_str(key);
                }
                Step::Item(index) => field.push_str(&format!("[{index}]")),
            }
        }
        Self { field, wanted }
    }
}

struct Walk<'a> {
    make: &'a Make<'a>,
}

impl Walk<'_> {
    fn down(
        &self,
        node: &mut Node,
        path: Option<&str>,
        trail: Trail<'_>,
        visit: &mut Visit<'_>,
    ) -> Result<(), WrongShape> {
        let Some(path) = path else {
            return visit(node, trail);
        };
        match &mut node.content {
            Content::Scalar(Value::Null) => Ok(()),
            Content::Scalar(_) => Err(WrongShape::at(trail, "a mapping or a list")),
            Content::Sequence(items) => items.iter_mut().enumerate().try_for_each(|(at, item)| {
                self.down(item, Some(path), Trail::Item(&trail, at), visit)
            }),
            Content::Mapping(fields) => {
                let (name, rest) = first_key(path);
                match self.field(fields, &name, rest.is_none()) {
                    Some((name, field)) => self.down(field, rest, Trail::Key(&trail, name), visit),
                    None => Ok(()),
                }
            }
        }
    }

    /// Finds or creates the field that a path segment names.
    fn field<'f, 'n>(
        &self,
        fields: &'f mut BTreeMap<String, Node>,
        name: &'n str,
        is_last: bool,
    ) -> Option<(&'n str, &'f mut Node)> {
        let (name, is_list) = match name.strip_suffix("[]") {
            Some(name) => (name, true),
            None => (name, false),
        };
        let make = if is_list { &Make::Nothing } else { self.make };
        if !fields.contains_key(name) {
            let content = make.content(is_last)?;
            let supplier = make.supplier();
            fields.insert(name.to_owned(), Node { supplier, content });
        }
        let field = fields.get_mut(name)?;
        if field.is_null() {
            // Null turns into what is expected, even where nothing follows.
            let list = is_list.then(|| Content::Sequence(Vec::new()));
            if let Some(content) = list.or_else(|| make.content(is_last)) {
                field.content = content;
            }
        }
        Some((name, field))
    }
}

/// Returns the node at a path.
pub(crate) fn node_at<'a>(node: &'a mut Node, way: &[Step]) -> Option<&'a mut Node> {
    way.iter()
        .try_fold(node, |node, step| match (step, &mut node.content) {
            (Step::Key(key), Content::Mapping(fields)) => fields.get_mut(key),
            (Step::Item(index), Content::Sequence(items)) => items.get_mut(*index),
            _ => None,
        })
}
