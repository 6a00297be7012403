//! The list of what no comparison shows: edits that were reverted before they reached Git, edits of objects that are
//! not watched, and gaps in the watch history. An entry with a `period` is a gap.

use std::sync::Arc;

use model::{Gap, Millis, RefusalCode};
use status_store::Unwritten;

/// How long an entry is listed.
const LIFETIME: Millis = 86_400_000;
/// How many entries are listed. A full list drops the oldest edit of the larger group, unwatched or reverted, so that
/// neither group can displace the other. Gaps stay.
const MAX_LISTED: usize = 20;

#[derive(Debug, Clone, Default)]
pub(crate) struct Lost {
    /// Oldest first.
    entries: Arc<[Unwritten]>,
    /// The losses of this step, each of which becomes an Event.
    pub(in crate::state) news: Vec<crate::effect::Occurrence>,
}

impl Lost {
    pub(crate) fn view(&self) -> Arc<[Unwritten]> {
        Arc::clone(&self.entries)
    }

    pub(in crate::state) fn has_gap(&self) -> bool {
        self.entries.iter().any(|entry| entry.period.is_some())
    }

    /// Adds an entry, in place of one about the same fields. Gaps are joined.
    pub(in crate::state) fn add(&mut self, mut entry: Unwritten) {
        let mut entries = self.entries.to_vec();
        let is_same = |known: &mut Unwritten| {
            (&known.refusal.object, &known.fields) == (&entry.refusal.object, &entry.fields)
        };
        let earlier = Vec::from_iter(entries.extract_if(.., is_same).filter_map(|it| it.period));
        entry.period = Gap::covering(earlier.into_iter().chain(entry.period));
        entries.push(entry);

        let is_unwatched = |entry: &Unwritten| entry.refusal.code == RefusalCode::NotWatched;
        let unwatched = entries.iter().filter(|entry| is_unwatched(entry)).count();
        let are_most_unwatched = unwatched > MAX_LISTED / 2;
        let is_in_larger_group =
            |entry: &Unwritten| entry.period.is_none() && is_unwatched(entry) == are_most_unwatched;
        if entries.len() > MAX_LISTED
            && let Some(oldest) = entries.iter().position(is_in_larger_group)
        {
            entries.remove(oldest);
        }
        self.entries = entries.into();
    }

    pub(super) fn expire(&mut self, now: Millis) {
        let is_current = |entry: &&Unwritten| {
            let since = entry.period.map_or(entry.since, |gap| gap.to);
            now < since.saturating_add(LIFETIME)
        };
        if !self.entries.iter().all(|entry| is_current(&entry)) {
            self.entries = self.entries.iter().filter(is_current).cloned().collect();
        }
    }
}
