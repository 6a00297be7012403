//! The `replicas:` transformer.

use std::collections::HashMap;

use serde_json::Value;

use super::field_spec::{FieldSpec, Make, WrongShape};
use super::node::{Content, FileId, Node, Site, Supplier};
use super::object::{Object, Trail};
use super::parse::ReplicaEntry;

/// The kinds whose count kustomize 5.8.1 writes, whatever their group.
pub(crate) const KINDS: [&str; 4] = [
    "Deployment",
    "ReplicationController",
    "ReplicaSet",
    "StatefulSet",
];

pub(crate) fn builtin() -> Vec<FieldSpec> {
    KINDS
        .map(|kind| FieldSpec::made("", "", kind, "spec/replicas"))
        .into()
}

/// Indexes the objects that can be scaled by their current and previous names.
pub(crate) fn by_name(objects: &[Object], fields: &[FieldSpec]) -> HashMap<String, Vec<usize>> {
    let mut found: HashMap<String, Vec<usize>> = HashMap::new();
    for (at, object) in objects.iter().enumerate() {
        if !fields.iter().any(|field| field.is_for(object.type_of())) {
            continue;
        }
        let previous = object.previous.iter().map(|id| id.name.as_str());
        for name in previous.chain([object.name()]) {
            let named = found.entry(name.to_owned()).or_default();
            if named.last() != Some(&at) {
                named.push(at);
            }
        }
    }
    found
}

/// Writes the count of an entry into an object.
pub(crate) fn scale(
    object: &mut Object,
    fields: &[FieldSpec],
    entry: &ReplicaEntry,
    file: FileId,
) -> Result<(), WrongShape> {
    let supplier = Supplier::Replicas(Site {
        file,
        at: entry.count.at,
    });
    let count = entry.count.value;
    let mut visit = |node: &mut Node, trail: Trail<'_>| {
        let value = match &node.content {
            // A quoted value stays quoted.
            Content::Scalar(Value::String(text))
                if !text.is_empty() || node.supplier != supplier =>
            {
                Value::String(count.to_string())
            }
            Content::Scalar(_) => Value::from(count),
            Content::Sequence(_) | Content::Mapping(_) => {
                return Err(WrongShape::at(trail, "a number"));
            }
        };
        *node = Node::scalar(value, supplier.clone());
        Ok(())
    };
    for field in fields {
        if field.is_for(object.type_of()) {
            // A null is set first, since the walk that creates fields would make it a string.
            field.walk(&mut object.node, &Make::Nothing, &mut visit)?;
            field.walk(&mut object.node, &Make::Scalar(&supplier), &mut visit)?;
        }
    }
    Ok(())
}
