//! The objects of an output with their variables, and how they differ from those of another.

use std::collections::HashMap;

use kustomize::{Rendered, stem_of};
use serde_json::Value;

use super::{Output, Provenance};
use crate::expand::variables::with_variables;

/// Not `Debug`, because it may have passwords.
#[derive(Clone)]
pub struct OutputObject {
    /// With the variables that the applier's document spells out.
    pub value: Value,
    /// With all of its tokens.
    pub written: Value,
    /// The name in its document.
    pub first_name: String,
}

/// An object that two renders give differently. Not `Debug`, because it may have passwords.
pub struct Change {
    /// Its name has no content hash.
    pub provenance: Provenance,
    /// `None` if it is new.
    pub old: Option<Value>,
    /// `None` if it is gone.
    pub new: Option<Value>,
}

impl Output {
    /// Returns every object with its variables.
    pub fn deployed(&self) -> impl Iterator<Item = Value> + '_ {
        self.render.objects.iter().map(|it| self.substituted(it))
    }

    /// Returns the only object of a kind and a name.
    pub fn find(&self, kind: &str, namespace: Option<&str>, name: &str) -> Option<OutputObject> {
        let may_be_it = |it: &&Rendered| {
            it.id.kind == kind && (it.id.name == name || it.id.name.contains("${"))
        };
        let is_it = |it: &OutputObject| {
            let metadata = &it.value["metadata"];
            metadata["name"] == name
                // Argo CD fills in the namespace of its destination.
                && namespace.is_none_or(|it| metadata.get("namespace").is_none_or(|own| own == it))
        };
        let candidates = self.render.objects.iter().filter(may_be_it);
        let mut found = candidates.map(|it| self.with_both_forms(it)).filter(is_it);
        found.next().filter(|_| found.next().is_none())
    }

    /// Returns the objects that are added, removed or changed. Another content hash alone is no change.
    pub fn changes_since(&self, before: &Self) -> Vec<Change> {
        let mut earlier = HashMap::<_, Vec<_>>::new();
        for (provenance, object) in before.identified().rev() {
            earlier.entry(provenance).or_default().push(object);
        }

        let has_same_settings =
            (&self.variables, &self.metadata) == (&before.variables, &before.metadata);
        let mut changes = Vec::new();
        for (provenance, new) in self.identified() {
            let old = earlier.get_mut(&provenance).and_then(Vec::pop);
            if has_same_settings && old.is_some_and(|old| new.is_unchanged_since(old)) {
                continue;
            }
            let old = old.map(|it| before.substituted(it));
            let new = Some(self.substituted(new));
            if old != new {
                changes.push(Change {
                    provenance,
                    old,
                    new,
                });
            }
        }
        for (provenance, removed) in earlier {
            changes.extend(removed.into_iter().map(|old| Change {
                provenance: provenance.clone(),
                old: Some(before.substituted(old)),
                new: None,
            }));
        }
        changes
    }

    fn identified(&self) -> impl DoubleEndedIterator<Item = (Provenance, &Rendered)> {
        self.render.objects.iter().filter_map(|object| {
            let mut provenance = Provenance::of(&self.render, object)?;
            if let Some(stem) = stem_of(&provenance.name).filter(|_| object.stem.is_some()) {
                provenance.name = stem.to_owned();
            }
            Some((provenance, object))
        })
    }

    fn with_both_forms(&self, object: &Rendered) -> OutputObject {
        let written = self.written(object);
        OutputObject {
            value: with_variables(written.clone(), &self.variables),
            written,
            first_name: object.first().name.clone(),
        }
    }

    fn substituted(&self, object: &Rendered) -> Value {
        with_variables(self.written(object), &self.variables)
    }

    pub(super) fn written(&self, object: &Rendered) -> Value {
        let mut value = self.value_of(object);
        if let Some(namespace) = object.applied_namespace() {
            value["metadata"]["namespace"] = namespace.into();
        }
        value
    }
}
