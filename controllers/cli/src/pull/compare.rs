//! Plans each build alone, and joins the results into one report.

use std::collections::BTreeSet;

use manifests::plan::{Counts, ObjectDecision, Omission};
use manifests::{
    Decision, FileEdit, Folder, FolderVerdict, Mode, Outcome, PruneMode, redacted_diff,
};
use model::{FileTree, Files, FolderPath, Layout, RepoPath};
use planning::{HelmReport, Planner};

use super::builds::{Build, Builds, Neighbours, first_issue};
use super::live::Live;
use super::output::listed;
use super::planning::Planning;
use super::releases::{self, Released};
use super::scope::{self, Guess, Selection};
use super::sharing::Appliers;
use super::{Run, changes, keys};
use crate::Problem;
use crate::arguments::ComparisonOutput;
use crate::charts::{add_releases, title};
use crate::checkout::Checkout;
use crate::disk::unread;
use crate::plan::{plan_live_objects, report};
use crate::report::{BuildState, ChangeReport, ComparedBuild, DiffReport, ObjectReport};

/// The result of comparing a path with the cluster.
pub(super) struct Comparison {
    /// Its folder has all the edits.
    pub(super) checkout: Checkout,
    pub(super) files: Files,
    pub(super) edits: Vec<FileEdit>,
    pub(super) counts: Counts,
    pub(super) is_complete: bool,
    pub(super) report: DiffReport,
}

/// The plan of one build, or of several.
struct Part {
    outcome: Outcome,
    live: Live,
    changes: Vec<ChangeReport>,
    notes: Vec<String>,
    appliers: Appliers,
    released: Released,
    helm: Vec<HelmReport>,
    is_complete: bool,
}

pub(super) fn compare(
    run: &Run<'_>,
    is_one_folder: bool,
    notes: Vec<String>,
) -> Result<Comparison, Problem> {
    let is_targets = is_one_folder && !run.flags.all_namespaces && !run.flags.prune;
    let builds = if run.file.is_some() {
        None
    } else {
        Builds::below(run)?
    };
    let is_open =
        |it: &ComparedBuild| matches!(it.state, BuildState::Ambiguous | BuildState::Unreadable);
    let builds = builds.filter(|it| !is_targets || it.others.iter().any(is_open));
    if is_one_folder && builds.is_some() {
        let problem = "-A with --new, and spec.placement, need one folder; pass the path of a build, or a new folder";
        return Err(problem.to_owned().into());
    }
    let elsewhere = || Builds::of_repository(run).map(|it| it.neighbours.documented);
    let elsewhere = (run.flags.new && run.checkout.folder != FolderPath::root())
        .then(elsewhere)
        .transpose()?
        .unwrap_or_default();
    let (folder, mut part, builds) = match builds {
        Some(mut builds) => {
            builds.neighbours.documented.extend(elsewhere);
            let (part, builds) = plan_each(run, builds)?;
            (run.checkout.folder.clone(), part, builds)
        }
        None => {
            let (mut build, mut neighbours) = (Build::of_path(run)?, Neighbours::default());
            neighbours.documented = elsewhere;
            let part = plan(run, &mut build, &neighbours)?;
            (build.folder, part, Vec::new())
        }
    };
    part.notes.splice(..0, notes);
    part.finish(run, folder, builds)
}

fn plan_each(run: &Run<'_>, builds: Builds) -> Result<(Part, Vec<ComparedBuild>), Problem> {
    let nothing = FileTree {
        files: &Files::default(),
        ..run.tree
    };
    let mut empty = Folder::new(run.policy.folder.clone());
    let planner = Planner {
        mode: |_| Mode::Inspect,
        ..Planner::new(&mut empty, nothing)
    };
    let mut all = Part {
        outcome: plan_live_objects(planner, &[], &run.policy, None)?.outcome,
        live: Live::default(),
        changes: Vec::new(),
        notes: Vec::new(),
        appliers: Appliers::default(),
        released: Released::default(),
        helm: Vec::new(),
        is_complete: true,
    };
    let (mut reports, mut written, mut unpruned, mut roots) =
        (builds.others, BTreeSet::new(), Vec::new(), Vec::new());
    let mut add = |mut build: Build| {
        let planned = match plan(run, &mut build, &builds.neighbours) {
            Ok(part) => obstacle(run, &build, &part.outcome, &written).map_or(Ok(part), Err),
            Err(Problem::Input(problems)) => Err(problems.join("; ")),
            Err(failure) => return Err(failure),
        };
        match planned {
            Ok(part) => {
                written.extend(part.outcome.edits.iter().map(|it| it.path.clone()));
                unpruned.extend(
                    (!build.may_prune && !part.outcome.retained.is_empty())
                        .then(|| build.folder.clone()),
                );
                roots.extend((part.outcome.layout != Layout::Plain).then(|| build.folder.clone()));
                reports.push(ComparedBuild {
                    appliers: part.appliers.names(),
                    ..ComparedBuild::new(&build.folder, BuildState::Compared, "")
                });
                all.add(part);
            }
            Err(problem) => reports.push(ComparedBuild::new(
                &build.folder,
                BuildState::Unreadable,
                &problem,
            )),
        }
        Ok(())
    };
    builds.deployed.into_iter().try_for_each(&mut add)?;
    if let Some(releases) = run.releases {
        releases::builds_for_the_rest(run, releases)?
            .into_iter()
            .try_for_each(add)?;
        reports.retain(|it| it.state != BuildState::Skipped || !releases.covers(run, &it.path));
    }
    if !roots.is_empty() {
        all.outcome.layout = Layout::Ambiguous { roots };
    }
    if !unpruned.is_empty() {
        all.notes.push(format!(
            "--prune needs the path of a build that no applier names: {}",
            listed(&unpruned)
        ));
    }
    let has = |state| reports.iter().any(|it| it.state == state);
    if !has(BuildState::Compared) && !has(BuildState::Ambiguous) {
        all.notes.push("found no build that this cluster runs; check --context, or pass -n or the path of a build".to_owned());
    }
    // Below the root, a build without objects may be an application that somebody deleted.
    let has_skipped = has(BuildState::Skipped)
        || (has(BuildState::NotDeployed)
            && run.checkout.folder != FolderPath::root()
            && all.outcome.layout == Layout::Plain);
    all.is_complete &= has(BuildState::Compared)
        && !(has(BuildState::Ambiguous)
            || has(BuildState::Unreadable)
            || (run.flags.strict && has_skipped));
    reports.sort_by(|a, b| a.path.cmp(&b.path));
    reports.dedup_by(|a, b| (&a.path, a.state) == (&b.path, b.state));
    Ok((all, reports))
}

/// Returns why the plan of one among several builds cannot be used.
fn obstacle(
    run: &Run<'_>,
    build: &Build,
    outcome: &Outcome,
    written: &BTreeSet<RepoPath>,
) -> Option<String> {
    if !outcome.folder.is_accepted() {
        return Some(first_issue(outcome.folder.issues()));
    }
    let mut paths = outcome.edits.iter().map(|it| &it.path);
    let taken =
        paths.find(|it| written.contains(*it) || build.files.get(it) != run.tree.files.get(it))?;
    Some(format!(
        "it would change {taken}, which is not only its own; pass the path of the build"
    ))
}

fn plan(run: &Run<'_>, build: &mut Build, neighbours: &Neighbours) -> Result<Part, Problem> {
    let (flags, cluster) = (run.flags, run.cluster);
    run.progress.set(format!("comparing {}", build.folder));
    let checkout = Checkout {
        folder: build.folder.clone(),
        ..run.checkout.clone()
    };
    let tree = FileTree {
        files: &build.files,
        ..run.tree
    };
    let mut policy = run.policy.clone();
    policy.folder = build.folder.clone();
    policy.prune = if flags.prune && build.may_prune {
        PruneMode::Always
    } else {
        PruneMode::Never
    };
    let mut folder = run.read_folder(tree, &build.folder)?;
    let mut notes = Vec::from_iter(folder.unreadable_file().map(|it| it.to_string()));
    let is_unreadable = !notes.is_empty();
    let given = flags
        .cluster
        .namespace
        .as_ref()
        .or(build.namespace.as_ref());
    let guess = scope::assume_namespace(&mut folder, tree, &mut policy, given, cluster)?;
    notes.extend(guess.iter().map(Guess::note));
    let releases = select(run, build, &folder)?;
    let tree = FileTree {
        files: &build.files,
        ..run.tree
    };
    let selection = Selection::of(&folder, build, run, !releases.is_empty(), &mut notes)?;
    let skips = selection.skips_kinds;
    let encryption = keys::for_folder(run, &checkout)?;
    let mut planning = Planning {
        run,
        build,
        cluster,
        checkout: &checkout,
        tree,
        folder,
        policy,
        encryption,
        released: Released::default(),
        helm: Vec::new(),
    };
    let mut live = Live::read(selection, &mut planning, neighbours)?;
    if let Some(guess) = &guess {
        guess.check(&live, flags)?;
    }
    let appliers = Appliers::find(&live, &planning)?;
    planning.released = Released::read(run, releases, &appliers, &mut live);
    let groups = planning
        .released
        .objects
        .keys()
        .map(|it| &*it.type_id.group);
    planning.policy.defaults = run.lists.defaults(groups.collect());
    let outcome = planning.run(&mut live, &appliers)?;
    let is_absent = live.documented.is_empty() && !outcome.retained.is_empty();
    let is_renamed = is_absent && !build.appliers.is_empty();
    if is_renamed {
        notes.push(format!("the cluster has none of the objects in {}; they were deleted, or its applier changes their names or namespace", build.folder));
    } else if is_absent {
        notes.push(format!(
            "the cluster has none of the objects in {}; check --context and -n",
            build.folder
        ));
    }
    Ok(Part {
        is_complete: live.unlisted.is_empty()
            && !live.is_ambiguous
            && !is_unreadable
            && !is_renamed
            && !planning.released.has_failed
            && !(flags.strict
                && (skips || planning.released.has_skipped() || has_skipped(&live, &outcome))),
        changes: changes::describe(&mut planning, &live, &outcome)?,
        outcome,
        live,
        notes,
        appliers,
        released: planning.released,
        helm: planning.helm,
    })
}

/// Narrows a build to the path's file, and returns its releases, whose files it gains.
fn select(
    run: &Run<'_>,
    build: &mut Build,
    folder: &Folder,
) -> Result<Vec<helm::carrier::Release>, Problem> {
    let only = run
        .file
        .as_ref()
        .map(|file| scope::objects_of_file(folder, run.tree, file, run.types));
    let mut problem = None;
    match only {
        Some(Ok(only)) => build.only = only,
        // A values file has no objects.
        Some(Err(error)) => (build.only, problem) = (Some(BTreeSet::new()), Some(error)),
        None => {}
    }
    let releases = releases::of_build(run, build, folder)?;
    if run.releases.is_some() && !releases.is_empty() {
        build.files = releases::with_inputs(run, build, &releases);
    }
    problem
        .filter(|_| releases.is_empty())
        .map_or(Ok(releases), Err)
}

fn is_other_generation(one: &ObjectDecision) -> bool {
    matches!(
        one.decision,
        Decision::LeftOut {
            why: Omission::OtherGeneration { .. }
        }
    )
}

/// Whether a document or a wanted object was not compared, or a difference is left out.
fn has_skipped(live: &Live, outcome: &Outcome) -> bool {
    let is_skipped = |one: &ObjectDecision| {
        matches!(
            one.decision,
            Decision::LeftOut { .. } | Decision::Retained { .. }
        ) && !is_other_generation(one)
    };
    !live.left_out.is_empty()
        || !outcome.differences.omitted.is_empty()
        || outcome.decisions.iter().any(is_skipped)
}

impl Part {
    /// Adds what the report shows of another plan.
    fn add(&mut self, part: Self) {
        let (all, one) = (&mut self.outcome, part.outcome);
        if let (FolderVerdict::Accepted(all), FolderVerdict::Accepted(one)) =
            (&mut all.folder, one.folder)
        {
            all.documents += one.documents;
            all.files += one.files;
            all.encrypted_identities += one.encrypted_identities;
        }
        all.edits.extend(one.edits);
        all.decisions.extend(one.decisions);
        all.retained.extend(one.retained);
        all.encrypted.extend(one.encrypted);
        all.scaled.extend(one.scaled);
        all.partly_refused.extend(one.partly_refused);
        all.differences.omitted.extend(one.differences.omitted);
        all.differences.opaque.extend(one.differences.opaque);
        all.differences
            .autoscaler_conflicts
            .extend(one.differences.autoscaler_conflicts);
        all.shared_builds.extend(one.shared_builds);
        all.renames.extend(one.renames);
        all.explanations.objects.extend(one.explanations.objects);
        self.live.unlisted.extend(part.live.unlisted);
        self.live.left_out.extend(part.live.left_out);
        self.live.undocumented.extend(part.live.undocumented);
        self.changes.extend(part.changes);
        self.notes.extend(part.notes);
        self.appliers.extend(part.appliers);
        self.released.extend(part.released);
        self.helm.extend(part.helm);
        self.is_complete &= part.is_complete;
    }

    fn finish(
        self,
        run: &Run<'_>,
        folder: FolderPath,
        builds: Vec<ComparedBuild>,
    ) -> Result<Comparison, Problem> {
        let Self {
            mut outcome,
            mut live,
            changes,
            notes,
            appliers,
            released,
            helm,
            is_complete,
        } = self;
        if let FolderVerdict::Accepted(facts) = &mut outcome.folder {
            // The selection's notes name these kinds, and only undeployed documents still lack a namespace.
            (facts.unknown_kinds, facts.without_namespace) = (0, 0);
        }
        let mut plan = report(&run.policy, run.types, run.tree, &outcome)?;
        plan.folder.path = folder.to_string();
        for (reported, edit) in plan.edits.iter_mut().zip(&outcome.edits) {
            if let Some(diff) =
                redacted_diff::diff_file(run.tree, edit, &run.policy.catalog).map_err(unread)?
            {
                reported.diff = diff;
            }
        }
        plan.diagnostics.extend([notes, appliers.notes()].concat());
        plan.diagnostics.extend(released.notes());
        if helm
            .iter()
            .any(|it| !it.values.is_empty() && released.server_side.contains(&title(&it.release)))
        {
            plan.diagnostics.push("Helm no longer owns the edited fields alone, so run helm upgrade with --force-conflicts".to_owned());
        }
        add_releases(&mut plan, helm);
        keep_first(&mut plan.diagnostics, Clone::clone);
        keep_first(&mut live.unlisted, |it| it.message.clone());
        keep_first(&mut live.left_out, |it| {
            (it.object.clone(), it.kind.clone(), it.name.clone())
        });
        let generated = outcome.decisions.iter().filter(|it| {
            is_other_generation(it) && !outcome.differences.omitted.contains_key(&it.id)
        });
        let generated: BTreeSet<_> = generated.map(|it| Some(ObjectReport::of(&it.id))).collect();
        live.undocumented.extend(
            plan.left_out
                .extract_if(.., |it| generated.contains(&it.object)),
        );
        plan.left_out.extend(live.left_out);
        let counts = Counts {
            left_out: plan.left_out.len(),
            ..outcome.counts()
        };
        plan.counts = counts.into();
        if run.flags.output == ComparisonOutput::Json {
            plan.left_out.extend(live.undocumented);
        }
        Ok(Comparison {
            checkout: Checkout {
                folder,
                ..run.checkout.clone()
            },
            files: run.tree.files.clone(),
            edits: outcome.edits,
            counts,
            is_complete,
            report: DiffReport {
                plan,
                appliers: appliers.names(),
                unlisted: live.unlisted,
                builds,
                changes,
            },
        })
    }
}

fn keep_first<T, K: Ord>(list: &mut Vec<T>, key: impl Fn(&T) -> K) {
    let mut seen = BTreeSet::new();
    list.retain(|it| seen.insert(key(it)));
}
