//! Restates differences so that a strategic merge can express them. Unlike an index, it survives changes of the base.

use serde_json::Value;
use yaml::{Step, counterparts};

use super::delta::{Delta, Difference, Item, counterpart};
use super::merge_patch::{is_containers, keys_of};
use super::source::below;
use crate::node::{Content, Node};

/// The most scalars in a value that a patch repeats, and so hides from later changes of the base.
const MAX_COPIED_SCALARS: usize = 50;

/// Returns the differences for the strategic-merge patch. Those that it cannot express are left to operations.
pub(super) fn mergeable<'n>(
    object: &'n Node,
    wanted: &'n Value,
    deltas: &[&Delta<'n>],
) -> Vec<Delta<'n>> {
    let mut restated: Vec<Delta<'n>> = Vec::new();
    for delta in deltas.iter().filter(|delta| !appends_containers(delta)) {
        let new = restate(object, wanted, delta).or_else(|| container_name(object, wanted, delta));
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

fn restate<'n>(object: &'n Node, wanted: &'n Value, delta: &Delta<'n>) -> Option<Delta<'n>> {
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
        let items = items_by_key(list.items()?, wanted_list.as_array()?, keys)?;
        if item.is_none_or(|at| !items.contains(&Item::Kept(at))) {
            return Some(Delta {
                way,
                difference: Difference::Items(list, items),
            });
        }
    }
    Some(delta.clone())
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

/// An operation appends without an index, while a merge would have to name every other container.
fn appends_containers(delta: &Delta<'_>) -> bool {
    let Difference::Items(list, items) = &delta.difference else {
        return false;
    };
    let old = (0..list.items().map_or(0, <[Node]>::len)).map(Item::Kept);
    is_containers(&delta.way) && items.starts_with(&Vec::from_iter(old))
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
