//! Notices that a generated key was replaced: `status.knownKeys` and the condition `KeyPreserved`. Pure.
//!
//! The Secret is compared with the status. Reporting the generation itself would miss a key that was generated for
//! another object with the same Secret, or by a process that ended before it wrote the status.

use crds::conditions::{ConditionType, Reason};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use policy::{ConditionSet, ConditionStatus};

/// The public keys of an object that has `generateWhenMissing`.
pub(crate) struct KeyCheck<'a> {
    pub(crate) secret: &'a str,
    /// The keys in the Secret; empty if it cannot be read.
    pub(crate) current: Vec<String>,
    /// The keys in the status.
    pub(crate) known: &'a [String],
    pub(crate) published: &'a [Condition],
    /// Whether `requestedAt` has a new value.
    pub(crate) is_requested: bool,
    /// What the loss means, and what to do.
    pub(crate) advice: &'static str,
}

impl KeyCheck<'_> {
    /// Adds the condition while it is false, and returns the keys for the status.
    pub(crate) fn note(self, set: &mut ConditionSet) -> Vec<String> {
        let type_ = ConditionType::KeyPreserved.as_str();
        let is_reported = self.published.iter().any(|it| it.type_ == type_);
        // A request cannot accept a loss that nobody has been told about.
        let is_accepted = is_reported && self.is_requested;
        let is_preserved = self.known.iter().any(|key| self.current.contains(key));
        if self.known.is_empty() || is_preserved || is_accepted {
            return self.current;
        }
        if is_reported || !self.current.is_empty() {
            let message = format!(
                "Secret {} has a new key and no longer has the private key of {}; {}. To accept the new key, set \
                 the annotation {}",
                self.secret,
                self.known.join(", "),
                self.advice,
                crds::REQUESTED_AT
            );
            set.note(
                type_,
                ConditionStatus::False,
                Reason::KeyReplaced.as_str(),
                message,
            );
        }
        self.known.to_vec()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::convert::conditions;

    #[test]
    fn a_replaced_key_is_reported_until_it_is_restored_or_accepted() {
        let (mut known, mut published) = (Vec::new(), Vec::new());
        for (step, current, is_requested, is_reported) in [
            ("generated", "a", false, false),
            ("unreadable", "", false, false),
            ("replaced during a request", "b", true, true),
            ("unreadable again", "", false, true),
            ("still replaced", "b", false, true),
            ("restored", "a b", false, false),
            ("rotated", "b", false, false),
            ("replaced again", "c", false, true),
            ("accepted", "c", true, false),
            ("still accepted", "c", false, false),
        ] {
            let mut set = ConditionSet::new("");
            let check = KeyCheck {
                secret: "keys",
                current: current.split_whitespace().map(str::to_owned).collect(),
                known: &known,
                published: &published,
                is_requested,
                advice: "",
            };
            known = check.note(&mut set);
            published = conditions::finish(&set, &published, None, 0);
            assert_eq!(
                published.iter().any(|it| it.reason == "KeyReplaced"),
                is_reported,
                "{step}"
            );
        }
    }
}
