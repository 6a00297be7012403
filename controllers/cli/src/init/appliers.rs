//! Chooses the deployed builds from which a target takes its namespace and names.

use deployed::Source;
use model::{ApplierBuild, FileTree, FolderPath, Namespace};

use crate::Problem;
use crate::deployments::{Applied, Deployments};
use crate::pull::listed;

/// Those that deploy a folder to this cluster.
pub(super) struct Appliers<'a> {
    folder: FolderPath,
    all: Vec<&'a Applied>,
}

impl<'a> Appliers<'a> {
    pub(super) fn of(
        deployments: &'a Deployments,
        tree: FileTree<'_>,
        folder: &FolderPath,
    ) -> Self {
        let reads =
            |applied: &&Applied| applied.is_related && applied.reach.reads(tree.files, folder);
        let mut all = Vec::from_iter(deployments.applied.iter().filter(reads));

        // Argo CD may know its own cluster under any name.
        if all.iter().any(|applied| applied.is_ours()) {
            all.retain(|applied| applied.is_ours());
        }
        Self {
            folder: folder.clone(),
            all,
        }
    }

    /// Returns their builds, as far as they can give objects in the namespace of `-n`.
    pub(super) fn builds(&self, given: Option<&Namespace>) -> Result<Vec<ApplierBuild>, Problem> {
        let mut builds = Vec::from_iter(self.all.iter().map(|applied| applied.reach.build.clone()));
        let Some(given) = given else {
            let problem = self.repeated(|_, _| true);
            return problem.map_or(Ok(builds), |problem| {
                Err(format!("{problem}; choose a namespace with -n").into())
            });
        };

        let is_chosen =
            |build: &ApplierBuild| build.naming.namespace_of(None) == Some(given.as_str());
        if builds.iter().any(is_chosen) {
            builds.retain(is_chosen);
        } else {
            builds.retain(|build| build.naming.namespace.is_empty());
            for build in &mut builds {
                build.naming.default_namespace.clear();
            }
        }
        Ok(builds)
    }

    /// Says why the folder is no source, if another tool writes it. Another branch may have the source at this path.
    pub(super) fn rendered(&self, is_own_source: impl Fn(&Source) -> bool) -> Option<String> {
        self.all.iter().find_map(|applied| {
            let deployment = &applied.deployment;
            let renderer = deployment.renderer.as_ref()?;
            let follows_branch = is_own_source(deployment.source.as_ref()?);
            follows_branch.then(|| {
                format!(
                    "{} deploys {}, and {renderer}",
                    applied.owner(),
                    self.folder
                )
            })
        })
    }

    /// Names the appliers if one commit would change several instances of the application.
    pub(super) fn deployed_as_instances(&self) -> Option<String> {
        self.repeated(|one, other| one.deployment.source == other.deployment.source)
    }

    fn repeated(&self, counts: impl Fn(&Applied, &Applied) -> bool) -> Option<String> {
        let has_twin = |one: &&&Applied| {
            self.all.iter().any(|other| {
                let (own, others) = (&one.reach.build, &other.reach.build);
                own.has_files_of(others) && own.naming != others.naming && counts(one, other)
            })
        };
        let owners = Vec::from_iter(
            self.all
                .iter()
                .filter(has_twin)
                .map(|applied| applied.owner()),
        );
        (!owners.is_empty()).then(|| {
            format!(
                "{} is deployed several times, by {}",
                self.folder,
                listed(owners)
            )
        })
    }
}
