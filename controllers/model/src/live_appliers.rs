//! What a cluster shows of the deployments of a branch. The crate `deployed` adds those that only Git shows.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::{ApplierBuild, ApplierOwner, FolderPath, RepoPath};

/// The live appliers that read files of the branch, whichever cluster they deploy to.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LiveAppliers {
    pub builds: Vec<ApplierBuild>,
    pub releases: Vec<ChartRelease>,
    /// Those that have deployed appliers to the cluster in which they run themselves.
    pub parents: BTreeSet<ApplierOwner>,
    /// The parameters of those that deploy appliers to any cluster.
    #[serde(skip)]
    pub parameters: BTreeMap<ApplierOwner, Parameters>,
    /// The applier that has deployed each applier and HelmRelease, itself or through a set.
    #[serde(skip)]
    pub parent_of: BTreeMap<ApplierOwner, ApplierOwner>,
    /// The Applications of each ApplicationSet, by its name, if all of them are among these appliers.
    #[serde(skip)]
    pub generated_by: BTreeMap<String, Vec<ApplierOwner>>,
    /// The variable sources of the Kustomizations that deploy something else than the branch. `None` may be any.
    #[serde(skip)]
    pub foreign_variable_sources: BTreeSet<Option<String>>,
    #[serde(default)]
    pub layout: RepositoryLayout,
    /// Whether all appliers were listed, as opposed to those of one folder.
    pub is_complete: bool,
    /// The value of `spec.appliers.sharedWith`.
    pub shared_with: Vec<String>,
    /// Whether `spec.appliers.routes` is `All`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub takes_all_routes: bool,
}

/// What the history of a repository shows, and its newest commit does not. `init` stores that in the target.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RepositoryLayout {
    pub generated_files: Vec<GeneratedFile>,
    /// The branches that get no merges from the target's.
    pub separate_branches: BTreeSet<String>,
    /// Those that do, or may.
    pub promoted_branches: BTreeSet<String>,
}

/// A file that a tool writes from another one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct GeneratedFile {
    pub path: RepoPath,
    pub source: RepoPath,
    /// Whether an administrator lets an edit change a line of both.
    pub edits_source: bool,
}

/// What an Application with a chart reads from the branch.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChartRelease {
    pub owner: ApplierOwner,
    /// `None` for a chart from elsewhere.
    pub chart: Option<FolderPath>,
    /// Lowest first. A `*` stands for any text.
    pub values_files: Vec<RepoPath>,
    pub name: String,
    pub namespace: String,
}

/// A Kustomization's `postBuild`, or an Application's `helm`. It may hold passwords, so it is neither printed nor stored.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Parameters(pub Value);

impl fmt::Debug for Parameters {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Parameters")
    }
}
