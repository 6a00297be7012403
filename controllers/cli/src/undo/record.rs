//! Chooses the edits that `undo` or `repeat` is about. Pure.

use crds::views::GitChange;
use crds::views::change::FieldValues;

use super::change::Action;
use crate::result::Whereabouts as _;

/// Returns why Git does not get these edits by repeating them, if they are all still live.
pub(super) fn why_not_repeatable(edits: &[GitChange]) -> Option<String> {
    let mut statuses = edits.iter().map(|edit| &edit.status);
    let yielded = statuses.find(|status| status.has_yielded())?;
    let cause = yielded.message.as_deref();
    Some(format!(
        "the edit was not committed: {}. It is still live, so there is nothing to repeat yet; \
         run this again once Git's value is deployed, or make the change in Git",
        cause.unwrap_or("Git has another value")
    ))
}

/// Which of an object's edits are meant.
pub(super) enum Choice<'a> {
    InCommit(&'a str),
    /// The last one of this user, or of anybody if authors are not recorded.
    LastOf(&'a str),
}

/// Returns them oldest first. `changes` are those of one object, in that order.
pub(super) fn choose<'c>(
    changes: &'c [GitChange],
    choice: &Choice<'_>,
    action: Action,
) -> Vec<&'c GitChange> {
    match choice {
        Choice::InCommit(start) => {
            let has_it = |it: &&GitChange| {
                it.status
                    .commit
                    .as_ref()
                    .is_some_and(|it| it.starts_with(start))
            };
            changes.iter().filter(has_it).collect()
        }
        Choice::LastOf(user) => {
            let has_authors = changes.iter().any(|it| it.spec.author.is_some());
            let is_own = |it: &&GitChange| !has_authors || it.spec.author.as_deref() == Some(user);
            // What `rollout undo` leaves when it misses. The edit before it is the one to take back.
            let is_reorder = |it: &GitChange| {
                let values = &it.spec.values;
                !values.is_empty() && values.iter().all(FieldValues::is_reorder)
            };
            // An edit without an author may be hers, and then an earlier one is not her last.
            let unknown = changes
                .iter()
                .rposition(|it| has_authors && it.spec.author.is_none());
            let mut own = changes[unknown.unwrap_or(0)..].iter().filter(is_own);
            let last = own.clone().rfind(|it| !is_reorder(it));
            let last = last
                .filter(|_| action == Action::Undo)
                .or_else(|| own.next_back());
            Vec::from_iter(last)
        }
    }
}
