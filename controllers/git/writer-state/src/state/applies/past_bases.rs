//! The base commits that a folder without a claim had before its recent applies.
//!
//! A snapshot can wait for authors and removals while an apply moves the base. Compared with the new base, its old
//! values would look like edits.

use std::collections::{BTreeMap, VecDeque};

use model::{Collection, CommitId, Millis, Snapshot};

/// How many bases are kept.
const MAX_BASES: usize = 64;

/// Oldest first.
#[derive(Debug, Clone, Default)]
pub(super) struct PastBases(VecDeque<PastBase>);

#[derive(Debug, Clone)]
struct PastBase {
    commit: CommitId,
    /// The last resourceVersions that were read while it was the base.
    fences: BTreeMap<Collection, u128>,
    read_at: Millis,
}

impl PastBases {
    /// Notes the fences after an apply, before that apply moves the base.
    pub(super) fn record(
        &mut self,
        now: Millis,
        base: &CommitId,
        fences: &BTreeMap<Collection, u128>,
    ) {
        if fences.is_empty() {
            return;
        }
        if let Some(last) = self.0.back_mut().filter(|it| it.commit == *base) {
            last.fences.extend(fences.clone());
            last.read_at = now;
            return;
        }
        if self.0.len() == MAX_BASES {
            self.0.pop_front();
        }
        self.0.push_back(PastBase {
            commit: base.clone(),
            fences: fences.clone(),
            read_at: now,
        });
    }

    /// Forgets old fences, which a restored cluster may never reach again.
    pub(super) fn forget_before(&mut self, time: Millis) {
        self.0.retain(|it| it.read_at >= time);
    }

    /// Returns the base before the first apply that a snapshot may not show.
    pub(super) fn of(&self, snapshot: &Snapshot) -> Option<&CommitId> {
        let version = snapshot.resource_version.parse::<u128>().ok()?;
        let is_later = |base: &&PastBase| {
            let fence = base.fences.get(&snapshot.collection);
            fence.is_some_and(|fence| version < *fence)
        };
        self.0.iter().find(is_later).map(|base| &base.commit)
    }
}
