//! Judges another document for an applier, by what its build deploys with it.

use deployed::{Change, Output};
use kustomize::order;
use model::FieldPath;
use model::fields::diff_by_name;

use super::ObjectEdit;

#[derive(PartialEq)]
pub(crate) enum Verdict {
    Verified,
    /// It gives the edit, and more.
    ChangesMore,
    Missed,
}

/// Requires that some fields of an edit arrive, and that every other change is allowed.
pub(crate) fn verify(
    (edit, fields): (&ObjectEdit, &[FieldPath]),
    [before, after]: [&Output; 2],
    allows: &mut dyn FnMut(&Change) -> bool,
) -> Verdict {
    let changes = after.changes_since(before);
    let has_same_objects = changes
        .iter()
        .all(|it| it.old.is_some() && it.new.is_some());
    let both = edit.find_in(before).zip(edit.find_in(after));
    let Some((old, new)) = both
        .filter(|_| has_same_objects)
        .map(|(old, new)| (old.value, new.value))
    else {
        return Verdict::Missed;
    };
    let (was_open, is_open) = (edit.open_in(&old), edit.open_in(&new));
    let overlaps = |all: &[FieldPath], field: &FieldPath| all.iter().any(|it| it.overlaps(field));
    if is_open.iter().any(|field| overlaps(fields, field)) {
        return Verdict::Missed;
    }

    // Only the edited fields of the object may change, apart from the order of a list that has none.
    let mut rest = new.clone();
    order::keep_order(&old, &mut rest);
    let mut changed = diff_by_name(&old, &rest).into_iter();
    let is_exact = changed.all(|it| overlaps(&was_open, &it) && !overlaps(&is_open, &it));

    let is_edit = |change: &Change| is_exact && change.new.as_ref() == Some(&new);
    match changes.iter().all(|it| is_edit(it) || allows(it)) {
        true => Verdict::Verified,
        false => Verdict::ChangesMore,
    }
}
