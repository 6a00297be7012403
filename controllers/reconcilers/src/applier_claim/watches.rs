//! A claim is woken by itself, its KubeProvider, its namespace, the targets that name it and what they refer to, the
//! other claims of its applier, and its dispatcher. It wakes the targets that name it.

use std::collections::BTreeSet;
use std::sync::Arc;

use crds::applier_claim::OperationPhase;
use crds::{GitBranch, GitProvider, GitTarget, KubeProvider};
use kube::ResourceExt;
use model::Applier;

use super::{Claim, claim_of};
use crate::context::{Stores, object_keys};
use crate::convert::conditions;
use crate::follow::Change;
use crate::object_key::NamespacedName;
use crate::routes::{Wake, owner_changed};

/// Routes a change of a claim of either kind.
pub(crate) fn on_claim<K: ResourceExt>(
    change: &Change<K>,
    wrap: fn(Arc<K>) -> Option<Claim>,
    stores: &Stores,
) -> Vec<Wake> {
    let [before, after] = [&change.before, &change.after].map(|it| it.clone().and_then(wrap));
    let is_edited = owner_changed(change);
    let standing = |claim: &Claim| {
        let conditions = claim.conditions().iter();
        let reasons: Vec<String> = conditions.map(|it| it.reason.clone()).collect();
        let status = claim.apply_status();
        let operation = status.in_flight().map(|operation| {
            let is_unresolved = operation.phase == OperationPhase::Unresolved;
            is_unresolved.then(|| operation.message.clone())
        });
        (claim.has_finalizer(), reasons, operation)
    };
    let shown = |claim: &Claim| {
        (
            conditions::ready(claim.conditions()).cloned(),
            claim.source(),
        )
    };
    let wakes_claims = is_edited || before.as_ref().map(standing) != after.as_ref().map(standing);
    let wakes_targets = is_edited || before.as_ref().map(shown) != after.as_ref().map(shown);
    let Some(claim) = after.or(before) else {
        return Vec::new();
    };
    let mut wakes = Vec::new();
    if wakes_targets {
        let targets = object_keys(stores.targets_naming(&claim.key));
        wakes.extend(targets.into_iter().map(Wake::GitTarget));
    }
    if wakes_claims {
        wakes.extend(with_rivals([claim], stores));
    }
    wakes
}

pub(crate) fn on_git_target(change: &Change<GitTarget>, stores: &Stores) -> Vec<Wake> {
    match owner_changed(change) {
        true => named_by(change.before.iter().chain(&change.after).cloned(), stores),
        false => Vec::new(),
    }
}

pub(crate) fn on_git_branch(change: &Change<GitBranch>, stores: &Stores) -> Vec<Wake> {
    let targets = edited(change).map(|branch| stores.targets_on(&branch));
    named_by(targets.unwrap_or_default(), stores)
}

/// The targets are woken too, because they compare their repository with the applier's.
pub(crate) fn on_git_provider(change: &Change<GitProvider>, stores: &Stores) -> Vec<Wake> {
    let branches = edited(change).map(|provider| stores.branches_through(&provider));
    let branches = branches.unwrap_or_default();
    let targets = branches.iter().flat_map(|branch| stores.targets_on(branch));
    let targets: Vec<_> = targets.collect();
    let mut wakes = named_by(targets.clone(), stores);
    wakes.extend(object_keys(targets).into_iter().map(Wake::GitTarget));
    wakes
}

pub(crate) fn on_kube_provider(change: &Change<KubeProvider>, stores: &Stores) -> Vec<Wake> {
    let is_ready_changed = change.differs(|provider| {
        let status = provider.status.as_ref();
        status.map(|status| conditions::ready_summary(&status.conditions))
    });
    let object_key = change
        .object()
        .and_then(|it| NamespacedName::of(it.as_ref()));
    let Some(object_key) = object_key.filter(|_| is_ready_changed || owner_changed(change)) else {
        return Vec::new();
    };
    let mut wakes = through(&object_key, stores);
    wakes.extend(named_by(stores.targets_through(&object_key), stores));
    wakes
}

/// Wakes the claims that reach their appliers through a KubeProvider, and their targets.
pub(crate) fn through(provider: &NamespacedName, stores: &Stores) -> Vec<Wake> {
    let claims = Claim::all(stores).filter(|claim| claim.provider().as_ref() == Some(provider));
    let wakes = claims.flat_map(|claim| {
        let targets = object_keys(stores.targets_naming(&claim.key)).into_iter();
        targets
            .map(Wake::GitTarget)
            .chain([Wake::ApplierClaim(claim.key)])
    });
    wakes.collect()
}

pub(crate) fn on_namespace(name: &str, stores: &Stores) -> Vec<Wake> {
    let inside = Claim::all(stores).filter(|claim| claim.key.namespace.as_str() == name);
    with_rivals(inside, stores)
}

/// Wakes these claims, and those that compete with them.
pub(super) fn with_rivals(claims: impl IntoIterator<Item = Claim>, stores: &Stores) -> Vec<Wake> {
    let claims: Vec<Claim> = claims.into_iter().collect();
    if claims.is_empty() {
        return Vec::new();
    }
    let appliers: BTreeSet<Applier> = claims.iter().map(Claim::applier).collect();
    let rivals = Claim::all(stores).filter(|claim| appliers.contains(&claim.applier()));
    let keys: BTreeSet<_> = rivals.chain(claims).map(|claim| claim.key).collect();
    keys.into_iter().map(Wake::ApplierClaim).collect()
}

fn named_by(targets: impl IntoIterator<Item = Arc<GitTarget>>, stores: &Stores) -> Vec<Wake> {
    let keys = targets.into_iter().filter_map(|target| claim_of(&target));
    with_rivals(keys.filter_map(|key| Claim::find(stores, &key)), stores)
}

/// Returns the name of an object whose spec or existence changed.
fn edited<K: ResourceExt>(change: &Change<K>) -> Option<NamespacedName> {
    NamespacedName::of(change.object()?.as_ref()).filter(|_| owner_changed(change))
}
