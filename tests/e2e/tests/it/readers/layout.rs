//! The description of a repository: its files, its clusters, and where an edit belongs.

use super::edit::Edit;

/// Stands for the name of a run, which is also that of its namespace, repository, root and target.
pub(super) const RUN: &str = "@RUN@";
/// Stands for the URL of a run's repository.
pub(super) const URL: &str = "@URL@";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Applier {
    Flux,
    ArgoCd,
}

pub(super) struct Layout {
    pub(super) name: &'static str,
    /// Each path with its content.
    pub(super) files: Vec<(String, String)>,
    /// The manifests that bootstrap this cluster, whether or not Git has them.
    pub(super) bootstrap: String,
    /// The name of the applier that `init --root` gets.
    pub(super) covered_root: String,
    /// The running cluster, and then the others. `--shared-with` names the second.
    pub(super) clusters: Vec<Cluster>,
    /// The path of a target for one folder.
    pub(super) folder: &'static str,
    /// The starts of the paths of generated files.
    pub(super) generated: &'static [&'static str],
    pub(super) edits: Vec<Edit>,
    pub(super) destination: Destination,
    /// Whether the second cluster reads the workload through an overlay of its own.
    pub(super) has_common_base: bool,
    /// Whether only this cluster reads the document of its applier, which can then take a patch.
    pub(super) has_own_applier: bool,
    /// Set if it needs the evidence that only a target with `spec.appliers` has. The script gives its clone a history.
    pub(super) evidence: Option<&'static str>,
}

pub(super) struct Cluster {
    pub(super) name: &'static str,
    /// Its directory or document, as `--shared-with` takes it and as a refusal names it.
    pub(super) root: String,
    /// Commands that print what it deploys. The charts of HelmReleases and Applications among that are rendered too.
    pub(super) builds: Vec<String>,
}

/// The files that can take the edits of a layout.
#[derive(Clone, Copy)]
pub(super) enum Destination {
    /// Files that only this cluster reads.
    Private,
    /// Only files that these other clusters read too.
    SharedFiles(&'static [&'static str]),
    /// Only a folder that these other clusters deploy as a whole.
    SharedFolder(&'static [&'static str]),
    /// Only generated files.
    Generated,
}

impl Applier {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Flux => "flux",
            Self::ArgoCd => "argocd",
        }
    }

    pub(super) fn namespace(self) -> &'static str {
        match self {
            Self::Flux => "flux-system",
            Self::ArgoCd => "argocd",
        }
    }
}

impl Layout {
    /// Returns a layout without files, clusters or edits.
    pub(super) fn new(name: &'static str, folder: &'static str, destination: Destination) -> Self {
        Self {
            name,
            files: Vec::new(),
            bootstrap: String::new(),
            covered_root: RUN.to_owned(),
            clusters: Vec::new(),
            folder,
            generated: &[],
            edits: Vec::new(),
            destination,
            has_common_base: false,
            has_own_applier: false,
            evidence: None,
        }
    }

    pub(super) fn with_common_base(mut self) -> Self {
        self.has_common_base = true;
        self
    }

    pub(super) fn with_evidence(mut self, script: &'static str) -> Self {
        self.evidence = Some(script);
        self
    }

    pub(super) fn file(mut self, path: impl Into<String>, content: impl Into<String>) -> Self {
        self.files.push((path.into(), content.into()));
        self
    }

    pub(super) fn cluster(mut self, name: &'static str, root: &str, builds: &[&str]) -> Self {
        self.clusters.push(Cluster {
            name,
            root: root.to_owned(),
            builds: builds.iter().map(ToString::to_string).collect(),
        });
        self
    }
}

impl Destination {
    /// Returns the other clusters that an edit would change.
    pub(super) fn other_readers(self) -> &'static [&'static str] {
        match self {
            Self::Private | Self::Generated => &[],
            Self::SharedFiles(clusters) | Self::SharedFolder(clusters) => clusters,
        }
    }
}
