//! Runs a source only while a target uses it, so that an unused KubeProvider costs its cluster nothing.

use futures::future::BoxFuture;
use model::{KubeProviderKey, TargetKey};
use source::SourceHandle;

use super::Supervisor;
use crate::order::{SourceOrder, WatchesOf};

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

    /// Stops watches from reading, and returns a future for each target that waits for its last changes.
    pub(super) async fn drain_watches(&self, watches: &WatchesOf) -> Vec<BoxFuture<'static, ()>> {
        let targets = match watches {
            WatchesOf::Target(target) => vec![target],
            WatchesOf::Branch(branch) => self
                .placements
                .iter()
                .filter(|(_, placement)| placement.order.branch == *branch)
                .map(|(target, _)| target)
                .collect(),
        };
        let mut drains = Vec::new();
        for target in targets {
            if let Some(source) = self.source_of(target) {
                drains.push(source.drain(target.clone()).await);
            }
        }
        drains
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
