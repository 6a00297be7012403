//! The content of an authored patch as JSON 6902 operations.

use serde_json::{Value, json};

use super::delta::{Delta, Difference, Item};
use super::source::below;
use crate::node::{Content, Node};
use yaml::Step;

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

pub(super) fn pointer(path: &[Step]) -> String {
    let parts = path.iter().map(|step| match step {
        Step::Key(key) => format!("/{}", key.replace('~', "~0").replace('/', "~1")),
        Step::Item(at) => format!("/{at}"),
    });
    parts.collect()
}
