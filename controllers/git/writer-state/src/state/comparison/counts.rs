//! Reads from the ledger what editors have done to a replica count, which no comparison can see beside an autoscaler.

use model::{FieldName, FieldPath};
use planning::status::CountEdit;
use status_store::ledger::{Held, Kept, Ledger, Place};

pub(super) fn last_edit(ledger: &Ledger, place: Place<'_>) -> Option<CountEdit> {
    let name = FieldName::from(&FieldPath::of_keys(&["spec", "replicas"]));
    let edits = Vec::from_iter(ledger.edits_of(place, &name));
    // A count that is put back during a pause stays refused, and need not be an autoscaler's.
    if !edits.last()?.git.is_refused() && ledger.is_restored(place, &name) {
        return Some(CountEdit::Restored);
    }

    let number = |held: &Held| match &held.shown {
        Kept::Value(value) => value.as_u64(),
        Kept::Absent | Kept::Masked(_) => None,
    };
    let counts = edits.iter().map(|it| number(&it.old).zip(number(&it.new)));
    is_raised(counts).then_some(CountEdit::Raised)
}

/// Takes the old and the new count of each edit, oldest first. Edits that continue one another count as one.
fn is_raised(edits: impl Iterator<Item = Option<(u64, u64)>>) -> bool {
    let joined = edits.fold(None, |earlier, edit| match (earlier, edit?) {
        (Some((first, between)), (old, new)) if between == old => Some((first, new)),
        (_, counts) => Some(counts),
    });
    joined.is_some_and(|(old, new)| old < new)
}

#[test]
fn a_count_is_raised_only_if_it_is_known_to_exceed_the_autoscalers() {
    for (edits, expected) in [
        (vec![Some((2, 6))], true),
        (vec![Some((10, 2))], false),
        (vec![Some((10, 1)), Some((1, 2))], false),
        (vec![Some((10, 1)), Some((3, 6))], true),
        (vec![Some((2, 6)), None], false),
    ] {
        assert_eq!(is_raised(edits.iter().copied()), expected, "{edits:?}");
    }
}
