//! Finds the deletions that a namespace or a CRD has caused. They are nobody's edit, so their documents stay.

use model::{Namespace, ResourceId};

use super::connection::CollectionApi;
use super::pace;
use super::run::{CollectionWatch, Ended, Flow, WatchEnd};
use super::session::WatchEvent;
use crate::api_error::ApiError;

/// An object whose deletion deletes those of a collection.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Parent<'a> {
    Namespace(&'a Namespace),
    Definition,
}

/// The state of a [`Parent`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum ParentState {
    /// Reading it is forbidden, or the type has no CRD.
    Unknown,
    /// It is terminating or gone.
    Deleted,
    /// It exists, with this `creationTimestamp`.
    Created(String),
}

/// Returns the `creationTimestamp` of an event's object. Timestamps are in UTC, so they sort as text.
pub(super) fn created_at(event: &WatchEvent) -> Option<String> {
    let (WatchEvent::Modified(object) | WatchEvent::Deleted(object)) = event else {
        return None;
    };
    Some(
        object.get("metadata")?["creationTimestamp"]
            .as_str()?
            .to_owned(),
    )
}

impl<A: CollectionApi> CollectionWatch<A> {
    /// Returns why a deleted object keeps its document, if it went with a parent.
    pub(super) async fn cascade(
        &self,
        id: &ResourceId,
        created: Option<&str>,
    ) -> Flow<Option<String>> {
        for parent in id
            .namespace
            .iter()
            .map(Parent::Namespace)
            .chain([Parent::Definition])
            .collect::<Vec<_>>()
        {
            let cause = match self.read_parent(parent).await? {
                ParentState::Deleted => "is being deleted",
                ParentState::Created(at) if created.is_some_and(|it| it < at.as_str()) => {
                    "was deleted and created again"
                }
                ParentState::Created(_) | ParentState::Unknown => continue,
            };
            return Ok(Some(match parent {
                Parent::Namespace(name) => format!("namespace {name} {cause}"),
                Parent::Definition => format!("the CRD {} {cause}", id.type_id),
            }));
        }
        Ok(None)
    }

    /// Retries until the API server answers. A mirror follows every deletion, so it does not ask.
    pub(super) async fn read_parent(&self, parent: Parent<'_>) -> Flow<ParentState> {
        if !self.appliers.is_owned {
            return Ok(ParentState::Unknown);
        }
        let (before, mut failures) = (self.progress.state(), 0);
        loop {
            // A watch that is stopped still delivers what it has read.
            let read = tokio::time::timeout(self.settings.answer_limit, self.api.parent(parent));
            let error = match self.cancel.run_until_cancelled(read).await {
                Some(Ok(Ok(state))) => {
                    self.progress.set(before);
                    return Ok(state);
                }
                Some(Ok(Err(error))) => error,
                Some(Err(_)) => ApiError::unavailable("reading a namespace or CRD timed out"),
                None => return Err(Ended::Terminal(WatchEnd::Stopped)),
            };
            failures += 1;
            self.progress.blocked_by(&error, (self.clock)().wall);
            self.wait(pace::backoff(self.settings.reconnect_delay, failures))
                .await?;
        }
    }
}
