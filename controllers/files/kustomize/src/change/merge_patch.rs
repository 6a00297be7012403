//! The content of an authored patch as a strategic merge.
//!
//! Kustomize puts a patch's list items before the others. To keep the order of containers, the patch also names those
//! that must stay in front. If the base drops one of them, the API server rejects what is left of it. In other lists such
//! a name would silently bring back an empty item.

use std::collections::BTreeSet;

use serde_json::{Map, Value, json};

use super::delta::{Delta, Difference, Item};
use super::marker::IDENTITY;
use super::source::below;
use crate::merge::merge_keys;
use crate::node::Node;
use yaml::Step;

/// Adds differences of an object to a strategic-merge patch. Returns `None` if one is in a list without a merge key.
pub(super) fn merge_into(mut patch: Value, object: &Node, deltas: &[Delta<'_>]) -> Option<Value> {
    let mut lists = BTreeSet::new();
    for delta in deltas {
        let way = &delta.way[..];
        let items = (0..way.len()).filter(|at| matches!(way[*at], Step::Item(_)));
        lists.extend(items.map(|at| &way[..at]));
        *slot(&mut patch, object, way)? = match &delta.difference {
            Difference::Other(_, value) | Difference::Added(value) => without_nulls(value),
            // Kustomize tracks names in annotations of its own, which a null would remove too.
            Difference::Removed(all) if matches!(way, [Step::Key(top), Step::Key(key)] if top == "metadata" && key == "annotations") => {
                all.fields()?
                    .keys()
                    .map(|key| (key.clone(), Value::Null))
                    .collect()
            }
            Difference::Removed(_) => Value::Null,
            Difference::Items(list, items) => {
                lists.insert(way);
                let known = slot(&mut patch, object, way)?.take();
                with_items(known, (list.items()?, keys_of(object, way)?), items)?
            }
        };
    }
    lists.retain(|way| !is_env(way));
    for way in lists {
        let nodes = below(object, way)?.items()?;
        let changed = deltas.iter().find_map(|delta| match &delta.difference {
            Difference::Items(_, items) if delta.way == way => Some(items.clone()),
            _ => None,
        });
        let wanted = changed.unwrap_or_else(|| (0..nodes.len()).map(Item::Kept).collect());
        let list = List {
            nodes,
            keys: keys_of(object, way)?,
            wanted,
        };
        list.keep_order(slot(&mut patch, object, way)?.as_array_mut()?, way)?;
    }
    Some(patch)
}

/// A merge cannot set a null, such as one that removes a chart's default. It only creates the maps around it, and leaves
/// that key to an operation.
fn without_nulls(value: &Value) -> Value {
    let Some(fields) = value.as_object() else {
        return value.clone();
    };
    let set = fields.iter().filter(|(_, it)| !it.is_null());
    set.map(|(key, it)| (key.clone(), without_nulls(it)))
        .collect()
}

/// Gives each changed variable of a patch a null for the source that it does not use. Otherwise the API server rejects
/// it once the base has moved it from `value` to `valueFrom`, or back.
pub(super) fn clear_other_sources(patch: &mut Value, object: &Node, deltas: &[Delta<'_>]) {
    for delta in deltas {
        let Some(end) = (1..=delta.way.len()).find(|end| is_env(&delta.way[..*end])) else {
            continue;
        };
        let (list, inside) = delta.way.split_at(end);
        let names: Vec<Value> = match (&delta.difference, inside.first()) {
            (_, Some(item)) => Vec::from_iter(
                below(
                    object,
                    &[list, &[item.clone(), Step::Key("name".to_owned())]].concat(),
                )
                .map(Node::to_value),
            ),
            (Difference::Items(_, items), None) => items
                .iter()
                .filter_map(|item| match item {
                    Item::New(new) => Some(new["name"].clone()),
                    Item::Kept(_) => None,
                })
                .collect(),
            _ => continue,
        };
        // A list without a merge key is replaced, so it would keep the null.
        let variables =
            keys_of(object, list).and_then(|_| slot(patch, object, list)?.as_array_mut());
        let changed = variables
            .into_iter()
            .flatten()
            .filter(|it| names.contains(&it["name"]));
        for variable in changed.filter_map(Value::as_object_mut) {
            for (own, other) in [("value", "valueFrom"), ("valueFrom", "value")] {
                if variable.get(own).is_some_and(|it| !it.is_null()) {
                    variable.entry(other).or_insert(Value::Null);
                }
            }
        }
    }
}

/// Has a patch delete the items that an operation appends, so that none is there twice when the base gains it too.
pub(super) fn delete_appended(
    patch: &mut Value,
    object: &Node,
    appended: &Delta<'_>,
) -> Option<()> {
    let Difference::Items(_, items) = &appended.difference else {
        return None;
    };
    let key = keys_of(object, &appended.way)?.first()?;
    let list = or_empty(slot(patch, object, &appended.way)?, json!([])).as_array_mut()?;
    for item in items {
        if let Item::New(new) = item
            && list.iter().all(|known| known[key] != new[key])
        {
            list.push(json!({key: new[key], "$patch": "delete"}));
        }
    }
    Some(())
}

/// Carries a change from `old` to `new` over to `in_file`, which is `old` as the YAML editor reads it. Kustomize reads
/// some plain scalars differently, such as `yes` and dates, and those must not look changed to the editor.
pub(super) fn rebase(old: &Value, new: Value, in_file: Option<&Value>) -> Value {
    match (old, new, in_file) {
        (old, new, Some(in_file)) if *old == new => in_file.clone(),
        (Value::Object(old), Value::Object(new), Some(Value::Object(in_file))) => {
            let mut fields = in_file.clone();
            fields.retain(|key, _| new.contains_key(key) || !old.contains_key(key));
            for (key, value) in new {
                let value = match old.get(&key) {
                    Some(old) if *old == value => continue,
                    Some(old) => rebase(old, value, in_file.get(&key)),
                    None => value,
                };
                fields.insert(key, value);
            }
            fields.into()
        }
        (Value::Array(old), Value::Array(new), Some(Value::Array(in_file))) => {
            let name = |item: &Value| IDENTITY.iter().find_map(|key| item.get(key)).cloned();
            let rebased = |item: Value| {
                let equal = old.iter().position(|old| *old == item);
                match equal.or_else(|| old.iter().position(|old| name(old) == name(&item))) {
                    Some(at) => rebase(&old[at], item, in_file.get(at)),
                    None => item,
                }
            };
            new.into_iter().map(rebased).collect()
        }
        (_, new, _) => new,
    }
}

pub(super) fn is_containers(way: &[Step]) -> bool {
    matches!(way, [.., Step::Key(key)] if key == "containers" || key == "initContainers")
}

pub(super) fn is_env(way: &[Step]) -> bool {
    matches!(way, [.., Step::Key(key)] if key == "env")
}

/// Returns the merge keys of the list at a path.
pub(super) fn keys_of(object: &Node, list: &[Step]) -> Option<&'static [String]> {
    let text = |key: &str| object.get(key)?.as_str();
    merge_keys(
        text("apiVersion")?,
        text("kind")?,
        &[list, &[Step::Item(0)]].concat(),
    )?
    .pop()
}

/// Returns the fields that identify a list item; `None` if they must not be written.
fn identity(item: &Node, keys: &[String]) -> Option<Map<String, Value>> {
    let fields = keys.iter().filter_map(|key| Some((key, item.get(key)?)));
    fields
        .map(|(key, node)| (!node.is_opaque()).then(|| (key.clone(), node.to_value())))
        .collect()
}

fn has_identity(item: &Value, identity: &Map<String, Value>) -> bool {
    identity.iter().all(|(key, value)| item[key] == *value)
}

/// Takes the items that an edit removes or adds out of a patch that is ours, so that [`merge_into`] can name them anew.
pub(super) fn forget_items(patch: &mut Value, object: &Node, delta: &Delta<'_>) -> Option<()> {
    let Difference::Items(list, items) = &delta.difference else {
        return None;
    };
    let key = keys_of(object, &delta.way)?.first()?;
    let removed = list.items()?.iter().enumerate();
    let removed = removed.filter(|(at, _)| !items.contains(&Item::Kept(*at)));
    let mut names = Vec::from_iter(removed.filter_map(|(_, it)| Some(it.get(key)?.to_value())));
    names.extend(items.iter().filter_map(|item| match item {
        Item::New(new) => Some(new[key].clone()),
        Item::Kept(_) => None,
    }));
    let known = slot(patch, object, &delta.way)?.as_array_mut()?;
    known.retain(|item| !names.contains(&item[key]));
    Some(())
}

/// Returns the place in the patch for a path of the object, and creates what leads to it.
fn slot<'p>(patch: &'p mut Value, object: &Node, way: &[Step]) -> Option<&'p mut Value> {
    way.iter()
        .enumerate()
        .try_fold(patch, |slot, (depth, step)| match step {
            Step::Key(key) => Some(
                or_empty(slot, json!({}))
                    .as_object_mut()?
                    .entry(key)
                    .or_insert(Value::Null),
            ),
            Step::Item(_) => {
                let identity = identity(
                    below(object, &way[..=depth])?,
                    keys_of(object, &way[..depth])?,
                )?;
                let items = or_empty(slot, json!([])).as_array_mut()?;
                let at = items.iter().position(|item| has_identity(item, &identity));
                let at = at.unwrap_or(items.len());
                if at == items.len() {
                    items.push(Value::Object(identity));
                }
                items.get_mut(at)
            }
        })
}

fn or_empty(slot: &mut Value, empty: Value) -> &mut Value {
    if slot.is_null() {
        *slot = empty;
    }
    slot
}

/// Adds the new items to a list of the patch, and a directive for each removed one.
fn with_items(
    mut list: Value,
    (nodes, keys): (&[Node], &[String]),
    wanted: &[Item<'_>],
) -> Option<Value> {
    let patch = or_empty(&mut list, json!([])).as_array_mut()?;
    for (at, node) in nodes.iter().enumerate() {
        if !wanted.contains(&Item::Kept(at)) {
            let mut removal = identity(node, keys)?;
            if patch.iter().any(|item| has_identity(item, &removal)) {
                // The patch changes the item, and that is not ours to drop.
                return None;
            }
            removal.insert("$patch".to_owned(), "delete".into());
            patch.push(Value::Object(removal));
        }
    }
    patch.extend(wanted.iter().filter_map(|item| match item {
        Item::New(value) => Some(Value::clone(value)),
        Item::Kept(_) => None,
    }));
    Some(list)
}

/// A rendered list and its desired items.
struct List<'l> {
    nodes: &'l [Node],
    keys: &'l [String],
    wanted: Vec<Item<'l>>,
}

impl List<'_> {
    /// Sorts the patch's items, and adds those that must stay in front of them if it may.
    fn keep_order(&self, patch: &mut Vec<Value>, way: &[Step]) -> Option<()> {
        let mut identities = Vec::new();
        let mut in_patch = Vec::new();
        for item in &self.wanted {
            let identity = match item {
                Item::Kept(at) => identity(&self.nodes[*at], self.keys)?,
                Item::New(value) => value.as_object()?.clone(),
            };
            in_patch.push(patch.iter().find(|it| has_identity(it, &identity)));
            identities.push(identity);
        }
        let needed = if is_containers(way) {
            self.in_front(&in_patch)
        } else {
            BTreeSet::new()
        };
        let mut sorted: Vec<Value> = Vec::new();
        for (at, (item, identity)) in in_patch.into_iter().zip(identities).enumerate() {
            sorted.extend(
                item.cloned()
                    .or_else(|| needed.contains(&at).then_some(identity.into())),
            );
        }
        // A directive for the whole list stays where it is, unless items have to move.
        let items = patch
            .iter()
            .filter(|item| **item != json!({"$patch": "merge"}));
        if items.eq(&sorted) {
            return Some(());
        }
        patch.retain(|item| !sorted.contains(item));
        patch.splice(..0, sorted);
        Some(())
    }

    /// Returns the desired items up to the last one that is in the patch or moves.
    fn in_front(&self, in_patch: &[Option<&Value>]) -> BTreeSet<usize> {
        let is_placed = |at: &usize| {
            in_patch[*at].is_some()
                || matches!(self.wanted[*at..], [Item::Kept(one), Item::Kept(next), ..] if one > next)
        };
        (0..self.wanted.len())
            .rfind(is_placed)
            .map_or_else(BTreeSet::new, |last| (0..=last).collect())
    }
}
