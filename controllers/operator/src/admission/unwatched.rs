//! Warns of an edit of a deployed object whose type no target watches, as is usual for a Secret.
//!
//! Nothing of such a review is kept, logged or copied to a successor.

use std::sync::Arc;

use aggregation::server::{Answer, ReviewSink};
use attribution::AdmissionSource;
use attribution::admission::Write;
use model::capture::FolderKind;
use model::{Capture, DesiredObject, LiveObject};
use supervisor::{RunningTarget, RunningTargets};

use super::warning::{WILL_BE_RESTORED, is_deployed};
use super::{is_by_editor, scale, served_type, watched_as};

/// Takes the reviews of the entries that only warn.
pub(crate) struct UnwatchedSink {
    pub(crate) source: AdmissionSource,
    pub(crate) mirrors: RunningTargets,
}

impl ReviewSink for UnwatchedSink {
    fn receive(&self, body: &[u8]) -> Result<(String, Answer), String> {
        let (uid, write) = self
            .source
            .inspect(body)
            .map_err(|error| error.to_string())?;
        let answer = match write {
            Some(write) if write.sub_resource == "scale" => {
                scale::answer(&self.mirrors, write, warning, None)
            }
            Some(write) => warning(&self.mirrors, &write).map_or(Answer::Allow, Answer::Warn),
            None => Answer::Allow,
        };
        Ok((uid, answer))
    }

    /// No author depends on these reviews.
    fn refused(&self, _outcome: &str, _is_from_api_server: bool) {}

    /// A standby has no targets, and so allows the write without a warning.
    fn answers_without_leader(&self) -> bool {
        true
    }
}

fn warning(mirrors: &RunningTargets, write: &Write) -> Option<String> {
    let all = mirrors.now();
    let mut targets = all.values().map(Arc::as_ref);
    let local = targets.find(|mirror| mirror.local_edits().is_some())?;
    let object = without_content(local, write).filter(is_deployed)?;

    // A rule counts before its watch has started.
    let is_watched_by = |mirror: &RunningTarget| {
        let edits = mirror.local_edits();
        edits.is_some_and(|coverage| coverage.selects(&object))
            || watched_as(mirror, write).is_some()
    };
    let is_expected_by = |mirror: &RunningTarget| {
        let edits = mirror.local_edits();
        edits.is_some_and(|coverage| coverage.surrounds(&object))
            && !mirror.config.capture.exclude.excludes_object(object.id())
            && is_by_editor(mirror, write)
    };
    let is_watched = all.values().any(|mirror| is_watched_by(mirror));
    if is_watched || !all.values().any(|mirror| is_expected_by(mirror)) {
        return None;
    }

    Some(match write.object {
        None => WILL_BE_RESTORED.to_owned(),
        Some(_) => format!(
            "GitOps Reverser will not commit this change: it does not watch this {}, so Flux or Argo CD can revert it; make the change in Git",
            object.served().kind
        ),
    })
}

/// Returns the stored object with only its metadata, unless no target would ever capture it.
fn without_content(mirror: &RunningTarget, write: &Write) -> Option<DesiredObject> {
    let stored = write.old_object.as_ref()?.iter();
    let header =
        stored.filter(|(key, _)| ["apiVersion", "kind", "metadata"].contains(&key.as_str()));
    let live = LiveObject {
        served: Arc::new(served_type(mirror, write)?),
        value: header
            .map(|(key, value)| (key.clone(), value.clone()))
            .collect(),
    };
    Capture::default().sanitize(&live, FolderKind::Owned).ok()
}
