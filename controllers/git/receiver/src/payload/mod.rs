//! Reads the repository and the branches from a verified delivery.

mod bounds;
mod events;
mod form;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use http::HeaderMap;
use model::{BranchName, RepositoryId, RepositoryUrl};
use serde::Deserialize;

use crate::rejection::Rejection;
use crate::signature::Sender;
use events::{Kind, Update};
pub(crate) use form::unwrap_form;

/// A push to one repository.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Push {
    /// Every URL that the host gave for the repository.
    urls: Vec<RepositoryUrl>,
    /// At least one.
    branches: BTreeSet<BranchName>,
}

impl Push {
    /// Returns whether the push went to this repository. Hosts do not name the URLs of all their transports.
    pub fn is_to_repository(&self, repository: &RepositoryId) -> bool {
        self.urls.iter().any(|url| url.reaches(repository))
    }

    /// Returns whether the push changed this branch of this repository.
    pub fn is_to_branch(&self, repository: &RepositoryId, branch: &BranchName) -> bool {
        self.branches.contains(branch) && self.is_to_repository(repository)
    }
}

/// Returns the push, or `None` for a ping, a tag or any other event.
pub(crate) fn parse(
    sender: Sender,
    headers: &HeaderMap,
    body: &mut [u8],
) -> Result<Option<Push>, Rejection> {
    bounds::prune(body)?;
    if !is_push(sender, headers, body)? {
        return Ok(None);
    }
    let update: Update = match sender {
        Sender::GitHub | Sender::Gitea => json::<events::GitHub>(body)?.into(),
        Sender::GitLab => json::<events::GitLab>(body)?.into(),
        Sender::BitbucketCloud => json::<events::BitbucketCloud>(body)?.into(),
        Sender::BitbucketDataCenter => json::<events::BitbucketDataCenter>(body)?.into(),
        Sender::AzureDevOps => json::<events::AzureDevOps>(body)?.into(),
        Sender::GenericHmac => json::<events::Generic>(body)?.into(),
    };
    let urls: Vec<_> = update
        .urls
        .iter()
        .flatten()
        .filter_map(|it| url(it))
        .collect();
    if urls.is_empty() {
        return Err(Rejection::NoRepository);
    }
    let branch = |name: &String| BranchName::new(name.strip_prefix("refs/heads/")?).ok();
    let branches: BTreeSet<_> = update.refs.iter().flatten().filter_map(branch).collect();
    Ok((!branches.is_empty()).then_some(Push { urls, branches }))
}

/// A delivery that does not name its kind of event counts as a push.
fn is_push(sender: Sender, headers: &HeaderMap, body: &[u8]) -> Result<bool, Rejection> {
    let names = |header: &str, push: &str| headers.get(header).is_none_or(|kind| kind == push);
    Ok(match sender {
        Sender::GitHub => names("X-GitHub-Event", "push"),
        Sender::Gitea => names("X-Gitea-Event", "push"),
        Sender::GitLab if names("X-Gitlab-Event", "Push Hook") => true,
        // A system hook reports everything that happens on the instance under one header.
        Sender::GitLab => {
            names("X-Gitlab-Event", "System Hook")
                && json::<Kind>(body)?.object_kind.as_deref() == Some("push")
        }
        // Either push is parsed, so that the wrong kind of Bitbucket is rejected and not ignored.
        Sender::BitbucketCloud | Sender::BitbucketDataCenter => {
            names("X-Event-Key", "repo:push") || names("X-Event-Key", "repo:refs_changed")
        }
        Sender::AzureDevOps => {
            let kind = json::<Kind>(body)?.event_type;
            kind.is_none_or(|kind| kind == "git.push")
        }
        Sender::GenericHmac => true,
    })
}

/// The parser's error is dropped, because it quotes the body.
fn json<'a, T: Deserialize<'a>>(body: &'a [u8]) -> Result<T, Rejection> {
    serde_json::from_slice(body).map_err(|_| Rejection::Malformed)
}

fn url(text: &str) -> Option<RepositoryUrl> {
    // No GitProvider can use the `git://` scheme, but such a URL still identifies the repository.
    match text.strip_prefix("git://") {
        Some(rest) => RepositoryUrl::new(&format!("https://{rest}")).ok(),
        None => RepositoryUrl::new(text).ok(),
    }
}
