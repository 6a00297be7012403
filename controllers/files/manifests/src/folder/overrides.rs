//! Gathers our overrides that keep a later change in Git from being deployed.

use model::{FileTree, ReadError, StaleOverride};

use super::index::Folder;
use crate::helm_overrides::Outline;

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
        for of_file in stale.chunk_by_mut(|one, next| one.file == next.file) {
            leave_no_null(tree, of_file)?;
        }
        Ok(stale)
    }
}

/// A key whose children are all removed is a null, which deletes the whole field. So its line has to go with them.
fn leave_no_null(tree: FileTree<'_>, of_file: &mut [StaleOverride]) -> Result<(), ReadError> {
    let [first, _, ..] = of_file else {
        return Ok(());
    };
    let Some(text) = deployed::read_text(tree, &first.file)? else {
        return Ok(());
    };
    let index = |line: u32| usize::try_from(line).unwrap_or(1) - 1;
    let line = |index: &usize| u32::try_from(index + 1).unwrap_or(u32::MAX);

    let ranges = of_file.iter();
    let mut ranges = Vec::from_iter(ranges.map(|it| index(it.first_line)..=index(it.last_line)));
    let outline = Outline::new(&text);
    // A map may be emptied only once the reports of another map in it have been widened.
    for _ in 0..ranges.len() {
        outline.widen(&mut ranges);
    }
    for (stale, range) in of_file.iter_mut().zip(ranges) {
        (stale.first_line, stale.last_line) = (line(range.start()), line(range.end()));
    }
    Ok(())
}
