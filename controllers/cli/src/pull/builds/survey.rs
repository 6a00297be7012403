//! Sorts the candidates below a path into the builds to compare and those to report.

use std::collections::{BTreeMap, BTreeSet};

use kustomize::Graph;
use model::{Files, FolderPath, RepoPath, ResourceId};

use super::candidates::{Candidate, is_locked};
use super::choice::{Choice, choose, identifies_build};
use super::evidence::{self, Instance, readers_by_file};
use super::{Build, Builds, LOCKED};
use crate::pull::Run;
use crate::pull::output::listed;
use crate::report::{BuildState, ComparedBuild};

const AMBIGUOUS: &str =
    "the objects may come from another build; pass the path of the one that this cluster runs";
const UNNAMED: &str = "no applier names it, and it cannot be read; pass its path to see why";
const ONLY_CHARTS: &str =
    "no applier names it, and it has only helmCharts; pass its path and --helm";
pub(super) const NO_MANIFESTS: &str = "an applier names it, but it is a chart, which needs --helm, or has no manifests that can be compared";

/// What becomes of one instance.
enum Verdict {
    Compare,
    Report(BuildState, String),
    /// It is a part of other builds, or an applier leaves it out on purpose.
    Omit,
}

struct Survey<'a> {
    run: &'a Run<'a>,
    top: &'a FolderPath,
    /// Whether one candidate includes all others, so that the path names it.
    is_sole: bool,
    instances: &'a [Instance<'a>],
    choice: Choice,
    /// The files of the builds that have an applier.
    applied_inputs: BTreeSet<RepoPath>,
    /// The kustomizations of the whole repository that read each file.
    readers: BTreeMap<&'a RepoPath, Vec<&'a Candidate>>,
}

pub(super) fn survey(
    run: &Run<'_>,
    graph: &Graph,
    top: &FolderPath,
    all: &[Candidate],
    is_sole: bool,
) -> Builds {
    let instances = evidence::instances(run, all);
    let everywhere = Vec::from_iter(
        graph
            .folders()
            .filter_map(|folder| Candidate::kustomized(graph, folder)),
    );
    let survey = Survey {
        run,
        top,
        is_sole,
        instances: &instances,
        choice: choose(&evidence::gather(run, graph, top, &instances, is_sole)),
        applied_inputs: evidence::inputs_of(
            instances.iter().filter(|instance| instance.has_applier()),
        ),
        readers: readers_by_file(&everywhere),
    };

    let mut builds = Builds::default();
    for (
        index,
        Instance {
            candidate,
            presence,
            ..
        },
    ) in instances.iter().enumerate()
    {
        if survey.choice.deployed.contains(&index) || survey.choice.ambiguous.contains(&index) {
            builds
                .neighbours
                .documented
                .extend(presence.objects.iter().cloned());
        }

        let is_requested = run.objects.has_any_of(&candidate.folder, &presence.objects);
        match survey.verdict(index) {
            Verdict::Compare => builds.add(survey.build(index)),
            Verdict::Report(state, message) if is_requested => builds
                .others
                .push(ComparedBuild::new(&candidate.folder, state, &message)),
            Verdict::Report(..) | Verdict::Omit => {}
        }
    }
    builds
}

impl Survey<'_> {
    fn verdict(&self, index: usize) -> Verdict {
        let instance = &self.instances[index];
        let is_deployed = self.choice.deployed.contains(&index);
        // A build that shares files with an applier's is another environment of it.
        let may_run = is_deployed
            || (!instance.is_base && instance.candidate.inputs.is_disjoint(&self.applied_inputs));

        if self.choice.ambiguous.contains(&index) {
            Verdict::Report(BuildState::Ambiguous, AMBIGUOUS.to_owned())
        } else if !is_deployed && (instance.is_base || self.is_excluded(instance.candidate)) {
            Verdict::Omit
        } else if let Some(problem) = instance.presence.problem.as_ref().filter(|_| may_run) {
            self.of_unreadable(instance, problem)
        } else if is_deployed {
            self.of_deployed(instance)
        } else if may_run && self.has_only_charts(instance) {
            Verdict::Report(BuildState::Skipped, ONLY_CHARTS.to_owned())
        } else {
            Verdict::Report(BuildState::NotDeployed, String::new())
        }
    }

    fn of_unreadable(&self, instance: &Instance<'_>, problem: &str) -> Verdict {
        let is_locked = instance
            .candidate
            .inputs
            .iter()
            .any(|file| is_locked(self.run.tree, file));
        match instance.has_applier() || self.applied_inputs.is_empty() {
            true => Verdict::Report(
                BuildState::Unreadable,
                if is_locked { LOCKED } else { problem }.to_owned(),
            ),
            false => Verdict::Report(BuildState::Skipped, UNNAMED.to_owned()),
        }
    }

    fn of_deployed(&self, instance: &Instance<'_>) -> Verdict {
        let (presence, given) = (&instance.presence, &self.run.flags.cluster.namespace);
        if presence.namespaces.len() > 1 {
            let message = format!(
                "it is applied to the namespaces {}; pass -n",
                listed(&presence.namespaces)
            );
            Verdict::Report(BuildState::Ambiguous, message)
        } else if self.has_only_charts(instance) {
            Verdict::Compare
        } else if presence.objects.is_empty() {
            Verdict::Report(BuildState::Skipped, NO_MANIFESTS.to_owned())
        } else if given.is_some() && presence.objects.iter().all(|id| id.namespace != *given) {
            Verdict::Report(BuildState::NotDeployed, String::new())
        } else {
            Verdict::Compare
        }
    }

    fn has_only_charts(&self, instance: &Instance<'_>) -> bool {
        !instance.presence.objects.iter().any(identifies_build)
            && instance.candidate.inflates_charts(self.run.tree)
    }

    fn is_excluded(&self, candidate: &Candidate) -> bool {
        !candidate.is_kustomized
            && self
                .run
                .deployments
                .ours()
                .any(|applied| applied.reach.excludes(&candidate.own[0]))
    }

    fn build(&self, index: usize) -> Build {
        let instance = &self.instances[index];
        let Instance {
            candidate,
            presence,
            ..
        } = instance;

        let is_own = |id: &&ResourceId| {
            self.choice
                .origins
                .get(*id)
                .is_none_or(|origins| origins.contains(&index))
        };
        let only = BTreeSet::from_iter(presence.objects.iter().filter(is_own).cloned());
        let has_namespace =
            presence.namespaces.is_empty() || self.run.flags.cluster.namespace.is_some();
        let is_the_path = candidate.folder == *self.top || (self.is_sole && !instance.is_base);

        let mut build = Build {
            namespace: presence.namespaces.first().cloned(),
            may_prune: instance.has_applier() || (has_namespace && is_the_path),
            contested: only
                .iter()
                .filter_map(|id| Some((id.clone(), self.contest(instance, id)?)))
                .collect(),
            only: Some(only),
            inputs_beside: self.inputs_beside(candidate),
            ..Build::new(candidate.folder.clone(), self.files_of(candidate))
        };
        build.add_appliers(self.run, instance);
        build
    }

    /// Says why a change of an object cannot be written without a narrower request.
    fn contest(&self, instance: &Instance<'_>, id: &ResourceId) -> Option<String> {
        if instance.presence.has_other_instances && self.run.flags.cluster.namespace.is_none() {
            return Some(format!(
                "{} is deployed several times; pass -n to change all like one",
                instance.candidate.folder
            ));
        }

        let origins = self
            .choice
            .origins
            .get(id)
            .filter(|origins| origins.len() > 1)?;
        let folders = origins
            .iter()
            .map(|index| &self.instances[*index].candidate.folder);
        Some(format!(
            "may come from any of {}; pass the path of one",
            listed(folders)
        ))
    }

    /// A cluster's list of applications has their overlays beside it, where their edits belong.
    fn inputs_beside(&self, candidate: &Candidate) -> BTreeSet<RepoPath> {
        let is_beside =
            |file: &&RepoPath| self.top.contains(file) && !candidate.folder.contains(file);
        candidate.inputs.iter().filter(is_beside).cloned().collect()
    }

    /// The planner protects the other builds that read a candidate's files, so it must see them.
    fn files_of(&self, candidate: &Candidate) -> Files {
        let writable = candidate
            .inputs
            .iter()
            .filter(|file| candidate.folder.contains(file));
        let readers = writable.filter_map(|file| self.readers.get(file)).flatten();
        let readers = BTreeMap::from_iter(readers.map(|reader| (&reader.folder, *reader)));

        let mut files = Files::default();
        for one in readers.into_values().chain([candidate]) {
            one.copy(self.run.tree.files, &mut files);
        }
        files
    }
}
