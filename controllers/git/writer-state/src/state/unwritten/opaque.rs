//! Detects edits of values that cannot be compared with Git, such as substituted ones.
//!
//! The value that is seen first counts as applied, until Git changes what stands for it.

use std::collections::BTreeMap;

use manifests::plan::OpaqueDigests;
use model::ResourceId;

/// The digests of each object's applied values, by field.
#[derive(Debug, Clone, Default)]
pub(crate) struct Baselines(BTreeMap<ResourceId, Baseline>);

#[derive(Debug, Clone, Default)]
struct Baseline {
    /// Sorted by field.
    values: Vec<(String, Value)>,
}

#[derive(Debug, Clone, Copy)]
struct Value {
    applied: OpaqueDigests,
    last_live: u64,
}

/// The result of comparing an object with its baseline.
pub(super) struct Comparison {
    /// The fields that differ from their applied values.
    pub(super) edited: Vec<String>,
    /// Whether one of those has changed since the last comparison.
    pub(super) is_new: bool,
    /// Whether any field differed in the last comparison.
    pub(super) was_edited: bool,
}

impl Value {
    fn is_edited(&self) -> bool {
        self.last_live != self.applied.live
    }
}

impl Baselines {
    pub(super) fn compare(
        &mut self,
        id: &ResourceId,
        digests: &BTreeMap<String, OpaqueDigests>,
    ) -> Comparison {
        let before = self.0.remove(id).unwrap_or_default().values;
        let mut comparison = Comparison {
            edited: Vec::new(),
            is_new: false,
            was_edited: before.iter().any(|(_, value)| value.is_edited()),
        };
        let mut values = Vec::with_capacity(digests.len());
        for (field, now) in digests {
            let known = before.binary_search_by(|(known, _)| known.cmp(field)).ok();
            let known = known
                .map(|at| before[at].1)
                .filter(|it| it.applied.git == now.git)
                // An apply that leaves an edited value in place has not replaced the edit.
                .filter(|it| it.applied.apply == now.apply || it.last_live == now.live);
            let value = Value {
                applied: known.map_or(*now, |it| OpaqueDigests {
                    apply: now.apply,
                    ..it.applied
                }),
                last_live: now.live,
            };
            if value.is_edited() {
                comparison.edited.push(field.clone());
                comparison.is_new |= known.is_some_and(|it| it.last_live != now.live);
            }
            values.push((field.clone(), value));
        }
        if !values.is_empty() {
            self.0.insert(id.clone(), Baseline { values });
        }
        comparison
    }

    pub(super) fn is_edited(&self, id: &ResourceId) -> bool {
        self.0
            .get(id)
            .is_some_and(|it| it.values.iter().any(|(_, value)| value.is_edited()))
    }

    /// Makes the last seen values the applied ones.
    pub(super) fn accept(&mut self) {
        for (_, value) in self.0.values_mut().flat_map(|it| &mut it.values) {
            value.applied.live = value.last_live;
        }
    }

    pub(crate) fn forget(&mut self, matches: impl Fn(&ResourceId) -> bool) {
        self.0.retain(|id, _| !matches(id));
    }
}
