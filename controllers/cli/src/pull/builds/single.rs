//! Takes a path as one folder, and finds the deployed build that reads it.

use kustomize::Graph;
use model::{ApplierBuild, ApplierOwner, Files, FolderPath, RepoPath};

use super::candidates::{Candidate, has_file};
use super::{Build, candidates, evidence, graph, survey};
use crate::Problem;
use crate::pull::Run;
use crate::pull::output::listed;

/// Returns the nearest kustomization above a file that reads it.
pub(in crate::pull) fn kustomization_of(graph: &Graph, file: &RepoPath) -> Option<FolderPath> {
    let mut above = file
        .parent()
        .ancestors()
        .filter_map(|folder| Candidate::kustomized(graph, &folder));
    Some(
        above
            .find(|candidate| candidate.inputs.contains(file))?
            .folder,
    )
}

fn readers_of(graph: &Graph, files: &[RepoPath]) -> Vec<Candidate> {
    let all = graph
        .folders()
        .filter_map(|folder| Candidate::kustomized(graph, folder));
    all.filter(|reader| files.iter().any(|file| reader.inputs.contains(file)))
        .collect()
}

impl Build {
    pub(in crate::pull) fn of_path(run: &Run<'_>) -> Result<Self, Problem> {
        let graph = graph(run)?;
        let (mut build, parts) = match &run.files[..] {
            [] => {
                let folder = &run.checkout.folder;
                (
                    Self::new(folder.clone(), run.tree.files.clone()),
                    candidates(run, &graph, folder)?,
                )
            }
            [first, ..] => Self::of_files(run, &graph, first),
        };

        build.may_prune = true;
        build.find_appliers(run, &parts)?;
        if build.deployed_by.is_empty() {
            build.find_overlay(run, &graph, parts);
        }
        if !run.files.is_empty() {
            build.read_only.clear();
        }
        Ok(build)
    }

    /// The folder of a file is the nearest kustomization that reads it, or else its directory.
    fn of_files(run: &Run<'_>, graph: &Graph, first: &RepoPath) -> (Self, Vec<Candidate>) {
        if let Some(folder) = kustomization_of(graph, first) {
            let parts = Vec::from_iter(Candidate::kustomized(graph, &folder));
            return (Self::new(folder, run.tree.files.clone()), parts);
        }

        let parts = Vec::from_iter(
            run.files
                .iter()
                .map(|file| Candidate::plain(file.parent(), vec![file.clone()])),
        );
        let mut files = Files::default();
        for candidate in readers_of(graph, &run.files).iter().chain(&parts) {
            candidate.copy(run.tree.files, &mut files);
        }

        let chart = first
            .parent()
            .ancestors()
            .find(|folder| has_file(run.tree.files, folder, &["Chart.yaml"]));
        let folder = chart
            .filter(|_| run.releases.is_some())
            .unwrap_or_else(|| first.parent());
        (Self::new(folder, files), parts)
    }

    fn find_appliers(&mut self, run: &Run<'_>, parts: &[Candidate]) -> Result<(), Problem> {
        let mut reached = parts.to_vec();
        reached.retain(|part| {
            run.deployments
                .applied
                .iter()
                .any(|applied| part.route(applied).is_some())
        });

        let instances = evidence::instances(run, &reached);
        for of_part in instances.chunk_by(|one, other| one.candidate.own == other.candidate.own) {
            let mut chosen = Vec::from_iter(of_part);
            if chosen.len() > 1 {
                chosen.retain(|instance| instance.is_applied_as_written());
            }

            let [instance] = chosen[..] else {
                let appliers = of_part
                    .iter()
                    .flat_map(|instance| &instance.presence.appliers);
                return Err(format!(
                    "{} is deployed several times, by {}; pass -n, or the path of an overlay",
                    self.folder,
                    listed(appliers.map(|applied| applied.owner()))
                )
                .into());
            };
            self.add_appliers(run, instance);
        }
        Ok(())
    }

    /// Finds a kustomization outside of the folder through which kubectl has applied it.
    fn find_overlay(&mut self, run: &Run<'_>, graph: &Graph, parts: Vec<Candidate>) {
        let own = Vec::from_iter(parts.iter().flat_map(|part| part.own.clone()));
        let mut all = readers_of(graph, &own);
        all.retain(|reader| !reader.folder.is_in(&self.folder));
        if all.is_empty() {
            return;
        }

        all.extend(parts);
        let deployed = survey::survey(run, graph, &FolderPath::root(), &all, false).deployed;
        if let [overlay] = &deployed[..]
            && !overlay.folder.is_in(&self.folder)
        {
            let owner = ApplierOwner::Manager {
                name: "kubectl".to_owned(),
            };
            self.deployed_by
                .push(ApplierBuild::new(owner, overlay.folder.clone()));
        }
    }
}
