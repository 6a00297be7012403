//! The `images:` transformer.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use serde_json::Value;

use super::field_spec::{FieldSpec, Make, WrongShape, node_at};
use super::image_reference::ImageReference;
use super::node::{Content, FileId, ImagePart, ImageParts, Node, Site, Supplier};
use super::object::{Object, Step, Trail, Way};
use super::parse::{ImageEntry, Located};
use super::scalar::resolve;
use yaml::Meaning;

/// The lists that hold containers, wherever in an object they are.
const LISTS: [&str; 2] = ["containers", "initContainers"];

/// Where else kustomize 5.8.1 looks, in objects of every kind.
const FIELDS: [&str; 6] = [
    "spec/containers[]/image",
    "spec/initContainers[]/image",
    "spec/volumes[]/image/reference",
    "spec/template/spec/containers[]/image",
    "spec/template/spec/initContainers[]/image",
    "spec/template/spec/volumes[]/image/reference",
];

pub(crate) fn builtin() -> Vec<FieldSpec> {
    FIELDS.map(|path| FieldSpec::made("", "", "", path)).into()
}

/// The entries of a kustomization, indexed so that an object meets only those that may match it.
pub(crate) struct Entries<'e> {
    entries: &'e [ImageEntry],
    /// Positions of the entries with a plain name, by that name. A dot in it matches any byte.
    plain: HashMap<&'e [u8], Vec<usize>>,
    /// The positions of the dots in those names, by the length of the name.
    dots: HashMap<usize, BTreeSet<Vec<usize>>>,
    /// Positions of the other entries.
    patterns: Vec<usize>,
}

impl<'e> Entries<'e> {
    pub(crate) fn new(entries: &'e [ImageEntry]) -> Self {
        let mut index = Self {
            entries,
            plain: HashMap::new(),
            dots: HashMap::new(),
            patterns: Vec::new(),
        };
        for (at, entry) in entries.iter().enumerate() {
            let Some(name) = entry.matches.plain() else {
                index.patterns.push(at);
                continue;
            };
            let dots = (0..name.len()).filter(|at| name[*at] == b'.');
            index
                .dots
                .entry(name.len())
                .or_default()
                .insert(dots.collect());
            index.plain.entry(name).or_default().push(at);
        }
        index
    }

    /// Returns the first position, from one on, of an entry that may match a reference.
    fn next(&self, reference: &str, from: usize) -> Option<usize> {
        let first = |positions: &[usize]| positions.iter().copied().find(|at| *at >= from);
        let mut found = first(&self.patterns);
        let ends = reference.match_indices([':', '@']).map(|(at, _)| at);
        for end in ends.chain([reference.len()]) {
            for dots in self.dots.get(&end).into_iter().flatten() {
                let mut name = reference.as_bytes()[..end].to_vec();
                dots.iter().for_each(|at| name[*at] = b'.');
                let named = self.plain.get(&name[..]).and_then(|named| first(named));
                found = found.into_iter().chain(named).min();
            }
        }
        found
    }
}

/// Applies the entries to every matching image reference of an object.
pub(crate) fn rename(
    object: &mut Object,
    fields: &[FieldSpec],
    entries: &Entries<'_>,
    file: FileId,
) -> Result<(), WrongShape> {
    if entries.entries.is_empty() || object.kind() == "CustomResourceDefinition" {
        return Ok(());
    }
    // A field that both rules match is transformed twice, which matters if the new name includes a tag.
    let mut places = Vec::new();
    containers(&object.node, Trail::Start, &mut places)?;
    let mut visit = |node: &mut Node, trail: Trail<'_>| {
        check_scalar(node, trail)?;
        places.push(trail.way());
        Ok(())
    };
    for field in fields {
        if field.is_for(object.type_of()) {
            field.walk(&mut object.node, &Make::Nothing, &mut visit)?;
        }
    }
    let mut from = 0;
    loop {
        let next = |place: &Way| entries.next(node_at(&mut object.node, place)?.as_str()?, from);
        let Some(at) = places.iter().filter_map(next).min() else {
            return Ok(());
        };
        for place in &places {
            if let Some(node) = node_at(&mut object.node, place) {
                apply(node, place, &entries.entries[at], file)?;
            }
        }
        object.dependencies.files.push(file);
        from = at + 1;
    }
}

/// Says whether entries reach a value, by the keys on the way to it; items of lists are `[]`.
pub(crate) fn is_place(way: &[&str]) -> bool {
    let in_list = match way {
        [.., list, "[]", "image"] => LISTS.contains(list),
        _ => false,
    };
    let is_field = |field: &&str| {
        let keys = field
            .split('/')
            .flat_map(|key| match key.strip_suffix("[]") {
                Some(list) => vec![list, "[]"],
                None => vec![key],
            });
        keys.eq(way.iter().copied())
    };
    in_list || FIELDS.iter().any(is_field)
}

/// Collects the references in lists of containers.
fn containers(node: &Node, trail: Trail<'_>, places: &mut Vec<Way>) -> Result<(), WrongShape> {
    match &node.content {
        Content::Scalar(_) => Ok(()),
        Content::Sequence(items) => items
            .iter()
            .enumerate()
            .try_for_each(|(at, item)| containers(item, Trail::Item(&trail, at), places)),
        Content::Mapping(fields) => fields.iter().try_for_each(|(key, value)| {
            let trail = Trail::Key(&trail, key);
            containers(value, trail, places)?;
            let items = match LISTS.contains(&key.as_str()) {
                true => value.items().unwrap_or_default(),
                false => &[],
            };
            let mut items = items.iter().enumerate();
            items.try_for_each(|(at, item)| container(item, Trail::Item(&trail, at), places))
        }),
    }
}

fn container(item: &Node, trail: Trail<'_>, places: &mut Vec<Way>) -> Result<(), WrongShape> {
    if item.is_null() {
        return Ok(());
    }
    let Some(fields) = item.fields() else {
        return Err(WrongShape::at(trail, "a mapping"));
    };
    if let Some(image) = fields.get("image") {
        let trail = Trail::Key(&trail, "image");
        check_scalar(image, trail)?;
        places.push(trail.way());
    }
    Ok(())
}

fn check_scalar(node: &Node, trail: Trail<'_>) -> Result<(), WrongShape> {
    match node.content {
        Content::Scalar(_) => Ok(()),
        Content::Sequence(_) | Content::Mapping(_) => Err(WrongShape::at(trail, "a string")),
    }
}

fn apply(
    node: &mut Node,
    way: &[Step],
    entry: &ImageEntry,
    file: FileId,
) -> Result<(), WrongShape> {
    let Some(text) = node.as_str().filter(|text| entry.matches.is_match(text)) else {
        return Ok(());
    };
    let mut reference = ImageReference::read(text);
    let mut parts = parts(&node.supplier, &reference);
    if let Some(name) = &entry.new_name {
        reference.name.clone_from(&name.value);
        parts.name = part(name, file);
    }
    // A new tag removes the digest, and vice versa.
    if entry.new_tag.is_some() || entry.digest.is_some() {
        let text = |part: &Option<Located<String>>| part.as_ref().map(|part| part.value.clone());
        reference.tag = text(&entry.new_tag);
        reference.digest = text(&entry.digest);
        parts.tag = entry.new_tag.as_ref().map(|tag| part(tag, file));
        parts.digest = entry.digest.as_ref().map(|digest| part(digest, file));
    }
    let text = reference.write();
    if resolve(&text) != Meaning::Text {
        return Err(WrongShape::of(way, "a string that needs no quotes"));
    }
    node.content = Content::Scalar(Value::String(text));
    if entry.new_name.is_some() || entry.new_tag.is_some() || entry.digest.is_some() {
        node.supplier = Supplier::Image(Arc::new(parts));
    }
    Ok(())
}

fn part(text: &Located<String>, file: FileId) -> ImagePart {
    ImagePart::Entry(Site { file, at: text.at })
}

/// Returns the current suppliers of a reference's parts.
fn parts(supplier: &Supplier, reference: &ImageReference) -> ImageParts {
    if let Supplier::Image(parts) = supplier {
        return ImageParts::clone(parts);
    }
    let before = || ImagePart::Before(Box::new(supplier.clone()));
    ImageParts {
        original: supplier.clone(),
        name: before(),
        tag: reference.tag.as_ref().map(|_| before()),
        digest: reference.digest.as_ref().map(|_| before()),
    }
}
