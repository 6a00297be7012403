//! Handles the exit of an actor, and starts it again after a backoff.

use std::time::Duration;

use model::{GitBranchKey, KubeProviderKey};
use tokio::task::{Id, JoinError};
use tokio::time::Instant;

use super::{RestartKind, Supervisor};
use crate::restarts::ActorKey;

impl Supervisor {
    /// Handles an actor's exit, and restarts it unless it was asked to stop.
    pub(super) fn take_end(&mut self, ended: Result<(Id, ()), JoinError>) {
        let (id, broke_down) = match ended {
            Ok((id, ())) => (id, None),
            Err(error) => (error.id(), Some(error)),
        };
        let Some(who) = self.who.remove(&id) else {
            return;
        };
        if broke_down.is_some() {
            tracing::error!(?who, "an actor crashed");
        }
        match who {
            ActorKey::Branch(key) => self.branch_ended(key),
            ActorKey::Source(key) => self.source_ended(key),
        }
    }

    fn branch_ended(&mut self, key: GitBranchKey) {
        let Some(mut slot) = self.branches.remove(&key) else {
            return;
        };
        // An abandoned Git job must not run concurrently with the next writer's.
        slot.calls.cancel();
        self.publish_directory();
        if !slot.retiring {
            slot.order.pull_request = slot.proposal.map(|it| it.order());
            let (again, ran) = (
                RestartKind::Branch(Box::new(slot.order)),
                slot.started.elapsed(),
            );
            return self.start_later(ActorKey::Branch(key), again, ran);
        }
        self.restarts.forget(&ActorKey::Branch(key.clone()));
        let successor = slot.successor;
        if successor.as_ref().map(|order| &order.uid) != Some(&slot.order.uid) {
            self.remove_store(&key, &slot.order.uid);
        }
        match successor {
            Some(successor) => self.start_branch(successor),
            None => self.lookups.keys.sign(&key, None),
        }
    }

    fn source_ended(&mut self, key: KubeProviderKey) {
        // A source that was replaced or dropped is not in the map under its own incarnation any more.
        let ended = self
            .sources
            .get(&key)
            .is_some_and(|slot| !slot.view.is_live());
        if !ended {
            return;
        }
        if let Some(slot) = self.sources.remove(&key) {
            self.publish_directory();
            let (again, ran) = (
                RestartKind::Source(Box::new(slot.order)),
                slot.started.elapsed(),
            );
            self.start_later(ActorKey::Source(key), again, ran);
        }
    }

    pub(super) fn start_later(&mut self, who: ActorKey, what: RestartKind, ran: Duration) {
        self.restarts.later(who, what, ran, Instant::now());
    }

    /// A crashed actor is requested again as soon as it leaves the directory; that must not shorten its backoff.
    pub(super) fn start_unless_waiting(&mut self, who: &ActorKey, what: RestartKind) {
        if let Some(what) = self.restarts.replace(who, what) {
            self.start(what);
        }
    }

    pub(super) fn restart_due(&mut self) {
        for what in self.restarts.due(Instant::now()) {
            self.start(what);
        }
    }

    pub(super) fn start(&mut self, what: RestartKind) {
        match what {
            RestartKind::Branch(order) => self.start_branch(*order),
            RestartKind::Source(order) => self.start_source(*order),
        }
    }
}
