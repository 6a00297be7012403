//! Selects the changes of a draft that may be written, and plans them.

use std::sync::Arc;

use manifests::{Intent, Outcome};
use model::Change;
use planning::{Doubt, HelmReport};
use writer_state::applier::Findings;
use writer_state::results::excluded;

use super::{SetAside, Subject};
use crate::cycle::CycleError;
use crate::cycle::compared::report_instead_of_writing;
use crate::cycle::conflicts::{excluded_fields, leave_out_excluded};
use crate::cycle::order::Cycle;
use crate::cycle::plan::Task;
use crate::cycle::shared::{SharedEdits, SnapshotReducer};
use crate::state::{Draft, DraftKind, WriteSource};

/// What is left of a draft, and what is not.
#[derive(Default)]
pub(super) struct Selection {
    pub(super) intents: Vec<Intent>,
    /// What the reduction of a snapshot has left to report.
    doubts: Vec<Doubt>,
    pub(super) findings: Findings,
    pub(super) aside: SetAside,
}

impl Cycle<'_> {
    /// Runs the steps that need no plan. Each sees only what the ones before it have left.
    pub(super) fn select(&mut self, subject: &Subject<'_>) -> Result<Selection, CycleError> {
        let Subject {
            draft,
            target,
            policy,
            files,
            ..
        } = subject;
        let mut selection = self.reduce(subject)?;
        let Selection { intents, aside, .. } = &mut selection;

        aside.add(exclude(subject, intents));
        aside.add(self.hold_for_builds(draft, files, policy, intents)?);
        aside.add(self.hidden_before_pause(draft, files, policy)?);
        aside.add(self.resolve_conflicts((target, policy, files), Some(draft), intents)?);
        aside.add(self.refuse_unmerged(policy, intents)?);
        aside.add(self.divide(target, files, intents)?.set_aside(&draft.kind));
        manifests::plan::accept_scaling_by(&draft.author(), intents);
        Ok(selection)
    }

    /// Plans a selection, and again without what the plan removes beyond the limit, or writes without a reason.
    pub(super) fn plan_selection(
        &mut self,
        subject: &Subject<'_>,
        selection: &mut Selection,
    ) -> Result<(Outcome, Vec<HelmReport>), CycleError> {
        let Subject {
            draft,
            target,
            policy,
            base,
            ..
        } = subject;
        let Selection {
            intents,
            doubts,
            aside,
            ..
        } = selection;

        let mut planned = self.plan_draft(subject, draft, intents, doubts)?;
        aside.add(self.withhold_removals(draft, target, policy, &planned.0, intents));
        if !aside.withheld_removals.is_empty() {
            planned = self.plan_draft(subject, draft, intents, doubts)?;
        }
        let (mut outcome, values) = report_instead_of_writing(
            (draft, base.as_ref()),
            intents,
            planned,
            |rest, intents| self.plan_draft(subject, rest, intents, doubts),
        )?;
        aside.move_waiting_to(&mut outcome);
        Ok((outcome, values))
    }

    /// Turns a draft into intents. A snapshot of a folder that people own is reduced to what editors have changed.
    fn reduce(&mut self, subject: &Subject<'_>) -> Result<Selection, CycleError> {
        if let (DraftKind::Resync(objects), Some(base)) = (&subject.draft.kind, &subject.base) {
            let catalogs = Arc::clone(&self.git.catalogs);
            let reduced = SnapshotReducer::new(self.history(), &*catalogs, base, &subject.policy)
                .reduce(objects, &subject.files)?;
            if let Some((intent, findings, doubts)) = reduced {
                return Ok(Selection {
                    intents: vec![intent],
                    doubts,
                    findings,
                    aside: SetAside::default(),
                });
            }
        }
        Ok(Selection {
            intents: intents(subject.draft),
            ..Selection::default()
        })
    }

    /// Plans the subject's draft, or a part of it. The edits of a shared folder are also checked against earlier commits
    /// and refusals.
    fn plan_draft(
        &mut self,
        Subject { files, policy, .. }: &Subject<'_>,
        draft: &Draft,
        intents: &mut [Intent],
        doubts: &[Doubt],
    ) -> Result<(Outcome, Vec<HelmReport>), CycleError> {
        let (key, at, author) = (draft.target_key(), draft.closed_at, draft.author());
        let task = Task {
            files,
            doubts,
            policy,
            target: key,
            at,
            author: &author,
            draft: Some(draft),
        };
        if policy.sharing.is_some() {
            let edits = SharedEdits::new(key, policy, &self.request, &self.outcome);
            edits.recall_refusals(intents);
            let planned = self.plan(task, intents)?;
            if !edits.clear_refusals(&mut self.history(), intents, &planned.0)? {
                return Ok(planned);
            }
        }
        self.plan(task, intents)
    }
}

/// Returns what to plan for a draft.
fn intents(draft: &Draft) -> Vec<Intent> {
    match &draft.kind {
        DraftKind::Window { entries, .. } => entries
            .iter()
            .map(|entry| match &entry.change {
                Change::Upsert { object, .. } => Intent::Upsert(Arc::clone(object)),
                Change::Remove { id, .. } => Intent::Remove { id: id.clone() },
            })
            .collect(),
        DraftKind::Resync(snapshot) => vec![Intent::sweep(
            snapshot.collection.clone(),
            snapshot.objects.iter().cloned(),
            snapshot.protected.clone(),
        )],
    }
}

/// Takes out what the target has excluded since the draft was made.
fn exclude(subject: &Subject<'_>, intents: &mut Vec<Intent>) -> SetAside {
    let exclusions = &subject.target.capture.exclude;
    let mut fields = excluded_fields(intents, exclusions);
    let mut objects = leave_out_excluded(intents, exclusions);
    if subject.draft.source() != WriteSource::Live {
        fields.clear();
        objects.clear();
    }
    SetAside {
        left_out: objects.into_iter().map(|id| (id, excluded())).collect(),
        excluded: fields,
        ..SetAside::default()
    }
}
