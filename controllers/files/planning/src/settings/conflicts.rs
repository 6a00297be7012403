//! Puts an edit that goes to the settings of its applier to the rule for conflicts.
//!
//! Git's side is the object as its chain renders it in each commit, so a commit for another application is no conflict.

use deployed::Readers;
use manifests::plan::differ;
use manifests::{Outcome, Policy};
use model::{CommitId, Edit, FieldPath, FileTree, Refusal, RefusalCode, RepoPath, ResourceId};
use routes::Stop;
use serde_json::Value;

use crate::chain::Chain;
use crate::conflicts::{
    self, ChainHistory, Committer, FieldDecision, RECENT_COMMITS, Range, Resolution, Step, Subject,
    steps_changing, with_text,
};
use crate::doubts::refusal;
use crate::{Commits, Planner};

/// What the history says about the open fields of an edit.
pub(super) enum Weighed {
    /// Too little is known about them, so the decision of the plan stands.
    Unknown,
    NotFromGit(Box<Refusal>),
    Decided(Box<Decided>),
}

#[derive(Default)]
pub(super) struct Decided {
    /// The part that is written, with its merged texts.
    pub(super) written: Option<Edit>,
    /// The fields that stay as Git has them.
    skipped: Vec<FieldPath>,
    /// Those that the tip has already.
    unchanged: Vec<FieldPath>,
    report: Option<Refusal>,
    overwritten: Vec<CommitId>,
}

/// The object of an edit at the tip.
pub(super) struct AtTip<'a> {
    pub(super) tree: FileTree<'a>,
    pub(super) readers: &'a Readers,
    pub(super) deployed: &'a Value,
}

/// Takes the part of an edit that the tip lacks.
pub(super) fn weigh(
    planner: &mut Planner<'_>,
    policy: &Policy,
    edit: &Edit,
    tip: &AtTip<'_>,
) -> Result<Weighed, Stop> {
    let fields = edit.changed_fields().unwrap_or_default();
    let has_token = |field| manifests::has_token_at(tip.deployed, field);
    let applier = edit.applier().filter(|_| !fields.iter().any(has_token));
    let chain = applier.and_then(|it| Chain::of_build(tip.readers, it));
    let Some((applier, chain)) = applier.zip(chain) else {
        return Ok(Weighed::Unknown);
    };
    if policy.is_working_copy {
        return weigh_pulled(&chain, edit, tip);
    }
    // The old values of a comparison are those of the folder, without the applier's settings.
    if !edit.is_watched() || !fields.iter().all(|it| edit.knows_old(it)) {
        return Ok(Weighed::Unknown);
    }

    let commits = planner.live.map(|live| live.commits);
    let parent = tip.readers.parent(applier);
    let reads = |file: &RepoPath| {
        tip.readers.is_input_of(applier, file) || parent.as_ref().is_some_and(|it| it.reads(file))
    };
    let only_own = |steps| {
        commits
            .map(|it| steps_changing(it, steps, reads))
            .unwrap_or_default()
    };
    let since_base = || {
        let all = commits.map(|it| it.since(&edit.timing)).unwrap_or_default();
        Range {
            steps: only_own(all.steps),
            ..all
        }
    };
    let mut history = ChainHistory {
        chain: &chain,
        commits,
        helm: planner.helm.as_mut().map(|it| &mut *it.program),
        live: planner.live,
        defaults: &policy.defaults,
        since_base: &since_base,
        recent: &|_| only_own(commits.map(recent_steps).unwrap_or_default()),
    };
    let subject = Subject::of(edit, policy.yields_to_commits());
    let change = vec![(subject, history.rendering(Some(tip.deployed), edit))];

    let waits = |failure: helm::Failure| Stop::Waits(failure.message);

    // An applier or a webhook may have put a secret into the old value, and the new one may repeat it.
    if edit.unproven().next().is_some() {
        let unknown = conflicts::old_values_from_elsewhere(change.clone(), &mut history)
            .map_err(waits)?
            .concat();
        if let Some(old) = edit.unproven().find(|old| unknown.contains(&old.field)) {
            return Ok(Weighed::NotFromGit(not_from_git(edit, &old.field).into()));
        }
    }
    let resolution = conflicts::resolve(change, &mut history)
        .map_err(waits)?
        .remove(0);
    Ok(Weighed::Decided(Decided::by(&resolution, edit).into()))
}

/// `pull` knows no old values. The live applier shows what was applied, and a person reviews the rest.
fn weigh_pulled(chain: &Chain<'_>, edit: &Edit, tip: &AtTip<'_>) -> Result<Weighed, Stop> {
    let applied = match chain.render_with_live_settings(tip.tree) {
        Ok(applied) => applied,
        Err(helm::carrier::Stop::Refused(_)) => return Ok(Weighed::Unknown),
        Err(helm::carrier::Stop::Read(error)) => return Err(error.into()),
    };
    let applied = applied.find(edit).unwrap_or(&Value::Null);
    let mut fields = edit.changed_fields().unwrap_or_default().iter();
    if fields.any(|field| differ(field, applied, tip.deployed)) {
        return Ok(Weighed::Unknown);
    }
    Ok(Weighed::Decided(Box::new(Decided {
        written: Some(edit.clone()),
        ..Decided::default()
    })))
}

impl Decided {
    pub(super) fn unchanged(unchanged: Vec<FieldPath>) -> Self {
        Self {
            unchanged,
            ..Self::default()
        }
    }

    /// Returns what a replay repeats of an edit.
    pub(super) fn rest_of(&self, edit: &Edit) -> Edit {
        let mut fields = edit.changed_fields().unwrap_or_default().to_vec();
        fields.retain(|field| !self.skipped.contains(field));
        edit.only(fields)
    }

    /// Reports the fields that Git keeps, and the commits that a write replaces.
    pub(super) fn record(self, id: &ResourceId, outcome: &mut Outcome) {
        let differences = &mut outcome.differences;
        if differences.in_settings.contains_key(id) {
            let commits = self.overwritten.into_iter();
            (differences.overwritten).extend(commits.map(|commit| (id.clone(), commit)));
        }
        let unchanged = self.unchanged.into_iter();
        (differences.unchanged).extend(unchanged.map(|field| (id.clone(), field)));
        if let Some(report) = self.report {
            differences.of_fields.insert(0, report.clone());
            differences.omitted.insert(id.clone(), report);
        }
    }

    fn by(resolution: &Resolution, edit: &Edit) -> Self {
        let fields_with = |is_it: fn(&FieldDecision) -> bool| {
            let verdicts = resolution.verdicts().iter();
            Vec::from_iter(verdicts.filter(|it| is_it(&it.1)).map(|it| it.0.clone()))
        };
        let fields = fields_with(FieldDecision::is_written);
        let mut written = (!fields.is_empty()).then(|| edit.only(fields));
        for (field, verdict) in resolution.verdicts() {
            if let FieldDecision::Merged(text) = verdict {
                written = written.map(|it| with_text(&it, field, text));
            }
        }
        Self {
            written,
            skipped: fields_with(FieldDecision::is_skipped),
            unchanged: fields_with(|it| matches!(it, FieldDecision::Unchanged(_))),
            report: resolution.report(edit.id()),
            overwritten: resolution.overwritten().cloned().collect(),
        }
    }
}

/// Returns one step for the pending writes, and then the recent commits.
fn recent_steps(commits: &dyn Commits) -> Vec<Step> {
    let ids = std::iter::successors(commits.tip(), |commit| commits.parent(commit));
    let ids = Vec::from_iter(ids.take(RECENT_COMMITS));
    let later = std::iter::once(None).chain(ids.iter().map(Some));
    let step = |(from, to): (&CommitId, Option<&CommitId>)| Step {
        from: Some(from.clone()),
        to: to.cloned(),
        made_by: match to.is_none_or(|it| commits.is_ours(it)) {
            true => Committer::Us,
            false => Committer::Other,
        },
    };
    ids.iter().zip(later).map(step).collect()
}

fn not_from_git(edit: &Edit, field: &FieldPath) -> Refusal {
    let message = format!(
        "the change of {} is not written, because no recent commit deploys the value that it has replaced",
        field.to_string().trim_start_matches('.')
    );
    let remedy = "make the change where that value is set";
    refusal(RefusalCode::SuppliedByApplier, edit.id(), &message, remedy)
}
