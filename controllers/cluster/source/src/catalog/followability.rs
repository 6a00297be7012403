//! The checks that a type must pass to be watched.
//!
//! The registry tracks whether a type is served, in its removal grace period, and from an up-to-date discovery result.
//! This module checks identity, scope, verbs and policy. A type's origin, sensitivity and scale subresource never
//! prevent watching it.

use std::collections::BTreeSet;
use std::fmt;

use model::{Sensitivity, TypeId};

use super::exclusion;
use super::scan::ServedResource;

/// The verbs needed to observe all objects of a type.
const NEEDED_VERBS: &[&str] = &["get", "list", "watch"];
/// A type needs one of these verbs, or its objects cannot be desired state. Delete counts: it is the only write verb
/// left while a CRD is being deleted, and those deletions must be observed.
const WRITE_VERBS: &[&str] = &["create", "update", "patch", "delete"];

/// Whether a type can be watched.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Followability {
    /// The type can be watched.
    Followable,
    /// The type was watchable when last seen and is not known to be gone, so it stays watched.
    Retained,
    /// The type cannot be watched, for these reasons.
    Refused(Vec<Obstacle>),
}

/// A reason why a type cannot be watched.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Obstacle {
    /// Discovery names no kind, or several.
    KindUnclear,
    /// Another resource of the same group version has the same kind.
    KindAmbiguous,
    /// Discovery does not say where its objects live.
    ScopeUnknown,
    /// It cannot be read as a collection.
    MissingVerbs(Vec<&'static str>),
    /// The type is read-only.
    ReadOnly,
    /// It is never mirrored.
    Excluded,
}

/// The operator's configuration for types.
#[derive(Debug, Clone, Default)]
pub struct Policy {
    /// The sensitive types.
    pub sensitivity: Sensitivity,
    /// Groups of which nothing is mirrored.
    pub excluded_groups: Vec<String>,
}

impl Followability {
    /// Classifies a resource. `kind_ambiguous`: another resource of its group version has the same kind. `trusted`: the
    /// last discovery result for its group version is up to date and lists it.
    pub fn classify(
        type_id: &TypeId,
        resource: &ServedResource,
        kind_ambiguous: bool,
        trusted: bool,
        policy: &Policy,
    ) -> Self {
        let mut obstacles = Vec::new();
        if resource.kinds.len() != 1 {
            obstacles.push(Obstacle::KindUnclear);
        }
        if kind_ambiguous {
            obstacles.push(Obstacle::KindAmbiguous);
        }
        if resource.scope.is_none() {
            obstacles.push(Obstacle::ScopeUnknown);
        }
        obstacles.extend(missing_verbs(&resource.verbs));
        if exclusion::is_excluded(type_id, &policy.excluded_groups) {
            obstacles.push(Obstacle::Excluded);
        }
        match (obstacles.is_empty(), trusted) {
            (false, _) => Self::Refused(obstacles),
            (true, true) => Self::Followable,
            (true, false) => Self::Retained,
        }
    }

    /// Returns whether a rule that selects the type gets a watch.
    pub fn is_watched(&self) -> bool {
        match self {
            Self::Followable | Self::Retained => true,
            Self::Refused(_) => false,
        }
    }
}

fn missing_verbs(verbs: &BTreeSet<String>) -> Option<Obstacle> {
    let missing: Vec<_> = NEEDED_VERBS
        .iter()
        .copied()
        .filter(|verb| !verbs.contains(*verb))
        .collect();
    if !missing.is_empty() {
        return Some(Obstacle::MissingVerbs(missing));
    }
    let writable = WRITE_VERBS.iter().any(|verb| verbs.contains(*verb));
    (!writable).then_some(Obstacle::ReadOnly)
}

impl fmt::Display for Obstacle {
    /// Completes a sentence that starts with the name of the type.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::KindUnclear => f.write_str("has no single kind in discovery"),
            Self::KindAmbiguous => f.write_str("shares its kind with another resource"),
            Self::ScopeUnknown => f.write_str("has no known scope in discovery"),
            Self::MissingVerbs(verbs) => write!(f, "does not offer {}", verbs.join(", ")),
            Self::ReadOnly => f.write_str("is read-only and is not mirrored"),
            Self::Excluded => f.write_str("is never mirrored"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::catalog::ResourceScope;

    const ALL: &[&str] = &["get", "list", "watch", "create"];

    fn classify(resource: &str, kinds: &[&str], verbs: &[&str], trusted: bool) -> Followability {
        let facts = ServedResource {
            kinds: kinds.iter().map(ToString::to_string).collect(),
            scope: Some(ResourceScope::Namespaced),
            verbs: verbs.iter().map(ToString::to_string).collect(),
        };
        let type_id = TypeId::new("", resource);
        Followability::classify(&type_id, &facts, false, trusted, &Policy::default())
    }

    #[test]
    fn each_failed_check_reports_its_own_reason() {
        let refused = |obstacle| Followability::Refused(vec![obstacle]);
        let cases = [
            (
                classify("widgets", &["Widget"], ALL, true),
                Followability::Followable,
            ),
            (
                classify("widgets", &["Widget"], ALL, false),
                Followability::Retained,
            ),
            (
                classify("widgets", &[], ALL, true),
                refused(Obstacle::KindUnclear),
            ),
            (
                classify("widgets", &["A", "B"], ALL, true),
                refused(Obstacle::KindUnclear),
            ),
            (
                classify("tokenreviews", &["TokenReview"], &["create"], true),
                refused(Obstacle::MissingVerbs(vec!["get", "list", "watch"])),
            ),
            (
                classify("things", &["Thing"], &["get", "list", "watch"], true),
                refused(Obstacle::ReadOnly),
            ),
            (
                classify(
                    "dying",
                    &["Dying"],
                    &["get", "list", "watch", "delete"],
                    true,
                ),
                Followability::Followable,
            ),
            (
                classify("pods", &["Pod"], ALL, true),
                refused(Obstacle::Excluded),
            ),
            (
                classify("pods", &["Pod"], ALL, false),
                refused(Obstacle::Excluded),
            ),
        ];
        for (index, (actual, expected)) in cases.into_iter().enumerate() {
            assert_eq!(actual, expected, "case {index}");
        }
    }

    #[test]
    fn a_type_with_a_shared_kind_or_an_unknown_scope_is_not_followable() {
        let facts = ServedResource {
            kinds: BTreeSet::from(["Widget".to_owned()]),
            scope: None,
            verbs: ALL.iter().map(ToString::to_string).collect(),
        };
        let type_id = TypeId::new("example.com", "widgets");
        let actual = Followability::classify(&type_id, &facts, true, true, &Policy::default());
        let both = vec![Obstacle::KindAmbiguous, Obstacle::ScopeUnknown];
        assert_eq!(actual, Followability::Refused(both));
    }
}
