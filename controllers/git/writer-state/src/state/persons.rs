//! Gives a person a result for a change that counts as the applier's, so that none vanishes without a row.

use std::sync::Arc;

use model::{Change, RefusalCode, Writer};
use status_store::Cause;

use super::applies::Classified;
use super::changes::Outcome;

/// Returns the outcome of a change that is withheld as the applier's, and that nothing else reports.
pub(super) fn outcome_of_withheld(change: &Classified) -> Outcome {
    let delivery = &change.accepted.delivery;
    let has_fields = matches!(&delivery.change, Change::Upsert { object, .. }
        if object.changed_fields().is_none_or(|fields| !fields.is_empty()));
    // The watch names the author of an applier's write only if that is certainly a person.
    let is_certain = delivery.writer == Writer::Applier;
    let is_persons = delivery.author.is_person() && (is_certain || !delivery.author.is_master());

    if !has_fields || !is_persons {
        Outcome::NotAnEdit
    } else if is_certain || change.differs_from_tip {
        Outcome::Refused(Arc::new(Cause {
            reason: RefusalCode::WrittenAsApplier.to_string(),
            message: "the change cannot be told from a write of the object's applier".to_owned(),
            remedy: "make the change in Git".to_owned(),
            ..Cause::default()
        }))
    } else {
        Outcome::NoCommit {
            has_refusals: false,
        }
    }
}
