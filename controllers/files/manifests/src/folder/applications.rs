//! The folder of a target with `spec.appliers`. Only what its appliers read is indexed, and a fault stops only those
//! that meet it.

use std::collections::BTreeMap;

use model::applications::Applications;
use model::{
    Actor, ApplierOwner, FolderPath, Refusal, RefusalCode, RefusalScope, RepoPath, ResourceId,
};

use super::index::{AcceptedFolder, Folder};

impl Folder {
    pub(crate) fn applications(&self) -> Option<&Applications> {
        self.usage.applications.as_deref()
    }

    /// Whether a file belongs to an application, if only those are indexed.
    pub(super) fn is_covered(&self, file: &RepoPath) -> bool {
        self.applications().is_none_or(|applications| {
            applications.holder_of(file).is_none() && self.appliers.read(file)
        })
    }

    /// Returns the refusal of the folder while its appliers are not known.
    pub(super) fn unknown_appliers(&self) -> Option<Refusal> {
        let unknown = match self.applications() {
            Some(applications) if applications.are_known => return None,
            Some(_) => "the appliers of spec.appliers have not been listed".to_owned(),
            None => {
                let unread = self.usage.applied.iter().find(|build| build.is_unread())?;
                format!("{} has not been read", unread.owner)
            }
        };
        Some(Refusal {
            code: RefusalCode::AppliersUnknown,
            issue: None,
            scope: RefusalScope::Folder,
            object: None,
            at: None,
            actor: Actor::Platform,
            message: format!("{unknown} yet, so edits wait"),
            remedy: "if this lasts, see the condition AppliersObserved".to_owned(),
            waits: false,
            yields_to: None,
            fields: Vec::new(),
        })
    }

    /// Returns the first issue of each applier that has a path, a build or a file which cannot be read.
    pub fn broken_appliers(&self) -> BTreeMap<&ApplierOwner, Refusal> {
        let mut broken = BTreeMap::new();
        if self.applications().is_none() {
            return broken;
        }

        for build in self.appliers.iter().map(|applier| &applier.reach.build) {
            if self.files.folder(&build.path).is_none() {
                broken.insert(&build.owner, missing_path(&build.path));
            }
        }
        for (root, issue) in self.builds.failures() {
            for (applier, _) in self.appliers.of_kustomization(root) {
                broken
                    .entry(&applier.reach.build.owner)
                    .or_insert_with(|| issue.clone());
            }
        }

        let faulty = self
            .faulty_manifests()
            .filter(|path| !self.is_skipped(path));
        let issues = faulty
            .flat_map(|path| &self.scanned[path].issues)
            .chain(self.unreadable_files());
        for issue in issues {
            for (applier, _) in issue
                .at
                .iter()
                .flat_map(|at| self.appliers.of_file(&at.path))
            {
                broken
                    .entry(&applier.reach.build.owner)
                    .or_insert_with(|| issue.clone());
            }
        }
        broken
    }
}

fn missing_path(path: &FolderPath) -> Refusal {
    Refusal {
        code: RefusalCode::BuildFailed,
        issue: None,
        scope: RefusalScope::Folder,
        object: None,
        at: None,
        actor: Actor::Author,
        message: format!("the branch has no folder {path}"),
        remedy: "if it has moved, let the applier's parent apply the new path".to_owned(),
        waits: true,
        yields_to: None,
        fields: Vec::new(),
    }
}

impl<'a> AcceptedFolder<'a> {
    /// Returns why a change of an object has to wait: its document may be among what its application cannot read.
    pub fn wait_for_build(
        &self,
        id: &ResourceId,
        applier: Option<&ApplierOwner>,
    ) -> Option<Refusal> {
        let applications = self.0.applications()?;
        let is_readable = match self.find(id) {
            Some(document) => !self.0.faulty.contains(&document.path),
            None => self.contains(id) || !self.family(id).is_empty(),
        };
        if is_readable {
            return None;
        }

        let broken = self.0.broken_appliers();
        let owners = applier.map_or_else(|| applications.neighbours_of(id), std::slice::from_ref);
        let (owner, issue) = owners
            .iter()
            .find_map(|owner| broken.get_key_value(owner))?;
        Some(Refusal {
            code: RefusalCode::BuildFailed,
            issue: None,
            scope: RefusalScope::Object,
            object: Some(id.clone()),
            at: issue.at.clone(),
            actor: Actor::Author,
            message: format!(
                "the files of {owner} cannot be read, so edits of {id} wait: {}",
                issue.message
            ),
            remedy: issue.remedy.clone(),
            waits: true,
            yields_to: None,
            fields: Vec::new(),
        })
    }

    /// Returns whether a file keeps an applier's build from being read.
    pub(crate) fn has_faulty_file(&self, applier: &ApplierOwner) -> bool {
        self.0
            .broken_appliers()
            .get(applier)
            .is_some_and(|issue| issue.at.is_some())
    }

    /// Returns the folder of another target that has a file.
    pub fn holder_of(&self, file: &RepoPath) -> Option<&'a FolderPath> {
        self.0.applications()?.holder_of(file)
    }

    /// Returns the deployment of some builds, or of a plain document if there is no build.
    pub fn deployment<'o>(&self, roots: &[&'o FolderPath], file: &RepoPath) -> deployed::Own<'o>
    where
        'a: 'o,
    {
        let appliers = &self.0.appliers;
        let mut routes = Vec::from_iter(
            roots
                .iter()
                .flat_map(|root| appliers.of_kustomization(root)),
        );
        if roots.is_empty() {
            routes = appliers.of_file(file);
        }
        deployed::Own {
            appliers: routes
                .into_iter()
                .map(|(applier, _)| &applier.reach.build)
                .collect(),
            roots: roots.to_vec(),
            folder: Some(&self.0.path),
        }
    }
}
