//! The content of an authored patch: differences as a strategic merge, or as JSON 6902 operations.

use serde_json::{Map, Value, json};

use super::delta::{Delta, Difference, Item};
use super::source::below;
use crate::kustomize::merge::merge_keys;
use crate::kustomize::node::{Content, Node};
use crate::yaml::Step;

/// Adds differences of an object to a strategic-merge patch. Returns `None` if one is in a list without a merge key, or
/// changes which items a list has: merging would copy or reorder that list.
pub(super) fn merge_into(mut patch: Value, object: &Node, deltas: &[&Delta<'_>]) -> Option<Value> {
    let (api_version, kind) = (
        object.get("apiVersion")?.as_str()?,
        object.get("kind")?.as_str()?,
    );
    for delta in deltas {
        let value = match &delta.difference {
            Difference::Other(_, value) | Difference::Added(value) => Value::clone(value),
            // Kustomize tracks names in annotations of its own, which a null would remove too.
            Difference::Removed(all) if matches!(&delta.way[..], [Step::Key(top), Step::Key(key)] if top == "metadata" && key == "annotations") => {
                all.fields()?
                    .keys()
                    .map(|key| (key.clone(), Value::Null))
                    .collect()
            }
            Difference::Removed(_) => Value::Null,
            Difference::Items(..) => return None,
        };
        let mut keys = merge_keys(api_version, kind, &delta.way)?.into_iter();
        let mut slot = &mut patch;
        for (depth, step) in delta.way.iter().enumerate() {
            slot = match step {
                Step::Key(key) => or_empty(slot, json!({}))
                    .as_object_mut()?
                    .entry(key)
                    .or_insert(Value::Null),
                Step::Item(_) => {
                    let item = below(object, &delta.way[..=depth])?;
                    let identity = keys
                        .next()?
                        .iter()
                        .filter_map(|key| Some((key.clone(), item.get(key)?.to_value())));
                    let identity: Map<String, Value> = identity.collect();
                    let items = or_empty(slot, json!([])).as_array_mut()?;
                    let is_same =
                        |item: &Value| identity.iter().all(|(key, value)| item[key] == *value);
                    let at = items.iter().position(is_same).unwrap_or(items.len());
                    if at == items.len() {
                        items.push(Value::Object(identity));
                    }
                    &mut items[at]
                }
            };
        }
        *slot = value;
    }
    Some(patch)
}

fn or_empty(slot: &mut Value, empty: Value) -> &mut Value {
    if slot.is_null() {
        *slot = empty;
    }
    slot
}

/// Returns differences of an object as operations. Each list item on the way is tested first, so that a base that
/// reorders its list breaks the build instead of having another item changed.
pub(super) fn operations(object: &Node, deltas: &[&Delta<'_>]) -> Vec<Value> {
    let mut writer = Writer {
        object,
        operations: Vec::new(),
        tested: Vec::new(),
    };
    for delta in deltas {
        let path = &delta.way[..];
        writer.test(path);
        match &delta.difference {
            Difference::Other(_, value) => {
                writer.push("replace", pointer(path), Some(Value::clone(value)));
            }
            Difference::Added(value) => {
                writer.push("add", pointer(path), Some(Value::clone(value)));
            }
            Difference::Removed(_) => writer.push("remove", pointer(path), None),
            Difference::Items(list, items) => {
                writer.items(path, list.items().map_or(0, <[Node]>::len), items);
            }
        }
    }
    writer.operations
}

struct Writer<'o> {
    object: &'o Node,
    operations: Vec<Value>,
    /// The items that have a test.
    tested: Vec<Vec<Step>>,
}

impl Writer<'_> {
    fn push(&mut self, op: &str, path: String, value: Option<Value>) {
        let mut operation = json!({"op": op, "path": path});
        if let Some(value) = value {
            operation["value"] = value;
        }
        self.operations.push(operation);
    }

    /// Tests the items on a path that are not tested yet.
    fn test(&mut self, path: &[Step]) {
        for path in (1..=path.len()).map(|length| &path[..length]) {
            let ([parent @ .., Step::Item(at)], false) =
                (path, self.tested.iter().any(|tested| tested == path))
            else {
                continue;
            };
            let siblings = below(self.object, parent)
                .and_then(Node::items)
                .unwrap_or_default();
            let Some(item) = siblings.get(*at) else {
                continue;
            };
            let is_distinct = |key: &str| {
                let own = item
                    .get(key)
                    .filter(|own| matches!(own.content, Content::Scalar(_)));
                own.is_some_and(|own| {
                    siblings
                        .iter()
                        .filter_map(|it| it.get(key))
                        .filter(|it| it.says_as(own))
                        .count()
                        == 1
                })
            };
            let keys = item
                .fields()
                .into_iter()
                .flatten()
                .map(|(key, _)| key.as_str());
            let (tested, value) = match std::iter::once("name")
                .chain(keys)
                .find(|key| is_distinct(key))
            {
                Some(key) => ([path, &[Step::Key(key.to_owned())]].concat(), item.get(key)),
                None => (path.to_vec(), Some(item)),
            };
            self.push("test", pointer(&tested), value.map(Node::to_value));
            self.tested.push(path.to_vec());
        }
    }

    /// Removes items from the highest index down, then moves and adds the others into place.
    fn items(&mut self, list: &[Step], len: usize, wanted: &[Item<'_>]) {
        let item = |at: usize| [list, &[Step::Item(at)]].concat();
        let kept = wanted.iter().filter_map(|item| match item {
            Item::Kept(at) => Some(*at),
            Item::New(_) => None,
        });
        if !kept.clone().is_sorted() {
            kept.for_each(|at| self.test(&item(at)));
        }
        let mut present: Vec<Option<usize>> = (0..len).map(Some).collect();
        for at in (0..len)
            .rev()
            .filter(|at| !wanted.contains(&Item::Kept(*at)))
        {
            self.test(&item(at));
            self.push("remove", pointer(&item(at)), None);
            present.remove(at);
        }
        for (to, wanted) in wanted.iter().enumerate() {
            match wanted {
                Item::New(value) => {
                    let path = if to == present.len() {
                        format!("{}/-", pointer(list))
                    } else {
                        pointer(&item(to))
                    };
                    self.push("add", path, Some(Value::clone(value)));
                    present.insert(to, None);
                }
                Item::Kept(old) => {
                    let from = present.iter().position(|at| *at == Some(*old));
                    if let Some(from) = from.filter(|from| *from != to) {
                        self.operations.push(json!({"op": "move", "from": pointer(&item(from)), "path": pointer(&item(to))}));
                        present[to..=from].rotate_right(1);
                    }
                }
            }
        }
    }
}

fn pointer(path: &[Step]) -> String {
    let parts = path.iter().map(|step| match step {
        Step::Key(key) => format!("/{}", key.replace('~', "~0").replace('/', "~1")),
        Step::Item(at) => format!("/{at}"),
    });
    parts.collect()
}
