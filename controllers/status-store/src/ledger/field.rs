//! What an edit has done to one field, and what has become of that in the cluster.

use model::FieldPath;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// The change of one field. Not `Debug`, so that no log gets it.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct EditedValue {
    pub field: FieldPath,
    pub old: Kept,
    pub new: Kept,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub place: Option<model::fields::Place>,
}

/// A value, as far as it may be kept.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Kept {
    Absent,
    Value(Value),
    /// It may be secret, is too large, or is not known.
    Masked,
}

/// What has taken the place of an edited value.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Standing {
    /// The applier has put the old value back.
    Reverted,
    /// A person has.
    Undone,
    /// Anybody has set another value.
    Replaced,
}

impl Kept {
    /// Returns `None` if that is not known.
    fn is(&self, live: Option<&Value>) -> Option<bool> {
        match self {
            Self::Absent => Some(live.is_none()),
            Self::Value(value) => Some(live == Some(value)),
            Self::Masked => None,
        }
    }

    pub(crate) fn bytes(&self) -> usize {
        match self {
            Self::Value(Value::String(text)) => text.len(),
            Self::Value(other) => other.to_string().len(),
            Self::Absent | Self::Masked => 0,
        }
    }
}

impl EditedValue {
    /// Returns its standing after a later write of the field; `None` if the edited value is live.
    pub(crate) fn after(
        &self,
        live: Option<&Value>,
        is_by_person: bool,
        is_deployed: bool,
    ) -> Option<Standing> {
        match (self.new.is(live), self.old.is(live)) {
            (Some(true), _) => None,
            (_, Some(true)) if is_by_person => Some(Standing::Undone),
            (_, Some(true)) => Some(Standing::Reverted),
            _ if is_by_person => Some(Standing::Replaced),
            // The applier may have brought the edit back.
            (None, _) => None,
            // Until it has the commit, it can only apply what Git had before.
            (Some(false), None) if !is_deployed => Some(Standing::Reverted),
            (Some(false), _) => Some(Standing::Replaced),
        }
    }
}
