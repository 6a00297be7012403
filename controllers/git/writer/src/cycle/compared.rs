//! Reports what a snapshot would write without a reason.
//!
//! The whole snapshot is planned first, so that an edit which the planner refuses keeps its own report and remedy.

use std::collections::BTreeSet;
use writer_state::applier::Findings;

use manifests::plan::ObjectDecision;
use manifests::{Decision, Intent, Outcome};
use model::{RefusalCode, ResourceId};
use planning::HelmReport;
use writer_state::applier::SnapshotBase;

use super::CycleError;
use crate::state::{Draft, DraftKind};

type Planned = (Outcome, Vec<HelmReport>);

/// Plans a draft again until it writes no object that is only to be compared.
pub(super) fn report_instead_of_writing(
    (draft, base): (&Draft, Option<&SnapshotBase>),
    intents: &mut Vec<Intent>,
    planned: Planned,
    mut plan: impl FnMut(&Draft, &mut [Intent]) -> Result<Planned, CycleError>,
) -> Result<Planned, CycleError> {
    let compared = written_without_reason(draft, base, &planned.0);
    if compared.is_empty() {
        return Ok(planned);
    }

    planning::leave_out(intents, &compared.iter().collect());
    // Chart output is planned from the snapshot itself.
    let mut rest = draft.clone();
    if let DraftKind::Resync(snapshot) = &mut rest.kind {
        snapshot
            .objects
            .retain(|object| !compared.contains(object.id()));
    }
    let again = plan(&rest, intents)?;
    let (mut outcome, values) = report_instead_of_writing((&rest, base), intents, again, plan)?;

    report(&compared, planned.0, &mut outcome);
    Ok((outcome, values))
}

fn written_without_reason(
    draft: &Draft,
    base: Option<&SnapshotBase>,
    outcome: &Outcome,
) -> BTreeSet<ResourceId> {
    let (DraftKind::Resync(snapshot), Some(base)) = (&draft.kind, base) else {
        return BTreeSet::new();
    };
    // The output of a chart is planned as it is listed, with the fields of its conflicts and leftovers.
    let has_conflict = |id: &ResourceId| {
        let conflicts = base.conflicts.iter().map(|(of, _)| of);
        let mut reported = conflicts.chain(base.leftovers.iter().map(|left| &left.object));
        draft.target.capture.helm.is_some()
            && !outcome.differences.changes.contains_key(id)
            && reported.any(|of| of == id)
    };
    let is_unexplained =
        |one: &&ObjectDecision| match (&one.decision, outcome.differences.fields.get(&one.id)) {
            (Decision::Edited { .. }, _) if has_conflict(&one.id) => true,
            // The fields of an encrypted document may not be known.
            (Decision::Edited { .. }, Some(fields)) if !snapshot.served.sensitive => {
                !base.may_write(&one.id, fields)
            }
            (Decision::Edited { .. } | Decision::Created { .. }, _) => {
                !base.may_write(&one.id, &[])
            }
            _ => false,
        };
    let unexplained = BTreeSet::from_iter(
        outcome
            .decisions
            .iter()
            .filter(is_unexplained)
            .map(|one| &one.id),
    );

    let listed = snapshot.objects.iter().map(|object| object.id());
    listed
        .filter(|id| unexplained.contains(id))
        .cloned()
        .collect()
}

/// Adds what the plan that wrote these objects has found out about them.
fn report(compared: &BTreeSet<ResourceId>, trial: Outcome, outcome: &mut Outcome) {
    let (mut found, differences) = (trial.differences, &mut outcome.differences);
    for id in compared {
        // The other report would advise `pull`, which writes the password.
        let withheld = found
            .omitted
            .remove(id)
            .filter(|it| it.code == RefusalCode::PasswordWithheld);
        let report = withheld.unwrap_or_else(|| SnapshotBase::report(id));
        differences.omitted.insert(id.clone(), report);
        differences.fields.extend(found.fields.remove_entry(id));
    }

    // These marks keep hidden and paused values out of later commits.
    let supplied = trial.supplied.into_iter();
    differences
        .remembered
        .extend(supplied.filter(|(id, _)| compared.contains(id)));
    differences.remembered.extend(found.remembered);
    differences.paused.extend(found.paused);
    differences.secrets.extend(&found.secrets);
}

/// Takes the doubts out of a snapshot's plan that the comparison of their objects judges better, and lists the objects
/// that only this plan could find to agree.
pub(super) fn leave_to_comparison(outcome: &mut Outcome, findings: &mut Findings) {
    let omitted = &mut outcome.differences.omitted;
    let decided = outcome.decisions.iter().filter(|one| {
        !matches!(one.decision, Decision::Refused(_))
            && !outcome.partly_refused.contains_key(&one.id)
    });
    let agreeing = decided
        .map(|one| &one.id)
        .filter(|id| !omitted.contains_key(id));
    findings.settled = agreeing
        .filter(|id| findings.uncomparable.contains(id))
        .cloned()
        .collect();

    omitted.retain(|id, report| {
        report.code != RefusalCode::GitMayBeAhead || findings.uncomparable.contains(id)
    });
}
