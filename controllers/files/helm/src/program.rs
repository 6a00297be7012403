//! What planning asks of Helm.

use std::collections::BTreeSet;
use std::sync::Arc;

use model::{ApplierOwner, CommitId, FileTree, FolderPath, IssueKind};
use serde_json::Value;

use crate::Values;
use crate::carrier::{Deployed, Release};

/// Runs Helm. Every method may block.
pub trait Program {
    /// Gets the chart of a release, with its dependencies.
    ///
    /// # Errors
    /// Fails if the chart cannot be had, or exceeds a limit.
    fn load(
        &mut self,
        release: &ReleaseName,
        source: &ChartSource,
        tree: FileTree<'_>,
    ) -> Result<Arc<Chart>, Failure>;

    /// Returns the output of `helm template`, with hooks and without tests.
    ///
    /// # Errors
    /// Fails if Helm is missing, rejects the values or exceeds a limit.
    fn render(&mut self, chart: &Chart, request: &RenderRequest<'_>) -> Result<String, Failure>;

    /// Names the release that the next chart and its renders are for.
    fn select(&mut self, _release: &Release, _name: &ReleaseName) {}

    /// Reads what was deployed for a release.
    ///
    /// # Errors
    /// Fails only for a passing reason.
    fn installed(
        &mut self,
        _release: &Release,
        _name: &ReleaseName,
        _tree: FileTree<'_>,
        _past: &mut Past<'_>,
    ) -> Result<Installed, Failure> {
        Ok(Installed::default())
    }

    /// Returns the manifests of the newest revision, also an unfinished one, and of those since an RFC 3339 time. A
    /// release that is gone or being removed has one empty manifest.
    ///
    /// # Errors
    /// Fails if they cannot be read.
    fn deployed_since(
        &mut self,
        _release: &Release,
        _name: &ReleaseName,
        _since: Option<&str>,
        _tree: FileTree<'_>,
        _past: &mut Past<'_>,
    ) -> Result<Vec<String>, Failure> {
        Ok(Vec::new())
    }

    /// Reads the live Applications among these appliers, and the chart sources of the HelmReleases.
    ///
    /// # Errors
    /// Fails only for a passing reason.
    fn cluster_objects(&mut self, _owners: &BTreeSet<ApplierOwner>) -> Result<Vec<Value>, Failure> {
        Ok(Vec::new())
    }
}

/// Calls back with the files of a commit, if it can be read.
pub type Past<'a> = dyn FnMut(&CommitId, &mut dyn FnMut(FileTree<'_>)) + 'a;

/// What the cluster knows about a release.
#[derive(Default)]
pub struct Installed {
    pub deployed: Option<Deployed>,
    /// The values in its release Secret.
    pub values: Option<Value>,
}

/// A release as its templates see it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ReleaseName {
    pub namespace: String,
    pub name: String,
}

/// Where a carrier says that its chart is.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum ChartSource {
    /// A directory of the repository.
    Git(FolderPath),
    /// The same without its own `values.yaml`, which the lowest layer replaces.
    GitTemplates(FolderPath),
    /// A chart repository or an OCI registry.
    Remote {
        repository: String,
        name: String,
        version: Option<String>,
    },
    /// Only the user can name it, for this reason.
    Unknown(String),
}

/// A chart that is ready to render.
#[derive(Debug, Default)]
pub struct Chart {
    /// Identifies its content.
    pub digest: String,
    pub name: String,
    pub version: String,
    /// The text of each template, after the keys below which its subchart's values are.
    pub templates: Vec<(Vec<String>, String)>,
    /// What the user should know, such as that a schema is skipped.
    pub notes: Vec<String>,
}

/// One run of Helm.
pub struct RenderRequest<'a> {
    pub release: &'a ReleaseName,
    pub values: &'a Values,
    /// Adds a document whose only key is `effectiveValues`, with `.Values` as JSON. Such a render is never cached.
    pub prints_values: bool,
}

/// Why there is no chart or no render.
#[derive(Clone)]
pub struct Failure {
    pub issue: IssueKind,
    /// Safe to show.
    pub message: String,
    pub remedy: String,
    /// Helm's own error, which may repeat a password. Only the commands print it.
    pub output: Option<String>,
    /// Whether a later attempt may succeed, so that the edit should wait.
    pub is_passing: bool,
}
