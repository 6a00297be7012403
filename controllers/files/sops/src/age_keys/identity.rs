//! Age identities (private keys).

use std::collections::BTreeSet;
use std::fmt;

use age::secrecy::ExposeSecret as _;
use model::Secret;
use zeroize::Zeroizing;

use super::recipient::Recipient;

/// Private keys for decrypting documents. Never printed.
#[derive(Clone, Default)]
pub struct Identities(Vec<age::x25519::Identity>);

/// An unusable line in a key file. Its content is never shown.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InvalidIdentity {
    /// A kind of key that is not supported.
    #[error("line {line}: {what} is not supported; use one that starts with AGE-SECRET-KEY-1")]
    Unsupported {
        /// The line, counted from 1.
        line: usize,
        /// The kind of key.
        what: &'static str,
    },
    /// The line is not a recognizable key.
    #[error("line {line}: this is neither a comment nor an age private key")]
    Unknown {
        /// The line, counted from 1.
        line: usize,
    },
    /// There is no key at all.
    #[error("it contains no age private key")]
    Empty,
}

impl Identities {
    /// Parses a key file with any number of keys, blank lines and comments.
    ///
    /// # Errors
    /// Returns the number of the first invalid line.
    pub fn parse(text: &str) -> Result<Self, InvalidIdentity> {
        let mut found = Vec::new();
        for (index, line) in text.lines().enumerate() {
            let content = line.trim();
            if content.is_empty() || content.starts_with('#') {
                continue;
            }
            let identity = content.parse().map_err(|_| invalid(index + 1, content))?;
            found.push(identity);
        }
        if found.is_empty() {
            return Err(InvalidIdentity::Empty);
        }
        Ok(Self(found))
    }

    /// Adds the keys of another entry.
    pub fn extend(&mut self, other: Self) {
        self.0.extend(other.0);
    }

    /// Returns the public keys, sorted and deduplicated.
    pub fn recipients(&self) -> BTreeSet<Recipient> {
        self.0
            .iter()
            .map(|identity| Recipient::of(identity.to_public()))
            .collect()
    }

    /// Returns whether there is no key.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the keys as the lines of a key file.
    pub(crate) fn lines(&self) -> Secret<Zeroizing<String>> {
        let mut text = Zeroizing::new(String::new());
        for key in &self.0 {
            text.extend([key.to_string().expose_secret(), "\n"]);
        }
        Secret::new(text)
    }

    pub(super) fn inner(&self) -> impl Iterator<Item = &dyn age::Identity> {
        self.0.iter().map(|identity| identity as &dyn age::Identity)
    }
}

impl fmt::Debug for Identities {
    /// Shows how many there are.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Identities({})", self.0.len())
    }
}

fn invalid(line: usize, content: &str) -> InvalidIdentity {
    let upper = Zeroizing::new(content.to_ascii_uppercase());
    let what = if upper.starts_with("AGE-SECRET-KEY-PQ-") {
        "a post-quantum key"
    } else if upper.starts_with("AGE-PLUGIN-") {
        "a plugin key"
    } else if upper.starts_with("-----BEGIN") {
        "an SSH key or an encrypted key"
    } else {
        return InvalidIdentity::Unknown { line };
    };
    InvalidIdentity::Unsupported { line, what }
}

/// A newly generated private key.
pub struct NewIdentity(age::x25519::Identity);

impl NewIdentity {
    /// Makes a key from the system's randomness.
    pub fn generate() -> Self {
        Self(age::x25519::Identity::generate())
    }

    /// Returns the public key.
    pub fn recipient(&self) -> Recipient {
        Recipient::of(self.0.to_public())
    }

    /// Returns the content of a `*.agekey` entry: a comment with the public key, and the key.
    pub fn entry(&self) -> Secret<Zeroizing<String>> {
        let key = self.0.to_string();
        Secret::new(Zeroizing::new(format!(
            "# public key: {}\n{}\n",
            self.recipient(),
            key.expose_secret()
        )))
    }

    /// Returns the key ready to open documents.
    pub fn identities(&self) -> Identities {
        Identities(vec![self.0.clone()])
    }
}

impl fmt::Debug for NewIdentity {
    /// Shows the public key only.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "NewIdentity({})", self.recipient())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_entry_may_hold_several_identities_and_comments() {
        let [first, second] = [(); 2].map(|()| NewIdentity::generate());
        let text = format!(
            "# created today\n\n{}\r\n  # old\n{}",
            first.entry().expose().as_str(),
            second.entry().expose().as_str()
        );
        let identities = Identities::parse(&text).unwrap();
        let expected: BTreeSet<_> = [first.recipient(), second.recipient()].into();
        assert_eq!(identities.recipients(), expected);
        let mut joined = first.identities();
        joined.extend(second.identities());
        assert_eq!(joined.recipients(), expected);
    }

    #[test]
    fn a_private_key_never_appears_in_errors_or_debug_output() {
        let identity = NewIdentity::generate();
        let entry = identity.entry();
        let key = entry.expose().lines().nth(1).unwrap();
        let broken = format!("# a\n{}X\n", key);
        let error = Identities::parse(&broken).unwrap_err();
        assert_eq!(error, InvalidIdentity::Unknown { line: 2 });
        for text in [
            format!("{error} {error:?}"),
            format!("{identity:?} {:?} {entry:?}", identity.identities()),
        ] {
            assert!(
                !text.contains("SECRET-KEY") && !text.contains(&key[20..]),
                "{text}"
            );
        }
        for (text, message) in [
            (
                "AGE-SECRET-KEY-PQ-1X",
                "line 1: a post-quantum key is not supported; use one that starts with AGE-SECRET-KEY-1",
            ),
            (
                "\nAGE-PLUGIN-X-1",
                "line 2: a plugin key is not supported; use one that starts with AGE-SECRET-KEY-1",
            ),
            ("# only a comment\n", "it contains no age private key"),
        ] {
            assert_eq!(Identities::parse(text).unwrap_err().to_string(), message);
        }
    }
}
