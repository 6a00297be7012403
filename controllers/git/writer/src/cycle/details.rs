//! Reduces a plan to what the state machine reports about single objects.

use std::cell::LazyCell;
use std::hash::{BuildHasher, RandomState};
use std::sync::LazyLock;

use manifests::plan::RetainedReason;
use manifests::text_check::{TextCheck, all_text};
use manifests::{Decision, Outcome};
use model::{Change, Edit};
use planning::HelmReport;
use status_store::Cause;
use writer_state::cycle::Details;
use writer_state::results::{CheckedField, OfFields};
use writer_state::state::named_fields;

use crate::state::{Draft, WriteSource};

/// The step record contains the digests, and a short secret could be guessed from one without a key.
static KEY: LazyLock<RandomState> = LazyLock::new(RandomState::new);

/// How many edited fields of an object pass the text check. The others count as unchecked.
const MAX_CHECKED_FIELDS: usize = 200;

/// Takes the differences out of a plan.
pub(super) fn details(draft: &Draft, outcome: &mut Outcome) -> Details {
    let differences = std::mem::take(&mut outcome.differences);
    // The commit message and the refused fields are derived from these later.
    outcome.differences.changes = differences.changes;
    outcome.differences.override_notes = differences.override_notes;
    outcome.differences.remembered = differences.remembered;
    outcome.differences.secrets = differences.secrets;
    let mut details = Details {
        fields: differences.fields,
        omitted: differences.omitted,
        of_fields: OfFields {
            refusals: match draft.source() {
                WriteSource::Live => differences.of_fields,
                _ => Vec::new(),
            },
            excluded: Vec::new(),
        },
        opaque: differences.opaque,
        autoscaler_conflicts: differences.autoscaler_conflicts.into_values().collect(),
        missing_references: differences.missing_references,
        image_policies: differences.image_policies,
        values_files: differences.in_settings.into_iter().collect(),
        scaled: outcome.scaled.iter().map(|it| it.id.clone()).collect(),
        ..Details::default()
    };
    for digests in details
        .opaque
        .values_mut()
        .flat_map(|it| it.digests.values_mut())
    {
        (digests.git, digests.live) = (KEY.hash_one(digests.git), KEY.hash_one(digests.live));
    }
    for one in outcome
        .decisions
        .iter()
        .filter(|_| draft.source() == WriteSource::Live)
    {
        if let Decision::LeftOut { why } = &one.decision {
            let cause = Cause {
                reason: why.reason().to_owned(),
                message: why.to_string(),
                remedy: why.remedy(),
                ..Default::default()
            };
            details.left_out.insert(one.id.clone(), cause);
        }
    }
    let unobserved = outcome.retained.iter();
    details.unobserved = unobserved
        .filter(|it| it.reason == RetainedReason::PruneOnEvent)
        .map(|it| it.id.clone())
        .collect();
    details
}

/// Adds what became of the edits of chart output.
pub(super) fn add_values(details: &mut Details, reports: &[HelmReport]) {
    for report in reports {
        details.values_files.extend(report.objects.iter().cloned());
        for effect in &report.side_effects {
            if let Some(id) = &effect.in_namespace_of {
                let objects = details.side_effects.entry(id.clone()).or_default();
                let object = effect.object();
                objects.extend((!objects.contains(&object)).then_some(object));
            }
        }
    }
}

/// Has the field names that the planner did not report itself pass its text check.
pub(super) fn mask(secrets: &TextCheck, draft: &Draft, verdict: &mut super::DraftPlan) {
    let (details, findings) = (&mut verdict.details, &mut verdict.findings);
    for entry in draft.entries() {
        if let Change::Upsert { object, .. } = &entry.change
            && !object.is_whole()
        {
            let fields = checked_fields(secrets, object);
            details.checked.insert(entry.object_id().clone(), fields);
        }
    }

    let recorded = findings
        .leftovers
        .iter_mut()
        .chain(&mut findings.refused_fields)
        .chain(&mut findings.paused);
    recorded.for_each(|entry| entry.field.mask(|text| secrets.mask(text)));
    verdict
        .refused
        .values_mut()
        .chain(details.omitted.values_mut())
        .for_each(|refusal| secrets.mask_refusal(refusal));
    mask_fields(secrets, &mut details.of_fields);
}

pub(super) fn mask_fields(secrets: &TextCheck, of_fields: &mut OfFields) {
    for refusal in &mut of_fields.refusals {
        secrets.mask_refusal(refusal);
    }
    for (_, name) in &mut of_fields.excluded {
        name.mask(|text| secrets.mask(text));
    }
}

/// Looks for a secret in the name, the old value and the new value of each edited field.
fn checked_fields(secrets: &TextCheck, edit: &Edit) -> Vec<CheckedField> {
    let state = LazyCell::new(|| edit.value_with_withheld());
    let has_secret = |path: &model::FieldPath| {
        let old = edit
            .old_values()
            .iter()
            .filter(|old| old.field.overlaps(path));
        let values = old
            .filter_map(model::edit::OldValue::value)
            .chain(path.get(&state));
        let mut texts = values.map(all_text).chain([path.to_string()]);
        texts.any(|text| secrets.is_secret_in(&text))
    };

    let paths = edit.changed_fields().unwrap_or_default().iter();
    let check = |(path, mut name): (_, model::FieldName)| {
        name.mask(|text| secrets.mask(text));
        CheckedField {
            name,
            has_secret: secrets.has_secrets() && has_secret(path),
        }
    };
    paths
        .zip(named_fields(edit, MAX_CHECKED_FIELDS))
        .map(check)
        .collect()
}
