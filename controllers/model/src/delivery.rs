//! Messages from a watch to a branch writer.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::applier::Writer;
use crate::applier_owner::ApplierOwner;
use crate::author::Author;
use crate::edit::{Edit, Timing};
use crate::name::{CommitId, TargetKey};
use crate::object::DesiredObject;
use crate::resource::{Collection, ResourceId, Sensitivity, ServedType};
use crate::time::Millis;

/// One change of one object, on its way to the folder of one target.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Delivery {
    /// The target whose folder it is for.
    pub target: TargetKey,
    /// The collection whose watch saw it.
    pub collection: Collection,
    /// The change to the object.
    pub change: Change,
    /// The author of the change.
    pub author: Author,
    /// Whether a user or the applier made the change.
    #[serde(default, skip_serializing_if = "Writer::is_user")]
    pub writer: Writer,
    /// The applier of a deleted object, in a shared folder.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub owner: Option<ApplierOwner>,
    /// Set for a change that no watch saw live.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recovered: Option<Recovered>,
    /// Why a deletion in a folder that people own must not be written, as a clause that follows "because".
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub objection: Option<String>,
}

impl Delivery {
    /// Returns whether it creates or changes an object of a folder that people own, as opposed to a mirror.
    pub fn is_upsert_in_owned_folder(&self) -> bool {
        let Change::Upsert { object, .. } = &self.change else {
            return false;
        };
        let has_evidence = object
            .write
            .as_ref()
            .is_some_and(|write| !write.is_mirrored);
        !self.writer.is_user() || object.changed_fields().is_some() || has_evidence
    }
}

/// Marks a change that was read from the API server's history, starting at a checkpoint.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Recovered {
    /// The branch's commit at the checkpoint. What somebody else has changed since then is kept.
    pub since: Option<CommitId>,
    /// The wall time of the checkpoint.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at: Option<Millis>,
}

/// A period in which a collection was not watched and for which the API server has no history, in wall time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Gap {
    pub from: Millis,
    pub to: Millis,
    /// Whether the deletions of the period are known, so that only reverted edits can be missing.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub only_edits: bool,
}

impl Gap {
    /// Creates a period of which nothing is known.
    pub const fn new(from: Millis, to: Millis) -> Self {
        Self {
            from,
            to,
            only_edits: false,
        }
    }

    /// Returns the shortest period that covers all of the gaps.
    pub fn covering(gaps: impl IntoIterator<Item = Self>) -> Option<Self> {
        gaps.into_iter().reduce(|one, other| Self {
            from: one.from.min(other.from),
            to: one.to.max(other.to),
            only_edits: one.only_edits && other.only_edits,
        })
    }
}

/// A change to an object.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Change {
    /// The object exists with this content.
    Upsert {
        /// The live object, and what changed in it.
        object: Arc<Edit>,
        /// Whether the object was created or changed.
        operation: Operation,
    },
    /// The object is gone, or being deleted, or left the selection.
    Remove {
        /// The removed object.
        id: ResourceId,
        /// The type it was read as.
        served: Arc<ServedType>,
        /// The resourceVersion of the removal.
        resource_version: String,
        #[serde(default, skip_serializing_if = "Timing::is_unknown")]
        timing: Timing,
    },
}

/// The operation as commit messages and metrics name it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Operation {
    /// The object was created.
    Create,
    /// The object was changed.
    Update,
    /// The object was removed.
    Delete,
}

impl Operation {
    /// Returns the name in capitals, as commit messages print it.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Create => "CREATE",
            Self::Update => "UPDATE",
            Self::Delete => "DELETE",
        }
    }
}

/// The complete object set of one collection at one moment.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Snapshot {
    /// The target whose folder it is for.
    pub target: TargetKey,
    /// The observed collection.
    pub collection: Collection,
    /// The type as it was read.
    pub served: Arc<ServedType>,
    /// Every object of the collection that is mirrored.
    pub objects: Vec<Arc<DesiredObject>>,
    /// Objects that exist and are left out: their documents stay as they are.
    pub protected: Vec<ResourceId>,
    /// The resourceVersion at which the set was complete.
    pub resource_version: String,
    /// Set if changes before the snapshot may have been missed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub gap: Option<Gap>,
    /// Whether every edit since the collection's last snapshot was delivered, by this process or an earlier one.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_complete_history: bool,
}

/// The current state of one object of a folder that people own, whoever wrote it. It follows the object's changes.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct ObjectState {
    pub target: TargetKey,
    pub collection: Collection,
    pub id: ResourceId,
    /// With its field managers. `None` if it is gone.
    pub object: Option<Arc<DesiredObject>>,
}

/// News about which objects of a collection are not mirrored, because a controller owns them or they are malformed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Adoption {
    /// All of them, as of a list.
    Listed(BTreeSet<ResourceId>),
    /// A controller has adopted a mirrored object.
    Adopted(ResourceId),
    /// An object has lost its controller, or is gone.
    Released(ResourceId),
    /// All objects that cannot be read, each with its problem.
    Malformed(Vec<(ResourceId, String)>),
}

impl Delivery {
    /// Returns the object that the change is about.
    pub fn object_id(&self) -> &ResourceId {
        match &self.change {
            Change::Upsert { object, .. } => object.id(),
            Change::Remove { id, .. } => id,
        }
    }

    /// Returns the applier of the object.
    pub fn applier(&self) -> Option<&ApplierOwner> {
        match &self.change {
            Change::Upsert { object, .. } => object.applier(),
            Change::Remove { .. } => self.owner.as_ref(),
        }
    }

    /// Returns the bytes that the change adds to a buffer, without the charge for each item.
    pub fn size(&self) -> usize {
        match &self.change {
            Change::Upsert { object, .. } => object.size(),
            Change::Remove { .. } => 0,
        }
    }
}

impl Change {
    /// Returns the resourceVersion of the change.
    pub fn resource_version(&self) -> &str {
        match self {
            Self::Upsert { object, .. } => object.resource_version(),
            Self::Remove {
                resource_version, ..
            } => resource_version,
        }
    }

    /// Returns when the change was made, relative to the branch.
    pub fn timing(&self) -> &Timing {
        match self {
            Self::Upsert { object, .. } => &object.timing,
            Self::Remove { timing, .. } => timing,
        }
    }

    pub fn timing_mut(&mut self) -> &mut Timing {
        match self {
            Self::Upsert { object, .. } => &mut Arc::make_mut(object).timing,
            Self::Remove { timing, .. } => timing,
        }
    }

    /// Returns the operation as commit messages and metrics name it.
    pub fn operation(&self) -> Operation {
        match self {
            Self::Upsert { operation, .. } => *operation,
            Self::Remove { .. } => Operation::Delete,
        }
    }

    /// Re-evaluates whether the object is sensitive. A sensitive object stays sensitive.
    pub fn classify(&mut self, sensitivity: &Sensitivity) {
        match self {
            Self::Upsert { object, .. } => Arc::make_mut(object).classify(sensitivity),
            Self::Remove { served, .. } if sensitivity.is_sensitive(&served.type_id) => {
                Arc::make_mut(served).sensitive = true;
            }
            Self::Remove { .. } => {}
        }
    }

    /// Returns the type that the object was read as.
    pub fn served(&self) -> &Arc<ServedType> {
        match self {
            Self::Upsert { object, .. } => object.served(),
            Self::Remove { served, .. } => served,
        }
    }
}

impl Snapshot {
    /// Returns the bytes that the snapshot adds to a buffer, without the charge for each item.
    pub fn size(&self) -> usize {
        self.objects.iter().map(|object| object.size()).sum()
    }
}
