//! The repository and branch that an applier follows.

use std::fmt;

use crds::references::FullReference;
use model::{BranchName, RepositoryId, RepositoryUrl};

/// What an applier fetches.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Source {
    /// The URL without credentials.
    pub url: String,
    pub branch: String,
    /// Flux only.
    pub git_repository: Option<FullReference>,
}

impl Source {
    /// Removes credentials from the URL, because it is shown in the claim's status.
    pub fn new(url: &str, branch: &str) -> Self {
        let url = url.split(['?', '#']).next().unwrap_or_default();
        let stripped = url.split_once("://").and_then(|(scheme, rest)| {
            let authority = rest.split('/').next().unwrap_or_default();
            let (user, _) = authority.rsplit_once('@')?;
            // Over HTTP, a token may also be written as the user name.
            let is_secret = user.contains(':') || !scheme.ends_with("ssh");
            is_secret.then(|| format!("{scheme}://{}", &rest[user.len() + 1..]))
        });
        Self {
            url: stripped.unwrap_or_else(|| url.to_owned()),
            branch: branch.to_owned(),
            git_repository: None,
        }
    }

    /// Returns whether it names a tag or a commit in place of a branch; `None` if only the repository can tell.
    pub fn is_pinned(&self) -> Option<bool> {
        let revision = self.branch.as_str();
        if revision.starts_with("refs/tags/") || model::CommitId::new(revision).is_ok() {
            return Some(true);
        }
        (self.git_repository.is_some() || revision == "HEAD" || revision.starts_with("refs/"))
            .then_some(false)
    }

    /// Returns whether this is that branch of that repository, however its URL is spelled.
    pub fn is(&self, repository: &RepositoryId, branch: &BranchName) -> bool {
        self.branch == branch.as_str()
            && RepositoryUrl::new(&self.url).is_ok_and(|url| url.reaches(repository))
    }
}

impl fmt::Display for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "branch {} of {}", self.branch, self.url)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equivalent_urls_match_and_credentials_are_dropped() {
        let repository = RepositoryUrl::new("https://host/acme/x.git").unwrap().id();
        let main = BranchName::new("main").unwrap();
        for url in [
            "ssh://git@host/acme/x",
            "ssh://git@host:2222/acme/x",
            "git@host:acme/x.git",
            "https://me:hunter2@host/acme/x",
            "https://hunter2@host/acme/x",
            "https://host/acme/x?token=hunter2",
        ] {
            let source = Source::new(url, "main");
            assert!(source.is(&repository, &main), "{url}");
            assert!(!source.to_string().contains("hunter2"), "{url}");
        }
        assert!(!Source::new("https://host/acme/x", "dev").is(&repository, &main));
        assert!(!Source::new("https://host/acme/y", "main").is(&repository, &main));
    }
}
