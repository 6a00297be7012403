//! The parts of the view `GitChange` that a save reports. Pure.

use std::collections::BTreeSet;
use std::fmt;

use crds::CommitRequest;
use crds::references::NamespacedReference;
use crds::views::GitChange;
use crds::views::change::{EditResult, State, Status};
use model::RefusalCode;
use serde::Deserialize;

use crate::field_names;
use crate::parts::Part;
use crate::result::{WINDOW_SECONDS, Whereabouts as _, received, sequence};

/// How long before a save a change counts as recent, in seconds.
const RECENT: i64 = 300;
/// An edit with such a reason is never pending, so no earlier save has had to report it. `Paused` is on purpose.
const REFUSED_ON_ARRIVAL: [RefusalCode; 5] = [
    RefusalCode::NotWatched,
    RefusalCode::AppliedElsewhere,
    RefusalCode::UnknownEditor,
    RefusalCode::AddedByProgram,
    RefusalCode::WrittenAsApplier,
];

#[derive(Deserialize)]
pub(super) struct ChangeList {
    pub(super) items: Vec<GitChange>,
}

/// The names of the changes that were listed before the request.
#[derive(Default)]
pub(super) struct Earlier {
    pub(super) pending: BTreeSet<String>,
    pub(super) ended: BTreeSet<String>,
}

/// The fields of one change that share a result.
pub(super) struct Entry<'a> {
    pub(super) change: &'a GitChange,
    part: Part,
    pub(super) is_last_of_object: bool,
}

impl ChangeList {
    /// Keeps the copies for the target of that namespace, or else the changes that are no copies.
    pub(super) fn of_target_in(mut self, namespace: Option<&str>) -> Self {
        self.items
            .retain(|change| change.spec.git_target_namespace.as_deref() == namespace);
        self
    }

    pub(super) fn names(&self) -> Earlier {
        let mut names = Earlier::default();
        for change in &self.items {
            let set = match change.status.state == State::Pending {
                true => &mut names.pending,
                false => &mut names.ended,
            };
            set.insert(name_of(change).to_owned());
        }
        names
    }

    /// Prefers a pending edit, since other targets list only what they leave out.
    pub(super) fn target_of_last_edit(&self) -> Option<NamespacedReference> {
        let last = self.items.iter().max_by_key(|it| {
            (
                it.status.state == State::Pending,
                !is_missing(&it.status),
                received(it),
            )
        })?;
        Some(NamespacedReference {
            name: last.spec.git_target.clone(),
            namespace: last.spec.git_target_namespace.clone(),
        })
    }

    /// Returns the last recent change of each field that may be by the request's creator, oldest first.
    /// One that was pending before the request is recent at any age.
    pub(super) fn before(
        &self,
        request: &CommitRequest,
        earlier: Option<&Earlier>,
    ) -> Vec<Entry<'_>> {
        let status = request.status.clone().unwrap_or_default();
        let created = request.metadata.creation_timestamp.as_ref();
        let created = created.map_or(0, |at| at.0.as_second());
        let mut changes = Vec::from_iter(self.items.iter().filter(|change| {
            let authors = status.author.as_ref().zip(change.spec.author.as_ref());
            // The operator receives an edit a moment after it was made.
            let is_recent = (-1..=RECENT).contains(&(created - received(change)));
            let is_saved = status.commit.is_some() && change.status.commit == status.commit;
            let was_pending = earlier.is_some_and(|it| it.pending.contains(name_of(change)));
            let is_open = is_recent || was_pending || change.status.waits_for_failed_release();
            is_saved || (is_open && authors.is_none_or(|(creator, author)| creator == author))
        }));
        changes.retain(|change| change.spec.object.is_some());
        changes.sort_by_key(|it| sequence(it));

        let mut entries = Vec::<Entry<'_>>::new();
        for change in changes.into_iter().rev() {
            let later = entries
                .iter()
                .filter(|it| it.change.spec.object == change.spec.object);
            let later = Vec::from_iter(later.map(|it| &it.part));
            let is_last_of_object = later.is_empty();
            let mut parts = Part::all_of(change);
            parts.retain(|part| !part.is_superseded_by(&later));
            entries.extend(parts.into_iter().rev().map(|part| Entry {
                change,
                part,
                is_last_of_object,
            }));
        }
        entries.reverse();
        entries
    }
}

/// Keeps the entries that a save is about: from the first edit that was pending on or, if none was, the last one with
/// its commit. They are given oldest first, and `ended` names the changes that had their result before the request.
pub(super) fn of_this_save<'a>(
    mut entries: Vec<Entry<'a>>,
    ended: &BTreeSet<String>,
) -> Vec<Entry<'a>> {
    let first_pending = entries
        .iter()
        .find(|it| !ended.contains(name_of(it.change)));
    let Some(first) = first_pending.or(entries.last()).map(|it| it.change) else {
        return entries;
    };
    entries.retain(|entry| {
        let (change, status) = (entry.change, entry.status());
        let has_its_commit = status.commit.is_some() && status.commit == first.status.commit;
        let reason = status.reason.as_deref();
        let is_just_refused = REFUSED_ON_ARRIVAL
            .iter()
            .any(|code| reason == Some(code.as_str()))
            && received(first) - received(change) <= WINDOW_SECONDS;
        sequence(change) >= sequence(first) || has_its_commit || is_just_refused
    });
    entries
}

impl Entry<'_> {
    pub(super) fn status(&self) -> &Status {
        &self.part.status
    }

    pub(super) fn is_missing(&self) -> bool {
        is_missing(self.status())
    }
}

impl fmt::Display for Entry<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (spec, Part { fields, status }) = (&self.change.spec, &self.part);
        if let Some(at) = &self.change.metadata.creation_timestamp {
            write!(f, "{} ", at.0.strftime("%TZ"))?;
        }
        if let Some(object) = &spec.object {
            f.write_str(&object.operand())?;
            if let Some(namespace) = &object.namespace {
                write!(f, " in {namespace}")?;
            }
        }
        if let Some(author) = &spec.author {
            write!(f, " by {author}")?;
        }
        write!(f, ": {}", status.words())?;
        if !fields.is_empty() {
            write!(f, " ({})", field_names::listed(fields))?;
        }
        let details = status.explanation().into_iter();
        let mut details = details.filter(|_| status.needs_explanation());
        details.try_for_each(|text| write!(f, "; {text}"))
    }
}

fn name_of(change: &GitChange) -> &str {
    change.metadata.name.as_deref().unwrap_or_default()
}

fn is_missing(status: &Status) -> bool {
    status.is_unwritten() && !status.is(EditResult::Undone)
}
