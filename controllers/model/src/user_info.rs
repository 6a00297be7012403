//! What is known about a user beyond her name: what an access review needs, and the role that an administrator gave her.

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::str::FromStr;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

/// Each change in the journal has a copy of the groups and of the details. What is dropped can only cost a permission.
const MAX_BYTES: usize = 8 << 10;

/// The groups of a user, for asking what she may do.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Groups(Uncompared<Arc<[String]>>);

/// The `uid` and `extra` of a user, by which the authorizers of cloud providers find her roles.
///
/// They may have tokens, so only the journal and access reviews get them.
#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct AccessDetails(Uncompared<Option<Arc<Details>>>);

#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct Details {
    uid: String,
    extra: BTreeMap<String, Vec<String>>,
}

/// All values are equal: an audit event, an admission review and a stored record can describe one user differently, who
/// must still get one commit window.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
struct Uncompared<T>(T);

/// What an administrator has said a user is. The shape of a name does not show that.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum UserRole {
    Applier,
    Controller,
}

/// Usernames, each of which may end with `*`. It is parsed from a list with commas.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Usernames(Vec<String>);

impl Groups {
    pub fn names(&self) -> &[String] {
        &self.0.0
    }

    pub fn is_empty(&self) -> bool {
        self.names().is_empty()
    }
}

impl FromIterator<String> for Groups {
    fn from_iter<I: IntoIterator<Item = String>>(names: I) -> Self {
        let mut bytes = 0;
        let kept = names.into_iter().take_while(|name| {
            bytes += name.len();
            bytes <= MAX_BYTES
        });
        Self(Uncompared(kept.collect()))
    }
}

impl AccessDetails {
    /// Its key in a serialized identity.
    pub const KEY: &str = "access_details";

    /// Leaves out the entries that are too large.
    pub fn new(uid: String, mut extra: BTreeMap<String, Vec<String>>) -> Self {
        let mut room = MAX_BYTES.saturating_sub(uid.len());
        extra.retain(|key, values| {
            let left = room.checked_sub(entry_bytes(key, values));
            room = left.unwrap_or(room);
            left.is_some()
        });

        let has_any = !uid.is_empty() || !extra.is_empty();
        Self(Uncompared(
            has_any.then(|| Arc::new(Details { uid, extra })),
        ))
    }

    pub fn is_empty(&self) -> bool {
        self.0.0.is_none()
    }

    pub fn bytes(&self) -> usize {
        let extra = self.0.0.iter().flat_map(|it| &it.extra);
        extra.map(|(key, values)| entry_bytes(key, values)).sum()
    }

    /// Adds them to the spec of a SubjectAccessReview.
    pub fn add_to_review(&self, spec: &mut serde_json::Value) {
        if let Some(details) = &self.0.0 {
            spec["uid"] = details.uid.as_str().into();
            spec["extra"] = serde_json::json!(details.extra);
        }
    }
}

fn entry_bytes(key: &str, values: &[String]) -> usize {
    key.len() + values.iter().map(String::len).sum::<usize>()
}

impl fmt::Debug for AccessDetails {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("AccessDetails")
    }
}

impl Usernames {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn contains(&self, username: &str) -> bool {
        self.0
            .iter()
            .any(|it| crate::wildcard::matches(it, username))
    }

    /// Returns [`Self::contains`] for the user of an admission request, in CEL. The chart's policy has the same text.
    pub(crate) fn condition(&self) -> String {
        let name = "request.userInfo.username";
        format!(
            r#"{}.exists(u, u.endsWith("*") ? {name}.startsWith(u.substring(0, size(u) - 1)) : {name} == u)"#,
            serde_json::json!(self.0)
        )
    }
}

impl FromStr for Usernames {
    type Err = String;

    /// Accepts only characters that need no quoting in CEL.
    fn from_str(text: &str) -> Result<Self, String> {
        let is_plain = |it: char| it.is_ascii_alphanumeric() || "._:/@+=#|-".contains(it);
        let entries = text.split(',').map(str::trim).filter(|it| !it.is_empty());
        let checked = entries.map(|entry| {
            let start = entry.strip_suffix('*').unwrap_or(entry);
            match !start.is_empty() && start.chars().all(is_plain) {
                true => Ok(entry.to_owned()),
                false => Err(entry.to_owned()),
            }
        });
        checked.collect::<Result<_, _>>().map(Self)
    }
}

impl<T> PartialEq for Uncompared<T> {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl<T> Eq for Uncompared<T> {}

impl<T> PartialOrd for Uncompared<T> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl<T> Ord for Uncompared<T> {
    fn cmp(&self, _: &Self) -> Ordering {
        Ordering::Equal
    }
}

impl<T> Hash for Uncompared<T> {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::Identity;

    #[test]
    fn details_outlast_a_restart_and_reach_no_log() {
        let extra = [
            ("large", "x".repeat(MAX_BYTES)),
            ("oid", "private".to_owned()),
        ];
        let extra = extra.map(|(key, value)| (key.to_owned(), vec![value]));
        let user = Identity {
            access_details: AccessDetails::new("7".to_owned(), extra.into()),
            ..Identity::named("dana")
        };
        assert!(!format!("{user:?}").contains("private"));

        let stored = json!(user);
        assert!(stored[AccessDetails::KEY].is_object());
        let mut spec = json!({});
        let read: Identity = serde_json::from_value(stored).unwrap();
        read.access_details.add_to_review(&mut spec);
        assert_eq!(spec, json!({"uid": "7", "extra": {"oid": ["private"]}}));
    }

    #[test]
    fn a_username_is_exact_unless_it_ends_with_a_star() {
        let names: Usernames = "deployer, arn:aws:sts::1:assumed-role/argocd/*,"
            .parse()
            .unwrap();
        assert!(
            names.contains("deployer") && names.contains("arn:aws:sts::1:assumed-role/argocd/7")
        );
        assert!(!names.contains("deployer-2"));

        for wrong in ["*", "a*b", "a\"b", "a'b", "a b"] {
            assert_eq!(wrong.parse::<Usernames>(), Err(wrong.to_owned()));
        }
    }
}
