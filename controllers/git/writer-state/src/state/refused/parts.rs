//! Takes objects out of planned writes. The next cycle builds the commits of what is left again.

use std::collections::BTreeSet;
use std::sync::Arc;

use model::{Author, Change, Delivery, Edit, Operation, ResourceId, TargetKey};

use crate::journal::Numbers;
use crate::state::{BranchState, Draft, DraftKind, PendingWrite, WriteId, WriteSource};

pub(super) type Objects = BTreeSet<ResourceId>;

/// Replaces the entry of the same object.
pub(super) fn replace_entry(draft: &mut Draft, entry: Delivery) {
    if let DraftKind::Window { entries, .. } = &mut draft.kind
        && let Some(known) = entries
            .iter_mut()
            .find(|it| it.object_id() == entry.object_id())
    {
        *known = entry;
    }
}

/// Puts the state that a snapshot found before the edits of a mirror, which would commit it under their authors.
pub(super) fn prepend_found(edits: &mut Vec<Draft>, found: &Arc<Edit>) {
    let Some(first) = edits.first().filter(|it| it.target.coordination.is_none()) else {
        return;
    };
    let entries = first.entries().iter().map(|it| Delivery {
        change: Change::Upsert {
            object: Arc::clone(found),
            operation: Operation::Update,
        },
        author: Author::Operator,
        recovered: None,
        ..it.clone()
    });
    let kind = DraftKind::Window {
        author: Author::Operator,
        entries: entries.collect(),
    };
    let draft = Draft {
        kind,
        numbers: Numbers::default(),
        ..first.clone()
    };
    edits.insert(0, draft);
}

impl BranchState {
    /// Returns the objects of a write, with those that only an earlier write has left unchanged. Some come twice.
    pub(super) fn objects_of(write: &PendingWrite) -> impl Iterator<Item = &ResourceId> {
        write
            .window
            .iter()
            .flat_map(|window| window.entries())
            .map(Delivery::object_id)
            .chain(&write.objects)
    }

    /// Returns the pending writes of an object, oldest first.
    pub(super) fn writes_of(&self, key: &TargetKey, id: &ResourceId) -> Vec<Arc<PendingWrite>> {
        let writes = self
            .writes
            .pending
            .iter()
            .filter(|it| it.target.key == *key);
        writes
            .filter(|write| Self::objects_of(write).any(|it| it == id))
            .cloned()
            .collect()
    }

    /// Returns a draft for each edit of an object in these writes.
    pub(super) fn edits_in(&self, writes: &[Arc<PendingWrite>], id: &ResourceId) -> Vec<Draft> {
        let windows = writes.iter().filter_map(|write| write.window.as_ref());
        let edits = windows.map(|window| self.window_part(window, |it| it == id));
        let mut edits = Vec::from_iter(edits.filter(|it| !it.is_empty()));
        let snapshot = writes.first().filter(|it| it.source == WriteSource::Resync);
        if let Some(found) =
            snapshot.and_then(|it| it.actions.upserts.iter().find(|it| it.id() == id))
        {
            prepend_found(&mut edits, found);
        }
        edits
    }

    pub(in crate::state) fn window_part(
        &self,
        window: &Draft,
        keeps: impl Fn(&ResourceId) -> bool,
    ) -> Draft {
        let entries = Vec::from_iter(
            window
                .entries()
                .iter()
                .filter(|it| keeps(it.object_id()))
                .cloned(),
        );
        Draft {
            numbers: self.changes.split(&window.numbers, &entries).0,
            bytes: entries
                .iter()
                .map(|it| it.size() + self.settings.item_charge)
                .sum(),
            kind: DraftKind::Window {
                author: window.author(),
                entries,
            },
            target: Arc::clone(&window.target),
            base: None,
            ..*window
        }
    }

    pub(super) fn write_part(
        &self,
        write: &PendingWrite,
        keeps: impl Fn(&ResourceId) -> bool,
    ) -> PendingWrite {
        let mut part = write.clone();
        part.objects.retain(&keeps);
        part.actions.upserts.retain(|it| keeps(it.id()));
        part.actions.removals.retain(|it| keeps(&it.id));
        if let Some(window) = &mut part.window {
            *window = Arc::new(self.window_part(window, keeps));
            part.numbers.clone_from(&window.numbers);
        }
        part
    }

    /// Takes objects out of a pending write. The caller takes over their changes.
    pub(super) fn cut(&mut self, write: WriteId, objects: &Objects) {
        let keeps = |id: &ResourceId| !objects.contains(id);
        if let Ok(at) = self.writes.pending.binary_search_by_key(&write, |it| it.id) {
            self.writes.pending[at] = Arc::new(self.write_part(&self.writes.pending[at], keeps));
        }
    }
}

/// Reduces the edits of one object to the last value of each field. Also returns the changes of which nothing is left:
/// they leave the journal with the next edit, which may have inherited from them.
pub(super) fn last_values(edits: &[Draft]) -> (Vec<Draft>, Numbers) {
    let entries = Vec::from_iter(edits.iter().flat_map(Draft::entries));
    let left = model::edit::last_values(&Vec::from_iter(entries.iter().map(|it| &it.change)));
    let (mut drafts, mut numbers, mut replaced) =
        (Vec::new(), Numbers::default(), Numbers::default());
    for ((edit, entry), change) in edits.iter().zip(entries).zip(left) {
        numbers.extend(&edit.numbers);
        let Some(change) = change else {
            replaced.extend(&edit.numbers);
            continue;
        };
        let mut draft = Draft {
            numbers: std::mem::take(&mut numbers),
            ..edit.clone()
        };
        replace_entry(
            &mut draft,
            Delivery {
                change,
                ..entry.clone()
            },
        );
        drafts.push(draft);
    }
    (drafts, replaced)
}
