//! Keeps the published `GitChange` objects equal to the change log, and renders only the rows that changed.

use std::collections::HashMap;
use std::sync::Arc;

use aggregation::{ObjectKey, SnapshotPublisher};
use jiff::Timestamp;
use status_store::change_log::{ChangeReader, Row};

use crate::{Planner, git_change};

pub(crate) struct ChangeProjection {
    pub(crate) log: ChangeReader,
    publisher: SnapshotPublisher,
    shown: HashMap<(u64, u64), Shown>,
}

struct Shown {
    row: Arc<Row>,
    key: ObjectKey,
    /// Decides which permission its author needs.
    is_own_cluster: bool,
}

impl ChangeProjection {
    pub(crate) fn new(log: ChangeReader, publisher: SnapshotPublisher) -> Self {
        Self {
            log,
            publisher,
            shown: HashMap::new(),
        }
    }

    pub(crate) fn project(&mut self, planner: &dyn Planner, now: Timestamp) {
        let mut old = std::mem::take(&mut self.shown);
        let mut objects = Vec::new();
        for (target, rows) in self.log.now() {
            let is_own_cluster = planner.mirrors_own_cluster(&target);
            for row in rows {
                let is_same =
                    |it: &Shown| Arc::ptr_eq(&it.row, &row) && it.is_own_cluster == is_own_cluster;
                if old.get(&row.key()).is_some_and(is_same) {
                    self.shown.extend(old.remove_entry(&row.key()));
                    continue;
                }
                let object = git_change::project(planner, &row);
                let key = object.key.clone();
                self.shown.insert(
                    row.key(),
                    Shown {
                        row,
                        key,
                        is_own_cluster,
                    },
                );
                objects.push(object);
            }
        }
        self.publisher
            .replace(old.into_values().map(|it| it.key), objects, now);
    }
}
