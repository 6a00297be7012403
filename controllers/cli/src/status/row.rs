//! One row of the table of edits, and the advice below it. Pure.

use crds::views::GitChange;
use crds::views::change::{EditResult, FieldValues, State};

use crate::commands::own_name;
use crate::parts::Part;
use crate::result::Whereabouts as _;
use crate::undo::{Action, Gap};

/// The fields of one edit that share a result.
#[derive(Default)]
pub(super) struct Row {
    pub(super) part: Part,
    /// Whether they are not written, and the object still differs from Git for that reason.
    pub(super) differs: bool,
    /// Whether the user has made the edit, and lost it.
    pub(super) is_own_loss: bool,
    /// Whether the record of their edit has what `undo` needs, or is about to get it.
    can_be_undone: bool,
    changes_only_an_order: bool,
}

impl Row {
    pub(super) fn all_of(change: &GitChange) -> Vec<Self> {
        let (spec, is_held_up) = (&change.spec, change.status.reason.is_some());
        let gap = Gap::of(change, Action::Undo);
        let can_be_undone =
            spec.operation == "Update" && gap.is_none_or(|gap| gap.awaits_plan && !is_held_up);
        let changes_only_an_order =
            !spec.values.is_empty() && spec.values.iter().all(FieldValues::is_reorder);

        let row = |part: Part| {
            let (status, reason) = (&part.status, part.status.reason.as_deref());
            // A pending edit with a cause is held up, for example by a failing push or a build that cannot be read.
            let differs = (status.state == State::Pending && reason.is_some())
                || (reason == Some("WriterStopped") && !status.has_ended());
            Self {
                part,
                differs,
                is_own_loss: false,
                can_be_undone,
                changes_only_an_order,
            }
        };
        Part::all_of(change).into_iter().map(row).collect()
    }

    /// Returns a difference whose edit is not known.
    pub(super) fn of_difference(part: Part) -> Self {
        Self {
            part,
            ..Self::default()
        }
    }

    /// Returns whether it makes the command fail.
    pub(super) fn needs_attention(&self) -> bool {
        let status = &self.part.status;
        // It is missing from the cluster while Git does not have it yet.
        let awaits_return = status.reverted == Some(true)
            && matches!(status.state, State::Pending | State::Proposed);
        self.differs || awaits_return || self.is_own_loss
    }

    /// Returns what its editor has to know beyond its result. `object` has the arguments that name the object.
    pub(super) fn notes(&self, object: &str) -> Vec<String> {
        let (status, mut notes) = (&self.part.status, Vec::new());
        let undo = format!("{} undo {object}", own_name());
        if self.differs || status.needs_explanation() {
            notes.extend(status.explanation());
        }
        if let Some(advice) = status.advice_after_rollback() {
            notes.push(advice);
        } else if status.is(EditResult::NotDeployed) {
            let commit = status.commit.as_deref().unwrap_or_default();
            let command = match self.can_be_undone {
                true => format!("{undo} --commit {commit:.7}"),
                false => format!("git revert {commit:.7} in a clone"),
            };
            notes.push(format!(
                "its applier fails on that commit; if the edit is the cause, run {command}"
            ));
        }
        if self.changes_only_an_order && !status.has_ended() {
            notes.push(format!(
                "it has changed only an order; if it was meant to take an edit back, run {undo}"
            ));
        }
        if !status.side_effects.is_empty() {
            notes.push(format!(
                "the commit also changes {}",
                status.side_effects.join(", ")
            ));
        }
        let policy = status
            .image_policy
            .as_deref()
            .filter(|_| !status.has_ended());
        notes.extend(policy.map(model::overrides::automation_warning));
        notes.extend(self.protection());
        notes
    }

    fn protection(&self) -> Option<String> {
        let status = &self.part.status;
        let is_live = !status.has_ended() && status.reverted != Some(true);
        let until = status.kept_until.as_ref().filter(|_| is_live)?;
        let in_cluster = match self.can_be_undone {
            true => "undo the edit",
            false => "set the old value again",
        };
        let in_review = match status.state {
            State::Proposed => " or close its pull request",
            _ => "",
        };
        Some(format!(
            "kept live until {until} at least; a sync does not remove it, so {in_cluster}{in_review} to take it back"
        ))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::test_changes::{committed, edit, refused, with};

    fn notes(status: &Value, has_old_value: bool) -> String {
        let mut change = edit(0, &[".url"], status);
        change.spec.values[0].old_masked = (!has_old_value).then_some(true);
        Row::all_of(&change)[0].notes("deployment/web").join("; ")
    }

    #[test]
    fn undo_is_advised_only_if_it_has_the_old_values() {
        let kept = with(committed("abc"), &json!({"keptUntil": "noon"}));
        assert!(notes(&kept, true).contains("so undo the edit"));
        assert!(notes(&kept, false).contains("so set the old value again"));

        let failing = with(committed("abc"), &json!({"result": "NotDeployed"}));
        assert!(notes(&failing, true).ends_with("undo deployment/web --commit abc"));
        assert!(notes(&failing, false).ends_with("git revert abc in a clone"));
    }

    #[test]
    fn a_paused_edit_that_is_reverted_needs_no_remedy() {
        let reverted = json!({"result": "Reverted", "reverted": true});
        assert_eq!(
            notes(&refused("Paused"), true),
            "because of Paused; do this"
        );
        assert_eq!(
            notes(&with(refused("Paused"), &reverted), true),
            "because of Paused"
        );
    }
}
