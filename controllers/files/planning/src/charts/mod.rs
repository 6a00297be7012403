//! Turns edits of chart output into values.
//!
//! `select` takes that output out of the intents, and `reduce` finds what editors changed in it. The values are written
//! last, release by release, on top of the plan's other edits. `live`, `earlier` and `removal` are for the operator.

mod earlier;
mod live;
mod reduce;
mod removal;
mod select;
#[cfg(test)]
mod tests;

use std::borrow::Cow;
use std::collections::BTreeMap;

use helm::carrier::{Settings, Stop, Workspace, Written, releases};
use helm::search::{FieldOutcome, Request, SideEffect, Verdict, dotted, search};
use helm::{Failure, Program, ReleaseName};
use manifests::kustomize::overlay::Overlay;
use manifests::plan::ObjectDecision;
use manifests::{Decision, FileContent, FileEdit, Mode, Outcome, Policy};
use model::{
    DesiredObject, IssueKind, Location, ReadError, Refusal, RefusalCode, RepoPath, ResourceId,
};
use serde_json::Value;

use crate::Planner;
use crate::doubts::refusal;
use earlier::Earlier;
pub use live::{Commits, Live, is_waiting, release_key};
use reduce::Reducer;
pub use removal::Remover;
use select::{ChartOutput, Group};
pub(crate) use select::{is_installed, take_out};

const BY_HAND: &str = "make the change in Git";

/// What a plan needs to edit Helm values.
pub struct Helm<'a> {
    pub program: &'a mut dyn Program,
    pub settings: &'a Settings,
}

/// What became of one edited release.
pub struct HelmReport {
    pub release: ReleaseName,
    /// Empty if it could not be loaded.
    pub chart: String,
    /// The path and file of each written value.
    pub values: Vec<(String, RepoPath)>,
    /// Each object with a written field, and the file of its first value.
    pub objects: Vec<(ResourceId, RepoPath)>,
    pub side_effects: Vec<SideEffect>,
    pub renders: usize,
    pub notes: Vec<String>,
    /// Helm's own error, which may repeat a password.
    pub output: Option<String>,
    /// The outcome has the first refusal of each object, and these are the others.
    pub more_refusals: Vec<Refusal>,
}

/// The work on one release.
struct Work<'a> {
    group: &'a Group,
    report: HelmReport,
    edits: Vec<DesiredObject>,
    /// The deployed manifests, if they are known.
    applied: Vec<Value>,
    refusals: Vec<Refusal>,
    /// The objects with a written field.
    landed: Vec<ResourceId>,
}

/// Adds the decisions and edits for chart output to an outcome.
pub(crate) fn plan(
    planner: &mut Planner<'_>,
    output: ChartOutput,
    policy: &Policy,
    outcome: &mut Outcome,
) -> Result<Vec<HelmReport>, ReadError> {
    let mut reports = Vec::new();
    let Some(helm) = planner.helm.take() else {
        return Ok(reports);
    };
    outcome.decisions.extend(output.decisions);
    let mut settings = output
        .settings
        .map_or(Cow::Borrowed(helm.settings), Cow::Owned);
    for group in &output.groups {
        let mut work = Work::new(group);
        let is_open = match planner.live {
            Some(live) => {
                work.read_cluster(live, helm.program, planner.tree, policy, settings.to_mut())?
            }
            None => true,
        };
        if is_open {
            Reducer::new(
                planner,
                &mut *helm.program,
                policy,
                &mut outcome.differences,
            )
            .reduce(&mut work, &settings);
        }
        if !work.edits.is_empty() {
            let overlay = Overlay::new(planner.tree, &contents(&outcome.edits));
            let (mut folder, tree) = (planner.folder.clone(), overlay.tree());
            manifests::plan(&mut folder, tree, &[], policy, Mode::Inspect, None)?;
            let releases = releases(&folder, tree, &settings)?;
            let workspace = Workspace {
                folder: &folder,
                tree,
                policy,
                settings: &settings,
                releases: &releases,
            };
            let earlier = planner.live.map(|live| Earlier {
                live,
                workspace: &workspace,
                group,
            });
            match work.write(helm.program, &workspace, earlier.as_ref(), outcome) {
                Ok(written) => add_edits(outcome, written, &workspace),
                Err(Stop::Read(error)) => return Err(error),
                Err(Stop::Refused(failure)) => {
                    work.refusals
                        .extend(work.edits.iter().map(|it| failed(it.id(), &failure)));
                    work.report.output = failure.output;
                }
            }
        }
        if group.relies_on_refusals(&settings) {
            let refusals = work.refusals.iter();
            let supplied = refusals.filter(|it| it.code == RefusalCode::SuppliedByApplier);
            let objects =
                supplied.filter_map(|it| Some((it.object.clone()?, model::FieldPath::default())));
            outcome.differences.remembered.extend(objects);
        }
        work.decide(outcome);
        if planner.live.is_some() {
            let landed = work.edits.iter().filter(|it| work.landed.contains(it.id()));
            outcome
                .decided
                .upserts
                .extend(landed.map(|it| it.clone().into()));
        }
        if !(work.edits.is_empty() && work.refusals.is_empty() && work.report.notes.is_empty()) {
            reports.push(work.report);
        }
    }
    if planner.live.is_some() {
        outcome
            .partly_refused
            .values_mut()
            .for_each(live::name_fields);
        for one in &mut outcome.decisions {
            if let Decision::Refused(refusal) = &mut one.decision {
                live::name_fields(refusal);
            }
        }
    }
    outcome.decisions.sort_by(|a, b| a.id.cmp(&b.id));
    Ok(reports)
}

impl<'a> Work<'a> {
    fn new(group: &'a Group) -> Self {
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
        };
        Self {
            group,
            report,
            edits: Vec::new(),
            applied: Vec::new(),
            refusals: Vec::new(),
            landed: Vec::new(),
        }
    }

    /// Writes the edits that are not older than Git.
    fn write(
        &mut self,
        program: &mut dyn Program,
        workspace: &Workspace<'_>,
        earlier: Option<&Earlier<'_>>,
        outcome: &mut Outcome,
    ) -> Result<Written, Stop> {
        if let Some(earlier) = earlier {
            let reports = earlier.yield_to_git(program, self)?.into_iter();
            outcome
                .differences
                .omitted
                .extend(reports.filter_map(|it| Some((it.object.clone()?, it))));
        }
        match self.edits.is_empty() {
            true => Ok(Written::default()),
            false => self.search(program, workspace, earlier),
        }
    }

    /// Finds the values for the edits, and writes them.
    fn search(
        &mut self,
        program: &mut dyn Program,
        workspace: &Workspace<'_>,
        earlier: Option<&Earlier<'_>>,
    ) -> Result<Written, Stop> {
        let release = workspace
            .releases
            .iter()
            .find(|it| it.is(&self.group.release))
            .ok_or_else(|| Failure {
                issue: IssueKind::HelmValuesNotWritable,
                is_passing: false,
                message: "the same plan removes its release, or changes its name or chart"
                    .to_owned(),
                remedy: "write that change first".to_owned(),
                output: None,
            })?;
        let target = release.target(workspace.tree, &workspace.policy.folder)?;
        let chart = release.load(
            program,
            workspace.tree,
            &self.group.name,
            Some(target.writable),
        )?;
        self.report.chart = format!("{}-{}", chart.name, chart.version);
        self.report.notes.extend(chart.notes.iter().cloned());
        let request = Request {
            release: &self.group.name,
            chart: &chart,
            values: &target.values,
            writable: target.writable,
            marked: &target.marked,
            edits: &self.edits,
            applied: &self.applied,
            earlier: &[],
            has_hidden_values: release
                .has_hidden_values(workspace.settings.stored_values.get(&self.group.name)),
            policy: workspace.policy,
            allows_side_effects: workspace.settings.allows_side_effects,
        };
        let mut found = search(program, &request)?;
        let is_supplied = |it: &FieldOutcome| matches!(&it.verdict, Verdict::Refused(it) if it.code == RefusalCode::SuppliedByApplier);
        if let Some(earlier) = earlier.filter(|_| found.fields.iter().any(is_supplied)) {
            // A value that Git had before the deployed version may have moved into a Secret.
            let earlier = &Vec::from_iter(
                earlier
                    .versions(program, request.has_hidden_values)?
                    .into_iter()
                    .map(|it| it.value),
            );
            found = search(program, &Request { earlier, ..request })?;
        }
        self.report.renders = found.renders;
        self.report.output = (!found.errors.is_empty()).then(|| found.errors.join("\n"));
        let paths = Vec::from_iter(found.changed.iter().map(|it| dotted(it)));
        let result = match found.values == target.values {
            true => Ok(Written::default()),
            false => workspace.write(release, &target, &found.values),
        };
        for FieldOutcome { id, field, verdict } in found.fields {
            match (verdict, &result) {
                (Verdict::InGit, _) => {}
                (Verdict::Refused(refusal), _) => {
                    self.refusals.push(self.located(refusal, Some(&field)));
                }
                (Verdict::Written, Err(Stop::Refused(failure))) => {
                    let message = format!(
                        "{field} is not written to {}: {}",
                        paths.join(", "),
                        failure.message
                    );
                    self.refusals.push(self.located(
                        Refusal {
                            message,
                            ..failed(&id, failure)
                        },
                        Some(&field),
                    ));
                }
                (Verdict::Written, _) => self.landed.push(id),
            }
        }
        let mut written = match result {
            Err(Stop::Refused(_)) => return Ok(Written::default()),
            result => result?,
        };
        self.report
            .values
            .extend(paths.into_iter().filter_map(|path| {
                let file = written
                    .parameter_files
                    .get(&path)
                    .or(written.layer_file.as_ref())?;
                Some((path, file.clone()))
            }));
        self.report.side_effects = found.side_effects;
        self.report.notes.extend(found.notes);
        self.report.notes.append(&mut written.notes);
        Ok(written)
    }

    fn located(&self, mut refusal: Refusal, field: Option<&model::FieldPath>) -> Refusal {
        let release = &self.group.release;
        let at = release
            .file
            .as_ref()
            .or(release.files().pop())
            .map(|path| Location {
                path: path.clone(),
                line: None,
                field: field
                    .map(|it| it.to_string().trim_start_matches('.').to_owned())
                    .filter(|it| !it.is_empty()),
            });
        refusal.at = refusal.at.or(at);
        refusal
    }

    /// Gives each object of the release its decision.
    fn decide(&mut self, outcome: &mut Outcome) {
        for id in self.group.objects.iter().map(|it| it.id()) {
            let own = self
                .refusals
                .iter()
                .filter(|it| it.object.as_ref() == Some(id));
            let mut refusals =
                Vec::from_iter(own.map(|it| self.located(it.clone(), None))).into_iter();
            let file = self
                .report
                .values
                .first()
                .filter(|_| self.landed.contains(id));
            let decision = match (file, refusals.next()) {
                (Some((_, path)), refusal) => {
                    outcome
                        .partly_refused
                        .extend(refusal.map(|it| (id.clone(), it)));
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

fn contents(edits: &[FileEdit]) -> BTreeMap<RepoPath, Option<Vec<u8>>> {
    let content = |edit: &FileEdit| match &edit.content {
        FileContent::Plain(bytes) => Some(bytes.clone()),
        FileContent::Encrypted(bytes) => Some(bytes.as_bytes().to_vec()),
        FileContent::Removed => None,
    };
    edits
        .iter()
        .map(|it| (it.path.clone(), content(it)))
        .collect()
}

fn add_edits(outcome: &mut Outcome, written: Written, workspace: &Workspace<'_>) {
    for (path, bytes) in written.files {
        let earlier = outcome.edits.extract_if(.., |it| it.path == path).next();
        outcome.edits.push(FileEdit {
            held_secret: earlier.is_some_and(|it| it.held_secret)
                || workspace
                    .folder
                    .accept()
                    .is_ok_and(|it| it.holds_secret(&path)),
            content: bytes.map_or(FileContent::Removed, FileContent::Plain),
            path,
        });
        outcome.is_plain_folder = false;
    }
    outcome.edits.sort_by(|a, b| a.path.cmp(&b.path));
    outcome.shared_builds.extend(written.shared_builds);
}

fn refused(id: &ResourceId, issue: IssueKind, message: &str, remedy: &str) -> Refusal {
    Refusal {
        issue: Some(issue),
        ..refusal(RefusalCode::HelmValues, id, message, remedy)
    }
}

fn failed(id: &ResourceId, failure: &Failure) -> Refusal {
    let mut refusal = refused(id, failure.issue, &failure.message, &failure.remedy);
    if failure.is_passing {
        refusal.remedy = format!("{}; {}", failure.remedy, live::WAITS);
    }
    refusal
}
