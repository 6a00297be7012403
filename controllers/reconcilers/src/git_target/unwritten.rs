//! Keeps in the status what a later process could not find again: unwritten changes, their notes and lost edits. Pure.

use crds::git_target::{self as crd, GitTargetStatus, UnwrittenChange};
use model::{Actor, Author, Gap, Refusal, RefusalCode, RefusalScope, ResourceId};
use status_store::{TargetView, Unwritten};
use writer::message::RecordRequest;

use super::decide::count;
use super::gates;
use super::observe::Observed;
use crate::convert::times;

/// How many entries the status names.
const MAX_REMEMBERED: usize = 20;

/// Field names and messages are cut to this many bytes.
const MAX_TEXT: usize = 512;

/// The order in which entries get a place in the status.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Priority {
    /// A later process that does not know of it would carry it out.
    WithheldDeletion,
    Other,
    /// A later process is refused again, and so finds it.
    PushRefused,
}

impl Priority {
    fn of(code: RefusalCode) -> Self {
        if code.withholds_deletion() {
            Self::WithheldDeletion
        } else if code == RefusalCode::PushRefused {
            Self::PushRefused
        } else {
            Self::Other
        }
    }
}

pub(super) fn status(observed: &Observed) -> Option<crd::Unwritten> {
    let Some(view) = restored_view(observed) else {
        return stored(observed)?.unwritten.clone();
    };
    let record = &view.unwritten;
    let (mut needed, notes): (Vec<_>, Vec<_>) =
        record.entries.iter().partition(|it| it.must_be_stored());
    needed.sort_by_key(|it| Priority::of(it.refusal.code));
    needed.truncate(MAX_REMEMBERED);
    let omitted = record.to_store - needed.len();

    // A comparison finds these differences again, but not their reasons.
    let notes = notes
        .into_iter()
        .filter(|it| view.shared.is_some() && it.is_lasting_note());
    let remembered = needed.into_iter().chain(notes).take(MAX_REMEMBERED);
    (record.total() > 0).then(|| crd::Unwritten {
        count: count(record.total()),
        omitted: Some(count(omitted)).filter(|it| *it > 0),
        remembered: remembered
            .map(|it| for_status(it, &observed.sensitivity))
            .collect(),
    })
}

pub(super) fn lost_edits(observed: &Observed) -> Vec<UnwrittenChange> {
    match restored_view(observed) {
        Some(view) => Vec::from_iter(
            view.lost
                .iter()
                .map(|it| for_status(it, &observed.sensitivity)),
        ),
        None => stored(observed)
            .map(|status| status.lost_edits.clone())
            .unwrap_or_default(),
    }
}

fn restored_view(observed: &Observed) -> Option<&TargetView> {
    gates::target_view(observed).filter(|view| view.unwritten.is_restored)
}

/// Returns the status, unless a user has acknowledged its entries since.
fn stored(observed: &Observed) -> Option<&GitTargetStatus> {
    let status = observed.subject.object.status.as_ref();
    status.filter(|_| observed.request.is_none())
}

/// Returns the request that gives a new branch writer what the status has kept.
pub(super) fn restore(observed: &Observed) -> Option<RecordRequest> {
    gates::target_view(observed).filter(|it| !it.unwritten.is_restored)?;
    Some(Stored::of(observed).into_request())
}

/// Returns the same request for a target that is about to start, if its first snapshot or recovery could otherwise
/// carry out a withheld removal, send what the host has refused, or write over the commit of a conflict.
pub(super) fn restore_first(observed: &Observed) -> Option<RecordRequest> {
    let stored = Stored::of(observed);
    let holds_back =
        |it: &Unwritten| is_withheld(it) || it.refusal.code == RefusalCode::PushRefused;
    let is_urgent = is_owned(observed) || stored.entries.iter().any(holds_back);
    is_urgent.then(|| stored.into_request())
}

fn is_withheld(entry: &Unwritten) -> bool {
    entry.is_deletion && entry.refusal.code.withholds_deletion()
}

fn is_owned(observed: &Observed) -> bool {
    let status = observed.subject.object.status.as_ref();
    status.is_some_and(|status| status.sharing.is_some())
}

/// What the status has kept.
#[derive(Default)]
struct Stored {
    entries: Vec<Unwritten>,
    lost: Vec<Unwritten>,
    /// How many more it has counted.
    unnamed: usize,
}

impl Stored {
    fn of(observed: &Observed) -> Self {
        let target = &observed.subject.object;
        let Some(status) = &target.status else {
            return Self::default();
        };
        let read = |stored| from_status(stored, is_owned(observed));
        let unwritten = status.unwritten.clone().unwrap_or_default();
        let mut entries = Vec::from_iter(unwritten.remembered.iter().filter_map(read));
        let omitted = usize::try_from(unwritten.omitted.unwrap_or(0)).unwrap_or(0);
        let unnamed = omitted + unwritten.remembered.len() - entries.len();

        if observed.request.is_none() {
            let lost = status.lost_edits.iter().filter_map(read).collect();
            return Self {
                entries,
                lost,
                unnamed,
            };
        }

        // A user has acknowledged them. What keeps the coming snapshot from writing stays.
        let sweeps = target_config::prune(target) == manifests::PruneMode::Always;
        let is_conflict =
            |it: &Unwritten| is_owned(observed) && !it.is_deletion && it.refusal.code.is_conflict();
        entries.retain(|it| (sweeps && is_withheld(it)) || is_conflict(it));
        Self {
            unnamed: if entries.iter().any(is_withheld) {
                unnamed
            } else {
                0
            },
            entries,
            lost: Vec::new(),
        }
    }

    fn into_request(self) -> RecordRequest {
        let Self {
            entries,
            lost,
            unnamed,
        } = self;
        RecordRequest::Restore {
            entries,
            lost,
            unnamed,
        }
    }
}

fn for_status(entry: &Unwritten, sensitivity: &model::Sensitivity) -> UnwrittenChange {
    // Whoever may read the target need not be allowed to see the keys of a Secret.
    let is_sensitive = entry
        .refusal
        .object
        .as_ref()
        .is_some_and(|id| sensitivity.is_sensitive(&id.type_id));
    let short = |text: &str| text[..text.floor_char_boundary(MAX_TEXT)].to_owned();
    UnwrittenChange {
        object: entry.refusal.object.as_ref().map(ToString::to_string),
        deleted: entry.is_deletion.then_some(true),
        fields: entry
            .fields
            .iter()
            .filter(|_| !is_sensitive)
            .map(|name| short(name.as_str()))
            .collect(),
        reason: entry.refusal.code.to_string(),
        message: short(&entry.refusal.message),
        remedy: short(&entry.refusal.remedy),
        since: times::time(entry.period.map_or(entry.since, |it| it.from)),
        until: entry.period.map(|it| times::time(it.to)),
    }
}

/// Returns `None` for an entry that a later release wrote, or that somebody edited.
fn from_status(stored: &UnwrittenChange, is_owned: bool) -> Option<Unwritten> {
    let (is_deletion, since) = (stored.deleted == Some(true), times::millis(&stored.since));
    let (scope, object) = match &stored.object {
        None => (RefusalScope::Target, None),
        Some(text) => (RefusalScope::Object, Some(ResourceId::parse(text)?)),
    };
    let refusal = Refusal {
        code: *RefusalCode::ALL
            .iter()
            .find(|it| it.as_str() == stored.reason)?,
        issue: None,
        scope,
        object,
        at: None,
        actor: Actor::Author,
        message: stored.message.clone(),
        remedy: stored.remedy.clone(),
        waits: false,
        yields_to: None,
        fields: Vec::new(),
    };
    let entry = Unwritten {
        kind: status_store::UnwrittenKind::Fields,
        refusal,
        is_deletion,
        fields: stored.fields.iter().map(|it| it.as_str().into()).collect(),
        author: Author::Operator,
        since,
        period: stored
            .until
            .as_ref()
            .map(|until| Gap::new(since, times::millis(until))),
    };
    Some(Unwritten {
        kind: entry.restored_kind(is_owned),
        ..entry
    })
}
