//! Decides whether a GitTarget may write its folder and mirror its source, and what it mirrors. Pure.

use std::collections::BTreeSet;
use std::sync::Arc;

use crds::decode::is_readable;
use crds::{GitTarget, KubeProvider};
use model::{
    BranchName, FolderPath, GitBranchKey, KubeProviderKey, Namespace, RepositoryId, Scope,
    TargetKey,
};
use policy::grants::{admit_source, admit_writer};
use policy::overlap::path_conflicts;
use policy::{Admission, NamespaceUnion, PathClaim, TargetProblem};
use source::RuleDeclaration;
use supervisor::MirrorOrder;

use super::coordination;
use super::observe::{Candidate, Observed, candidate};
use crate::context::Stores;
use crate::convert::grants;
use crate::kube_provider::route;
use crate::object_key::{NamespacedName, created_at, is_leaving, uid};
use crate::watch_rule::selection::{self, SourceAccess};

/// The objects that a target refers to, once both grants admit it.
struct Admitted<'a> {
    branch: &'a NamespacedName,
    provider: (&'a NamespacedName, &'a KubeProvider),
    access: SourceAccess,
    /// Where its appliers may be listed.
    applier_namespaces: NamespaceUnion,
}

/// Returns what to mirror, or the configuration error. The caller sets the order's generation.
pub(super) fn order(observed: &Observed) -> Result<MirrorOrder, TargetProblem> {
    let Admitted {
        branch,
        provider: (object_key, provider),
        access,
        ..
    } = admit(&observed.subject)?;
    let source = KubeProviderKey::from(object_key);
    let all = observed.providers.iter().map(AsRef::as_ref);
    let holder = route::of(object_key, provider)
        .ok()
        .and_then(|own| route::held_elsewhere(object_key, &own, all));
    if let Some(holder) = holder {
        return Err(TargetProblem::AuditRouteConflict {
            provider: source,
            holder,
        });
    }
    let mut config = crate::convert::target::read(
        &observed.key,
        &observed.subject.object,
        &observed.sensitivity,
    )
    .map_err(TargetProblem::InvalidConfig)?;
    if observed.namespace_terminating {
        // The namespace controller deletes the target and the mirrored objects in no fixed order, so mirroring these
        // deletes would remove an arbitrary part of the folder.
        config.prune = manifests::PruneMode::Never;
    }
    let encryption = observed.encryption.order.as_ref();
    config.encryption = encryption.map(|encryption| encryption.stamp.clone());
    let claims: Vec<PathClaim> = observed.siblings.iter().filter_map(claim).collect();
    if let Some(winner) = path_conflicts(&claims).remove(&observed.key) {
        let is_own = winner.target.namespace == observed.key.namespace;
        return Err(TargetProblem::PathConflict {
            with: winner.target,
            path: is_own.then_some(winner.path),
        });
    }
    let rules = observed
        .rules
        .iter()
        .filter(|rule| rule.metadata().deletion_timestamp.is_none());
    let rules = rules.filter_map(|rule| selection::declaration(rule, &access).ok());
    let rules = Vec::from_iter(rules.chain(super::inventory::rules(observed, &access.scope)));
    config.coordination = coordination::config(observed, &rules);
    if config.serialize_namespace == Some(false) {
        config.source_namespaces = namespaces(&rules);
    }
    for id in super::own_secrets::excluded(observed, &rules) {
        Arc::make_mut(&mut config.capture).exclude.add_object(id);
    }
    let missing_uid = || TargetProblem::InvalidConfig(vec!["metadata.uid is missing".to_owned()]);
    Ok(MirrorOrder {
        grant: access.scope.clone(),
        uid: uid(observed.subject.object.as_ref()).ok_or_else(missing_uid)?,
        branch: GitBranchKey::from(branch),
        source,
        config,
        encryption: observed.encryption.order.clone(),
        appliers: observed.lookup.clone(),
        chart_login: observed.helm.clone()?,
        hub_namespaces: admit_to_hub(&observed.subject)?,
        rules,
        generation: 0,
    })
}

/// Returns the namespaces that rules select from; `None` stands for all of them.
fn namespaces(rules: &[RuleDeclaration]) -> BTreeSet<Option<Namespace>> {
    let scopes = rules
        .iter()
        .flat_map(|rule| &rule.items)
        .map(|item| &item.scope);
    let namespaces = scopes.filter_map(|scope| match scope {
        Scope::Cluster => None,
        Scope::AllNamespaces => Some(None),
        Scope::Namespace(namespace) => Some(Some(namespace.clone())),
    });
    namespaces.collect()
}

/// Returns the GitBranch and the KubeProvider of a target that both admit.
pub(crate) fn admitted(
    stores: &Stores,
    object_key: &NamespacedName,
    target: Arc<GitTarget>,
) -> Result<(NamespacedName, NamespacedName), TargetProblem> {
    let target = candidate(stores, object_key, target);
    admit(&target).map(|admitted| (admitted.branch.clone(), admitted.provider.0.clone()))
}

/// Returns whether a readable GitBranch or KubeProvider denies the target. An unreadable one may lack its grants.
pub(crate) fn is_revoked(
    stores: &Stores,
    object_key: &NamespacedName,
    target: Arc<GitTarget>,
) -> bool {
    let target = candidate(stores, object_key, target);
    let branch_denies =
        target.branch.as_deref().is_some_and(is_readable) && branch_name(&target).is_none();
    branch_denies || provider_denies(&target)
}

fn provider_denies(target: &Candidate) -> bool {
    let (Some(provider_key), Some(provider)) = (&target.provider_key, target.provider.as_deref())
    else {
        return false;
    };
    let (holder, sources) = grants::of_kube_provider(provider_key, provider);
    is_readable(provider)
        && admit_source(&target.consumer, &holder, &sources)
            .refusal()
            .is_some()
}

pub(super) fn is_admitted(target: &Candidate) -> bool {
    admit(target).is_ok()
}

/// Returns the name of the branch, if the GitBranch admits the target.
pub(super) fn branch_name(target: &Candidate) -> Option<String> {
    let branch = target.branch.as_ref()?;
    let (holder, writers) = grants::of_git_branch(target.branch_key.as_ref()?, branch);
    admit_writer(&target.consumer, &holder, &writers).admitted()?;
    Some(branch.spec.branch.clone())
}

/// Returns the repository and the branch that a target writes, if all three grants on the way there admit it.
pub(super) fn remote_branch(
    stores: &Stores,
    target: &Candidate,
) -> Option<(RepositoryId, BranchName)> {
    stores.remote_branch(admit(target).ok()?.branch)
}

/// Checks both references and both grants of a target, the subject's or a sibling's.
fn admit(target: &Candidate) -> Result<Admitted<'_>, TargetProblem> {
    let (branch_key, branch) = match (&target.branch_key, &target.branch) {
        (Some(object_key), Some(branch)) => (object_key, branch),
        (Some(object_key), None) => {
            return Err(TargetProblem::GitBranchNotFound(GitBranchKey::from(
                object_key,
            )));
        }
        (None, _) => return Err(bad_reference("spec.gitBranchRef")),
    };
    let (provider_key, provider) = match (&target.provider_key, &target.provider) {
        (Some(object_key), Some(provider)) => (object_key, provider),
        (Some(object_key), None) => {
            return Err(TargetProblem::KubeProviderNotFound(KubeProviderKey::from(
                object_key,
            )));
        }
        (None, _) => return Err(bad_reference("spec.kubeProviderRef")),
    };
    let (holder, writers) = grants::of_git_branch(branch_key, branch);
    if let Admission::Refused(refusal) = admit_writer(&target.consumer, &holder, &writers) {
        return Err(TargetProblem::NotAuthorized(refusal));
    }
    let (holder, sources) = grants::of_kube_provider(provider_key, provider);
    match admit_source(&target.consumer, &holder, &sources) {
        Admission::Refused(refusal) => Err(TargetProblem::NotAuthorized(refusal)),
        Admission::Admitted(scope) => Ok(Admitted {
            applier_namespaces: admit_to_hub(target)?.unwrap_or_else(|| scope.namespaces.clone()),
            branch: branch_key,
            provider: (provider_key, provider),
            access: SourceAccess {
                consumer: target.consumer.clone(),
                holder,
                scope,
            },
        }),
    }
}

/// Returns the namespaces that the KubeProvider of `spec.appliers` grants, if the target names one.
fn admit_to_hub(target: &Candidate) -> Result<Option<NamespaceUnion>, TargetProblem> {
    if target
        .object
        .spec
        .appliers
        .as_ref()
        .is_none_or(|appliers| appliers.kube_provider_ref.is_none())
    {
        return Ok(None);
    }
    let key = super::applications::hub_of(&target.object)
        .ok_or_else(|| bad_reference("spec.appliers.kubeProviderRef"))?;
    let hub = target
        .hub
        .as_ref()
        .ok_or_else(|| TargetProblem::KubeProviderNotFound(KubeProviderKey::from(&key)))?;

    let (holder, sources) = grants::of_kube_provider(&key, hub);
    match admit_source(&target.consumer, &holder, &sources) {
        Admission::Refused(refusal) => Err(TargetProblem::NotAuthorized(refusal)),
        Admission::Admitted(scope) => Ok(Some(scope.namespaces)),
    }
}

/// Returns the namespaces in which the appliers of an admitted target may be listed.
pub(super) fn applier_namespaces(target: &Candidate) -> Option<NamespaceUnion> {
    admit(target)
        .ok()
        .map(|admitted| admitted.applier_namespaces)
}

fn bad_reference(field: &str) -> TargetProblem {
    TargetProblem::InvalidConfig(vec![format!("{field} is not a valid object reference")])
}

/// Returns the folder that a target owns. One that is not admitted owns none, unless an unreadable field may be why.
/// One with `spec.appliers` takes what the others leave.
pub(super) fn claim(target: &Candidate) -> Option<PathClaim> {
    if target.object.spec.appliers.is_some() {
        return None;
    }
    let is_decided =
        is_readable(target.object.as_ref()) && target.provider.as_deref().is_none_or(is_readable);
    let is_owner = match is_decided {
        true => is_admitted(target),
        false => branch_name(target).is_some() && !provider_denies(target),
    };
    let branch = target
        .branch_key
        .as_ref()
        .filter(|_| is_owner && !is_leaving(target.object.as_ref()))?;
    Some(PathClaim {
        target: TargetKey::from(&target.object_key),
        uid: uid(target.object.as_ref())?,
        created_at: created_at(target.object.as_ref()),
        branch: GitBranchKey::from(branch),
        path: FolderPath::new(&target.object.spec.path).ok()?,
    })
}
