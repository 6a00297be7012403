//! The settings of a target that turns edits of chart output into values.

use serde::{Deserialize, Serialize};

use crate::{FolderPath, RepoPath};

/// `spec.helm` with `values: Edit`, without its credential.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HelmValues {
    pub allows_side_effects: bool,
    pub releases: Vec<NamedRelease>,
}

/// A release that no document describes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NamedRelease {
    pub namespace: String,
    pub name: String,
    pub chart: NamedChart,
    /// Lowest first.
    pub values_files: Vec<RepoPath>,
}

/// Where the chart of a [`NamedRelease`] is.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum NamedChart {
    Git(FolderPath),
    Remote {
        repository: String,
        name: String,
        version: String,
    },
}
