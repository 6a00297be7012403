//! Plans several builds, of which none may write the files of another.

use std::collections::BTreeSet;
use std::rc::Rc;

use manifests::Outcome;
use model::{FolderPath, Layout, RepoPath};

use super::Compared;
use super::one_build::plan;
use super::part::{Part, keep_first};
use crate::Problem;
use crate::pull::builds::{Build, Builds, Neighbours, first_issue, stable};
use crate::pull::{Run, listed, releases};
use crate::report::{BuildState, ComparedBuild};

/// The plans of several builds, as far as they are made.
struct Joined {
    all: Part,
    reports: Vec<ComparedBuild>,
    written: BTreeSet<RepoPath>,
    unpruned: Vec<FolderPath>,
    roots: Vec<FolderPath>,
}

impl Joined {
    fn add(
        &mut self,
        run: &Run<'_>,
        mut build: Build,
        neighbours: &Neighbours,
    ) -> Result<(), Problem> {
        let planned = match plan(run, &mut build, neighbours) {
            Ok(None) => return Ok(()),
            Ok(Some(part)) => {
                obstacle(run, &build, &part.outcome, &self.written).map_or(Ok(part), Err)
            }
            Err(Problem::Input(problems)) => Err(problems.join("; ")),
            Err(failure) => return Err(failure),
        };

        match planned {
            Ok(part) => {
                let is_unpruned = !build.may_prune
                    && build.deployed_by.is_empty()
                    && !part.outcome.retained.is_empty();
                self.written
                    .extend(part.outcome.edits.iter().map(|edit| edit.path.clone()));
                self.unpruned
                    .extend(is_unpruned.then(|| build.folder.clone()));
                self.roots
                    .extend((part.outcome.layout != Layout::Plain).then(|| build.folder.clone()));
                self.reports.push(ComparedBuild {
                    appliers: part.appliers.names(),
                    ..ComparedBuild::new(&build.folder, BuildState::Compared, "")
                });
                self.all.add(part);
            }
            Err(problem) => self.reports.push(ComparedBuild::new(
                &build.folder,
                BuildState::Unreadable,
                &problem,
            )),
        }
        Ok(())
    }
}

pub(super) fn plan_each(
    run: &Run<'_>,
    mut paths: Vec<(&Run<'_>, Builds)>,
) -> Result<Compared, Problem> {
    let mut joined = Joined {
        all: Part::empty(run)?,
        reports: Vec::new(),
        written: BTreeSet::new(),
        unpruned: Vec::new(),
        roots: Vec::new(),
    };

    // Of a base and its overlay, only the overlay takes their objects.
    paths.sort_by_key(|(_, builds)| builds.deployed.iter().any(Build::is_base));
    for (path, builds) in paths {
        let taken = Rc::new(BTreeSet::from_iter(
            joined
                .all
                .outcome
                .decisions
                .iter()
                .map(|one| stable(&one.id)),
        ));
        joined.reports.extend(builds.others);
        for mut build in builds.deployed {
            build.taken = Rc::clone(&taken);
            joined.add(path, build, &builds.neighbours)?;
        }

        if let Some(releases) = run.releases.filter(|_| path.files.is_empty()) {
            for build in releases::builds_for_the_rest(path, releases)? {
                joined.add(path, build, &builds.neighbours)?;
            }
            joined.reports.retain(|report| {
                report.state != BuildState::Skipped || !releases.covers(run, &report.path)
            });
        }
    }
    Ok(conclude(run, joined))
}

fn conclude(run: &Run<'_>, joined: Joined) -> Compared {
    let Joined {
        mut all,
        mut reports,
        unpruned,
        roots,
        ..
    } = joined;

    for (owner, reason) in run.deployments.untraced.iter().filter(|_| run.is_at_root()) {
        all.notes.push(format!(
            "the files of {owner} are not known, because {reason}"
        ));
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

    let has = |state| reports.iter().any(|report| report.state == state);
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
    reports.dedup_by(|later, first| {
        let is_same = (&later.path, later.state) == (&first.path, first.state);
        if is_same {
            first.appliers.append(&mut later.appliers);
            keep_first(&mut first.appliers, Clone::clone);
        }
        is_same
    });
    (all, reports)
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
    let mut paths = outcome.edits.iter().map(|edit| &edit.path);
    let taken = paths.find(|path| {
        written.contains(*path) || build.files.get(path) != run.tree.files.get(path)
    })?;
    Some(format!(
        "it would change {taken}, which is not only its own; pass the path of the build"
    ))
}
