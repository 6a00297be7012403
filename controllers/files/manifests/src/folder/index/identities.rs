//! Which document claims which identity, as files enter and leave the index.

use std::collections::BTreeSet;
use std::collections::hash_map::Entry;
use std::sync::Arc;

use super::{Claimants, Folder};
use crate::folder::document::{Claim, Document, Join, Joining};
use crate::folder::role::Part;
use crate::folder::scan::ScannedFile;
use crate::plan::FolderFacts;

impl Folder {
    /// Adds a file's documents to the index, according to how the builds use the file.
    pub(super) fn attach(&mut self, file: &mut ScannedFile) {
        if file.part == Part::Input {
            return;
        }
        self.facts.files += usize::from(!file.documents.is_empty());
        for document in &mut file.documents {
            if file.part == Part::Alone {
                let claim = self
                    .joining
                    .join(document, &self.appliers.naming(&document.path));
                self.claim(claim, document);
            }
            self.facts.add(document);
        }
    }

    /// Reverses [`attach`](Self::attach).
    pub(super) fn detach(&mut self, file: &mut ScannedFile) {
        if file.part == Part::Input {
            return;
        }
        self.facts.files -= usize::from(!file.documents.is_empty());
        for document in &mut file.documents {
            self.facts.subtract(document);
            if file.part == Part::Alone {
                let claim = self
                    .joining
                    .join(document, &self.appliers.naming(&document.path));
                self.give_up(claim, document);
            }
        }
    }

    /// Records a document's identity. The first document by path and position owns it.
    fn claim(&mut self, claim: Claim, document: &Document) {
        let place = (document.path.clone(), document.position());
        if matches!(document.join, Join::NoNamespace | Join::NoObject) {
            let places = self.unresolved.entry(Arc::clone(document.name()));
            places.or_default().insert(place.clone());
        }
        match self.claims.entry(claim) {
            Entry::Vacant(vacant) => {
                vacant.insert(Claimants::One(place));
            }
            Entry::Occupied(mut occupied) => {
                self.disputed.insert(occupied.key().clone());
                let mut places = match occupied.get_mut() {
                    Claimants::One(other) => BTreeSet::from([other.clone()]),
                    Claimants::Several(places) => std::mem::take(places),
                };
                places.insert(place);
                occupied.insert(Claimants::Several(places));
            }
        }
    }

    fn give_up(&mut self, claim: Claim, document: &Document) {
        if let Some(places) = self.unresolved.get_mut(document.name()) {
            places.remove(&(document.path.clone(), document.position()));
            if places.is_empty() {
                self.unresolved.remove(document.name());
            }
        }
        let Entry::Occupied(mut occupied) = self.claims.entry(claim) else {
            return;
        };
        let Claimants::Several(places) = occupied.get_mut() else {
            occupied.remove();
            return;
        };
        places.remove(&(document.path.clone(), document.position()));
        let left = (places.len() < 2).then(|| places.pop_first()).flatten();
        if let Some(place) = left {
            self.disputed.remove(occupied.key());
            occupied.insert(Claimants::One(place));
        }
    }

    /// Whether every document would match the same object as now. The catalog changes with each CRD in the cluster, but
    /// few of those kinds are in the folder.
    pub(in crate::folder) fn joins_alike(&self, joining: &Joining) -> bool {
        if self.joining.namespace != joining.namespace {
            return false;
        }
        let (old, new) = (&self.joining.catalog, &joining.catalog);
        if Arc::ptr_eq(old, new) {
            return true;
        }
        let changed: BTreeSet<&str> = old.kinds_unlike(new).chain(new.kinds_unlike(old)).collect();
        // The kind of each document is among the texts; a build also makes objects that have no document here.
        let mut built = self.renders().flat_map(|(_, render)| &render.objects);
        changed.is_empty()
            || !(changed.iter().any(|kind| self.texts.contains(kind))
                || built.any(|object| changed.contains(object.id.kind.as_str())))
    }

    /// Joins every document again, without reading a file.
    pub(super) fn join_all(&mut self) {
        self.claims.clear();
        self.disputed.clear();
        self.unresolved.clear();
        self.facts = FolderFacts::default();
        self.builds.join_all(&self.joining);
        let mut scanned = std::mem::take(&mut self.scanned);
        let joins = self.builds.joins();
        for file in scanned.values_mut().filter(|file| file.part == Part::Built) {
            for document in &mut file.documents {
                let join = joins.get(&(&document.path, document.position())).copied();
                document.join = join.cloned().unwrap_or(Join::NoObject);
            }
        }
        drop(joins);
        for file in scanned.values_mut() {
            self.attach(file);
        }
        self.scanned = scanned;
    }
}
