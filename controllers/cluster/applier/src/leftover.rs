//! Leftovers as statuses and Events show them.

use crds::applier_claim::Leftover;
use model::applier::KeptBy;
use model::{ResourceId, pause};

/// Converts a leftover that a status has recorded. Returns `None` if it names no object.
pub fn leftover_from_status(leftover: &Leftover) -> Option<status_store::Leftover> {
    Some(status_store::Leftover {
        object: ResourceId::parse(&leftover.object)?,
        field: leftover.field.clone().unwrap_or_default().into(),
        kept_by: match leftover.manager.as_deref() {
            None | Some("") => KeptBy::Unknown,
            Some(pause::FIELD_MANAGER) => KeptBy::Pause,
            Some(manager) => KeptBy::Manager(manager.to_owned()),
        },
    })
}

/// Converts a leftover that a branch writer has published.
pub fn leftover_for_status(leftover: &status_store::Leftover) -> Leftover {
    Leftover {
        object: leftover.object.to_string(),
        field: Some(leftover.field.to_string()).filter(|field| !field.is_empty()),
        manager: match &leftover.kept_by {
            KeptBy::Unknown => None,
            KeptBy::Manager(manager) => Some(manager.clone()),
            KeptBy::Pause => Some(pause::FIELD_MANAGER.to_owned()),
        },
    }
}

/// Returns the message of a leftover's Event.
pub fn describe_leftover(leftover: &Leftover) -> String {
    let subject = match &leftover.field {
        Some(field) => format!("{field} of {}", leftover.object),
        None => leftover.object.clone(),
    };
    let manager = leftover.manager.as_ref();
    let manager = manager.map(|manager| format!(" under field manager \"{manager}\""));
    format!(
        "{subject} was removed in Git and is still in the cluster{}; remove it there too, or restore it in Git",
        manager.unwrap_or_default()
    )
}
