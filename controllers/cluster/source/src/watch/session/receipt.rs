//! What a session remembers of a delivery until it is accepted.

use std::collections::{BTreeMap, BTreeSet};

use model::{ApplierOwner, Millis, ResourceId, Writer};

use crate::watch::memory::{Known, KnownObjects};
use crate::watch::replay::SeenRemoval;

/// A token that advances the session when it is returned. At most one is outstanding.
#[derive(Debug)]
pub(crate) struct Receipt(pub(super) Accepted);

impl Receipt {
    /// Returns who made a change that is seen at this wall time. Like an applier's, the deletion of an expired object
    /// is not written.
    pub(crate) fn writer_at(&self, now: Millis) -> Writer {
        match self.0 {
            Accepted::Change {
                expires_at: Some(at),
                ..
            } if at <= now => Writer::Applier,
            Accepted::Change { writer, .. } => writer,
            Accepted::Snapshot { .. } => Writer::User,
        }
    }

    /// Returns the applier of a deleted object.
    pub(crate) fn owner(&self) -> Option<ApplierOwner> {
        match &self.0 {
            Accepted::Change { owner, .. } => owner.clone(),
            Accepted::Snapshot { .. } => None,
        }
    }

    /// Returns the objects of a snapshot.
    pub(in crate::watch) fn listed(&self) -> Option<&KnownObjects> {
        match &self.0 {
            Accepted::Change { .. } => None,
            Accepted::Snapshot { memory, .. } => Some(memory),
        }
    }
}

#[derive(Debug)]
pub(super) enum Accepted {
    Change {
        id: ResourceId,
        known: Option<Known>,
        writer: Writer,
        owner: Option<ApplierOwner>,
        /// When Kubernetes would have deleted a removed object.
        expires_at: Option<Millis>,
        /// Absent for a removal that lies behind the cursor already.
        resource_version: Option<String>,
    },
    Snapshot {
        memory: KnownObjects,
        controller_owned: BTreeSet<ResourceId>,
        malformed: BTreeMap<ResourceId, String>,
        removals: Vec<SeenRemoval>,
        resource_version: String,
    },
}
