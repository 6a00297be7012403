//! Finds the directory of a plain folder in which its owner would put a new document.

use std::collections::HashMap;
use std::hash::Hash;
use std::iter::successors;

use model::{FolderPath, Namespace, ResourceId, TypeId};

use super::builtin;
use crate::folder::AcceptedFolder;

/// What documents have in common, beside their namespace.
#[derive(PartialEq, Eq, Hash)]
enum Likeness<'a> {
    Any,
    Name(&'a str),
    Type(&'a TypeId),
}

/// Where a folder keeps its documents. In the maps, `None` stands for several.
#[derive(Default)]
pub(crate) struct Neighbours<'a> {
    flat: Option<&'a FolderPath>,
    directories: HashMap<(Option<&'a Namespace>, Likeness<'a>), Option<FolderPath>>,
    types: HashMap<FolderPath, Option<&'a TypeId>>,
}

impl<'a> Neighbours<'a> {
    pub(crate) fn of(folder: AcceptedFolder<'a>, top: &'a FolderPath) -> Self {
        let mut found = Self::default();
        if folder.is_flat() {
            found.flat = Some(top);
            return found;
        }
        let documents = folder
            .managed()
            .filter_map(|path| folder.documents_of(path))
            .flatten();
        for document in documents {
            let Some(id) = document.id() else { continue };
            // A folder that has the built-in layout keeps it.
            if top.strip(&document.path) == Some(&builtin::parts(id, document.encrypted).join("/"))
            {
                return Self::default();
            }
            let directory = document.path.parent();
            for likeness in [
                Likeness::Any,
                Likeness::Name(id.name.as_str()),
                Likeness::Type(&id.type_id),
            ] {
                note(
                    &mut found.directories,
                    (id.namespace.as_ref(), likeness),
                    directory.clone(),
                );
            }
            note(&mut found.types, directory, &id.type_id);
        }
        found
    }

    /// Returns the directory of the object's namespace, application or type, if there is exactly one.
    pub(crate) fn directory(&'a self, id: &'a ResourceId) -> Option<&'a FolderPath> {
        let only = |likeness| {
            self.directories
                .get(&(id.namespace.as_ref(), likeness))?
                .as_ref()
        };
        let is_of_type = |directory: &FolderPath| self.types[directory].is_some();
        let of_application = |name| {
            only(Likeness::Name(name))
                .filter(|it| !is_of_type(it) || it.as_str().rsplit('/').next() == Some(name))
        };
        let mut names = successors(Some(id.name.as_str()), |name| {
            Some(name.rsplit_once('-')?.0)
        });
        self.flat
            .or_else(|| only(Likeness::Any).filter(|_| id.namespace.is_some()))
            .or_else(|| names.find_map(of_application))
            .or_else(|| only(Likeness::Type(&id.type_id)).filter(|it| is_of_type(it)))
    }
}

fn note<K: Eq + Hash, V: PartialEq>(map: &mut HashMap<K, Option<V>>, key: K, value: V) {
    let is_only = map
        .get(&key)
        .is_none_or(|known| known.as_ref() == Some(&value));
    map.insert(key, is_only.then_some(value));
}
