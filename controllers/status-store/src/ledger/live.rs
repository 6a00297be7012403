//! Decides what a later write of its object has done to an edited field. Nothing else does.

use std::cell::LazyCell;
use std::sync::Arc;

use model::{DesiredObject, Edit, FieldPath, Operation, ResourceId, TargetKey};
use serde_json::Value;

use super::{Digests, Entry, FieldEdit, InGit, Live, Tracking};

/// A write of an object by anybody, or the state that it has left.
#[derive(Clone, Copy)]
pub struct Write<'a> {
    pub target: &'a TargetKey,
    pub object: &'a ResourceId,
    pub resource_version: u64,
    /// `None` if the object is gone.
    pub state: Option<&'a DesiredObject>,
    /// Set if the changed fields are known.
    pub edit: Option<&'a Edit>,
    pub is_by_person: bool,
}

/// What a write shows about one field. `None` is a value that cannot be compared.
#[derive(Debug, Clone, Copy)]
struct Evidence {
    has_new: Option<bool>,
    has_old: Option<bool>,
    /// Whether it has the value from before an earlier edit, which the applier has not deployed either.
    has_earlier: bool,
    /// Whether the field has been edited again, so that what the applier writes is about that edit.
    is_edited_again: bool,
    is_by_person: bool,
}

/// The one rule for [`Live`].
fn live_after(field: &FieldEdit, seen: Evidence) -> Live {
    let is_refused = field.git.is_refused();
    let has_old = seen.has_old == Some(true);
    let was_taken_by_applier = matches!(field.live, Live::Reverted | Live::Overwritten);

    if seen.has_new == Some(true) {
        // A repeated edit has a result of its own, and the first one stays lost.
        let is_repeated = is_refused && was_taken_by_applier && seen.is_by_person;
        return match is_repeated || field.tracking == Tracking::Superseded {
            true => field.live,
            false => Live::Edited,
        };
    }

    match (field.live, seen.is_by_person) {
        (Live::Reverted | Live::Overwritten, true) => field.live,
        (_, true) if has_old => Live::Undone,
        (_, true) => Live::Replaced,
        // An applier that writes an undone value again has reverted nothing.
        (Live::Undone, false) if seen.has_old == Some(false) => Live::Replaced,
        (Live::Undone | Live::Replaced | Live::Overwritten, false) => field.live,
        (Live::Reverted, false) if is_refused || seen.is_edited_again => Live::Reverted,
        (_, false) if has_old || seen.has_earlier => Live::Reverted,
        // The applier may have brought the edit back.
        (_, false) if seen.has_new.is_none() && !is_refused => Live::Edited,
        // Until it has the commit, it can only apply what Git had before.
        (_, false) if seen.has_old.is_none() && !field.git.is_deployed() => Live::Reverted,
        (_, false) => Live::Overwritten,
    }
}

impl Live {
    /// Returns what the same write would have made of a field if a person, or else an applier, had sent it.
    pub(super) fn as_written_by(self, is_by_person: bool) -> Self {
        match (self, is_by_person) {
            (Self::Reverted, true) => Self::Undone,
            (Self::Overwritten, true) => Self::Replaced,
            (Self::Undone, false) => Self::Reverted,
            (Self::Replaced, false) => Self::Overwritten,
            _ => self,
        }
    }
}

/// Returns the entries of an object, which come oldest first, that a write has reached for the first time.
pub(super) fn after_write(
    entries: &[Arc<Entry>],
    write: Write<'_>,
    digests: Digests<'_>,
) -> Vec<Entry> {
    let state = LazyCell::new(|| write.state.map(DesiredObject::value_with_withheld));
    let mut reached = Vec::new();
    for (position, entry) in entries.iter().enumerate() {
        // The journal and the watch history repeat writes.
        if entry.last_write >= write.resource_version {
            continue;
        }
        let seen = SeenWrite {
            write,
            state: state.as_ref(),
            digests,
            earlier: &entries[..position],
            later: &entries[position + 1..],
        };
        let lives = entry.fields.iter().map(|field| seen.live(entry, field));
        let lives = Vec::from_iter(lives);
        if entry
            .fields
            .iter()
            .map(|field| field.live)
            .eq(lives.clone())
        {
            continue;
        }

        let mut entry = Entry::clone(entry);
        entry.last_write = write.resource_version;
        for (field, live) in entry.fields.iter_mut().zip(lives) {
            field.live = live;
        }
        reached.push(entry);
    }
    reached
}

/// A write, as one earlier entry sees it.
struct SeenWrite<'a> {
    write: Write<'a>,
    state: Option<&'a Value>,
    digests: Digests<'a>,
    earlier: &'a [Arc<Entry>],
    later: &'a [Arc<Entry>],
}

impl SeenWrite<'_> {
    fn live(&self, entry: &Entry, field: &FieldEdit) -> Live {
        let evidence = match (entry.id.operation(), self.state) {
            _ if field.tracking == Tracking::Ignored => None,
            (Some(Operation::Create), state) => Some(self.of_existence(state.is_some())),
            // What happens to the new object says nothing about who has brought it back.
            (Some(Operation::Delete), Some(_)) if field.live != Live::Edited => None,
            (Some(Operation::Delete), state) => Some(self.of_existence(state.is_none())),
            (_, None) if field.live == Live::Edited => {
                // An applier that replaces an object deletes it first.
                let loses_edit = field.noted_as().is_some() && !self.write.is_by_person;
                return if loses_edit {
                    Live::Overwritten
                } else {
                    Live::Replaced
                };
            }
            (_, None) => None,
            (_, Some(state)) => self.of_field(field, state),
        };
        evidence.map_or(field.live, |seen| live_after(field, seen))
    }

    fn of_existence(&self, is_as_edited: bool) -> Evidence {
        Evidence {
            has_new: Some(is_as_edited),
            has_old: Some(!is_as_edited),
            has_earlier: false,
            is_edited_again: false,
            is_by_person: self.write.is_by_person,
        }
    }

    /// Returns `None` if the write shows nothing about the field.
    fn of_field(&self, field: &FieldEdit, state: &Value) -> Option<Evidence> {
        let written = self.write.edit.and_then(Edit::changed_fields);
        let path = self.path_of(field, written.unwrap_or_default());
        let overlaps = |other: &&FieldPath| match &path {
            Some(path) => path.overlaps(other),
            None => field.hidden_path.is_none() && field.name.overlaps(other),
        };
        let mut reaching = written.unwrap_or_default().iter().filter(overlaps);
        if field.name.is_empty() || (written.is_some() && reaching.clone().next().is_none()) {
            return None;
        }

        let live = path.as_ref().map(|path| path.get(state));
        let has = |held: &super::Held| held.is(live?, self.digests);
        let has_new = has(&field.new);
        // A new order of a list replaces no value of its items.
        let sets_value = |other: &FieldPath| {
            field.name.names(other) || self.write.edit.is_some_and(|it| !it.reorders(other))
        };
        if has_new.is_none() && !reaching.any(sets_value) {
            return None;
        }

        let earlier = self.earlier.iter().rev().flat_map(|entry| &entry.fields);
        let mut undeployed = earlier
            .filter(|other| other.is_same_as(field))
            .take_while(|other| !other.git.is_deployed() && other.git != InGit::Unchanged);
        let mut later = self.later.iter().flat_map(|entry| &entry.fields);
        let has_old = has(&field.old);
        let has_third = has_new != Some(true) && has_old != Some(true);
        let is_news = field.live == Live::Edited && !field.git.is_deployed();
        Some(Evidence {
            has_new,
            has_old,
            has_earlier: has_third
                && (is_news || field.live == Live::Reverted)
                && undeployed.any(|other| has(&other.old) == Some(true)),
            is_edited_again: later.any(|other| other.is_same_as(field)),
            is_by_person: self.write.is_by_person,
        })
    }

    /// After a restart, only a write of the field gives a masked name its path again.
    fn path_of(&self, field: &FieldEdit, written: &[FieldPath]) -> Option<FieldPath> {
        if let Some(path) = field.path() {
            return Some(path.clone());
        }
        let digest = field.hidden_path.as_ref()?.digest.as_ref()?;
        let is_it = |path: &FieldPath| {
            let own = self.digests.of_path(path);
            own.and_then(|own| own.is(digest)) == Some(true)
        };
        let similar = written.iter().filter(|path| field.name.overlaps(path));
        similar
            .flat_map(|path| std::iter::successors(Some(path.clone()), FieldPath::parent))
            .find(is_it)
    }
}
