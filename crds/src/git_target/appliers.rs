//! The settings in `spec.appliers`.

use kube::core::Rule;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::references::NamespacedReference;
use crate::words::words;

/// The Kustomizations and Applications whose files a target writes.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(extend("x-kubernetes-validations" = [
    Rule::new("!has(self.kubeProviderRef) || has(self.cluster)")
        .message("kubeProviderRef needs cluster, which says how the appliers name the source cluster"),
]))]
pub struct Appliers {
    /// Kustomizations, Applications, ApplicationSets and ResourceSets, as NAMESPACE/NAME; * matches any text. They are
    /// covered with their descendants. Whoever may create or change one of them can change any file of the folder.
    #[schemars(
        length(min = 1, max = 1000),
        inner(length(max = 317), pattern(r"^[-a-z0-9*]+/[-a-z0-9.*]+$"))
    )]
    pub roots: Vec<String>,
    /// The KubeProvider of the management cluster in which they run. Its allowedGitTargets must grant their
    /// namespaces. Defaults to the source cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kube_provider_ref: Option<NamespacedReference>,
    /// How they name the source cluster: names or servers of Argo CD destinations, or Flux kubeConfig Secrets.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 16), inner(length(min = 1, max = 2048)))]
    pub cluster: Option<Vec<String>>,
    /// Also watches every namespaced kind that a covered applier deploys, except Secrets and appliers; {} is enough.
    /// Edits of the other deployed objects are reported.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub watch: Option<InventoryWatch>,
    /// The other roots that may change along with this cluster, each by its directory, its document or its values file
    /// in the repository. A directory also names every root below it. Without an entry, a file that another root reads
    /// is not written.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 256), inner(length(min = 1, max = 1024)))]
    pub shared_with: Option<Vec<String>>,
    /// The other branches of the repository that get no merges from this one. What an applier deploys from one of them
    /// does not count as a reader of this branch's files. init finds them in the history.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 256), inner(length(min = 1, max = 255)))]
    pub separate_branches: Option<Vec<String>>,
    /// The other branches of the repository that get merges from this one. What an applier deploys from one of them
    /// counts as a reader of this branch's files. init finds them in the history.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 256), inner(length(min = 1, max = 255)))]
    pub promoted_branches: Option<Vec<String>>,
    /// The files that a tool writes from another file. No commit changes only such a file. init finds them in the
    /// history; give a file -linguist-generated in .gitattributes if people edit it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 1000))]
    pub generated_files: Option<Vec<GeneratedFile>>,
    /// Where an edit may be written. Defaults to Basic.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub routes: Option<Routes>,
    /// Admits CommitRequests from every namespace that the KubeProvider grants. They commit only their creator's
    /// edits, and never make an empty commit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub allow_saves: Option<bool>,
}

/// A path from the top of the repository, none of whose parts is empty, `.` or `..`.
const FILE_PATH: &str =
    r"^(\.?[^/.\\\x00-\x1f][^/\\\x00-\x1f]*/)*\.?[^/.\\\x00-\x1f][^/\\\x00-\x1f]*$";

/// A file that a tool writes from another one.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct GeneratedFile {
    /// Its path from the top of the repository.
    #[schemars(length(max = 1024), pattern(FILE_PATH))]
    pub path: String,
    /// The path of the file that people edit instead.
    #[schemars(length(max = 1024), pattern(FILE_PATH))]
    pub source: String,
    /// Lets an edit change a line in both files, if the source has that line once and the new value has only letters,
    /// digits and ._:/@+-. Whoever may edit the objects then changes a file that a pipeline runs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub edit_source: Option<bool>,
}

/// Which kinds of the appliers' inventories are watched without a rule.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct InventoryWatch {
    /// The namespaces to watch. Defaults to all that the KubeProvider grants.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(
        length(min = 1, max = 256),
        inner(length(max = 63), pattern(r"^[a-z0-9]([-a-z0-9]*[a-z0-9])?$"))
    )]
    pub namespaces: Option<Vec<String>>,
    /// Includes the cluster-scoped kinds that the KubeProvider grants in clusterResources.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cluster_scoped: Option<bool>,
    /// Includes some fields of the Applications and OCIRepositories that appliers leaves out: versions, images, and the
    /// Helm values that Git already sets.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub versions: Option<bool>,
    /// Includes Kustomizations with their sources, Applications, ApplicationSets and AppProjects. Whoever may edit
    /// or create one can then change what is deployed for good.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub appliers: Option<bool>,
}

words! {
    /// Where an edit may be written.
    pub enum Routes {
        /// To documents, overlays and Helm values.
        Basic = "Basic",
        /// Also to what gives an applier its settings, and to a template of a chart that no other release uses.
        All = "All",
    }
}
