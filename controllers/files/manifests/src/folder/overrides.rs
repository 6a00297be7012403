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
        if self.usage.accepts_charts {
            // No build reads the values file of an Application, so that need not be covered.
            let mut of_helm = self.helm_overrides.stale(tree, &self.path)?;
            let applications = self.applications();
            of_helm
                .retain(|stale| applications.is_none_or(|it| it.holder_of(&stale.file).is_none()));
            stale.extend(of_helm);
        }
        stale.sort();
        stale.dedup();
        Ok(stale)
    }
}
