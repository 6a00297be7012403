//! Answers the admission reviews that the leader has recorded, from published state alone.

mod holds;
mod warning;

use aggregation::server::Answer;
use applier::keep_live::KeepLive;
use attribution::admission::Write;
use model::{Namespace, ResourceId, ServedType};
use supervisor::{Mirror, Mirrors};

/// Denies a run that is held. Any other write is allowed, and may start a hold.
pub(crate) fn answer(mirrors: &Mirrors, keep_live: &KeepLive, write: Write) -> Answer {
    if let Some(run) = holds::started_run(&write) {
        return keep_live
            .review_run(run)
            .map_or(Answer::Allow, Answer::Deny);
    }

    let deadline = holds::record_edit(mirrors, keep_live, &write);
    let warning = warning::warning(mirrors, write).or(deadline);
    warning.map_or(Answer::Allow, Answer::Warn)
}

/// Returns the type under which a target watches the written object. A Scale has no labels, so any selector may match.
fn watched_as(mirror: &Mirror, write: &Write) -> Option<ServedType> {
    let object = write.object.as_ref().or(write.old_object.as_ref())?;
    let metadata = object
        .get("metadata")
        .filter(|_| mirror.connection.is_own_cluster())?;
    let namespace = metadata["namespace"]
        .as_str()
        .and_then(|it| Namespace::new(it).ok());

    let view = mirror.source.now();
    let (_, served) = view
        .targets
        .get(&mirror.config.key)?
        .served
        .iter()
        .find(|(it, _)| {
            it.type_id == write.type_id
                && it.scope.covers(namespace.as_ref())
                && (write.sub_resource == "scale"
                    || it.selector.matches(|key| metadata["labels"][key].as_str()))
        })?;
    Some(served.clone())
}

/// Returns whether a target's prune mode keeps the document of an object that is deleted now.
fn keeps_document(mirror: &Mirror, kind: &str, id: &ResourceId) -> bool {
    let now = u64::try_from(jiff::Timestamp::now().as_millisecond()).unwrap_or_default();
    mirror.branch.keeps_document(&mirror.config, kind, id, now)
}
