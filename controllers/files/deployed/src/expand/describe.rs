//! Finds the files of the branch that the applier of a document reads.

use model::live_appliers::ChartRelease;
use model::{ApplierBuild, FileTree, FolderPath, ReadError};
use serde_json::{Value, json};

use super::unknown::{INSTANCE, UNKNOWN, directories_matching, is_pattern};
use super::{Ancestors, Applier, Document, Expander, items, text};
use crate::index::source_of;
use crate::reach::kustomization_in;
use crate::spec::argocd::{APPLICATION, Application};
use crate::spec::flux::{GitRepository, KUSTOMIZATION, Kustomization};
use crate::spec::type_of;
use crate::{Deployment, Source};

/// Returns what decides about the appliers that an applier gives, beside its files: its `postBuild` or `helm`.
pub fn parameters_of(applier: &Value) -> Value {
    let spec = &applier["spec"];
    let sources = items(&spec["sources"]).iter().chain([&spec["source"]]);
    let mut all = sources
        .map(|source| &source["helm"])
        .chain([&spec["postBuild"]]);
    all.find(|it| it.is_object())
        .cloned()
        .unwrap_or_else(|| json!({}))
}

impl Expander<'_, '_> {
    /// Returns `None` for another kind, and for an applier that reads nothing from the branch.
    pub(super) fn describe(
        &mut self,
        document: &Document,
        ancestors: &Ancestors<'_>,
    ) -> Result<Option<Applier>, ReadError> {
        let object = &document.object;
        let application = (type_of(object) == APPLICATION).then(|| Application::read(object));
        let (owner, deployments) = match &application {
            Some(application) => (application.owner(), application.deployments()),
            None if type_of(object) == KUSTOMIZATION => {
                let kustomization = Kustomization::read(object);
                let source = source_of(&kustomization, |kind, name| {
                    self.sources_for((document, &kustomization), ancestors, kind, name)
                });
                let deployment = source.map(|source| kustomization.deployment(&source));
                (kustomization.owner(), Vec::from_iter(deployment))
            }
            None => return Ok(None),
        };

        let sources = || deployments.iter().flat_map(|it| &it.source);
        let others = sources().filter(|it| self.sources.has_repository_of(it) && !self.is_own(it));
        self.other_revisions
            .extend(Vec::from_iter(others.map(|it| it.branch.clone())));
        let is_elsewhere =
            !sources().any(|it| self.is_own(it)) && sources().any(|it| self.is_separate(it));
        let has_our_paths = |source: &Source| match is_elsewhere {
            true => self.is_separate(source),
            false => self.is_own(source),
        };
        let release = application.and_then(|it| self.release_of(&it, &has_our_paths));
        let builds = Vec::from_iter(deployments.iter().filter_map(|deployment| {
            match is_elsewhere {
                true => deployment
                    .build
                    .as_ref()
                    .ok()
                    .filter(|_| deployment.source.as_ref().is_some_and(has_our_paths)),
                false => self.own_build(deployment),
            }
        }));

        let dependencies = items(&object["spec"]["dependsOn"]).iter();
        let mut applier = Applier {
            file: document.file.clone(),
            is_elsewhere,
            release,
            parameters: parameters_of(object),
            dependencies: dependencies
                .map(|it| text(&it["name"]).to_owned())
                .collect(),
            ..Applier::new(owner)
        };
        for build in builds {
            self.add_build(&mut applier, build)?;
        }
        Ok((!applier.builds.is_empty() || applier.release.is_some()).then_some(applier))
    }

    /// Returns the objects that may be the source of a Kustomization, best first.
    fn sources_for<'s>(
        &'s self,
        (document, kustomization): (&Document, &Kustomization),
        ancestors: &'s Ancestors<'_>,
        kind: &str,
        name: Option<&str>,
    ) -> Vec<&'s Value> {
        let reference = &kustomization.spec.source_ref;
        let namespace = reference.namespace_from(&kustomization.metadata.namespace);
        // Behind an artifact, the namespace is its generator's choice.
        let is_direct = reference.kind == kind;
        let is_stated = |namespace: &str| !namespace.is_empty() && !namespace.contains(['$', '*']);
        let fits = |it: &&Value| {
            let own = text(&it["metadata"]["namespace"]);
            let is_elsewhere =
                is_direct && is_stated(own) && is_stated(namespace) && own != namespace;
            it["kind"] == kind
                && name.is_none_or(|name| it["metadata"]["name"] == name)
                && !is_elsewhere
        };

        let given = ancestors.levels().flat_map(|level| level.sources).copied();
        let given = Vec::from_iter(given.filter(fits));
        if !given.is_empty() {
            return given;
        }

        // Any other document is a guess. A wrong one must not hide a reader, so those that get our commits come first.
        let mut guessed = self.scan.nearest_first(kind, name, document.file.as_ref());
        guessed.retain(fits);
        guessed.sort_by_key(|it| !self.is_own(&GitRepository::read(it).spec.source()));
        guessed
    }

    fn is_own(&self, source: &Source) -> bool {
        let is_promoted = self.sources.has_repository_of(source)
            && self.promoted_branches.contains(&source.branch);
        !format!("{}{}", source.url, source.branch).contains(INSTANCE)
            && (is_promoted || self.sources.is_followed_by(source))
    }

    /// Whether a source has the same layout, and is known to get none of our commits.
    fn is_separate(&self, source: &Source) -> bool {
        let is_other_branch = self.sources.has_repository_of(source)
            && self.separate_branches.contains(&source.branch);
        is_other_branch || self.foreign_root.as_ref() == Some(source)
    }

    /// Returns the source beside a root's Kustomization, if that is another repository for certain.
    pub(super) fn foreign_source(
        &self,
        root: &Document,
        ancestors: &Ancestors<'_>,
    ) -> Option<Source> {
        let source = |object: &Value| GitRepository::read(object).spec.source();
        let name = &root.object["spec"]["sourceRef"]["name"];
        let is_its =
            |it: &&&Value| it["kind"] == "GitRepository" && it["metadata"]["name"] == *name;
        let own = source(ancestors.sources.iter().find(is_its)?);

        // Otherwise the documents may know our repository by another URL than the cluster does.
        let mut all = self
            .scan
            .nearest_first("GitRepository", None, None)
            .into_iter();
        let is_ours_named = all.any(|it| self.sources.has_repository_of(&source(it)));
        (is_ours_named && self.sources.is_no_mirror(&own)).then_some(own)
    }

    fn own_build<'d>(&self, deployment: &'d Deployment) -> Option<&'d ApplierBuild> {
        let build = deployment.build.as_ref().ok()?;
        // Every repository has a top directory, and any fits a placeholder, so these paths are no evidence for ours.
        let is_ours = match &deployment.source {
            Some(source) if build.path == FolderPath::root() => {
                self.is_own(source) && self.sources.has_repository_of(source)
            }
            Some(source) => self.is_own(source),
            None => build.path != FolderPath::root() && build.path.as_str() != UNKNOWN,
        };
        (is_ours && !build.path.as_str().contains(INSTANCE)).then_some(build)
    }

    /// Adds a build of documents. A chart is none.
    pub(crate) fn add_build(
        &mut self,
        applier: &mut Applier,
        build: &ApplierBuild,
    ) -> Result<(), ReadError> {
        let paths = directories_matching(self.tree.files, &build.path);
        applier.has_unknown_path |= build.path.as_str().contains(UNKNOWN);
        self.deployments += paths.len();

        let components = build.components.iter();
        let components =
            Vec::from_iter(components.flat_map(|it| directories_matching(self.tree.files, it)));
        for path in paths {
            let build = ApplierBuild {
                path,
                components: components.clone(),
                ..build.clone()
            };
            if !is_chart(&build, self.tree) {
                applier.builds.push(self.cache.reach(self.tree, &build)?);
            }
        }
        Ok(())
    }

    /// Returns `None` also if a values file is missing, because Argo CD then deploys nothing.
    fn release_of(
        &self,
        application: &Application,
        is_own: &dyn Fn(&Source) -> bool,
    ) -> Option<ChartRelease> {
        let mut release = application.release(self.tree, is_own)?;
        release
            .values_files
            .retain(|file| !file.as_str().contains(INSTANCE));
        release
            .chart
            .take_if(|chart| chart.as_str().contains(INSTANCE));

        let mut options = application
            .sources()
            .filter_map(|(_, source)| source.helm.as_ref());
        let may_lack_files = options.any(|helm| helm.ignores_missing_files);
        let is_missing =
            |file: &model::RepoPath| !is_pattern(file) && self.tree.files.get(file).is_none();
        (may_lack_files || !release.values_files.iter().any(is_missing)).then_some(release)
    }
}

impl Application {
    /// Returns what its chart reads from the sources that are ours; `None` if that is nothing.
    fn release(
        &self,
        tree: FileTree<'_>,
        is_own: &dyn Fn(&Source) -> bool,
    ) -> Option<ChartRelease> {
        let deployments = self.deployments();
        let own = deployments
            .iter()
            .filter(|it| it.source.as_ref().is_some_and(is_own));
        let chart = own
            .flat_map(|it| &it.build)
            .find(|build| is_chart(build, tree));
        let files = self.values_files().filter(|file| is_own(&file.source));

        let release = ChartRelease {
            chart: chart.map(|build| build.path.clone()),
            values_files: files.map(|file| file.path).collect(),
            ..self.unresolved_release()
        };
        (release.chart.is_some() || !release.values_files.is_empty()).then_some(release)
    }

    /// Returns the names of its release, without files.
    pub fn unresolved_release(&self) -> ChartRelease {
        let helm = self.sources().find_map(|(_, source)| source.helm.as_ref());
        let named = helm
            .map(|helm| &helm.release_name)
            .filter(|name| !name.is_empty());
        ChartRelease {
            owner: self.owner(),
            chart: None,
            values_files: Vec::new(),
            name: named.unwrap_or(&self.metadata.name).clone(),
            namespace: self.spec.destination.namespace.clone(),
        }
    }
}

/// Recognizes a chart as Argo CD does, also before it has reported the type of a source.
pub(crate) fn is_chart(build: &ApplierBuild, tree: FileTree<'_>) -> bool {
    let has_chart_file = || {
        build
            .path
            .join("Chart.yaml")
            .is_ok_and(|file| tree.files.get(&file).is_some())
    };
    let is_detected = matches!(build.owner, model::ApplierOwner::ArgoCd { .. })
        && build.files == Default::default()
        && has_chart_file()
        && kustomization_in(tree.files, &build.path).is_none();
    is_detected || build.unmodelled.as_deref() == Some(ApplierBuild::CHART)
}
