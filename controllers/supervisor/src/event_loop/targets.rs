//! Hands each target to its branch writer and its source, and takes it away again.

use std::sync::Arc;

use model::TargetKey;
use source::TargetDeclaration;
use writer::BranchMessage;

use super::Supervisor;
use crate::order::MirrorOrder;
use crate::placement::Due;

impl Supervisor {
    pub(super) async fn mirror(&mut self, order: MirrorOrder) {
        self.evict_predecessors(&order).await;
        self.publish_existence(&order.config.key);
        let source = order.source.clone();
        if let Some(before) = self.placements.set(order) {
            self.take_away(&before).await;
            self.sync_source(&before.source);
        }
        self.sync_source(&source);
        self.publish_targets();
    }

    pub(super) async fn withdraw(&mut self, target: &TargetKey) {
        self.restores.remove(target);
        if let Some(before) = self.placements.remove(target) {
            self.take_away(&before).await;
            self.sync_source(&before.source);
        }
        self.publish_targets();
    }

    /// A target that was withdrawn earlier has no placement, so its writes are found in the views.
    pub(super) async fn evict(&mut self, target: &TargetKey) {
        let placed = self.placements.get(target);
        let placed = placed.map(|placement| placement.order.branch.clone());
        if placed.is_some() {
            self.withdraw(target).await;
        }
        for (key, slot) in &self.branches {
            let view = slot.view.now();
            if placed.as_ref() == Some(key)
                || view.targets.contains_key(target)
                || view.pending.iter().any(|write| write.target == *target)
            {
                let message = BranchMessage::EvictTarget(target.clone());
                let _gone = slot.handle.notify(message).await;
            }
        }
    }

    /// Removes a target from its previous actors: first the watches, then the folder.
    async fn take_away(&mut self, order: &MirrorOrder) {
        let target = &order.config.key;
        if let Some(slot) = self.sources.get(&order.source) {
            let _gone = slot.handle.withdraw(target.clone()).await;
        }
        if let Some(slot) = self.branches.get(&order.branch) {
            let _gone = slot
                .handle
                .notify(BranchMessage::WithdrawTarget(target.clone()))
                .await;
        }
    }

    /// Sends the messages that are due to branch writers and sources. A target is configured on its branch before any
    /// watch delivers for it.
    pub(super) async fn send_due(&mut self) {
        let branches = self.branches.iter().filter(|(_, slot)| !slot.retiring);
        let branches = branches
            .map(|(key, slot)| (key.clone(), slot.incarnation))
            .collect();
        let sources = self
            .sources
            .iter()
            .map(|(key, slot)| (key.clone(), slot.incarnation))
            .collect();
        for due in self.placements.due(&branches, &sources) {
            if self.notify(&due).await {
                self.placements.done(&due);
            }
        }
    }

    pub(super) async fn notify(&mut self, due: &Due) -> bool {
        let Some(placement) = self.placements.get(&due.target) else {
            return false;
        };
        let order = &placement.order;
        let Some(branch) = self.branches.get(&order.branch) else {
            return false;
        };
        if due.configure.is_some() {
            // Configuring replays the journal, so the writer must know first what the host has refused.
            if let Some(request) = self.restores.get(&due.target).cloned() {
                let restore = BranchMessage::Record(due.target.clone(), request);
                let _gone = branch.handle.notify(restore).await;
            }
            let config = BranchMessage::ConfigureTarget(Box::new(order.config.clone()));
            if branch.handle.notify(config).await.is_err() {
                return false;
            }
            if let Some(request) = self.restores.remove(&due.target) {
                let restore = BranchMessage::Record(due.target.clone(), request);
                let _gone = branch.handle.notify(restore).await;
            }
        }
        match (due.declare, self.sources.get(&order.source)) {
            (Some(_), Some(source)) => {
                let may_be_shared = order.appliers.is_some() && order.config.coordination.is_none();
                let sweeps = order.config.prune == manifests::PruneMode::Always;
                let declaration = TargetDeclaration {
                    detection: may_be_shared.then(|| source::Detection::new(sweeps)),
                    target: due.target.clone(),
                    uid: order.uid.clone(),
                    generation: order.generation,
                    sink: Arc::clone(&branch.sink) as Arc<dyn source::Sink>,
                    rules: order.rules.clone(),
                    appliers: source::ApplierSettings {
                        is_owned: order.config.coordination.is_some(),
                        capture: Arc::clone(&order.config.capture),
                        lookup: order.appliers.clone(),
                    },
                };
                source.handle.declare(declaration).await.is_ok()
            }
            _ => true,
        }
    }
}
