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
