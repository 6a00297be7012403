//! Decides which objects pause because one cannot be decoded. Pure.
//!
//! The readable part of such an object stays in its store, so nothing takes it for deleted. It is not reconciled, and
//! neither is what depends on it, because the missing field may be a grant, an exclusion or a rule.

use crds::decode::{self, is_readable};
use kube::Resource;
use kube::core::ObjectMeta;
use kube::runtime::reflector::{ObjectRef, Store};
use model::{BranchName, ClaimKey};

use crate::applier_claim::{self, Claim};
use crate::context::{Stores, git_branch_of, git_provider_of, kube_provider_of, object_keys};
use crate::follow::Change;
use crate::git_target;
use crate::object_key::{NamespacedName, is_leaving};
use crate::routes::Wake;
use crate::watch_rule::Rule;

/// The reason why an object is paused.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Unreadable {
    /// Has the decode error.
    #[error(
        "the operator cannot read this object: {0}; correct the field, or run the release that stored it. Until then \
         it is paused, with what depends on it"
    )]
    Itself(String),
    /// Has only the kind and the name, because the object may be another tenant's.
    #[error(
        "paused because the operator cannot read {0}; its condition Ready says what to correct"
    )]
    Dependency(String),
}

/// Fails if the object is paused. A deletion or a revoked grant still takes effect, because it starts nothing.
pub(crate) fn check(stores: &Stores, object: &Wake) -> Result<(), Unreadable> {
    match object {
        Wake::GitProvider(name) => stored(name, &stores.git_providers),
        Wake::GitReceiver(name) => stored(name, &stores.git_receivers),
        Wake::KubeProvider(name) => stored(name, &stores.kube_providers),
        Wake::GitBranch(name) => branch(stores, name),
        Wake::GitTarget(name) => target(stores, name),
        Wake::WatchRule(name) => rule(stores, name.find(&stores.watch_rules).map(Rule::from)),
        Wake::ClusterWatchRule(name) => {
            let found = stores
                .cluster_watch_rules
                .get(&ObjectRef::new(name.as_str()));
            rule(stores, found.map(Rule::from))
        }
        Wake::ApplierClaim(key) => claim(stores, key),
    }
}

/// Wakes every claim when an object becomes unreadable or stops being so. The routes wake the other kinds.
pub(crate) fn on_change<K: Resource>(change: &Change<K>, stores: &Stores) -> Vec<Wake> {
    let [before, after] =
        [&change.before, &change.after].map(|object| object.as_deref().is_none_or(is_readable));
    if before == after {
        return Vec::new();
    }
    Claim::all(stores)
        .map(|claim| Wake::ApplierClaim(claim.key))
        .collect()
}

pub(crate) fn itself(metadata: &ObjectMeta) -> Result<(), Unreadable> {
    decode::error(metadata).map_or(Ok(()), |error| Err(Unreadable::Itself(error.to_owned())))
}

/// Fails if the GitTarget that another object depends on is paused.
pub(crate) fn named_target(stores: &Stores, name: &NamespacedName) -> Result<(), Unreadable> {
    target(stores, name).map_err(|cause| match cause {
        Unreadable::Itself(_) => Unreadable::Dependency(format!("GitTarget {name}")),
        Unreadable::Dependency(_) => cause,
    })
}

pub(crate) fn branch(stores: &Stores, name: &NamespacedName) -> Result<(), Unreadable> {
    let Some(branch) = name
        .find(&stores.git_branches)
        .filter(|branch| !is_leaving(branch.as_ref()))
    else {
        return Ok(());
    };
    let provider =
        git_provider_of(&branch).and_then(|provider| provider.find(&stores.git_providers));
    let is_revoked = provider.as_deref().is_some_and(is_readable)
        && BranchName::new(branch.spec.branch.as_str()).is_ok()
        && stores.remote_branch(name).is_none();
    if is_revoked {
        return Ok(());
    }

    itself(&branch.metadata)?;
    reference(git_provider_of(&branch), &stores.git_providers)
}

pub(crate) fn target(stores: &Stores, name: &NamespacedName) -> Result<(), Unreadable> {
    let Some(target) = name
        .find(&stores.git_targets)
        .filter(|target| !is_leaving(target.as_ref()))
    else {
        return Ok(());
    };
    if git_target::is_revoked(stores, name, target.clone()) {
        return Ok(());
    }

    itself(&target.metadata)?;
    reference(git_branch_of(&target), &stores.git_branches)?;
    reference(kube_provider_of(&target), &stores.kube_providers)?;
    if let Some(branch) =
        git_branch_of(&target).and_then(|branch| branch.find(&stores.git_branches))
    {
        reference(git_provider_of(&branch), &stores.git_providers)?;
    }
    if let Some(claim) = stores
        .usable_claim(&target)
        .and_then(|key| Claim::find(stores, &key))
    {
        itself(claim.metadata()).map_err(|_| Unreadable::Dependency(claim.key.to_string()))?;
        reference(claim.provider(), &stores.kube_providers)?;
    }
    stores
        .rules_of(name)
        .iter()
        .try_for_each(|rule| match rule {
            Rule::Namespaced(rule) => dependency(rule.as_ref()),
            Rule::Cluster(rule) => dependency(rule.as_ref()),
        })
}

/// An apply would revert the edits that a paused target does not see.
pub(crate) fn claim(stores: &Stores, key: &ClaimKey) -> Result<(), Unreadable> {
    let Some(claim) = Claim::find(stores, key).filter(|claim| !claim.is_leaving()) else {
        return Ok(());
    };
    let provider = claim
        .provider()
        .and_then(|provider| provider.find(&stores.kube_providers));
    let is_revoked = provider.as_deref().is_some_and(is_readable)
        && !claim.applier().name.is_empty()
        && applier_claim::admit(stores, &claim).is_err();
    if is_revoked {
        return Ok(());
    }

    itself(claim.metadata())?;
    reference(claim.provider(), &stores.kube_providers)?;
    let mut targets = object_keys(stores.targets_naming(key));
    targets.sort();
    targets
        .iter()
        .try_for_each(|target| named_target(stores, target))
}

fn rule(stores: &Stores, rule: Option<Rule>) -> Result<(), Unreadable> {
    let Some(rule) = rule else {
        return Ok(());
    };
    itself(rule.metadata())?;
    rule.target()
        .map_or(Ok(()), |target| named_target(stores, &target))
}

fn stored<K>(name: &NamespacedName, store: &Store<K>) -> Result<(), Unreadable>
where
    K: Resource<DynamicType = ()> + Clone + 'static,
{
    name.find(store)
        .map_or(Ok(()), |object| itself(object.meta()))
}

fn reference<K>(name: Option<NamespacedName>, store: &Store<K>) -> Result<(), Unreadable>
where
    K: Resource<DynamicType = ()> + Clone + 'static,
{
    let object = name.and_then(|name| name.find(store));
    object.as_deref().map_or(Ok(()), dependency)
}

fn dependency<K: Resource<DynamicType = ()>>(object: &K) -> Result<(), Unreadable> {
    itself(object.meta()).map_err(|_| {
        let ObjectMeta {
            namespace, name, ..
        } = object.meta();
        let name = Vec::from_iter(namespace.iter().chain(name).map(String::as_str)).join("/");
        Unreadable::Dependency(format!("{} {name}", K::kind(&())))
    })
}

#[cfg(test)]
mod tests;
