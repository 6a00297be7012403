//! Keeps recent renders, so that a build need not repeat the one before it.

use std::collections::VecDeque;
use std::sync::Arc;

use model::{FolderPath, RepoPath};

use super::Render;
use super::partial::Basis;

/// How many folders' renders are kept.
const CAPACITY: usize = 8;

/// The last render of the folders that were built last, newest first.
#[derive(Debug, Clone, Default)]
pub(super) struct Recent(VecDeque<(FolderPath, Arc<Earlier>)>);

/// The result of an earlier build.
#[derive(Debug)]
pub(super) struct Earlier {
    pub(super) render: Render,
    /// `None` if its objects cannot be rendered separately.
    pub(super) basis: Option<Basis>,
}

impl Recent {
    pub(super) fn get(&self, root: &FolderPath) -> Option<Arc<Earlier>> {
        let found = self.0.iter().find(|(folder, _)| folder == root);
        found.map(|(_, earlier)| Arc::clone(earlier))
    }

    /// Keeps a render, and returns it.
    pub(super) fn keep(
        &mut self,
        root: &FolderPath,
        render: Render,
        basis: Option<Basis>,
    ) -> Render {
        let earlier = Earlier {
            render: render.clone(),
            basis,
        };
        self.0.retain(|(folder, _)| folder != root);
        self.0.push_front((root.clone(), Arc::new(earlier)));
        self.0.truncate(CAPACITY);
        render
    }

    /// Evicts the renders that read a file that is no longer needed.
    pub(super) fn retain(&mut self, mut is_wanted: impl FnMut(&RepoPath) -> bool) {
        self.0
            .retain(|(_, earlier)| earlier.render.reads.files().all(&mut is_wanted));
    }
}
