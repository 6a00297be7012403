//! The branch that a claimed applier follows.

use std::fmt;

use crds::references::FullReference;
use model::{BranchName, RepositoryId};

/// A source as the status of a claim records it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Source {
    /// The URL without credentials.
    pub url: String,
    pub branch: String,
    /// Flux only.
    pub git_repository: Option<FullReference>,
}

impl Source {
    pub fn new(url: &str, branch: &str) -> Self {
        deployed::Source::new(url, branch).into()
    }

    /// Returns whether this is that branch of that repository, however its URL is spelled.
    pub fn is(&self, repository: &RepositoryId, branch: &BranchName) -> bool {
        deployed::Source::new(&self.url, &self.branch).is(repository, branch)
    }
}

impl From<deployed::Source> for Source {
    fn from(source: deployed::Source) -> Self {
        Self {
            url: source.url,
            branch: source.branch,
            git_repository: None,
        }
    }
}

impl fmt::Display for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        deployed::Source::new(&self.url, &self.branch).fmt(f)
    }
}
