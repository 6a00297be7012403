//! The kinds of Git hosts, and the public ones.

use crate::RepositoryUrl;

/// The API that a host speaks.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum HostKind {
    GitHub,
    GitLab,
    /// Also Forgejo.
    Gitea,
    AzureDevOps,
    BitbucketCloud,
}

/// Returns the API of a public host.
pub fn detect(url: &RepositoryUrl) -> Option<HostKind> {
    let host = url.host().to_lowercase();
    let host = web_host(&host);
    match host {
        "github.com" => Some(HostKind::GitHub),
        "gitlab.com" => Some(HostKind::GitLab),
        "gitea.com" | "codeberg.org" => Some(HostKind::Gitea),
        "dev.azure.com" => Some(HostKind::AzureDevOps),
        "bitbucket.org" => Some(HostKind::BitbucketCloud),
        _ if host.ends_with(".ghe.com") => Some(HostKind::GitHub),
        _ if host.ends_with(".visualstudio.com") => Some(HostKind::AzureDevOps),
        _ => None,
    }
}

/// Returns the name under which a public host serves its web pages.
pub fn web_host(host: &str) -> &str {
    match host {
        "ssh.github.com" | "www.github.com" => "github.com",
        "altssh.gitlab.com" => "gitlab.com",
        "ssh.bitbucket.org" | "altssh.bitbucket.org" => "bitbucket.org",
        "ssh.dev.azure.com" | "vs-ssh.visualstudio.com" => "dev.azure.com",
        _ => host,
    }
}

/// Returns the name that goes with a token for Git. An Atlassian API token goes with an email for Bitbucket's API, and
/// with a fixed name for Git.
pub fn username_for_git<'a>(host: &str, username: &'a str) -> &'a str {
    match host == "bitbucket.org" && username.contains('@') {
        true => "x-bitbucket-api-token-auth",
        false => username,
    }
}
