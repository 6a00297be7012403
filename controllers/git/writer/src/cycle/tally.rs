//! Per-draft document counts for the metrics.

use manifests::{Decision, Outcome};
use model::{Refusal, RefusalCode, RefusalScope};
use writer_state::cycle::{DocumentOutcome, Tally};

use crate::state::DraftKind;

/// Counts the results of a plan.
pub(super) fn tally(kind: &DraftKind, outcome: &Outcome) -> Tally {
    let mut tally = Tally::default();
    let deleted = match kind {
        DraftKind::Window { .. } => DocumentOutcome::DeletedLive,
        DraftKind::Resync(_) => DocumentOutcome::DeletedSweep,
    };
    for decided in &outcome.decisions {
        let type_id = &decided.id.type_id;
        let became = match &decided.decision {
            Decision::NoChange => DocumentOutcome::Unchanged,
            Decision::Edited { .. } => DocumentOutcome::Written,
            Decision::Created { source, .. } => {
                let key = (type_id.clone(), *source);
                *tally.placements.entry(key).or_default() += 1;
                DocumentOutcome::Written
            }
            Decision::Removed { .. } => deleted,
            Decision::LeftOut { .. } => DocumentOutcome::LeftOut,
            Decision::Retained { .. } | Decision::Refused(_) => continue,
        };
        *tally
            .documents
            .entry((type_id.clone(), became))
            .or_default() += 1;
    }
    for listing in outcome.listings() {
        *tally.listings.entry(listing).or_default() += 1;
    }
    for encrypted in &outcome.encrypted {
        *tally.encrypted.entry(encrypted.reason).or_default() += 1;
    }
    tally
}

/// Returns the label of a refusal to place a new document; nothing for any other refusal.
pub(crate) fn placement_refusal(refusal: &Refusal) -> Option<&'static str> {
    if refusal.scope != RefusalScope::Placement {
        return None;
    }
    Some(match refusal.code {
        RefusalCode::InvalidPath => "invalid_path",
        RefusalCode::SensitiveAppend => "sensitive_append",
        RefusalCode::PlaintextOntoEncrypted => "plaintext_onto_encrypted",
        RefusalCode::MixedSensitivityNewFile => "mixed_sensitivity_new_file",
        RefusalCode::MultiDocumentTarget => "multi_document_target",
        RefusalCode::AmbiguousLayout => "ambiguous_layout",
        RefusalCode::UnrenderedPlacement => "unrendered_placement",
        _ => "unclassified",
    })
}
