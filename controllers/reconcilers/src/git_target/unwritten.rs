//! Keeps in the status those unwritten changes that a later process could not find again. Pure.

use crds::git_target::{self as crd, UnwrittenChange};
use model::{
    Actor, Author, Gap, Namespace, ObjectName, Refusal, RefusalCode, RefusalScope, ResourceId,
    TypeId,
};
use status_store::{Unwritten, UnwrittenKind};
use writer::message::RecordRequest;

use super::decide::count;
use super::gates;
use super::observe::Observed;
use crate::convert::times;

/// How many entries the status names.
const MAX_REMEMBERED: usize = 20;

/// Field names and messages are cut to this many bytes.
const MAX_TEXT: usize = 512;

pub(super) fn status(observed: &Observed) -> Option<crd::Unwritten> {
    let Some(record) = gates::target_view(observed)
        .map(|it| &it.unwritten)
        .filter(|it| it.is_restored)
    else {
        return stored(observed).cloned();
    };
    // Periods come last in the view, and cannot be found by comparing.
    let entries = record.entries.iter().filter(|it| it.must_be_stored());
    let (periods, mut objects): (Vec<_>, Vec<_>) =
        entries.partition(|it| it.kind == UnwrittenKind::Period);
    objects.sort_by_key(|it| {
        (
            !it.refusal.code.withholds_deletion(),
            it.refusal.code == RefusalCode::PushRefused,
        )
    });
    let remembered: Vec<_> = periods
        .into_iter()
        .chain(objects)
        .take(MAX_REMEMBERED)
        .map(|it| for_status(it, &observed.sensitivity))
        .collect();
    (record.total() > 0).then(|| crd::Unwritten {
        count: count(record.total()),
        omitted: Some(count(record.to_store - remembered.len())).filter(|it| *it > 0),
        remembered,
    })
}

/// Returns the request that gives a new branch writer what the status has kept.
pub(super) fn restore(observed: &Observed) -> Option<RecordRequest> {
    gates::target_view(observed).filter(|it| !it.unwritten.is_restored)?;
    Some(request(&stored(observed).cloned().unwrap_or_default()))
}

/// Returns the same request for a target that is about to start, if its first snapshot or recovery could otherwise
/// carry out a withheld removal, or send what the host has refused.
pub(super) fn restore_first(observed: &Observed) -> Option<RecordRequest> {
    let target = &observed.subject.object;
    let mut stored = target.status.as_ref()?.unwritten.clone()?;
    let is_withheld = |it: &UnwrittenChange| {
        from_status(it).is_some_and(|it| it.is_deletion && it.refusal.code.withholds_deletion())
    };
    if observed.request.is_some() {
        let sweeps = target_config::prune(target) == manifests::PruneMode::Always;
        stored.remembered.retain(|it| sweeps && is_withheld(it));
    }
    stored
        .remembered
        .iter()
        .any(|it| is_withheld(it) || it.reason == RefusalCode::PushRefused.as_str())
        .then(|| request(&stored))
}

fn request(stored: &crd::Unwritten) -> RecordRequest {
    let entries: Vec<_> = stored.remembered.iter().filter_map(from_status).collect();
    let omitted = usize::try_from(stored.omitted.unwrap_or(0)).unwrap_or(0);
    RecordRequest::Restore {
        unnamed: omitted + stored.remembered.len() - entries.len(),
        entries,
    }
}

/// Returns what the status has, unless a user has acknowledged it since.
fn stored(observed: &Observed) -> Option<&crd::Unwritten> {
    let status = observed.subject.object.status.as_ref()?;
    status
        .unwritten
        .as_ref()
        .filter(|_| observed.request.is_none())
}

fn for_status(entry: &Unwritten, sensitivity: &model::Sensitivity) -> UnwrittenChange {
    // Whoever may read the target need not be allowed to see the keys of a Secret.
    let is_sensitive = entry
        .refusal
        .object
        .as_ref()
        .is_some_and(|id| sensitivity.is_sensitive(&id.type_id));
    let short = |text: &String| text[..text.floor_char_boundary(MAX_TEXT)].to_owned();
    UnwrittenChange {
        object: entry.refusal.object.as_ref().map(ToString::to_string),
        deleted: entry.is_deletion.then_some(true),
        fields: entry
            .fields
            .iter()
            .filter(|_| !is_sensitive)
            .map(short)
            .collect(),
        reason: entry.refusal.code.to_string(),
        message: short(&entry.refusal.message),
        remedy: short(&entry.refusal.remedy),
        since: times::time(entry.period.map_or(entry.since, |it| it.from)),
        until: entry.period.map(|it| times::time(it.to)),
    }
}

/// Returns `None` for an entry that a later release wrote, or that somebody edited.
fn from_status(stored: &UnwrittenChange) -> Option<Unwritten> {
    let (is_deletion, since) = (stored.deleted == Some(true), times::millis(&stored.since));
    let (kind, scope, object) = match &stored.object {
        None => (UnwrittenKind::Period, RefusalScope::Target, None),
        Some(text) if is_deletion => (
            UnwrittenKind::Deletion,
            RefusalScope::Object,
            Some(parse_object(text)?),
        ),
        Some(text) => (
            UnwrittenKind::Fields,
            RefusalScope::Object,
            Some(parse_object(text)?),
        ),
    };
    Some(Unwritten {
        refusal: Refusal {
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
        },
        kind,
        is_deletion,
        fields: stored.fields.clone(),
        author: Author::Operator,
        since,
        period: stored
            .until
            .as_ref()
            .map(|until| Gap::new(since, times::millis(until))),
    })
}

/// Parses the display form of an object.
fn parse_object(text: &str) -> Option<ResourceId> {
    let (type_name, object_key) = text.split_once(' ')?;
    let (resource, group) = type_name.split_once('.').unwrap_or((type_name, ""));
    let (namespace, name) = match object_key.split_once('/') {
        Some((namespace, name)) => (Some(Namespace::new(namespace).ok()?), name),
        None => (None, object_key),
    };
    Some(ResourceId {
        type_id: TypeId::new(group, resource),
        namespace,
        name: ObjectName::new(name).ok()?,
    })
}
