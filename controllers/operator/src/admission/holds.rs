//! Turns a review into the edit or the run that `spec.keepLive` decides about.

use std::sync::Arc;

use applier::keep_live::{KeepLive, Review, Run};
use attribution::admission::Write;
use model::capture::{FolderKind, Origin};
use model::{Author, DesiredObject, LiveObject, Namespace, ObjectName, ResourceId};
use serde_json::{Map, Value};
use supervisor::{Mirror, Mirrors};

use super::{keeps_document, watched_as};

/// Returns the run that a write starts.
pub(super) fn started_run(write: &Write) -> Option<Run> {
    if !Run::is_applier(&write.type_id) {
        return None;
    }
    let (old, new) = (write.old_object.clone()?, write.object.clone()?);
    Run::started_by(&write.type_id, &old.into(), &new.into())
}

/// Records a hold for each target that will commit the write. Returns a warning if it lasts only until a merge is due.
pub(super) fn record_edit(
    mirrors: &Mirrors,
    keep_live: &KeepLive,
    write: &Write,
) -> Option<String> {
    let mut merge_times = Vec::new();
    for (key, mirror) in mirrors.now().iter() {
        if keep_live.takes_holds(key)
            && let Some(review) = edit_for(mirror, write)
        {
            let is_deployed = review.applier.is_some() || write.sub_resource == "scale";
            merge_times.push(keep_live.review_edit(key, review).filter(|_| is_deployed));
        }
    }
    // A Scale does not show which of several targets commits it.
    if write.sub_resource == "scale" && merge_times.contains(&None) {
        return None;
    }

    let merge_time = merge_times.into_iter().flatten().min();
    let time = jiff::SignedDuration::from_millis(i64::try_from(merge_time?).ok()?);
    Some(format!(
        "GitOps Reverser proposes this change in a pull request; Flux or Argo CD waits at most {time:#} for the merge, and may then revert it"
    ))
}

fn edit_for(mirror: &Mirror, write: &Write) -> Option<Review> {
    let (config, manager) = (
        &mirror.config,
        Some(write.manager.as_str()).filter(|it| !it.is_empty()),
    );
    let is_by_editor = config
        .capture
        .writer(&Author::Actor(write.user.clone()), manager)
        == Origin::Editor;
    if !is_by_editor || config.suspended || write.sub_resource == "status" {
        return None;
    }

    let served = Arc::new(watched_as(mirror, write)?);
    let metadata = write
        .old_object
        .as_ref()
        .or(write.object.as_ref())?
        .get("metadata")?;
    let mut review = Review {
        object: ResourceId {
            type_id: write.type_id.clone(),
            namespace: metadata["namespace"]
                .as_str()
                .and_then(|it| Namespace::new(it).ok()),
            name: ObjectName::new(metadata["name"].as_str()?).ok()?,
        },
        kind: served.kind.clone(),
        applier: None,
        old_version: metadata["resourceVersion"]
            .as_str()
            .and_then(|it| it.parse().ok())
            .unwrap_or(0),
    };
    if write.object.is_none() && keeps_document(mirror, &review.kind, &review.object) {
        return None;
    }
    if write.sub_resource == "scale" {
        // If the object is paused, its outcome ends the hold at once.
        return (!config.capture.exclude.excludes_object(&review.object)).then_some(review);
    }

    let sanitize = |value: &Option<Map<String, Value>>| {
        let live = LiveObject {
            served: Arc::clone(&served),
            value: value.clone()?,
        };
        config.capture.sanitize(&live, FolderKind::Shared).ok()
    };
    let (old, new) = (sanitize(&write.old_object), sanitize(&write.object));
    let is_unchanged =
        old.as_ref().map(DesiredObject::digest) == new.as_ref().map(DesiredObject::digest);
    let is_paused = old.iter().chain(&new).any(DesiredObject::is_paused);
    review.applier = old.and_then(|old| old.applier().cloned());
    (!is_unchanged && !is_paused).then_some(review)
}
