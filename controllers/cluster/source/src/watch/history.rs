//! Reads the events between an earlier resourceVersion and a snapshot, before the snapshot is delivered.
//!
//! A snapshot cannot show that an object was deleted, or who changed it. A watch that was running knows what it has
//! delivered, so it processes those events like live ones. A new watch does not, so it takes only the deletions of
//! objects that are still absent, and the [edits](super::edits) of a folder that people own.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use attribution::Query;
use model::fields::{classify_removal, classify_write};
use model::{
    Change, Collection, Delivery, DesiredObject, Gap, Millis, Recovered, ResourceId, Uid, Writer,
};
use serde_json::{Map, Value};
use tokio::time::Instant;

use super::cascade::{Parent, created_at};
use super::classify::Classified;
use super::connection::{CollectionApi, EventStream, HISTORY_SECONDS};
use super::deliver::Pipeline;
use super::memory::KnownObjects;
use super::run::{CollectionWatch, Ended, Flow, IDLE_MARGIN};
use super::session::{Receipt, WatchEvent};
use crate::api_error::ApiErrorKind;
use crate::checkpoint::{Checkpoint, ResumePoint};
use crate::metrics::Recovery;

/// How many requests may fail before the history counts as unavailable.
const MAX_FAILURES: u32 = 3;
/// How long a server that sheds load is waited for before its answers count as failures.
const MAX_DELAY: Duration = Duration::from_secs(60);
/// A stream that ends sooner than this was cut off.
const MIN_STREAM_DURATION: Duration = Duration::from_secs(HISTORY_SECONDS as u64 - 1);

/// What the history means for the snapshot.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct HistoryOutcome {
    /// Whether the sink already has every object in the state of the snapshot.
    pub(super) is_delivered: bool,
    /// Whether it has every edit, so that the snapshot has none to add.
    pub(super) has_all_edits: bool,
    pub(super) gap: Option<Gap>,
}

/// One read of a range of events.
pub(super) struct History {
    /// The resourceVersion up to which the range is read.
    read: u64,
    until: u64,
    /// The open stream, with when and where it began.
    stream: Option<(EventStream, Instant, u64)>,
    failures: u32,
    /// How long the server has asked us to wait so far.
    delayed: Duration,
    is_unavailable: bool,
    /// Whether it is unavailable because the server has dropped its beginning.
    is_expired: bool,
}

impl History {
    /// A range that is not numeric, or that runs backwards as after a restore of etcd, is unavailable.
    pub(super) fn between(after: Option<u64>, until: Option<u64>) -> Self {
        let range = after.zip(until).filter(|(after, until)| after <= until);
        let (read, until) = range.unwrap_or_default();
        Self {
            read,
            until,
            stream: None,
            failures: 0,
            delayed: Duration::ZERO,
            is_unavailable: range.is_none(),
            is_expired: false,
        }
    }

    pub(super) fn is_complete(&self) -> bool {
        !self.is_unavailable && self.read >= self.until
    }
}

/// The first event of an object's last deletion.
struct Deletion {
    uid: Option<Uid>,
    created: Option<String>,
    delivery: Delivery,
    query: Option<Query>,
}

impl Deletion {
    /// Takes a later state of the object, and returns whether the applier has undone the deletion. Writing it now
    /// would prune a running object.
    fn note_undone(&mut self, object: &DesiredObject) -> bool {
        if self.delivery.writer == Writer::Unknown
            && self.uid.as_ref() != object.uid()
            && classify_write(None, object).0 == Writer::Applier
        {
            self.delivery.objection =
                Some("its applier created it again while no watch ran".to_owned());
        }
        self.delivery.objection.is_some()
    }
}

type Deletions = BTreeMap<ResourceId, Deletion>;

impl<A: CollectionApi> CollectionWatch<A> {
    /// Delivers what happened before the snapshot of this receipt, and waits until it is accepted.
    pub(super) async fn read_history(
        &self,
        pipeline: &mut Pipeline,
        receipt: &Receipt,
        resource_version: &str,
    ) -> Flow<HistoryOutcome> {
        let Some(listed) = receipt.listed() else {
            return Ok(HistoryOutcome::default());
        };
        let until = resource_version.parse().ok();
        let outcome = match pipeline.session.rewind() {
            Some(cursor) => {
                self.catch_up(
                    pipeline,
                    listed,
                    History::between(cursor.parse().ok(), until),
                )
                .await?
            }
            None => self.recover(pipeline, listed, until).await?,
        };
        self.all_accepted(pipeline).await?;
        Ok(outcome)
    }

    /// Delivers what a snapshot cannot show of the time since the checkpoints of earlier watches.
    async fn recover(
        &self,
        pipeline: &mut Pipeline,
        listed: &KnownObjects,
        until: Option<u64>,
    ) -> Flow<HistoryOutcome> {
        let published = self.sink.published(&self.target, &self.collection);
        let waiting = published.and_then(|it| it.edits.oldest_waiting);
        // Later, a CRD that is gone could not be told from a type that has none.
        self.read_parent(Parent::Definition).await?;
        let mut gaps = self.recover_deletions(pipeline, listed, until).await?;
        let mut has_all_edits = false;
        if self.appliers.is_owned {
            for point in pipeline.resume.clone() {
                let gap = self
                    .recover_edits(pipeline, &point, listed, waiting)
                    .await?;
                has_all_edits = gap.is_none() && point.continues(&self.collection);
                gaps.extend(gap);
            }
        }
        Ok(HistoryOutcome {
            is_delivered: false,
            has_all_edits,
            gap: Gap::covering(gaps),
        })
    }

    /// Processes events until the session has what the snapshot has.
    async fn catch_up(
        &self,
        pipeline: &mut Pipeline,
        listed: &KnownObjects,
        mut history: History,
    ) -> Flow<HistoryOutcome> {
        let interrupted_at = self.cursor.borrow().at;
        let mut different = pipeline.session.memory().differences(listed);
        while !different.is_empty()
            && let Some(event) = self
                .next_in(&mut history, &self.collection, pipeline)
                .await?
        {
            let id = self.identity(&event);
            self.handle_live(pipeline, event).await?;
            match id {
                Some(id) if pipeline.session.memory().agrees_with(listed, &id) => {
                    different.remove(&id);
                }
                id => different.extend(id),
            }
        }
        let is_delivered = different.is_empty();
        let has_all_edits = !different.iter().any(|id| listed.contains(id));
        let lacks_edits = self.appliers.is_owned && !has_all_edits && history.is_unavailable;
        let mut vanished = different;
        vanished.retain(|id| !listed.contains(id));
        if history.is_expired && !vanished.is_empty() {
            self.recover_latest_deletions(pipeline, listed, history, &mut vanished)
                .await?;
        }
        Ok(HistoryOutcome {
            is_delivered,
            has_all_edits,
            gap: (!vanished.is_empty())
                .then(|| self.gap_since(interrupted_at))
                .or_else(|| lacks_edits.then(|| self.gap_in_edits(interrupted_at))),
        })
    }

    /// Delivers the deletions in the part of an expired range that the server still has, such as those between its
    /// restart and our reconnect. Other events are left out, because their authors would be credited with the gap's
    /// edits.
    async fn recover_latest_deletions(
        &self,
        pipeline: &mut Pipeline,
        listed: &KnownObjects,
        expired: History,
        vanished: &mut BTreeSet<ResourceId>,
    ) -> Flow {
        let until = expired.until;
        let range = move |after| History::between(Some(after), Some(until));
        // The server names its oldest resourceVersion only in the text of the error.
        let (mut gone, mut available) = (expired.read, expired.until);
        while available - gone > 1 {
            let middle = gone.midpoint(available);
            let mut probe = range(middle);
            self.next_in(&mut probe, &self.collection, pipeline).await?;
            match probe {
                History {
                    is_expired: true, ..
                } => gone = middle,
                History {
                    is_unavailable: true,
                    ..
                } => return Ok(()),
                _ => available = middle,
            }
        }
        let published = self.sink.published(&self.target, &self.collection);
        let point = ResumePoint {
            collection: self.collection.clone(),
            checkpoint: Checkpoint {
                commit: published.and_then(|it| it.commit),
                ..Checkpoint::default()
            },
        };
        let mut deletions = Deletions::new();
        self.find_deletions(pipeline, &point, listed, range(available), &mut deletions)
            .await?;
        let memory = pipeline.session.memory();
        deletions.retain(|id, it| memory.has_uid(id, it.uid.as_ref()) && vanished.remove(id));
        self.deliver_deletions(pipeline, deletions).await
    }

    /// Delivers the deletions since the checkpoints, and returns the gaps.
    async fn recover_deletions(
        &self,
        pipeline: &mut Pipeline,
        listed: &KnownObjects,
        until: Option<u64>,
    ) -> Flow<Vec<Gap>> {
        let mut gaps = Vec::new();
        let mut deletions = Deletions::new();
        for point in pipeline.resume.clone() {
            let checkpoint = &point.checkpoint;
            gaps.extend(checkpoint.gap);
            if checkpoint.objects == Some(listed.digest()) {
                continue;
            }
            let history = History::between(checkpoint.published, until);
            if !self
                .find_deletions(pipeline, &point, listed, history, &mut deletions)
                .await?
            {
                gaps.push(self.gap_since(checkpoint.at));
                // The later part may still be there, and the journal may have the earlier one.
                let history = History::between(checkpoint.accepted, until);
                self.find_deletions(pipeline, &point, listed, history, &mut deletions)
                    .await?;
            }
        }
        self.deliver_deletions(pipeline, deletions).await?;
        Ok(gaps)
    }

    async fn deliver_deletions(&self, pipeline: &mut Pipeline, deletions: Deletions) -> Flow {
        let mut deletions = Vec::from_iter(deletions.into_values());
        deletions.sort_by_key(|it| it.delivery.change.resource_version().parse::<u64>().ok());
        if !deletions.is_empty() {
            tracing::info!(
                git_target = %self.target, collection = %self.collection, count = deletions.len(),
                "recovered deletions from the watch history"
            );
        }
        for Deletion {
            created,
            mut delivery,
            query,
            ..
        } in deletions
        {
            let cascade = self
                .cascade(delivery.object_id(), created.as_deref())
                .await?;
            delivery.objection = cascade.or(delivery.objection);
            self.deliver(pipeline, delivery, query).await?;
        }
        Ok(())
    }

    /// Adds the deletions of objects that the snapshot lacks, and those that the applier has undone. Returns whether
    /// the whole range was available.
    async fn find_deletions(
        &self,
        pipeline: &mut Pipeline,
        point: &ResumePoint,
        listed: &KnownObjects,
        mut history: History,
        deletions: &mut Deletions,
    ) -> Flow<bool> {
        // Under a narrower selector than the checkpoint's, a relabel that was mirrored would look like a deletion.
        while let Some(event) = self
            .next_in(&mut history, &point.collection, pipeline)
            .await?
        {
            let query = self
                .author
                .recovered(&mut Default::default(), &event, (self.clock)().wall);
            let created = created_at(&event);
            let id = self
                .identity(&event)
                .filter(|id| self.appliers.is_owned || !listed.contains(id));
            let (Some(id), Some((mut value, is_deleted))) = (id, object_of(event)) else {
                continue;
            };
            let metadata = value.get_mut("metadata").and_then(Value::as_object_mut);
            let is_terminating =
                metadata.is_some_and(|it| it.remove("deletionTimestamp").is_some());
            let is_deletion = (is_deleted || is_terminating)
                && selects(&point.collection, &id, &value)
                && selects(&self.collection, &id, &value);
            match pipeline.session.classify(value) {
                Classified::Wanted(object) if is_deletion => {
                    let uid = object.uid().cloned();
                    if deletions.get(&id).is_some_and(|known| known.uid == uid) {
                        continue;
                    }
                    let change = Change::Remove {
                        id: id.clone(),
                        served: Arc::clone(&self.served),
                        resource_version: object.resource_version().to_owned(),
                        timing: model::Timing::default(),
                    };
                    let writer = match self.appliers.is_owned {
                        true if object.is_expired((self.clock)().wall) => Writer::Applier,
                        true => classify_removal(&object),
                        false => Writer::User,
                    };
                    let recovered = Recovered {
                        since: point.checkpoint.commit.clone(),
                        at: Some(point.checkpoint.at),
                    };
                    let delivery =
                        self.delivery(change, writer, object.applier().cloned(), Some(recovered));
                    deletions.insert(
                        id,
                        Deletion {
                            uid,
                            created,
                            delivery,
                            query,
                        },
                    );
                }
                Classified::Wanted(object)
                    if deletions
                        .get_mut(&id)
                        .is_some_and(|it| it.note_undone(&object)) => {}
                // The object exists again, if only as one that is left out.
                _ if !is_deleted && !is_terminating => drop(deletions.remove(&id)),
                _ => {}
            }
        }
        deletions.retain(|id, it| !listed.contains(id) || it.delivery.objection.is_some());
        // Without its author, a deletion that was refused would now be written.
        deletions.retain(|_, it| {
            if self.appliers.is_owned {
                point.checkpoint.object_if_forgotten(&mut it.delivery);
            }
            let version = it.delivery.change.resource_version().parse();
            !version.is_ok_and(|it| point.checkpoint.settled.contains(&it))
        });
        Ok(!history.is_unavailable)
    }

    /// Waits after a failed request. Returns whether to try again.
    pub(super) async fn back_off(
        &self,
        history: &mut History,
        retry_after: Option<Duration>,
    ) -> Flow<bool> {
        if let Some(delay) = retry_after.filter(|_| history.delayed < MAX_DELAY) {
            history.delayed += delay;
            self.wait(delay.min(MAX_DELAY)).await?;
        } else {
            history.failures += 1;
            history.is_unavailable = history.failures >= MAX_FAILURES;
            self.wait(self.settings.reconnect_delay).await?;
        }
        Ok(!history.is_unavailable)
    }

    /// Returns the next object event under the selector of `of`, or `None` once the range is read or unavailable.
    pub(super) async fn next_in(
        &self,
        history: &mut History,
        of: &Collection,
        pipeline: &mut Pipeline,
    ) -> Flow<Option<WatchEvent>> {
        while history.read < history.until && !history.is_unavailable {
            let ended = match self.next_of_stream(history, of, pipeline).await {
                Ok(event) => {
                    let version = event.version().unwrap_or(history.read);
                    history.read = history.read.max(version);
                    if version <= history.until && !matches!(event, WatchEvent::Bookmark { .. }) {
                        return Ok(Some(event));
                    }
                    continue;
                }
                Err(ended) => ended,
            };
            match (ended, history.stream.take()) {
                (Ended::Closed, Some((_, _, began))) if began < history.read => {}
                // A server without bookmarks just has nothing more.
                (Ended::Closed, Some((_, opened_at, _)))
                    if opened_at.elapsed() >= MIN_STREAM_DURATION =>
                {
                    break;
                }
                (Ended::ApiError(error), _) if error.kind == ApiErrorKind::Expired => {
                    (history.is_unavailable, history.is_expired) = (true, true);
                }
                (Ended::ApiError(error), _) => {
                    self.back_off(history, error.retry_after).await?;
                }
                (Ended::Closed, _) => {
                    self.back_off(history, None).await?;
                }
                (ended @ (Ended::Terminal(_) | Ended::ResyncRequested), _) => return Err(ended),
            }
        }
        Ok(None)
    }

    async fn next_of_stream(
        &self,
        history: &mut History,
        of: &Collection,
        pipeline: &mut Pipeline,
    ) -> Flow<WatchEvent> {
        let (stream, ..) = match &mut history.stream {
            Some(open) => open,
            closed @ None => {
                self.metrics.recovered(Recovery::History);
                let stream = self
                    .await_response(self.api.history(history.read, &of.selector))
                    .await?;
                closed.insert((stream, Instant::now(), history.read))
            }
        };
        self.next(stream, pipeline, IDLE_MARGIN).await
    }

    pub(super) fn identity(&self, event: &WatchEvent) -> Option<ResourceId> {
        let (WatchEvent::Added(object)
        | WatchEvent::Modified(object)
        | WatchEvent::Deleted(object)) = event
        else {
            return None;
        };
        let text = |key| object.get("metadata")?.get(key)?.as_str();
        let namespace = text("namespace").filter(|_| self.served.namespaced);
        Some(ResourceId {
            type_id: self.served.type_id.clone(),
            namespace: namespace.map(model::Namespace::new).transpose().ok()?,
            name: model::ObjectName::new(text("name")?).ok()?,
        })
    }

    fn gap_since(&self, from: Millis) -> Gap {
        let to = (self.clock)().wall;
        Gap::new(from.min(to), to)
    }

    pub(super) fn gap_in_edits(&self, from: Millis) -> Gap {
        Gap {
            only_edits: true,
            ..self.gap_since(from)
        }
    }
}

/// Returns the object of an event, and whether the event is `DELETED`.
fn object_of(event: WatchEvent) -> Option<(Map<String, Value>, bool)> {
    match event {
        WatchEvent::Added(object) | WatchEvent::Modified(object) => Some((object, false)),
        WatchEvent::Deleted(object) => Some((object, true)),
        WatchEvent::Bookmark { .. } => None,
    }
}

pub(super) fn selects(
    collection: &Collection,
    id: &ResourceId,
    object: &Map<String, Value>,
) -> bool {
    let label = |key: &str| object.get("metadata")?.get("labels")?.get(key)?.as_str();
    collection.holds(id) && collection.selector.matches(label)
}
