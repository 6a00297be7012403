//! Says why the chosen edits cannot be used, and what can. Pure.
//!
//! One unusable edit stops the whole fix. Half of one is a state that nobody has tried, and it would be committed.

use crds::views::GitChange;

use super::change::Action;
use super::fix::{Choice, choose};
use super::gap::Gap;

/// What the advice needs to name an object.
pub(super) struct Names<'a> {
    pub(super) operand: &'a str,
    pub(super) namespace: &'a str,
}

pub(super) struct Obstacle {
    pub(super) message: String,
    /// Whether it may end when the pending edits are planned.
    pub(super) awaits_plan: bool,
}

impl Obstacle {
    /// `changes` are those of one object, oldest first, and `others` those of the other objects in its namespace.
    pub(super) fn of(
        changes: &[GitChange],
        others: &[GitChange],
        choice: Choice<'_>,
        action: Action,
        names: &Names<'_>,
    ) -> Option<Self> {
        let chosen = choose(changes, others, choice, action);
        if chosen.is_empty() {
            return Some(Self::lasting(no_edit(choice, names)));
        }
        let mut obstacle = Self::among(&chosen, action, names)?;
        let Choice::FixOf(user) = choice else {
            return Some(obstacle);
        };

        let is_usable = |choice: Choice<'_>| {
            Self::among(&choose(changes, others, choice, action), action, names).is_none()
        };
        let commit = chosen.iter().find_map(|it| it.status.commit.as_deref());
        if let Some(commit) = commit.filter(|it| is_usable(Choice::InCommit(it))) {
            obstacle.message +=
                &format!(". --commit {commit:.7} takes only the committed edits of this fix");
        }
        if is_usable(Choice::LastOf(user)) {
            obstacle.message += ". --last takes only your last edit";
        }
        Some(obstacle)
    }

    /// Prefers one that waiting does not end.
    fn among(edits: &[&GitChange], action: Action, names: &Names<'_>) -> Option<Self> {
        let all = edits
            .iter()
            .filter_map(|it| Self::of_edit(it, action, names));
        all.min_by_key(|it| it.awaits_plan)
    }

    fn of_edit(edit: &GitChange, action: Action, names: &Names<'_>) -> Option<Self> {
        let Names { operand, namespace } = names;
        let message = match (edit.spec.operation.as_str(), action) {
            ("Create", Action::Undo) => format!(
                "the edit has created the object; to delete it, run kubectl delete {operand} -n {namespace}"
            ),
            ("Create", Action::Repeat) => {
                "the edit has created the object, whose content is not recorded; apply its manifest"
                    .to_owned()
            }
            ("Delete", Action::Undo) => match &edit.status.commit {
                Some(commit) => format!(
                    "the edit has deleted the object; in a clone, run git revert {commit:.7}"
                ),
                None => "the edit has deleted the object, and Git has no commit of that".to_owned(),
            },
            ("Delete", Action::Repeat) => {
                format!("the edit has deleted the object; use kubectl delete {operand}")
            }
            _ => {
                return Gap::of(edit, action).map(|gap| Self {
                    message: format!("{}; use kubectl edit", gap.message),
                    awaits_plan: gap.awaits_plan,
                });
            }
        };
        Some(Self::lasting(message))
    }

    fn lasting(message: String) -> Self {
        Self {
            message,
            awaits_plan: false,
        }
    }
}

fn no_edit(choice: Choice<'_>, Names { operand, namespace }: &Names<'_>) -> String {
    let program = crate::commands::own_name();
    let status = format!("{program} status {operand} -n {namespace}");
    match choice {
        Choice::InCommit(_) => {
            format!("no recent edit of {operand} is in that commit; see {status}")
        }
        Choice::FixOf(_) | Choice::LastOf(_) => format!(
            "no edit of {operand} is known to be your last; for another, pass --commit from {status}"
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_changes::{committed, edit, refused};

    #[test]
    fn one_masked_value_stops_the_fix_and_only_flags_that_work_are_offered() {
        let names = Names {
            operand: "deployment/web",
            namespace: "shop",
        };
        let mut changes = vec![
            edit(0, &[".memory"], &committed("abcdef012")),
            edit(5, &[".url"], &refused("SuppliedByApplier")),
        ];
        changes[1].spec.values[0].old_masked = Some(true);
        let said = |changes: &[GitChange], action| {
            Obstacle::of(changes, &[], Choice::FixOf("ann"), action, &names).map(|it| it.message)
        };

        assert_eq!(said(&changes, Action::Repeat), None);
        let message = said(&changes, Action::Undo).unwrap();
        assert!(message.starts_with("a value of .url is not"), "{message}");
        assert!(message.contains("--commit abcdef0 ") && !message.contains("--last"));

        changes.push(edit(10, &[".replicas"], &refused("Autoscaled")));
        assert!(said(&changes, Action::Undo).unwrap().contains("--last"));
    }
}
