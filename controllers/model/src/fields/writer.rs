//! Tells from managed fields whether a user or the applier caused a watch event.
//!
//! Changing a value takes it from its other owners, so the owner of a changed value is its writer. The newest manager
//! proves nothing: times have whole seconds, and an update that only removes fields records no manager.

use serde_json::{Map, Value};

use super::diff::within_containers;
use super::{FieldPath, Ownership, diff, injected};
use crate::applier::Writer;
use crate::edit::Edit;
use crate::object::DesiredObject;

/// Returns the writer of a new state, and what that writer changed. Returns `None` if nothing
/// changed, and no fields if the applier only took some over.
pub fn classify_change(
    before: Option<&DesiredObject>,
    after: &DesiredObject,
) -> Option<(Writer, Edit)> {
    let (writer, edit) = classify_content(before, after)?;
    let was_paused = before.is_some_and(DesiredObject::is_paused);
    let is_paused = match writer {
        // It has replaced the object, which ends the pause.
        Writer::Applier => was_paused && !after.is_paused(),
        _ => was_paused || after.is_paused(),
    };
    Some((if is_paused { Writer::Paused } else { writer }, edit))
}

fn classify_content(
    before: Option<&DesiredObject>,
    after: &DesiredObject,
) -> Option<(Writer, Edit)> {
    let is_same = |it: &&DesiredObject| {
        it.digest() == after.digest() && after.controlled_since(before).is_empty()
    };
    let (writer, fields) = match before.filter(is_same) {
        Some(_) => (Writer::User, Some(Vec::new())),
        None => classify_write(before, after),
    };
    if let Some(before) = before.filter(|_| fields.as_ref().is_some_and(Vec::is_empty)) {
        let is_applied = after.ownership().is_applied_since(&before.ownership());
        return is_applied.then(|| (Writer::Applier, Edit::of(after, fields)));
    }
    // Unlike an object of a snapshot, a user's copy of an applied object is an edit.
    let copy = after
        .applier()
        .filter(|_| writer.is_user())
        .map(|_| vec![FieldPath::default()]);
    let fields = fields.or(copy);
    if writer == Writer::Applier {
        return Some((writer, Edit::of(after, fields).applied(before, after)));
    }

    let own = after.keeping_injected(fields.as_deref());
    let edit = Edit::of(own.as_ref().unwrap_or(after), fields);
    Some((writer, edit.observed(before, after)))
}

/// Returns the writer of a new state and the fields that it changed; `None` for a new object. Both states must carry
/// their ownership.
pub fn classify_write(
    before: Option<&DesiredObject>,
    after: &DesiredObject,
) -> (Writer, Option<Vec<FieldPath>>) {
    let old_owners = before.map(DesiredObject::ownership).unwrap_or_default();
    let new_owners = after.ownership();
    let old = before.map_or_else(
        || Value::Object(Map::new()),
        DesiredObject::value_with_withheld,
    );
    let new = after.value_with_withheld();
    let mut difference = diff(&old, &new, &[&new_owners, &old_owners]);
    let fields = difference.fields.iter();
    let (set, removed): (Vec<_>, Vec<_>) = fields.partition(|field| field.get(&new).is_some());
    let old_time = old_owners.applied_at();
    let writer = if old_time.is_some() && new_owners.is_applied_since(&old_owners) {
        Writer::Applier
    } else if new_owners.may_be_migration(&old_owners, &set)
        // Argo CD applies on the client side, where a new order alone records no manager.
        || (difference.fields.is_empty() && difference.reordered.iter().any(|it| new_owners.argo_cd_owns(it)))
    {
        Writer::UnknownMigration
    } else if set
        .iter()
        .any(|field| new_owners.other_owner(field).is_some())
        || new_owners.has_new_string_data(&old_owners)
        || (old_time.is_some()
            && set
                .iter()
                .any(|field| new_owners.user_has_added_to(&old_owners, field)))
    {
        Writer::User
    } else if set.iter().any(|field| new_owners.applier_owns(field))
        || (old_time.is_none() && new_owners.has_applier())
        // An applier that sets nothing but the name may leave no entry.
        || (before.is_none() && after.applier().is_some() && new_owners.is_empty())
    {
        Writer::Applier
    } else if only_applied(&removed, &old_owners) {
        Writer::Unknown
    } else {
        Writer::User
    };

    if matches!(writer, Writer::User | Writer::Unknown) {
        injected::leave_out(
            &mut difference.fields,
            (after, &new),
            [&old_owners, &new_owners],
        );
    }
    let fields = within_containers(difference.all(), &after.id().type_id, [&old, &new]);
    (writer, before.map(|_| fields))
}

fn only_applied(fields: &[&FieldPath], owners: &Ownership) -> bool {
    fields.iter().any(|field| owners.applier_owns(field))
        && fields
            .iter()
            .all(|field| owners.other_owner(field).is_none())
}

/// Returns what is known about who deleted an object, given its last state. Appliers only delete what they applied.
pub fn classify_removal(last: &DesiredObject) -> Writer {
    if last.is_paused() {
        return Writer::Paused;
    }
    if last.applier().is_none() && !last.ownership().has_applier() {
        return Writer::User;
    }
    let value = Value::Object(last.value());
    let text = |map: &str, key: &str| value["metadata"][map][key].as_str();
    let forced =
        ["annotations", "labels"].map(|map| text(map, "kustomize.toolkit.fluxcd.io/force"));
    let options = text("annotations", "argocd.argoproj.io/sync-options").unwrap_or_default();
    let is_hook = ["argocd.argoproj.io/hook", "helm.sh/hook"].map(|key| text("annotations", key));
    if is_hook.iter().flatten().any(|hook| *hook != "Skip") {
        Writer::UnknownHook
    } else if forced
        .iter()
        .flatten()
        .any(|force| force.eq_ignore_ascii_case("enabled"))
        || options.contains("Force=true")
    {
        Writer::UnknownReplaceable
    } else {
        Writer::Unknown
    }
}
