//! The part of a `BranchStatus` that says how far a target's changes have their results.

use model::Scope;
use schemars::JsonSchema;
use serde::Serialize;
use status_store::TargetView;

/// Everything up to here is pushed or reported, and compared with Git. The GitTarget's status follows within seconds.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Processed {
    /// The tip of the branch, or with pull requests of its parent. Absent while that does not exist.
    #[serde(skip_serializing_if = "Option::is_none")]
    commit: Option<String>,
    /// The oldest of the commits that the folder's appliers were last read to have applied.
    #[serde(skip_serializing_if = "Option::is_none")]
    applied_commit: Option<String>,
    /// Every collection that has had a snapshot.
    collections: Vec<Collection>,
}

/// The objects of one watch.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct Collection {
    /// The type, as RESOURCE or RESOURCE.GROUP.
    resource: String,
    /// Absent for all namespaces, and for a cluster-scoped type.
    #[serde(skip_serializing_if = "Option::is_none")]
    namespace: Option<String>,
    /// The label selector, if there is one.
    #[serde(skip_serializing_if = "Option::is_none")]
    selector: Option<String>,
    /// Each change up to this version has its result. It only moves with the collection's own events, and is absent at first.
    #[serde(skip_serializing_if = "Option::is_none")]
    resource_version: Option<String>,
}

impl Processed {
    /// Returns `None` until the target has been without work once.
    pub(crate) fn of(processed: &status_store::Processed, target: &TargetView) -> Option<Self> {
        let collection = |key: &model::Collection| Collection {
            resource: key.type_id.to_string(),
            namespace: match &key.scope {
                Scope::Namespace(namespace) => Some(namespace.to_string()),
                Scope::Cluster | Scope::AllNamespaces => None,
            },
            selector: (!key.selector.selects_all()).then(|| key.selector.to_string()),
            resource_version: processed.versions.get(key).map(u64::to_string),
        };
        (*processed != status_store::Processed::default()).then(|| Self {
            commit: processed.commit.as_ref().map(ToString::to_string),
            applied_commit: processed.applied_commit.as_ref().map(ToString::to_string),
            collections: target.collections.keys().map(collection).collect(),
        })
    }
}
