//! Joins the results of a plan with what was set aside, for the state machine.

use std::collections::{BTreeMap, BTreeSet};

use manifests::{DecidedActions, Intent, Outcome};
use model::{Leftover, Refusal, ResourceId};
use planning::HelmReport;
use writer_state::applier::Findings;

use super::select::Selection;
use super::{SetAside, Subject};
use crate::cycle::DraftPlan;
use crate::cycle::compared::leave_to_comparison;
use crate::cycle::details::{add_values, details};
use crate::cycle::order::Cycle;
use crate::cycle::shared::SharedEdits;
use crate::cycle::tally::tally;

impl Cycle<'_> {
    /// Returns the verdict without its write. Takes the differences out of the outcome.
    pub(super) fn verdict(
        &mut self,
        subject: &Subject<'_>,
        selection: Selection,
        outcome: &mut Outcome,
        values: &[HelmReport],
    ) -> DraftPlan {
        let Selection {
            mut intents,
            mut findings,
            aside,
            ..
        } = selection;
        if subject.base.is_some() {
            leave_to_comparison(outcome, &mut findings);
        }
        let paused = outcome.differences.paused.iter();
        findings
            .paused
            .extend(paused.map(|(id, field)| Leftover::from_pause(id, field.to_string())));

        let mut verdict = DraftPlan {
            write: None,
            refused: refused(outcome),
            retained: retained(outcome, &findings),
            details: details(subject.draft, outcome),
            tally: tally(&subject.draft.kind, outcome),
            findings,
        };
        add_values(&mut verdict.details, values);
        self.add_set_aside(subject, aside, &mut verdict);
        if subject.target.coordination.is_some() {
            self.add_refused_fields(subject, &mut intents, outcome, &mut verdict);
        }
        verdict.refused.extend(verdict.findings.refusals());
        verdict
    }

    fn add_set_aside(&mut self, subject: &Subject<'_>, aside: SetAside, verdict: &mut DraftPlan) {
        let stopped = self.kept_documents(&subject.policy, &aside.stopped_removals);
        verdict.refused.extend(aside.refused);
        verdict.retained.extend(aside.stopped_removals.into_keys());
        verdict.retained.extend(aside.withheld_removals);
        verdict.findings.refused_fields.extend(aside.hidden_fields);

        let details = &mut verdict.details;
        // The report of the plan may be about other fields than a conflict.
        let yielding = aside
            .omitted
            .keys()
            .filter_map(|id| details.omitted.get(id));
        (details.of_fields.refusals).extend(yielding.cloned());
        details.of_fields.excluded = aside.excluded;
        details.omitted.extend(stopped);
        if subject.draft.source() == crate::state::WriteSource::Live {
            details
                .of_fields
                .refusals
                .extend(aside.omitted.values().cloned());
        }
        details.omitted.extend(aside.omitted);
        details.left_out.extend(aside.left_out);
        details.handed_over = aside.handed_over;
        details.documents = aside.documents;
        details.shrunk_builds = aside.shrunk_builds;
    }

    /// Records the refused fields of a shared folder, so that no snapshot writes them, and what an apply can restore.
    fn add_refused_fields(
        &mut self,
        subject: &Subject<'_>,
        intents: &mut [Intent],
        outcome: &Outcome,
        DraftPlan {
            refused, findings, ..
        }: &mut DraftPlan,
    ) {
        if refused.is_empty() && outcome.differences.remembered.is_empty() {
            return;
        }
        findings
            .refused_fields
            .extend(SharedEdits::refused_fields(intents, outcome));
        let upserts = DecidedActions::capturing(intents).upserts;
        let edited = upserts.iter().map(|object| object.id());
        findings.reappliable = self.git.folders.existing(
            subject.target.index_key(),
            edited.filter(|id| refused.contains_key(*id)),
        );
    }
}

fn refused(outcome: &Outcome) -> BTreeMap<ResourceId, Refusal> {
    let of_object = |refusal: &Refusal| {
        refusal
            .object
            .clone()
            .map(|object| (object, refusal.clone()))
    };
    outcome.refusals().filter_map(of_object).collect()
}

/// Returns the deleted objects whose documents are retained.
fn retained(outcome: &Outcome, findings: &Findings) -> BTreeSet<ResourceId> {
    let planned = outcome.retained.iter().map(|kept| &kept.id);
    planned.chain(&findings.unswept).cloned().collect()
}
