//! Reads what only the history of a clone shows: which files are `generated`, and which `branches` get no merges.
//!
//! The caller runs `git`.

mod branches;
mod generated;

use std::collections::BTreeSet;

use model::FileTree;
use model::live_appliers::{GeneratedFile, RepositoryLayout};

pub use self::generated::Finding;
use crate::Readers;

/// Runs `git` with some arguments in the clone, and returns its output or its error.
pub type Git<'a> = &'a dyn Fn(&[&str]) -> Result<String, String>;

/// Lists the first parents with their changes, whatever the user's configuration says.
const LOG: [&str; 8] = [
    "-c",
    "core.quotePath=false",
    "log",
    "--first-parent",
    "-m",
    "--no-renames",
    "--no-color",
    "--no-show-signature",
];

/// What the history shows.
#[derive(Default)]
pub struct Evidence {
    pub generated: Vec<Finding>,
    /// The branches that other appliers follow, and that have had no merge from this one.
    pub separate_branches: BTreeSet<String>,
    /// Those that have had one, or of which that is not known.
    pub promoted_branches: BTreeSet<String>,
}

impl Evidence {
    /// Reads the history of `commit`, whose files are `tree`. `branches` is the prefix of the other branches' refs, if
    /// the clone has all of them.
    ///
    /// # Errors
    /// Fails if `git` does, or if a file cannot be read.
    pub fn read(
        git: Git<'_>,
        (commit, branches): (&str, Option<&str>),
        tree: FileTree<'_>,
        readers: &Readers,
    ) -> Result<Self, String> {
        let mut evidence = Self {
            generated: generated::find(git, commit, tree, readers)?,
            ..Self::default()
        };

        for name in readers
            .other_revisions()
            .iter()
            .filter(|it| branches::may_be_branch(it))
        {
            let is_separate =
                branches.map(|prefix| branches::is_separate(git, commit, (prefix, name)));
            match is_separate.transpose()? {
                Some(true) => evidence.separate_branches.insert(name.clone()),
                Some(false) | None => evidence.promoted_branches.insert(name.clone()),
            };
        }
        Ok(evidence)
    }

    /// Returns the settings that follow. No source may be edited, because nobody has confirmed one.
    pub fn layout(&self) -> RepositoryLayout {
        let unconfirmed = |it: &Finding| GeneratedFile {
            path: it.file.clone(),
            source: it.source.clone(),
            edits_source: false,
        };
        RepositoryLayout {
            generated_files: self.generated.iter().map(unconfirmed).collect(),
            separate_branches: self.separate_branches.clone(),
            promoted_branches: self.promoted_branches.clone(),
        }
    }
}
