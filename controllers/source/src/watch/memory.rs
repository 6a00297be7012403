//! The last delivered state of each object in a collection.

use std::collections::HashMap;
use std::sync::Arc;

use model::{DesiredObject, ObjectDigest, ResourceId, Uid};

/// The last accepted state of each object. Deleted objects are removed, so it is no larger than the collection.
#[derive(Debug, Default)]
pub(super) struct Memory(HashMap<ResourceId, Known>);

/// The last accepted state of one object.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum Known {
    /// Its content, by digest.
    Present {
        uid: Option<Uid>,
        digest: ObjectDigest,
        /// The whole state, if the folder is shared with an applier.
        object: Option<Arc<DesiredObject>>,
    },
    /// Its removal, while the object itself still waits for finalizers.
    RemovedObject { uid: Option<Uid> },
}

impl Known {
    /// Returns the state to record once the object's content is accepted.
    pub(super) fn present(object: &Arc<DesiredObject>) -> Self {
        Self::Present {
            uid: object.uid().cloned(),
            digest: object.digest(),
            object: object.has_ownership().then(|| Arc::clone(object)),
        }
    }
}

impl Memory {
    /// Returns what was last accepted of an object.
    pub(super) fn get(&self, id: &ResourceId) -> Option<&Known> {
        self.0.get(id)
    }

    /// Returns the last state of an object, if states are kept.
    pub(super) fn state(&self, id: &ResourceId) -> Option<&DesiredObject> {
        match self.0.get(id)? {
            Known::Present { object, .. } => object.as_deref(),
            Known::RemovedObject { .. } => None,
        }
    }

    /// Returns whether exactly this content of this UID was accepted last.
    pub(super) fn has(&self, object: &DesiredObject) -> bool {
        match self.0.get(object.id()) {
            Some(Known::Present { uid, digest, .. }) => {
                uid.as_ref() == object.uid() && *digest == object.digest()
            }
            Some(Known::RemovedObject { .. }) | None => false,
        }
    }

    /// Returns whether some content of this UID was accepted last.
    pub(super) fn has_incarnation(&self, object: &DesiredObject) -> bool {
        match self.0.get(object.id()) {
            Some(Known::Present { uid, .. }) => uid.as_ref() == object.uid(),
            Some(Known::RemovedObject { .. }) | None => false,
        }
    }

    /// Returns whether the removal of this UID was accepted already.
    pub(super) fn is_going(&self, id: &ResourceId, uid: Option<&Uid>) -> bool {
        match self.0.get(id) {
            Some(Known::RemovedObject { uid: known }) => known.as_ref() == uid,
            Some(Known::Present { .. }) | None => false,
        }
    }

    /// Remembers what was accepted; `None` forgets the object.
    pub(super) fn set(&mut self, id: ResourceId, known: Option<Known>) {
        match known {
            Some(known) => self.0.insert(id, known),
            None => self.0.remove(&id),
        };
    }
}

impl FromIterator<(ResourceId, Known)> for Memory {
    fn from_iter<I: IntoIterator<Item = (ResourceId, Known)>>(entries: I) -> Self {
        Self(entries.into_iter().collect())
    }
}
