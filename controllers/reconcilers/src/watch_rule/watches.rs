//! A rule is woken by itself, its GitTarget, the grants of the KubeProvider, the labels of its GitTarget's
//! namespace, and its streams.

use std::sync::Arc;

use crds::{GitTarget, KubeProvider};
use kube::Resource;

use super::Rule;
use crate::context::{Stores, object_keys};
use crate::convert::conditions;
use crate::follow::Change;
use crate::object_key::NamespacedName;
use crate::routes::{Wake, owner_changed};

/// Wakes the rule and its GitTarget. The reference may change, so the target that lost the rule is woken too.
pub(crate) fn on_self<K: Resource>(change: &Change<K>) -> Vec<Wake>
where
    Rule: From<Arc<K>>,
{
    if !owner_changed(change) {
        return Vec::new();
    }
    let versions = change.before.iter().chain(&change.after);
    let versions: Vec<Rule> = versions.cloned().map(Rule::from).collect();
    let mut all = wakes(&versions);
    all.extend(
        versions
            .iter()
            .filter_map(Rule::target)
            .map(Wake::GitTarget),
    );
    all.dedup();
    all
}

fn wakes(rules: &[Rule]) -> Vec<Wake> {
    let keys = rules.iter().filter_map(Rule::key);
    keys.map(|key| Wake::rule(&key)).collect()
}

/// Only `Ready` matters, because the rules copy it.
pub(crate) fn on_git_target(change: &Change<GitTarget>, stores: &Stores) -> Vec<Wake> {
    let ready = change.differs(|target| {
        let conditions = target
            .status
            .as_ref()
            .map(|status| status.conditions.as_slice())
            .unwrap_or_default();
        conditions::ready(conditions).map(|ready| {
            (
                ready.status.clone(),
                ready.reason.clone(),
                ready.message.clone(),
            )
        })
    });
    let object_key = change
        .object()
        .and_then(|target| NamespacedName::of(target.as_ref()));
    match object_key {
        Some(object_key) if ready || owner_changed(change) => wakes(&stores.rules_of(&object_key)),
        _ => Vec::new(),
    }
}

pub(crate) fn on_kube_provider(change: &Change<KubeProvider>, stores: &Stores) -> Vec<Wake> {
    let Some(object_key) = change
        .object()
        .and_then(|provider| NamespacedName::of(provider.as_ref()))
    else {
        return Vec::new();
    };
    if !owner_changed(change) {
        return Vec::new();
    }
    let targets = object_keys(stores.targets_through(&object_key));
    wakes(&stores.rules_where(|target| targets.contains(target)))
}

pub(crate) fn on_namespace(name: &str, stores: &Stores) -> Vec<Wake> {
    wakes(&stores.rules_where(|target| target.namespace.as_str() == name))
}
