//! The state machine of a watch: interprets events and tracks where to resume.
//!
//! It has no connection, clock or sink. The loop feeds it events in order and delivers the results. The cursor advances
//! only after a delivery is accepted, so anything lost in between is received again.

mod event;
mod receipt;

use std::collections::VecDeque;
use std::sync::Arc;

use model::fields::{classify_change, classify_removal};
use model::{
    Adoption, ApplierOwner, Capture, Change, DesiredObject, LeftOut, Operation, ResourceId,
    ServedType, Writer,
};
use serde_json::{Map, Value};

pub(crate) use self::event::WatchEvent;
use self::receipt::Accepted;
pub(crate) use self::receipt::Receipt;
use super::classify::{Classified, classify};
use super::controller_owned::ControllerOwned;
use super::memory::{Known, KnownObjects};
use super::omitted::OmittedAnnotations;
use super::replay::{ObjectSet, Replay, SeenRemoval};

/// The starting point of a stream.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum StartFrom {
    /// Initial events for all existing objects.
    Replay,
    /// The events after this resourceVersion.
    Resume { resource_version: String },
}

/// The result of processing an event.
#[derive(Debug)]
pub(crate) enum Step {
    /// An initial event, with the number of objects received so far.
    Collected { received: usize },
    /// An event that does not change the mirror. The session has moved past it.
    Skipped(Skip),
    /// A change. The session moves past it once the receipt is returned.
    Deliver(Change, Receipt),
    /// The initial events are complete. The session goes live once the receipt comes back.
    Snapshot {
        set: ObjectSet,
        resource_version: String,
        receipt: Receipt,
    },
}

/// The reason why an event is skipped.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Skip {
    /// The mirror has it already.
    Unchanged,
    /// The cluster or a tool generates the object for itself.
    ClusterGenerated,
    /// A controller derives the object from another one.
    ControllerOwned,
    /// The target excludes the object.
    Excluded,
    /// The object cannot be named.
    Malformed,
    /// Only the resourceVersion moved.
    Bookmark,
}

/// The state of one watch, across all of its connections.
#[derive(Debug)]
pub(crate) struct Session {
    served: Arc<ServedType>,
    wildcard_only: bool,
    is_owned: bool,
    capture: Arc<Capture>,
    /// The applier of the unchanged object of the last event.
    skipped_owner: Option<ApplierOwner>,
    /// That object, if a comparison with Git may find something else in it now.
    skipped_news: Option<ResourceId>,
    phase: Phase,
    /// The cursor at which the running replay interrupted the stream.
    interrupted_at: Option<String>,
    memory: KnownObjects,
    controller_owned: ControllerOwned,
    omitted: OmittedAnnotations,
    /// Removals that were seen among the initial events, to be delivered behind the snapshot.
    deferred: VecDeque<SeenRemoval>,
    receipt_outstanding: bool,
    /// How many changes are delivered and not accepted yet.
    unaccepted: usize,
}

#[derive(Debug)]
enum Phase {
    Replaying(Replay),
    Live {
        /// Everything up to here is accepted.
        cursor: String,
        /// Everything up to here is delivered.
        reached: String,
    },
}

impl Session {
    /// Creates an empty session, whose first stream is a replay.
    pub(crate) fn new(served: Arc<ServedType>) -> Self {
        Self {
            served,
            wildcard_only: false,
            is_owned: false,
            capture: Arc::default(),
            skipped_owner: None,
            skipped_news: None,
            phase: Phase::Replaying(Replay::default()),
            interrupted_at: None,
            memory: KnownObjects::default(),
            controller_owned: ControllerOwned::default(),
            omitted: OmittedAnnotations::default(),
            deferred: VecDeque::new(),
            receipt_outstanding: false,
            unaccepted: 0,
        }
    }

    /// Sets whether only `resources: ["*"]` selects the collection, which leaves out more generated objects.
    pub(crate) fn wildcard_only(self, wildcard_only: bool) -> Self {
        Self {
            wildcard_only,
            ..self
        }
    }

    /// Sets whether people own the folder. Changes then name their writer and their fields.
    pub(crate) fn owned(self, is_owned: bool) -> Self {
        Self { is_owned, ..self }
    }

    /// Sets the target's editors and exclusions.
    pub(crate) fn capturing(self, capture: Arc<Capture>) -> Self {
        Self { capture, ..self }
    }

    /// Returns the applier of the object that the last event left unchanged.
    pub(super) fn take_skipped_owner(&mut self) -> Option<ApplierOwner> {
        self.skipped_owner.take()
    }

    /// Returns the object of the last event, if only its owners or a controller's fields have changed.
    pub(super) fn take_skipped_news(&mut self) -> Option<ResourceId> {
        self.skipped_news.take()
    }

    /// Returns what the last event or accepted snapshot has changed about the objects that a controller owns.
    pub(super) fn take_adoption(&mut self) -> Option<Adoption> {
        self.controller_owned.take_adoption()
    }

    /// Returns whether the next event is an initial one.
    pub(super) fn is_replaying(&self) -> bool {
        matches!(self.phase, Phase::Replaying(_))
    }

    /// Returns how the next stream must be opened.
    pub(crate) fn start_from(&self) -> StartFrom {
        match &self.phase {
            Phase::Replaying(_) => StartFrom::Replay,
            Phase::Live { cursor, .. } if cursor.is_empty() => StartFrom::Replay,
            Phase::Live { cursor, .. } => StartFrom::Resume {
                resource_version: cursor.clone(),
            },
        }
    }

    /// Records the end of the stream and discards an incomplete replay.
    pub(crate) fn disconnected(&mut self) {
        if self.start_from() == StartFrom::Replay {
            self.restart();
        }
    }

    /// Starts a new replay after an expired cursor or a resync request. The known objects are kept until the new
    /// snapshot is accepted.
    pub(crate) fn restart(&mut self) {
        let before = std::mem::replace(&mut self.phase, Phase::Replaying(Replay::default()));
        if let Phase::Live { cursor, .. } = before {
            self.interrupted_at = Some(cursor);
        }
        self.deferred.clear();
        self.receipt_outstanding = false;
    }

    /// Goes back to where a replay interrupted the stream, so that the events between there and the snapshot can be
    /// processed before the snapshot's receipt is returned. Returns that cursor, or `None` for the first snapshot.
    pub(super) fn rewind(&mut self) -> Option<String> {
        let cursor = self.interrupted_at.take()?;
        self.receipt_outstanding = false;
        self.phase = Phase::Live {
            cursor: cursor.clone(),
            reached: cursor.clone(),
        };
        Some(cursor)
    }

    /// Returns the resourceVersion up to which everything is delivered, while the session is live.
    pub(super) fn reached(&self) -> Option<u64> {
        match &self.phase {
            Phase::Live { reached, .. } if self.deferred.is_empty() => reached.parse().ok(),
            Phase::Live { .. } | Phase::Replaying(_) => None,
        }
    }

    /// Returns the last delivered state of the objects.
    pub(super) fn memory(&self) -> &KnownObjects {
        &self.memory
    }

    /// Classifies an object as the API server sent it.
    pub(super) fn classify(&mut self, value: Map<String, Value>) -> Classified {
        let wildcard = self.wildcard_only.then_some(&self.memory);
        classify(
            &self.served,
            wildcard,
            self.is_owned,
            &self.capture,
            &mut self.omitted,
            value,
        )
    }

    /// Processes an event. Must not be called while a receipt is outstanding.
    pub(crate) fn on_event(&mut self, event: WatchEvent) -> Step {
        debug_assert!(
            !self.receipt_outstanding,
            "an event was read while a receipt was outstanding"
        );
        let step = match &mut self.phase {
            Phase::Replaying(replay) => match event {
                WatchEvent::Added(value) | WatchEvent::Modified(value) => {
                    replay.record(classify(
                        &self.served,
                        self.wildcard_only.then_some(&self.memory),
                        self.is_owned,
                        &self.capture,
                        &mut self.omitted,
                        value,
                    ));
                    Step::Collected {
                        received: replay.received(),
                    }
                }
                WatchEvent::Deleted(value) => {
                    replay.record_deleted(classify(
                        &self.served,
                        self.wildcard_only.then_some(&self.memory),
                        self.is_owned,
                        &self.capture,
                        &mut self.omitted,
                        value,
                    ));
                    Step::Collected {
                        received: replay.received(),
                    }
                }
                WatchEvent::Bookmark {
                    resource_version,
                    ends_initial_events: true,
                } => self.finish_replay(resource_version),
                WatchEvent::Bookmark { .. } => Step::Skipped(Skip::Bookmark),
            },
            Phase::Live { .. } => match event {
                WatchEvent::Added(value) => self.written(value, Operation::Create),
                WatchEvent::Modified(value) => self.written(value, Operation::Update),
                WatchEvent::Deleted(value) => self.deleted(value),
                WatchEvent::Bookmark {
                    resource_version, ..
                } => self.skip(Skip::Bookmark, resource_version),
            },
        };
        self.receipt_outstanding = matches!(step, Step::Deliver(..) | Step::Snapshot { .. });
        step
    }

    /// Returns the next change that has to be delivered before the next event is read.
    pub(crate) fn next_deferred(&mut self) -> Option<(Change, Receipt)> {
        debug_assert!(
            !self.receipt_outstanding,
            "a deferred change was read while a receipt was outstanding"
        );
        if let Phase::Replaying(_) = self.phase {
            return None;
        }
        let removal = self.deferred.pop_front()?;
        self.receipt_outstanding = true;
        let change = self.remove(removal.id.clone(), removal.resource_version);
        let receipt = Receipt(Accepted::Change {
            writer: self.remover(&removal.id),
            owner: self.owner(&removal.id),
            expires_at: self
                .memory
                .state(&removal.id)
                .and_then(DesiredObject::expires_at),
            id: removal.id,
            known: removal.known,
            resource_version: None,
        });
        Some((change, receipt))
    }

    /// Moves past what was delivered and is accepted.
    pub(crate) fn accepted(&mut self, receipt: Receipt) {
        self.mark_delivered(receipt);
        self.accepted_one();
    }

    /// Records that the oldest delivery is accepted. The cursor advances once all deliveries are.
    pub(crate) fn accepted_one(&mut self) {
        self.unaccepted = self.unaccepted.saturating_sub(1);
        self.sync_cursor();
    }

    /// Remembers what was delivered, so that the next event is compared with it. The cursor stays where it is until it
    /// is accepted.
    pub(crate) fn mark_delivered(&mut self, receipt: Receipt) {
        self.receipt_outstanding = false;
        self.unaccepted += 1;
        match receipt.0 {
            Accepted::Change {
                id,
                known,
                resource_version,
                ..
            } => {
                self.memory.set(id, known);
                if let Some(resource_version) = resource_version {
                    self.advance(resource_version);
                }
            }
            Accepted::Snapshot {
                memory,
                controller_owned,
                malformed,
                removals,
                resource_version,
            } => {
                self.memory = memory;
                self.controller_owned.listed(controller_owned, malformed);
                self.interrupted_at = None;
                self.deferred = removals.into();
                self.phase = Phase::Live {
                    cursor: resource_version.clone(),
                    reached: resource_version,
                };
            }
        }
    }

    fn finish_replay(&mut self, resource_version: String) -> Step {
        let finished = std::mem::replace(&mut self.phase, Phase::Replaying(Replay::default()));
        let replay = match finished {
            Phase::Replaying(replay) => replay,
            Phase::Live { .. } => Replay::default(),
        };
        let (controller_owned, malformed) = (replay.controller_owned(), replay.malformed());
        let (set, memory, removals) = replay.finish(&self.memory);
        Step::Snapshot {
            set,
            resource_version: resource_version.clone(),
            receipt: Receipt(Accepted::Snapshot {
                memory,
                controller_owned,
                malformed,
                removals,
                resource_version,
            }),
        }
    }

    fn written(&mut self, value: Map<String, Value>, operation: Operation) -> Step {
        let classified = self.classify(value);
        self.controller_owned
            .record(&classified, false, &self.memory);
        match classified {
            Classified::Wanted(object) => self.upsert(object, operation),
            Classified::Terminating {
                id,
                uid,
                owner,
                resource_version,
            } => {
                if self.memory.is_terminating(&id, uid.as_ref()) {
                    return self.skip(Skip::Unchanged, resource_version);
                }
                self.removal(
                    id,
                    Some(Known::Terminating { uid }),
                    owner,
                    resource_version,
                )
            }
            Classified::LeftOut {
                reason,
                resource_version,
                ..
            } => self.skip(reason_to_skip(&reason), resource_version),
        }
    }

    fn upsert(&mut self, object: Arc<DesiredObject>, operation: Operation) -> Step {
        let (id, resource_version) = (object.id().clone(), object.resource_version().to_owned());
        // A server may send ADDED for an object that it has sent before.
        let is_update = self.memory.has_incarnation(&object);
        let before = self.memory.state(&id).filter(|_| is_update);
        // A `kubectl apply` may remove the tracking annotation until Argo CD's next sync.
        let mark = before
            .and_then(DesiredObject::applier)
            .filter(|_| matches!(object.applier(), Some(ApplierOwner::Manager { .. })));
        let mut object = match mark {
            Some(mark @ ApplierOwner::ArgoCd { .. }) => {
                Arc::new(Arc::unwrap_or_clone(object).with_applier(Some(mark.clone())))
            }
            _ => object,
        };
        let alike = before.filter(|before| object.compares_like(before));
        if let Some(before) = alike {
            Arc::make_mut(&mut object).share_memory_with(before);
        }
        let is_news = self.is_owned && alike.is_none();
        let known = Some(Known::present(&object));
        let change = match self.is_owned {
            true => classify_change(before, &object),
            false => object
                .mirrored_change(before, self.memory.has(&object))
                .map(|it| (Writer::User, it)),
        };
        let Some((writer, object)) = change else {
            self.skipped_owner = object.applier().cloned();
            self.skipped_news = is_news.then(|| id.clone());
            // The owners of its fields may have changed.
            self.memory.set(id, known);
            return self.skip(Skip::Unchanged, resource_version);
        };
        let operation = if is_update {
            Operation::Update
        } else {
            operation
        };
        let receipt = Receipt(Accepted::Change {
            id,
            known,
            writer,
            owner: None,
            expires_at: None,
            resource_version: Some(resource_version),
        });
        Step::Deliver(
            Change::Upsert {
                object: Arc::new(object),
                operation,
            },
            receipt,
        )
    }

    fn remover(&self, id: &ResourceId) -> Writer {
        match self.is_owned {
            true => self
                .memory
                .state(id)
                .map_or(Writer::Unknown, classify_removal),
            false => Writer::User,
        }
    }

    fn owner(&self, id: &ResourceId) -> Option<ApplierOwner> {
        self.memory.state(id)?.applier().cloned()
    }

    fn deleted(&mut self, value: Map<String, Value>) -> Step {
        let classified = self.classify(value);
        self.controller_owned
            .record(&classified, true, &self.memory);
        if let Classified::Wanted(object) = &classified {
            self.omitted.note_deleted(object.id());
        }
        let (id, uid, owner, resource_version) = match classified {
            Classified::Wanted(object) => (
                object.id().clone(),
                object.uid().cloned(),
                object.applier().cloned(),
                object.resource_version().to_owned(),
            ),
            Classified::Terminating {
                id,
                uid,
                owner,
                resource_version,
            } => (id, uid, owner, resource_version),
            Classified::LeftOut {
                id,
                reason,
                resource_version,
            } => {
                if let Some(id) = id {
                    self.memory.set(id, None);
                }
                return self.skip(reason_to_skip(&reason), resource_version);
            }
        };
        if self.memory.is_terminating(&id, uid.as_ref()) {
            self.memory.set(id, None);
            return self.skip(Skip::Unchanged, resource_version);
        }
        self.removal(id, None, owner, resource_version)
    }

    fn removal(
        &self,
        id: ResourceId,
        known: Option<Known>,
        owner: Option<ApplierOwner>,
        resource_version: String,
    ) -> Step {
        let change = self.remove(id.clone(), resource_version.clone());
        let receipt = Receipt(Accepted::Change {
            writer: self.remover(&id),
            owner: self.owner(&id).or(owner),
            expires_at: self.memory.state(&id).and_then(DesiredObject::expires_at),
            id,
            known,
            resource_version: Some(resource_version),
        });
        Step::Deliver(change, receipt)
    }

    fn remove(&self, id: ResourceId, resource_version: String) -> Change {
        Change::Remove {
            id,
            served: Arc::clone(&self.served),
            resource_version,
            timing: model::Timing::default(),
        }
    }

    fn skip(&mut self, skip: Skip, resource_version: String) -> Step {
        self.advance(resource_version);
        Step::Skipped(skip)
    }

    fn advance(&mut self, resource_version: String) {
        if let Phase::Live { reached, .. } = &mut self.phase
            && !resource_version.is_empty()
        {
            *reached = resource_version;
        }
        self.sync_cursor();
    }

    fn sync_cursor(&mut self) {
        if let Phase::Live { cursor, reached } = &mut self.phase
            && self.unaccepted == 0
        {
            cursor.clone_from(reached);
        }
    }
}

fn reason_to_skip(reason: &LeftOut) -> Skip {
    match reason {
        LeftOut::ClusterGenerated { .. } => Skip::ClusterGenerated,
        LeftOut::ControllerOwned { .. } => Skip::ControllerOwned,
        LeftOut::Excluded => Skip::Excluded,
        LeftOut::Terminating => Skip::Unchanged,
        LeftOut::Malformed { .. } => Skip::Malformed,
    }
}
