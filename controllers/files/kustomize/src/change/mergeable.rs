//! Restates differences so that a strategic merge can express them. Unlike an index, it survives changes of the base.

use serde_json::Value;
use yaml::{Step, counterparts};

use super::delta::{Delta, Difference, Item, counterpart};
use super::merge_patch::{is_containers, is_env, keys_of};
use super::source::below;
use crate::env::refers_to;
use crate::node::{Content, Node};

/// The most scalars in a value that a patch repeats, and so hides from later changes of the base.
const MAX_COPIED_SCALARS: usize = 50;

/// Returns the differences for the strategic-merge patch. Those that it cannot express are left to operations.
/// With `has_moves`, it takes every variable, because [`moves`](super::moves) keeps the references.
pub(super) fn mergeable<'n>(
    object: &'n Node,
    wanted: &'n Value,
    deltas: &[&Delta<'n>],
    has_moves: bool,
) -> Vec<Delta<'n>> {
    let mut restated: Vec<Delta<'n>> = Vec::new();
    for delta in deltas.iter().filter(|delta| !appends_containers(delta)) {
        let new = restate(object, wanted, delta, has_moves)
            .or_else(|| container_name(object, wanted, delta));
        restated.extend(new.filter(|new| restated.iter().all(|known| known.way != new.way)));
    }
    restated
}

/// Takes out the differences in lists to which the merge gave wrong items or a wrong order, as `rest` shows. Returns
/// `None` if there are none. The merge keeps the order of containers.
pub(super) fn without_spoiled_lists<'n>(
    object: &'n Node,
    wanted: &'n Value,
    merged: &[Delta<'n>],
    rest: &[Delta<'_>],
) -> Option<Vec<Delta<'n>>> {
    let spoiled = rest.iter().filter(|delta| {
        matches!(delta.difference, Difference::Items(..)) && !is_containers(&delta.way)
    });
    let is_spoiled =
        |delta: &Delta<'_>| spoiled.clone().any(|list| delta.way.starts_with(&list.way));
    let kept = merged.iter().filter_map(|delta| match is_spoiled(delta) {
        true => container_name(object, wanted, delta),
        false => Some(delta.clone()),
    });
    merged.iter().any(is_spoiled).then(|| kept.collect())
}

/// Returns a difference that only names the container of another one. The merge moves that container to the front, so
/// its index in an operation holds when the base gains one.
fn container_name<'n>(object: &'n Node, wanted: &'n Value, delta: &Delta<'n>) -> Option<Delta<'n>> {
    let depth = delta
        .way
        .iter()
        .position(|step| matches!(step, Step::Item(_)))?;
    let list = &delta.way[..depth];
    keys_of(object, list).filter(|_| is_containers(list))?;

    let way = [&delta.way[..=depth], &[Step::Key("name".to_owned())]].concat();
    let (old, new) = (below(object, &way)?, counterpart(object, wanted, &way)?);
    (old.to_value() == *new).then_some(Delta {
        way,
        difference: Difference::Other(old, new),
    })
}

fn restate<'n>(
    object: &'n Node,
    wanted: &'n Value,
    delta: &Delta<'n>,
    has_moves: bool,
) -> Option<Delta<'n>> {
    for depth in 0..=delta.way.len() {
        let item = match (delta.way.get(depth), &delta.difference) {
            (Some(Step::Item(at)), _) => Some(*at),
            (None, Difference::Items(..)) => None,
            _ => continue,
        };
        let way = delta.way[..depth].to_vec();
        let (list, wanted_list) = (below(object, &way)?, counterpart(object, wanted, &way)?);
        let Some(keys) = keys_of(object, &way) else {
            return may_copy(list).then_some(Delta {
                way,
                difference: Difference::Other(list, wanted_list),
            });
        };

        let (nodes, wanted_items) = (list.items()?, wanted_list.as_array()?);
        let mut items = items_by_key(nodes, wanted_items, keys)?;
        if !nodes
            .iter()
            .enumerate()
            .all(|(at, node)| items.contains(&Item::Kept(at)) || is_deletable(node, keys))
        {
            return None;
        }
        if is_env(&way) && !has_moves {
            items = without_dependent_variables(nodes, wanted_items, items);
        }
        if item.is_none_or(|at| !items.contains(&Item::Kept(at))) {
            let is_unchanged = items.iter().copied().eq((0..nodes.len()).map(Item::Kept));
            return (!is_unchanged).then_some(Delta {
                way,
                difference: Difference::Items(list, items),
            });
        }
    }

    let mut delta = delta.clone();
    // A null would also hide the items that the base gains later.
    if let Difference::Removed(list) = delta.difference
        && let Some(keys) = keys_of(object, &delta.way)
        && let Some(items @ [_, ..]) = list.items()
        && items.iter().all(|item| is_deletable(item, keys))
    {
        delta.difference = Difference::Items(list, Vec::new());
    }
    Some(delta)
}

/// Kustomize ignores the deletion of a port without a protocol once another port has one.
fn is_deletable(item: &Node, keys: &[String]) -> bool {
    keys.iter().all(|key| item.get(key).is_some())
}

/// An item whose merge key changes is a new one. Returns `None` if it must not be copied.
fn items_by_key<'n>(nodes: &[Node], wanted: &'n [Value], keys: &[String]) -> Option<Vec<Item<'n>>> {
    let old: Vec<Value> = nodes.iter().map(Node::to_value).collect();
    let items = counterparts(&old, wanted)
        .into_iter()
        .zip(wanted)
        .map(|(from, item)| match from {
            Some(at) if keys.iter().all(|key| old[at][key] == item[key]) => Some(Item::Kept(at)),
            Some(at) if !may_copy(&nodes[at]) => None,
            Some(_) | None => Some(Item::New(item)),
        });
    items.collect()
}

/// Leaves out the edited variables with a `$(NAME)`, which a merge would move before that name, and the variables that
/// refer to those. An operation appends them instead.
fn without_dependent_variables<'n>(
    nodes: &[Node],
    wanted: &[Value],
    items: Vec<Item<'n>>,
) -> Vec<Item<'n>> {
    let (mut appended, mut merged) = (Vec::new(), Vec::new());
    for (at, (item, variable)) in items.iter().zip(wanted).enumerate() {
        let old = match item {
            Item::Kept(old) => Some(&nodes[*old]),
            Item::New(_) => None,
        };
        let is_edited = old.is_none_or(|old| old.to_value() != *variable);
        let predecessors = if is_edited {
            &wanted[..at]
        } else {
            &appended[..]
        };
        match predecessors
            .iter()
            .any(|earlier| refers_to(variable, earlier))
        {
            false => merged.push(*item),
            true if old.is_none_or(may_copy) => appended.push(variable.clone()),
            true => return items,
        }
    }
    merged
}

/// Turns the insertion of such variables into an append. Returns whether the difference is one.
pub(super) fn append_variables(delta: &mut Delta<'_>) -> bool {
    let Difference::Items(list, items) = &mut delta.difference else {
        return false;
    };
    let present = Vec::from_iter(list.items().into_iter().flatten().map(Node::to_value));
    let (kept, new): (Vec<_>, Vec<_>) = items
        .iter()
        .copied()
        .partition(|item| matches!(item, Item::Kept(_)));
    let is_dependent = |item: &Item<'_>| matches!(item, Item::New(new) if present.iter().any(|old| refers_to(new, old)));
    let is_needed = |item: &Item<'_>| matches!(item, Item::New(new) if present.iter().any(|old| refers_to(old, new)));
    let appends = is_env(&delta.way)
        && kept.iter().copied().eq((0..present.len()).map(Item::Kept))
        && new.iter().any(is_dependent)
        && !new.iter().any(is_needed);
    if appends {
        *items = [kept, new].concat();
    }
    appends
}

/// Whether the merge has dropped items of a list that it does not name, as kustomize does with duplicate keys.
pub(super) fn drops_items(object: &Node, rest: &[Delta<'_>]) -> bool {
    rest.iter().any(|delta| match delta.difference {
        Difference::Items(list, _) if !is_containers(&delta.way) => {
            let before = below(object, &delta.way).and_then(Node::items);
            before.map(<[Node]>::len) > list.items().map(<[Node]>::len)
        }
        _ => false,
    })
}

/// An operation appends without an index, while a merge would have to name every other container.
fn appends_containers(delta: &Delta<'_>) -> bool {
    is_containers(&delta.way) && only_appends(delta)
}

fn only_appends(delta: &Delta<'_>) -> bool {
    let Difference::Items(list, items) = &delta.difference else {
        return false;
    };
    let old = (0..list.items().map_or(0, <[Node]>::len)).map(Item::Kept);
    items.starts_with(&Vec::from_iter(old))
}

fn may_copy(node: &Node) -> bool {
    !node.is_opaque() && copied_scalars(node).is_some_and(|count| count <= MAX_COPIED_SCALARS)
}

/// Returns `None` if a copy would freeze an image, or the result of a var or a replacement.
fn copied_scalars(node: &Node) -> Option<usize> {
    match &node.content {
        _ if node.derived().is_some() || node.get("image").is_some() => None,
        Content::Scalar(_) => Some(1),
        Content::Sequence(items) => items.iter().map(copied_scalars).sum(),
        Content::Mapping(fields) => fields.values().map(copied_scalars).sum(),
    }
}
