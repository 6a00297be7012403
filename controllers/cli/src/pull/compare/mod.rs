//! Plans each build alone, and joins the results into one report.

mod joined;
mod one_build;
mod part;

use manifests::FileEdit;
use manifests::plan::Counts;
use model::{Files, FolderPath};

use self::joined::plan_each;
use self::one_build::plan;
use self::part::Part;
use super::Run;
use super::builds::{Build, Builds, Neighbours};
use super::output::{Detail, Gaps, Summary};
use crate::Problem;
use crate::checkout::Checkout;
use crate::report::{BuildState, ComparedBuild, DiffReport};

/// The result of comparing a path with the cluster.
pub(super) struct Comparison {
    /// Its folder has all the edits.
    pub(super) checkout: Checkout,
    pub(super) files: Files,
    pub(super) edits: Vec<FileEdit>,
    counts: Counts,
    gaps: Gaps,
    /// Whether a known difference is left out, or the cluster has nothing of what was compared.
    has_omissions: bool,
    /// Whether a paused object differs.
    has_paused: bool,
    pub(super) is_complete: bool,
    pub(super) report: DiffReport,
}

impl Comparison {
    /// Whether everything was compared, and nothing differs.
    pub(super) fn is_clean(&self) -> bool {
        let (plan, mut changes) = (&self.report.plan, self.report.changes.iter());
        self.is_complete
            && plan.folder.accepted
            && !self.has_paused
            && plan.edits.is_empty()
            && plan.refusals.is_empty()
            && changes.all(|change| change.change != crate::report::Change::GitAhead)
    }

    pub(super) fn summary(&self, flags: &crate::arguments::ComparisonFlags) -> Summary {
        let declines_request = (flags.new || flags.prune) && self.counts.left_out > 0;
        let detail = match self.is_clean() && !declines_request && !self.has_omissions {
            _ if flags.verbose => Detail::Everything,
            true => Detail::Counts,
            false => Detail::Findings,
        };
        Summary {
            counts: self.counts,
            gaps: self.gaps,
            detail,
            is_complete: self.is_complete,
        }
    }
}

/// Compares each of the `paths`, which are parts of `run`.
pub(super) fn compare(
    run: &Run<'_>,
    paths: &[Run<'_>],
    notes: Vec<String>,
) -> Result<Comparison, Problem> {
    let (folder, (mut part, builds)) = match paths {
        [only] if run.objects.is_empty() => compare_one(only)?,
        _ => {
            let mut all = Vec::new();
            for path in paths {
                let builds = match builds_below(path)? {
                    Some(builds) => builds,
                    None => Builds {
                        deployed: vec![Build::of_path(path)?],
                        ..Builds::default()
                    },
                };
                all.push((path, builds));
            }
            (run.checkout.folder.clone(), plan_each(run, all)?)
        }
    };

    part.notes.splice(..0, notes);
    part.finish(run, folder, builds)
}

type Compared = (Part, Vec<ComparedBuild>);

fn compare_one(run: &Run<'_>) -> Result<(FolderPath, Compared), Problem> {
    let builds = builds_below(run)?;
    let mut neighbours = Neighbours::default();
    if run.flags.new && run.checkout.folder != FolderPath::root() {
        neighbours.documented = Builds::of_repository(run)?.neighbours.documented;
    }

    let mut builds = match builds {
        Some(builds) => builds,
        None => {
            let mut build = Build::of_path(run)?;
            let part = plan(run, &mut build, &neighbours)?.map_or_else(|| Part::empty(run), Ok)?;
            let has_duplicates = part
                .outcome
                .folder
                .issues()
                .iter()
                .any(|issue| issue.issue == Some(model::IssueKind::DuplicateIdentity));
            let alternatives =
                (has_duplicates && run.files.is_empty()).then(|| Builds::of_alternatives(run));
            match alternatives.transpose()?.flatten() {
                Some(builds) => builds,
                None => return Ok((build.folder, (part, Vec::new()))),
            }
        }
    };

    builds.neighbours.documented.extend(neighbours.documented);
    Ok((
        run.checkout.folder.clone(),
        plan_each(run, vec![(run, builds)])?,
    ))
}

/// Returns `None` if the path is one folder. A placement and an export of the cluster are relative to one.
fn builds_below(run: &Run<'_>) -> Result<Option<Builds>, Problem> {
    let flags = run.flags;
    let needs_one_folder = (flags.all_namespaces && flags.new)
        || run
            .target
            .is_some_and(|target| target.spec.placement.is_some());
    let is_open = |other: &ComparedBuild| {
        matches!(other.state, BuildState::Ambiguous | BuildState::Unreadable)
    };

    match Builds::below(run)? {
        Some(builds)
            if needs_one_folder
                && (flags.all_namespaces || flags.prune || builds.others.iter().any(is_open)) =>
        {
            let problem = "-A with --new, and spec.placement, need one folder; pass the path of a build, or a new folder";
            Err(problem.to_owned().into())
        }
        builds => Ok(builds.filter(|_| !needs_one_folder)),
    }
}
