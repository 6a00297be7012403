//! Tracks whether every object that existed at the start has been reconciled.

use std::collections::BTreeSet;

use tokio::sync::watch;

use crate::failure::Failure;
use crate::kind::{Kind, Next};
use crate::object_key::NamespacedName;
use crate::status::AFTER_OUTDATED;

/// A kind, with the objects that still wait for their first reconcile.
pub(crate) struct FirstPass<K> {
    kind: K,
    waiting: watch::Sender<BTreeSet<NamespacedName>>,
}

impl<K> FirstPass<K> {
    pub(crate) fn new(kind: K, objects: Vec<NamespacedName>) -> Self {
        Self {
            kind,
            waiting: watch::Sender::new(objects.into_iter().collect()),
        }
    }

    /// Returns once every object has been reconciled, successfully or not.
    pub(crate) async fn finished(&self) {
        let mut waiting = self.waiting.subscribe();
        let _never_closed = waiting.wait_for(BTreeSet::is_empty).await;
    }
}

impl<K: Kind> Kind for FirstPass<K> {
    const NAME: &'static str = K::NAME;
    type Memory = K::Memory;

    async fn reconcile(
        &self,
        name: &NamespacedName,
        memory: &mut K::Memory,
    ) -> Result<Next, Failure> {
        let next = self.kind.reconcile(name, memory).await;
        // A reconcile that only set a finalizer, or read an outdated object, is repeated at once.
        if !matches!(next, Ok(Next::After(wait)) if wait <= AFTER_OUTDATED) {
            self.waiting
                .send_if_modified(|waiting| waiting.remove(name));
        }
        next
    }
}
