//! The commits of others since the base of each edit, with the files that they change.
//!
//! The rule for conflicts compares rendered objects. Git lacks a remote object, so the writer of its patch
//! compares the values at the tip, and finds the commit here by its file.

use std::collections::{BTreeMap, BTreeSet};

use model::{CommitId, Edit, RepoPath};

/// The commits since each base, newest first. Empty unless the target's edits yield to them.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct UnseenCommits(pub BTreeMap<CommitId, Vec<UnseenCommit>>);

#[derive(Debug, Clone, PartialEq)]
pub struct UnseenCommit {
    pub id: CommitId,
    pub files: BTreeSet<RepoPath>,
}

impl UnseenCommits {
    /// Returns the newest commit since the base of an edit that changes a matching file.
    pub fn last_changing(
        &self,
        edit: &Edit,
        matches: impl Fn(&RepoPath) -> bool,
    ) -> Option<&CommitId> {
        let commits = self.0.get(edit.timing.base.as_ref()?)?;
        let last = commits
            .iter()
            .find(|commit| commit.files.iter().any(&matches))?;
        Some(&last.id)
    }
}
