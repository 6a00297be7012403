//! Paths in a document, also into a string that has YAML, and the changes between two documents.

use std::borrow::Cow;
use std::collections::BTreeSet;

use serde_json::{Map, Value};

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Step {
    Key(String),
    Item(usize),
    /// Into the document that a string has.
    Text,
}

impl Step {
    pub(crate) fn key(&self) -> Option<&str> {
        match self {
            Self::Key(key) => Some(key),
            Self::Item(_) | Self::Text => None,
        }
    }
}

/// One value that differs. A list that gains or loses items is one value.
#[derive(Clone, PartialEq)]
pub(crate) struct Change {
    pub(crate) path: Vec<Step>,
    pub(crate) old: Option<Value>,
    pub(crate) new: Option<Value>,
}

impl Change {
    pub(crate) fn keys(&self) -> impl DoubleEndedIterator<Item = &str> {
        self.path.iter().filter_map(Step::key)
    }

    pub(crate) fn is_made_in(&self, document: &Value) -> bool {
        match (get(document, &self.path), &self.new) {
            (Some(found), Some(new)) => yaml::same(&found, new),
            (found, new) => found.is_none() && new.is_none(),
        }
    }
}

pub(crate) fn below(path: &[Step], step: Step) -> Vec<Step> {
    [path, &[step]].concat()
}

pub(crate) fn changes(old: &Value, new: &Value) -> Vec<Change> {
    let mut found = Vec::new();
    compare(&[], Some(old), Some(new), &mut found);
    found
}

fn compare(path: &[Step], old: Option<&Value>, new: Option<&Value>, found: &mut Vec<Change>) {
    match (old, new) {
        (Some(old), Some(new)) if yaml::same(old, new) => {}
        (Some(Value::Object(old)), Some(Value::Object(new))) => {
            for key in BTreeSet::from_iter(old.keys().chain(new.keys())) {
                let path = below(path, Step::Key(key.clone()));
                compare(&path, old.get(key), new.get(key), found);
            }
        }
        (Some(Value::Array(old)), Some(Value::Array(new)))
            if old.len() == new.len()
                && old.iter().zip(new).all(|(a, b)| a["name"] == b["name"]) =>
        {
            for (at, (old, new)) in old.iter().zip(new).enumerate() {
                compare(&below(path, Step::Item(at)), Some(old), Some(new), found);
            }
        }
        _ => found.push(Change {
            path: path.to_vec(),
            old: old.cloned(),
            new: new.cloned(),
        }),
    }
}

/// Returns the map or list that a string has as its only document.
pub(crate) fn nested(value: &Value) -> Option<Value> {
    let text = value.as_str().filter(|it| it.contains('\n'))?;
    let [document] = <[Value; 1]>::try_from(yaml::values(text).ok()?).ok()?;
    (document.is_object() || document.is_array()).then_some(document)
}

pub(crate) fn get<'v>(root: &'v Value, path: &[Step]) -> Option<Cow<'v, Value>> {
    match path {
        [] => Some(Cow::Borrowed(root)),
        [Step::Key(key), rest @ ..] => get(root.get(key)?, rest),
        [Step::Item(at), rest @ ..] => get(root.get(*at)?, rest),
        [Step::Text, rest @ ..] => Some(Cow::Owned(get(&nested(root)?, rest)?.into_owned())),
    }
}

/// Sets or removes a value, and adds the maps above it. Returns `None` if something else is in the way.
pub(crate) fn set(root: &mut Value, path: &[Step], new: Option<&Value>) -> Option<()> {
    match path {
        [] => root.clone_from(new?),
        [Step::Key(key)] if new.is_none() => drop(root.as_object_mut()?.remove(key)),
        [Step::Key(key), rest @ ..] => {
            if root.is_null() {
                *root = Map::new().into();
            }
            let fields = root.as_object_mut()?;
            set(fields.entry(key).or_insert(Value::Null), rest, new)?;
        }
        [Step::Item(at), rest @ ..] => set(root.get_mut(*at)?, rest, new)?,
        [Step::Text, rest @ ..] => {
            let mut document = nested(root)?;
            set(&mut document, rest, new)?;
            *root = yaml::edit(root.as_str()?, &[(0, &document)]).ok()?.into();
        }
    }
    Some(())
}
