//! Watches. A watch is a position in the history of a resource, and is advanced only when its reader
//! takes the next event. A reader that stops has no queue and holds up nobody; when it comes back too
//! late it gets `410 Expired` and lists again.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::Stream;
use jiff::Timestamp;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep_until};
use tokio_util::sync::CancellationToken;

use crate::caller::Caller;
use crate::history::Change;
use crate::list_options::{Freshness, ListOptions};
use crate::negotiation::Representation;
use crate::reads::{ReadRequest, check_fields, selects, selects_restricted};
use crate::resource::{ApiGroup, Resource};
use crate::snapshot::Versioned;
use crate::status::Status;

/// The time between two bookmarks.
const BOOKMARK_INTERVAL: Duration = Duration::from_secs(60);
/// How long a watch without `timeoutSeconds` lasts, and the longest that can be asked for.
const MAX_TIMEOUT: Duration = Duration::from_secs(60 * 60);
/// Marks the bookmark behind the last initial event.
const INITIAL_EVENTS_END: &str = "k8s.io/initial-events-end";

/// The parameters of a watch.
pub struct WatchRequest {
    /// The group of the resource.
    pub group: ApiGroup,
    /// The resource.
    pub resource: Arc<dyn Resource>,
    /// The namespace, unless all.
    pub namespace: Option<String>,
    /// The query.
    pub options: ListOptions,
    /// The representation of each object.
    pub representation: Representation,
    /// The authenticated caller.
    pub caller: Caller,
    /// Ends the watch.
    pub stop: CancellationToken,
}

/// An open watch.
pub struct Watch {
    request: WatchRequest,
    /// The initial objects that are not selected and sent yet, last first.
    initial: Vec<Arc<Versioned>>,
    owes_initial_bookmark: bool,
    /// Every change up to this version has been dealt with.
    position: u64,
    deadline: Instant,
    next_bookmark: Instant,
    has_sent_columns: bool,
    has_ended: bool,
}

impl Watch {
    /// Opens a watch on the state that the resource has now.
    pub async fn open(request: WatchRequest) -> Result<Self, Status> {
        check_fields(request.resource.definition(), &request.options)?;
        request.resource.refresh().await;
        let snapshot = request.resource.snapshot();
        let options = &request.options;
        let from = match options.freshness {
            Freshness::Any => None,
            Freshness::NotOlderThan(revision) | Freshness::Exact(revision) => Some(revision),
        };
        let mut initial = Vec::new();
        let mut position = from.unwrap_or(snapshot.revision());
        if options.initial_events.unwrap_or(from.is_none()) {
            if position > snapshot.revision() {
                return Err(Status::version_too_large(position, snapshot.revision()));
            }
            position = snapshot.revision();
            initial.extend(snapshot.in_namespace(request.namespace.as_deref()).cloned());
            initial.reverse();
        }
        let now = Instant::now();
        Ok(Self {
            initial,
            owes_initial_bookmark: options.bookmarks && options.initial_events == Some(true),
            position,
            deadline: now + options.timeout.unwrap_or(MAX_TIMEOUT).min(MAX_TIMEOUT),
            next_bookmark: now + BOOKMARK_INTERVAL,
            has_sent_columns: false,
            has_ended: false,
            request,
        })
    }

    /// Returns the events, one line of JSON each.
    pub fn into_lines(self) -> impl Stream<Item = Bytes> + Send + 'static {
        futures::stream::unfold(self, |mut watch| async move {
            let event = watch.next().await?;
            Some((Bytes::from(format!("{event}\n")), watch))
        })
    }

    /// Waits for the next event; `None` is the end of the watch.
    pub async fn next(&mut self) -> Option<Value> {
        if self.has_ended || self.request.stop.is_cancelled() {
            return None;
        }
        while let Some(entry) = self.initial.pop() {
            if self.request.selected(Some(&entry)).await.is_some() {
                return Some(self.event("ADDED", entry).await);
            }
        }
        if std::mem::take(&mut self.owes_initial_bookmark) {
            let mut bookmark = self.bookmark();
            bookmark["object"]["metadata"]["annotations"] = json!({INITIAL_EVENTS_END: "true"});
            return Some(bookmark);
        }
        loop {
            let (now, bookmarks) = (Instant::now(), self.request.options.bookmarks);
            if now >= self.deadline {
                self.has_ended = true;
                return bookmarks.then(|| self.bookmark());
            }
            match self.advance().await {
                Ok(Some((kind, entry))) => return Some(self.event(kind, entry).await),
                Ok(None) => {}
                Err(status) => {
                    self.has_ended = true;
                    return Some(json!({"type": "ERROR", "object": status}));
                }
            }
            if bookmarks && now >= self.next_bookmark {
                self.next_bookmark = now + BOOKMARK_INTERVAL;
                return Some(self.bookmark());
            }
            tokio::select! {
                () = self.request.stop.cancelled() => return None,
                () = self.request.resource.newer_than(self.position) => {}
                () = sleep_until(self.next_bookmark), if bookmarks => {}
                () = sleep_until(self.deadline) => {}
            }
        }
    }

    /// Moves to the next change that concerns this watch, or to the end of the history.
    async fn advance(&mut self) -> Result<Option<(&'static str, Arc<Versioned>)>, Status> {
        let snapshot = self.request.resource.snapshot();
        let changes = snapshot.changes_after(self.position);
        for change in changes.ok_or_else(|| Status::expired(self.position))? {
            self.position = change.revision;
            if let Some(event) = self.request.event_of(change).await {
                return Ok(Some(event));
            }
        }
        Ok(None)
    }

    async fn event(&mut self, kind: &str, entry: Arc<Versioned>) -> Value {
        let request = &self.request;
        let read = ReadRequest {
            options: &request.options,
            representation: request.representation,
            caller: &request.caller,
            now: Timestamp::now(),
        };
        // The headers are sent, so there is no place for the warning.
        let mut entries = [entry];
        read.reveal(request.resource.as_ref(), &mut entries).await;
        let mut object = read.render(&request.group, request.resource.as_ref(), &entries[0]);
        let is_table = matches!(request.representation, Representation::Table(_));
        if is_table && std::mem::replace(&mut self.has_sent_columns, true) {
            object["columnDefinitions"] = Value::Null;
        }
        json!({"type": kind, "object": object})
    }

    fn bookmark(&self) -> Value {
        let request = &self.request;
        let own_version = request.group.group_version();
        let (kind, api_version) = match request.representation {
            Representation::Plain => (request.resource.definition().kind, own_version.as_str()),
            Representation::Table(version) => ("Table", version.api_version()),
            Representation::Partial(version) => ("PartialObjectMetadata", version.api_version()),
        };
        json!({"type": "BOOKMARK", "object": {
            "kind": kind,
            "apiVersion": api_version,
            "metadata": {"resourceVersion": self.position.to_string()},
        }})
    }
}

impl WatchRequest {
    /// Returns the entry if the watch selects what the caller may see of it.
    async fn selected<'a>(&self, entry: Option<&'a Arc<Versioned>>) -> Option<&'a Arc<Versioned>> {
        let entry = entry.filter(|it| it.object.is_in(self.namespace.as_deref()))?;
        let mut seen = [Arc::clone(entry)];
        if selects_restricted(self.resource.as_ref(), &self.options) {
            self.caller.reveal(&mut seen).await;
        }
        selects(self.resource.as_ref(), &seen[0].object, &self.options).then_some(entry)
    }

    /// An object that enters the selection is added, and one that leaves it is deleted.
    async fn event_of(&self, change: &Change) -> Option<(&'static str, Arc<Versioned>)> {
        let before = self.selected(change.before.as_ref()).await;
        let after = self.selected(change.after.as_ref()).await;
        match (before, after) {
            (None, None) => None,
            (None, Some(after)) => Some(("ADDED", Arc::clone(after))),
            (Some(_), Some(after)) => Some(("MODIFIED", Arc::clone(after))),
            (Some(before), None) => {
                let last = Versioned {
                    object: before.object.clone(),
                    revision: change.revision,
                };
                Some(("DELETED", Arc::new(last)))
            }
        }
    }
}
