//! Parses one line of `known_hosts`.

use russh::keys::ssh_key::PublicKey;
use russh::keys::ssh_key::known_hosts::HostPatterns;

/// A parsed `known_hosts` entry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Line {
    /// The line number, from 1.
    pub(super) number: usize,
    pub(super) role: Role,
    pub(super) hosts: HostPatterns,
    pub(super) key: PublicKey,
}

/// The marker of an entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    /// A plain host key.
    Host,
    /// `@cert-authority`: the key signs host certificates.
    Authority,
    /// `@revoked`: the key is rejected even if another line accepts it.
    Revoked,
}

/// A line that cannot be read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Unreadable {
    /// A `@revoked` line.
    Revocation,
    /// Any other line.
    Other,
}

/// Reads a line; `None` for a blank one and a comment.
pub(super) fn read(text: &str, number: usize) -> Result<Option<Line>, Unreadable> {
    let mut words = text.split_ascii_whitespace().peekable();
    let Some(first) = words.peek().copied().filter(|word| !word.starts_with('#')) else {
        return Ok(None);
    };
    let role = if first.starts_with('@') {
        words.next();
        role(first)?
    } else {
        Role::Host
    };
    let unreadable = match role {
        Role::Revoked => Unreadable::Revocation,
        Role::Host | Role::Authority => Unreadable::Other,
    };
    let (Some(hosts), Some(kind), Some(key)) = (words.next(), words.next(), words.next()) else {
        return Err(unreadable);
    };
    let hosts = hosts.parse::<HostPatterns>().map_err(|_| unreadable)?;
    let key = PublicKey::from_openssh(&format!("{kind} {key}")).map_err(|_| unreadable)?;
    Ok(Some(Line {
        number,
        role,
        hosts,
        key,
    }))
}

fn role(marker: &str) -> Result<Role, Unreadable> {
    match marker {
        "@cert-authority" => Ok(Role::Authority),
        "@revoked" => Ok(Role::Revoked),
        _ if marker.to_ascii_lowercase().starts_with("@revoke") => Err(Unreadable::Revocation),
        _ => Err(Unreadable::Other),
    }
}
