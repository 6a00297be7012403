//! Finds the roots of a repository: the documents and charts that give appliers, and that no applier reads.

use std::collections::BTreeSet;
use std::sync::Arc;

use model::live_appliers::ChartRelease;
use model::{ApplierBuild, ApplierOwner, FolderPath, ReadError, RepoPath};
use serde_json::json;

use super::graph::{Kind, Origin};
use super::presumed::{Stake, unnamed_values};
use crate::expand::{Applier, Document, Expander};
use crate::{Positions, Reach};

/// The appliers of one cluster, as Git gives them.
pub(super) struct Root {
    pub(super) origin: Origin,
    pub(super) appliers: Vec<Applier>,
    /// Whether it has a live applier.
    pub(super) is_own: bool,
    /// A root that was taken for this cluster's, although this one fits as well.
    pub(super) alike: Option<String>,
    seed: Seed,
}

impl Root {
    fn new(kind: Kind, names: Vec<String>, appliers: Vec<Applier>, seed: Seed) -> Self {
        Self {
            origin: Origin { kind, names },
            appliers,
            is_own: false,
            alike: None,
            seed,
        }
    }
}

/// What gives the first appliers of a root.
#[derive(Clone)]
enum Seed {
    Kustomization(Arc<Reach>),
    File(RepoPath),
    Chart(FolderPath),
    /// An unnamed values file of a parent that is deployed.
    Values,
}

/// Collects roots, and what their appliers read.
#[derive(Default)]
pub(super) struct Search {
    roots: Vec<Root>,
    /// Each with its root; `None` for this cluster's.
    builds: Vec<(Arc<Reach>, Option<usize>)>,
    positions: Positions,
    releases: Vec<(ChartRelease, Option<usize>)>,
    /// The values files that a release names.
    pub(super) named: BTreeSet<RepoPath>,
}

impl Search {
    /// Records what an applier and its descendants read for certain.
    pub(super) fn add_readers(&mut self, applier: &Applier, root: Option<usize>) {
        if let Some(release) = &applier.release {
            self.named.extend(release.values_files.iter().cloned());
            self.releases.push((release.clone(), root));
        }
        if applier.has_unknown_path {
            return;
        }
        for reach in &applier.builds {
            self.positions.insert(self.builds.len(), reach);
            self.builds.push((Arc::clone(reach), root));
        }
        for child in &applier.children {
            self.add_readers(child, root);
        }
    }

    /// Returns the roots, and the kustomizations that nothing includes or deploys.
    pub(super) fn run(
        &mut self,
        expander: &mut Expander<'_, '_>,
    ) -> Result<(Vec<Root>, Vec<Arc<Reach>>), ReadError> {
        let (tree, top) = (expander.tree, FolderPath::root());
        let graph = kustomize::graph_with(tree, &top, &mut expander.cache.graphs)?;
        let mut outermost = Vec::new();
        for root in graph.roots(&top) {
            let builds = graph.inputs(root).next().is_some() && !graph.is_component(root);
            if builds && self.positions.including(root).is_empty() {
                outermost.push(expander.cache.reach(tree, &build_of(root))?);
            }
        }

        let readers = graph.folders().filter_map(|folder| graph.get(folder));
        let built = BTreeSet::from_iter(readers.flat_map(|reader| reader.possible_files()));
        self.named.extend(built.iter().copied().cloned());
        let files = expander.scan.applier_files();
        let files =
            files.filter(|file| !built.contains(file) && expander.scan.chart_of(file).is_none());

        let mut seeds = Vec::from_iter(outermost.iter().cloned().map(Seed::Kustomization));
        seeds.extend(files.cloned().map(Seed::File));
        for seed in seeds {
            self.follow_documents(expander, seed)?;
        }
        self.add_copies(expander)?;
        for chart in expander.scan.parent_charts() {
            self.follow_chart(expander, &chart)?;
        }

        let all = std::mem::take(&mut self.roots).into_iter().enumerate();
        let roots = all.filter(|(index, root)| !self.is_read(&root.seed, Some(*index)));
        outermost.retain(|reach| self.positions.including(&reach.build.path).is_empty());
        Ok((roots.map(|(_, root)| root).collect(), outermost))
    }

    /// Whether an applier reads a seed, apart from those of one root.
    fn is_read(&self, seed: &Seed, own: Option<usize>) -> bool {
        let is_other = |root: &Option<usize>| own.is_none() || *root != own;
        let build =
            |position: usize| Some(&self.builds[position]).filter(|(_, root)| is_other(root));
        match seed {
            Seed::Kustomization(reach) => self
                .positions
                .including(&reach.build.path)
                .iter()
                .any(|it| build(*it).is_some()),
            Seed::File(file) => {
                let mut near = self.positions.near(file).into_iter().filter_map(build);
                near.any(|(reach, _)| reach.reads_file(file))
            }
            Seed::Chart(chart) => self
                .releases
                .iter()
                .any(|(it, root)| it.chart.as_ref() == Some(chart) && is_other(root)),
            Seed::Values => false,
        }
    }

    fn add(&mut self, root: Root) {
        for applier in &root.appliers {
            self.add_readers(applier, Some(self.roots.len()));
        }
        self.roots.push(root);
    }

    fn follow_documents(
        &mut self,
        expander: &mut Expander<'_, '_>,
        seed: Seed,
    ) -> Result<(), ReadError> {
        let (documents, build, location): (Arc<[Document]>, _, _) = match &seed {
            _ if self.is_read(&seed, None) => return Ok(()),
            Seed::Kustomization(reach) => (
                expander.build_documents(reach),
                Arc::clone(reach),
                reach.build.path.to_string(),
            ),
            Seed::File(file) => {
                let directory = expander
                    .cache
                    .reach(expander.tree, &build_of(&file.parent()))?;
                (
                    expander.scan.written(file).collect(),
                    directory,
                    file.to_string(),
                )
            }
            Seed::Chart(_) | Seed::Values => return Ok(()),
        };
        if documents.is_empty() {
            return Ok(());
        }

        let mut names = vec![location];
        let appliers = match expander.self_applier(&documents, &build)? {
            Some(applier) => {
                let paths = applier.paths().filter(|path| **path != FolderPath::root());
                names.splice(..0, paths.map(ToString::to_string));
                vec![applier]
            }
            None => expander.of_root(&documents)?,
        };
        if let [only] = &appliers[..] {
            names.extend(only.paths().map(ToString::to_string));
        }
        self.add(Root::new(Kind::Cluster, names, appliers, seed));
        Ok(())
    }

    /// Adds a copy of each deployed parent chart for every values file that nothing names.
    fn add_copies(&mut self, expander: &mut Expander<'_, '_>) -> Result<(), ReadError> {
        // A copy names the values files of its children, so the outer parents come first. Copies are not copied.
        for (release, _) in self.releases.clone() {
            let Some(chart) = release
                .chart
                .as_ref()
                .filter(|it| expander.scan.is_parent_chart(it))
            else {
                continue;
            };
            let mut lower = release.values_files.clone();
            lower.retain(|file| expander.tree.files.get(file).is_some());
            let last = lower.pop_if(|file| Some(&*file) != chart.join("values.yaml").ok().as_ref());

            let mut unnamed = unnamed_values(
                expander.tree,
                last.as_ref(),
                Some(chart),
                &self.named,
                Stake::Refusal,
            )?;
            unnamed.retain(|it| {
                !expander
                    .set_files
                    .rule_out(it, last.as_ref(), &expander.scan.facts)
            });
            for file in unnamed {
                let copy = ChartRelease {
                    values_files: [lower.clone(), vec![file.clone()]].concat(),
                    ..release.clone()
                };
                let applier = with_children(expander, copy)?;
                self.add(Root::new(
                    Kind::Presumed,
                    vec![file.to_string()],
                    vec![applier],
                    Seed::Values,
                ));
            }
        }
        Ok(())
    }

    /// Somebody installs a parent chart that nothing reads, with each of its values files or else with its defaults.
    fn follow_chart(
        &mut self,
        expander: &mut Expander<'_, '_>,
        chart: &FolderPath,
    ) -> Result<(), ReadError> {
        let seed = Seed::Chart(chart.clone());
        if self.is_read(&seed, None) {
            return Ok(());
        }

        let files = unnamed_values(
            expander.tree,
            None,
            Some(chart),
            &self.named,
            Stake::Refusal,
        )?;
        let defaults = files.is_empty().then_some(None);
        for file in files.into_iter().map(Some).chain(defaults) {
            let name = file
                .as_ref()
                .map_or_else(|| chart.to_string(), ToString::to_string);
            let release = ChartRelease {
                owner: nobody(),
                chart: Some(chart.clone()),
                values_files: Vec::from_iter(file),
                name: String::new(),
                namespace: String::new(),
            };
            self.add(Root::new(
                Kind::Presumed,
                vec![name],
                with_children(expander, release)?.children,
                seed.clone(),
            ));
        }
        Ok(())
    }
}

/// The inline values of a parent name its own environment, so they are left out.
fn with_children(
    expander: &mut Expander<'_, '_>,
    release: ChartRelease,
) -> Result<Applier, ReadError> {
    let mut applier = Applier {
        parameters: json!({}),
        ..Applier::new(release.owner.clone())
    };
    applier.release = Some(release);
    applier.children = expander.children(&applier, None, &mut |_| false)?;
    Ok(applier)
}

fn nobody() -> ApplierOwner {
    ApplierOwner::Manager {
        name: String::new(),
    }
}

fn build_of(directory: &FolderPath) -> ApplierBuild {
    ApplierBuild::new(nobody(), directory.clone())
}
