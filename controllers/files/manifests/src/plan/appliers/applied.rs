//! Keeps an object that an applier manages from getting a second document in a shared folder.

use model::{Edit, FieldPath, Filler};

use crate::plan::omission::Omission;
use crate::plan::outcome::Decision;
use crate::plan::pass::Pass;
use crate::plan::refuse;

impl Pass<'_, '_> {
    /// Leaves out an applied object that does not come from a document of the folder, and refuses a user's edit of it.
    pub(in crate::plan) fn exclude_applied(
        &self,
        id: &model::ResourceId,
        object: &Edit,
    ) -> Option<Decision> {
        let owner = object.applier()?;
        let is_other = object.other_applier().is_some();
        if !is_other && (self.policy.sharing.is_none() || self.folder.contains(id)) {
            return None;
        }
        if !is_edit(object) || (is_other && self.policy.applications().is_some()) {
            if !is_other
                && self.policy.is_working_copy
                && self.deployed.component_objects().contains_key(id)
            {
                return Some(Decision::NoChange);
            }
            let omitted = self.leave_out_unknown(object).filter(|_| !is_other);
            let why = Omission::OtherApplier(owner.clone());
            return Some(omitted.unwrap_or(Decision::LeftOut { why }));
        }
        let mut refusal = refuse::applied_elsewhere(object, owner);
        if let Some(closed) = self.refuse_closed_applier(owner).filter(|_| !is_other) {
            (refusal.message, refusal.remedy) =
                (format!("{id}: {}", closed.message), closed.remedy);
            // So the settings of its applier may take the edit.
            refusal.issue = closed.issue;
        } else if let Some((at, is_missing)) = self.folder.unresolved(id, &object.served().kind)
            && !is_other
        {
            refusal.remedy = refuse::unresolved_namespace(id, at.clone(), is_missing).remedy;
            refusal.at = Some(at);
        }
        Some(Decision::refused(refusal))
    }
}

/// Whether a user has changed the object.
pub(in crate::plan) fn is_edit(object: &Edit) -> bool {
    edited_fields(object).next().is_some()
}

/// Returns the fields that a user has changed. Those that an autoscaler set do not count.
pub(in crate::plan) fn edited_fields(object: &Edit) -> impl Iterator<Item = &FieldPath> {
    let is_scaled = |field: &FieldPath| {
        object.filled().iter().any(|filled| {
            let keys: Vec<&str> = filled.path.iter().map(String::as_str).collect();
            matches!(filled.by, Filler::Autoscaler { .. }) && FieldPath::of_keys(&keys) == *field
        })
    };
    let changed = object.changed_fields().unwrap_or_default().iter();
    changed.filter(move |field| !is_scaled(field))
}
