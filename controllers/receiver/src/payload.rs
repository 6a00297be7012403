//! Reads the repository and the branch from a verified delivery.

use std::collections::BTreeSet;

use http::HeaderMap;
use model::{BranchName, RepositoryId, RepositoryUrl};
use serde::Deserialize;

use crate::signature::Sender;

/// A push to one branch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Push {
    /// The repository, under every URL that the host gave for it.
    pub repositories: BTreeSet<RepositoryId>,
    /// The branch.
    pub branch: BranchName,
}

/// Why a verified body is rejected. The messages never quote the body.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum InvalidPayload {
    #[error("the body is form-encoded; set the content type to JSON in the webhook's settings")]
    FormEncoded,
    #[error("the body is not the JSON of a push event; check spec.type of the GitReceiver")]
    Malformed,
    #[error("the body contains no repository URL; check spec.type of the GitReceiver")]
    NoRepository,
}

/// The fields that are read from a host's event.
#[derive(Deserialize)]
struct HostEvent {
    #[serde(rename = "ref")]
    reference: Option<String>,
    object_kind: Option<String>,
    repository: Option<Urls>,
    project: Option<Urls>,
}

#[derive(Default, Deserialize)]
struct Urls {
    clone_url: Option<String>,
    ssh_url: Option<String>,
    git_url: Option<String>,
    html_url: Option<String>,
    git_http_url: Option<String>,
    git_ssh_url: Option<String>,
    web_url: Option<String>,
}

#[derive(Deserialize)]
struct GenericEvent {
    repository: Option<String>,
    branch: String,
}

/// Returns the push, or `None` for a ping, a tag or any other event.
pub(crate) fn parse(
    sender: Sender,
    headers: &HeaderMap,
    body: &[u8],
) -> Result<Option<Push>, InvalidPayload> {
    let (header, pushes): (_, &[&str]) = match sender {
        Sender::GitHub => ("X-GitHub-Event", &["push"]),
        Sender::Gitea => ("X-Gitea-Event", &["push"]),
        Sender::GitLab => ("X-Gitlab-Event", &["Push Hook", "System Hook"]),
        Sender::GenericHmac => {
            let event: GenericEvent = json(body)?;
            let branch = match event.branch.starts_with("refs/") {
                true => event.branch.strip_prefix("refs/heads/"),
                false => Some(event.branch.as_str()),
            };
            return push([event.repository], branch);
        }
    };
    let kind = headers.get(header);
    if kind.is_some_and(|kind| pushes.iter().all(|push| kind != push)) {
        return Ok(None);
    }
    let event: HostEvent = json(body)?;
    let reference = event.reference.as_deref();
    let branch = reference.and_then(|reference| reference.strip_prefix("refs/heads/"));
    if sender != Sender::GitLab {
        let urls = event.repository.unwrap_or_default();
        let urls = [urls.clone_url, urls.ssh_url, urls.git_url, urls.html_url];
        return push(urls, branch);
    }
    // A system hook reports everything that happens on the instance under one header.
    if kind.is_some_and(|kind| kind == "System Hook")
        && event.object_kind.as_deref() != Some("push")
    {
        return Ok(None);
    }
    let urls = event.project.unwrap_or_default();
    push([urls.git_http_url, urls.git_ssh_url, urls.web_url], branch)
}

fn json<'a, T: Deserialize<'a>>(body: &'a [u8]) -> Result<T, InvalidPayload> {
    serde_json::from_slice(body).map_err(|_| match body.starts_with(b"payload=") {
        true => InvalidPayload::FormEncoded,
        false => InvalidPayload::Malformed,
    })
}

fn push(
    urls: impl IntoIterator<Item = Option<String>>,
    branch: Option<&str>,
) -> Result<Option<Push>, InvalidPayload> {
    let id = |url: String| {
        // No GitProvider can use the `git://` scheme, but such a URL still identifies the repository.
        let url = match url.strip_prefix("git://") {
            Some(rest) => format!("https://{rest}"),
            None => url,
        };
        RepositoryUrl::new(&url).ok().map(|url| url.id())
    };
    let repositories: BTreeSet<_> = urls.into_iter().flatten().filter_map(id).collect();
    if repositories.is_empty() {
        return Err(InvalidPayload::NoRepository);
    }
    let branch = branch.and_then(|branch| BranchName::new(branch).ok());
    Ok(branch.map(|branch| Push {
        repositories,
        branch,
    }))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    const URL: &str = "https://git.test/acme/live.git";

    /// Returns `REPOSITORIES BRANCH`, or `ignored`.
    fn read(sender: Sender, event: &str, body: &Value) -> Result<String, InvalidPayload> {
        let names = ["x-github-event", "x-gitea-event", "x-gitlab-event"];
        let headers = names.map(|name| (name.parse().unwrap(), event.parse().unwrap()));
        let headers = HeaderMap::from_iter::<[(http::HeaderName, _); 3]>(headers);
        let push = parse(sender, &headers, body.to_string().as_bytes())?;
        Ok(push.map_or("ignored".to_owned(), |push| {
            let ids: Vec<_> = push.repositories.iter().map(RepositoryId::as_str).collect();
            format!("{} {}", ids.join(","), push.branch)
        }))
    }

    #[test]
    fn every_spelling_of_the_repository_is_normalised() {
        let github = json!({"ref": "refs/heads/team/a", "after": "0".repeat(40), "repository": {
            "clone_url": URL,
            "ssh_url": "git@ssh.git.test:Acme/live.git",
            "git_url": "git://git.test/acme/live.git",
            "html_url": "https://git.test:443/acme/live",
        }});
        let both = "git.test/acme/live,ssh.git.test/acme/live team/a";
        assert_eq!(read(Sender::GitHub, "push", &github).unwrap(), both);
        assert_eq!(read(Sender::Gitea, "push", &github).unwrap(), both);
        let gitlab = json!({
            "object_kind": "push", "ref": "refs/heads/main",
            "project": {"git_http_url": URL, "web_url": null},
        });
        for event in ["Push Hook", "System Hook"] {
            let push = read(Sender::GitLab, event, &gitlab).unwrap();
            assert_eq!(push, "git.test/acme/live main");
        }
    }

    #[test]
    fn a_relay_may_name_the_branch_or_its_ref() {
        for branch in ["main", "refs/heads/main"] {
            let body = json!({"repository": URL, "branch": branch});
            let push = read(Sender::GenericHmac, "", &body).unwrap();
            assert_eq!(push, "git.test/acme/live main");
        }
    }

    #[test]
    fn pings_tags_and_other_events_are_ignored() {
        let tag = json!({"ref": "refs/tags/main", "repository": {"clone_url": URL}});
        let cases = [
            (Sender::GitHub, "ping", json!({"zen": "no repository"})),
            (Sender::GitHub, "push", tag),
            (Sender::GitLab, "Tag Push Hook", json!({})),
            (Sender::GitLab, "System Hook", json!({"event_name": "x"})),
            (
                Sender::GenericHmac,
                "",
                json!({"repository": URL, "branch": "refs/tags/main"}),
            ),
        ];
        for (sender, event, body) in cases {
            assert_eq!(read(sender, event, &body).unwrap(), "ignored", "{body}");
        }
    }

    #[test]
    fn unreadable_bodies_are_rejected_with_their_cause() {
        let form = parse(Sender::GitHub, &HeaderMap::new(), b"payload=%7B%7D");
        assert_eq!(form, Err(InvalidPayload::FormEncoded));
        let nameless = read(Sender::Gitea, "push", &json!({"ref": "refs/heads/main"}));
        assert_eq!(nameless, Err(InvalidPayload::NoRepository));
        let branchless = read(Sender::GenericHmac, "", &json!({"repository": URL}));
        assert_eq!(branchless, Err(InvalidPayload::Malformed));
    }
}
