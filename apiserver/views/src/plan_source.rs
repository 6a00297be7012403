//! The interface to the planner, for target data that is not in the status store.

use std::sync::Arc;

pub use crds::views::placement::{Action, FileAction};
use model::{Collection, CommitId, RepoPath, ResourceId, ServedType, TargetKey, TypeId};
use serde_json::{Map, Value};
use status_store::{Explanation, Explanations};

/// Plans what a target would write, and writes nothing.
pub trait PlanSource: Send + Sync {
    /// Returns every target, also those that cannot be planned.
    fn targets(&self) -> Vec<TargetKey>;

    /// Returns what the rules of a target select, or `None` if it is neither mirrored nor suspended.
    fn collections(&self, target: &TargetKey) -> Option<Vec<Collection>>;

    /// Says why the rules of a target select nothing, or less than they name.
    fn omissions(&self, target: &TargetKey) -> Vec<String>;

    /// Says whether a target mirrors the cluster that serves the views.
    fn mirrors_own_cluster(&self, target: &TargetKey) -> bool;

    /// Says whether it does that under `capture: Edits`, so that its editors read the views in their own namespaces.
    fn has_local_editors(&self, target: &TargetKey) -> bool;

    /// Says whether the KubeProvider's grants let a target mirror an object.
    fn is_granted(&self, target: &TargetKey, id: &ResourceId) -> bool;

    /// Returns a type as the cluster of a target serves it.
    fn served(&self, target: &TargetKey, type_id: &TypeId) -> Option<ServedType>;

    /// Returns the branch writer's explanations for the refusals of a target.
    fn explanations(&self, target: &TargetKey) -> Option<Arc<Explanations>>;

    /// Computes a plan. Blocks while it reads the source cluster and the local store.
    ///
    /// # Errors
    /// Fails if the cluster or branch cannot be read, or the manifest is invalid.
    fn plan(&self, target: &TargetKey, request: &PlanRequest) -> Result<Plan, PlanError>;

    /// Frees what was kept for further requests and has not been used for a while.
    fn expire(&self);
}

/// A request to the planner.
pub enum PlanRequest {
    /// Everything that the rules select, without diffs.
    All,
    /// One live object, or its document if the rules select no such object.
    Live(ResourceId),
    /// A manifest, as if it were the live object.
    Upsert(Map<String, Value>),
    /// The deletion of the object that a manifest names.
    Delete(Map<String, Value>),
}

/// The reason a plan could not be computed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PlanError {
    /// The cluster or the branch cannot be read at the moment.
    Unavailable(String),
    /// The submitted manifest is invalid.
    InvalidManifest(String),
}

/// The result of planning.
#[derive(Default)]
pub struct Plan {
    /// The commit that it was planned on; `None` in an empty repository.
    pub commit: Option<CommitId>,
    /// The result for each object.
    pub objects: Vec<Planned>,
}

/// The planned result for one object.
pub struct Planned {
    /// The object.
    pub id: ResourceId,
    /// Its type.
    pub served: Arc<ServedType>,
    /// What happens to its document.
    pub action: Action,
    /// The main file.
    pub path: Option<RepoPath>,
    /// The files that change.
    pub files: Vec<(RepoPath, FileAction)>,
    /// What chose the path of a new document, and the template if there is one.
    pub placement: Option<(&'static str, Option<String>)>,
    /// The reason and the message, where the object or a part of it is not written.
    pub why: Option<(&'static str, String)>,
    /// The unified diff; empty for [`PlanRequest::All`].
    pub diff: String,
    /// The details of a refusal; `None` for [`PlanRequest::All`].
    pub refusal: Option<Box<Explanation>>,
    /// Whether the answer depends on what the document in Git says.
    pub compares_content: bool,
}

impl Planned {
    /// Creates a result with only the action set.
    pub fn new(id: ResourceId, served: Arc<ServedType>, action: Action) -> Self {
        Self {
            id,
            served,
            action,
            path: None,
            files: Vec::new(),
            placement: None,
            why: None,
            diff: String::new(),
            refusal: None,
            compares_content: false,
        }
    }
}
