//! Runs a source only while a target uses it, so that an unused KubeProvider costs its cluster nothing.

use model::{KubeProviderKey, TargetKey};
use source::SourceHandle;

use super::Supervisor;
use crate::order::SourceOrder;

impl Supervisor {
    pub(super) fn set_provider(&mut self, order: SourceOrder) {
        let key = order.key.clone();
        self.providers.insert(key.clone(), order);
        self.sync_source(&key);
    }

    pub(super) fn remove_provider(&mut self, key: &KubeProviderKey) {
        self.providers.remove(key);
        self.sync_source(key);
    }

    /// Returns the running source of a target.
    pub(super) fn source_of(&self, target: &TargetKey) -> Option<&SourceHandle> {
        let provider = &self.placements.get(target)?.order.source;
        Some(&self.sources.get(provider)?.handle)
    }

    pub(super) async fn pause(&mut self, target: &TargetKey) {
        if let Some(source) = self.source_of(target) {
            // The watches deliver what they have read, whether or not anybody waits for it.
            drop(source.drain(target.clone()).await);
        }
        self.placements.pause(target);
        self.publish_targets();
    }

    pub(super) async fn resume(&mut self, target: &TargetKey) {
        if let Some(source) = self.source_of(target) {
            // A source watches a drained target only if it is declared anew.
            let _gone = source.withdraw(target.clone()).await;
        }
        self.placements.resume(target);
        self.publish_targets();
    }

    /// Starts, replaces or stops the source of a provider.
    pub(super) fn sync_source(&mut self, key: &KubeProviderKey) {
        let is_used = self
            .placements
            .iter()
            .any(|(_, placement)| placement.order.source == *key);
        match self.providers.get(key).filter(|_| is_used).cloned() {
            Some(order) => self.keep_source(order),
            None => self.drop_source(key),
        }
    }
}
