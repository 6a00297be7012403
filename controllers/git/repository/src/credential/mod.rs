//! How we identify ourselves to a Git host, and which certificates we believe.
//!
//! Pure: a Secret's data goes in, a [`Credential`] or the rule that it breaks comes out. Which keys are
//! read stands in `dialect`, SSH keys in `ssh_key`, GitHub Apps in `github_app`, certificates in `trust` and
//! `client_certificate`.

mod client_certificate;
mod dialect;
mod github_app;
mod ssh_key;
mod trust;

use std::collections::BTreeMap;
use std::fmt;

use model::{RepositoryUrl, Scheme, Secret};

pub use client_certificate::ClientCertificate;
pub(crate) use github_app::AppRepository;
pub use github_app::GitHubApp;
pub use ssh_key::SshKey;
pub use trust::{CaBundle, TlsTrust};

/// The decoded `data` of a Kubernetes Secret.
pub type SecretData = BTreeMap<String, Vec<u8>>;

/// What we show to the server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Credential {
    /// Nothing.
    Anonymous,
    /// A user, who may have the empty name, and a password.
    Basic {
        /// The user's name. Empty is legal: Azure DevOps takes an access token without one.
        username: String,
        /// The password or access token.
        password: Secret<String>,
    },
    /// A token that stands for itself.
    Bearer(Secret<String>),
    /// A private key, for SSH.
    SshKey(SshKey),
    /// A GitHub App, whose key is exchanged for short-lived tokens.
    GitHubApp(GitHubApp),
}

/// A credential that cannot be used. The message is safe to show and tells what to change.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CredentialError {
    /// A user without a password is a mistake, not a credential.
    #[error("the Secret has a username but no password")]
    UsernameWithoutPassword,
    /// The Secret has none of the keys that are read.
    #[error(
        "the Secret contains no Git credential: it needs password (and username), bearerToken, githubAppID and \
         githubAppPrivateKey, or an SSH key as ssh-privatekey, identity or sshPrivateKey; it {0}"
    )]
    NoKnownKey(KeysFound),
    /// The value is no private key, or in a form that is not read.
    #[error(
        "the Secret's {key} contains no readable private SSH key: it needs the file that ssh-keygen writes \
         (OpenSSH or PEM), not the .pub file"
    )]
    UnreadableSshKey {
        /// The key of the Secret.
        key: &'static str,
    },
    /// A key that cannot be used without a device, or that is not safe.
    #[error(
        "the Secret's {key} contains a key of type {kind}, which is not supported: generate one with ssh-keygen \
         -t ed25519"
    )]
    UnusableSshKey {
        /// The key of the Secret.
        key: &'static str,
        /// The kind of the private key.
        kind: String,
    },
    /// An encrypted key without its passphrase.
    #[error(
        "the Secret's {key} contains an encrypted SSH key and no passphrase: add ssh-password (or password)"
    )]
    PassphraseMissing {
        /// The key of the Secret.
        key: &'static str,
    },
    /// The key is made to take very long to decrypt.
    #[error(
        "the SSH key in {key} takes too many rounds to decrypt: re-encrypt it with ssh-keygen -p -a 100"
    )]
    SlowSshKey {
        /// The key of the Secret.
        key: &'static str,
    },
    /// An encrypted key that does not open.
    #[error(
        "the Secret's passphrase does not decrypt the SSH key in {key}: correct ssh-password (or password), or \
         rewrite the key with ssh-keygen -p"
    )]
    PassphraseWrong {
        /// The key of the Secret.
        key: &'static str,
    },
    /// One of two keys that belong together is missing.
    #[error("the Secret has {found} but no {missing}")]
    Incomplete {
        /// The key that the Secret has.
        found: &'static str,
        /// The key to add.
        missing: &'static str,
    },
    /// A value of the wrong form.
    #[error("the Secret's {key} must be {expected}")]
    Invalid {
        /// The key of the Secret.
        key: &'static str,
        /// A description of a valid value.
        expected: &'static str,
    },
    /// A URL that names no repository of a GitHub host.
    #[error("a GitHub App needs a URL such as https://github.com/OWNER/REPOSITORY")]
    NotAGitHubRepository,
    /// The value is not text.
    #[error("the Secret's {key} is not UTF-8 text")]
    NotText {
        /// The key of the Secret.
        key: &'static str,
    },
    /// The value cannot be sent in a header.
    #[error(
        "the Secret's {key} contains a control character or a space, which is not valid in a token"
    )]
    NotAHeader {
        /// The key of the Secret.
        key: &'static str,
    },
    /// A user's name with a colon, which would be read as the start of the password.
    #[error(
        "the Secret's username contains a colon, which HTTP basic authentication does not allow"
    )]
    ColonInUsername,
    /// The value holds no certificate.
    #[error("the Secret's {key} contains no readable PEM certificate")]
    BadCertificate {
        /// The key of the Secret.
        key: &'static str,
    },
    /// The credential would cross the network in clear text.
    #[error(
        "a credential is not sent over http://: use https, or start the operator with \
         --insecure-allow-git-http"
    )]
    PlainHttp,
    /// SSH knows nobody by a password here.
    #[error(
        "an SSH URL needs an SSH private key: name a Secret with ssh-privatekey, identity or sshPrivateKey \
         in spec.secretRef"
    )]
    NoSshKey,
    /// An SSH key does not open an HTTP session, and its passphrase must not be sent as a password.
    #[error(
        "the Secret contains an SSH key, which an http or https URL cannot use: use the repository's SSH URL, or \
         name a Secret with a password or bearerToken"
    )]
    SshKeyForHttp,
}

/// The names of the keys that a Secret has, for a message. No value is in it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KeysFound(Vec<String>);

impl KeysFound {
    /// How many are named.
    const NAMED: usize = 10;

    fn of(data: &SecretData) -> Self {
        Self(data.keys().cloned().collect())
    }
}

impl fmt::Display for KeysFound {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.0.is_empty() {
            return f.write_str("is empty");
        }
        let named = self.0.len().min(Self::NAMED);
        write!(f, "has {}", self.0[..named].join(", "))?;
        match self.0.len() - named {
            0 => Ok(()),
            more => write!(f, " and {more} more"),
        }
    }
}

impl Credential {
    /// Reads the credential from a Secret in the dialect of Kubernetes, Flux or Argo CD.
    ///
    /// # Errors
    /// Returns the rule that the Secret breaks; no value of it is shown.
    pub fn from_secret_data(data: &SecretData) -> Result<Self, CredentialError> {
        dialect::read(data)
    }

    /// Returns a token in the form that GitHub and GitLab take for Git.
    pub(crate) fn token_as_password(token: Secret<String>) -> Self {
        Self::Basic {
            username: "x-access-token".to_owned(),
            password: token,
        }
    }

    /// Returns the credential in the form that the host takes: GitHub accepts a token for Git only as a password.
    pub(crate) fn for_host(&self, host: &str) -> Self {
        match self {
            Self::Basic { username, password } => Self::Basic {
                username: model::git_host::username_for_git(host, username).to_owned(),
                password: password.clone(),
            },
            Self::Bearer(token) if host == "github.com" => Self::token_as_password(token.clone()),
            other => other.clone(),
        }
    }
}

/// Says whether the credential may be used with the URL.
///
/// # Errors
/// Returns why not.
pub fn check(
    url: &RepositoryUrl,
    credential: &Credential,
    allow_http: bool,
) -> Result<(), CredentialError> {
    match (url.scheme(), credential) {
        (Scheme::Ssh, Credential::SshKey(_)) => Ok(()),
        (Scheme::Ssh, _) => Err(CredentialError::NoSshKey),
        (Scheme::Http | Scheme::Https, Credential::SshKey(_)) => {
            Err(CredentialError::SshKeyForHttp)
        }
        (Scheme::Http, _) if !allow_http && *credential != Credential::Anonymous => {
            Err(CredentialError::PlainHttp)
        }
        (_, Credential::GitHubApp(app)) => app.check(url, allow_http),
        (Scheme::Http | Scheme::Https, _) => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_credential_is_not_sent_in_clear_text_unless_allowed() {
        let http = RepositoryUrl::new("http://git.example/x").unwrap();
        let https = RepositoryUrl::new("https://git.example/x").unwrap();
        let ssh = RepositoryUrl::new("git@git.example:x").unwrap();
        let token = Credential::Bearer(Secret::new("t".to_owned()));
        let cases = [
            (&http, &token, false, Err(CredentialError::PlainHttp)),
            (&http, &token, true, Ok(())),
            (&http, &Credential::Anonymous, false, Ok(())),
            (&https, &token, false, Ok(())),
            (&ssh, &token, true, Err(CredentialError::NoSshKey)),
            (
                &ssh,
                &Credential::Anonymous,
                true,
                Err(CredentialError::NoSshKey),
            ),
        ];
        for (url, credential, allow_http, expected) in cases {
            assert_eq!(
                check(url, credential, allow_http),
                expected,
                "{url} {credential:?}"
            );
        }
    }

    #[test]
    fn only_github_gets_a_bearer_token_as_a_password() {
        let secret = Secret::new("t".to_owned());
        let token = Credential::Bearer(secret.clone());
        let sent = token.for_host("github.com");
        assert!(matches!(sent, Credential::Basic { password, .. } if password == secret));
        assert_eq!(token.for_host("github.com.example.org"), token);
    }

    #[test]
    fn only_bitbucket_gets_a_fixed_name_for_an_email() {
        let basic = |username: &str| Credential::Basic {
            username: username.to_owned(),
            password: Secret::new("token".to_owned()),
        };
        assert_eq!(
            basic("a@b.org").for_host("bitbucket.org"),
            basic("x-bitbucket-api-token-auth")
        );
        assert_eq!(basic("a@b.org").for_host("example.org"), basic("a@b.org"));
        assert_eq!(
            basic("x-token-auth").for_host("bitbucket.org"),
            basic("x-token-auth")
        );
    }

    #[test]
    fn a_credential_is_never_printed() {
        let basic = Credential::Basic {
            username: "me".to_owned(),
            password: Secret::new("hunter2".to_owned()),
        };
        assert!(!format!("{basic:?}").contains("hunter2"));
    }
}
