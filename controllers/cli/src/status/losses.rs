//! Finds the edits of one user that are lost, and that she has not made again. Pure.

use jiff::Timestamp;

use super::edits::Edit;
use crate::result::Whereabouts as _;

/// As long as the operator lists a lost edit.
const MAX_AGE_SECONDS: i64 = 24 * 60 * 60;

/// Returns whether anybody has lost an edit, so that it matters who the user is.
pub(super) fn exist(edits: &[Edit]) -> bool {
    let mut rows = edits.iter().flat_map(|edit| &edit.rows);
    rows.any(|row| row.part.status.is_loss())
}

/// Marks the user's losses among edits that are given oldest first. If she or the authors are not known, every edit
/// counts as hers.
pub(super) fn mark_own(edits: &mut [Edit], user: Option<&str>, now: Timestamp) {
    let has_authors = edits.iter().any(|edit| edit.author.is_some());
    let user = user.filter(|_| has_authors);
    let mut rest = edits;
    while let Some((edit, later)) = rest.split_first_mut() {
        let is_own = user.is_none() || edit.author.as_deref() == user;
        let is_recent = edit.age(now).is_none_or(|age| age <= MAX_AGE_SECONDS);
        // A difference without an operation is no edit.
        let again = later.iter().filter(|it| {
            it.operation.is_some() && (&it.subject, &it.author) == (&edit.subject, &edit.author)
        });
        let again = Vec::from_iter(again.flat_map(|it| &it.rows).map(|row| &row.part));
        for row in &mut edit.rows {
            row.is_own_loss = is_own
                && is_recent
                && row.part.status.is_loss()
                && !row.part.is_superseded_by(&again);
        }
        rest = later;
    }
}

#[cfg(test)]
mod tests {
    use crds::views::GitChange;
    use serde_json::{Value, json};

    use super::super::{StatusReport, edits};
    use super::*;
    use crate::test_changes::{at, committed, edit, partly, refused, with};

    fn fails_for(user: &str, changes: &[GitChange], now: i64) -> bool {
        let mut edits = edits::join(changes, &[], at(now));
        mark_own(&mut edits, Some(user), at(now));
        let report = StatusReport {
            edits,
            ..StatusReport::default()
        };
        !report.is_fine()
    }

    fn lost(reason: &str) -> Value {
        let keys = json!({"result": "Reverted", "reverted": true, "lost": true});
        with(refused(reason), &keys)
    }

    #[test]
    #[rustfmt::skip]
    fn only_the_author_of_a_lost_edit_fails() {
        let reverted = |status: Value, more: Value| with(with(status, &json!({"result": "Reverted", "reverted": true})), &more);
        for (status, is_loss) in [
            (lost("SuppliedByApplier"), true),
            (with(refused("NotWatched"), &json!({"lost": true})), true),
            (with(refused("DocumentChanged"), &json!({"result": "Replaced"})), true),
            (reverted(committed("abc"), json!({"result": "NotDeployed"})), true),
            (reverted(committed("abc"), json!({"state": "Withdrawn"})), true),
            (partly(&[(".a", lost("Autoscaled")), (".b", committed("abc"))]), true),
            (reverted(committed("abc"), json!({})), false),
            (reverted(refused("Paused"), json!({})), false),
            (with(refused("DocumentChanged"), &json!({"result": "Undone"})), false),
        ] {
            let changes = [edit(0, &[".a", ".b"], &status)];
            assert_eq!(fails_for("ann", &changes, 60), is_loss, "{status}");
            assert!(!fails_for("bob", &changes, 60), "{status}");
        }
    }

    #[test]
    fn a_loss_ends_with_her_next_edit_of_the_field_or_after_a_day() {
        let then = |field| {
            [
                edit(0, &[".a"], &lost("Autoscaled")),
                edit(9, &[field], &committed("abc")),
            ]
        };
        assert!(fails_for("ann", &then(".b"), 60));
        assert!(!fails_for("ann", &then(".a"), 60));
        assert!(!fails_for("ann", &then(".b"), MAX_AGE_SECONDS + 1));
    }
}
