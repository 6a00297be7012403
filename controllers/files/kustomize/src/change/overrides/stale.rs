//! Finds the overrides whose record is outdated.

use std::collections::BTreeMap;

use model::{FileTree, FolderPath, ReadError, StaleOverride};

use super::find::{Override, Overrides};
use crate::change::record;
use crate::load::Loader;
use crate::{Cache, Reader, Reads};

/// The stale overrides of each overlay, kept until one of its inputs changes.
#[derive(Debug, Clone, Default)]
pub struct StaleOverrides(BTreeMap<FolderPath, (Reads, Vec<StaleOverride>)>);

impl StaleOverrides {
    /// Returns the stale overrides of some kustomizations.
    ///
    /// # Errors
    /// Fails if a file cannot be read.
    pub fn update<'r>(
        &mut self,
        tree: FileTree<'_>,
        overlays: impl IntoIterator<Item = (&'r FolderPath, &'r Reader)>,
        cache: &mut Cache,
    ) -> Result<Vec<StaleOverride>, ReadError> {
        let mut before = std::mem::take(&mut self.0);
        for (folder, reader) in overlays {
            let kept = before.remove(folder);
            let checked = match kept.filter(|(reads, _)| reads.hold_for(tree.files)) {
                Some(kept) => kept,
                None => check(tree, folder, reader, cache)?,
            };
            self.0.insert(folder.clone(), checked);
        }
        Ok(self.0.values().flat_map(|(_, it)| it).cloned().collect())
    }
}

fn check(
    tree: FileTree<'_>,
    folder: &FolderPath,
    reader: &Reader,
    cache: &mut Cache,
) -> Result<(Reads, Vec<StaleOverride>), ReadError> {
    let mut loader = Loader::new(tree, cache);
    let mut has_record = false;
    for file in std::iter::once(&reader.path).chain(reader.patch_files()) {
        let bytes = loader.bytes(file)?.unwrap_or_default();
        has_record |= record::has_record(&String::from_utf8_lossy(&bytes));
    }
    let own_files = loader.into_reads();
    if !has_record {
        return Ok((own_files, Vec::new()));
    }

    let overrides =
        Overrides::find(tree, folder, cache)?.with_hidden_values(tree, folder, cache)?;
    let found = overrides.found.iter();
    let stale = found.filter_map(|it| report(it, &overrides)).collect();
    Ok((overrides.reads.unwrap_or(own_files), stale))
}

fn report(found: &Override, overrides: &Overrides) -> Option<StaleOverride> {
    let file = &overrides.files[&found.file];
    let (hidden, record) = (found.hidden.as_ref()?, file.record(&found.path)?);
    // A base that has caught up with the override has nothing hidden yet.
    if *hidden == found.value || record::is_recorded(hidden, record) {
        return None;
    }

    let lines = file.lines(&found.removable)?;
    let number = |index: &usize| u32::try_from(index + 1).ok();
    let field = found.field.join(".").replace(".[", "[");
    Some(StaleOverride {
        file: found.file.clone(),
        first_line: number(lines.start())?,
        last_line: number(lines.end())?,
        subject: format!("{field} of {}", found.object),
    })
}
