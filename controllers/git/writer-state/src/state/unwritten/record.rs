//! The entries of one target, and their published summary.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use model::{Author, Gap, RefusalCode, ResourceId};
use status_store::{MAX_EXPLAINED, Unwritten, UnwrittenKind, UnwrittenView};

/// The entries of one kind and reason, by object.
type Group = BTreeMap<Option<ResourceId>, Arc<Unwritten>>;

/// What differs between the cluster and one folder, and is not written.
#[derive(Debug, Clone, Default)]
pub(crate) struct Record {
    /// No group is empty.
    groups: BTreeMap<(UnwrittenKind, RefusalCode), Group>,
    to_store: usize,
    /// How many entries earlier processes have only counted.
    pub(in crate::state) unnamed: usize,
    is_restored: bool,
    view: Arc<UnwrittenView>,
    is_view_stale: bool,
    /// The objects whose entries have changed in this step.
    changed: BTreeSet<ResourceId>,
}

/// Returns whether an entry may take its field names from a change, without the text check of a plan.
fn is_unplanned(entry: &Unwritten) -> bool {
    use RefusalCode::{NotApplied, Paused, PushRefused, RemovalWithheld, UnknownEditor};
    entry.kind != UnwrittenKind::Difference
        && matches!(
            entry.refusal.code,
            NotApplied | Paused | PushRefused | RemovalWithheld | UnknownEditor
        )
}

impl Record {
    /// Adds an entry, and returns whether it is news. One that is found again keeps its time and its author.
    pub(crate) fn insert(&mut self, mut entry: Unwritten) -> bool {
        // The entry names them itself.
        entry.refusal.fields.clear();
        let group = self
            .groups
            .entry((entry.kind, entry.refusal.code))
            .or_default();
        let known = group.get(&entry.refusal.object);
        let is_news = known.is_none_or(|known| known.refusal != entry.refusal);
        if let Some(known) = known {
            entry.since = known.since;
            entry.period = Gap::covering(known.period.into_iter().chain(entry.period));
            if entry.author == Author::Operator {
                entry.author = known.author.clone();
            }
            if entry == **known {
                return false;
            }
            self.to_store -= usize::from(known.must_be_stored());
        }
        self.to_store += usize::from(entry.must_be_stored());
        self.changed.extend(entry.refusal.object.clone());
        group.insert(entry.refusal.object.clone(), Arc::new(entry));
        self.is_view_stale = true;
        is_news
    }

    /// Removes and returns the matching entries of one object.
    pub(crate) fn resolve(
        &mut self,
        id: &ResourceId,
        matches: impl Fn(&Unwritten) -> bool,
    ) -> Vec<Arc<Unwritten>> {
        if self.groups.is_empty() {
            return Vec::new();
        }
        let key = Some(id.clone());
        self.remove(key.clone()..=key, matches)
    }

    /// Removes and returns all matching entries.
    pub(crate) fn resolve_all(
        &mut self,
        matches: impl Fn(&Unwritten) -> bool,
    ) -> Vec<Arc<Unwritten>> {
        self.remove(.., matches)
    }

    /// Removes the matching entries that have no object.
    pub(super) fn resolve_periods(&mut self, matches: impl Fn(&Unwritten) -> bool) {
        self.remove(..=None, matches);
    }

    fn remove(
        &mut self,
        objects: impl std::ops::RangeBounds<Option<ResourceId>> + Clone,
        matches: impl Fn(&Unwritten) -> bool,
    ) -> Vec<Arc<Unwritten>> {
        let mut removed = Vec::new();
        self.groups.retain(|_, group| {
            removed.extend(
                group
                    .extract_if(objects.clone(), |_, entry| matches(entry))
                    .map(|(_, entry)| entry),
            );
            !group.is_empty()
        });
        self.to_store -= removed.iter().filter(|it| it.must_be_stored()).count();
        self.is_view_stale |= !removed.is_empty();
        let objects = removed.iter().filter_map(|it| it.refusal.object.clone());
        self.changed.extend(objects);
        removed
    }

    pub(in crate::state) fn take_changed(&mut self) -> BTreeSet<ResourceId> {
        std::mem::take(&mut self.changed)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.groups.is_empty()
    }

    /// Returns whether an object has a matching entry.
    pub(crate) fn has(&self, id: &ResourceId, matches: impl Fn(&Unwritten) -> bool) -> bool {
        self.of_object(id).any(matches)
    }

    pub(crate) fn of_object(&self, id: &ResourceId) -> impl Iterator<Item = &Unwritten> + use<'_> {
        let key = Some(id.clone());
        self.groups
            .values()
            .filter_map(move |group| group.get(&key).map(AsRef::as_ref))
    }

    pub(crate) fn all(&self) -> impl Iterator<Item = &Unwritten> {
        self.groups
            .values()
            .flat_map(|group| group.values().map(AsRef::as_ref))
    }

    /// Returns the object of each entry.
    pub(crate) fn objects(&self) -> impl Iterator<Item = &ResourceId> {
        self.groups
            .values()
            .flat_map(|group| group.keys().flatten())
    }

    pub(crate) fn of_kind(&self, kind: UnwrittenKind) -> impl Iterator<Item = &Unwritten> {
        let groups = self.groups.iter().filter(move |((of, _), _)| *of == kind);
        groups.flat_map(|(_, group)| group.values().map(AsRef::as_ref))
    }

    pub(crate) fn of_reason(
        &self,
        kind: UnwrittenKind,
        code: RefusalCode,
    ) -> impl Iterator<Item = &Unwritten> {
        let group = self.groups.get(&(kind, code)).into_iter();
        group.flat_map(|group| group.values().map(AsRef::as_ref))
    }

    /// Takes the end of the first comparison, which has found again what earlier processes had only counted.
    pub(super) fn forget_unnamed(&mut self) {
        self.unnamed = 0;
        self.is_view_stale = true;
    }

    /// Returns `true` only the first time.
    pub(super) fn begin_restore(&mut self) -> bool {
        self.is_view_stale = true;
        !std::mem::replace(&mut self.is_restored, true)
    }

    pub(crate) fn view(&self) -> Arc<UnwrittenView> {
        Arc::clone(&self.view)
    }

    /// Updates the view, and returns whether that was necessary. Large groups share what the small ones leave.
    pub(super) fn summarize(&mut self, may_name_secrets: bool) -> bool {
        if !std::mem::take(&mut self.is_view_stale) {
            return false;
        }
        let mut groups: Vec<_> = self.groups.values().collect();
        groups.sort_by_key(|group| group.len());
        let mut entries = Vec::new();
        for (done, group) in groups.iter().enumerate() {
            let share = (MAX_EXPLAINED - entries.len()) / (groups.len() - done);
            entries.extend(group.values().take(share).cloned());
        }
        entries.sort_by(|a, b| (a.kind, &a.refusal.object).cmp(&(b.kind, &b.refusal.object)));
        for entry in entries
            .iter_mut()
            .filter(|entry| may_name_secrets && is_unplanned(entry))
        {
            Arc::make_mut(entry)
                .fields
                .iter_mut()
                .for_each(|name| name.mask(manifests::text_check::mask_unchecked));
        }
        let counts = self.groups.iter().map(|(key, group)| (*key, group.len()));
        self.view = Arc::new(UnwrittenView {
            entries,
            counts: counts.collect(),
            to_store: self.to_store + self.unnamed,
            is_restored: self.is_restored,
        });
        true
    }
}
