//! The state of the work on one release, and the decisions that it ends in.

use helm::Failure;
use helm::carrier::Stop;
use manifests::plan::ObjectDecision;
use manifests::text_check::TextCheck;
use manifests::{Decision, Outcome, Policy};
use model::{Edit, Location, ReadError, Refusal, ResourceId};
use serde_json::Value;

use super::select::Group;
use super::{HelmReport, Live, failed};

/// The work on one release.
pub(super) struct Work<'a> {
    pub(super) group: &'a Group,
    pub(super) check: TextCheck,
    pub(super) report: HelmReport,
    pub(super) edits: Vec<Edit>,
    /// The texts that get the lines of an edit and of a commit.
    pub(super) merged: Vec<(ResourceId, model::FieldPath, String)>,
    /// The deployed manifests, if they are known.
    pub(super) applied: Vec<Value>,
    pub(super) refusals: Vec<Refusal>,
    /// The objects with a written field.
    pub(super) landed: Vec<ResourceId>,
}

impl<'a> Work<'a> {
    pub(super) fn new(group: &'a Group, check: TextCheck) -> Self {
        let report = HelmReport {
            release: group.name.clone(),
            chart: String::new(),
            values: Vec::new(),
            objects: Vec::new(),
            side_effects: Vec::new(),
            renders: 0,
            notes: Vec::new(),
            output: None,
            more_refusals: Vec::new(),
            rendered_fields: Vec::new(),
        };
        Self {
            group,
            check,
            report,
            edits: Vec::new(),
            merged: Vec::new(),
            applied: Vec::new(),
            refusals: Vec::new(),
            landed: Vec::new(),
        }
    }

    /// Refuses all edits.
    pub(super) fn stop(&mut self, stop: Stop) -> Result<(), ReadError> {
        let failure = match stop {
            Stop::Read(error) => return Err(error),
            Stop::Refused(failure) => failure,
        };
        // Only the first refusal of an object can make it wait.
        let refusals = self.edits.iter().map(|edit| failed(edit.id(), &failure));
        self.refusals.splice(..0, refusals);
        self.report.output = failure.output;
        Ok(())
    }

    /// Takes back all that was decided, and has each object wait that may be edited.
    pub(super) fn wait(&mut self, failure: &Failure, live: Option<&Live<'_>>, policy: &Policy) {
        let objects = self.group.objects.iter();
        let edited =
            objects.filter(|object| live.is_none_or(|live| live.may_differ(object, policy)));
        self.refusals = edited.map(|object| failed(object.id(), failure)).collect();
        self.edits.clear();
    }

    /// That annotation goes into the message of the commit.
    pub(super) fn leave_out_change_cause(&mut self) {
        self.edits.retain_mut(|edit| {
            if let Some((cause, fields)) = edit.change_cause_field().zip(edit.changed_fields()) {
                *edit = edit.only(fields.iter().filter(|it| *it != cause).cloned().collect());
                return edit.changed_fields() != Some(&[]);
            }
            true
        });
    }

    /// Takes the values from a pause out of the edits that a comparison has found.
    pub(super) fn withhold_paused(
        &mut self,
        marks: &[model::Leftover],
        differences: &mut manifests::plan::Differences,
    ) {
        self.edits.retain_mut(|edit| {
            let whole = [model::FieldPath::default()];
            let changed = edit.changed_fields().unwrap_or(&whole).iter().cloned();
            let (paused, rest): (Vec<_>, Vec<_>) =
                changed.partition(|field| crate::pause::is_paused(edit, field, marks));
            if paused.is_empty() {
                return true;
            }

            let id = edit.id().clone();
            let report = model::pause::refusal(&id).of_fields(&paused);
            if edit.is_paused() {
                differences
                    .paused
                    .extend(paused.into_iter().map(|field| (id.clone(), field)));
            }
            differences.of_fields.push(report.clone());
            differences.omitted.insert(id, report);
            *edit = edit.only(rest);
            edit.changed_fields() != Some(&[])
        });
    }

    /// Takes secrets out of the names that are reported.
    pub(super) fn mask(&mut self) {
        let HelmReport {
            values,
            side_effects,
            notes,
            ..
        } = &mut self.report;
        let paths = values.iter_mut().map(|(path, _)| path);
        let effects = side_effects
            .iter_mut()
            .flat_map(|effect| [&mut effect.name, &mut effect.field]);

        paths
            .chain(effects)
            .chain(notes)
            .for_each(|text| self.check.mask(text));
        self.refusals
            .iter_mut()
            .for_each(|refusal| self.check.mask_refusal(refusal));
    }

    pub(super) fn located(
        &self,
        mut refusal: Refusal,
        field: Option<&model::FieldPath>,
    ) -> Refusal {
        let release = &self.group.release;
        let at = release
            .file
            .as_ref()
            .or(release.files().pop())
            .map(|path| Location {
                path: path.clone(),
                line: None,
                field: field
                    .map(|field| field.to_string().trim_start_matches('.').to_owned())
                    .filter(|name| !name.is_empty()),
            });
        refusal.at = refusal.at.or(at);
        match field {
            Some(field) => refusal.of_fields([field]),
            None => refusal,
        }
    }

    /// Gives each object of the release its decision.
    pub(super) fn decide(&mut self, outcome: &mut Outcome) {
        for id in self.group.objects.iter().map(|object| object.id()) {
            let own = self
                .refusals
                .iter()
                .filter(|refusal| refusal.object.as_ref() == Some(id));
            let refusals = Vec::from_iter(own.map(|refusal| self.located(refusal.clone(), None)));
            outcome.differences.of_fields.extend_from_slice(&refusals);
            let mut refusals = refusals.into_iter();
            let file = self
                .report
                .values
                .first()
                .filter(|_| self.landed.contains(id));
            let decision = match (file, refusals.next()) {
                (Some((_, path)), refusal) => {
                    outcome
                        .partly_refused
                        .extend(refusal.map(|refusal| (id.clone(), refusal)));
                    self.report.objects.push((id.clone(), path.clone()));
                    Decision::Edited { path: path.clone() }
                }
                (None, Some(refusal)) => Decision::Refused(Box::new(refusal)),
                (None, None) => Decision::NoChange,
            };
            self.report.more_refusals.extend(refusals);
            outcome.decisions.push(ObjectDecision {
                id: id.clone(),
                decision,
            });
        }
    }
}
