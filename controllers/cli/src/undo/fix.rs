//! Chooses the edits that `undo` or `repeat` is about. Pure.

use std::collections::{BTreeMap, BTreeSet};

use crds::views::GitChange;
use crds::views::change::{EditResult, FieldValues, State};

use super::change::Action;
use super::gap::INTERMEDIATE;
use crate::field_names;
use crate::pull::listed;
use crate::result::{WINDOW_SECONDS, Whereabouts as _, received};

/// An edit that is this much older than a fix may have been meant as a part of it.
const RELATED_SECONDS: i64 = 300;

/// Which of an object's edits are meant. If authors are not recorded, every edit counts as the user's.
#[derive(Clone, Copy)]
pub(super) enum Choice<'a> {
    /// The last edit of this user, with those that were made together with it.
    FixOf(&'a str),
    LastOf(&'a str),
    InCommit(&'a str),
}

/// What shows that two edits were made together.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Batch<'a> {
    Commit(&'a str),
    OpenWindow,
}

/// Returns them oldest first. `changes` are those of one object, in that order, and `others` those of the other objects
/// in its namespace.
pub(super) fn choose<'c>(
    changes: &'c [GitChange],
    others: &[GitChange],
    choice: Choice<'_>,
    action: Action,
) -> Vec<&'c GitChange> {
    match choice {
        Choice::FixOf(user) => last_fix(&own_up_to_last(changes, user, action), others),
        Choice::LastOf(user) => Vec::from_iter(own_up_to_last(changes, user, action).pop()),
        Choice::InCommit(start) => changes.iter().filter(|it| is_in(it, start)).collect(),
    }
}

/// Lets the chosen edits go straight to a field's last value. The ones in between are masked, and not needed.
pub(super) fn skip_intermediate_values(
    changes: &mut [GitChange],
    others: &[GitChange],
    choice: Choice<'_>,
    action: Action,
) {
    let chosen = choose(changes, others, choice, action);
    let names = Vec::from_iter(chosen.iter().map(|it| it.metadata.name.clone()));
    let chosen = changes
        .iter_mut()
        .filter(|it| names.contains(&it.metadata.name));

    let is_intermediate = |it: &FieldValues| it.masked_because.as_deref() == Some(INTERMEDIATE);
    let mut later = BTreeMap::<String, &mut FieldValues>::new();
    for values in chosen.rev().flat_map(|edit| &mut edit.spec.values) {
        if let Some(next) = later.get_mut(&values.field)
            && is_intermediate(values)
            && is_intermediate(next)
            && [values.new_masked, next.old_masked] == [Some(true); 2]
            && next.new_masked != Some(true)
        {
            (values.new, values.new_masked) = (next.new.clone(), None);
            (next.old, next.old_masked, next.old_position) = (next.new.clone(), None, None);
        }
        later.insert(values.field.clone(), values);
    }
}

/// Names what a user may take for a part of the chosen edits, and is not changed. `changes` are those of their object,
/// and `others` those of the other objects in its namespace.
pub(super) fn omissions(
    chosen: &[&GitChange],
    choice: Choice<'_>,
    changes: &[GitChange],
    others: &[GitChange],
) -> Vec<String> {
    let is_together = |other: &&GitChange| match choice {
        Choice::FixOf(_) => chosen.iter().any(|edit| are_together(edit, other, others)),
        Choice::LastOf(_) => false,
        Choice::InCommit(start) => is_in(other, start),
    };
    let objects = others.iter().filter(is_together);
    let objects =
        BTreeSet::from_iter(objects.filter_map(|it| Some(it.spec.object.as_ref()?.operand())));

    let mut lines = Vec::new();
    if !objects.is_empty() {
        lines.push(format!(
            "The same fix has edited {}, which this command does not change.",
            listed(objects)
        ));
    }
    if let (Choice::FixOf(_), Some(first)) = (choice, chosen.first()) {
        lines.extend(related_edit(first, changes).map(|earlier| {
            format!(
                "Your earlier edit of {} ({}) is not a part of this fix.",
                field_names::listed(&earlier.spec.fields),
                earlier.status.words()
            )
        }));
    }
    lines
}

/// Returns the user's edits, up to the one that counts as her last. That may be none.
fn own_up_to_last<'c>(changes: &'c [GitChange], user: &str, action: Action) -> Vec<&'c GitChange> {
    let has_authors = changes.iter().any(|it| it.spec.author.is_some());
    let is_own = |it: &&GitChange| !has_authors || it.spec.author.as_deref() == Some(user);
    // An edit without an author may be hers, and then an earlier one is not her last.
    let unknown = changes
        .iter()
        .rposition(|it| has_authors && it.spec.author.is_none());
    let (before, after) = changes.split_at(unknown.unwrap_or(0));
    let mut own = Vec::from_iter(after.iter().filter(is_own));
    if own.is_empty() {
        return own;
    }

    // What `rollout undo` leaves when it misses. The edit before it is the one to take back.
    let is_reorder = |it: &GitChange| {
        let values = &it.spec.values;
        !values.is_empty() && values.iter().all(FieldValues::is_reorder)
    };
    if action == Action::Undo
        && let Some(last) = own.iter().rposition(|it| !is_reorder(it))
    {
        own.truncate(last + 1);
    }
    before.iter().filter(is_own).chain(own).collect()
}

/// Returns the last of one author's edits, and the earlier ones that belong to it.
fn last_fix<'c>(edits: &[&'c GitChange], others: &[GitChange]) -> Vec<&'c GitChange> {
    let (mut fix, mut batch) = (Vec::<&GitChange>::new(), None);
    for (position, &edit) in edits.iter().enumerate().rev() {
        let own_batch = Batch::of(edit);
        let is_of_another = batch.is_some() && own_batch.is_some() && own_batch != batch;
        let is_within_batch =
            batch.is_some() && edits[..=position].iter().any(|it| Batch::of(it) == batch);
        // Otherwise an `undo` would belong to the edit that it has taken back.
        let is_next_to_fix = fix.last().is_none_or(|next| {
            are_neighbours(edit, next, batch.or(own_batch), others)
                && !edit.status.is(EditResult::Undone)
        });

        if !is_within_batch && (is_of_another || !is_next_to_fix) {
            break;
        }
        if !is_of_another {
            fix.push(edit);
            batch = batch.or(own_batch);
        }
    }
    fix.reverse();
    fix
}

/// Returns the author's edit before this one, if that is recent and still has its effect.
fn related_edit<'c>(edit: &GitChange, changes: &'c [GitChange]) -> Option<&'c GitChange> {
    let earlier = changes
        .iter()
        .take_while(|it| it.metadata.name != edit.metadata.name);
    let last = earlier
        .filter(|it| it.spec.author == edit.spec.author)
        .last()?;
    let is_recent = received(edit) - received(last) <= RELATED_SECONDS;
    (is_recent && !last.status.has_ended() && !last.spec.fields.is_empty()).then_some(last)
}

fn is_in(edit: &GitChange, start_of_commit: &str) -> bool {
    let commit = edit.status.commit.as_ref();
    commit.is_some_and(|it| it.starts_with(start_of_commit))
}

fn are_together(one: &GitChange, other: &GitChange, others: &[GitChange]) -> bool {
    let batches = Batch::of(one).zip(Batch::of(other));
    let batch = Batch::of(one).or(Batch::of(other));
    one.spec.author == other.spec.author
        && batches.map_or_else(
            || are_neighbours(one, other, batch, others),
            |(one, other)| one == other,
        )
}

/// Returns whether the usual commit window would have had both. A pause ends that. The author's edits of other objects
/// keep the window open, unless they are known to be of another batch.
fn are_neighbours(
    one: &GitChange,
    other: &GitChange,
    batch: Option<Batch<'_>>,
    others: &[GitChange],
) -> bool {
    let span = received(one).min(received(other))..=received(one).max(received(other));
    let links = others.iter().filter(|it| {
        span.contains(&received(it))
            && it.spec.author == one.spec.author
            && it.status.was_paused() == one.status.was_paused()
            && Batch::of(it)
                .zip(batch)
                .is_none_or(|(own, wanted)| own == wanted)
    });
    let mut times = Vec::from_iter(links.chain([one, other]).map(received));
    times.sort_unstable();
    one.status.was_paused() == other.status.was_paused()
        && times.is_sorted_by(|earlier, later| later - earlier <= WINDOW_SECONDS)
}

impl<'a> Batch<'a> {
    /// Returns `None` for an edit that is refused, was already in Git, or is held up. An outage holds up many windows.
    fn of(edit: &'a GitChange) -> Option<Self> {
        let status = &edit.status;
        let is_open = status.state == State::Pending && status.reason.is_none();
        let commit = status.commit.as_deref().map(Self::Commit);
        commit.or(is_open.then_some(Self::OpenWindow))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::test_changes::{committed, edit, pending, refused, with};

    const ANNS_FIX: Choice<'_> = Choice::FixOf("ann");

    /// Ann's edits at these seconds. Returns the seconds of the chosen ones.
    fn chosen(edits: &[(i64, &Value)], choice: Choice<'_>) -> Vec<i64> {
        let changes = Vec::from_iter(edits.iter().map(|(at, status)| edit(*at, &[".a"], status)));
        let chosen = choose(&changes, &[], choice, Action::Undo);
        chosen.into_iter().map(received).collect()
    }

    #[test]
    fn a_fix_is_one_commit_or_the_open_window() {
        let (first, second, open) = (&committed("aaaa"), &committed("bbbb"), &pending());
        let edits = [(0, first), (1, second), (50, second)];
        assert_eq!(chosen(&edits, ANNS_FIX), [1, 50]);
        assert_eq!(chosen(&edits, Choice::LastOf("ann")), [50]);
        assert_eq!(chosen(&edits, Choice::InCommit("aaa")), [0]);
        assert_eq!(chosen(&edits, Choice::FixOf("bob")), [0; 0]);
        assert_eq!(
            chosen(&[(0, first), (1, open), (50, open)], ANNS_FIX),
            [1, 50]
        );
    }

    #[test]
    fn an_edit_without_a_commit_belongs_to_its_neighbour() {
        let (first, second) = (&committed("aaaa"), &committed("bbbb"));
        let (refusal, paused) = (&refused("Autoscaled"), &refused("Paused"));
        let held_up = &with(pending(), &json!({"reason": "PushFailing"}));
        let undone = &with(refusal.clone(), &json!({"result": "Undone"}));
        for (edits, expected) in [
            ([(0, first), (10, refusal), (20, refusal)], &[0, 10, 20][..]),
            ([(0, first), (10, refusal), (26, refusal)], &[26]),
            ([(0, first), (10, refusal), (20, second)], &[10, 20]),
            ([(0, first), (30, refusal), (60, first)], &[0, 30, 60]),
            ([(0, held_up), (600, held_up), (605, held_up)], &[600, 605]),
            ([(0, first), (1, undone), (2, refusal)], &[2]),
            ([(0, first), (1, paused), (2, paused)], &[1, 2]),
        ] {
            assert_eq!(chosen(&edits, ANNS_FIX), expected);
        }
    }

    #[test]
    fn only_a_whole_fix_skips_the_masked_values_in_between() {
        let skipped = |choice| {
            let states = [
                json!({"old": "1", "newMasked": true}),
                json!({"oldMasked": true, "newMasked": true}),
                json!({"oldMasked": true, "new": "4"}),
            ];
            let mut changes = Vec::from_iter(states.into_iter().zip(0..).map(|(state, at)| {
                let values = with(
                    state,
                    &json!({"field": ".a", "maskedBecause": INTERMEDIATE}),
                );
                let mut change = edit(at, &[".a"], &committed("aaaa"));
                change.spec.values = vec![serde_json::from_value(values).unwrap()];
                change
            }));
            skip_intermediate_values(&mut changes, &[], choice, Action::Undo);

            let text = |it: &Option<String>| it.clone().unwrap_or("*".to_owned());
            let values = changes.iter().flat_map(|it| &it.spec.values);
            Vec::from_iter(values.map(|it| text(&it.old) + &text(&it.new)))
        };
        assert_eq!(skipped(ANNS_FIX), ["14", "44", "44"]);
        assert_eq!(skipped(Choice::LastOf("ann")), ["1*", "**", "*4"]);
    }

    #[test]
    fn what_is_left_out_is_named() {
        let of_object = |name: &str, author: &str, status: &Value| {
            let mut change = edit(101, &[".a"], status);
            change.spec.object.as_mut().unwrap().name = name.to_owned();
            change.spec.author = Some(author.to_owned());
            change
        };
        let changes = [
            edit(0, &[".spec.replicas"], &committed("aaaa")),
            edit(100, &[".a"], &committed("bbbb")),
        ];
        let others = [
            of_object("api", "ann", &committed("bbbb")),
            of_object("cache", "ann", &refused("Autoscaled")),
            of_object("later", "ann", &committed("cccc")),
            of_object("bobs", "bob", &refused("Autoscaled")),
        ];
        assert_eq!(
            omissions(&[&changes[1]], ANNS_FIX, &changes, &others),
            [
                "The same fix has edited deployment/api, deployment/cache, which this command does not change.",
                "Your earlier edit of replicas (committed as aaaa) is not a part of this fix."
            ]
        );
    }

    #[test]
    fn her_edit_of_another_object_keeps_the_window_open() {
        let changes = [
            edit(0, &[".memory"], &committed("aaaa")),
            edit(20, &[".replicas"], &refused("Autoscaled")),
        ];
        for (second, author, commit, count) in [
            (10, "ann", "aaaa", 2),
            (2, "ann", "aaaa", 1),
            (10, "bob", "aaaa", 1),
            (10, "ann", "bbbb", 1),
        ] {
            let mut other = edit(second, &[".a"], &committed(commit));
            other.spec.object.as_mut().unwrap().name = "api".to_owned();
            other.spec.author = Some(author.to_owned());
            let fix = choose(&changes, &[other], ANNS_FIX, Action::Repeat);
            assert_eq!(fix.len(), count, "{second} {author} {commit}");
        }
    }
}
