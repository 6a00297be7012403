//! Sets a label or annotation at several fields of an object.
//!
//! Kustomize aliases the values that it adds in one step: overwriting one of them later changes all of them.

use serde_json::Value;

use super::field_spec::{FieldSpec, Make, WrongShape, node_at};
use super::node::{Content, FileId, Node, Site, Supplier};
use super::object::{Object, Trail, Way, field_path};
use super::parse::{Located, Pairs};

/// Sets labels or annotations at those of some fields that an object's type has.
pub(crate) fn set_all(
    object: &mut Object,
    fields: &[FieldSpec],
    (pairs, file): (&Pairs, FileId),
    supplier: fn(Site) -> Supplier,
) -> Result<(), WrongShape> {
    if pairs.is_empty() {
        return Ok(());
    }
    let what = object.type_of();
    let fields: Vec<&FieldSpec> = fields.iter().filter(|field| field.is_for(what)).collect();
    for (key, text) in pairs {
        set(
            object,
            &fields,
            key,
            text,
            &supplier(Site { file, at: text.at }),
        )?;
    }
    Ok(())
}

fn set(
    object: &mut Object,
    fields: &[&FieldSpec],
    key: &str,
    text: &Located<String>,
    supplier: &Supplier,
) -> Result<(), WrongShape> {
    let value = Node::scalar(text.value.clone(), supplier.clone());
    let (mut added, mut replaced) = (Vec::new(), Vec::new());
    for field in fields {
        let mut visit = |node: &mut Node, trail: Trail<'_>| match &mut node.content {
            Content::Scalar(Value::Null) => Ok(()),
            Content::Scalar(_) | Content::Sequence(_) => Err(WrongShape::at(trail, "a mapping")),
            Content::Mapping(pairs) => {
                let way = Trail::Key(&trail, key).way();
                match pairs.insert(key.to_owned(), value.clone()) {
                    Some(old) => {
                        if !matches!(old.supplier, Supplier::Label(_) | Supplier::Annotation(_)) {
                            object.restated.push(field_path(&way));
                        }
                        replaced.push(way);
                    }
                    None => added.push(way),
                }
                Ok(())
            }
        };
        field.walk(&mut object.node, &Make::Mapping(supplier), &mut visit)?;
    }
    replaced.retain(|way| !added.contains(way));
    for way in &replaced {
        follow(object, way);
    }
    for tie in &mut object.ties {
        tie.retain(|way| !added.contains(way));
    }
    if added.len() > 1 {
        object.ties.push(added);
    }
    Ok(())
}

/// Copies the value at a path to all its aliases.
pub(crate) fn follow(object: &mut Object, way: &Way) {
    let tied: Vec<Way> = object
        .ties
        .iter()
        .filter(|tie| tie.contains(way))
        .flatten()
        .filter(|other| *other != way)
        .cloned()
        .collect();
    if tied.is_empty() {
        return;
    }
    let Some(value) = node_at(&mut object.node, way).map(|node| node.clone()) else {
        return;
    };
    for other in tied {
        if let Some(node) = node_at(&mut object.node, &other) {
            *node = value.clone();
        }
    }
}
