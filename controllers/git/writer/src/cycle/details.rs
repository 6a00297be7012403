//! Reduces a plan to what the state machine reports about single objects.

use std::hash::{BuildHasher, RandomState};
use std::sync::LazyLock;

use manifests::plan::RetainedReason;
use manifests::{Decision, Outcome};
use planning::HelmReport;
use status_store::Cause;
use writer_state::cycle::Details;

use crate::state::{Draft, WriteSource};

/// The step record contains the digests, and a short secret could be guessed from one without a key.
static KEY: LazyLock<RandomState> = LazyLock::new(RandomState::new);

/// Takes the differences out of a plan.
pub(super) fn details(draft: &Draft, outcome: &mut Outcome) -> Details {
    let differences = std::mem::take(&mut outcome.differences);
    // The commit message and the refused fields are derived from these later.
    outcome.differences.changes = differences.changes;
    outcome.differences.remembered = differences.remembered;
    outcome.differences.secrets = differences.secrets;
    let mut details = Details {
        fields: differences.fields,
        omitted: differences.omitted,
        opaque: differences.opaque,
        autoscaler_conflicts: differences.autoscaler_conflicts.into_values().collect(),
        missing_references: differences.missing_references,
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
        for (id, field) in &report.rendered_fields {
            let fields = details.in_values.entry(id.clone()).or_default();
            fields.push(field.to_string());
        }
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
pub(super) fn mask(
    secrets: &manifests::text_check::TextCheck,
    draft: &Draft,
    verdict: &mut super::DraftPlan,
) {
    let (details, findings) = (&mut verdict.details, &mut verdict.findings);
    if let writer_state::state::DraftKind::Window { entries, .. } = &draft.kind
        && (secrets.has_secrets() || draft.target.may_name_secrets())
    {
        details.edited.extend(entries.iter().map(|entry| {
            (
                entry.object_id().clone(),
                writer_state::state::field_names(&entry.change),
            )
        }));
    }

    if let writer_state::state::DraftKind::Window { entries, .. } = &draft.kind
        && draft.target.capture.edits_only
    {
        let harmless = entries.iter().filter(|it| !has_secret(secrets, &it.change));
        details.without_secrets = harmless.map(|it| it.object_id().clone()).collect();
    }

    let recorded = findings
        .leftovers
        .iter_mut()
        .chain(&mut findings.refused_fields)
        .chain(&mut findings.paused)
        .map(|entry| &mut entry.field);
    recorded
        .chain(details.edited.values_mut().flatten())
        .chain(details.in_values.values_mut().flatten())
        .for_each(|name| secrets.mask(name));
    verdict
        .refused
        .values_mut()
        .chain(details.omitted.values_mut())
        .for_each(|refusal| secrets.mask_refusal(refusal));
}

/// Returns whether an edited field has a secret in its name, or in its old or new value.
fn has_secret(secrets: &manifests::text_check::TextCheck, change: &model::Change) -> bool {
    let model::Change::Upsert { object, .. } = change else {
        return false;
    };
    secrets.has_secrets() && {
        let state = object.value_with_withheld();
        let old = object
            .old_values()
            .iter()
            .filter_map(model::edit::OldValue::value);
        let fields = object.changed_fields().unwrap_or_default();
        let values = old.chain(fields.iter().filter_map(|it| it.get(&state)));
        let mut texts = values
            .map(manifests::text_check::all_text)
            .chain(fields.iter().map(ToString::to_string));
        texts.any(|text| secrets.is_secret_in(&text))
    }
}
