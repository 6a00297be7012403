//! Leftovers as statuses and Events show them.

use crds::applier_claim::Leftover;

/// Converts a leftover that a status has recorded.
pub fn leftover_from_status(leftover: &Leftover) -> status_store::Leftover {
    status_store::Leftover {
        object: leftover.object.clone(),
        field: leftover.field.clone().unwrap_or_default(),
        manager: leftover.manager.clone().unwrap_or_default(),
    }
}

/// Converts a leftover that a branch writer has published.
pub fn leftover_for_status(leftover: &status_store::Leftover) -> Leftover {
    let present = |text: &String| Some(text.clone()).filter(|text| !text.is_empty());
    Leftover {
        object: leftover.object.clone(),
        field: present(&leftover.field),
        manager: present(&leftover.manager),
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
