//! SSH host key verification against OpenSSH's `known_hosts` format, without I/O.
//!
//! `line` parses an entry, `pattern` matches it to a host, and `check` verifies the presented key. This is stricter
//! than OpenSSH in three ways: a non-default port needs an entry with that port, an unparsable `@revoked` line
//! invalidates the whole file, and a host certificate must name the host.

mod check;
mod line;
mod pattern;

use std::sync::Arc;

use model::RepositoryUrl;

pub use check::HostKeyError;
pub(crate) use check::{Preference, PresentedKey};

/// The SSH host keys that are accepted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum HostKeyTrust {
    /// None, so every SSH connection is refused.
    Nobody,
    /// The keys in `known_hosts`.
    Known(KnownHosts),
    /// Any key. This is insecure.
    Anybody,
}

/// Parsed `known_hosts`, with its source for error messages.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KnownHosts {
    origin: Arc<str>,
    lines: Arc<[line::Line]>,
    skipped: Arc<[usize]>,
}

/// Unusable `known_hosts` content.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum KnownHostsError {
    /// The content is not text.
    #[error("known_hosts of {origin} is not UTF-8 text")]
    NotText {
        /// The source of the content.
        origin: String,
    },
    /// None of the lines is a valid entry.
    #[error(
        "known_hosts of {origin} has no line that can be read: each is a host, a key type and a key, as \
         ssh-keyscan prints them"
    )]
    Nothing {
        /// The source of the content.
        origin: String,
    },
    /// A `@revoked` line cannot be parsed.
    #[error(
        "line {line} of known_hosts of {origin} revokes a key that cannot be read: repair the line"
    )]
    Revocation {
        /// The source of the content.
        origin: String,
        /// The number of the line.
        line: usize,
    },
}

/// A host and its port, as lines of known hosts name them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct HostAddress {
    host: String,
    port: u16,
}

/// The default port, which entries omit.
const SSH_PORT: u16 = 22;

impl KnownHosts {
    /// Parses `known_hosts`. Invalid lines are skipped and recorded.
    ///
    /// # Errors
    /// Fails if no line is valid or a `@revoked` line is invalid.
    pub fn parse(text: &[u8], origin: &str) -> Result<Self, KnownHostsError> {
        let origin_name = || origin.to_owned();
        let text = std::str::from_utf8(text).map_err(|_| KnownHostsError::NotText {
            origin: origin_name(),
        })?;
        let mut lines = Vec::new();
        let mut skipped = Vec::new();
        let text = text.trim_start_matches('\u{feff}');
        for (number, text) in (1..).zip(text.lines()) {
            match line::read(text, number) {
                Ok(None) => {}
                Ok(Some(line)) => lines.push(line),
                Err(line::Unreadable::Revocation) => {
                    return Err(KnownHostsError::Revocation {
                        origin: origin_name(),
                        line: number,
                    });
                }
                Err(line::Unreadable::Other) => skipped.push(number),
            }
        }
        if lines.is_empty() && !skipped.is_empty() {
            return Err(KnownHostsError::Nothing {
                origin: origin_name(),
            });
        }
        Ok(Self {
            origin: origin.into(),
            lines: lines.into(),
            skipped: skipped.into(),
        })
    }

    /// Returns the numbers of the lines that could not be read.
    pub fn skipped(&self) -> &[usize] {
        &self.skipped
    }

    /// Returns the source of the keys.
    pub fn origin(&self) -> &str {
        &self.origin
    }
}

impl HostAddress {
    pub(crate) fn of(url: &RepositoryUrl) -> Self {
        Self {
            host: url.host().to_lowercase(),
            port: url.port().unwrap_or(SSH_PORT),
        }
    }

    pub(crate) fn host(&self) -> &str {
        &self.host
    }

    pub(crate) fn port(&self) -> u16 {
        self.port
    }

    /// Returns the name that a line should give to this host.
    pub(crate) fn name(&self) -> String {
        if self.port == SSH_PORT {
            self.host.clone()
        } else {
            self.name_with_port()
        }
    }

    fn name_with_port(&self) -> String {
        format!("[{}]:{}", self.host, self.port)
    }

    /// Returns every name by which an entry can match this host.
    fn names(&self) -> Vec<String> {
        let mut names = vec![self.name_with_port()];
        if self.port == SSH_PORT {
            names.push(self.host.clone());
        }
        names
    }
}

#[cfg(test)]
mod tests;
