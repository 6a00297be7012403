//! Grants of the CRD types.
//!
//! An entry that does not parse was stored before its rule existed, or by a server that does not enforce
//! it. It grants nothing: a grant may fail closed, never open.

use crds::grants as crd;
use crds::grants::NamespacesFrom;
use crds::{GitBranch, GitProvider, KubeProvider};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use model::{GitBranchKey, GitProviderKey, KubeProviderKey, Namespace, ObjectName};
use policy::grants::{SourceGrantScope, SourceScope, admit_source, admit_writer};
use policy::{
    ApplierGrant, BranchGrant, BranchPattern, ClusterResource, Consumer, ConsumerNamespaces, Grant,
    GrantHolder, NamespaceScope, SourceGrant, WriterGrant,
};

use crate::selectors;

/// Returns the grants of a GitProvider and their description for messages. An absent list admits nobody.
pub fn of_git_provider(
    key: impl Into<GitProviderKey>,
    provider: &GitProvider,
) -> (GrantHolder, Vec<BranchGrant>) {
    let key = key.into();
    let grants = provider.spec.allowed_git_branches.iter().flatten();
    let grants = grants.filter_map(|grant| {
        let patterns = grant.branch_patterns.iter();
        let scope = patterns
            .filter_map(|text| BranchPattern::parse(text).ok())
            .collect();
        Some(Grant {
            consumers: consumers(&grant.consumer_namespaces)?,
            scope,
        })
    });
    (
        holder(
            "GitProvider",
            key.namespace,
            key.name,
            "spec.allowedGitBranches",
        ),
        grants.collect(),
    )
}

/// Returns the grants of a GitBranch and their description for messages. An absent list means the API server's default.
pub fn of_git_branch(
    key: impl Into<GitBranchKey>,
    branch: &GitBranch,
) -> (GrantHolder, Vec<WriterGrant>) {
    let key = key.into();
    let grants = match &branch.spec.allowed_git_targets {
        None => vec![Grant {
            consumers: ConsumerNamespaces::Same,
            scope: (),
        }],
        Some(grants) => grants
            .iter()
            .filter_map(|grant| {
                Some(Grant {
                    consumers: consumers(&grant.consumer_namespaces)?,
                    scope: (),
                })
            })
            .collect(),
    };
    (
        holder(
            "GitBranch",
            key.namespace,
            key.name,
            "spec.allowedGitTargets",
        ),
        grants,
    )
}

/// Returns the source grants of a KubeProvider and their description for messages. An absent list means the default.
pub fn of_kube_provider(
    key: impl Into<KubeProviderKey>,
    provider: &KubeProvider,
) -> (GrantHolder, Vec<SourceGrant>) {
    let key = key.into();
    let grants = match &provider.spec.allowed_git_targets {
        None => {
            let own = SourceGrantScope {
                namespaces: vec![NamespaceScope::ConsumerNamespace],
                cluster_resources: Vec::new(),
            };
            vec![Grant {
                consumers: ConsumerNamespaces::Same,
                scope: own,
            }]
        }
        Some(grants) => grants.iter().filter_map(source_grant).collect(),
    };
    (
        holder(
            "KubeProvider",
            key.namespace,
            key.name,
            "spec.allowedGitTargets",
        ),
        grants,
    )
}

/// Returns the applier grants of a KubeProvider and their description for messages. An absent list means the default.
pub fn of_kube_provider_for_claims(
    key: impl Into<KubeProviderKey>,
    provider: &KubeProvider,
) -> (GrantHolder, Vec<ApplierGrant>) {
    let key = key.into();
    let convert = |grant: &crd::ApplierGrant| {
        let namespaces = grant.applier_namespaces.iter();
        Some(Grant {
            consumers: consumers(&grant.consumer_namespaces)?,
            scope: namespaces
                .filter_map(|text| NamespaceScope::parse(text).ok())
                .collect(),
        })
    };
    let grants = match &provider.spec.allowed_applier_claims {
        None => vec![Grant {
            consumers: ConsumerNamespaces::Same,
            scope: vec![NamespaceScope::ConsumerNamespace],
        }],
        Some(grants) => grants.iter().filter_map(convert).collect(),
    };
    (
        holder(
            "KubeProvider",
            key.namespace,
            key.name,
            "spec.allowedApplierClaims",
        ),
        grants,
    )
}

/// Returns whether a GitTarget may write through a GitBranch.
pub fn admits_target(branch: &GitBranch, target: &Consumer) -> bool {
    key_of(&branch.metadata, GitBranchKey::new).is_some_and(|key| {
        let (holder, grants) = of_git_branch(key, branch);
        admit_writer(target, &holder, &grants).admitted().is_some()
    })
}

/// Returns what a GitTarget may mirror through a KubeProvider, if that admits it.
pub fn granted_sources(provider: &KubeProvider, target: &Consumer) -> Option<SourceScope> {
    let key = key_of(&provider.metadata, KubeProviderKey::new)?;
    let (holder, grants) = of_kube_provider(key, provider);
    admit_source(target, &holder, &grants).admitted().cloned()
}

/// Returns the namespaces in which a GitTarget may hold appliers through a KubeProvider.
pub fn granted_appliers(provider: &KubeProvider, target: &Consumer) -> policy::NamespaceUnion {
    let granted = key_of(&provider.metadata, KubeProviderKey::new).and_then(|key| {
        let (holder, grants) = of_kube_provider_for_claims(key, provider);
        policy::grants::applier_namespaces(target, &holder, &grants)
            .admitted()
            .cloned()
    });
    granted.unwrap_or_default()
}

fn key_of<K>(metadata: &ObjectMeta, new: fn(Namespace, ObjectName) -> K) -> Option<K> {
    let namespace = Namespace::new(metadata.namespace.as_deref()?).ok()?;
    let name = ObjectName::new(metadata.name.as_deref()?).ok()?;
    Some(new(namespace, name))
}

fn holder(
    kind: &'static str,
    namespace: Namespace,
    name: ObjectName,
    field: &'static str,
) -> GrantHolder {
    GrantHolder {
        kind,
        namespace,
        name,
        field,
    }
}

fn source_grant(grant: &crd::SourceGrant) -> Option<SourceGrant> {
    let namespaces = grant.source_namespaces.iter().flatten();
    let types = grant.cluster_resources.iter().flatten();
    let scope = SourceGrantScope {
        namespaces: namespaces
            .filter_map(|text| NamespaceScope::parse(text).ok())
            .collect(),
        cluster_resources: types.map(|text| ClusterResource::parse(text)).collect(),
    };
    Some(Grant {
        consumers: consumers(&grant.consumer_namespaces)?,
        scope,
    })
}

/// Returns the namespaces that a grant is for; `None` if they are invalid.
pub fn consumers(consumers: &crd::ConsumerNamespaces) -> Option<ConsumerNamespaces> {
    match consumers.from {
        NamespacesFrom::Same => Some(ConsumerNamespaces::Same),
        NamespacesFrom::All => Some(ConsumerNamespaces::All),
        NamespacesFrom::Names => {
            let names = consumers.names.iter().flatten();
            let names = names.filter_map(|name| Namespace::new(name.as_str()).ok());
            Some(ConsumerNamespaces::Names(names.collect()))
        }
        NamespacesFrom::Selector => {
            let selector = selectors::namespaces(consumers.selector.as_ref()?).ok()?;
            Some(ConsumerNamespaces::Selector(selector))
        }
    }
}
