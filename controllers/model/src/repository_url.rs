//! Repository URLs and their normalized identity.

use std::fmt;

use serde::{Deserialize, Serialize};

/// An invalid Git repository URL.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("repository URL {shown:?} is not valid: {rule}")]
pub struct InvalidUrl {
    /// The URL with any password taken out.
    pub shown: String,
    /// The rule that it breaks.
    pub rule: &'static str,
}

/// The transport of a repository URL.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Scheme {
    /// `https://`
    Https,
    /// `http://`, refused with a credential unless the operator allows it.
    Http,
    /// `ssh://` or `user@host:path`.
    Ssh,
}

/// A repository URL: `https`, `http`, `ssh` or the short form `user@host:path`. It never carries a password:
/// credentials come from a Secret, so a URL can be printed.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct RepositoryUrl {
    text: String,
    parts: Parts,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Parts {
    scheme: u8,
    user: Option<String>,
    host: String,
    port: Option<u16>,
    path: String,
}

/// The normalized identity of a repository: host and path without scheme, user, default port, `.git` or letter case.
/// URLs with the same id share one writer per branch.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct RepositoryId(String);

impl RepositoryUrl {
    /// Parses the URL.
    ///
    /// # Errors
    /// Returns the rule that the URL breaks. The error never shows a password.
    pub fn new(text: &str) -> Result<Self, InvalidUrl> {
        let text = text.trim();
        parse(text)
            .map(|parts| Self {
                text: text.to_owned(),
                parts,
            })
            .map_err(|rule| InvalidUrl {
                shown: without_password(text),
                rule,
            })
    }

    /// Returns the URL as it was written.
    pub fn as_str(&self) -> &str {
        &self.text
    }

    /// Returns how the repository is reached.
    pub fn scheme(&self) -> Scheme {
        match self.parts.scheme {
            0 => Scheme::Https,
            1 => Scheme::Http,
            _ => Scheme::Ssh,
        }
    }

    /// Returns the host name without brackets or port.
    pub fn host(&self) -> &str {
        &self.parts.host
    }

    /// Returns the port that the URL names.
    pub fn port(&self) -> Option<u16> {
        self.parts.port
    }

    /// Returns the user that the URL names.
    pub fn user(&self) -> Option<&str> {
        self.parts.user.as_deref()
    }

    /// Returns the path on the host, as a server gets it.
    pub fn path(&self) -> &str {
        &self.parts.path
    }

    /// Returns the repository's identity, for comparing.
    pub fn id(&self) -> RepositoryId {
        let default_port = match self.scheme() {
            Scheme::Https => 443,
            Scheme::Http => 80,
            Scheme::Ssh => 22,
        };
        let path = self.parts.path.trim_matches('/');
        let path = path
            .strip_suffix(".git")
            .unwrap_or(path)
            .trim_end_matches('/');
        let mut id = self.parts.host.to_lowercase();
        if let Some(port) = self.parts.port.filter(|port| *port != default_port) {
            id.push_str(&format!(":{port}"));
        }
        id.push('/');
        id.push_str(&path.to_lowercase());
        RepositoryId(id)
    }

    /// Returns whether this URL reaches that repository, also through another transport or port of its host.
    pub fn reaches(&self, repository: &RepositoryId) -> bool {
        let (own, own_host) = (self.id(), self.host().to_lowercase());
        let host = match repository.host().rsplit_once(':') {
            Some((host, port)) if repository.host() != own_host && port.parse::<u16>().is_ok() => {
                host
            }
            _ => repository.host(),
        };
        let (own_host, own_path) = canonical(&own_host, own.path());
        let (host, path) = canonical(host, repository.path());
        // Bitbucket Data Center serves `PROJECT/REPOSITORY` over SSH, and `[CONTEXT/]scm/PROJECT/REPOSITORY` over HTTP.
        let (http, ssh) = match self.scheme() {
            Scheme::Ssh => (&path, &own_path),
            Scheme::Https | Scheme::Http => (&own_path, &path),
        };
        let is_bitbucket =
            matches!((&http[..], &ssh[..]), ([.., "scm", a, b], [c, d]) if (a, b) == (c, d));
        own_host == host && (own_path == path || is_bitbucket)
    }
}

/// Returns one spelling of the host and the path segments, for services whose SSH and HTTPS URLs differ in them.
fn canonical<'a>(host: &'a str, path: &'a str) -> (&'a str, Vec<&'a str>) {
    const AZURE: &str = "dev.azure.com";
    let segments: Vec<&str> = path.split('/').collect();
    let (organization, rest) = match (host, &segments[..]) {
        (
            "ssh.dev.azure.com" | "vs-ssh.visualstudio.com",
            ["v3", organization, project, repository],
        ) => return (AZURE, vec![organization, project, repository]),
        ("ssh.github.com", _) => return ("github.com", segments),
        ("altssh.gitlab.com", _) => return ("gitlab.com", segments),
        ("ssh.bitbucket.org" | "altssh.bitbucket.org", _) => return ("bitbucket.org", segments),
        (AZURE, [organization, rest @ ..]) => (*organization, rest),
        (_, rest) => match host.strip_suffix(".visualstudio.com") {
            Some(name) => (
                name,
                rest.strip_prefix(&["defaultcollection"]).unwrap_or(rest),
            ),
            None => return (host, segments),
        },
    };
    match rest {
        [project, "_git", repository] => (AZURE, vec![organization, project, repository]),
        // A project's first repository has the project's name.
        ["_git", repository] => (AZURE, vec![organization, repository, repository]),
        _ => (host, segments),
    }
}

impl RepositoryId {
    /// Returns the identity as it is shown in status, such as `github.com/acme/platform`.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Returns the host that the repository is on, with its port unless that is the usual one.
    pub fn host(&self) -> &str {
        self.0.split_once('/').map_or(&self.0, |(host, _)| host)
    }

    fn path(&self) -> &str {
        self.0.split_once('/').map_or("", |(_, path)| path)
    }
}

fn parse(text: &str) -> Result<Parts, &'static str> {
    if text.chars().any(|c| c.is_control() || c == ' ') {
        return Err("it must not contain spaces or control characters");
    }
    let Some((scheme, rest)) = text.split_once("://") else {
        return parse_short(text);
    };
    let scheme = match scheme.to_ascii_lowercase().as_str() {
        "https" => 0,
        "http" => 1,
        "ssh" | "git+ssh" => 2,
        _ => return Err("the scheme must be https, http or ssh"),
    };
    let (authority, path) = rest
        .split_once('/')
        .ok_or("it names no repository after the host")?;
    let (user, address) = match authority.rsplit_once('@') {
        None => (None, authority),
        Some((user, _)) if user.contains(':') => {
            return Err(
                "it must not contain a password: put the credential into the Secret that secretRef names",
            );
        }
        Some((user, address)) => (
            Some(user.to_owned()).filter(|user| !user.is_empty()),
            address,
        ),
    };
    let (host, port) = split_port(address)?;
    if path.contains(['?', '#']) {
        return Err("it must have no query and no fragment");
    }
    finish(scheme, user, host, port, &format!("/{path}"))
}

/// Parses `user@host:path`, the form that Git calls scp-like.
fn parse_short(text: &str) -> Result<Parts, &'static str> {
    let (authority, path) = text
        .split_once(':')
        .ok_or("it must be https://, http://, ssh:// or user@host:path")?;
    let (user, host) = authority
        .split_once('@')
        .ok_or("it must be https://, http://, ssh:// or user@host:path")?;
    finish(2, Some(user.to_owned()), host.to_owned(), None, path)
}

fn split_port(address: &str) -> Result<(String, Option<u16>), &'static str> {
    let (host, port) = if let Some(rest) = address.strip_prefix('[') {
        let (host, after) = rest
            .split_once(']')
            .ok_or("the IPv6 address is not closed by ']'")?;
        (host, after.strip_prefix(':'))
    } else {
        match address.rsplit_once(':') {
            Some((host, port)) => (host, Some(port)),
            None => (address, None),
        }
    };
    let port = match port.filter(|port| !port.is_empty()) {
        None => None,
        Some(port) => Some(
            port.parse()
                .map_err(|_| "the port is not a number up to 65535")?,
        ),
    };
    Ok((host.to_owned(), port))
}

fn finish(
    scheme: u8,
    user: Option<String>,
    host: String,
    port: Option<u16>,
    path: &str,
) -> Result<Parts, &'static str> {
    if host.is_empty() {
        return Err("it names no host");
    }
    if host.starts_with('-') || path.starts_with('-') {
        return Err("neither host nor path may start with '-'");
    }
    if path.trim_matches('/').is_empty() {
        return Err("it names no repository after the host");
    }
    Ok(Parts {
        scheme,
        user,
        host,
        port,
        path: path.to_owned(),
    })
}

fn without_password(text: &str) -> String {
    let Some((scheme, rest)) = text.split_once("://") else {
        return text.to_owned();
    };
    match rest.rsplit_once('@') {
        Some((user, host)) => {
            let user = user.split(':').next().unwrap_or_default();
            format!("{scheme}://{user}:***@{host}")
        }
        None => text.to_owned(),
    }
}

impl TryFrom<String> for RepositoryUrl {
    type Error = InvalidUrl;
    fn try_from(value: String) -> Result<Self, InvalidUrl> {
        Self::new(&value)
    }
}

impl From<RepositoryUrl> for String {
    fn from(value: RepositoryUrl) -> Self {
        value.text
    }
}

impl fmt::Display for RepositoryUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl fmt::Display for RepositoryId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn spellings_of_one_repository_have_one_id() {
        let spellings = [
            "https://github.com/acme/platform.git",
            "https://github.com:443/Acme/Platform",
            "ssh://git@github.com/acme/platform/",
            "ssh://git@github.com:22/acme/platform.git",
            "git@github.com:acme/platform",
        ];
        for url in spellings {
            assert_eq!(
                RepositoryUrl::new(url).unwrap().id().as_str(),
                "github.com/acme/platform",
                "{url}"
            );
        }
        let other_port = RepositoryUrl::new("https://github.com:8443/acme/platform").unwrap();
        assert_eq!(other_port.id().as_str(), "github.com:8443/acme/platform");
    }

    #[test]
    fn a_url_reaches_its_repository_through_any_transport_and_no_other() {
        let repositories: [&[&str]; 9] = [
            &[
                "https://bitbucket.org/acme/shop",
                "git@ssh.bitbucket.org:acme/shop.git",
            ],
            &[
                "https://github.com/acme/shop.git",
                "git@github.com:Acme/shop",
                "ssh://git@ssh.github.com:443/acme/shop.git",
            ],
            &[
                "https://git.example:8443/acme/shop",
                "ssh://git@git.example:2222/acme/shop.git",
            ],
            &[
                "https://acme@dev.azure.com/acme/My%20Web/_git/shop",
                "git@ssh.dev.azure.com:v3/acme/My%20Web/shop",
                "ssh://git@ssh.dev.azure.com/v3/acme/My%20Web/shop",
                "https://acme.visualstudio.com/My%20Web/_git/shop",
                "https://acme.visualstudio.com/DefaultCollection/My%20Web/_git/shop",
                "acme@vs-ssh.visualstudio.com:v3/acme/My%20Web/shop",
            ],
            &[
                "https://dev.azure.com/acme/_git/shop",
                "git@ssh.dev.azure.com:v3/acme/shop/shop",
            ],
            &[
                "https://git.example/scm/WEB/shop.git",
                "ssh://git@git.example:7999/web/shop.git",
            ],
            &[
                "https://git.example/bitbucket/scm/~ann/shop.git",
                "ssh://git@git.example:7999/~ann/shop.git",
            ],
            &["https://git.example/group/acme/shop"],
            &["https://[::1]/acme/shop", "ssh://git@[::1]:2222/acme/shop"],
        ];
        let all = repositories.iter().enumerate();
        let all = all.flat_map(|(number, urls)| {
            urls.iter()
                .map(move |url| (number, RepositoryUrl::new(url).unwrap()))
        });
        for (number, url) in all.clone() {
            for (other_number, other) in all.clone() {
                let expected = number == other_number;
                assert_eq!(url.reaches(&other.id()), expected, "{url} and {other}");
            }
        }
    }

    #[test]
    fn a_bad_url_is_refused_without_showing_its_password() {
        for bad in [
            "",
            "github.com/x",
            "file:///x",
            "https://host",
            "https:///x",
            "https://h/x?y",
            "git@:x",
            "-h:x",
        ] {
            assert!(RepositoryUrl::new(bad).is_err(), "{bad}");
        }
        let error = RepositoryUrl::new("https://me:hunter2@host/x").unwrap_err();
        assert!(!error.to_string().contains("hunter2"), "{error}");
    }

    #[test]
    fn parts_are_kept_as_written() {
        let url = RepositoryUrl::new("ssh://git@[::1]:2222/srv/x.git").unwrap();
        assert_eq!(
            (url.host(), url.port(), url.user(), url.path()),
            ("::1", Some(2222), Some("git"), "/srv/x.git")
        );
    }
}
