//! Why a change waits or is not written.

use model::{CommitId, Culprit, IssueKind, Refusal, RefusalCode};
use serde::{Deserialize, Serialize};

/// Why a change is not written. Its serialized form is a stored format.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cause {
    /// A refusal code, or the reason why it is left out on purpose.
    pub reason: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub issue: Option<IssueKind>,
    /// What sets the field instead.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub culprit: Option<Culprit>,
    /// The commit of somebody else that stays instead of the edit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub yields_to: Option<CommitId>,
    pub message: String,
    pub remedy: String,
}

impl Cause {
    /// The reason of a change whose branch writer has stopped before it was pushed.
    pub const WRITER_STOPPED: &str = "WriterStopped";

    /// Returns the cause of one field of a refusal.
    pub fn of_field(refusal: &Refusal, culprit: Option<&Culprit>) -> Self {
        let mut cause = Self::from(refusal);
        if let Some(culprit) = culprit {
            let (message, _) = crate::for_editor::texts_of_culprit(culprit);
            cause.message = format!("{}; {message}", cause.message);
            cause.culprit = Some(culprit.clone());
        }
        cause
    }

    pub(crate) fn writer_stopped() -> Self {
        Self {
            reason: Self::WRITER_STOPPED.to_owned(),
            message: "the branch writer stopped before it confirmed a push of this change".to_owned(),
            remedy: "check the GitBranch; once it is ready, the change is written from the journal or by a resync".to_owned(),
            ..Self::default()
        }
    }

    pub fn is(&self, code: RefusalCode) -> bool {
        self.reason == code.as_str()
    }

    /// Returns whether the field has a credential, or may have.
    pub fn is_about_secrets(&self) -> bool {
        is_about_secrets(&self.reason)
    }
}

pub(crate) fn is_about_secrets(reason: &str) -> bool {
    matches!(reason, "PasswordWithheld" | "SubstitutedSecret")
}

/// Whether a reason means only that no application or file could be chosen for a new object.
pub(crate) fn is_unplaced(reason: &str) -> bool {
    matches!(
        reason,
        "AmbiguousLayout" | "AmbiguousTarget" | "UnrenderedPlacement" | "UnknownOrigin"
    )
}

impl From<&Refusal> for Cause {
    fn from(refusal: &Refusal) -> Self {
        let file = refusal.at.as_ref().map(|at| format!("{}: ", at.path));
        Self {
            reason: refusal.code.to_string(),
            issue: refusal.issue,
            culprit: None,
            yields_to: refusal.yields_to.clone(),
            message: file.unwrap_or_default() + &refusal.message,
            remedy: refusal.remedy.clone(),
        }
    }
}
