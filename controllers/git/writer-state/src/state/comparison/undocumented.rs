//! Counts the live objects that an applier has marked and that have no document. Their edits cannot be written to one.

use std::collections::BTreeMap;
use std::sync::Arc;

use model::{ApplierOwner, ResourceId};

#[derive(Debug, Clone, Default)]
pub(crate) struct Undocumented {
    objects: BTreeMap<ResourceId, ApplierOwner>,
    counts: Arc<BTreeMap<ApplierOwner, usize>>,
}

impl Undocumented {
    pub(crate) fn counts(&self) -> Arc<BTreeMap<ApplierOwner, usize>> {
        Arc::clone(&self.counts)
    }

    /// Takes the applier of an object without a document, or `None` for any other object.
    pub(super) fn set(&mut self, id: &ResourceId, applier: Option<&ApplierOwner>) {
        if self.objects.get(id) == applier {
            return;
        }
        let counts = Arc::make_mut(&mut self.counts);
        if let Some(before) = self.objects.remove(id) {
            counts.entry(before).and_modify(|count| *count -= 1);
            counts.retain(|_, count| *count > 0);
        }
        if let Some(applier) = applier {
            *counts.entry(applier.clone()).or_default() += 1;
            self.objects.insert(id.clone(), applier.clone());
        }
    }
}
