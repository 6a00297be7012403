//! A bounded set of entries. The edits of each namespace share a limit, and so do the other changes of a target.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use model::{Millis, Namespace, ResourceId, TargetKey};

use super::{EditId, Entry};

/// How long an edit is kept at least, unless later ones of its namespace push it out.
pub(super) const KEPT_FOR: Millis = 86_400_000;
/// How many changes of a group are listed.
const MAX_RECENT: usize = 200;
/// How many older edits that Git lacks are listed besides.
const MAX_OLDER: usize = 100;
/// About how much memory the entries of one holder may take.
const MAX_BYTES: usize = 32 << 20;
/// An entry and its view, without the texts of unbounded length. The view is most of it.
const ENTRY_BYTES: usize = 8 << 10;

/// Who keeps the entries.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Holder {
    /// It never drops a change that is on its way to Git or back. The buffer of its branch bounds the former, and the
    /// number of fields the latter. Notes bound the placeholders.
    Ledger,
    ChangeLog,
}

#[derive(Debug, Clone)]
pub(crate) struct Entries {
    holder: Holder,
    all: BTreeMap<EditId, Arc<Entry>>,
    groups: BTreeMap<GroupKey, Group>,
    by_size: BTreeSet<(usize, GroupKey)>,
    bytes: usize,
}

/// A target, and the namespace of its edits.
type GroupKey = (TargetKey, Option<Namespace>);
type Age = (Millis, u64, EditId);

#[derive(Debug, Clone, Default)]
struct Group {
    /// Limited separately, so that changes which turn out to be an applier's evict no result.
    pending: BTreeSet<Age>,
    ended: BTreeSet<Age>,
    /// Unwritten edits that later changes have pushed out of `ended`.
    older: BTreeSet<Age>,
    bytes: usize,
}

fn group_of(entry: &Entry) -> GroupKey {
    let object = entry.id.object().filter(|_| entry.edit.is_some());
    let namespace = object.and_then(|object| object.namespace.clone());
    (entry.id.target.clone(), namespace)
}

fn age_of(entry: &Entry) -> Age {
    (entry.at, entry.id.resource_version, entry.id.clone())
}

/// Whether its editor may still want to repeat it, or it still explains a difference.
fn is_kept_longer(entry: &Entry, now: Millis) -> bool {
    let is_recent = now <= entry.at.saturating_add(KEPT_FOR);
    let may_be_repeated = entry.cause().is_some() && !entry.diff().is_empty();
    let is_outstanding = entry.edit.is_some() && entry.is_outstanding();
    !entry.is_pending() && (is_outstanding || (is_recent && may_be_repeated))
}

impl Entries {
    pub(crate) fn new(holder: Holder) -> Self {
        Self {
            holder,
            all: BTreeMap::new(),
            groups: BTreeMap::new(),
            by_size: BTreeSet::new(),
            bytes: 0,
        }
    }

    pub(crate) fn get(&self, id: &EditId) -> Option<&Arc<Entry>> {
        self.all.get(id)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &Arc<Entry>> {
        self.all.values()
    }

    /// Returns the entries of an object, oldest first.
    pub(crate) fn of_object<'a>(
        &'a self,
        target: &'a TargetKey,
        object: &'a ResourceId,
    ) -> impl Iterator<Item = &'a Arc<Entry>> {
        let from_first = self.all.range(EditId::first_of(target, object)..);
        let is_its = move |id: &EditId| id.target == *target && id.object() == Some(object);
        from_first.map_while(move |(id, entry)| is_its(id).then_some(entry))
    }

    /// Returns the entries that a view shows of each target, oldest first.
    pub(crate) fn listed(&self) -> BTreeMap<TargetKey, Vec<Arc<Entry>>> {
        let mut listed = BTreeMap::<_, Vec<&Age>>::new();
        for ((target, _), group) in &self.groups {
            let mut earlier = Vec::from_iter(group.ended.union(&group.pending));
            let recent = earlier.split_off(earlier.len().saturating_sub(MAX_RECENT));
            earlier.retain(|(at, _, id)| is_kept_longer(&self.all[id], *at));
            let ages = listed.entry(target.clone()).or_default();
            ages.extend(group.older.iter().chain(earlier).chain(recent));
        }
        let entries = |mut ages: Vec<&Age>| {
            ages.sort();
            Vec::from_iter(ages.iter().map(|(.., id)| Arc::clone(&self.all[id])))
        };
        let listed = listed.into_iter();
        listed.map(|(key, ages)| (key, entries(ages))).collect()
    }

    /// Adds or replaces an entry, and drops what no longer fits.
    pub(crate) fn insert(&mut self, entry: Arc<Entry>) {
        self.remove(&entry.id);
        let (key, age, bytes) = (group_of(&entry), age_of(&entry), self.bytes_of(&entry));
        let is_pending = entry.is_pending() || self.must_keep(&entry);
        self.all.insert(entry.id.clone(), entry);
        self.edit_group(&key, |group| {
            group.bytes += bytes;
            match is_pending {
                true => group.pending.insert(age),
                false => group.ended.insert(age),
            };
        });

        self.keep_counts(&key);
        self.keep_budget();
    }

    pub(crate) fn remove(&mut self, id: &EditId) {
        let Some(entry) = self.all.remove(id) else {
            return;
        };
        let (age, bytes) = (age_of(&entry), self.bytes_of(&entry));
        self.edit_group(&group_of(&entry), |group| {
            group.bytes -= bytes;
            for ages in [&mut group.pending, &mut group.ended, &mut group.older] {
                ages.remove(&age);
            }
        });
    }

    pub(crate) fn retain(&mut self, keeps: impl Fn(&Entry) -> bool) {
        let dropped = self.all.values().filter(|entry| !keeps(entry));
        for id in Vec::from_iter(dropped.map(|entry| entry.id.clone())) {
            self.remove(&id);
        }
    }

    fn must_keep(&self, entry: &Entry) -> bool {
        self.holder == Holder::Ledger
            && (entry.is_pending() || entry.is_awaited || entry.is_placeholder)
    }

    fn bytes_of(&self, entry: &Entry) -> usize {
        match self.holder {
            Holder::Ledger if self.must_keep(entry) => 0,
            Holder::Ledger => size_of::<Entry>() + entry.bytes(),
            // The view has two bodies, and that of an edit has a copy.
            Holder::ChangeLog => {
                (ENTRY_BYTES + 3 * entry.bytes()) * (1 + usize::from(entry.edit.is_some()))
            }
        }
    }

    fn keep_counts(&mut self, key: &GroupKey) {
        let Some(group) = self.groups.get_mut(key) else {
            return;
        };
        let now = group.ended.last().max(group.pending.last());
        let now = now.map_or(0, |(at, ..)| *at);
        let has_pending_limit = self.holder == Holder::ChangeLog;
        let full = [
            (&mut group.pending, has_pending_limit),
            (&mut group.ended, true),
        ];
        for (ages, _) in full
            .into_iter()
            .filter(|it| it.1 && it.0.len() > MAX_RECENT)
        {
            group.older.extend(ages.pop_first());
        }

        let (kept, mut dropped): (Vec<_>, Vec<_>) = (group.older.iter())
            .map(|(.., id)| id)
            .partition(|id| is_kept_longer(&self.all[*id], now));
        dropped.extend(&kept[..kept.len().saturating_sub(MAX_OLDER)]);
        for id in Vec::from_iter(dropped.into_iter().cloned()) {
            self.remove(&id);
        }
    }

    /// Evicts from the largest group, so that each keeps at least an equal share.
    fn keep_budget(&mut self) {
        while self.bytes > MAX_BYTES
            && let Some((_, largest)) = self.by_size.last()
        {
            let group = &self.groups[largest];
            let pending = group.pending.first();
            let pending = pending.filter(|_| self.holder == Holder::ChangeLog);
            let firsts = [pending, group.ended.first(), group.older.first()];
            let Some((.., oldest)) = firsts.into_iter().flatten().min().cloned() else {
                return;
            };
            self.remove(&oldest);
        }
    }

    fn edit_group(&mut self, key: &GroupKey, edit: impl FnOnce(&mut Group)) {
        let group = self.groups.entry(key.clone()).or_default();
        let before = group.bytes;
        edit(group);
        self.bytes = self.bytes - before + group.bytes;
        self.by_size.remove(&(before, key.clone()));
        match group.pending.is_empty() && group.ended.is_empty() && group.older.is_empty() {
            true => drop(self.groups.remove(key)),
            false => drop(self.by_size.insert((group.bytes, key.clone()))),
        }
    }
}
