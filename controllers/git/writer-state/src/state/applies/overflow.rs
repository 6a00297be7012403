//! Counts the leftovers and refused fields that the status has no room for.
//!
//! The first snapshot of the next process holds back whatever may have been among them, and so lists them again.

use std::collections::{BTreeMap, BTreeSet};

use model::applier::Unlisted;
use model::{Collection, Leftover, Scope};
use status_store::MAX_LEFTOVERS;

/// The counts of one target. A group is a type, or a type and a namespace, as the display form of an object begins.
#[derive(Debug, Clone, Default)]
pub(super) struct Overflow {
    /// What an earlier process counted, and no snapshot has listed again.
    recorded: BTreeMap<String, Unlisted>,
    /// The groups of the planned snapshots.
    planned: BTreeSet<String>,
}

impl Overflow {
    pub(super) fn new(recorded: BTreeMap<String, Unlisted>) -> Self {
        Self {
            recorded,
            planned: BTreeSet::new(),
        }
    }

    /// Returns how many entries about a collection may be missing.
    pub(super) fn missing(&self, collection: &Collection) -> Unlisted {
        let (own, mut sum) = (group_of(collection), Unlisted::default());
        for (group, counts) in &self.recorded {
            if !self.planned.contains(&own) && (covers(group, &own) || covers(&own, group)) {
                sum.leftovers += counts.leftovers;
                sum.refused_fields += counts.refused_fields;
            }
        }
        sum
    }

    pub(super) fn note_planned(&mut self, collection: &Collection) {
        let own = group_of(collection);
        self.recorded.retain(|group, _| !covers(&own, group));
        self.planned.insert(own);
    }

    pub(super) fn counts<'a>(
        &self,
        leftovers: &BTreeSet<Leftover>,
        refused_fields: impl Iterator<Item = &'a Leftover>,
    ) -> BTreeMap<String, Unlisted> {
        let group = |Leftover { object, .. }: &Leftover| {
            let type_name = object.type_id.to_string();
            match &object.namespace {
                Some(namespace) if !self.planned.contains(&type_name) => {
                    format!("{type_name} {namespace}")
                }
                _ => type_name,
            }
        };
        let mut counts = self.recorded.clone();
        for entry in leftovers.iter().skip(MAX_LEFTOVERS) {
            counts.entry(group(entry)).or_default().leftovers += 1;
        }
        for entry in refused_fields.skip(MAX_LEFTOVERS) {
            counts.entry(group(entry)).or_default().refused_fields += 1;
        }
        counts
    }
}

fn group_of(collection: &Collection) -> String {
    match &collection.scope {
        Scope::Namespace(namespace) => format!("{} {namespace}", collection.type_id),
        Scope::Cluster | Scope::AllNamespaces => collection.type_id.to_string(),
    }
}

fn type_of(name: &str) -> &str {
    name.split(' ').next().unwrap_or_default()
}

fn covers(outer: &str, inner: &str) -> bool {
    outer == inner || outer == type_of(inner)
}
