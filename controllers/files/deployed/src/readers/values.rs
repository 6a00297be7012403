//! Finds the other releases that read a file of Helm values.

use std::collections::BTreeSet;

use model::{ApplierOwner, FileTree, FolderPath, ReadError, RepoPath, wildcard};
use serde_json::Value;

use super::access::{Access, Other, Others, Permission};
use super::graph::{Kind, Reader, Reads};
use super::live::are_same_files;
use super::presumed::{Stake, unnamed_values};
use super::{Own, Readers};
use crate::expand::unknown::{UNKNOWN, replace_between};
use crate::spec::flux_helm::{HELM_RELEASE, HelmRelease};
use crate::spec::type_of;
use crate::{Entry, Reach, name_of};

/// The release whose output was edited.
pub struct OwnRelease<'a> {
    /// Its Application or HelmRelease; `None` for a release that the user names.
    pub owner: Option<&'a ApplierOwner>,
    /// The file of its document.
    pub document: Option<&'a RepoPath>,
    /// The name in that document.
    pub written_name: &'a str,
    /// What deploys that document, if it is in the target's folder.
    pub deployed_by: Option<Own<'a>>,
    pub chart: Option<&'a FolderPath>,
    /// Its existing values files, lowest first.
    pub files: Vec<&'a RepoPath>,
}

/// What a HelmRelease, or a patch of one, says about the files of a chart in Git.
#[derive(Clone, PartialEq)]
pub(crate) struct ReleaseDocument {
    name: String,
    /// A `*` stands for any text.
    pub(super) files: Vec<RepoPath>,
    templates: Option<FolderPath>,
    /// Whether a HelmChart has its files.
    has_chart_ref: bool,
}

impl ReleaseDocument {
    pub(crate) fn read(object: &Value) -> Option<Self> {
        let release = (type_of(object) == HELM_RELEASE).then(|| HelmRelease::read(object))?;
        let chart = &release.spec.chart.spec;
        let mut names = Vec::from_iter(chart.all_values_files().cloned());
        if names.is_empty() && !chart.chart.is_empty() {
            names.push(format!("{}/values.yaml", chart.chart));
        }
        // A patch names no source.
        names.retain(|_| matches!(&*chart.source_ref.kind, "GitRepository" | ""));

        let path = |name: &String| {
            let pattern = replace_between(name, ["${", "}"], |_| UNKNOWN.to_owned());
            FolderPath::root()
                .resolve(&pattern)?
                .as_repo_path()
                .cloned()
        };
        Some(Self {
            files: names.iter().filter_map(path).collect(),
            templates: (!chart.chart.is_empty() && !names.is_empty())
                .then(|| FolderPath::root().resolve(&format!("{}/templates", chart.chart)))
                .flatten(),
            has_chart_ref: release
                .spec
                .chart_ref
                .is_some_and(|it| it.kind == "HelmChart"),
            name: release.metadata.name,
        })
    }

    pub(super) fn reads(&self, file: &RepoPath) -> bool {
        self.files
            .iter()
            .any(|it| wildcard::matches(it.as_str(), file.as_str()))
            || self.templates.as_ref().is_some_and(|it| it.contains(file))
    }
}

impl Readers {
    /// Returns the other deployments that read a values file of a release.
    ///
    /// # Errors
    /// Fails if a file cannot be read.
    pub fn of_values_file(
        &self,
        tree: FileTree<'_>,
        file: &RepoPath,
        own: &OwnRelease<'_>,
    ) -> Result<Others, ReadError> {
        // The caller may see only a part of the repository.
        let tree = FileTree {
            files: &self.files,
            ..tree
        };
        let nobody = Own::default();
        let deployed_by = own.deployed_by.as_ref().unwrap_or(&nobody);
        let mut others = self.others(file, self.applications(file, own), deployed_by);
        others.all.extend(self.helm_releases(tree, file, own));
        others.all.extend(self.presumed_releases(tree, file, own)?);

        // A generator or `helmCharts` may read it too. A plain directory only seems to.
        let builds = self.graph.builds.naming(file).iter().copied();
        others
            .all
            .extend(self.other_builds(file, builds, deployed_by));
        others.is_warned_of = own
            .deployed_by
            .as_ref()
            .is_some_and(|it| self.has_one_overlay(it));
        others.may_have_own &= !matches!(own.owner, Some(ApplierOwner::ArgoCd { .. }));
        Ok(others)
    }

    /// Returns the other deployments that read a file which a build turns into the values of a release.
    pub fn of_built_values(&self, file: &RepoPath, own: &Own<'_>) -> Others {
        Others {
            is_warned_of: self.has_one_overlay(own),
            ..self.of_file(file, own)
        }
    }

    /// Whether a HelmRelease of a live build has a values file that takes edits.
    pub(super) fn has_open_values_file(
        &self,
        tree: FileTree<'_>,
        reach: &Reach,
        permission: Permission,
    ) -> bool {
        let mut documents = self
            .graph
            .facts
            .releases
            .iter()
            .filter(|(document, _)| reach.reads_file(document));
        documents.any(|(document, releases)| {
            releases.iter().any(|release| {
                let owner = ApplierOwner::HelmRelease {
                    namespace: String::new(),
                    name: release.name.clone(),
                };
                let own = OwnRelease {
                    owner: Some(&owner),
                    document: Some(document),
                    written_name: &release.name,
                    deployed_by: Some(Own {
                        appliers: vec![&reach.build],
                        roots: reach.entries().collect(),
                        folder: None,
                    }),
                    chart: None,
                    files: release
                        .files
                        .iter()
                        .filter(|it| self.files.get(it).is_some())
                        .collect(),
                };
                let others = own
                    .files
                    .last()
                    .and_then(|file| self.of_values_file(tree, file, &own).ok());
                others.is_some_and(|it| !matches!(it.access(permission), Access::Closed(_)))
            })
        })
    }

    /// Several kustomizations that include a build are environments, also for a target of one folder. Nothing renders
    /// them after a change of values, as the planner does after a change of documents.
    fn has_one_overlay(&self, own: &Own<'_>) -> bool {
        let including = own.roots.iter().flat_map(|root| {
            let readers = self.graph.builds.including(root).iter();
            let routes =
                readers.filter_map(|it| self.graph.readers[*it].reach()?.to_kustomization(root));
            routes
                .filter(|route| !route.is_direct)
                .map(|route| &route.entry)
        });
        BTreeSet::from_iter(including).len() < 2
    }

    fn applications(&self, file: &RepoPath, own: &OwnRelease<'_>) -> Vec<Other> {
        let positions = self.graph.by_values_file.get(file).into_iter().flatten();
        let mut readers = Vec::from_iter(positions.map(|it| &self.graph.readers[*it]));

        let has_name = |reader: &Reader| match own.owner {
            Some(owner) => {
                owner.kind() == reader.owner.kind() && name_of(owner) == name_of(&reader.owner)
            }
            None => false,
        };
        let has_document = |reader: &Reader| {
            has_name(reader) && own.document.is_some() && reader.document() == own.document
        };
        let has_same_files = |reader: &Reader| {
            let Reads::Release(release) = &reader.reads else {
                return false;
            };
            let mut existing = release
                .values_files
                .iter()
                .filter(|it| it.as_str().contains(UNKNOWN) || self.files.get(it).is_some());
            let last = Vec::from_iter(existing.next_back().cloned());
            own.files.last() == Some(&file)
                && (last.is_empty() || are_same_files(&last, std::slice::from_ref(file)))
        };

        // Without the live appliers, one of those that Git gives is the edited release.
        let candidates = readers
            .iter()
            .enumerate()
            .filter(|(_, it)| has_name(it) && (it.is_live || it.kind != Kind::Unknown));
        let best = candidates.max_by_key(|(_, it)| {
            (
                it.is_live,
                Some(&it.owner) == own.owner,
                has_document(it),
                has_same_files(it),
            )
        });
        let edited = best
            .map(|(position, _)| position)
            .map(|position| readers.remove(position));

        let is_whole = |reader: &Reader| {
            has_document(reader)
                || edited
                    .and_then(Reader::document)
                    .is_some_and(|file| has_name(reader) && reader.document() == Some(file))
        };
        readers
            .into_iter()
            .map(|it| Other {
                has_same_files: is_whole(it) || has_same_files(it),
                ..Other::of(it, is_whole(it))
            })
            .collect()
    }

    /// Renders the builds that may have a HelmRelease with the file, because a patch can add or remove it.
    fn helm_releases(
        &self,
        tree: FileTree<'_>,
        file: &RepoPath,
        own: &OwnRelease<'_>,
    ) -> Vec<Other> {
        let is_flux = matches!(own.owner, Some(ApplierOwner::HelmRelease { .. }));
        let is_own = |document: &RepoPath, name: &str| {
            is_flux && Some(document) == own.document && name == own.written_name
        };
        let nobody = Own::default();
        let deployed_by = own.deployed_by.as_ref().unwrap_or(&nobody);

        let (mut others, mut builds) = (Vec::new(), BTreeSet::new());
        for (document, releases) in &self.graph.facts.releases {
            for release in releases
                .iter()
                .filter(|it| it.reads(file) || is_own(document, &it.name))
            {
                let readers = Vec::from_iter(self.positions_reading(document));
                if readers.is_empty()
                    && !is_own(document, &release.name)
                    && !self.graph.named.contains(document)
                {
                    others.push(self.presumed(document.as_str()));
                }
                builds.extend(readers);
            }
        }

        let own_positions = self.own_positions(own.document.unwrap_or(file), deployed_by);
        let mut cache = kustomize::Cache::default();
        for (position, reader) in builds.into_iter().map(|it| (it, &self.graph.readers[it])) {
            let Some(reach) = reader.reach() else {
                continue;
            };
            let other = || self.other_build(reader, own.document.unwrap_or(file), deployed_by);
            let mut is_edited =
                own_positions.contains(&position) || deployed_by.has_as_appendix(reader);

            let Some(releases) = rendered_releases(tree, reach, &mut cache) else {
                others.extend((!is_edited).then(other));
                continue;
            };
            for (document, written_name, release) in releases {
                let is_same = is_own(&document, &written_name);
                let reads = release.reads(file) || (is_same && release.has_chart_ref);
                if reads && !(is_same && std::mem::take(&mut is_edited)) {
                    others.push(if is_same {
                        other()
                    } else {
                        Other::of(reader, false)
                    });
                }
            }
        }
        others
    }

    /// A copy of the release with an unnamed file as its last one reads all the lower ones.
    fn presumed_releases(
        &self,
        tree: FileTree<'_>,
        file: &RepoPath,
        own: &OwnRelease<'_>,
    ) -> Result<Vec<Other>, ReadError> {
        let defaults = own.chart.and_then(|chart| chart.join("values.yaml").ok());
        let last = own
            .files
            .last()
            .copied()
            .filter(|last| Some(*last) != defaults.as_ref());
        if last == Some(file) {
            return Ok(Vec::new());
        }

        let stake = last.map_or(Stake::Refusal, |_| Stake::Override);
        let mut unnamed = unnamed_values(tree, last, own.chart, &self.graph.named, stake)?;
        let documents = || self.graph.facts.releases.values().flatten();
        unnamed.retain(|it| {
            let is_named =
                own.files.contains(&it) || documents().any(|release| release.files.contains(it));
            !is_named && !self.graph.set_files.rule_out(it, last, &self.graph.facts)
        });
        Ok(unnamed
            .iter()
            .map(|it| self.presumed(it.as_str()))
            .collect())
    }
}

/// Returns the HelmReleases of a build, each with the file and the name of its document; `None` if it does not build.
fn rendered_releases(
    tree: FileTree<'_>,
    reach: &Reach,
    cache: &mut kustomize::Cache,
) -> Option<Vec<(RepoPath, String, ReleaseDocument)>> {
    let entry = match reach.is_kustomized() {
        true => Entry::Kustomization(reach.build.path.clone()),
        false => Entry::Directory,
    };
    let output = reach.render(tree, &entry, cache)?;
    let releases = output
        .documents_of(&[HELM_RELEASE.1])
        .filter_map(|(provenance, object)| {
            let provenance = provenance?;
            Some((
                provenance.file,
                provenance.name,
                ReleaseDocument::read(&object)?,
            ))
        });
    Some(releases.collect())
}
