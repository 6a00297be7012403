//! Tracks the objects that a controller owns, so that the branch writer can report those that have a document.
//! It also reports the malformed ones.

use std::collections::{BTreeMap, BTreeSet};

use model::{Adoption, LeftOut, ResourceId};

use super::classify::Classified;
use super::memory::KnownObjects;

#[derive(Debug, Default)]
pub(super) struct ControllerOwned {
    /// The objects that were reported as controller-owned.
    objects: BTreeSet<ResourceId>,
    adoption: Option<Adoption>,
    malformed: BTreeMap<ResourceId, String>,
    /// Whether `malformed` has changed since it was reported.
    has_malformed_news: bool,
}

impl ControllerOwned {
    pub(super) fn listed(
        &mut self,
        objects: BTreeSet<ResourceId>,
        malformed: BTreeMap<ResourceId, String>,
    ) {
        self.has_malformed_news = !malformed.is_empty();
        self.malformed = malformed;
        self.objects.clone_from(&objects);
        self.adoption = Some(Adoption::Listed(objects));
    }

    /// Notes a live event. An object that is created with its controller is not reported: controllers create many, and
    /// only one that was mirrored has lost something. A deletion releases nothing: the document stays, and the
    /// controller is likely to create the object again.
    pub(super) fn record(
        &mut self,
        object: &Classified,
        is_deleted: bool,
        mirrored: &KnownObjects,
    ) {
        let (id, is_controller_owned) = match object {
            Classified::Wanted(object) => (object.id(), false),
            Classified::Terminating { id, .. } => (id, false),
            Classified::LeftOut {
                id: Some(id),
                reason,
                ..
            } => (id, matches!(reason, LeftOut::ControllerOwned { .. })),
            Classified::LeftOut { id: None, .. } => return,
        };
        self.has_malformed_news |= match object {
            Classified::LeftOut {
                reason: LeftOut::Malformed { problem },
                ..
            } if !is_deleted => self.malformed.insert(id.clone(), problem.clone()).is_none(),
            _ => self.malformed.remove(id).is_some(),
        };
        if is_controller_owned {
            if !is_deleted && mirrored.contains(id) && self.objects.insert(id.clone()) {
                self.adoption = Some(Adoption::Adopted(id.clone()));
            }
        } else if self.objects.remove(id) {
            self.adoption = Some(Adoption::Released(id.clone()));
        }
    }

    pub(super) fn take_adoption(&mut self) -> Option<Adoption> {
        self.adoption.take().or_else(|| {
            let is_due = std::mem::take(&mut self.has_malformed_news);
            is_due.then(|| Adoption::Malformed(self.malformed.clone().into_iter().collect()))
        })
    }
}
