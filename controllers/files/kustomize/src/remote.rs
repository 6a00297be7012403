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
    /// The texts that name a renamed local object, before and after. The base may declare their fields references.
    old_names: BTreeSet<String>,
    new_names: BTreeSet<String>,
}

impl Dependents {
    /// Collects them from finished objects; `fields` are those in which vars are substituted.
    pub(crate) fn of(objects: &mut [Object], fields: &[FieldSpec]) -> Self {
        let names = objects
            .iter()
            .filter_map(|it| Some((it.previous.first()?.name.clone(), it.id().name)));
        let renames: BTreeMap<String, String> = names.filter(|(old, new)| old != new).collect();
        let unresolved = objects
            .iter_mut()
            .map(|object| (object.id(), Unresolved::of(object, fields, &renames)));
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
            let is_followed = !before.old_names.is_subset(&after.old_names)
                && !after.new_names.is_subset(&before.new_names);
            if is_followed || gone.any(is_extended) {
                return Some("a reference with a longer form of its name");
            }
            (!before.vars.is_subset(&after.vars)).then_some("a $(VAR)")
        })
    }
}

impl Unresolved {
    fn of(object: &mut Object, fields: &[FieldSpec], renames: &BTreeMap<String, String>) -> Self {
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
            if let Some(text) = node.as_str().filter(|_| node.derived().is_none()) {
                found
                    .old_names
                    .extend(renames.keys().find(|old| *old == text).cloned());
                found
                    .new_names
                    .extend(renames.values().find(|new| *new == text).cloned());
            }
        });
        found
    }
}

/// Returns the names of the form `$(NAME)` in a string. Even that of an environment variable may be a var of the base.
fn var_names(node: &Node) -> impl Iterator<Item = String> {
    let starts = node.as_str().unwrap_or_default().split("$(").skip(1);
    let names = starts.filter_map(|rest| Some(rest.split_once(')')?.0));
    let is_name = |c: char| c.is_ascii_alphanumeric() || "_.-".contains(c);
    names
        .filter(move |name| !name.is_empty() && name.chars().all(is_name))
        .map(str::to_owned)
}
