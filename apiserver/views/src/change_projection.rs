//! Keeps the published `GitChange` objects equal to the change log and the lost edits, and renders only the rows that changed.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use aggregation::{ObjectKey, SnapshotPublisher};
use jiff::Timestamp;
use model::{RefusalCode, TargetKey};
use status_store::Unwritten;
use status_store::change_log::ChangeReader;
use status_store::ledger::{EditId, Entry};

use crate::{PlanSource, git_change};

pub(crate) struct ChangeProjection {
    pub(crate) log: ChangeReader,
    publisher: SnapshotPublisher,
    shown: BTreeMap<EditId, Shown>,
    /// The views of the lost edits that have no row.
    without_row: Vec<ObjectKey>,
}

struct Shown {
    row: Arc<Entry>,
    keys: Vec<ObjectKey>,
    facts: Facts,
}

/// What a view depends on besides its row.
#[derive(Clone, Copy, PartialEq)]
struct Facts {
    /// Decides which permission its author needs.
    is_own_cluster: bool,
    has_local_editors: bool,
    is_lost: bool,
}

impl ChangeProjection {
    pub(crate) fn new(log: ChangeReader, publisher: SnapshotPublisher) -> Self {
        Self {
            log,
            publisher,
            shown: BTreeMap::new(),
            without_row: Vec::new(),
        }
    }

    pub(crate) fn project(
        &mut self,
        planner: &dyn PlanSource,
        lost: &BTreeMap<&TargetKey, &[Unwritten]>,
        now: Timestamp,
    ) {
        let all = self.log.now();
        let (mut objects, mut lost_rows) = (Vec::new(), BTreeSet::new());
        for (target, entries) in lost {
            for entry in *entries {
                let rows = rows_of(entry, all.get(target).map_or(&[], Vec::as_slice));
                if rows.is_empty() {
                    let served = entry
                        .refusal
                        .object
                        .as_ref()
                        .and_then(|id| planner.served(target, &id.type_id));
                    let row =
                        served.and_then(|served| Entry::of_lost(target, entry, Arc::new(served)));
                    objects.extend(
                        row.iter()
                            .flat_map(|row| git_change::project(planner, row, true)),
                    );
                }
                lost_rows.extend(rows);
            }
        }
        let without_row = objects.iter().map(|object| object.key.clone()).collect();
        let without_row = std::mem::replace(&mut self.without_row, without_row);

        let mut old = std::mem::take(&mut self.shown);
        for (target, rows) in all {
            let (is_own_cluster, has_local_editors) = (
                planner.mirrors_own_cluster(&target),
                planner.has_local_editors(&target),
            );
            for row in rows {
                let facts = Facts {
                    is_own_cluster,
                    has_local_editors,
                    is_lost: lost_rows.contains(&row.id),
                };
                let key = row.id.clone();
                let is_same = |it: &Shown| Arc::ptr_eq(&it.row, &row) && it.facts == facts;
                if old.get(&key).is_some_and(is_same) {
                    self.shown.extend(old.remove_entry(&key));
                    continue;
                }
                let views = git_change::project(planner, &row, facts.is_lost);
                let keys = views.iter().map(|object| object.key.clone()).collect();
                self.shown.insert(key, Shown { row, keys, facts });
                objects.extend(views);
            }
        }
        let replaced = old.into_values().flat_map(|it| it.keys).chain(without_row);
        self.publisher.replace(replaced, objects, now);
    }
}

/// Returns the rows of the edits that an entry reports as lost. If none has its fields, it is the object's last unwritten one.
fn rows_of(lost: &Unwritten, rows: &[Arc<Entry>]) -> Vec<EditId> {
    let is_candidate = |row: &&Arc<Entry>| {
        row.id.object() == lost.refusal.object.as_ref()
            && row.id.object().is_some()
            && row.at <= lost.since
            && !row.is_pending()
            && row.cause().is_some()
    };
    let candidates = rows
        .iter()
        .filter(|_| lost.refusal.code != RefusalCode::NotWatched)
        .filter(is_candidate);

    let last_with = |field: &String| candidates.clone().rfind(|row| row.names().contains(field));
    let mut found = Vec::from_iter(lost.fields.iter().filter_map(last_with));
    if found.is_empty() {
        found.extend(candidates.clone().next_back());
    }
    found.into_iter().map(|row| row.id.clone()).collect()
}
