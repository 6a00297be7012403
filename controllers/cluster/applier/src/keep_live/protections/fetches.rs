//! The orders that get a commit to an applier.

use std::collections::{BTreeMap, BTreeSet};

use model::{ApplierOwner, CommitId, Millis, RepoPath};

use super::edit::{self, Protection};
use super::object::Object;

/// A commit to get to an applier.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::keep_live) struct FetchOrder {
    pub(in crate::keep_live) applier: ApplierOwner,
    pub(in crate::keep_live) commit: CommitId,
    /// Revisions that are known to lack it.
    pub(in crate::keep_live) earlier: BTreeSet<CommitId>,
    pub(in crate::keep_live) values_files: BTreeSet<RepoPath>,
    /// It stands for every commit that had landed by then.
    pub(in crate::keep_live) landed_at: Millis,
    /// Whether it skips the interval between requests, because a release is half deployed without it.
    pub(in crate::keep_live) is_urgent: bool,
}

/// Returns an order for each applier of the chosen commits.
pub(super) fn fetch_orders<'a>(
    objects: impl Iterator<Item = &'a Object>,
    is_chosen: impl Fn(&edit::Landed) -> bool,
) -> Vec<FetchOrder> {
    let mut orders = BTreeMap::new();
    for object in objects {
        let landed = object.edits.iter().filter_map(Protection::landed);
        for (applier, landed) in object
            .applier
            .iter()
            .cycle()
            .zip(landed.filter(|it| is_chosen(it)))
        {
            let order = FetchOrder {
                applier: applier.clone(),
                commit: landed.tip.clone(),
                earlier: landed.lacking.clone(),
                values_files: BTreeSet::from_iter(landed.commit.values_file.clone()),
                landed_at: landed.at,
                is_urgent: false,
            };
            let order = order.joined(orders.remove(applier));
            orders.insert(applier, order);
        }
    }
    orders.into_values().collect()
}

impl FetchOrder {
    /// Returns an order for each applier that has deployed one of the removed overrides.
    pub(in crate::keep_live) fn after_cleanup(
        commit: &CommitId,
        overrides: &[model::overrides::Override],
        now: Millis,
    ) -> Vec<Self> {
        let mut appliers: BTreeMap<&ApplierOwner, BTreeSet<RepoPath>> = BTreeMap::new();
        for removed in overrides {
            // Git need not give the namespace of a HelmRelease.
            let is_named = |it: &&ApplierOwner| !matches!(it, ApplierOwner::HelmRelease { namespace, .. } if namespace.is_empty());
            let release = removed.release.as_ref().filter(is_named);
            if let Some(applier) = release.or(removed.applier.as_ref()) {
                let values_file = release.map(|_| removed.file.clone());
                appliers.entry(applier).or_default().extend(values_file);
            }
        }
        let orders = appliers.into_iter().map(|(applier, values_files)| Self {
            applier: applier.clone(),
            commit: commit.clone(),
            earlier: BTreeSet::new(),
            values_files,
            landed_at: now,
            is_urgent: true,
        });
        orders.collect()
    }

    /// Returns one order for the commits of both.
    pub(in crate::keep_live) fn joined(self, other: Option<Self>) -> Self {
        let Some(other) = other else { return self };
        let (earlier, mut later) = match other.landed_at <= self.landed_at {
            true => (other, self),
            false => (self, other),
        };
        later.values_files.extend(earlier.values_files);
        later.is_urgent |= earlier.is_urgent;
        later
    }
}
