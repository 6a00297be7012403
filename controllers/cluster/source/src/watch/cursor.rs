//! How far the changes of a watch are accepted, for its checkpoint and for saves that wait for them.

use std::collections::{BTreeMap, BTreeSet};

use model::{Change, Gap, Millis};
use tokio::time::Instant;

/// The published position of a watch.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Cursor {
    /// Every deletion and every edit of single fields up to this resourceVersion is accepted. Absent before the first snapshot is.
    pub(crate) version: Option<u64>,
    /// When the watch got there, in wall time.
    pub(crate) at: Millis,
    /// The gap of the last snapshot.
    pub(crate) gap: Option<Gap>,
    /// The digest of the objects' UIDs, once the watch has ended with every deletion accepted.
    pub(crate) objects: Option<u64>,
    /// When the oldest change that is not accepted yet was read.
    pub(crate) oldest_unaccepted: Option<Instant>,
}

/// Identifies one change from its event to its acceptance. Older changes sort first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Ticket(u64);

/// The changes that were read and are not accepted yet.
#[derive(Debug, Default)]
pub(super) struct Unaccepted {
    next: u64,
    /// When each was read, and its resourceVersion if a snapshot cannot replace it.
    changes: BTreeMap<Ticket, (Instant, Option<u64>)>,
    versions: BTreeSet<(u64, Ticket)>,
}

impl Unaccepted {
    pub(super) fn insert(&mut self, change: &Change, read_at: Instant) -> Ticket {
        self.next += 1;
        let ticket = Ticket(self.next);
        let version = match change {
            Change::Upsert { object, .. } if object.changed_fields().is_none() => None,
            Change::Upsert { .. } | Change::Remove { .. } => change.resource_version().parse().ok(),
        };
        self.changes.insert(ticket, (read_at, version));
        self.versions
            .extend(version.map(|version| (version, ticket)));
        ticket
    }

    pub(super) fn remove(&mut self, ticket: Ticket) {
        if let Some((_, Some(version))) = self.changes.remove(&ticket) {
            self.versions.remove(&(version, ticket));
        }
        if self.changes.is_empty() {
            // An emptied B-tree keeps its root node, and most watches are idle.
            (self.changes, self.versions) = Default::default();
        }
    }

    pub(super) fn oldest(&self) -> Option<Instant> {
        self.changes
            .first_key_value()
            .map(|(_, (read_at, _))| *read_at)
    }

    pub(super) fn oldest_version(&self) -> Option<u64> {
        self.versions.first().map(|(version, _)| *version)
    }
}
