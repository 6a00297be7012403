//! Keeps the order of variables, volumes and mounts under a strategic merge, which puts its items first.
//!
//! An operation then moves the first item to the end. That item is the merge's own, so no change of the base can make the
//! operation fail.

use serde_json::{Value, json};
use yaml::Step;

use super::merge_patch::{is_env, keys_of};
use super::operations::pointer;
use crate::env::{ordered_like, refers_to};
use crate::node::Node;

const ORDERED_LISTS: [&str; 3] = ["env", "volumeMounts", "volumes"];

/// Why a merge cannot have a variable.
pub(super) const BREAKS_REFERENCE: &str =
    "a patch can only put a variable first or last, and neither keeps every $(NAME) resolving";

/// Sorts the lists of a merge, and returns the operations that follow it. The items to move come first in their list.
///
/// Returns `None` if a `$(NAME)` would get another value.
pub(super) fn arrange(merge: &mut Value, object: &Node, live: &Value) -> Option<Vec<Value>> {
    let mut moves = Vec::new();
    visit(merge, (object, live), &mut Vec::new(), &mut moves)?;
    Some(moves)
}

pub(super) fn is_move(operation: &Value) -> bool {
    let path = operation["path"].as_str();
    operation["op"] == "move" && path.is_some_and(|it| it.ends_with("/-"))
}

/// `way` is the path in the merged object.
fn visit(
    patch: &mut Value,
    (object, live): (&Node, &Value),
    way: &mut Vec<Step>,
    moves: &mut Vec<Value>,
) -> Option<()> {
    match patch {
        Value::Object(fields) => {
            for (key, value) in fields {
                way.push(Step::Key(key.clone()));
                visit(value, (object, &live[key]), way, moves)?;
                way.pop();
            }
        }
        Value::Array(items) => {
            let (Some([key, ..]), Some(live)) = (keys_of(object, way), live.as_array()) else {
                return Some(());
            };
            if matches!(&way[..], [.., Step::Key(list)] if ORDERED_LISTS.contains(&list.as_str())) {
                let list = pointer(way);
                let operation =
                    json!({"op": "move", "from": format!("{list}/0"), "path": format!("{list}/-")});
                let count = sort(items, live, key, is_env(way))?;
                moves.extend(std::iter::repeat_n(operation, count));
                return Some(());
            }
            let kept = items.iter_mut().filter(|it| it.get("$patch").is_none());
            for (at, item) in kept.enumerate() {
                let live = live.iter().find(|it| it[key] == item[key]);
                way.push(Step::Item(at));
                visit(item, (object, live.unwrap_or(&Value::Null)), way, moves)?;
                way.pop();
            }
        }
        _ => {}
    }
    Some(())
}

/// Sorts the items of one list of a merge, and returns how many of them go to the end.
fn sort(patch: &mut [Value], live: &[Value], key: &str, are_variables: bool) -> Option<usize> {
    let repeats_a_key =
        (0..live.len()).any(|at| live[..at].iter().any(|it| it[key] == live[at][key]));
    let is_patched = |item: &Value| patch.iter().any(|it| it[key] == item[key]);
    let last_of_base = live.iter().rposition(|it| !is_patched(it));
    let Some(last_of_base) = last_of_base.filter(|_| !repeats_a_key) else {
        return Some(0);
    };

    let (mut first, mut of_base, mut last) = (Vec::new(), Vec::new(), Vec::new());
    for (at, item) in live.iter().enumerate() {
        let needs_another = of_base.iter().chain(&last).any(|it| refers_to(item, it));
        if !is_patched(item) {
            of_base.push(item.clone());
        } else if at > last_of_base || (are_variables && needs_another) {
            last.push(item.clone());
        } else {
            first.push(item.clone());
        }
    }
    if are_variables {
        ordered_like(&[&first[..], &of_base, &last].concat(), live)?;
    }

    let sorted = [&last[..], &first].concat();
    patch.sort_by_key(|item| {
        let position = sorted.iter().position(|it| it[key] == item[key]);
        position.unwrap_or(usize::MAX)
    });
    Some(last.len())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn list(text: &str) -> Vec<Value> {
        let pairs = text
            .split(' ')
            .map(|it| it.split_once('=').unwrap_or((it, "")));
        Vec::from_iter(pairs.map(|(name, value)| json!({"name": name, "value": value})))
    }

    #[test]
    fn a_variable_goes_last_if_it_is_last_or_needs_another() {
        for (patched, live, expected) in [
            ("A", "A B C", Some(("A", 0))),
            ("B", "A B C", Some(("B", 0))),
            ("A C D", "A B C D", Some(("C D A", 2))),
            ("A B", "A B", Some(("A B", 0))),
            ("B", "A B=$(A) C", Some(("B", 1))),
            ("B", "A B=$(A) C=$(B)", None),
            ("B", "A=$(B) B C", None),
        ] {
            let mut patch = list(patched);
            let count = sort(&mut patch, &list(live), "name", true);
            let expected = expected.map(|(names, count)| (list(names), count));
            assert_eq!(count.map(|it| (patch, it)), expected, "{patched} in {live}");
        }
    }
}
