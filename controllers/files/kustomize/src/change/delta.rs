//! Computes the field-level differences between a rendered object and its desired state.

use serde_json::{Map, Value};

use crate::node::{Content, Node};
use yaml::{NodePath, Step, counterparts, same};

/// Path to a value in an object.
pub(super) type Steps = Vec<Step>;

/// One difference.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Delta<'n> {
    /// Path of the value that differs.
    pub(super) way: Steps,
    /// The kind of difference.
    pub(super) difference: Difference<'n>,
}

/// How a value differs.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum Difference<'n> {
    /// The value changed.
    Other(&'n Node, &'n Value),
    /// A field must be added.
    Added(&'n Value),
    /// A field must be removed.
    Removed(&'n Node),
    /// The items of a list, or their order, changed.
    Items(&'n Node, Vec<Item<'n>>),
}

/// An item of the desired list.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum Item<'n> {
    /// An existing item, by index. Changes within it are separate differences.
    Kept(usize),
    /// A new item.
    New(&'n Value),
}

impl Delta<'_> {
    /// Whether making this difference also makes another, or part of it, as a list with a further item does.
    pub(super) fn includes(&self, other: &Self) -> bool {
        let has_parts = match self.difference {
            Difference::Items(..) => true,
            Difference::Added(value) => value.is_array() || value.is_object(),
            Difference::Other(..) | Difference::Removed(_) => false,
        };
        self == other || (self.way == other.way && has_parts)
    }
}

/// Compares an object with its desired state.
pub(super) fn deltas<'n>(node: &'n Node, wanted: &'n Value) -> Vec<Delta<'n>> {
    let mut found = Vec::new();
    compare(node, wanted, &mut Vec::new(), &mut found);
    found
}

/// Returns the desired value for a path of the rendered object, whose list items may have moved.
pub(crate) fn counterpart<'w>(node: &Node, wanted: &'w Value, way: &[Step]) -> Option<&'w Value> {
    super::marker::at(wanted, &way_to_counterpart(node, wanted, way)?)
}

/// Returns the path of that value.
pub(super) fn way_to_counterpart(
    mut node: &Node,
    mut wanted: &Value,
    way: &[Step],
) -> Option<Steps> {
    let steps = way.iter().map(|step| match step {
        Step::Key(key) => {
            (node, wanted) = (node.get(key)?, wanted.get(key)?);
            Some(step.clone())
        }
        Step::Item(at) => {
            let old: Vec<Value> = node.items()?.iter().map(Node::to_value).collect();
            let now = counterparts(&old, wanted.as_array()?)
                .iter()
                .position(|old| *old == Some(*at))?;
            (node, wanted) = (&node.items()?[*at], &wanted[now]);
            Some(Step::Item(now))
        }
    });
    steps.collect()
}

/// Formats a path for messages.
pub(super) fn spelled(way: &[Step]) -> String {
    NodePath::of_steps(way.to_vec()).to_string()
}

fn compare<'n>(node: &'n Node, wanted: &'n Value, way: &mut Steps, found: &mut Vec<Delta<'n>>) {
    match (&node.content, wanted) {
        (Content::Mapping(_), Value::Object(wanted)) => fields(node, wanted, way, found),
        (Content::Sequence(nodes), Value::Array(wanted)) => items(node, nodes, wanted, way, found),
        (Content::Scalar(value), _) if same(value, wanted) => {}
        _ => found.push(Delta {
            way: way.clone(),
            difference: Difference::Other(node, wanted),
        }),
    }
}

fn fields<'n>(
    node: &'n Node,
    wanted: &'n Map<String, Value>,
    way: &mut Steps,
    found: &mut Vec<Delta<'n>>,
) {
    for (key, node) in node.fields().into_iter().flatten() {
        way.push(Step::Key(key.clone()));
        match wanted.get(key) {
            Some(wanted) => compare(node, wanted, way, found),
            None => found.push(Delta {
                way: way.clone(),
                difference: Difference::Removed(node),
            }),
        }
        way.pop();
    }
    for (key, value) in wanted {
        if node.get(key).is_none() {
            let mut way = way.clone();
            way.push(Step::Key(key.clone()));
            found.push(Delta {
                way,
                difference: Difference::Added(value),
            });
        }
    }
}

fn items<'n>(
    node: &'n Node,
    nodes: &'n [Node],
    wanted: &'n [Value],
    way: &mut Steps,
    found: &mut Vec<Delta<'n>>,
) {
    let old: Vec<Value> = nodes.iter().map(Node::to_value).collect();
    let from = counterparts(&old, wanted);
    for (at, wanted) in from.iter().zip(wanted) {
        if let Some(at) = at {
            way.push(Step::Item(*at));
            compare(&nodes[*at], wanted, way, found);
            way.pop();
        }
    }
    let stays = from.iter().copied().eq((0..nodes.len()).map(Some));
    if !stays {
        let item = |(at, value): (&Option<usize>, &'n Value)| match at {
            Some(at) => Item::Kept(*at),
            None => Item::New(value),
        };
        let items = from.iter().zip(wanted).map(item).collect();
        found.push(Delta {
            way: way.clone(),
            difference: Difference::Items(node, items),
        });
    }
}
