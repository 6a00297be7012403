//! Turns edits of chart output into values.
//!
//! `select` takes that output out of the intents, and `reduce` finds what editors changed in it. `values` writes them
//! last, release by release, and `work` has the state of that. `hidden` keeps out the values that Git does not give.
//! `versions` and `earlier` read and render the last commits, for `conflicts`. `neighbours` keeps hidden values out of other
//! objects. `templates` edits the literal text of a chart, and `post_renderers` patches its output.
//! `side_effects` asks the cluster about what a value changes besides, and `siblings` finds that in other Applications.
//! `new_objects` compares new objects with the output of releases, and `items` plans those that a list in the values takes.
//! `new_templates` has the others.
//! `verify` reads the written releases from the final files. `installed`, `live`, `removal` and `rollback` are for the operator.

mod conflicts;
mod earlier;
mod edit;
mod hidden;
mod installed;
mod items;
mod line_break;
mod live;
mod neighbours;
mod new_objects;
mod new_templates;
mod post_renderers;
mod reduce;
mod removal;
mod rollback;
mod select;
mod siblings;
mod side_effects;
mod templates;
#[cfg(test)]
mod tests;
mod values;
mod verify;
mod versions;
mod work;

use helm::carrier::Settings;
use helm::{Failure, Program, ReleaseName};
use manifests::text_check::TextCheck;
use manifests::{Decision, Outcome, Policy};
use model::{IssueKind, ReadError, Refusal, RefusalCode, RepoPath, ResourceId};
use serde_json::Value;

use self::versions::Versions;
use crate::Planner;
use crate::chain::ReleaseReader;
use crate::doubts::refusal;
use crate::parents::Parents;
use crate::secrets::Secrets;
pub use installed::{Candidate, InstalledRelease, Releases};
pub use live::{Live, applier_key, release_key};
pub(crate) use neighbours::Neighbours;
use reduce::Reducer;
pub(crate) use reduce::emptied;
pub use removal::Remover;
pub use select::is_helms;
use select::{ChartOutput, Group};
pub(crate) use select::{is_installed, take_out};
use side_effects::OtherObjects;
pub use side_effects::SideEffect;
pub(crate) use verify::Writes;
pub use versions::{Commits, MAX_COMMITS};
use work::Work;

const BY_HAND: &str = "make the change in Git";

/// What a plan needs to edit Helm values.
pub struct Helm<'a> {
    pub program: &'a mut dyn Program,
    pub settings: &'a Settings,
    /// The commits of a working copy. The operator's are in [`Live`].
    pub commits: Option<&'a dyn Commits>,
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
    /// The edited fields that the values render now.
    pub rendered_fields: Vec<(ResourceId, model::FieldPath)>,
}

/// Adds the decisions and edits for chart output to an outcome, and the hidden values of their releases to `secrets`.
pub(crate) fn plan(
    planner: &mut Planner<'_>,
    output: ChartOutput,
    policy: &Policy,
    outcome: &mut Outcome,
    secrets: &mut Secrets,
) -> Result<(Vec<HelmReport>, Writes), ReadError> {
    let (mut reports, mut writes) = (Vec::new(), Writes::default());
    let Some(mut helm) = planner.helm.take() else {
        return Ok((reports, writes));
    };
    outcome.decisions.extend(output.decisions);
    let settings = output.settings.as_ref().unwrap_or(helm.settings);
    let substituted = secrets.check.clone();

    let added = output.new_objects.take_from(outcome);
    for mut group in output.groups.into_iter().chain(added) {
        if group.has_items() {
            let versions = versions(planner, helm.commits, (policy, settings));
            let mut parents = Parents::new(&mut *helm.program, planner.live);
            group.keep_items(planner.tree, (versions, &mut parents), outcome)?;
        }
        let mut work = start(
            planner,
            &mut helm,
            &mut group,
            (policy, settings),
            substituted.clone(),
        )?;
        if work.refusals.is_empty() {
            Reducer::new(
                planner,
                &mut *helm.program,
                policy,
                &mut outcome.differences,
            )
            .reduce(&mut work);
            work.leave_out_change_cause();
            let marks = planner.live.map(|live| &live.paused[..]);
            work.withhold_paused(marks.unwrap_or_default(), &mut outcome.differences);
        }
        for edit in &work.edits {
            let applied = work.applied.iter().find(|manifest| {
                manifest["kind"] == *edit.served().kind
                    && manifest["metadata"]["name"] == edit.id().name.as_str()
            });
            let states = [applied.unwrap_or(&Value::Null), &edit.value().into()];
            let release = (Some(&mut helm), Some(&work.group.name));
            let copied = secrets.copied_credentials(planner, release, policy, edit, states)?;
            work.check.extend(&copied);
        }
        if !work.edits.is_empty() {
            let mut others = OtherObjects::new(planner.cluster.take(), policy);
            let written = values::write(
                planner,
                &mut helm,
                &mut work,
                &mut others,
                (policy, settings),
                outcome,
            )?;
            planner.cluster = others.cluster;
            writes.extend(written);
        }

        work.wait_behind_rollback(planner.live, policy);
        work.mask();
        secrets.check.extend(&work.check);
        work.decide(outcome);
        if planner.live.is_some() {
            let landed = work
                .edits
                .iter()
                .filter(|edit| work.landed.contains(edit.id()));
            outcome
                .decided
                .upserts
                .extend(landed.map(|edit| edit.clone().into()));
        }
        work.decide_items(policy, outcome);
        if !(work.edits.is_empty() && work.refusals.is_empty() && work.report.notes.is_empty()) {
            reports.push(work.report);
        }
    }
    if planner.live.is_some() {
        outcome
            .partly_refused
            .values_mut()
            .chain(&mut outcome.differences.of_fields)
            .for_each(live::name_fields);
        for one in &mut outcome.decisions {
            if let Decision::Refused(refusal) = &mut one.decision {
                live::name_fields(refusal);
            }
        }
    }
    outcome.decisions.sort_by(|a, b| a.id.cmp(&b.id));
    planner.helm = Some(helm);
    Ok((reports, writes))
}

fn versions<'a>(
    planner: &'a Planner<'_>,
    commits: Option<&'a dyn Commits>,
    (policy, settings): (&'a Policy, &'a Settings),
) -> Versions<'a> {
    Versions {
        commits: planner.live.map(|live| live.commits).or(commits),
        reader: ReleaseReader {
            folder: planner.live.map(|_| &*planner.folder),
            policy,
            settings,
        },
    }
}

/// Finds out what was deployed for a release, if it may be edited.
fn start<'g>(
    planner: &Planner<'_>,
    helm: &mut Helm<'_>,
    group: &'g mut Group,
    (policy, settings): (&Policy, &Settings),
    mut check: TextCheck,
) -> Result<Work<'g>, ReadError> {
    let mut edited = group.objects.clone();
    edited.retain(|object| {
        planner.live.map_or_else(
            || reduce::may_be_edited(object, policy),
            |live| live.may_differ(object, policy),
        )
    });
    group.release.options.skips_crds = edited
        .iter()
        .all(|object| object.served().kind != "CustomResourceDefinition");
    group.installed = settings
        .installed
        .get(&group.name)
        .cloned()
        .unwrap_or_default();
    let Some(first) = edited.first() else {
        return Ok(Work::new(group, check));
    };

    if let Some(live) = planner.live
        && let Some(refusal) =
            group.read_cluster(first, live, helm.program, planner.tree, policy, settings)?
    {
        let refusals = edited.iter().map(|object| Refusal {
            object: Some(object.id().clone()),
            ..refusal.clone()
        });
        return Ok(Work {
            refusals: refusals.collect(),
            ..Work::new(group, check)
        });
    }

    let versions = versions(planner, helm.commits, (policy, settings));
    let mut parents = Parents::new(&mut *helm.program, planner.live);
    group.hide_values(versions, planner.tree, &mut parents);
    if !planner.live.is_some_and(|live| live.is_submitted) {
        group.add_hidden_texts(&mut check, versions, &mut parents);
    }
    let rollback = planner
        .live
        .map(|live| group.read_rollback(first, live, helm.program, versions));
    let mut work = Work::new(group, check);
    if let Some(Err(failure)) = rollback {
        work.wait(&failure, planner.live, policy);
    }
    Ok(work)
}

fn refused(id: &ResourceId, issue: IssueKind, message: &str, remedy: &str) -> Refusal {
    Refusal {
        issue: Some(issue),
        ..refusal(RefusalCode::HelmValues, id, message, remedy)
    }
}

fn failed(id: &ResourceId, failure: &Failure) -> Refusal {
    let mut refusal = refused(id, failure.issue, &failure.message, &failure.remedy);
    if failure.is_transient {
        refusal.remedy = format!("{}; the edit waits and is tried again", failure.remedy);
        refusal.waits = true;
    }
    refusal
}
