//! The source and branch of each target, and which running actors know about it.

use std::collections::BTreeMap;

use model::{GitBranchKey, KubeProviderKey, TargetKey};

use crate::order::MirrorOrder;

/// Counts actor starts, so that a restarted actor is never confused with its predecessor.
pub(crate) type Incarnation = u64;

/// The order for one target, and the actors that have received it.
#[derive(Debug, Clone)]
pub(crate) struct Placement {
    pub(crate) order: MirrorOrder,
    /// The branch writer that knows the target.
    pub(crate) on_branch: Option<Incarnation>,
    /// The branch writer and the source between which it is declared.
    pub(crate) declared: Option<(Incarnation, Incarnation)>,
    /// Whether its last changes are being published.
    pub(crate) is_draining: bool,
    /// Whether its watches are stopped. A new order does not change that.
    pub(crate) is_paused: bool,
}

/// All placements. Pure: it returns the messages that are due, and the caller records when they are sent.
#[derive(Debug, Default)]
pub(crate) struct Placements {
    all: BTreeMap<TargetKey, Placement>,
}

/// The messages that are due for one target.
#[derive(Debug, PartialEq)]
pub(crate) struct Due {
    pub(crate) target: TargetKey,
    /// Configure the target on the branch writer with this incarnation.
    pub(crate) configure: Option<Incarnation>,
    /// Declare it at the source, with both incarnations.
    pub(crate) declare: Option<(Incarnation, Incarnation)>,
}

impl Placements {
    /// Stores an order. Returns the replaced order if that used other actors.
    pub(crate) fn set(&mut self, order: MirrorOrder) -> Option<MirrorOrder> {
        let key = order.config.key.clone();
        let before = self.all.get(&key);
        if before.is_some_and(|placement| placement.order == order) {
            return None;
        }
        let is_paused = before.is_some_and(|placement| placement.is_paused);
        let moved = before
            .filter(|before| {
                before.order.branch != order.branch || before.order.source != order.source
            })
            .map(|before| before.order.clone());
        self.all.insert(
            key,
            Placement {
                order,
                on_branch: None,
                declared: None,
                is_draining: false,
                is_paused,
            },
        );
        moved
    }

    pub(crate) fn mark_draining(&mut self, target: &TargetKey) {
        if let Some(placement) = self.all.get_mut(target) {
            placement.is_draining = true;
        }
    }

    pub(crate) fn pause(&mut self, target: &TargetKey) {
        if let Some(placement) = self.all.get_mut(target) {
            placement.is_paused = true;
        }
    }

    pub(crate) fn resume(&mut self, target: &TargetKey) {
        if let Some(placement) = self.all.get_mut(target) {
            (placement.is_paused, placement.declared) = (false, None);
        }
    }

    /// Returns the other targets that write to the folder of an order.
    pub(crate) fn overlapping(&self, order: &MirrorOrder) -> impl Iterator<Item = &Placement> {
        self.all.values().filter(|other| {
            other.order.branch == order.branch
                && other.order.config.key != order.config.key
                && other.order.config.folder.overlaps(&order.config.folder)
                && other.order.config.applications().is_none()
                && order.config.applications().is_none()
        })
    }

    pub(crate) fn remove(&mut self, target: &TargetKey) -> Option<MirrorOrder> {
        self.all.remove(target).map(|placement| placement.order)
    }

    pub(crate) fn get(&self, target: &TargetKey) -> Option<&Placement> {
        self.all.get(target)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&TargetKey, &Placement)> {
        self.all.iter()
    }

    /// Returns the messages that are due, given the running actors.
    pub(crate) fn due(
        &self,
        branches: &BTreeMap<GitBranchKey, Incarnation>,
        sources: &BTreeMap<KubeProviderKey, Incarnation>,
    ) -> Vec<Due> {
        let mut due = Vec::new();
        for (target, placement) in &self.all {
            let Some(branch) = branches.get(&placement.order.branch).copied() else {
                continue;
            };
            let source = sources.get(&placement.order.source).copied();
            let configure = (placement.on_branch != Some(branch)).then_some(branch);
            let declare = source
                .map(|source| (branch, source))
                .filter(|pair| !placement.is_paused && placement.declared != Some(*pair));
            if configure.is_some() || declare.is_some() {
                due.push(Due {
                    target: target.clone(),
                    configure,
                    declare,
                });
            }
        }
        due
    }

    pub(crate) fn done(&mut self, due: &Due) {
        if let Some(placement) = self.all.get_mut(&due.target) {
            placement.on_branch = due.configure.or(placement.on_branch);
            placement.declared = due.declare.or(placement.declared);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{FolderPath, Namespace, ObjectName};
    use writer::{CommitWindow, TargetConfig};

    fn order(branch: &str, generation: u64) -> MirrorOrder {
        let namespace = Namespace::new("team-a").unwrap();
        let name = |name: &str| ObjectName::new(name).unwrap();
        MirrorOrder {
            chart_login: None,
            hub_namespaces: None,
            grant: source::SourceScope::default(),
            branch: GitBranchKey::new(namespace.clone(), name(branch)),
            source: KubeProviderKey::new(namespace.clone(), name("local")),
            config: TargetConfig {
                coordination: None,
                prune_limit: None,
                capture: std::sync::Arc::default(),
                key: TargetKey::new(namespace, name("apps")),
                folder: FolderPath::root(),
                window: CommitWindow {
                    idle: 1,
                    longest: 1,
                },
                prune: manifests::PruneMode::OnEvent,
                serialize_namespace: None,
                source_namespaces: std::collections::BTreeSet::new(),
                placement: manifests::Placement::default(),
                kustomize: kustomize::WriteOptions::default(),
                cluster: String::new(),
                wording: writer::commit_message::MessageTemplates::default(),
                encryption: None,
                email_domain: None,
                suspended: false,
            },
            encryption: None,
            rules: Vec::new(),
            generation,
            uid: model::Uid::new("0").unwrap(),
            appliers: None,
        }
    }

    #[test]
    fn a_target_is_sent_once_to_each_actor_and_again_after_a_restart() {
        let mut placements = Placements::default();
        let one = order("live", 1);
        let (branch, source) = (one.branch.clone(), one.source.clone());
        assert_eq!(placements.set(one.clone()), None);
        let nobody = BTreeMap::new();
        assert!(placements.due(&nobody, &BTreeMap::new()).is_empty());
        let branches = BTreeMap::from([(branch.clone(), 1)]);
        let only_branch = placements.due(&branches, &BTreeMap::new());
        assert_eq!(
            (only_branch[0].configure, only_branch[0].declare),
            (Some(1), None)
        );
        placements.done(&only_branch[0]);
        let sources = BTreeMap::from([(source, 2)]);
        let both = placements.due(&branches, &sources);
        assert_eq!((both[0].configure, both[0].declare), (None, Some((1, 2))));
        placements.done(&both[0]);
        assert!(placements.due(&branches, &sources).is_empty());
        assert_eq!(placements.set(one), None);
        assert!(
            placements.due(&branches, &sources).is_empty(),
            "an equal order changes nothing"
        );
        let again = placements.due(&BTreeMap::from([(branch, 3)]), &sources);
        assert_eq!(
            (again[0].configure, again[0].declare),
            (Some(3), Some((3, 2)))
        );
    }

    #[test]
    fn a_changed_order_is_sent_again_and_a_move_returns_the_old_placement() {
        let mut placements = Placements::default();
        placements.set(order("live", 1));
        assert_eq!(placements.set(order("live", 2)), None);
        assert_eq!(placements.set(order("other", 2)), Some(order("live", 2)));
    }
}
