//! Says what the record of an edit lacks for `undo` or `repeat`, and why. Pure.

use crds::views::GitChange;
use crds::views::change::{FieldValues, State};
use model::RefusalCode;

use super::change::Action;
use crate::result::Whereabouts as _;

pub(super) const INTERMEDIATE: &str = "Intermediate";
const NOT_CHECKED: &str = "NotChecked";

/// Why the record of an update does not suffice.
pub(crate) struct Gap {
    pub(super) message: String,
    /// Whether the edit's plan may still record what is missing.
    pub(crate) awaits_plan: bool,
}

impl Gap {
    /// Prefers a gap that no plan will close.
    pub(crate) fn of(edit: &GitChange, action: Action) -> Option<Self> {
        let is_masked = |it: &&FieldValues| {
            it.new_masked == Some(true) || (action == Action::Undo && it.old_masked == Some(true))
        };
        let values = &edit.spec.values;
        let masked = values.iter().filter(is_masked);
        let is_whole = edit.spec.has_all_fields == Some(true) && !values.is_empty();
        masked
            .map(|values| Self::of_masked(edit, values))
            .chain((!is_whole).then(|| Self::of_missing(edit)))
            .min_by_key(|gap| gap.awaits_plan)
    }

    fn of_masked(edit: &GitChange, values: &FieldValues) -> Self {
        let subject = format!("a value of {} is not recorded", values.field);
        let cause = match values.masked_because.as_deref() {
            Some("Credential") => "it looks like a credential",
            Some("MayBeSecret") => "an applier or a chart may have filled it in from a Secret",
            Some(INTERMEDIATE) => "it was replaced before it could be checked for secrets",
            Some("TooLarge") => "it is too large",
            Some("Unknown") => "the operator has never seen it",
            Some(NOT_CHECKED) => return Self::unchecked(edit, &subject),
            // An earlier operator gives no cause.
            None if edit.status.state == State::Pending => return Self::unchecked(edit, &subject),
            _ => "it may be secret, is too large or is not known",
        };
        Self::lasting(&subject, cause)
    }

    fn of_missing(edit: &GitChange) -> Self {
        let (spec, status) = (&edit.spec, &edit.status);
        let is_secret = spec
            .object
            .as_ref()
            .is_some_and(|it| it.api_version == "v1" && it.kind == "Secret");
        let subject = match spec.values.is_empty() {
            true => "its values are not recorded",
            false => "some of its values are not recorded",
        };
        let has_reason = |code: RefusalCode| {
            let of_fields = status.fields.iter().map(|it| &it.reason);
            let mut reasons = of_fields.chain([&status.reason]);
            reasons.any(|reason| reason.as_deref() == Some(code.as_str()))
        };
        let cause = if is_secret {
            "the values of a Secret are never kept"
        } else if status.content_hidden == Some(true) {
            return Self::lasting("its values are hidden", "you may not read the object");
        } else if status.result.is_none() {
            "its GitTarget does not have capture: Edits"
        } else if has_reason(RefusalCode::NotWatched) {
            "the object is not watched"
        } else if has_reason(RefusalCode::PasswordWithheld) {
            "one looks like a credential"
        } else if has_reason(RefusalCode::SubstitutedSecret) {
            "one may come from a Secret"
        } else if status.state == State::Pending {
            return Self::unchecked(edit, subject);
        } else if spec.values.is_empty() {
            "its type is sensitive, or the operator has only seen the edit's result"
        } else {
            "it has too many fields, or the name of one may be secret"
        };
        Self::lasting(subject, cause)
    }

    fn lasting(subject: &str, cause: &str) -> Self {
        Self {
            message: format!("{subject}, because {cause}"),
            awaits_plan: false,
        }
    }

    fn unchecked(edit: &GitChange, subject: &str) -> Self {
        let status = &edit.status;
        let is_stuck = status.waits_for_failed_release();
        let delay = match &status.message {
            _ if is_stuck => "it waits for a failed release".to_owned(),
            Some(message) => format!("it waits: {message}"),
            None => "save ends its commit window, which does that".to_owned(),
        };
        Self {
            message: format!("{subject} until the edit is checked for secrets ({delay})"),
            awaits_plan: status.state == State::Pending && !is_stuck,
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::test_changes::{committed, edit, partly, pending, refused, with};

    fn with_masked_old_value(status: &Value, cause: Option<&str>) -> GitChange {
        let mut change = edit(0, &[".url"], status);
        change.spec.values[0].old_masked = Some(true);
        change.spec.values[0].masked_because = cause.map(str::to_owned);
        change
    }

    #[test]
    #[rustfmt::skip]
    fn a_masked_value_has_its_own_cause_and_only_an_unchecked_one_is_awaited() {
        let stuck = with(pending(), &json!({"issue": "helm-release-failed"}));
        for (status, cause, words, awaits_plan) in [
            (pending(), Some("Credential"), "looks like a credential", false),
            (pending(), Some("MayBeSecret"), "filled it in from a Secret", false),
            (pending(), Some("TooLarge"), "because it is too large", false),
            (pending(), Some("Unknown"), "has never seen it", false),
            (pending(), Some("NotChecked"), "until the edit is checked", true),
            (pending(), None, "until the edit is checked", true),
            (stuck, Some("NotChecked"), "waits for a failed release", false),
            (committed("abc"), None, "may be secret, is too large or", false),
        ] {
            let change = with_masked_old_value(&status, cause);
            let gap = Gap::of(&change, Action::Undo).unwrap();
            assert!(gap.message.contains(words), "{}", gap.message);
            assert_eq!(gap.awaits_plan, awaits_plan, "{}", gap.message);
            assert!(Gap::of(&change, Action::Repeat).is_none());
        }
    }

    #[test]
    fn an_edit_without_values_is_not_blamed_on_a_secret() {
        for (status, words) in [
            (pending(), "until the edit is checked"),
            (refused("PasswordWithheld"), "looks like a credential"),
            (refused("NotWatched"), "is not watched"),
            (json!({"state": "Pushed"}), "capture: Edits"),
        ] {
            let gap = Gap::of(&edit(0, &[], &status), Action::Repeat).unwrap();
            assert!(gap.message.contains(words), "{}", gap.message);
        }
    }

    #[test]
    fn the_reason_of_any_field_explains_missing_values() {
        let status = partly(&[
            (".replicas", refused("Autoscaled")),
            (".password", refused("PasswordWithheld")),
        ]);
        let gap = Gap::of(&edit(0, &[], &status), Action::Repeat).unwrap();
        assert!(gap.message.contains("like a credential"), "{}", gap.message);
    }
}
