//! Holds each change back until its author is known.
//!
//! Changes of different objects wait concurrently and may overtake each other. Those of one object keep their order.

use std::collections::hash_map::Entry;
use std::collections::{HashMap, VecDeque};

use attribution::admission::{EventType, Versions};
use attribution::{Query, WatchResolver};
use futures::future::{self, BoxFuture};
use futures::stream::FuturesUnordered;
use futures::{FutureExt, StreamExt};
use model::{Author, Delivery, Millis, ResourceId};
use tokio_util::sync::CancellationToken;

use super::cursor::Ticket;
use super::session::WatchEvent;

/// Bytes of held changes at which a watch stops reading.
const MAX_HELD_BYTES: usize = 16 << 20;
/// The memory overhead of a held change, in addition to its content.
const BYTES_PER_CHANGE: usize = 1024;

/// Where the authors of a watch's changes come from.
#[derive(Debug, Clone)]
pub(crate) enum AuthorResolver {
    /// Attribution is off: the operator is the author, and nothing is held back.
    Operator,
    /// Admission reviews or audit facts name the author.
    Attributed(WatchResolver),
}

impl AuthorResolver {
    /// Waits briefly until the collection's writes are reviewed.
    pub(super) async fn registered(&self) {
        if let Self::Attributed(resolver) = self {
            resolver.registered().await;
        }
    }

    /// Records an event, and builds its query unless it is an initial one. Call it before the object is sanitized.
    pub(super) fn observe(
        &self,
        versions: &mut Versions,
        event: &WatchEvent,
        is_initial: bool,
        now: Millis,
    ) -> Option<Query> {
        let Self::Attributed(resolver) = self else {
            return None;
        };
        let (event, object) = match event {
            WatchEvent::Added(object) => (EventType::Added, object),
            WatchEvent::Modified(object) => (EventType::Modified, object),
            WatchEvent::Deleted(object) => (EventType::Deleted, object),
            WatchEvent::Bookmark { .. } => return None,
        };
        if is_initial {
            resolver.list(versions, event, object);
            return None;
        }
        Some(resolver.observe(
            versions,
            event,
            object,
            now.cast_signed().saturating_mul(1000),
        ))
    }

    /// Builds the query for an event that no running watch has seen. `versions` has what is known from before it.
    pub(super) fn recovered(
        &self,
        versions: &mut Versions,
        event: &WatchEvent,
        now: Millis,
    ) -> Option<Query> {
        self.observe(versions, event, false, now)
            .map(Query::recovered)
    }

    /// Returns who sent a change, if that is known without waiting.
    pub(super) fn sender(&self, query: &Query) -> Option<model::capture::Sender> {
        match self {
            Self::Attributed(resolver) => resolver.sender(query),
            Self::Operator => None,
        }
    }

    /// Starts the lookup; `None` when attribution is off. A cancelled lookup ends at once.
    pub(super) fn look_up(
        &self,
        query: Option<Query>,
        cancel: &CancellationToken,
    ) -> Option<BoxFuture<'static, Author>> {
        let Self::Attributed(resolver) = self else {
            return None;
        };
        // A removal among initial events has no query.
        let Some(query) = query else {
            return Some(future::ready(resolver.default_author()).boxed());
        };
        let (author, cancel) = (resolver.resolve(query), cancel.clone());
        Some(Box::pin(async move {
            tokio::select! {
                biased;
                author = author => author,
                () = cancel.cancelled() => Author::Unresolved,
            }
        }))
    }
}

type Lookup = BoxFuture<'static, (Delivery, Ticket)>;

/// The changes of one watch that wait for their author.
#[derive(Default)]
pub(super) struct Held {
    /// The oldest change of each object.
    first: FuturesUnordered<Lookup>,
    /// The later changes; an object has an entry until its last change is released.
    later: HashMap<ResourceId, VecDeque<Lookup>>,
    bytes: usize,
}

impl Held {
    /// Holds a delivery until `author` answers.
    pub(super) fn push(
        &mut self,
        delivery: Delivery,
        ticket: Ticket,
        author: BoxFuture<'static, Author>,
    ) {
        self.bytes += delivery.size() + BYTES_PER_CHANGE;
        let queue = self.later.entry(delivery.object_id().clone());
        let lookup = author
            .map(move |author| (Delivery { author, ..delivery }, ticket))
            .boxed();
        match queue {
            Entry::Occupied(mut queue) => queue.get_mut().push_back(lookup),
            Entry::Vacant(queue) => {
                queue.insert(VecDeque::new());
                self.first.push(lookup);
            }
        }
    }

    /// Returns the next change whose author is settled, or `None` when none is waiting. Cancel-safe.
    pub(super) async fn next(&mut self) -> Option<(Delivery, Ticket)> {
        let (delivery, ticket) = self.first.next().await?;
        self.bytes -= delivery.size() + BYTES_PER_CHANGE;
        Some((delivery, ticket))
    }

    /// Lets the object's next change follow, once the sink has the one before. Without that one, the next author
    /// would be credited with both.
    pub(super) fn released(&mut self, id: &ResourceId) {
        match self.later.get_mut(id).and_then(VecDeque::pop_front) {
            Some(lookup) => self.first.push(lookup),
            None => drop(self.later.remove(id)),
        }
    }

    pub(super) fn contains(&self, id: &ResourceId) -> bool {
        self.later.contains_key(id)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.later.is_empty()
    }

    pub(super) fn is_full(&self) -> bool {
        self.bytes >= MAX_HELD_BYTES
    }
}
