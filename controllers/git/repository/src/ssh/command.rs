//! The command that starts a service on the host.

use model::{RepositoryUrl, Scheme};
use percent_encoding::percent_decode_str;

use crate::error::RemoteError;
use crate::session::Service;

/// The user that Git hosts expect when the URL names none.
const USUAL_USER: &str = "git";

/// The user and repository path of an SSH URL.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct SshLocation {
    pub(super) user: String,
    path: String,
}

impl SshLocation {
    /// Parses the user and path as Git does: an `ssh://` URL is percent-encoded and may contain `/~user`, and the
    /// scp-like form is literal.
    pub(super) fn of(url: &RepositoryUrl) -> Result<Self, RemoteError> {
        if url.scheme() != Scheme::Ssh {
            return Err(RemoteError::Unsupported {
                what: "the URL is not an SSH URL",
            });
        }
        let written_out = url.as_str().contains("://");
        let decoded = |text: &str| {
            if !written_out {
                return Some(text.to_owned());
            }
            let decoded = percent_decode_str(text).decode_utf8().ok()?;
            Some(decoded.into_owned())
        };
        let usable = |text: &String| !text.starts_with('-') && !text.chars().any(char::is_control);
        let unusable = || RemoteError::Unsupported {
            what: "the URL's user or path starts with a dash or contains a control character",
        };
        let user = decoded(url.user().unwrap_or(USUAL_USER));
        let user = user.filter(usable).ok_or_else(unusable)?;
        let path = decoded(url.path()).map(|path| match path.strip_prefix('/') {
            Some(home) if written_out && home.starts_with('~') => home.to_owned(),
            _ => path,
        });
        let path = path.filter(usable).ok_or_else(unusable)?;
        Ok(Self { user, path })
    }

    /// Returns the command, quoted exactly as Git does, because some hosts parse only that form.
    pub(super) fn command(&self, service: Service) -> String {
        let mut command = format!("{} '", service.as_str());
        for character in self.path.chars() {
            match character {
                '\'' | '!' => command.extend(['\'', '\\', character, '\'']),
                _ => command.push(character),
            }
        }
        command.push('\'');
        command
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn place(url: &str) -> Result<SshLocation, RemoteError> {
        SshLocation::of(&RepositoryUrl::new(url).unwrap())
    }

    #[test]
    fn a_url_becomes_the_command_that_git_would_run() {
        let cases = [
            ("git@h:o/r.git", "git", "git-upload-pack 'o/r.git'"),
            ("git@h:/srv/r", "git", "git-upload-pack '/srv/r'"),
            ("me@h:~you/r", "me", "git-upload-pack '~you/r'"),
            ("git@h:o/r%20s", "git", "git-upload-pack 'o/r%20s'"),
            ("ssh://h/o/r.git", "git", "git-upload-pack '/o/r.git'"),
            ("ssh://me@h:22/o/r%20s", "me", "git-upload-pack '/o/r s'"),
            ("ssh://h/~you/r", "git", "git-upload-pack '~you/r'"),
            ("git@h:it's!", "git", r"git-upload-pack 'it'\''s'\!''"),
            ("git@h:$(x)`y`", "git", "git-upload-pack '$(x)`y`'"),
        ];
        for (url, user, command) in cases {
            let place = place(url).unwrap();
            assert_eq!(place.user, user, "{url}");
            assert_eq!(place.command(Service::UploadPack), command, "{url}");
        }
        let push = place("git@h:r").unwrap().command(Service::ReceivePack);
        assert_eq!(push, "git-receive-pack 'r'");
    }

    #[test]
    fn urls_that_could_inject_shell_syntax_or_options_are_rejected() {
        for url in [
            "ssh://h/%2d-x",
            "ssh://%2doProxyCommand=x@h/r",
            "-oProxyCommand=x@h:r",
            "ssh://h/r%0as",
            "ssh://h/r%00",
            "https://h/r",
        ] {
            // The path of an `ssh://` URL starts with a slash, so only the user can start with `-`.
            let refused = place(url);
            let leads_with_slash = url == "ssh://h/%2d-x";
            assert_eq!(refused.is_ok(), leads_with_slash, "{url} {refused:?}");
        }
    }
}
