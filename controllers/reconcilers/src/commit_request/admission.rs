//! Decides which server owns a request, and whether the GitTarget admits it.

use std::sync::Arc;

use crds::commit_request::WhenNothingToCommit;
use crds::kube_provider::ServeCommitRequests;
use crds::{CommitRequest, GitTarget, KubeProvider};
use kube::ResourceExt;
use policy::grants::admit_source;
use policy::{ConsumerNamespaces, NamespaceUnion};

use super::Origin;
use crate::context::{Stores, kube_provider_of};
use crate::convert::grants;
use crate::object_key::NamespacedName;
use crate::unreadable::{self, Unreadable};

/// The result of admitting a request.
pub(super) enum Admission {
    /// It serves the request.
    Admitted {
        target: NamespacedName,
        provider: (NamespacedName, Arc<KubeProvider>),
    },
    /// It refuses the request with this message.
    NotAllowed(String),
    /// The GitTarget is paused.
    Paused(Unreadable),
    /// The GitTarget does not exist.
    TargetNotFound(String),
    /// The GitTarget's KubeProvider does not exist, so no server owns the request.
    ProviderNotFound(String),
    /// Another server owns the request, or none does.
    NotOurs,
}

/// Returns the GitTarget that a request names. On a source cluster the namespace has no default.
pub(super) fn target_of(origin: &Origin, request: &CommitRequest) -> Option<NamespacedName> {
    let reference = &request.spec.git_target_ref;
    let own = match origin {
        Origin::Control => request.namespace()?,
        Origin::Source(_) => String::new(),
    };
    NamespacedName::named(reference.namespace_or(&own), &reference.name)
}

pub(super) fn admit(stores: &Stores, origin: &Origin, request: &CommitRequest) -> Admission {
    let reference = &request.spec.git_target_ref;
    if *origin != Origin::Control && reference.namespace_or("").is_empty() {
        return Admission::NotOurs;
    }
    let Some(name) = NamespacedName::of(request) else {
        return Admission::NotOurs;
    };
    let found = target_of(origin, request)
        .and_then(|target_name| Some((target_name.find(&stores.git_targets)?, target_name)));
    let Some((target, target_name)) = found else {
        let namespace = reference.namespace_or(name.namespace.as_str());
        return Admission::TargetNotFound(format!(
            "GitTarget {namespace}/{} does not exist",
            reference.name
        ));
    };
    let found = kube_provider_of(&target).and_then(|provider_name| {
        Some((provider_name.find(&stores.kube_providers)?, provider_name))
    });
    let Some((provider, provider_name)) = found else {
        return Admission::ProviderNotFound(format!(
            "the KubeProvider of GitTarget {target_name} does not exist"
        ));
    };
    let is_in_cluster = provider.spec.secret_ref.is_none();
    let refusal = match origin {
        Origin::Control if is_in_cluster => {
            let allows_saves = target
                .spec
                .appliers
                .as_ref()
                .is_some_and(|it| it.allow_saves == Some(true));
            let is_lent = || {
                lent_namespaces(stores, &provider_name, &provider, &target_name)
                    .allows(&name.namespace)
            };
            let is_empty =
                request.spec.when_nothing_to_commit == Some(WhenNothingToCommit::CommitEmpty);
            match check_consumer(stores, &name, &target_name, &target) {
                Some(_) if allows_saves && !is_empty && is_lent() => None,
                Some(_) if allows_saves && is_lent() => Some(format!(
                    "GitTarget {target_name} lets this namespace save its edits, but not make an empty commit; \
                     leave out --allow-empty (spec.whenNothingToCommit)"
                )),
                refusal => refusal,
            }
        }
        Origin::Control if !serves_requests(&provider) => Some(format!(
            "GitTarget {target_name} mirrors another cluster; set spec.commitRequests on KubeProvider \
             {provider_name} and create the request on that cluster"
        )),
        Origin::Source(own) if *own == provider_name => {
            let lent = lent_namespaces(stores, &provider_name, &provider, &target_name);
            check_source(&name, &target_name, &target, &lent)
        }
        Origin::Control | Origin::Source(_) => return Admission::NotOurs,
    };
    if let Err(cause) = unreadable::named_target(stores, &target_name) {
        return Admission::Paused(cause);
    }
    match refusal {
        Some(message) => Admission::NotAllowed(message),
        None => Admission::Admitted {
            target: target_name,
            provider: (provider_name, provider),
        },
    }
}

/// Returns whether only `spec.appliers.allowSaves` can have admitted a request. Its status reports nothing of the
/// target, whose messages may name the objects of other namespaces.
pub(super) fn is_from_editor(stores: &Stores, origin: &Origin, request: &CommitRequest) -> bool {
    let lacks_grant = || {
        let target_name = target_of(origin, request)?;
        let target = target_name.find(&stores.git_targets)?;
        check_consumer(stores, &NamespacedName::of(request)?, &target_name, &target)
    };
    *origin == Origin::Control && lacks_grant().is_some()
}

/// Returns whether a KubeProvider serves the requests of its cluster.
pub(crate) fn serves_requests(provider: &KubeProvider) -> bool {
    let mode = provider.spec.commit_requests;
    mode.is_some_and(|mode| mode != ServeCommitRequests::Ignore)
}

/// Returns the source namespaces that a KubeProvider grants to a GitTarget.
pub(crate) fn lent_namespaces(
    stores: &Stores,
    provider_name: &NamespacedName,
    provider: &KubeProvider,
    target: &NamespacedName,
) -> NamespaceUnion {
    let consumer = grants::consumer(target, stores.namespace_of(target).as_deref());
    let (holder, grants) = grants::of_kube_provider(provider_name, provider);
    let admission = admit_source(&consumer, &holder, &grants);
    let scope = admission.admitted();
    scope
        .map(|scope| scope.namespaces.clone())
        .unwrap_or_default()
}

/// Checks a request on the control cluster; returns the refusal.
fn check_consumer(
    stores: &Stores,
    request: &NamespacedName,
    target_name: &NamespacedName,
    target: &GitTarget,
) -> Option<String> {
    let admitted = match &target.spec.allowed_commit_requests {
        None => vec![ConsumerNamespaces::Same],
        Some(list) => list
            .iter()
            .filter_map(|grant| grants::consumers(grant.consumer_namespaces.as_ref()?))
            .collect(),
    };
    let consumer = grants::consumer(request, stores.namespace_of(request).as_deref());
    let admits = |grant: &ConsumerNamespaces| grant.admits(&consumer, &target_name.namespace);
    (!admitted.iter().any(admits)).then(|| not_granted(request, target_name, "consumerNamespaces"))
}

/// Checks a request on a source cluster; returns the refusal.
fn check_source(
    request: &NamespacedName,
    target_name: &NamespacedName,
    target: &GitTarget,
    lent: &NamespaceUnion,
) -> Option<String> {
    let list = target.spec.allowed_commit_requests.iter().flatten();
    let mut names = list.flat_map(|grant| grant.source_namespaces.iter().flatten());
    if !names.any(|name| name == "*" || name == request.namespace.as_str()) {
        return Some(not_granted(request, target_name, "sourceNamespaces"));
    }
    (!lent.allows(&request.namespace)).then(|| {
        format!(
            "the KubeProvider does not grant namespace \"{}\" to GitTarget {target_name} in \
             spec.allowedGitTargets[].sourceNamespaces; create the request in a namespace that the GitTarget mirrors",
            request.namespace
        )
    })
}

fn not_granted(request: &NamespacedName, target: &NamespacedName, field: &str) -> String {
    format!(
        "GitTarget {target} does not admit CommitRequests from namespace \"{}\"; ask its owner for a grant in \
         spec.allowedCommitRequests[].{field}",
        request.namespace
    )
}
