//! A GitBranch is woken by itself, its GitProvider, the labels of its namespace, the creation and deletion of
//! GitTargets that name it, its writer, and competing claims.

use crds::{GitBranch, GitProvider, GitTarget};

use crate::context::{Stores, git_branch_of, object_keys};
use crate::convert::conditions;
use crate::follow::Change;
use crate::object_key::NamespacedName;
use crate::routes::owner_changed;

pub(crate) fn on_self(change: &Change<GitBranch>) -> Option<NamespacedName> {
    let object = change.object().filter(|_| owner_changed(change))?;
    NamespacedName::of(object.as_ref())
}

/// Its spec and its Ready condition count; when it was last verified does not.
pub(crate) fn on_git_provider(
    change: &Change<GitProvider>,
    stores: &Stores,
) -> Vec<NamespacedName> {
    let ready = change.differs(|provider| {
        let status = provider.status.as_ref();
        status.map(|status| conditions::ready_summary(&status.conditions))
    });
    let object_key = change
        .object()
        .and_then(|provider| NamespacedName::of(provider.as_ref()));
    match object_key {
        Some(object_key) if ready || owner_changed(change) => stores.branches_through(&object_key),
        _ => Vec::new(),
    }
}

pub(crate) fn on_namespace(name: &str, stores: &Stores) -> Vec<NamespacedName> {
    object_keys(
        stores
            .git_branches
            .state_filter(|branch| branch.metadata.namespace.as_deref() == Some(name)),
    )
}

/// Only the number of targets and their suspension matter, and the reference to a GitBranch never changes.
pub(crate) fn on_git_target(change: &Change<GitTarget>) -> Option<NamespacedName> {
    if change.before.is_some()
        && change.after.is_some()
        && !change.differs(|target| target.spec.suspend)
    {
        return None;
    }
    git_branch_of(change.object()?)
}
