//! Warns of a write through `scale`. A Scale has no labels, so the object is read to learn its applier.

use std::time::Duration;

use aggregation::server::Answer;
use attribution::admission::Write;
use model::{Namespace, ObjectName, ResourceId};
use supervisor::{RunningTarget, RunningTargets};

use super::{is_by_editor, served_type};

/// The API server waits a second for the whole review.
const READ_TIMEOUT: Duration = Duration::from_millis(400);

/// Answers with the warning that an update of the whole object would get, or else with `fallback`.
pub(super) fn answer(
    mirrors: &RunningTargets,
    scale: Write,
    warning: fn(&RunningTargets, &Write) -> Option<String>,
    fallback: Option<String>,
) -> Answer {
    // An autoscaler's write causes no read, and neither does any beside a mirror.
    let may_warn = |mirror: &RunningTarget| {
        mirror.connection.is_own_cluster()
            && mirror.config.coordination.is_some()
            && is_by_editor(mirror, &scale)
    };
    let all = mirrors.now();
    let Some(mirror) = all.values().find(|mirror| may_warn(mirror)).cloned() else {
        return fallback.map_or(Answer::Allow, Answer::Warn);
    };

    let mirrors = mirrors.clone();
    Answer::WarnLater(Box::pin(async move {
        let read = tokio::time::timeout(READ_TIMEOUT, as_update(&mirror, scale)).await;
        let update = read.ok().flatten();
        update
            .and_then(|update| warning(&mirrors, &update))
            .or(fallback)
    }))
}

/// Returns the write with the live object as both states, since no warning depends on the count.
async fn as_update(mirror: &RunningTarget, scale: Write) -> Option<Write> {
    let metadata = scale.old_object.as_ref()?.get("metadata")?;
    let id = ResourceId {
        type_id: scale.type_id.clone(),
        namespace: metadata["namespace"]
            .as_str()
            .and_then(|name| Namespace::new(name).ok()),
        name: ObjectName::new(metadata["name"].as_str()?).ok()?,
    };
    let served = served_type(mirror, &scale)?;
    let read = mirror.connection.object(&served, &id, &mirror.settings);
    let live = read.await.ok()??.value;
    Some(Write {
        sub_resource: String::new(),
        old_object: Some(live.clone()),
        object: Some(live),
        ..scale
    })
}
