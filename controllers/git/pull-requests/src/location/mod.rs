//! Derives the kind of host, its API URL and the repository's name from a repository URL.

#[cfg(test)]
mod tests;

use model::git_host::{detect, web_host};
use model::{RepositoryUrl, Scheme};
use percent_encoding::percent_decode_str;
use repository::api::Url;

use crate::{HostKind, HostSettings};

/// A repository in a host's API. Names are not percent-encoded.
#[derive(Debug)]
pub(crate) struct Location {
    pub(crate) kind: HostKind,
    pub(crate) api: Url,
    /// The user, organization or workspace; GitLab's group with its subgroups; Azure's project.
    pub(crate) owner: String,
    pub(crate) name: String,
}

impl Location {
    pub(crate) fn new(url: &RepositoryUrl, settings: &HostSettings) -> Result<Self, String> {
        let host = url.host().to_lowercase();
        let host = web_host(&host);
        let kind = settings.kind.or_else(|| detect(url)).ok_or_else(|| {
            format!("cannot detect the API of {host}: set spec.pullRequests.host to GitHub, GitLab, Gitea, AzureDevOps or BitbucketCloud")
        })?;
        let api = settings.api_url.as_deref().map(parse_api_url).transpose()?;
        let path = segments(url.path());
        let path: Vec<&str> = path.iter().map(String::as_str).collect();
        let is_ssh = url.scheme() == Scheme::Ssh;
        let (parts, form) = match kind {
            HostKind::AzureDevOps => (split_azure(host, &path), "PROJECT/_git/REPOSITORY"),
            HostKind::GitLab => {
                let api = api.as_ref().filter(|_| !is_ssh);
                (split(&path, gitlab_prefix(&path, api)), "GROUP/PROJECT")
            }
            _ => (
                split(&path, path.len().saturating_sub(2)),
                "OWNER/REPOSITORY",
            ),
        };
        let is_name = |name: &str| !matches!(name, "" | "." | "..");
        let (prefix, owner, name) = parts
            .filter(|(_, owner, name)| is_name(owner) && is_name(name))
            .ok_or_else(|| format!("spec.url must end in {form} for pull requests on {kind:?}"))?;
        let api = match api {
            Some(api) => api,
            None => default_api(kind, url, host, prefix)?,
        };
        if api.scheme() == "http" && !settings.allow_http {
            return Err(format!(
                "the credential would be sent to {api} without TLS: set spec.pullRequests.apiURL to an https URL, or \
                 start the operator with --insecure-allow-git-http"
            ));
        }
        Ok(Self {
            kind,
            api,
            owner,
            name: name.to_owned(),
        })
    }
}

/// Appends path segments, and percent-encodes each.
pub(crate) fn join<'a>(base: &Url, segments: impl IntoIterator<Item = &'a str>) -> Url {
    let mut url = base.clone();
    // Every http(s) URL has a path.
    if let Ok(mut path) = url.path_segments_mut() {
        path.pop_if_empty().extend(segments);
    }
    url
}

fn segments(path: &str) -> Vec<String> {
    path.split('/')
        .filter(|segment| !segment.is_empty())
        .map(|segment| percent_decode_str(segment).decode_utf8_lossy().into_owned())
        .collect()
}

/// The error does not quote the URL, which may contain a token.
fn parse_api_url(text: &str) -> Result<Url, &'static str> {
    Url::parse(text)
        .ok()
        .filter(|url| matches!(url.scheme(), "http" | "https"))
        .filter(|url| url.username().is_empty() && url.password().is_none())
        .filter(|url| url.query().is_none() && url.fragment().is_none())
        .ok_or("spec.pullRequests.apiURL must be an http(s) URL without user, query or fragment")
}

/// The path at which the server is installed, the owner and the repository's name.
type Parts<'a> = (&'a [&'a str], String, &'a str);

fn split<'a>(path: &'a [&'a str], prefix_length: usize) -> Option<Parts<'a>> {
    let (prefix, rest) = path.split_at_checked(prefix_length)?;
    let (&name, owner) = rest.split_last()?;
    let name = name.strip_suffix(".git").unwrap_or(name);
    Some((prefix, owner.join("/"), name))
}

/// Returns the length of the path prefix. It looks like a group, so only the API URL reveals it.
fn gitlab_prefix(path: &[&str], api: Option<&Url>) -> usize {
    let prefix = api.and_then(|api| api.path().trim_end_matches('/').strip_suffix("/api/v4"));
    let prefix = segments(prefix.unwrap_or_default());
    let prefix: Vec<&str> = prefix.iter().map(String::as_str).collect();
    if path.starts_with(&prefix) {
        prefix.len()
    } else {
        0
    }
}

/// The prefix ends with the organization or collection. A URL may omit a project that has the repository's name.
fn split_azure<'a>(host: &str, path: &'a [&'a str]) -> Option<Parts<'a>> {
    let (before, name) = match path {
        [before @ .., "_git", name] => (before, *name),
        ["v3", _, _, name] => (&path[1..3], *name),
        _ => return None,
    };
    match before.split_last() {
        Some((&project, prefix))
            if (!prefix.is_empty() || host.ends_with(".visualstudio.com"))
                && !project.eq_ignore_ascii_case("DefaultCollection") =>
        {
            Some((prefix, project.to_owned(), name))
        }
        _ => Some((before, name.to_owned(), name)),
    }
}

fn default_api(
    kind: HostKind,
    url: &RepositoryUrl,
    host: &str,
    prefix: &[&str],
) -> Result<Url, String> {
    let is_public = detect(url) == Some(kind);
    let (subdomain, path) = match kind {
        HostKind::GitHub if is_public => ("api.", ""),
        HostKind::GitHub => ("", "api/v3"),
        HostKind::GitLab => ("", "api/v4"),
        HostKind::Gitea => ("", "api/v1"),
        HostKind::AzureDevOps => ("", ""),
        HostKind::BitbucketCloud if is_public => ("api.", "2.0"),
        HostKind::BitbucketCloud => {
            return Err(format!(
                "{host} is not bitbucket.org: set spec.pullRequests.apiURL; Bitbucket Data Center is not supported"
            ));
        }
    };
    let (scheme, port) = match url.scheme() {
        Scheme::Http => ("http", url.port().unwrap_or(80)),
        Scheme::Https => ("https", url.port().unwrap_or(443)),
        Scheme::Ssh => ("https", 443),
    };
    let origin = match host.contains(':') {
        true => format!("{scheme}://[{host}]:{port}"),
        false => format!("{scheme}://{subdomain}{host}:{port}"),
    };
    let origin = parse_api_url(&origin).map_err(|_| {
        format!("cannot derive an API URL from {host}: set spec.pullRequests.apiURL")
    })?;
    Ok(join(
        &join(&origin, prefix.iter().copied()),
        path.split_terminator('/'),
    ))
}
