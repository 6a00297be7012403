//! The repository and revision that an applier follows.

use std::collections::BTreeSet;
use std::fmt;

use model::{BranchName, CommitId, RepositoryId, RepositoryUrl};

use crate::expand::unknown::UNKNOWN;
use crate::spec::argocd::Application;

/// What an applier fetches.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Source {
    /// The URL without credentials.
    pub url: String,
    /// `HEAD` is the default branch. A pinned source has its tag or commit here.
    pub branch: String,
    /// Whether the revision is spelled so that it cannot be a tag.
    pub is_branch: bool,
}

/// Which sources have the files that are being edited. The default takes every source for one.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct OwnSources {
    pub repositories: Vec<RepositoryId>,
    /// The revisions that name another branch of those repositories.
    pub other_branches: BTreeSet<String>,
    /// The revisions that get our commits; empty if any branch may.
    pub followed: BTreeSet<String>,
    /// Whether another URL is another repository for certain, as opposed to a fork or a mirror.
    pub is_exact: bool,
}

impl Source {
    /// Removes credentials from the URL, because it is shown in the claim's status.
    pub fn new(url: &str, revision: &str) -> Self {
        let url = url.split(['?', '#']).next().unwrap_or_default();
        let stripped = url.split_once("://").and_then(|(scheme, rest)| {
            let authority = rest.split('/').next().unwrap_or_default();
            let (user, _) = authority.rsplit_once('@')?;
            // Over HTTP, a token may also be written as the user name.
            let is_secret = user.contains(':') || !scheme.ends_with("ssh");
            is_secret.then(|| format!("{scheme}://{}", &rest[user.len() + 1..]))
        });

        let branch = revision.strip_prefix("refs/heads/");
        Self {
            url: stripped.unwrap_or_else(|| url.to_owned()),
            branch: branch.unwrap_or(revision).to_owned(),
            is_branch: branch.is_some(),
        }
    }

    /// Returns whether it names a tag or a commit in place of a branch; `None` if only the repository can tell.
    pub fn is_pinned(&self) -> Option<bool> {
        let revision = self.branch.as_str();
        if revision.starts_with("refs/tags/") || CommitId::new(revision).is_ok() {
            return Some(true);
        }
        (self.is_branch || revision == "HEAD" || revision.starts_with("refs/")).then_some(false)
    }

    /// Returns whether it is in that repository, however its URL is spelled.
    pub fn is_in(&self, repository: &RepositoryId) -> bool {
        RepositoryUrl::new(&self.url).is_ok_and(|url| url.reaches(repository))
    }

    /// Returns whether this is that branch of that repository.
    pub fn is(&self, repository: &RepositoryId, branch: &BranchName) -> bool {
        self.branch == branch.as_str() && self.is_in(repository)
    }
}

impl OwnSources {
    /// Returns whether a source is known to be ours.
    pub fn contains(&self, source: &Source) -> bool {
        self.has_repository_of(source) && !self.other_branches.contains(&source.branch)
    }

    /// Returns whether an Application is known to have one of our sources.
    pub fn is_read_by(&self, application: &Application) -> bool {
        application
            .sources()
            .any(|(_, source)| self.contains(&source.source()))
    }

    /// Returns whether a path of this source is a path of our files. `all` are the sources of the same applier.
    pub fn has_files_of(&self, source: &Source, all: &[Source]) -> bool {
        if self.has_repository_of(source) {
            return self.contains(source);
        }
        source.url.contains("${")
            || !(self.is_exact || all.iter().any(|other| self.has_repository_of(other)))
    }

    /// Returns whether a source that a document names may get our commits. One that is pinned does not.
    pub(crate) fn is_followed_by(&self, source: &Source) -> bool {
        // A parent chart renders an empty URL, or one of Argo CD's variables, where only the cluster has the value.
        let is_unknown = |text: &str| text.contains('$') || text.contains(UNKNOWN);
        let may_have_repository = source.url.is_empty() || is_unknown(&source.url);
        let has_branch = match self.followed.is_empty() {
            true => {
                source.is_pinned() != Some(true) && !self.other_branches.contains(&source.branch)
            }
            false => self.followed.contains(&source.branch),
        };
        // A range of versions has a `*` too.
        let may_have_branch = is_unknown(&source.branch)
            && source.is_pinned() != Some(true)
            && !source.branch.contains('.');
        (has_branch || may_have_branch)
            && (self.has_repository_of(source) || may_have_repository || !self.is_exact)
    }

    /// Whether a source is in a repository of another name. One of the same name may be a fork or a mirror.
    pub(crate) fn is_no_mirror(&self, source: &Source) -> bool {
        let name = |id: &RepositoryId| id.as_str().rsplit('/').next().map(str::to_lowercase);
        let url = RepositoryUrl::new(&source.url)
            .ok()
            .filter(|_| !source.url.contains(['$', '*']));
        self.is_exact
            && url.is_some_and(|url| {
                self.repositories
                    .iter()
                    .all(|own| name(own) != name(&url.id()))
            })
    }

    pub(crate) fn has_repository_of(&self, source: &Source) -> bool {
        self.repositories
            .iter()
            .any(|repository| source.is_in(repository))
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

    #[test]
    fn a_source_that_only_the_cluster_knows_may_get_our_commits() {
        let own = OwnSources {
            repositories: vec![RepositoryUrl::new("https://host/acme/x").unwrap().id()],
            followed: BTreeSet::from(["main".to_owned()]),
            is_exact: true,
            ..OwnSources::default()
        };
        let is_followed = |url, branch| own.is_followed_by(&Source::new(url, branch));
        assert!(is_followed("", "main"));
        assert!(is_followed(
            "$ARGOCD_APP_SOURCE_REPO_URL",
            "$ARGOCD_APP_SOURCE_TARGET_REVISION"
        ));
        assert!(!is_followed("https://host/acme/y", "main"));
        assert!(!is_followed("", "dev"));
    }
}
