//! The local values that a remote base may rewrite.
//!
//! The transformers of a base reach only its own objects. But the build resolves references and vars at its end, for
//! all objects: a local reference follows an object that the base renames, and a local `$(NAME)` takes a var that the
//! base defines. Such a live value looks like an edit, and writing it would cut the link.

use std::collections::{BTreeMap, BTreeSet};

use super::field_spec::{FieldSpec, Make};
use super::node::{Derivation, Node};
use super::object::{Id, Object};

/// The unresolved references and vars of each object.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct Dependents(BTreeMap<Id, Unresolved>);

#[derive(Debug, Clone, Default, PartialEq)]
struct Unresolved {
    references: BTreeSet<String>,
    vars: BTreeSet<String>,
}

impl Dependents {
    /// Collects them from finished objects; `fields` are those in which vars are substituted.
    pub(crate) fn of(objects: &mut [Object], fields: &[FieldSpec]) -> Self {
        let unresolved = objects
            .iter_mut()
            .map(|object| (object.id(), Unresolved::of(object, fields)));
        Self(unresolved.collect())
    }

    /// Names a value that a later state has replaced with what the base may have made of it.
    pub(crate) fn overwritten_in(&self, after: &Self) -> Option<&'static str> {
        self.0.iter().find_map(|(id, before)| {
            let after = after.0.get(id)?;
            let mut gone = before.references.difference(&after.references);
            let is_extended = |old: &String| {
                let mut new = after.references.difference(&before.references);
                new.any(|new| new.contains(old))
            };
            if gone.any(is_extended) {
                return Some("a reference with a longer form of its name");
            }
            (!before.vars.is_subset(&after.vars)).then_some("a $(VAR)")
        })
    }
}

impl Unresolved {
    fn of(object: &mut Object, fields: &[FieldSpec]) -> Self {
        let mut found = Self::default();
        for field in fields {
            if field.is_for(object.type_of()) {
                // A field of another shape has no vars.
                drop(
                    field.walk(&mut object.node, &Make::Nothing, &mut |node, _| {
                        node.each_mut(&mut |node| found.vars.extend(var_names(node)));
                        Ok(())
                    }),
                );
            }
        }
        object.node.each_mut(&mut |node| {
            if let Some(Derivation::Reference { written, aliases }) =
                node.derived().map(|it| &it.by)
                && !aliases.is_empty()
            {
                found.references.insert(written.clone());
            }
            // The kubelet expands the name of an environment variable.
            if let Some(name) = node.get("name").and_then(Node::as_str) {
                found.vars.remove(name);
            }
        });
        found
    }
}

/// Returns the upper-case names of the form `$(NAME)` in a string; the others are usually shell commands.
fn var_names(node: &Node) -> impl Iterator<Item = String> {
    let starts = node.as_str().unwrap_or_default().split("$(").skip(1);
    let names = starts.filter_map(|rest| Some(rest.split_once(')')?.0));
    let is_upper = |c: char| c.is_ascii_uppercase() || c.is_ascii_digit() || c == '_';
    names
        .filter(move |name| !name.is_empty() && name.chars().all(is_upper))
        .map(str::to_owned)
}
