//! The last delivered state of each object in a collection.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::sync::Arc;

use model::{DesiredObject, ObjectDigest, ResourceId, Uid};

/// The last accepted state of each object. Deleted objects are removed, so it is no larger than the collection.
#[derive(Debug, Default)]
pub(super) struct KnownObjects(HashMap<ResourceId, Known>);

/// The last accepted state of one object.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum Known {
    /// Its content, by digest.
    Present {
        uid: Option<Uid>,
        digest: ObjectDigest,
        /// The whole state, if people own the folder.
        object: Option<Arc<DesiredObject>>,
    },
    /// Its removal, while the object itself still waits for finalizers.
    Terminating { uid: Option<Uid> },
}

impl Known {
    /// Returns the state to record once the object's content is accepted.
    pub(super) fn present(object: &Arc<DesiredObject>) -> Self {
        Self::Present {
            uid: object.uid().cloned(),
            digest: object.digest(),
            object: (object.has_ownership() || object.has_controller_fields())
                .then(|| Arc::clone(object)),
        }
    }
}

impl KnownObjects {
    /// Returns what was last accepted of an object.
    pub(super) fn get(&self, id: &ResourceId) -> Option<&Known> {
        self.0.get(id)
    }

    /// Returns the last state of an object, if states are kept.
    pub(super) fn state(&self, id: &ResourceId) -> Option<&DesiredObject> {
        self.stored_state(id).map(AsRef::as_ref)
    }

    pub(super) fn stored_state(&self, id: &ResourceId) -> Option<&Arc<DesiredObject>> {
        match self.0.get(id)? {
            Known::Present { object, .. } => object.as_ref(),
            Known::Terminating { .. } => None,
        }
    }

    /// Returns whether exactly this content of this UID was accepted last.
    pub(super) fn has(&self, object: &DesiredObject) -> bool {
        match self.0.get(object.id()) {
            Some(Known::Present { uid, digest, .. }) => {
                uid.as_ref() == object.uid() && *digest == object.digest()
            }
            Some(Known::Terminating { .. }) | None => false,
        }
    }

    /// Returns whether some content of this UID was accepted last.
    pub(super) fn has_incarnation(&self, object: &DesiredObject) -> bool {
        self.has_uid(object.id(), object.uid())
    }

    /// Returns whether the object was last accepted with this UID.
    pub(super) fn has_uid(&self, id: &ResourceId, wanted: Option<&Uid>) -> bool {
        match self.0.get(id) {
            Some(Known::Present { uid, .. }) => uid.as_ref() == wanted,
            Some(Known::Terminating { .. }) | None => false,
        }
    }

    /// Returns whether the removal of this UID was accepted already.
    pub(super) fn is_terminating(&self, id: &ResourceId, uid: Option<&Uid>) -> bool {
        match self.0.get(id) {
            Some(Known::Terminating { uid: known }) => known.as_ref() == uid,
            Some(Known::Present { .. }) | None => false,
        }
    }

    /// Returns whether the object is known and not being deleted.
    pub(super) fn contains(&self, id: &ResourceId) -> bool {
        matches!(self.0.get(id), Some(Known::Present { .. }))
    }

    /// Returns whether both have the object in the same state, or neither has it.
    ///
    /// Where whole states are kept, the resourceVersion counts too: an applier may have reverted an edit in between.
    pub(super) fn agrees_with(&self, other: &Self, id: &ResourceId) -> bool {
        fn state<'a>(
            memory: &'a KnownObjects,
            id: &ResourceId,
        ) -> Option<(Option<&'a Uid>, ObjectDigest, Option<&'a str>)> {
            match memory.0.get(id)? {
                Known::Present {
                    uid,
                    digest,
                    object,
                } => Some((
                    uid.as_ref(),
                    *digest,
                    object.as_deref().map(DesiredObject::resource_version),
                )),
                Known::Terminating { .. } => None,
            }
        }
        state(self, id) == state(other, id)
    }

    /// Returns the objects on which the two do not agree.
    pub(super) fn differences(&self, other: &Self) -> BTreeSet<ResourceId> {
        let all = self.0.keys().chain(other.0.keys());
        all.filter(|id| !self.agrees_with(other, id))
            .cloned()
            .collect()
    }

    /// Returns the objects whose kept states are newer than a resourceVersion, each with its own.
    pub(super) fn newer_than(&self, after: u64) -> BTreeMap<ResourceId, u64> {
        let newer = self.0.keys().filter_map(|id| {
            let version: u64 = self.state(id)?.resource_version().parse().ok()?;
            (version > after).then(|| (id.clone(), version))
        });
        newer.collect()
    }

    /// Returns a digest of which objects exist. Another build may compute another one, which only costs a request.
    pub(super) fn digest(&self) -> u64 {
        let hasher = BuildHasherDefault::<DefaultHasher>::default();
        let hashes = self.0.iter().filter_map(|(id, known)| match known {
            Known::Present { uid, .. } => Some(hasher.hash_one((id, uid))),
            Known::Terminating { .. } => None,
        });
        hashes.fold(0, u64::wrapping_add)
    }

    /// Remembers what was accepted; `None` forgets the object.
    pub(super) fn set(&mut self, id: ResourceId, known: Option<Known>) {
        match known {
            Some(known) => self.0.insert(id, known),
            None => self.0.remove(&id),
        };
    }
}

impl FromIterator<(ResourceId, Known)> for KnownObjects {
    fn from_iter<I: IntoIterator<Item = (ResourceId, Known)>>(entries: I) -> Self {
        Self(entries.into_iter().collect())
    }
}
