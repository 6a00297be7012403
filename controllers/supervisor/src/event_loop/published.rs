//! The supervisor's published state: the running actors, and each target's served kinds and encryption keys.

use std::sync::Arc;

use model::{GitBranchKey, TargetKey};
use status_store::{BranchEntry, Directory, SourceEntry};

use super::Supervisor;
use crate::catalogs::Cluster;
use crate::running_targets::{RunningTarget, RunningTargets};

impl Supervisor {
    /// Keeps `mirrors` up to date once the supervisor runs.
    pub fn publish_mirrors_to(&mut self, mirrors: RunningTargets) {
        self.lookups.mirrors = mirrors;
    }

    pub(super) fn publish_existence(&self, target: &TargetKey) {
        self.lookups.mirrors.add_target(target);
        self.directory.changes().add_target(target);
    }

    pub(super) fn publish_deletion(&self, target: &TargetKey) {
        self.lookups.mirrors.remove_target(target);
        self.directory.changes().remove_target(target);
    }

    fn publish_mirrors(&self, settings: &Arc<source::Settings>) {
        let before = self.lookups.mirrors.now();
        let mirrors = self.placements.iter().filter_map(|(target, placement)| {
            let order = &placement.order;
            let branch = self.branches.get(&order.branch)?;
            let source = self.sources.get(&order.source)?;
            let stamp = [order.generation, branch.incarnation, source.incarnation];
            let unchanged = before
                .get(target)
                .filter(|mirror| mirror.stamp == stamp && mirror.is_paused == placement.is_paused);
            let mirror = unchanged.cloned().unwrap_or_else(|| {
                let encryption = order.encryption.as_ref();
                Arc::new(RunningTarget {
                    config: order.config.clone(),
                    grant: order.grant.clone(),
                    appliers: order.appliers.clone(),
                    encryption: encryption.map(|keys| Arc::clone(&keys.encryption)),
                    branch: Arc::clone(&branch.inspection),
                    source: source.view.clone(),
                    types: source.catalog.clone(),
                    catalogs: Arc::new(self.lookups.catalogs.clone()),
                    connection: source.order.connection.clone(),
                    settings: Arc::clone(settings),
                    is_paused: placement.is_paused,
                    stamp,
                })
            });
            Some((target.clone(), mirror))
        });
        self.lookups.mirrors.set(mirrors.collect());
    }

    pub(super) fn publish_directory(&self) {
        let branches = self.branches.iter().map(|(key, slot)| {
            let entry = BranchEntry {
                uid: slot.order.uid.clone(),
                created_at: slot.order.created_at,
                provider: slot.order.provider.clone(),
                repository: slot.order.identity.repository.clone(),
                branch: slot.order.identity.branch.clone(),
                view: slot.view.clone(),
            };
            (key.clone(), entry)
        });
        let sources = self.sources.iter().map(|(key, slot)| {
            (
                key.clone(),
                SourceEntry {
                    view: slot.view.clone(),
                },
            )
        });
        self.directory.set(Directory {
            branches: branches.collect(),
            sources: sources.collect(),
        });
        self.publish_targets();
    }

    pub(super) fn publish_targets(&self) {
        let settings = Arc::new(self.settings.source.clone());
        let clusters = self.placements.iter().filter_map(|(target, placement)| {
            let source = self.sources.get(&placement.order.source)?;
            let cluster = Cluster {
                catalog: source.catalog.clone(),
                connection: source.order.connection.clone(),
                settings: Arc::clone(&settings),
                appliers: placement.order.appliers.clone(),
                charts: placement.order.config.capture.helm.as_ref().map(|_| {
                    let branch = self.branches.get(&placement.order.branch);
                    let live = placement
                        .order
                        .config
                        .applications()
                        .and_then(|it| it.live.as_ref());
                    crate::catalogs::ChartAccess {
                        git: branch
                            .filter(|_| live.is_some_and(|it| it.takes_all_routes))
                            .and_then(|it| it.order.endpoint.clone()),
                        grant: placement.order.grant.clone(),
                        hub_namespaces: placement.order.hub_namespaces.clone(),
                        login: placement.order.chart_login.clone(),
                        repository: branch.map(|it| it.order.identity.repository.clone()),
                    }
                }),
                is_owned: placement.order.config.coordination.is_some(),
            };
            Some((target.clone(), cluster))
        });
        self.lookups.catalogs.set(clusters.collect());
        self.publish_mirrors(&settings);
        let orders = self.placements.iter().map(|(target, placement)| {
            let encryption = placement.order.encryption.as_ref();
            let keys = encryption.map(|encryption| Arc::clone(&encryption.encryption));
            ((placement.order.branch.clone(), target.clone()), keys)
        });
        let publishes = |branch: &GitBranchKey| {
            self.branches.get(branch).is_some_and(|slot| {
                let view = slot.view.now();
                view.window.is_some() || view.queued > 0 || !view.pending.is_empty()
            })
        };
        self.lookups.keys.set(orders, publishes);
    }
}
