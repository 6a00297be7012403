//! The outcome of one change, as a branch writer reports it.

use std::collections::BTreeSet;
use std::sync::Arc;

use model::{
    Author, Collection, CommitId, Edit, IssueKind, Millis, Operation, ResourceId, ServedType,
    TargetKey,
};

use crate::EditedValue;

/// The state of a change. It replaces the earlier report with the same id. Only its [`EditReport`] has values of an object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ChangeReport {
    /// Grows with each change and snapshot that one branch writer takes.
    pub id: u64,
    pub target: TargetKey,
    pub subject: ChangeSubject,
    pub served: Arc<ServedType>,
    /// The resourceVersion of the change or snapshot.
    pub resource_version: String,
    pub author: Author,
    /// The applier that the object's labels or annotations name.
    pub applier: Option<model::ApplierOwner>,
    /// Where an edit of chart output is written.
    pub values_file: Option<model::RepoPath>,
    /// The first of the changed fields, in their display form. Empty for the whole object, or until they are known.
    pub fields: Vec<String>,
    /// When the branch writer accepted it, in wall time.
    pub at: Millis,
    pub state: ChangeState,
    /// Why a pending change waits for somebody to act.
    pub held_by: Option<Arc<Cause>>,
    /// Set for a change of one object under `capture: Edits`.
    pub edit: Option<EditReport>,
}

/// What is reported to an editor beyond the state of a change.
#[derive(Clone, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct EditReport {
    pub uid: Option<model::Uid>,
    /// Whether the object's namespace has nothing to do with the target.
    pub is_unrelated: bool,
    /// The lines that it has changed, with secrets masked. Empty while it is pending.
    pub diff: String,
    /// The changed fields whose names are not secret.
    pub values: Vec<EditedValue>,
    /// Whether those are all of them.
    pub has_all_fields: bool,
    /// The objects in its namespace that its Helm value changes too.
    pub side_effects: Vec<String>,
}

impl std::fmt::Debug for EditReport {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("EditReport")
    }
}

/// A write of an object by anybody, which may end the earlier edits of its fields.
#[derive(Debug, Clone)]
pub struct LaterWrite {
    pub target: TargetKey,
    pub object: ResourceId,
    pub resource_version: String,
    /// `None` for a deletion.
    pub edit: Option<Arc<Edit>>,
    pub is_by_person: bool,
}

/// The objects for which a pushed commit has added a document.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AddedDocuments {
    pub target: TargetKey,
    pub commit: CommitId,
    pub objects: BTreeSet<ResourceId>,
}

/// What was changed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ChangeSubject {
    Object(ResourceId, Operation),
    Snapshot(Collection),
}

/// Every state but `Pending` is a change's last report.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ChangeState {
    Pending,
    /// The branch has it in this commit.
    Pushed(CommitId),
    /// Git already matches.
    Unchanged,
    NotWritten {
        cause: Arc<Cause>,
        /// The commit that has the rest of it, if a part was written.
        commit: Option<CommitId>,
    },
    /// It is an applier's write, another target takes it, or it repeats another change. Views do not list it.
    Ignored,
}

/// Why a change is not written.
#[derive(Debug, Clone, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Cause {
    /// A refusal code, or the reason why it is left out on purpose.
    pub reason: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub issue: Option<IssueKind>,
    /// The field that is refused, if the cause is about one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub field: Option<String>,
    /// Whether it is that of several edits of one object, which were planned together.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_of_several: bool,
    /// The commit of somebody else that stays instead of the edit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub yields_to: Option<model::CommitId>,
    pub message: String,
    pub remedy: String,
}

/// Whether a reason means only that no application or file could be chosen for a new object.
pub(crate) fn is_unplaced(reason: &str) -> bool {
    matches!(
        reason,
        "AmbiguousLayout" | "AmbiguousTarget" | "UnrenderedPlacement" | "UnknownOrigin"
    )
}

impl From<&model::Refusal> for Cause {
    fn from(refusal: &model::Refusal) -> Self {
        let file = refusal.at.as_ref().map(|at| format!("{}: ", at.path));
        Self {
            reason: refusal.code.to_string(),
            issue: refusal.issue,
            field: refusal.at.as_ref().and_then(|at| at.field.clone()),
            is_of_several: false,
            yields_to: refusal.yields_to.clone(),
            message: file.unwrap_or_default() + &refusal.message,
            remedy: refusal.remedy.clone(),
        }
    }
}
