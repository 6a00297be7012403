//! Decides which appliers a target with `spec.appliers` covers. The operator and `init` both ask here. Pure.

mod generated;
mod lineage;
mod objects;
mod roots;
mod settings;
mod sharing;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use deployed::{ChartRenderer, Deployment, Index, OtherRoot, OwnSources, Source};
use model::applier_build::Decryption;
use model::live_appliers::{LiveAppliers, RepositoryLayout};
use model::{ApplierBuild, ApplierOwner, CommitId, FileTree, Files, FolderPath, ReadError};

use self::lineage::{Descent, descents};
pub use self::objects::{Gap, OptIn, Watches};
pub use self::roots::Roots;
use crate::census::{Census, Deployed, Name, Shape};
pub use crate::cluster_names::ClusterNames;
use crate::cluster_names::unknown_destination;

/// The settings of one target.
pub struct Rules<'a> {
    /// Each is `NAMESPACE/NAME`, in which `*` stands for any text.
    pub roots: &'a [String],
    pub cluster: &'a ClusterNames,
    pub folder: &'a FolderPath,
    /// The folders of other targets, each with its target.
    pub held: &'a [(FolderPath, String)],
    pub edits_helm_values: bool,
    pub edits_shared_files: bool,
    /// The value of `spec.appliers.sharedWith`.
    pub shared_with: &'a [String],
    pub layout: &'a RepositoryLayout,
    pub takes_all_routes: bool,
    /// Which sources in the repository's documents get the target's commits.
    pub sources: &'a OwnSources,
    /// Whether a source is the target's repository and branch.
    pub is_own_source: &'a (dyn Fn(&Source) -> bool + Sync),
    /// Gives the files of an earlier commit, if they are at hand.
    pub files_at: &'a dyn Fn(&CommitId) -> Option<Files>,
}

/// What a target does about the appliers that deploy to its cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Coverage {
    pub rows: Vec<Row>,
    /// The ResourceSets below the roots that deploy objects themselves; see [`Self::TEMPLATED`].
    pub resource_sets: Vec<Name>,
    /// The live builds of the branch that are deployed elsewhere or are not covered.
    pub other_builds: Vec<ApplierBuild>,
    /// The appliers that count as readers of the branch's files.
    pub live: Arc<LiveAppliers>,
    /// The other clusters and environments that the repository shows.
    pub other_roots: Vec<OtherRoot>,
    /// What could not be followed in the search for them.
    pub unresolved: Vec<String>,
    /// The entries of `sharedWith` that name none of them.
    pub unused_shared_with: Vec<String>,
    /// Whether that search may find more at the same commit.
    pub is_provisional: bool,
    /// The covered appliers that deploy to each namespace.
    pub namespaces: BTreeMap<String, Vec<ApplierOwner>>,
    /// The namespaces to which a root or a descendant deploys, covered or not.
    pub reached_namespaces: BTreeSet<String>,
    /// Whether a Kustomization reads an OCIRepository that a covered applier deploys.
    pub has_oci_sources: bool,
    /// What the HelmReleases of covered appliers deploy, if the target turns such edits into values.
    pub release_objects: BTreeSet<Deployed>,
    /// The roots that match nothing.
    pub missing_roots: Vec<String>,
    pub denials: Vec<String>,
    /// Whether a newer commit may cover more.
    pub awaits_commit: bool,
}

/// One applier.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Row {
    pub applier: model::Applier,
    pub owner: ApplierOwner,
    pub is_covered: bool,
    /// Whether it is known to deploy to the source cluster.
    pub deploys_here: bool,
    /// Whether it descends from a root.
    pub has_root: bool,
    /// The position of its deployment that follows the branch.
    pub followed: Option<usize>,
    pub path: Option<FolderPath>,
    /// Its builds of documents, if it is covered.
    pub builds: Vec<ApplierBuild>,
    /// Why some or all edits of its objects are not written.
    pub problem: Option<String>,
    /// Set if a person has changed it in a management cluster, where no edit is committed.
    pub unwritten_override: Option<String>,
    /// The number of its objects, by kind and namespace.
    pub counts: BTreeMap<Deployed, usize>,
    /// The HelmReleases in its inventory, as they mark their objects.
    pub releases: Vec<ApplierOwner>,
    pub has_chart: bool,
    has_inline_values: bool,
    /// Whether `builds` are all of its sources, and Argo CD renders each as a directory or a kustomization.
    pub has_plain_sources: bool,
    /// Whether the target turns edits of a chart's output into values.
    pub edits_helm_values: bool,
    /// Whether another deployment has its files, which the target therefore leaves alone.
    pub has_closed_files: bool,
    /// Otherwise, the number of its files and kustomizations that the target leaves alone.
    pub closed_parts: usize,
    /// What `sharedWith` needs so that its edits are written.
    pub shared_with: Vec<String>,
}

const UNDOCUMENTED: &str = "tenants may change it or its source, and no document confirms them; if you trust its namespace, add it with init --apply --root, which takes a * (spec.appliers.roots)";
const NEEDS_HELM: &str = "edits of a chart's output are written only with spec.helm.values: Edit and the chart value helmValues.enabled";

impl Rules<'_> {
    fn is_root(&self, name: &Name) -> bool {
        let key = name.key();
        self.roots
            .iter()
            .any(|root| model::wildcard::matches(root, &key))
    }

    fn is_own(&self, deployment: &Deployment) -> bool {
        deployment.source.as_ref().is_some_and(self.is_own_source)
    }

    fn follows_branch(&self, shape: &Shape) -> bool {
        shape
            .deployments
            .iter()
            .any(|deployment| self.is_own(deployment))
    }

    fn own_builds<'s>(&self, shape: &'s Shape) -> impl Iterator<Item = &'s ApplierBuild> {
        shape
            .deployments
            .iter()
            .filter(|deployment| self.is_own(deployment))
            .flat_map(|deployment| &deployment.build)
    }

    fn deploys_here(&self, shape: &Shape) -> bool {
        shape
            .deployments
            .first()
            .is_some_and(|deployment| self.cluster.contains(deployment))
    }

    /// Returns the destination of an applier of the branch, if that may be another name of the source cluster.
    fn destination_in_doubt<'s>(
        &self,
        shape: &'s Shape,
        descent: Option<&Descent>,
    ) -> Option<&'s str> {
        let is_of_branch = self.follows_branch(shape) || (shape.has_chart && descent.is_some());
        self.cluster
            .in_doubt(shape.deployments.first().filter(|_| is_of_branch)?)
    }

    /// Returns whether the appliers in its inventory are those that were listed.
    fn deploys_beside_appliers(&self, shape: &Shape) -> bool {
        let is_local = shape
            .deployments
            .iter()
            .all(|deployment| deployment.remote_cluster.is_none());
        is_local || (!self.cluster.has_hub && self.deploys_here(shape))
    }

    fn live_appliers(&self, census: &Census, descents: &BTreeMap<Name, Descent>) -> LiveAppliers {
        let mut live = LiveAppliers {
            is_complete: true,
            shared_with: self.shared_with.to_vec(),
            layout: self.layout.clone(),
            generated_by: census
                .generated_by(|it| counts_as_reader(it, descents.get(&Name::from(&it.applier)))),
            takes_all_routes: self.takes_all_routes,
            parent_of: census.parents(|it| descents.contains_key(&Name::from(&it.applier))),
            ..LiveAppliers::default()
        };
        for shape in census.appliers.iter().map(|listed| &listed.shape) {
            let descent = descents.get(&Name::from(&shape.applier));
            // A tenant's applier could otherwise pass the root of another cluster off as its own children.
            let may_be_parent = descent.is_some() || !shape.contents.children.is_empty();
            if counts_as_reader(shape, descent) {
                shape.add_to(
                    &mut live,
                    self.is_own_source,
                    may_be_parent && self.deploys_beside_appliers(shape),
                );
            }
        }
        live
    }

    /// Returns why the target does not write a directory.
    fn bars(&self, directory: &FolderPath) -> Option<String> {
        if !directory.is_in(self.folder) {
            return Some(format!("{directory} is outside of {}", self.folder));
        }
        let (folder, holder) = self
            .held
            .iter()
            .find(|(folder, _)| directory.is_in(folder))?;
        Some(format!("GitTarget {holder} writes {folder}"))
    }

    /// Returns why an applier is not covered.
    fn gap(&self, shape: &Shape, descent: Option<&Descent>) -> Option<String> {
        if let Some(destination) = self.destination_in_doubt(shape, descent) {
            return Some(unknown_destination(destination));
        }
        if let Some(renderer) = shape.deployments.iter().find_map(|it| it.renderer.as_ref()) {
            return Some(renderer.to_string());
        }
        // The values of a packaged chart are in the document of its Application.
        let may_have_document =
            shape.has_chart && descent.is_some() && !self.is_root(&Name::from(&shape.applier));
        if !self.follows_branch(shape) && !may_have_document {
            let has_repository = shape
                .deployments
                .iter()
                .any(|deployment| deployment.source.is_some());
            return Some(match has_repository {
                true => "it follows another repository, branch or tag".to_owned(),
                false => "its source is not a Git repository, or cannot be read".to_owned(),
            });
        }

        let files = shape
            .values_files
            .iter()
            .filter(|file| (self.is_own_source)(&file.source));
        let values = Vec::from_iter(files.map(|file| file.path.parent()));
        let mut directories =
            Vec::from_iter(self.own_builds(shape).map(|build| build.path.clone()));
        if !values.is_empty() {
            directories = values;
        }
        let bar = directories
            .iter()
            .map(|directory| self.bars(directory))
            .min()
            .flatten();

        match descent {
            _ if bar.is_some() => bar,
            None => Some("it descends from none of spec.appliers.roots".to_owned()),
            Some(Descent::Differs(parent)) => Some(format!(
                "its source, path or destination is not the one that {parent} gives it"
            )),
            Some(Descent::Undocumented) => Some(UNDOCUMENTED.to_owned()),
            _ if shape.is_terminating => Some("it is being deleted".to_owned()),
            _ if shape.has_chart
                && !self.edits_helm_values
                && self.documents_of(shape).is_empty() =>
            {
                Some(NEEDS_HELM.to_owned())
            }
            _ if shape.has_chart || !directories.is_empty() => None,
            _ => shape
                .deployments
                .iter()
                .find_map(|deployment| Some((*deployment.build.as_ref().err()?).to_owned())),
        }
    }

    fn documents_of(&self, shape: &Shape) -> Vec<ApplierBuild> {
        let has_documents = |build: &&ApplierBuild| {
            build.unmodelled.as_deref() != Some(ApplierBuild::CHART)
                && self.bars(&build.path).is_none()
        };
        self.own_builds(shape)
            .filter(has_documents)
            .cloned()
            .collect()
    }

    fn row(&self, shape: &Shape, descent: Option<&Descent>, lacks_values_file: bool) -> Row {
        let gap = self
            .gap(shape, descent)
            .or_else(|| lacks_values_file.then(|| generated::NO_VALUES_FILE.to_owned()));
        let has_release = shape.has_chart
            || shape
                .contents
                .kinds
                .iter()
                .any(|(_, kind)| kind == "HelmRelease");
        let has_build =
            |deployment: &Deployment| self.is_own(deployment) && deployment.build.is_ok();
        let deployments = || shape.deployments.iter();

        let builds = if gap.is_none() {
            self.documents_of(shape)
        } else {
            Vec::new()
        };
        let is_plain = |build: &ApplierBuild| {
            build.decryption == Decryption::Off && build.unmodelled.is_none()
        };
        let has_plain_sources = !builds.is_empty()
            && builds.len() == shape.deployments.len()
            && deployments().all(|deployment| deployment.has_plain_type)
            && builds.iter().all(is_plain);

        Row {
            applier: shape.applier.clone(),
            owner: shape.owner.clone(),
            is_covered: gap.is_none(),
            deploys_here: self.deploys_here(shape),
            has_root: descent.is_some(),
            followed: deployments()
                .position(has_build)
                .or_else(|| deployments().position(|deployment| self.is_own(deployment))),
            path: self
                .own_builds(shape)
                .next()
                .map(|build| build.path.clone()),
            builds,
            has_plain_sources,
            has_inline_values: shape.has_inline_values,
            problem: gap.or_else(|| {
                (has_release && !self.edits_helm_values).then(|| NEEDS_HELM.to_owned())
            }),
            unwritten_override: shape.overridden_setting.as_ref().filter(|_| self.cluster.has_hub).map(|setting| {
                format!("its {setting} was changed in the management cluster, which is not committed; make that change in Git, or take it back")
            }),
            counts: shape.contents.counts.clone(),
            releases: shape
                .contents
                .releases
                .iter()
                .map(Name::release_mark)
                .collect(),
            has_chart: shape.has_chart,
            edits_helm_values: self.edits_helm_values,
            has_closed_files: false,
            closed_parts: 0,
            shared_with: Vec::new(),
        }
    }
}

/// An applier without a root needs an inventory. Otherwise anybody could stop the edits of a folder by naming it.
fn counts_as_reader(shape: &Shape, descent: Option<&Descent>) -> bool {
    descent.is_some() || shape.contents.has_objects
}

impl Coverage {
    /// Why the objects that a ResourceSet deploys itself are not covered.
    pub const TEMPLATED: &'static str = "what a ResourceSet deploys itself has no document; change its templates or inputs in Git, or let it generate a Kustomization for a folder";

    /// # Errors
    /// Fails if a file cannot be read.
    pub fn decide(
        census: &Census,
        rules: &Rules<'_>,
        tree: FileTree<'_>,
        documents: &Index,
        helm: Option<&mut dyn ChartRenderer>,
    ) -> Result<Self, ReadError> {
        let declared = documents.declared_kustomizations(tree)?;
        let descents = descents(census, rules, tree, &declared)?;
        let live = Arc::new(rules.live_appliers(census, &descents));
        let readers = documents.readers(tree, &live, rules.sources, helm)?;
        let without_values_file =
            generated::without_values_file(census, rules, tree, &live, &readers)?;

        let names = Vec::from_iter(descents.keys().map(Name::key));
        let is_missing = |root: &&String| {
            !names
                .iter()
                .any(|name| model::wildcard::matches(root, name))
        };
        let mut coverage = Self {
            live,
            missing_roots: rules.roots.iter().filter(is_missing).cloned().collect(),
            denials: census.denials.clone(),
            awaits_commit: descents.values().any(|descent| *descent != Descent::Proven),
            ..Self::default()
        };

        let oci_sources = BTreeSet::from_iter(
            census
                .appliers
                .iter()
                .filter_map(|listed| listed.shape.oci_source()),
        );
        for shape in census.appliers.iter().map(|listed| &listed.shape) {
            let name = Name::from(&shape.applier);
            let descent = descents.get(&name);
            let may_deploy_here =
                rules.deploys_here(shape) || rules.destination_in_doubt(shape, descent).is_some();
            let row = may_deploy_here
                .then(|| rules.row(shape, descent, without_values_file.contains(&name)));
            match row.as_ref().filter(|row| row.is_covered) {
                Some(row) => {
                    let releases = shape
                        .contents
                        .releases
                        .iter()
                        .filter(|_| rules.takes_all_routes);
                    let installed = releases.filter_map(|name| census.releases.get(name));
                    let all = installed.chain([&shape.contents]);
                    coverage.add_namespaces(all.flat_map(|it| &it.namespaces), row, descent);
                }
                None if !counts_as_reader(shape, descent) => {}
                None => coverage
                    .other_builds
                    .extend(rules.own_builds(shape).cloned()),
            }
            if row.as_ref().is_some_and(|row| row.has_root) {
                coverage
                    .reached_namespaces
                    .extend(shape.contents.namespaces.iter().cloned());
            }
            if row.as_ref().is_some_and(|row| row.is_covered) {
                let releases = shape
                    .contents
                    .releases
                    .iter()
                    .filter(|_| rules.edits_helm_values);
                let releases =
                    Vec::from_iter(releases.filter_map(|name| census.releases.get(name)));
                coverage.has_oci_sources |= releases
                    .iter()
                    .copied()
                    .chain([&shape.contents])
                    .any(|contents| !oci_sources.is_disjoint(&contents.oci_repositories));
                coverage.release_objects.extend(
                    releases
                        .iter()
                        .flat_map(|contents| contents.counts.keys().cloned()),
                );
            }
            coverage.rows.extend(row);
        }

        // A hub's ResourceSets deploy to the hub.
        if !rules.cluster.has_hub {
            coverage.add_resource_sets(census, &descents);
        }
        coverage
            .other_builds
            .retain(|build| build.unmodelled.as_deref() != Some(ApplierBuild::CHART));
        coverage.report_readers(&readers, rules.permission(), tree)?;
        Ok(coverage)
    }

    pub fn covered(&self) -> impl Iterator<Item = &Row> {
        self.rows.iter().filter(|row| row.is_covered)
    }

    /// `listed` are the namespaces in the inventories of the applier and its releases.
    fn add_namespaces<'n>(
        &mut self,
        listed: impl Iterator<Item = &'n String>,
        row: &'n Row,
        descent: Option<&Descent>,
    ) {
        let named = row
            .builds
            .iter()
            .filter(|_| descent == Some(&Descent::Proven))
            .filter_map(|build| build.naming.namespace_of(None));
        for namespace in listed.map(String::as_str).chain(named) {
            let appliers = self.namespaces.entry(namespace.to_owned()).or_default();
            if appliers.last() != Some(&row.owner) {
                appliers.push(row.owner.clone());
            }
        }
    }

    fn add_resource_sets(&mut self, census: &Census, descents: &BTreeMap<Name, Descent>) {
        for set in &census.sets {
            if set.deploys_objects && descents.contains_key(&set.name) {
                self.resource_sets.push(set.name.clone());
                self.reached_namespaces
                    .extend(set.namespaces.iter().cloned());
            }
        }
    }
}
