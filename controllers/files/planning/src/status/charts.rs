//! The output of a chart has no document. Only a plan compares it with its release, so this decides when one is needed.

use model::capture::Origin;
use model::fields::{Ownership, diff};
use model::{ApplierOwner, Author, Capture, DesiredObject, FieldPath};

use super::sides::Sides;
use crate::charts::emptied;

/// Returns whether an object without a document may be a chart's, and an editor is among its field managers.
pub fn is_edited_output(object: &DesiredObject, capture: &Capture) -> bool {
    let is_editor = |manager: &&str| {
        !matches!(*manager, "helm" | "helm.exe")
            && capture.writer(&Author::Operator, Some(manager)) == Origin::Editor
    };
    may_be_output(object, capture)
        && object
            .ownership()
            .managers(&FieldPath::default())
            .iter()
            .any(is_editor)
}

/// Returns whether such an object has an editor's field that its release does not set.
pub fn has_unreleased_edit(object: &DesiredObject, capture: &Capture) -> bool {
    let owners = object.ownership();
    let is_editors = |field: &FieldPath| {
        capture.origin(&Author::Operator, object, &owners, field) == Origin::Editor
    };
    is_edited_output(object, capture) && unapplied_values(object, &owners).iter().any(is_editors)
}

/// Returns the single values that only others than the applier own.
pub(super) fn unapplied_values(object: &DesiredObject, owners: &Ownership) -> Vec<FieldPath> {
    let value = object.value().into();
    let mut fields = diff(&emptied(&value), &value, &[owners]).fields;
    fields.retain(|field| owners.other_owner(field).is_some());
    fields
}

fn may_be_output(object: &DesiredObject, capture: &Capture) -> bool {
    let is_kustomizations = matches!(object.applier(), Some(ApplierOwner::Flux { .. }));
    capture.helm.is_some()
        && object.other_applier().is_none()
        && !is_kustomizations
        && (object.applier().is_some() || crate::charts::is_installed(object))
}

/// What the applier's progress means for an object without a document.
#[derive(Default)]
pub(super) struct Output {
    /// Whether a commit that is not applied yet may change an editor's field of it.
    pub(super) is_waiting: bool,
    pub(super) needs_plan: bool,
}

impl Output {
    pub(super) fn of(
        sides: &Sides<'_>,
        live: &DesiredObject,
        has_note: bool,
        capture: &Capture,
    ) -> Self {
        let subject = sides.subject;
        if !may_be_output(live, capture) {
            return Self::default();
        }
        if sides.applied.document.is_none() {
            return Self {
                is_waiting: false,
                needs_plan: subject.was_waiting && (has_note || has_unreleased_edit(live, capture)),
            };
        }

        let is_first = subject.had_document.is_none();
        Self {
            is_waiting: has_note
                || subject.was_waiting
                || (is_first && is_edited_output(live, capture)),
            needs_plan: false,
        }
    }
}
