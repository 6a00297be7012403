//! Folder layouts: plain files or a kustomization.

use std::slice;

use serde::{Deserialize, Serialize};

use crate::path::FolderPath;

/// The kustomization, if any, that receives the new documents of a folder.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Layout {
    /// No kustomization: files are written as they are. This includes kustomizations that only form a cycle, for which
    /// the folder is refused.
    #[default]
    Plain,
    /// Exactly one render root.
    Kustomized(RenderRoot),
    /// Several render roots, sorted by path, so the place of a new document depends on the object.
    Ambiguous {
        /// The folders of the kustomizations, from the root of the repository.
        roots: Vec<FolderPath>,
    },
}

/// A kustomization that no other one of a target's folder reads.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RenderRoot {
    /// Its folder, from the root of the repository.
    pub folder: FolderPath,
    /// Its folder, from the target's folder; `.` is that folder itself.
    pub below: String,
    /// The directories that the build reads outside the target's folder, each once, as written in the kustomization's
    /// `resources:` or relative to the kustomization.
    pub read_only_bases: Vec<String>,
}

/// How a folder is written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LayoutMode {
    /// Files, without a kustomization.
    Plain,
    /// A kustomization that owns what it renders.
    KustomizeRoot,
    /// A kustomization that renders bases outside of the folder.
    KustomizeOverlay,
}

impl Layout {
    /// Returns how the folder is written; several render roots have no single answer.
    pub fn mode(&self) -> Option<LayoutMode> {
        match self {
            Self::Plain => Some(LayoutMode::Plain),
            Self::Kustomized(root) if root.read_only_bases.is_empty() => {
                Some(LayoutMode::KustomizeRoot)
            }
            Self::Kustomized(_) => Some(LayoutMode::KustomizeOverlay),
            Self::Ambiguous { .. } => None,
        }
    }

    /// Returns the one render root, where there is one.
    pub fn render_root(&self) -> Option<&RenderRoot> {
        match self {
            Self::Kustomized(root) => Some(root),
            Self::Plain | Self::Ambiguous { .. } => None,
        }
    }

    /// Returns the folders of all render roots, from the root of the repository.
    pub fn roots(&self) -> &[FolderPath] {
        match self {
            Self::Plain => &[],
            Self::Kustomized(root) => slice::from_ref(&root.folder),
            Self::Ambiguous { roots } => roots,
        }
    }
}

impl LayoutMode {
    /// Returns the value shown in status.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Plain => "Plain",
            Self::KustomizeRoot => "KustomizeRoot",
            Self::KustomizeOverlay => "KustomizeOverlay",
        }
    }
}
