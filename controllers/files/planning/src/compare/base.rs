//! The input and the result of reducing a snapshot.

use std::collections::BTreeSet;
use std::sync::Arc;

use model::observation::Inventory;
use model::{
    ApplierOwner, CommitId, FieldName, FieldPath, Leftover, Refusal, RefusalCode, ResourceId,
};
use serde::{Deserialize, Serialize};

/// How a snapshot of a shared folder is compared with Git.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct SnapshotBase {
    /// The last commit that the cluster was compared with. What others have changed in Git since then is not written.
    pub commit: Option<CommitId>,
    /// Fields with an edit that is not pushed yet.
    pub edited: Vec<(ResourceId, FieldPath)>,
    /// Edited fields that an apply may have reverted.
    pub overwritten: Vec<(ResourceId, FieldPath)>,
    /// Known leftovers, which are not written.
    pub leftovers: Vec<Leftover>,
    /// The fields that are reported because Git may be right. They are not written. No fields stand for all.
    #[serde(default)]
    pub conflicts: Vec<(ResourceId, Vec<FieldName>)>,
    /// Commits that an applier may have applied on its own. An object that one of them lacks is not swept.
    pub applied: Vec<CommitId>,
    /// The appliers that apply every field of known commits. Another one's object may lack fields without a report.
    pub verified: Vec<ApplierOwner>,
    /// The objects of the appliers. No other document is swept, and none of them is a leftover.
    pub inventories: Vec<Arc<Inventory>>,
    /// Fields whose edits were refused.
    pub refused: Vec<Leftover>,
    /// Fields that were changed during a pause.
    #[serde(default)]
    pub paused: Vec<Leftover>,
    /// How many entries `leftovers` and `refused` lack. What may be among them is held back.
    #[serde(default)]
    pub unlisted: model::applier::Unlisted,
    #[serde(default)]
    pub writable: Writable,
    /// The refused edits that it tries again, each with its fields. None stands for all.
    #[serde(default)]
    pub retried: Vec<(ResourceId, Vec<FieldName>)>,
}

/// The objects that a snapshot has a reason to write. It only compares the others.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub enum Writable {
    #[default]
    All,
    Only(BTreeSet<ResourceId>),
}

impl Writable {
    pub const NONE: Self = Self::Only(BTreeSet::new());

    pub fn contains(&self, id: &ResourceId) -> bool {
        match self {
            Self::All => true,
            Self::Only(objects) => objects.contains(id),
        }
    }

    pub fn add(&mut self, more: Self) {
        match (&mut *self, more) {
            (Self::Only(objects), Self::Only(more)) => objects.extend(more),
            _ => *self = Self::All,
        }
    }
}

impl SnapshotBase {
    /// Returns whether the snapshot has a reason to write an object that differs in these fields.
    pub fn may_write(&self, id: &ResourceId, fields: &[String]) -> bool {
        let covers = |refused: &[FieldName]| {
            let is_refused = |field: &String| {
                refused.iter().any(|known| {
                    is_within(field, known.as_str()) || is_within(known.as_str(), field)
                })
            };
            refused.is_empty() || fields.iter().all(is_refused)
        };
        self.writable.contains(id)
            || self
                .retried
                .iter()
                .any(|(of, refused)| of == id && covers(refused))
    }

    /// Returns whether a field is reported as a conflict or a leftover, so that no snapshot writes it.
    pub fn is_reported(&self, id: &ResourceId, field: &FieldPath) -> bool {
        let names_it = |(of, names): &(ResourceId, Vec<FieldName>)| {
            let names_only_some = names.is_empty() || names.len() >= crate::status::NAMED_FIELDS;
            of == id && (names_only_some || names.iter().any(|name| name.may_name(field)))
        };
        self.conflicts.iter().any(names_it)
            || crate::conflicts::is_marked(&self.leftovers, id, field)
    }

    /// Returns the report about an object that it has no reason to write.
    pub fn report(id: &ResourceId) -> Refusal {
        crate::doubts::refusal(
            RefusalCode::GitMayBeAhead,
            id,
            "an editor has set a value that Git does not have, and no new edit explains that, so Git may be ahead",
            "if Git is right, change or delete the object; otherwise use kubectl reverser pull, with --new if it has no document",
        )
    }
}

fn is_within(field: &str, parent: &str) -> bool {
    field
        .strip_prefix(parent)
        .is_some_and(|rest| rest.is_empty() || rest.starts_with(['.', '[']))
}

/// What planning a draft of a shared folder found out.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Findings {
    /// Refused objects that the folder has, so that an apply can revert their edits.
    pub reappliable: Vec<ResourceId>,
    /// Whether the snapshot was compared with an older commit.
    pub was_stale: bool,
    /// Whether the branch still has that commit.
    #[serde(default)]
    pub is_base_on_branch: bool,
    /// The objects that Git has removed, and what may be a leftover that the status had no room for.
    pub leftovers: Vec<Leftover>,
    /// The snapshot's applied objects that have no document or belong to another applier.
    pub left_out: Vec<(ResourceId, ApplierOwner)>,
    /// Objects that are not live, and whose documents are not swept because no applier has them.
    pub unswept: Vec<ResourceId>,
    /// Edited fields that are refused because Git does not supply them or their object.
    pub refused_fields: Vec<Leftover>,
    /// The fields in which paused objects differ.
    #[serde(default)]
    pub paused: Vec<Leftover>,
    /// The objects of which something is held back, because it may be an unlisted leftover or refused field.
    #[serde(default)]
    pub held_back: Vec<ResourceId>,
    /// The documents of the collection whose objects are not live.
    #[serde(default)]
    pub absent: Vec<ResourceId>,
    /// The live objects that no single document describes, such as the output of a chart. Only a plan compares them.
    #[serde(default)]
    pub uncomparable: BTreeSet<ResourceId>,
    /// Those of them for which the plan has found nothing to report.
    #[serde(default)]
    pub settled: Vec<ResourceId>,
}

impl Findings {
    /// Returns a refusal for each object that is held back.
    pub fn refusals(&self) -> impl Iterator<Item = (ResourceId, Refusal)> {
        self.held_back.iter().map(|id| {
            let refusal = crate::doubts::refusal(
                RefusalCode::RecordTruncated,
                id,
                "the object differs from Git, and that may be a leftover or a refused edit that the status had no room for before the restart",
                "commit the difference yourself, or undo it in the cluster",
            );
            (id.clone(), refusal)
        })
    }
}
