//! Finds the fields that need no change in the cluster, and of which Git has the other value. Pure.
//!
//! A patch that changes nothing causes no commit, so a command must not succeed for such a field. An editor has no
//! clone, so the records stand for Git: it has the last edit of a field that was written or is going to be.

use crds::views::GitChange;
use crds::views::change::{FieldValues, State, Status};
use model::FieldPath;
use serde_json::Value;

use super::change::{Action, Step};
use crate::field_names;
use crate::parts::Part;
use crate::result::Whereabouts as _;

/// A field of a chosen edit that the command would leave as it is, and that no later edit has changed in Git.
struct Untouched {
    name: String,
    has_edited_value: bool,
    status: Status,
}

/// Returns why these steps would not have the command's effect on Git. `changes` are all those of the live object,
/// oldest first.
pub(super) fn disagreement(
    action: Action,
    chosen: &[&GitChange],
    changes: &[GitChange],
    live: &Value,
    steps: &[Step],
) -> Option<String> {
    let values = chosen
        .iter()
        .flat_map(|edit| edit.spec.values.iter().map(move |values| (*edit, values)));
    let mut untouched = values
        .filter(|(edit, values)| !is_overwritten_in_git(edit, &values.field, changes))
        .filter_map(|(edit, values)| Untouched::of(edit, values, live, steps));
    untouched.find_map(|field| match action {
        Action::Undo => field.why_it_returns(),
        Action::Repeat => field.why_git_lacks_it(!steps.is_empty()),
    })
}

fn is_overwritten_in_git(edit: &GitChange, field: &str, changes: &[GitChange]) -> bool {
    let later = changes
        .iter()
        .skip_while(|it| it.metadata.name != edit.metadata.name)
        .skip(1);
    later
        .flat_map(Part::all_of)
        .any(|part| part.touches(field) && !part.status.is_unwritten())
}

impl Untouched {
    fn of(edit: &GitChange, values: &FieldValues, live: &Value, steps: &[Step]) -> Option<Self> {
        let path: FieldPath = values.field.parse().ok()?;
        if steps.iter().any(|step| step.field.overlaps(&path)) {
            return None;
        }
        let [_, new] = values.parsed();
        let mut parts = Part::all_of(edit).into_iter();
        let part = parts.find(|part| part.fields.contains(&values.field));
        Some(Self {
            name: field_names::short(&values.field),
            has_edited_value: path.get(live) == new.as_ref(),
            status: part.map_or_else(|| edit.status.clone(), |part| part.status),
        })
    }

    fn why_it_returns(&self) -> Option<String> {
        let Self { name, status, .. } = self;
        if self.has_edited_value || status.is_deployed() {
            return None;
        }
        if let Some(advice) = status.advice_after_rollback() {
            return Some(advice);
        }
        let commit = status.commit.as_deref().unwrap_or_default();
        let (place, other_way) = match status.state {
            State::Pending => ("waits for its push", String::new()),
            State::Proposed => ("waits for review", ", or close its pull request".to_owned()),
            State::Pushed => (
                "is committed",
                format!(", or run git revert {commit:.7} in a clone"),
            ),
            State::Unchanged if status.reverted == Some(true) => ("is in Git", String::new()),
            State::Unchanged | State::NotWritten | State::Withdrawn => return None,
        };
        Some(format!(
            "{name} has its old value for now, but the fix {place}, and comes back when it is deployed. \
             Run undo again then{other_way}. To take it back sooner, make it live for a moment: \
             run repeat, save and undo"
        ))
    }

    /// A field that has yielded stops the others too, because it can be repeated with them later.
    fn why_git_lacks_it(&self, changes_other_fields: bool) -> Option<String> {
        let Self { name, status, .. } = self;
        let stops = status.has_yielded() || (status.is_unwritten() && !changes_other_fields);
        if !self.has_edited_value || !stops {
            return None;
        }
        let cause = status.message.clone().unwrap_or_else(|| status.words());
        Some(format!(
            "the edit of {name} was not committed: {cause}. It is still live, so there is nothing to repeat yet; \
             run this again once Git's value is deployed, or make the change in Git"
        ))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::super::change::apply;
    use super::*;
    use crate::test_changes::{committed, edit, partly, pending, refused, with};

    /// The first change is the fix, which has set its fields from 1 to 2.
    fn objection(action: Action, changes: &[GitChange], live: &Value) -> String {
        let steps = apply(&mut live.clone(), &[&changes[0].spec], action).unwrap();
        disagreement(action, &[&changes[0]], changes, live, &steps).unwrap_or_default()
    }

    #[test]
    #[rustfmt::skip]
    fn undo_stops_while_a_reverted_field_is_on_its_way() {
        let pushed = |more: Value| with(committed("abc"), &more);
        let (half_reverted, live) = (json!({"a": 1, "b": 2}), json!({"a": 2, "b": 2}));
        for (status, words) in [
            (pending(), "waits for its push, and comes back"),
            (pushed(json!({"state": "Proposed"})), "close its pull request"),
            (pushed(json!({})), "git revert abc"),
            (pushed(json!({"result": "NotDeployed", "reverted": true})), "has failed on that commit"),
            (partly(&[(".a", committed("abc")), (".b", refused("Autoscaled"))]), "git revert abc"),
        ] {
            let changes = [edit(0, &[".a", ".b"], &status)];
            let said = objection(Action::Undo, &changes, &half_reverted);
            assert!(said.contains(words), "{said}");
            assert_eq!(objection(Action::Undo, &changes, &live), "");
        }
    }

    #[test]
    fn undo_needs_no_change_if_git_has_the_old_value_too() {
        let fix = |status: &Value| edit(0, &[".a"], status);
        for changes in [
            vec![fix(&refused("Autoscaled"))],
            vec![fix(&with(committed("abc"), &json!({"deployed": true})))],
            vec![fix(&committed("abc")), edit(1, &[".a"], &pending())],
        ] {
            assert_eq!(objection(Action::Undo, &changes, &json!({"a": 1})), "");
        }
        let undone_in_a_pause = [fix(&committed("abc")), edit(1, &[".a"], &refused("Paused"))];
        let said = objection(Action::Undo, &undone_in_a_pause, &json!({"a": 1}));
        assert!(said.contains("comes back"), "{said}");
    }

    #[test]
    fn repeat_stops_at_a_live_field_that_git_would_not_get() {
        let said = |reason: &str, live: Value| {
            let changes = [edit(0, &[".a", ".b"], &refused(reason))];
            objection(Action::Repeat, &changes, &live)
        };
        assert!(said("DocumentChanged", json!({"a": 2, "b": 1})).contains("still live"));
        assert!(said("Autoscaled", json!({"a": 2, "b": 2})).contains("because of Autoscaled"));
        assert_eq!(said("Autoscaled", json!({"a": 2, "b": 1})), "");
        assert_eq!(said("DocumentChanged", json!({"a": 3, "b": 3})), "");
    }
}
