//! Translates the names of live objects back into the names that the inputs of a build use.

use std::collections::HashMap;

use model::FolderPath;
use serde_json::Value;

use super::field_spec::Gvk;
use super::graph::{Graph, Reader, Resource};
use super::names::{End, stem_of, takes_affixes};
use super::node::{Content, Derivation, Node, Supplier};
use super::object::{Home, Id};
use super::parse::Transformer;
use super::references::{each_reference, fields_of, name_in};
use super::{Render, Rendered};

/// Returns an object with its references as they are written; `None` if none of them was followed.
pub(super) fn unreferenced(node: &Node) -> Option<Node> {
    let mut node = node
        .any(&|node| written(node).is_some())
        .then(|| node.clone())?;
    node.each_mut(&mut |node| {
        if let Some(name) = written(node) {
            *node = Node::scalar(name, node.supplier.underlying().clone());
        }
    });
    Some(node)
}

fn written(node: &Node) -> Option<&str> {
    match &node.derived()?.by {
        Derivation::Reference { written, .. } => Some(written),
        _ => None,
    }
}

impl Render {
    /// Returns a desired object with each reference as an input has to spell it. The references that `existing` has
    /// already keep their spelling.
    pub fn with_written_names(&self, desired: &Value, existing: Option<&Rendered>) -> Value {
        let mut objects = self.objects.iter();
        if !objects.any(|object| object.first().name != object.id.name) {
            return desired.clone();
        }
        let mut node = Node::from_value(desired.clone(), &Supplier::Synthesised);
        let id = existing.map_or_else(|| Id::of(&node), |object| object.id.clone());
        let fields = fields_of(&self.tables, id.type_of());
        let mut known = HashMap::new();
        let mut before = existing.map(|object| object.node.clone());
        for (_, field) in &fields {
            let Some(before) = &mut before else { break };
            // A field of another shape holds no reference; building it again reports that.
            drop(each_reference(before, field, &mut |reference, _| {
                if let Some(name) = name_in(reference)
                    && let Some(text) = name.text()
                {
                    let written = written(name).unwrap_or(&text).to_owned();
                    known.insert((field.path.as_str(), text), written);
                }
                Ok(())
            }));
        }
        for (target, field) in &fields {
            drop(each_reference(&mut node, field, &mut |reference, _| {
                // Several types may share a field; a name is translated once.
                if let Some(name) = name_in(reference).filter(|name| name.derived().is_none())
                    && let Some(text) = name.as_str()
                    && let Some(written) = known
                        .get(&(field.path.as_str(), text.to_owned()))
                        .map(String::as_str)
                        .or_else(|| self.written_name(target, text, &id.namespace))
                {
                    name.content = Content::Scalar(written.into());
                    let (written, aliases) = (written.to_owned(), Vec::new());
                    name.derive(Derivation::Reference { written, aliases }, Vec::new());
                }
                Ok(())
            }));
        }
        node.to_value()
    }

    /// Returns the name by which inputs refer to the object that has this name now.
    fn written_name(&self, target: &Gvk, name: &str, from: &Home) -> Option<&str> {
        let of_type = self
            .objects
            .iter()
            .filter(|it| target.selects(it.id.type_of()));
        let is_visible = |object: &&Rendered| {
            let home = &object.id.namespace;
            home == from
                || *home == Home::Cluster
                || *from == Home::Cluster
                || object.namespace().is_none()
        };
        let visible: Vec<&Rendered> = of_type.filter(is_visible).collect();
        let exact = visible.iter().find(|object| object.id.name == name);
        let object = exact.or_else(|| visible.iter().find(|object| object.is_generation(name)))?;
        let is_ambiguous = |name: &str| {
            let mut others = visible.iter().filter(|other| other.id != object.id);
            others.any(|other| other.previous.iter().any(|id| id.name == name))
        };
        let mut names = object.previous.iter().map(|id| id.name.as_str());
        names.find(|name| !is_ambiguous(name))
    }
}

impl Rendered {
    /// Whether a name is this object's name with any content hash.
    pub fn is_generation(&self, name: &str) -> bool {
        self.stem.is_some() && self.stem.as_deref() == stem_of(name)
    }
}

/// What a build adds to the names of the objects that one kustomization lists.
#[derive(Debug, Default)]
pub struct Affixes {
    pub prefix: String,
    pub suffix: String,
}

impl Affixes {
    /// Finds the affixes on the way from the kustomization that lists an object to the root.
    pub fn between(graph: &Graph, root: &FolderPath, listing: &FolderPath, object: &Value) -> Self {
        let id = Id::of(&Node::from_value(object.clone(), &Supplier::Synthesised));
        let mut affixes = Self::default();
        let mut chain = Vec::new();
        let Some(mut top) = graph
            .get(root)
            .filter(|_| takes_affixes(id.type_of()))
            .cloned()
        else {
            return affixes;
        };
        top.make_root();

        let reader_of = |folder| {
            if folder == root {
                Some(&top)
            } else {
                graph.get(folder)
            }
        };
        let mut at = Some(root);
        while let Some((folder, reader)) = at.and_then(|at| Some((at, reader_of(at)?))) {
            let bases = reader
                .resources
                .iter()
                .filter_map(|entry| match &entry.value {
                    Resource::Folder(folder) => Some(folder),
                    Resource::File(_) => None,
                });
            let components = reader.components.iter().map(|entry| &entry.value);
            let leads_there = |next: &&FolderPath| graph.reached_from(next).contains(&listing);
            at = bases
                .chain(components)
                .filter(|_| folder != listing)
                .find(leads_there);
            // The components before the one that lists the object do not see it.
            let through = reader
                .components
                .iter()
                .position(|entry| Some(&entry.value) == at);
            chain.push((reader, through.map_or(0, |at| at + 1)));
        }
        for (reader, first_component) in chain.into_iter().rev() {
            affixes.add(graph, reader, first_component, &id);
        }

        affixes.prefix.insert_str(0, &top.additions.outer.prefix);
        affixes.suffix.push_str(&top.additions.outer.suffix);
        affixes
    }

    fn add(&mut self, graph: &Graph, reader: &Reader, first_component: usize, id: &Id) {
        for component in &reader.components[first_component..] {
            if let Some(component) = graph.get(&component.value) {
                self.add(graph, component, 0, id);
            }
        }
        let own = reader
            .kustomization
            .affixes
            .iter()
            .map(|(end, text)| (end, text));
        let further = reader
            .transformers
            .iter()
            .filter_map(|(_, step)| match step {
                Transformer::Affix(end, text, fields) => {
                    let mut fields = fields.iter();
                    let renames =
                        fields.any(|it| it.path == super::tables::NAME && it.is_for(id.type_of()));
                    renames.then_some((end, text))
                }
                _ => None,
            });
        for (end, text) in own.chain(further) {
            match end {
                End::Prefix => self.prefix.insert_str(0, &text.value),
                End::Suffix => self.suffix.push_str(&text.value),
            }
        }
    }

    /// Returns the name that builds to this one, if there is any.
    pub fn strip<'n>(&self, name: &'n str) -> Option<&'n str> {
        let name = name
            .strip_prefix(&self.prefix)?
            .strip_suffix(&self.suffix)?;
        (!name.is_empty()).then_some(name)
    }
}
