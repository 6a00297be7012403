//! Updates references to objects whose name or namespace has changed.
//!
//! A reference is matched with the earlier names of objects, by kind and namespace. Prefixes and suffixes break ties.

use std::collections::{HashMap, HashSet};

use super::field_spec::{FieldSpec, Gvk, Make, WrongShape, walk};
use super::node::{Alias, Content, Derivation, Node, PieceSource};
use super::object::{Home, Id, Object, Trail, TypeOf};
use super::opaque::Hidden;
use super::tables::Tables;

/// Why references could not be followed.
#[derive(Debug)]
pub(crate) struct Unclear {
    pub(crate) object: usize,
    pub(crate) problem: WrongShape,
}

/// Returns the reference fields of a type, each with the type that it names.
pub(crate) fn fields_of<'t>(tables: &'t Tables, what: TypeOf<'_>) -> Vec<(&'t Gvk, &'t FieldSpec)> {
    let all = tables.references.iter();
    let all = all.flat_map(|(target, fields)| fields.iter().map(move |field| (target, field)));
    all.filter(|(_, field)| field.is_for(what)).collect()
}

/// Calls `visit` with each reference in a field: a name, or a mapping with a name and possibly a namespace.
pub(crate) fn each_reference(
    object: &mut Node,
    field: &FieldSpec,
    visit: &mut dyn FnMut(&mut Node, Trail<'_>) -> Result<(), WrongShape>,
) -> Result<(), WrongShape> {
    let mut one = |node: &mut Node, trail: Trail<'_>| match &node.content {
        Content::Scalar(_) => visit(node, trail),
        Content::Mapping(fields) if fields.contains_key("name") => visit(node, trail),
        Content::Mapping(_) => Err(WrongShape::at(trail, "a reference with a name")),
        Content::Sequence(_) => Err(WrongShape::at(trail, "a name")),
    };
    walk(
        object,
        &field.path,
        &Make::Nothing,
        &mut |node, trail| match &mut node.content {
            Content::Sequence(items) => items.iter_mut().try_for_each(|item| one(item, trail)),
            Content::Scalar(_) | Content::Mapping(_) => one(node, trail),
        },
    )
}

/// Returns the name of a reference.
pub(crate) fn name_in(reference: &mut Node) -> Option<&mut Node> {
    match reference.content {
        Content::Mapping(_) => reference.get_mut("name"),
        Content::Scalar(_) | Content::Sequence(_) => Some(reference),
    }
}

/// Updates every reference to the current name and namespace of its target, and records references to hashed objects.
pub(crate) fn follow(
    objects: &mut [Object],
    index: &Index,
    tables: &Tables,
    hidden: &[Hidden],
) -> Result<(), Unclear> {
    let mut by_type = HashMap::new();
    for (at, object) in objects.iter_mut().enumerate() {
        let id = object.id();
        let fields = by_type
            .entry((id.group.clone(), id.version.clone(), id.kind.clone()))
            .or_insert_with(|| fields_of(tables, object.type_of()));
        if fields.is_empty() {
            continue;
        }
        let unclear = |problem| Unclear {
            object: at,
            problem,
        };
        let referrer = Referrer::of(object, id).map_err(unclear)?;
        for (target, field) in fields.iter() {
            let is_role = field.path.ends_with("roleRef/name");
            let role = referrer.role.as_ref().filter(|_| is_role);
            each_reference(&mut object.node, field, &mut |node, trail| {
                if let Some(candidate) = index.find(node, (target, role), &referrer, trail)? {
                    write(node, candidate);
                    if candidate.is_hashed {
                        object.dependencies.hashed.push(candidate.at);
                    }
                }
                Ok(())
            })
            .map_err(unclear)?;
        }
        for (_, field) in fields.iter().filter(|_| !hidden.is_empty()) {
            each_reference(&mut object.node, field, &mut |node, _| {
                name_in(node)
                    .into_iter()
                    .for_each(|name| add_aliases(name, hidden));
                Ok(())
            })
            .map_err(unclear)?;
        }
    }
    Ok(())
}

/// Tells each hashed object which objects refer to it.
pub(crate) fn note_referrers(objects: &mut [Object]) {
    for from in 0..objects.len() {
        for at in objects[from].dependencies.hashed.clone() {
            let referrer = objects[from].id();
            if objects[at].referrers.last() != Some(&referrer) {
                objects[at].referrers.push(referrer);
            }
        }
    }
}

/// Records what an unresolved reference becomes if it names an object that is not rendered.
fn add_aliases(name: &mut Node, hidden: &[Hidden]) {
    let Some(written) = name.as_str().filter(|_| name.derived().is_none()) else {
        return;
    };
    let aliases = hidden.iter().map(|hidden| Alias {
        name: format!("{}{written}{}", hidden.prefix, hidden.suffix),
        may_be_hashed: hidden.may_be_hashed,
    });
    let aliases: Vec<Alias> = aliases
        .filter(|it| it.may_be_hashed || it.name != written)
        .collect();
    if !aliases.is_empty() {
        let written = written.to_owned();
        name.derive(Derivation::Reference { written, aliases }, name.pieces());
    }
}

/// An object that references may name.
#[derive(Debug)]
struct Candidate {
    at: usize,
    id: Id,
    name: Node,
    /// Its `metadata.namespace`, unless that is empty.
    namespace: Option<Node>,
    first: Home,
    prefixes: Vec<String>,
    suffixes: Vec<String>,
    is_hashed: bool,
}

/// The possible targets of references.
#[derive(Debug)]
pub(crate) struct Index {
    candidates: Vec<Candidate>,
    /// Positions in `candidates`, by previous name.
    by_name: HashMap<String, Vec<usize>>,
    /// For each original namespace, the namespaces that its objects are in now.
    moves: HashMap<Home, HashSet<Home>>,
}

impl Index {
    pub(crate) fn of(objects: &[Object], tables: &Tables) -> Self {
        let mut index = Self {
            candidates: Vec::new(),
            by_name: HashMap::new(),
            moves: HashMap::new(),
        };
        for (at, object) in objects.iter().enumerate() {
            let id = object.id();
            let first = object.previous.first().unwrap_or(&id).namespace.clone();
            index
                .moves
                .entry(first.clone())
                .or_default()
                .insert(id.namespace.clone());
            let mut targets = tables.references.iter();
            let is_target = !object.previous.is_empty()
                && targets.any(|(target, _)| target.selects(id.type_of()));
            let Some(name) = object.metadata("name").filter(|_| is_target) else {
                continue;
            };
            for previous in &object.previous {
                let named = index.by_name.entry(previous.name.clone()).or_default();
                if named.last() != Some(&index.candidates.len()) {
                    named.push(index.candidates.len());
                }
            }
            let namespace = object
                .metadata("namespace")
                .filter(|_| !object.namespace().is_empty());
            index.candidates.push(Candidate {
                at,
                id,
                name: name.clone(),
                namespace: namespace.cloned(),
                first,
                prefixes: object.prefixes.clone(),
                suffixes: object.suffixes.clone(),
                is_hashed: object.stem.is_some(),
            });
        }
        index
    }

    /// Finds the object that a reference names.
    fn find(
        &self,
        reference: &Node,
        (target, role): (&Gvk, Option<&Gvk>),
        referrer: &Referrer,
        trail: Trail<'_>,
    ) -> Result<Option<&Candidate>, WrongShape> {
        let name = reference.get("name").unwrap_or(reference).as_str();
        let Some(named) = name.and_then(|name| self.by_name.get(name)) else {
            return Ok(None);
        };
        let mut found: Vec<&Candidate> = named.iter().map(|at| &self.candidates[*at]).collect();
        found.retain(|candidate| {
            let what = candidate.id.type_of();
            target.selects(what)
                && role.is_none_or(|role| role.selects(what))
                && referrer.sees(candidate)
        });
        if let Some(home) = namespace_in(reference) {
            let mut now = self.moves.get(&home).into_iter().flatten();
            let is_original = now.any(|now| referrer.reaches(now));
            found.retain(|it| {
                home == *if is_original {
                    &it.first
                } else {
                    &it.id.namespace
                }
            });
        }
        for allows_none in [true, false] {
            if found.len() > 1 {
                found.retain(|it| {
                    end_alike(&it.prefixes, &referrer.prefixes, allows_none)
                        && end_alike(&it.suffixes, &referrer.suffixes, allows_none)
                });
            }
        }
        let namespace = |it: &Candidate| it.namespace.as_ref().and_then(Node::text);
        let is_same = |it: &&Candidate| {
            it.id.name == found[0].id.name
                && (reference.fields().is_none() || namespace(it) == namespace(found[0]))
        };
        if !found.iter().all(is_same) {
            return Err(WrongShape::at(
                trail,
                "a reference that matches only one object",
            ));
        }
        Ok(found.first().copied())
    }
}

/// Gives a reference the current name and namespace of its target.
fn write(reference: &mut Node, candidate: &Candidate) {
    // A reference that names the current namespace keeps its supplier.
    let follows = namespace_in(reference).is_none_or(|home| home == candidate.first);
    if let (Some(fields), Some(namespace), true) =
        (reference.fields_mut(), &candidate.namespace, follows)
    {
        fields.insert("namespace".to_owned(), namespace.clone());
    }
    let Some(name) = name_in(reference).filter(|name| !name.says_as(&candidate.name)) else {
        return;
    };
    let written = match name.derived().map(|derived| &derived.by) {
        Some(Derivation::Reference { written, .. }) => written.clone(),
        _ => name.text().unwrap_or_default(),
    };
    let mut pieces = candidate.name.pieces();
    for piece in pieces
        .iter_mut()
        .filter(|piece| piece.source != PieceSource::Hash)
    {
        piece.source = PieceSource::Fixed;
    }
    let aliases = Vec::new();
    name.derive_text(Derivation::Reference { written, aliases }, pieces);
}

fn namespace_in(reference: &Node) -> Option<Home> {
    let namespace = reference.get("namespace")?.as_str().unwrap_or_default();
    Some(Home::Namespace(namespace.to_owned()))
}

/// Whether the shorter of two lists of prefixes or suffixes is the end of the other.
fn end_alike(one: &[String], other: &[String], allows_none: bool) -> bool {
    if one.is_empty() != other.is_empty() {
        return allows_none;
    }
    one.ends_with(other) || other.ends_with(one)
}

/// An object that refers to others.
struct Referrer {
    id: Id,
    /// The namespaces of the service accounts that a role binding names.
    named: Vec<String>,
    /// The type that its `roleRef` names.
    role: Option<Gvk>,
    prefixes: Vec<String>,
    suffixes: Vec<String>,
}

impl Referrer {
    fn of(object: &Object, id: Id) -> Result<Self, WrongShape> {
        let mut named = Vec::new();
        if object.kind() == "RoleBinding" {
            let subjects = object.node.get("subjects").and_then(Node::items);
            let odd = |wanted| WrongShape {
                field: "subjects".to_owned(),
                wanted,
            };
            for subject in subjects.unwrap_or_default() {
                let fields = subject.fields().ok_or_else(|| odd("a list of mappings"))?;
                let (Some(namespace), Some(kind)) = (fields.get("namespace"), fields.get("kind"))
                else {
                    continue;
                };
                let kind = kind
                    .as_str()
                    .ok_or_else(|| odd("a list whose kinds are strings"))?;
                if kind == "ServiceAccount" {
                    let namespace = namespace.as_str();
                    let namespace =
                        namespace.ok_or_else(|| odd("a list whose namespaces are strings"))?;
                    named.push(namespace.to_owned());
                }
            }
        }
        let of_role = |key: &str| object.node.get("roleRef")?.get(key)?.as_str();
        let role = of_role("apiGroup").zip(of_role("kind"));
        Ok(Self {
            id,
            named,
            role: role.map(|(group, kind)| Gvk::new(group, "", kind)),
            prefixes: object.prefixes.clone(),
            suffixes: object.suffixes.clone(),
        })
    }

    /// Whether objects in a namespace are searched.
    fn reaches(&self, home: &Home) -> bool {
        self.is_beside(home) || self.named.iter().any(|named| named == home.as_str())
    }

    fn is_beside(&self, home: &Home) -> bool {
        self.id.namespace == Home::Cluster || *home == Home::Cluster || *home == self.id.namespace
    }

    fn sees(&self, candidate: &Candidate) -> bool {
        let namespace = candidate.namespace.as_ref().and_then(Node::as_str);
        let is_named = || namespace.is_some_and(|it| self.named.iter().any(|named| named == it));
        self.is_beside(&candidate.id.namespace)
            || (candidate.id.kind == "ServiceAccount" && is_named())
    }
}
