//! Gathers our overrides that keep a later change in Git from being deployed.

use model::{FileTree, ReadError, StaleOverride};

use super::index::Folder;

impl Folder {
    /// Returns the stale overrides in the folder, sorted. `tree` is the one that the folder was last updated with.
    ///
    /// # Errors
    /// Fails if file content cannot be read.
    pub fn stale_overrides(&mut self, tree: FileTree<'_>) -> Result<Vec<StaleOverride>, ReadError> {
        let mut stale = self.builds.stale_overrides(tree)?;
        stale.retain(|stale| self.path.contains(&stale.file) && self.is_covered(&stale.file));
        stale.sort();
        stale.dedup();
        Ok(stale)
    }
}
