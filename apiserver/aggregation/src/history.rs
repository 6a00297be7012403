//! The recent changes of a resource. Watches and later pages of a list are served from them.

use std::collections::VecDeque;
use std::sync::Arc;

use serde_json::Value;

use crate::snapshot::Versioned;

/// How many changes are kept.
const MAX_CHANGES: usize = 4096;
/// About how much memory the replaced objects in the history may take.
const MAX_BYTES: usize = 16 << 20;

/// One change of one object.
#[derive(Debug, PartialEq)]
pub struct Change {
    /// The version that the change made.
    pub revision: u64,
    /// The object before, unless it is new.
    pub before: Option<Arc<Versioned>>,
    /// The object after, unless it was removed.
    pub after: Option<Arc<Versioned>>,
}

/// A bounded list of changes, oldest first.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct History {
    /// Every change after this version is kept.
    start: u64,
    changes: VecDeque<(Arc<Change>, usize)>,
    bytes: usize,
}

impl History {
    pub(crate) fn starting_at(start: u64) -> Self {
        Self {
            start,
            ..Self::default()
        }
    }

    pub(crate) fn push(&mut self, change: Change) {
        let bytes = change.before.as_deref().map_or(0, memory_of);
        self.bytes += bytes;
        self.changes.push_back((Arc::new(change), bytes));
        while self.changes.len() > MAX_CHANGES || self.bytes > MAX_BYTES {
            let Some((oldest, bytes)) = self.changes.pop_front() else {
                break;
            };
            self.start = oldest.revision;
            self.bytes -= bytes;
        }
    }

    /// Returns the changes after a version, or `None` if it is not one of this history. A version that only falls
    /// within its range comes from another process, whose objects were different.
    pub(crate) fn after(
        &self,
        revision: u64,
    ) -> Option<impl DoubleEndedIterator<Item = &Arc<Change>>> {
        let seen = |(change, _): &(Arc<Change>, usize)| change.revision <= revision;
        let first = self.changes.partition_point(seen);
        let last_seen = self.changes.range(..first).next_back();
        let known = last_seen.map_or(self.start, |(change, _)| change.revision);
        (revision == known).then(|| self.changes.range(first..).map(|(change, _)| change))
    }
}

fn memory_of(entry: &Versioned) -> usize {
    let restricted = entry.object.restricted.iter().map(|part| &part.body);
    let bodies = restricted.chain([&entry.object.body]);
    bodies.flat_map(|body| body.values()).map(estimate).sum()
}

fn estimate(value: &Value) -> usize {
    /// A slot in a map, with its key.
    const NODE: usize = 128;
    NODE + match value {
        Value::String(text) => text.len(),
        Value::Array(items) => items.iter().map(estimate).sum(),
        Value::Object(fields) => fields.values().map(estimate).sum(),
        Value::Null | Value::Bool(_) | Value::Number(_) => 0,
    }
}
