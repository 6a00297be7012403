//! A target's folder in one commit, with what the life cycle of overrides needs to know beyond its files.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::Arc;

use deployed::{Access, Permission, Readers};
use helm::Program;
use helm::carrier::{Release, Routed, Settings, Workspace, releases};
use kustomize::overlay::Overlay;
use kustomize::{Cache, FILE_NAMES};
use manifests::{Folder, Policy};
use model::{ApplierOwner, FileTree, ReadError, RepoPath, wildcard};

use super::children::{Children, RenderParent};
use super::deployment::{Deployment, Key};
use super::removal::Contents;
use crate::Helm;

pub struct Site<'a, 'h> {
    /// Up to date with `tree`.
    pub(super) folder: &'a mut Folder,
    pub(super) tree: FileTree<'a>,
    pub(super) policy: &'a Policy,
    helm: Option<LentHelm<'h>>,
    /// Found on first use.
    readers: Option<Readers>,
    /// The releases that need no live Application.
    documented: Option<Vec<Release>>,
}

/// A deployment renders its parent chart with the program of its site.
#[derive(Clone)]
pub(super) struct LentHelm<'h> {
    pub(super) program: Rc<RefCell<&'h mut dyn Program>>,
    settings: &'h Settings,
}

impl<'h> LentHelm<'h> {
    pub(super) fn new(program: &'h mut dyn Program, settings: &'h Settings) -> Self {
        Self {
            program: Rc::new(RefCell::new(program)),
            settings,
        }
    }

    pub(super) fn settings(&self) -> &'h Settings {
        self.settings
    }

    pub(super) fn parent_renderer(&self) -> RenderParent<'h> {
        let program = Rc::clone(&self.program);
        Rc::new(move |route, tree| {
            let mut program = program.borrow_mut();
            route
                .given(tree, Some(&mut helm::ParentCharts(&mut **program)))
                .ok()
        })
    }
}

impl<'a, 'h> Site<'a, 'h> {
    /// Takes a folder that is up to date with the tree. Without `helm`, no values are merged.
    pub(super) fn new(
        folder: &'a mut Folder,
        tree: FileTree<'a>,
        policy: &'a Policy,
        helm: Option<LentHelm<'h>>,
    ) -> Self {
        Self {
            folder,
            tree,
            policy,
            helm,
            readers: None,
            documented: None,
        }
    }

    /// Like [`new`](Self::new), and brings the folder up to date first.
    ///
    /// # Errors
    /// Fails if a file cannot be read.
    pub fn read(
        folder: &'a mut Folder,
        tree: FileTree<'a>,
        policy: &'a Policy,
        helm: Option<&'h mut Helm<'_>>,
    ) -> Result<Self, ReadError> {
        manifests::plan(folder, tree, &[], policy, manifests::Mode::Inspect, None)?;
        let helm = helm.map(|it| LentHelm::new(&mut *it.program, it.settings));
        Ok(Self::new(folder, tree, policy, helm))
    }

    /// Works on the folder as some files would make it.
    pub(super) fn with_files<T>(
        &self,
        files: &Contents,
        work: impl FnOnce(&mut Site<'_, 'h>) -> Result<T, ReadError>,
    ) -> Result<T, ReadError> {
        let (after, mut folder) = (Overlay::new(self.tree, files), self.folder.clone());
        manifests::plan(
            &mut folder,
            after.tree(),
            &[],
            self.policy,
            manifests::Mode::Inspect,
            None,
        )?;
        work(&mut Site::new(
            &mut folder,
            after.tree(),
            self.policy,
            self.helm.clone(),
        ))
    }

    pub(super) fn may_have_overrides(&self, file: &RepoPath) -> bool {
        let name = file.file_name();
        let is_yaml =
            name.ends_with(".yaml") || name.ends_with(".yml") || FILE_NAMES.contains(&name);
        is_yaml && self.policy.folder.contains(file)
    }

    pub(super) fn with_cache<T>(&mut self, work: impl FnOnce(&mut Self, &mut Cache) -> T) -> T {
        let mut cache = self.folder.take_cache();
        let result = work(self, &mut cache);
        self.folder.give_cache(cache);
        result
    }

    /// Returns `None` for the files of another target or cluster.
    pub(super) fn deployment(
        &mut self,
        key: &Key,
        files: &BTreeSet<RepoPath>,
    ) -> Result<Option<Deployment<'h>>, ReadError> {
        let policy = self.policy;
        let applications = policy.applications();
        if applications.is_some_and(|all| files.iter().any(|it| all.holder_of(it).is_some())) {
            return Ok(None);
        }
        let mut deployment = Deployment::new(key.clone(), self.folder);
        // An override stays known after the setting is taken back.
        if applications.is_some() {
            let render_parent = self.helm.as_ref().map(LentHelm::parent_renderer);
            let children = Children::of(&self.readers()?, files, &[self.tree], render_parent)?;
            deployment.add_children(children, self.folder, self.tree)?;
        }
        if deployment.may_have_values(self.folder, files) {
            let generated = deployment.children.applications(self.tree);
            deployment.add_releases(&self.releases(files, generated)?, files);
            if let Some(helm) = &self.helm {
                deployment.add_post_rendered(&helm.program, self.folder, (self.tree, files))?;
            }
        }
        let roots = Vec::from_iter(&deployment.roots);
        let own = self
            .folder
            .accept()
            .ok()
            .zip(files.first())
            .map(|(it, file)| it.deployment(&roots, file));
        deployment.applier =
            only(own.iter().flat_map(|it| &it.appliers).map(|it| &it.owner)).cloned();
        // A build that fails has no objects, but its applier is known to deploy somewhere.
        let namespaces = applications.into_iter().flat_map(|it| &it.namespaces);
        let of_applier = namespaces
            .filter(|(_, owners)| deployment.applier.iter().any(|it| owners.contains(it)));
        let of_objects = only(
            deployment
                .members
                .iter()
                .filter_map(|it| it.namespace.as_ref()),
        );
        deployment.namespace = of_objects
            .or(only(of_applier.map(|(name, _)| name)))
            .cloned();

        Ok((!deployment.is_unread()).then_some(deployment))
    }

    /// Returns the releases of this cluster that may read some files.
    fn releases(
        &mut self,
        files: &BTreeSet<RepoPath>,
        routes: Vec<Arc<Routed>>,
    ) -> Result<Vec<Release>, ReadError> {
        let owners = self.applications_reading(files);
        let Some(helm) = &self.helm else {
            return Ok(Vec::new());
        };
        // Without the live Application, its overrides are left out until the next commit or refresh.
        let live = match owners.is_empty() {
            true => Vec::new(),
            false => helm
                .program
                .borrow_mut()
                .cluster_objects(&owners)
                .unwrap_or_default(),
        };
        let is_live = !live.is_empty();
        let is_documented = !is_live && routes.is_empty();
        let mut found = match &self.documented {
            Some(known) if is_documented => known.clone(),
            _ => {
                let mut settings: Settings = helm.settings.clone();
                settings.cluster_objects.extend(live);
                settings.routes = routes;
                releases(self.folder, self.tree, &settings)?
            }
        };
        if is_documented {
            self.documented = Some(found.clone());
        }

        // A target for all applications also sees the documents of other clusters.
        let is_deployed_here = |release: &Release| {
            release.has_own_document()
                || release
                    .owner
                    .as_ref()
                    .is_none_or(|it| is_live && owners.contains(it))
        };
        found.retain(|it| self.policy.applications().is_none() || is_deployed_here(it));
        Ok(found)
    }

    /// Returns the live Applications that may take values from some files.
    fn applications_reading(&self, files: &BTreeSet<RepoPath>) -> BTreeSet<ApplierOwner> {
        let Some(applications) = self.policy.applications() else {
            let builds = self.policy.sharing.iter().flat_map(|it| &it.builds);
            let owners = builds.map(|build| build.owner.clone());
            return owners
                .filter(|it| matches!(it, ApplierOwner::ArgoCd { .. }))
                .collect();
        };
        let is_covered = |owner: &ApplierOwner| {
            applications
                .namespaces
                .values()
                .flatten()
                .any(|it| it == owner)
        };
        let names_file = |pattern: &RepoPath| {
            files
                .iter()
                .any(|it| wildcard::matches(pattern.as_str(), it.as_str()))
        };
        let releases = applications.live.iter().flat_map(|live| &live.releases);
        releases
            .filter(|it| it.values_files.iter().any(names_file) && is_covered(&it.owner))
            .map(|it| it.owner.clone())
            .collect()
    }

    fn readers(&mut self) -> Result<Readers, ReadError> {
        if let Some(readers) = &self.readers {
            return Ok(readers.clone());
        }
        let mut program = self.helm.as_ref().map(|it| it.program.borrow_mut());
        let mut charts = program.as_mut().map(|it| helm::ParentCharts(&mut ***it));
        let readers = self
            .policy
            .find_readers(self.tree, charts.as_mut().map(|it| it as _))?;
        Ok(self.readers.insert(readers).clone())
    }

    /// Whether only this environment reads a file of a deployment. `sharedFiles: Edit` makes no difference.
    pub(super) fn is_private(
        &mut self,
        deployment: &Deployment<'_>,
        file: &RepoPath,
    ) -> Result<bool, ReadError> {
        let readers = self.readers()?;
        let Some(accepted) = self
            .folder
            .accept()
            .ok()
            .filter(|_| readers.pending().is_none())
        else {
            return Ok(false);
        };
        if let Some(is_private) = deployment.children.is_private(&readers, file) {
            return Ok(is_private);
        }
        let permission = Permission {
            covers_appliers: true,
            ..Permission::default()
        };

        let mut others = Vec::new();
        if let Some(helm) = &self.helm {
            let workspace = Workspace {
                folder: self.folder,
                tree: self.tree,
                policy: self.policy,
                settings: helm.settings,
                releases: &deployment.releases,
            };
            for release in &deployment.releases {
                others.extend(workspace.others_with_values(release, file, &readers)?);
            }
        }
        if others.is_empty() {
            let graph = accepted.graph();
            let roots = Vec::from_iter(&deployment.roots);
            let is_built = roots
                .iter()
                .any(|root| graph.may_change(root, |it| it == file));
            if !is_built && deployment.key != Key::File(file.clone()) {
                return Ok(false);
            }
            others.push(readers.of_file(file, &accepted.deployment(&roots, file)));
        }
        Ok(others.iter().all(|it| it.access(permission) == Access::Own))
    }
}

fn only<T: PartialEq>(mut items: impl Iterator<Item = T>) -> Option<T> {
    let first = items.next()?;
    items.all(|it| it == first).then_some(first)
}
