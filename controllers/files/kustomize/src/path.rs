//! Resolves paths in kustomizations: relative to the file that contains them, and never outside the repository.

use model::{FolderPath, RepoPath};

/// A resolved path.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Destination {
    /// Into the repository.
    Path(RepoPath),
    /// To its root.
    Root,
    /// Outside the repository, or an absolute path.
    Outside,
    /// Nowhere: it is empty, or no file can have this name.
    Nowhere,
}

/// Follows a path from a folder.
pub(crate) fn follow(from: &FolderPath, spelled: &str) -> Destination {
    if spelled.is_empty() {
        return Destination::Nowhere;
    }
    if spelled.starts_with('/') {
        return Destination::Outside;
    }
    let mut parts: Vec<&str> = from
        .as_repo_path()
        .map(RepoPath::parts)
        .into_iter()
        .flatten()
        .collect();
    for part in spelled.split('/') {
        match part {
            "" | "." => {}
            ".." => {
                if parts.pop().is_none() {
                    return Destination::Outside;
                }
            }
            part => parts.push(part),
        }
    }
    if parts.is_empty() {
        return Destination::Root;
    }
    RepoPath::new(parts.join("/")).map_or(Destination::Nowhere, Destination::Path)
}

/// Returns a path relative to a folder.
pub(crate) fn spell(from: &FolderPath, to: &RepoPath) -> String {
    spell_way(from, Some(to))
}

/// Returns a folder's path relative to another; `.` if they are the same.
pub fn spell_folder(from: &FolderPath, to: &FolderPath) -> String {
    let spelled = spell_way(from, to.as_repo_path());
    if spelled.is_empty() {
        ".".to_owned()
    } else {
        spelled
    }
}

fn spell_way(from: &FolderPath, to: Option<&RepoPath>) -> String {
    let parts = |path: Option<&RepoPath>| -> Vec<String> {
        let parts = path.map(RepoPath::parts).into_iter().flatten();
        parts.map(str::to_owned).collect()
    };
    let (from, to) = (parts(from.as_repo_path()), parts(to));
    let common = from.iter().zip(&to).take_while(|(a, b)| a == b).count();
    let up = std::iter::repeat_n("..", from.len() - common);
    let down = to[common..].iter().map(String::as_str);
    up.chain(down).collect::<Vec<_>>().join("/")
}

/// Says whether kustomize would fetch what the path names, whatever lies in the repository.
pub(crate) fn is_fetched(spelled: &str) -> bool {
    let lower = spelled.to_ascii_lowercase();
    lower.contains("://")
        || ["git::", "github.com/", "github.com:"]
            .iter()
            .any(|prefix| lower.starts_with(prefix))
        || has_user(spelled)
}

/// Says whether the path is the address of a Git repository, or of a file that is downloaded.
pub(crate) fn is_remote_resource(spelled: &str) -> bool {
    let lower = spelled.to_ascii_lowercase();
    let address = lower.strip_prefix("git::").unwrap_or(&lower);
    let starts = [
        "https://",
        "http://",
        "ssh://",
        "file://",
        "github.com/",
        "github.com:",
    ];
    starts.iter().any(|start| address.starts_with(start)) || has_user(address)
}

/// Says whether a text has a URL with a password or a token.
pub fn has_credentials(text: &str) -> bool {
    let mut urls = text
        .split_whitespace()
        .filter_map(|word| word.split_once("://"));
    urls.any(|(scheme, rest)| {
        let user = rest
            .split('/')
            .next()
            .and_then(|host| host.rsplit_once('@'));
        let query = rest.split_once('?').map_or("", |(_, query)| query);
        let mut keys = query
            .split('&')
            .filter_map(|pair| Some(pair.split_once('=')?.0));
        user.is_some_and(|(user, _)| user.contains(':') || !scheme.ends_with("ssh"))
            || keys.any(|key| !["ref", "version", "timeout", "submodules"].contains(&key))
    })
}

/// Says whether a URL names one file of manifests, as opposed to a directory of a repository.
pub(crate) fn is_remote_file(spelled: &str) -> bool {
    let Some(rest) = spelled
        .strip_prefix("https://")
        .or(spelled.strip_prefix("http://"))
    else {
        return false;
    };
    let path = rest.split('?').next().unwrap_or_default();
    !path.contains("//")
        && [".yaml", ".yml", ".json"]
            .iter()
            .any(|end| path.ends_with(end))
}

/// Says whether a path that leads to nothing was meant to be fetched.
pub(crate) fn looks_fetched(spelled: &str) -> bool {
    let lower = spelled.to_ascii_lowercase();
    let host = lower.split('/').next().unwrap_or_default();
    let is_local = host.is_empty() || host.chars().all(|c| c == '.');
    let query = lower.split_once('?').map(|(_, query)| query);
    is_fetched(spelled)
        || query.is_some_and(|query| query.contains("ref=") || query.contains("version="))
        || lower.ends_with(".git")
        || lower.contains(".git/")
        || lower.contains("_git/")
        || host.contains(':')
        || (!is_local && lower.contains("//"))
        || (lower.contains('/')
            && [".com", ".org", ".net", ".io", ".dev"]
                .iter()
                .any(|end| host.ends_with(end) && host.len() > end.len()))
}

/// Says whether the path starts like `user@host`.
fn has_user(spelled: &str) -> bool {
    let Some((user, host)) = spelled.split_once('@') else {
        return false;
    };
    user.starts_with(|c: char| c.is_ascii_alphabetic())
        && user.chars().all(|c| c.is_ascii_alphanumeric() || c == '-')
        && host.contains([':', '/'])
}

#[cfg(test)]
mod tests {
    use super::*;

    fn folder(path: &str) -> FolderPath {
        FolderPath::new(path).unwrap()
    }

    #[test]
    fn paths_are_followed_inside_of_the_repository() {
        let path = |path: &str| Destination::Path(RepoPath::new(path).unwrap());
        for (from, spelled, expected) in [
            ("a/b", "r.yaml", path("a/b/r.yaml")),
            ("a/b", "./x/../r.yaml/", path("a/b/r.yaml")),
            ("a/b", "../../c", path("c")),
            ("a/b", "../..", Destination::Root),
            (".", ".", Destination::Root),
            ("a", "../../x", Destination::Outside),
            ("a", "/x", Destination::Outside),
            ("a", "", Destination::Nowhere),
            ("a", "x\\y", Destination::Nowhere),
        ] {
            assert_eq!(follow(&folder(from), spelled), expected, "{from} {spelled}");
        }
        let to = RepoPath::new("base/k.yaml").unwrap();
        assert_eq!(spell(&folder("apps/x"), &to), "../../base/k.yaml");
        assert_eq!(spell(&folder("base"), &to), "k.yaml");
        assert_eq!(spell(&folder("."), &to), "base/k.yaml");
        for (from, to, expected) in [
            ("apps/x", "base", "../../base"),
            ("apps/x", "apps", ".."),
            ("apps/x", ".", "../.."),
            ("apps", "apps", "."),
        ] {
            assert_eq!(spell_folder(&folder(from), &folder(to)), expected);
        }
    }

    #[test]
    fn remote_references_are_recognized() {
        for spelled in [
            "https://example.com/x.yaml",
            "HTTPS://github.com/org/repo",
            "ssh://git@example.com/org/repo",
            "file:///srv/x",
            "git::https://example.com/x",
            "GIT::x",
            "git@github.com:org/repo",
            "user@host/x",
            "github.com/org/repo",
            "GitHub.com:org/repo",
        ] {
            assert!(is_fetched(spelled), "{spelled}");
            assert!(looks_fetched(spelled), "{spelled}");
        }
        for spelled in [
            "gitlab.com/org/repo",
            "host:org/repo",
            "org/repo.git",
            "org/repo.git/sub",
            "repo?ref=main",
            "repo?version=v1",
            "host//sub",
            "dev.azure.com/org/_git/repo",
        ] {
            assert!(!is_fetched(spelled), "{spelled}");
            assert!(looks_fetched(spelled), "{spelled}");
        }
        for spelled in [
            "base", "../base", "./a.yaml", "a@2.yaml", "x.com", ".//a", "io/x",
        ] {
            assert!(!looks_fetched(spelled), "{spelled}");
        }
    }
}
