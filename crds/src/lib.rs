//! The ten kinds of `configbutler.ai/v1alpha3`.
//!
//! This crate has the Rust types that the reconcilers use, and generates the CRD schemas and the reference pages
//! from them. Validation that depends on another object is left to the reconcilers. Start with [`git_provider`],
//! [`git_branch`], [`kube_provider`], [`git_target`] and [`watch_rule`], then read [`grants`] and [`conditions`].

pub mod argocd_claim;
pub mod cluster_watch_rule;
pub mod commit_request;
pub mod flux_claim;
pub mod git_branch;
pub mod git_provider;
pub mod git_receiver;
pub mod git_target;
mod kind;
pub mod kube_provider;
pub mod watch_rule;

pub mod applier_claim;
mod columns;
pub mod conditions;
pub mod decode;
pub mod duration;
pub mod grants;
pub mod installed;
pub mod reference_pages;
pub mod references;
mod schema;
pub mod views;
mod words;
pub mod yaml;

use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;

pub use argocd_claim::ArgoCDClaim;
pub use cluster_watch_rule::ClusterWatchRule;
pub use commit_request::CommitRequest;
pub use duration::GoDuration;
pub use flux_claim::FluxClaim;
pub use git_branch::GitBranch;
pub use git_provider::GitProvider;
pub use git_receiver::GitReceiver;
pub use git_target::GitTarget;
pub use kind::Kind;
pub use kube_provider::KubeProvider;
pub use watch_rule::WatchRule;

/// The API group of every kind.
pub const GROUP: &str = "configbutler.ai";

/// The one version that is served and stored.
pub const VERSION: &str = "v1alpha3";

/// Label of our CRDs. The Go operator of the same name has CRDs of the same names.
pub const IMPLEMENTATION_LABEL: &str = "configbutler.ai/implementation";

/// The value of [`IMPLEMENTATION_LABEL`].
pub const IMPLEMENTATION: &str = "rust";

/// Annotation that requests a reconcile whenever its value changes.
pub const REQUESTED_AT: &str = "reconcile.configbutler.ai/requestedAt";

/// Annotation with the time at which a finished CommitRequest is deleted.
pub const DELETE_AFTER: &str = "configbutler.ai/delete-after";

/// Annotation with the UID under which a CommitRequest has finished. Unlike the status, it survives a backup.
pub const FINISHED_UID: &str = "configbutler.ai/finished-uid";

/// Finalizer of a GitBranch that has claimed its branch.
pub const GIT_BRANCH_FINALIZER: &str = "configbutler.ai/git-branch";

/// Finalizer of a FluxClaim that has claimed its Kustomization.
pub const FLUX_CLAIM_FINALIZER: &str = "configbutler.ai/flux-claim";

/// Finalizer of an ArgoCDClaim that has claimed its Application.
pub const ARGOCD_CLAIM_FINALIZER: &str = "configbutler.ai/argocd-claim";

/// The directory of the generated CRDs. Helm reads only files within the chart, so `crds/yaml` links to them.
pub const CHART_DIRECTORY: &str = "charts/gitops-reverser/crds";

/// Returns all ten kinds.
pub fn kinds() -> [Kind; 10] {
    [
        Kind::of::<GitProvider>(git_provider::COLUMNS),
        Kind::of::<GitBranch>(git_branch::COLUMNS),
        Kind::of::<KubeProvider>(kube_provider::COLUMNS),
        Kind::of::<GitTarget>(git_target::COLUMNS),
        Kind::of::<WatchRule>(watch_rule::COLUMNS),
        Kind::of::<ClusterWatchRule>(cluster_watch_rule::COLUMNS),
        Kind::of::<GitReceiver>(git_receiver::COLUMNS),
        Kind::of::<CommitRequest>(commit_request::COLUMNS),
        Kind::of::<FluxClaim>(flux_claim::COLUMNS),
        Kind::of::<ArgoCDClaim>(argocd_claim::COLUMNS),
    ]
}

/// Returns the CRDs of all kinds, as they are installed.
///
/// The derived `crd()` of a type is not the same: it has no columns and allows `null`.
pub fn all() -> Vec<CustomResourceDefinition> {
    kinds().iter().map(Kind::crd).collect()
}

/// Returns every generated file: its path from the root of the repository, and its content.
///
/// CommitRequest appears a second time on its own, because it is the one kind that a source cluster needs.
pub fn files() -> Vec<(String, String)> {
    let mut files: Vec<(String, String)> = all()
        .iter()
        .map(|crd| {
            (
                format!("{CHART_DIRECTORY}/{}.yaml", crd.spec.names.plural),
                yaml::print(crd),
            )
        })
        .collect();
    files.push((
        "crds/yaml/commitrequest-crd.yaml".to_owned(),
        yaml::print(&schema::crd::<CommitRequest>(commit_request::COLUMNS)),
    ));
    files
}
