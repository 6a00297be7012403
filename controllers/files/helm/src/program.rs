//! What planning asks of Helm.

use std::sync::Arc;

use model::{FileTree, FolderPath, IssueKind};

use crate::Values;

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
}
