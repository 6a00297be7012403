//! The dotted field paths of replacements and vars.

use std::collections::BTreeMap;

use super::merge::Texts;
use super::node::{Content, Node, Supplier};
use super::object::{Step, Way};
use super::parse::Expression;

/// Splits a path at its dots, except those that are escaped or in brackets.
pub(crate) fn split(path: &str) -> Vec<String> {
    let mut parts: Vec<String> = Vec::new();
    let mut is_joined = false;
    for part in path.strip_prefix('.').unwrap_or(path).split('.') {
        match parts.last_mut() {
            Some(last) if last.ends_with('\\') => {
                last.pop();
                *last = format!("{last}.{part}");
            }
            Some(last) if last.starts_with('[') && !last.ends_with(']') => {
                *last = format!("{last}.{part}");
                is_joined = true;
            }
            _ => {
                parts.push(part.to_owned());
                is_joined = false;
            }
        }
        // Brackets around a key with dots only keep it together.
        if let Some(last) = parts
            .last_mut()
            .filter(|last| is_joined && last.ends_with(']') && !last.contains('='))
        {
            *last = last.trim_matches(['[', ']']).to_owned();
        }
    }
    parts
}

/// Parses `[key=value]`; the key is empty for a list of scalars.
fn condition(part: &str) -> Option<(&str, &str)> {
    part.strip_prefix('[')?.strip_suffix(']')?.split_once('=')
}

/// Returns the value that a condition is about.
fn tested<'n>(item: &'n Node, key: &str) -> Option<&'n Node> {
    if key.is_empty() {
        Some(item)
    } else {
        item.get(key)
    }
}

/// Finds the one value at a source path.
pub(crate) fn look_up<'n>(node: &'n Node, path: &[String]) -> Option<&'n Node> {
    path.iter().try_fold(node, |node, part| {
        if let Ok(at) = part.parse::<usize>() {
            return node.items()?.get(at);
        }
        match condition(part) {
            Some((key, value)) => {
                let mut items = node.items()?.iter();
                items.find(|item| {
                    tested(item, key)
                        .and_then(Node::text)
                        .is_some_and(|text| text == value)
                })
            }
            None if part == "-" => node.items()?.last(),
            None => node.get(part),
        }
    })
}

/// Finds the values at a target path.
pub(crate) struct Matcher<'m> {
    /// Whether missing fields are created. A new value is a null with the supplier `Synthesised`.
    pub(crate) create: bool,
    pub(crate) texts: &'m dyn Texts,
    pub(crate) found: Vec<Way>,
}

impl Matcher<'_> {
    pub(crate) fn find(
        &mut self,
        node: &mut Node,
        path: &[String],
        way: &mut Way,
    ) -> Result<(), String> {
        let Some((part, rest)) = path.split_first() else {
            self.found.push(way.clone());
            return Ok(());
        };
        let steps = match &mut node.content {
            Content::Sequence(items) => self.items(items, part, rest)?,
            Content::Mapping(_) if is_for_list(part) || part == "*" => {
                return Err(format!("{part} is not in a list"));
            }
            Content::Mapping(fields) => {
                if self.create && !fields.contains_key(part) {
                    fields.insert(part.clone(), empty_for(rest));
                }
                vec![Step::Key(part.clone())]
            }
            Content::Scalar(_) => {
                return Err(format!("{part} is inside a scalar, which is not supported"));
            }
        };
        for step in steps {
            if let Some(below) = super::field_spec::node_at(node, std::slice::from_ref(&step)) {
                way.push(step);
                self.find(below, rest, way)?;
                way.pop();
            }
        }
        Ok(())
    }

    /// Selects the items of a list, appending one if that is needed and allowed.
    fn items(
        &self,
        items: &mut Vec<Node>,
        part: &str,
        rest: &[String],
    ) -> Result<Vec<Step>, String> {
        if part == "*" {
            return Ok((0..items.len()).map(Step::Item).collect());
        }
        if let Ok(at) = part.parse::<usize>() {
            if self.create && at == items.len() {
                items.push(empty_for(rest));
            }
            return match at < items.len() {
                true => Ok(vec![Step::Item(at)]),
                false => Err(format!("the list has no item {at}")),
            };
        }
        let (key, pattern) =
            condition(part).ok_or_else(|| format!("{part} does not select an item of a list"))?;
        let expression = Expression::of_part(pattern)?;
        let matches = |item: &Node| {
            tested(item, key).is_some_and(|node| expression.is_match(&self.as_yaml(node)))
        };
        let found: Vec<Step> = (0..items.len())
            .filter(|at| matches(&items[*at]))
            .map(Step::Item)
            .collect();
        if !found.is_empty() || !self.create {
            return Ok(found);
        }
        let value = Node::scalar(pattern, Supplier::Synthesised);
        let item = match key {
            "" => value,
            key => Node {
                supplier: Supplier::Synthesised,
                content: Content::Mapping(BTreeMap::from([(key.to_owned(), value)])),
            },
        };
        if !matches(&item) || super::scalar::resolve(pattern) != yaml::Meaning::Text {
            return Err(format!("no item can be created for {part}"));
        }
        items.push(item);
        Ok(vec![Step::Item(items.len() - 1)])
    }

    /// Returns a scalar with its quotes, as kustomize matches it.
    fn as_yaml(&self, node: &Node) -> String {
        let text = node.text().unwrap_or_default();
        let first = match node.supplier.underlying() {
            Supplier::Document(site) | Supplier::Patch(site) => self.texts.text_from(*site).first(),
            _ => None,
        };
        match first.copied().map(char::from) {
            Some(quote @ ('"' | '\'')) => format!("{quote}{text}{quote}"),
            _ => text,
        }
    }
}

fn is_for_list(part: &str) -> bool {
    part.parse::<usize>().is_ok() || (part.starts_with('[') && part.ends_with(']'))
}

/// Returns the empty value in which the rest of a path can continue.
fn empty_for(rest: &[String]) -> Node {
    let content = match rest.first() {
        None => Content::Scalar(serde_json::Value::Null),
        Some(part) if is_for_list(part) => Content::Sequence(Vec::new()),
        Some(_) => Content::Mapping(BTreeMap::new()),
    };
    Node {
        supplier: Supplier::Synthesised,
        content,
    }
}
