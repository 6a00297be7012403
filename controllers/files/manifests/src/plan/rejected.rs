//! What the render of a whole plan has rejected, so that the next plan of the same batch leaves it out.

use std::collections::{BTreeMap, BTreeSet};

use model::{FieldPath, Refusal, ResourceId};

#[derive(Debug, Clone, Default, PartialEq)]
pub struct Rejected {
    /// The fields of each change that an apply would undo. The root stands for the whole change.
    pub fields: BTreeMap<ResourceId, Vec<FieldPath>>,
    /// The objects of which nothing is written.
    pub objects: BTreeMap<ResourceId, Refusal>,
    /// The objects whose count goes to an overlay's `replicas`, which outranks Flux's patches.
    pub(super) patched_counts: BTreeSet<ResourceId>,
}

impl Rejected {
    /// Adds fields of a change. Returns whether the next plan will differ.
    pub fn add_fields(&mut self, id: &ResourceId, mut fields: Vec<FieldPath>) -> bool {
        let has_count = fields.contains(&FieldPath::of_keys(&["spec", "replicas"]));
        if has_count && self.patched_counts.insert(id.clone()) {
            return true;
        }
        let known = self.fields.entry(id.clone()).or_default();
        fields.retain(|field| !known.contains(field));
        known.extend_from_slice(&fields);
        !fields.is_empty()
    }
}
