//! A GitTarget is woken by itself, its GitBranch and GitProvider, its KubeProvider, the labels of namespaces, its WatchRules, the
//! creation and deletion of other targets on its branch, and both of its actors.

use std::collections::BTreeSet;

use crds::{GitBranch, GitProvider, GitTarget, KubeProvider};

use crate::context::{Stores, git_branch_of, object_keys};
use crate::convert::conditions;
use crate::follow::Change;
use crate::object_key::NamespacedName;
use crate::routes::owner_changed;

/// A target that comes or goes may free or take a folder of the others on its branch, or an applier.
pub(crate) fn on_git_target(change: &Change<GitTarget>, stores: &Stores) -> Vec<NamespacedName> {
    let covers_others = change.differs(|target| {
        let covered = super::applications::covered_in(target);
        Vec::from_iter(covered.map(|applier| (applier.namespace.clone(), applier.name.clone())))
    });
    if !owner_changed(change) && !covers_others {
        return Vec::new();
    }
    let Some(object) = change.object() else {
        return Vec::new();
    };
    let mut siblings = git_branch_of(object)
        .map(|branch| object_keys(stores.targets_on(&branch)))
        .unwrap_or_default();
    siblings.extend(object_keys(
        stores
            .git_targets
            .state_filter(|target| target.spec.appliers.is_some()),
    ));
    with_own(siblings, NamespacedName::of(object.as_ref()))
}

pub(crate) fn on_git_branch(change: &Change<GitBranch>, stores: &Stores) -> Vec<NamespacedName> {
    let ready = change.differs(|branch| {
        let status = branch.status.as_ref();
        status
            .and_then(|status| conditions::ready(&status.conditions))
            .map(own_ready)
    });
    let object_key = change
        .object()
        .and_then(|branch| NamespacedName::of(branch.as_ref()));
    match object_key {
        Some(object_key) if ready || owner_changed(change) => {
            object_keys(stores.targets_on(&object_key))
        }
        _ => Vec::new(),
    }
}

/// A target leaves out the Secrets that its GitProvider names.
pub(crate) fn on_git_provider(
    change: &Change<GitProvider>,
    stores: &Stores,
) -> Vec<NamespacedName> {
    let provider = change.object().filter(|_| owner_changed(change));
    let object_key = provider.and_then(|it| NamespacedName::of(it.as_ref()));
    let branches = object_key.iter().flat_map(|it| stores.branches_through(it));
    branches
        .flat_map(|it| object_keys(stores.targets_on(&it)))
        .collect()
}

pub(crate) fn on_kube_provider(
    change: &Change<KubeProvider>,
    stores: &Stores,
) -> Vec<NamespacedName> {
    let ready = change.differs(|provider| {
        let status = provider.status.as_ref();
        status
            .and_then(|status| conditions::ready(&status.conditions))
            .map(own_ready)
    });
    let object_key = change
        .object()
        .and_then(|provider| NamespacedName::of(provider.as_ref()));
    match object_key {
        Some(object_key) if ready || owner_changed(change) => {
            let is_hub = |target: &GitTarget| {
                super::applications::hub_of(target).as_ref() == Some(&object_key)
            };
            object_keys(
                [
                    stores.targets_through(&object_key),
                    stores.git_targets.state_filter(is_hub),
                ]
                .concat(),
            )
        }
        _ => Vec::new(),
    }
}

/// Labels admit targets of the namespace, and an admitted target may take a folder from another namespace's.
pub(crate) fn on_namespace(name: &str, stores: &Stores) -> Vec<NamespacedName> {
    let inside = stores
        .git_targets
        .state_filter(|target| target.metadata.namespace.as_deref() == Some(name));
    let mut all: BTreeSet<NamespacedName> = BTreeSet::new();
    for target in inside {
        all.extend(NamespacedName::of(target.as_ref()));
        if let Some(branch) = git_branch_of(&target) {
            all.extend(object_keys(stores.targets_on(&branch)));
        }
    }
    all.into_iter().collect()
}

/// The parts of a condition that a target copies.
fn own_ready(
    ready: &k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition,
) -> (String, String, String) {
    (
        ready.status.clone(),
        ready.reason.clone(),
        ready.message.clone(),
    )
}

fn with_own(
    mut object_keys: Vec<NamespacedName>,
    own: Option<NamespacedName>,
) -> Vec<NamespacedName> {
    object_keys.extend(own);
    object_keys.sort();
    object_keys.dedup();
    object_keys
}
