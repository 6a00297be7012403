//! An override of an image or a list in Helm values hides later changes of the value below it. Its comment names that
//! value and its file, so a change shows without a cluster, a chart or a render. The crate `helm` writes the comment.

mod outline;
mod record;

use std::collections::BTreeMap;

use deployed::read_text;
use kustomize::change::record::has_record;
use model::{FileTree, Files, FolderPath, ReadError, RepoPath, StaleOverride};

pub use outline::Outline;
pub use record::Record;

/// The recorded overrides of Helm values in a folder. It reads only the files that have changed since the last call.
#[derive(Debug, Clone, Default)]
pub(crate) struct HelmOverrides {
    files: Files,
    /// Each with what to report once it is stale.
    records: BTreeMap<RepoPath, Vec<(Record, StaleOverride)>>,
}

impl HelmOverrides {
    /// Returns the overrides whose lower value is no longer the recorded one.
    pub(crate) fn stale(
        &mut self,
        tree: FileTree<'_>,
        folder: &FolderPath,
    ) -> Result<Vec<StaleOverride>, ReadError> {
        for change in tree.files.changes_since_below(&self.files, folder) {
            let file = change.path;
            let is_yaml = [".yaml", ".yml"]
                .iter()
                .any(|end| file.as_str().ends_with(end));
            let text = is_yaml
                .then(|| read_text(tree, &file))
                .transpose()?
                .flatten();
            match text.filter(|text| has_record(text)) {
                Some(text) => self.records.insert(file.clone(), records_in(&file, &text)),
                None => self.records.remove(&file),
            };
        }
        self.files = tree.files.clone();

        let mut stale = Vec::new();
        for (record, report) in self.records.values().flatten() {
            if record.is_current(tree)? {
                continue;
            }
            // A lower file that has caught up with the override has nothing hidden yet.
            let lower = record.values_in(tree, &record.file)?;
            let has_caught_up =
                record.file != report.file && lower == record.values_in(tree, &report.file)?;
            if !has_caught_up {
                stale.push(report.clone());
            }
        }
        Ok(stale)
    }
}

fn records_in(file: &RepoPath, text: &str) -> Vec<(Record, StaleOverride)> {
    let outline = Outline::new(text);
    let number = |at: &usize| u32::try_from(at + 1).unwrap_or(u32::MAX);
    let in_effect = text
        .lines()
        .enumerate()
        .filter(|(_, line)| !line.trim_start().starts_with('#'));
    let records = in_effect.filter_map(|(at, line)| {
        let (record, lines) = (Record::parse(line)?, outline.removable(at));
        let report = StaleOverride {
            file: file.clone(),
            first_line: number(lines.start()),
            last_line: number(lines.end()),
            subject: format!("the Helm value {} in {}", record.name, record.file),
        };
        Some((record, report))
    });
    records.collect()
}
