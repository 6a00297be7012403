//! The rows that share a limit: the edits of one namespace, or the other changes of a target.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use model::{Operation, ResourceId};

use super::rows::KEPT_FOR;
use super::{EARLIER_PROCESS, Row, RowKey};
use crate::change::is_unplaced;
use crate::{ChangeState, ChangeSubject};

/// How many changes are listed.
const MAX_ROWS: usize = 200;
/// How many older edits that Git lacks are listed besides.
const MAX_KEPT: usize = 100;

#[derive(Debug, Default)]
pub(super) struct Group {
    /// Limited separately, so that an applier's writes, which end as `Ignored`, evict no outcome.
    pub(super) pending: BTreeMap<RowKey, Arc<Row>>,
    pub(super) ended: BTreeMap<RowKey, Arc<Row>>,
    /// Unwritten edits that later changes have pushed out of `ended`.
    kept: BTreeMap<RowKey, Arc<Row>>,
    /// No row up to this one comes back.
    evicted: Option<RowKey>,
    pub(super) bytes: usize,
}

/// Whether its editor may still want to repeat it.
fn is_kept_longer(row: &Row) -> bool {
    row.cause().is_some() && !row.diff().is_empty()
}

impl Group {
    pub(super) fn all(&self) -> impl Iterator<Item = &Arc<Row>> {
        let groups = [&self.kept, &self.ended, &self.pending];
        groups.into_iter().flat_map(BTreeMap::values)
    }

    pub(super) fn all_mut(&mut self) -> impl Iterator<Item = &mut Arc<Row>> {
        let groups = [&mut self.kept, &mut self.ended, &mut self.pending];
        groups.into_iter().flat_map(BTreeMap::values_mut)
    }

    pub(super) fn listed(&self) -> impl Iterator<Item = Arc<Row>> {
        let mut all = Vec::from_iter(self.ended.values().chain(self.pending.values()).cloned());
        all.sort_by_key(|row| row.key());
        let listed = all.split_off(all.len().saturating_sub(MAX_ROWS));
        all.retain(|row| is_kept_longer(row));
        self.kept.values().cloned().chain(all).chain(listed)
    }

    /// Returns the row of the same change. After a restart, the journal and the watch history report it again.
    pub(super) fn same_as(&self, row: &Row) -> Option<&Arc<Row>> {
        let key = row.key();
        let is_same = |other: &&Arc<Row>| {
            let may_repeat = other.writer != row.writer
                && (other.is_interrupted()
                    || [other.writer, row.writer].contains(&EARLIER_PROCESS));
            may_repeat
                && other.report.resource_version == row.report.resource_version
                && other.report.subject == row.report.subject
        };
        let with_key = self.pending.get(&key).or(self.ended.get(&key));
        with_key
            .or(self.kept.get(&key))
            .or_else(|| self.all().find(is_same))
    }

    pub(super) fn insert(&mut self, row: Row) {
        let (key, now) = (row.key(), row.report.at);
        if Some(key) <= self.evicted {
            return;
        }
        self.bytes += row.bytes();
        let rows = match row.report.state {
            ChangeState::Pending => &mut self.pending,
            _ => &mut self.ended,
        };
        rows.insert(key, Arc::new(row));
        if rows.len() > MAX_ROWS
            && let Some((oldest, row)) = rows.pop_first()
        {
            match is_kept_longer(&row) {
                true => drop(self.kept.insert(oldest, row)),
                false => self.bytes -= row.bytes(),
            }
        }

        while let Some((&oldest, row)) = self.kept.first_key_value()
            && (self.kept.len() > MAX_KEPT || row.report.at.saturating_add(KEPT_FOR) < now)
        {
            self.remove(oldest);
        }
    }

    /// Returns the changes of these objects that were not written for lack of a place. Those before a deletion belong
    /// to an earlier object of that name.
    pub(super) fn unplaced(&self, objects: &BTreeSet<ResourceId>) -> Vec<Row> {
        let mut deleted = BTreeSet::new();
        let mut unplaced = Vec::new();
        for row in self.ended.values().rev() {
            match (&row.report.subject, &row.report.state) {
                (ChangeSubject::Object(id, Operation::Delete), _) => drop(deleted.insert(id)),
                (ChangeSubject::Object(id, _), ChangeState::NotWritten { cause, .. })
                    if objects.contains(id)
                        && !deleted.contains(id)
                        && is_unplaced(&cause.reason) =>
                {
                    unplaced.push(Row::clone(row));
                }
                _ => {}
            }
        }
        unplaced
    }

    pub(super) fn evict_oldest(&mut self) {
        let firsts = [&self.pending, &self.ended, &self.kept]
            .into_iter()
            .filter_map(|rows| rows.keys().next());
        if let Some(&oldest) = firsts.min() {
            self.evicted = Some(oldest);
            self.remove(oldest);
        }
    }

    pub(super) fn remove(&mut self, key: RowKey) {
        if let Some(row) = self
            .pending
            .remove(&key)
            .or_else(|| self.ended.remove(&key))
            .or_else(|| self.kept.remove(&key))
        {
            self.bytes -= row.bytes();
        }
    }
}
