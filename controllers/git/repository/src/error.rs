//! Errors of remotes and stores, with retry advice.

use std::path::PathBuf;
use std::time::Duration;

use model::{CommitId, FolderPath, RepoPath};

use crate::host_keys::HostKeyError;
use crate::sign::SigningFailed;

/// When to retry a failed call.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Retry {
    /// The failure is transient.
    AfterBackoff,
    /// The configuration, credential or server must change first.
    AfterChange,
    /// The failure is permanent.
    Never,
}

/// A failed session with a remote. No variant contains a credential, and server messages are truncated to one line
/// without control characters.
#[derive(Debug, thiserror::Error)]
pub enum RemoteError {
    /// The connection failed or broke.
    #[error("the host cannot be reached: {detail}")]
    Unreachable {
        /// The network error.
        detail: String,
    },
    /// The server's certificate was not accepted, or TLS failed otherwise.
    #[error(
        "no trusted TLS connection: {detail}; for a private CA, add its certificate to the Secret's ca.crt"
    )]
    Tls {
        /// The TLS error.
        detail: String,
    },
    /// 401.
    #[error("the server does not accept the credential (HTTP 401)")]
    Unauthorized,
    /// 403.
    #[error(
        "the credential is not allowed to do this (HTTP 403){}",
        after_colon(words)
    )]
    Forbidden {
        /// The server's message, possibly empty.
        words: String,
        /// How long the server asks us to wait.
        retry_after: Option<Duration>,
    },
    /// A GitHub App gets no token with its current settings.
    #[error("no token for the GitHub App: {detail}")]
    AppRefused {
        /// The cause and the remedy.
        detail: String,
    },
    /// 404.
    #[error("the server has no such repository, or hides it from this credential (HTTP 404)")]
    NotFound,
    /// Something answered, but not a Git server that speaks the smart protocol.
    #[error("the URL does not point to a Git server: {detail}")]
    NotAGitServer {
        /// A description of the response.
        detail: String,
    },
    /// A redirect that is not allowed.
    #[error("HTTP redirect not followed: {rule}")]
    Redirect {
        /// The rule that the redirect breaks.
        rule: &'static str,
    },
    /// Any other HTTP error status.
    #[error("the server answered HTTP {status}{}", after_colon(words))]
    ServerError {
        status: u16,
        /// The server's message, possibly empty.
        words: String,
        /// How long the server asks us to wait.
        retry_after: Option<Duration>,
    },
    /// The response violates the Git protocol.
    #[error("Git protocol error in the server's response: {detail}")]
    Protocol {
        /// A description of the violation.
        detail: String,
    },
    /// A timeout expired.
    #[error("the server took too long: {phase}")]
    TimedOut {
        /// What we were waiting for.
        phase: &'static str,
    },
    /// A size limit was exceeded.
    #[error("the server's response is larger than the limit: {what}")]
    TooLarge {
        /// What was too large.
        what: &'static str,
    },
    /// The caller cancelled the call.
    #[error("the call was cancelled")]
    Cancelled,
    /// The server or this client lacks a required feature.
    #[error("not supported: {what}")]
    Unsupported {
        /// What is not supported, and by whom.
        what: &'static str,
    },
    /// The server ended the session with an error message.
    #[error("the server refused: {text}")]
    HostSaid {
        /// The server's message.
        text: String,
    },
    /// The server accepted the pack but failed to update the ref.
    #[error("the server could not update the branch: {text}")]
    NotUpdated {
        /// The server's message.
        text: String,
    },
    /// The server lacks our commit's ancestors, so the local store is out of date.
    #[error(
        "the server lacks the ancestors of the pushed commit; the local store must be fetched again"
    )]
    HistoryMissing,
    /// The server rejected our SSH key.
    #[error(
        "the server does not accept the SSH key {fingerprint} for user {user}: add its public key to the \
         repository, with write access"
    )]
    SshKeyRefused {
        /// The user that we logged in as.
        user: String,
        /// The fingerprint of the public key.
        fingerprint: String,
    },
    /// The server's host key is not trusted.
    #[error(transparent)]
    HostKey(#[from] HostKeyError),
    /// The local store failed during the session.
    #[error("the local object store failed")]
    Store(#[from] StoreError),
}

/// Formats an optional server message as a suffix.
fn after_colon(words: &str) -> String {
    match words.is_empty() {
        true => String::new(),
        false => format!(": {words}"),
    }
}

impl RemoteError {
    /// Returns when to retry.
    pub fn retry(&self) -> Retry {
        match self {
            Self::Unreachable { .. }
            | Self::ServerError { .. }
            | Self::Protocol { .. }
            | Self::TimedOut { .. }
            | Self::HostSaid { .. }
            | Self::NotUpdated { .. }
            | Self::HistoryMissing => Retry::AfterBackoff,
            Self::Tls { .. }
            | Self::Unauthorized
            | Self::Forbidden { .. }
            | Self::AppRefused { .. }
            | Self::NotFound
            | Self::NotAGitServer { .. }
            | Self::Redirect { .. }
            | Self::TooLarge { .. }
            | Self::SshKeyRefused { .. }
            | Self::HostKey(_)
            | Self::Unsupported { .. } => Retry::AfterChange,
            Self::Cancelled => Retry::Never,
            Self::Store(error) => error.retry(),
        }
    }

    /// Returns the server's `Retry-After`, capped at an hour.
    pub fn asked_wait(&self) -> Option<Duration> {
        match self {
            Self::ServerError { retry_after, .. } | Self::Forbidden { retry_after, .. } => {
                *retry_after
            }
            _ => None,
        }
    }

    /// Returns the server's message in this error.
    pub(crate) fn text_of_the_server(&mut self) -> Option<&mut String> {
        match self {
            Self::Unreachable { detail }
            | Self::Tls { detail }
            | Self::AppRefused { detail }
            | Self::NotAGitServer { detail }
            | Self::Protocol { detail } => Some(detail),
            Self::Forbidden { words, .. } | Self::ServerError { words, .. } => Some(words),
            Self::HostSaid { text } | Self::NotUpdated { text } => Some(text),
            Self::Unauthorized
            | Self::NotFound
            | Self::Redirect { .. }
            | Self::TimedOut { .. }
            | Self::TooLarge { .. }
            | Self::Cancelled
            | Self::Unsupported { .. }
            | Self::HistoryMissing
            | Self::SshKeyRefused { .. }
            | Self::HostKey(_)
            | Self::Store(_) => None,
        }
    }

    pub(crate) fn protocol(detail: impl Into<String>) -> Self {
        Self::Protocol {
            detail: detail.into(),
        }
    }
}

/// A failure of the local store.
#[derive(Debug, thiserror::Error)]
pub enum StoreError {
    /// The store is broken or gone. It is a cache: drop its directory and fetch again.
    #[error("the object store at {} is damaged ({what}); it must be fetched again", .dir.display())]
    Damaged {
        /// The store's directory.
        dir: PathBuf,
        /// What is wrong with it.
        what: String,
    },
    /// The store is intact but lacks this commit.
    #[error("commit {} is not in the object store; it must be fetched first", .id.short())]
    UnknownCommit { id: CommitId },
    /// The path leads to a file, a link or a submodule.
    #[error("{path} is not a folder in this commit")]
    NotAFolder { path: FolderPath },
    /// An edit was refused.
    #[error(transparent)]
    Edit(#[from] EditRefusal),
    /// The commit could not be signed. Nothing was written.
    #[error(transparent)]
    Signing(#[from] SigningFailed),
    /// An I/O error.
    #[error("the object store at {} cannot be written: {what}", .dir.display())]
    Io {
        /// The store's directory.
        dir: PathBuf,
        /// The operation that failed.
        what: &'static str,
        #[source]
        source: std::io::Error,
    },
}

impl StoreError {
    /// Returns whether the directory must be dropped and fetched again.
    pub fn is_damage(&self) -> bool {
        matches!(self, Self::Damaged { .. })
    }

    /// Returns when to retry.
    pub fn retry(&self) -> Retry {
        match self {
            Self::Damaged { .. } | Self::UnknownCommit { .. } | Self::Io { .. } => {
                Retry::AfterBackoff
            }
            Self::NotAFolder { .. } | Self::Edit(_) | Self::Signing(_) => Retry::AfterChange,
        }
    }
}

/// An edit that would overwrite another kind of entry or follow a link. Nothing was written.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum EditRefusal {
    /// The path is, or leads through, a symbolic link.
    #[error("{path} is or leads through a symbolic link")]
    Symlink {
        /// The path of the edit.
        path: RepoPath,
    },
    /// The path is, or leads through, a submodule.
    #[error("{path} is or leads through a submodule")]
    Submodule {
        /// The path of the edit.
        path: RepoPath,
    },
    /// A parent directory of the path is a file.
    #[error("{path} needs a directory where a file exists")]
    FileInTheWay {
        /// The path of the edit.
        path: RepoPath,
    },
    /// The path is a directory.
    #[error("{path} is a folder, not a file")]
    IsFolder {
        /// The path of the edit.
        path: RepoPath,
    },
    /// Two edits of one commit name the same path.
    #[error("{path} is edited twice in one commit")]
    Twice {
        /// The path of both edits.
        path: RepoPath,
    },
}
