//! User identities and bearer tokens.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

/// The administrators' group. Its members are authorized without an access review.
pub const MASTERS: &str = "system:masters";
const AUTHENTICATED: &str = "system:authenticated";
const UNAUTHENTICATED: &str = "system:unauthenticated";
const ANONYMOUS: &str = "system:anonymous";
const SERVICE_ACCOUNT_PREFIX: &str = "system:serviceaccount:";

/// The identity of a caller, as access reviews take it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct UserInfo {
    /// The user's name.
    pub name: String,
    /// The user's unique id, if the authenticator knows one.
    pub uid: Option<String>,
    /// The groups.
    pub groups: Vec<String>,
    /// Extra attributes from the authenticator.
    pub extra: BTreeMap<String, Vec<String>>,
}

impl UserInfo {
    /// Returns the user with the group that every authenticated user is in. The front proxy does
    /// not send it for its own components, and passes anonymous callers on as such.
    pub fn authenticated(mut self) -> Self {
        let settled = self
            .groups
            .iter()
            .any(|group| group == AUTHENTICATED || group == UNAUTHENTICATED);
        if !settled && !self.is_anonymous() {
            self.groups.push(AUTHENTICATED.to_owned());
        }
        self
    }

    /// Returns whether the front proxy forwarded an unauthenticated caller.
    pub fn is_anonymous(&self) -> bool {
        self.name == ANONYMOUS
    }

    /// Returns the name under which the user's requests count against a limit. The service accounts of a namespace
    /// share one, because its tenant can create any number of them.
    pub(crate) fn flow(&self) -> &str {
        match self.name.rsplit_once(':') {
            Some((namespace, _)) if namespace.starts_with(SERVICE_ACCOUNT_PREFIX) => namespace,
            _ => &self.name,
        }
    }

    /// Tells whether the user is in the group.
    pub fn is_in(&self, group: &str) -> bool {
        self.groups.iter().any(|candidate| candidate == group)
    }
}

/// A token that a caller presented. It is never printed.
#[derive(Clone, PartialEq, Eq)]
pub struct BearerToken(String);

impl BearerToken {
    /// Wraps the token.
    pub fn new(token: impl Into<String>) -> Self {
        Self(token.into())
    }

    /// Reads the value of an `Authorization` header.
    pub fn parse(header: &http::HeaderValue) -> Option<Self> {
        let (scheme, token) = header.to_str().ok()?.trim().split_once(' ')?;
        let token = token.trim();
        (scheme.eq_ignore_ascii_case("bearer") && !token.is_empty()).then(|| Self::new(token))
    }

    /// Returns the token, for the review alone.
    pub fn expose(&self) -> &str {
        &self.0
    }

    /// Returns a digest for use as a cache key, so that no cache stores tokens.
    pub fn digest(&self) -> [u8; 32] {
        Sha256::digest(self.0.as_bytes()).into()
    }
}

impl fmt::Debug for BearerToken {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("BearerToken(***)")
    }
}
