//! Finds the releases of live objects, and gives each its chain. That needs the deployed values, which may be hidden.

use std::collections::BTreeSet;

use helm::carrier::{Deployed, Release, Settings, Stop, releases};
use helm::search::{Manifest, Purpose, manifests};
use helm::{Failure, Program, RecentRevisions, ReleaseName};
use manifests::{Folder, Policy};
use model::{ApplierOwner, DesiredObject, FileTree};
use serde_json::Value;

use super::select::Group;
use super::versions::Versions;
use super::{Helm, Live};
use crate::chain::{Chain, ChartStages, ReleaseReader};
use crate::parents::Parents;

/// The releases of one commit, with the documents that their parents give those of some appliers.
pub struct Releases<'a> {
    folder: &'a Folder,
    tree: FileTree<'a>,
    policy: &'a Policy,
    live: &'a Live<'a>,
    settings: Settings,
    all: Vec<Release>,
}

/// Names a release that may render an object.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Candidate {
    position: usize,
    name: ReleaseName,
    /// As in a plan, so that both use the same cached render.
    skips_crds: bool,
}

/// A release with what the cluster knows about it.
pub struct InstalledRelease<'a> {
    releases: &'a Releases<'a>,
    group: Group,
    /// What was deployed last. Nothing records that for an entry of `helmCharts`.
    manifests: Option<Vec<Manifest>>,
}

impl<'a> Releases<'a> {
    /// Takes a folder that is up to date with the tree.
    ///
    /// # Errors
    /// Fails if a file cannot be read, or for a transient reason.
    pub fn read(
        (folder, tree, policy): (&'a Folder, FileTree<'a>, &'a Policy),
        appliers: &BTreeSet<ApplierOwner>,
        helm: &mut Helm<'_>,
        live: &'a Live<'a>,
    ) -> Result<Self, Stop> {
        let mut settings = Settings {
            cluster_objects: helm.program.cluster_objects(appliers)?,
            ..helm.settings.clone()
        };
        if policy.takes_all_routes() {
            let mut parents = Parents::new(&mut *helm.program, Some(live));
            let readers = policy.find_readers(tree, Some(&mut parents))?;
            settings.follow(appliers, &readers, tree, Some(&mut parents))?;
        }
        Ok(Self {
            all: releases(folder, tree, &settings)?,
            folder,
            tree,
            policy,
            live,
            settings,
        })
    }

    /// Returns the releases that an object's marks name, or else the entries of `helmCharts`, which leave none.
    pub fn candidates(&self, object: &DesiredObject) -> Vec<Candidate> {
        let is_marked = self.all.iter().any(|release| release.marks(object));
        let may_be_inflated = !is_marked && !super::is_installed(object);
        let all = self.all.iter().enumerate();
        all.filter(|(_, it)| it.marks(object) || (may_be_inflated && it.is_inflated()))
            .map(|(position, release)| Candidate {
                position,
                name: release.name_for(object),
                skips_crds: object.served().kind != "CustomResourceDefinition",
            })
            .collect()
    }

    /// Reads what was deployed. Returns `None` unless all values of the release are known.
    ///
    /// # Errors
    /// Fails if the cluster cannot be read.
    pub fn installed(
        &'a self,
        candidate: &Candidate,
        program: &mut dyn Program,
    ) -> Result<Option<InstalledRelease<'a>>, Failure> {
        let (release, name) = (&self.all[candidate.position], candidate.name.clone());
        if !release.is_readable() {
            return Ok(None);
        }
        let mut group = Group::new(release, name, Vec::new(), Purpose::Fields);
        group.release.options.skips_crds = candidate.skips_crds;

        let (commits, tree) = (self.live.commits, self.tree);
        group.installed =
            program.installed(&group.release, &group.name, tree, &mut |commit, visit| {
                commits.read(commit, visit);
            })?;
        let deployed = group.installed.values.current();
        if group.unknown_values().is_some() || release.may_lack_values(deployed) {
            return Ok(None);
        }
        let manifests = match &group.installed.deployed {
            Some(Deployed::Known { current, .. }) => Some(manifests(current)?),
            Some(Deployed::Unreadable(_)) => return Ok(None),
            None => None,
        };

        let versions = Versions {
            commits: Some(commits),
            reader: self.reader(),
        };
        group.hide_values(versions, tree, &mut Parents::new(program, Some(self.live)));
        Ok(Some(InstalledRelease {
            releases: self,
            group,
            manifests,
        }))
    }

    fn reader(&self) -> ReleaseReader<'_> {
        ReleaseReader {
            folder: Some(self.folder),
            policy: self.policy,
            settings: &self.settings,
        }
    }
}

impl InstalledRelease<'_> {
    pub fn chain(&self) -> Chain<'_> {
        Chain::of_chart(ChartStages {
            release: &self.group.release,
            name: &self.group.name,
            read_from: self.releases.tree.files,
            reader: self.releases.reader(),
            live: Some(self.releases.live),
        })
    }

    pub(crate) fn has_hidden_values(&self) -> bool {
        !self.group.release.hidden.is_null()
    }

    /// Returns whether Helm installs it, and so records each revision that it deploys.
    pub(crate) fn is_stored(&self) -> bool {
        self.group.release.storage_namespace.is_some()
    }

    /// Returns whether Helm has begun a later revision than the deployed one.
    pub(crate) fn is_being_upgraded(&self, program: &mut dyn Program) -> Result<bool, Failure> {
        let Group {
            release,
            name,
            installed,
            ..
        } = &self.group;
        let (true, Some(Deployed::Known { current, .. })) = (self.is_stored(), &installed.deployed)
        else {
            return Ok(false);
        };
        let tree = self.releases.tree;
        Ok(
            match program.deployed_since(release, name, None, tree, &mut |_, _| {})? {
                RecentRevisions::Manifests(all) => {
                    all.first().is_some_and(|newest| newest != current)
                }
                RecentRevisions::Uninstalled => false,
            },
        )
    }

    /// Returns an object as it was deployed last, or null. Returns `None` if nothing records that.
    pub(crate) fn last_deployed(&self, object: &DesiredObject) -> Option<&Value> {
        let mut all = self.manifests.as_ref()?.iter();
        let own = all.find(|it| it.is(object, &self.group.name.namespace));
        Some(own.map_or(&Value::Null, |it| &it.value))
    }
}
