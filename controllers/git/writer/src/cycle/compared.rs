//! Reports what a snapshot would write without a reason.
//!
//! The whole snapshot is planned first, so that an edit which the planner refuses keeps its own report and remedy.

use std::collections::BTreeSet;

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
    draft: &Draft,
    intents: &mut Vec<Intent>,
    planned: Planned,
    mut plan: impl FnMut(&Draft, &mut [Intent]) -> Result<Planned, CycleError>,
) -> Result<Planned, CycleError> {
    let compared = written_without_reason(draft, &planned.0);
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
    let (mut outcome, values) = report_instead_of_writing(&rest, intents, again, plan)?;

    report(&compared, planned.0, &mut outcome);
    Ok((outcome, values))
}

fn written_without_reason(draft: &Draft, outcome: &Outcome) -> BTreeSet<ResourceId> {
    let (DraftKind::Resync(snapshot), Some(base)) = (&draft.kind, &draft.base) else {
        return BTreeSet::new();
    };
    let is_unexplained =
        |one: &&ObjectDecision| match (&one.decision, outcome.differences.fields.get(&one.id)) {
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
