//! The ignore rules of a folder, and the files that they hide.

use model::ignore::IgnoreRules;
use model::{Content, FileChange, FileEntry, FileTree, Files, ReadError, RepoPath};

use super::{Folder, RULES};
use crate::folder::issue::invalid_rules;
use crate::folder::prepared::PreparedQueue;
use crate::folder::role::cannot_be_hidden;

impl Folder {
    /// Whether the file has the ignore rules, which give every other file its role.
    pub(super) fn holds_rules(&self, path: &RepoPath) -> bool {
        self.path.strip(path) == Some(RULES)
    }

    /// Takes the files that new ignore rules or other appliers hide or show.
    pub(super) fn take_toggled(
        &mut self,
        tree: FileTree<'_>,
        prepared: &mut PreparedQueue<'_>,
    ) -> Result<(), ReadError> {
        let mut toggled = tree
            .files
            .changes_since_below(&Files::default(), &self.path);
        toggled.retain(|FileChange { path, .. }| {
            self.is_indexed(path) != self.scanned.contains_key(path)
        });
        self.take(tree, toggled, prepared)
    }

    pub(super) fn read_rules(&mut self, tree: FileTree<'_>) -> Result<(), ReadError> {
        self.rules = IgnoreRules::default();
        self.rule_issues.clear();
        let Ok(path) = self.path.join(RULES) else {
            return Ok(());
        };
        let Some(FileEntry::Regular { content, .. }) = tree.files.get(&path) else {
            return Ok(());
        };
        let Content::Bytes(bytes) = tree.contents.read(content)? else {
            return Ok(());
        };
        match IgnoreRules::parse(&String::from_utf8_lossy(&bytes)) {
            Ok(rules) => self.rules = rules,
            Err(problems) => {
                let issues = problems.into_iter().map(|one| invalid_rules(&path, one));
                self.rule_issues = issues.collect();
            }
        }
        Ok(())
    }

    /// Whether the rules ignore a file. Everything in an ignored directory is ignored; elsewhere, some names cannot be.
    pub(in crate::folder) fn is_hidden(&self, below: &str) -> bool {
        let name = below.rsplit('/').next().unwrap_or(below);
        if cannot_be_hidden(name) {
            let folder = below.rsplit_once('/').map(|(folder, _)| folder);
            return folder.is_some_and(|folder| self.rules.is_ignored(folder, true));
        }
        self.rules.is_ignored(below, false)
    }
}
