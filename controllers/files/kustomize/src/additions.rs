//! What an applier adds to the root of a build. A kustomization that is another's base gets none of it.

use std::sync::Arc;

use model::{FolderPath, Naming};

use crate::graph::{Reader, Resource};
use crate::names::End;
use crate::parse::Located;

/// The settings that decide which objects a build gives, and under which names.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Additions {
    /// Replaces the fields of the kustomization.
    pub replacing: Naming,
    /// Follows the build, as in a kustomization that lists this one.
    pub outer: Naming,
    /// Those that do not exist are left out.
    pub components: Vec<FolderPath>,
    /// Whether the build is part of a larger one, so that an entry may match nothing.
    pub is_partial: bool,
}

/// Locates a value that no file has at the start of the kustomization.
pub(crate) fn unwritten<T>(value: T) -> Located<T> {
    Located {
        value,
        at: 0,
        line: 1,
    }
}

pub(crate) fn affixes(naming: &Naming) -> impl Iterator<Item = (End, Located<String>)> {
    let ends = [(End::Prefix, &naming.prefix), (End::Suffix, &naming.suffix)].into_iter();
    ends.filter(|(_, text)| !text.is_empty())
        .map(|(end, text)| (end, unwritten(text.clone())))
}

impl Reader {
    /// Returns the namespace, prefix and suffix that its file sets.
    pub fn naming(&self) -> Naming {
        let mut naming = Naming::default();
        if let Some(namespace) = &self.kustomization.namespace {
            naming.namespace.clone_from(&namespace.value);
        }
        for (end, text) in &self.kustomization.affixes {
            match end {
                End::Prefix => naming.prefix.clone_from(&text.value),
                End::Suffix => naming.suffix.clone_from(&text.value),
            }
        }
        naming
    }

    /// Returns its naming as the root of a build.
    pub fn root_naming(&self) -> Naming {
        let Additions {
            replacing, outer, ..
        } = &*self.additions;
        outer.around(&replacing.replacing(&self.naming()))
    }

    /// Edits it as an applier edits the kustomization of its path.
    pub(crate) fn make_root(&mut self) {
        let Additions {
            replacing,
            components,
            ..
        } = &*self.additions;
        if !replacing.namespace.is_empty() {
            Arc::make_mut(&mut self.kustomization).namespace =
                Some(unwritten(replacing.namespace.clone()));
        }

        for (end, text) in affixes(replacing) {
            let own = &mut Arc::make_mut(&mut self.kustomization).affixes;
            own.retain(|(other, _)| *other != end);
            own.insert(if end == End::Prefix { 0 } else { own.len() }, (end, text));
        }

        for component in components {
            let is_listed = self
                .components
                .iter()
                .any(|listed| listed.value == *component);
            if !is_listed
                && self
                    .mentioned
                    .contains(&Resource::Folder(component.clone()))
            {
                self.components.push(unwritten(component.clone()));
            }
        }
    }
}
