//! Proposes the lines that may give a changed value of a document. A bad guess only costs a render.
//!
//! There are two kinds: a scalar that has the old value or a part of it, and a map that the document contains.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use manifests::text_check::scalars;
use serde_json::{Value, json};

use crate::path::{Change, Step, below, get, nested};
use crate::source::{Source, is_pattern};
use crate::text::{carry, text_of, typed_like};

/// What a word is worth that is the name of the document, a part of that, or any of its values.
const NAME: usize = 8;
const PART_OF_NAME: usize = 4;
const VALUE: usize = 1;

/// The document whose line is looked for.
pub(crate) struct Subject<'a> {
    document: &'a Value,
    values: BTreeSet<String>,
    /// The names of the other documents from the same files.
    siblings: &'a BTreeSet<String>,
}

/// A new value for one place of a source.
#[derive(Clone)]
pub(crate) struct Guess {
    pub(crate) source: usize,
    pub(crate) document: usize,
    pub(crate) path: Vec<Step>,
    pub(crate) new: Option<Value>,
    /// How close it is to the document's name, and how well its surroundings fit.
    rank: (usize, usize),
}

/// Each best first.
#[derive(Default)]
pub(crate) struct Guesses {
    pub(crate) lines: Vec<Guess>,
    pub(crate) maps: Vec<Guess>,
}

/// A value in a source.
struct Node<'n> {
    source: usize,
    document: usize,
    path: Vec<Step>,
    value: &'n Value,
    closeness: usize,
    takes_keys: bool,
}

impl Guess {
    pub(crate) fn as_removal(&self) -> Self {
        Self {
            new: None,
            ..self.clone()
        }
    }
}

impl Node<'_> {
    fn guess(&self, rest: &[Step], new: Option<Value>, fit: usize) -> Guess {
        Guess {
            source: self.source,
            document: self.document,
            path: [&self.path, rest].concat(),
            new,
            rank: (self.closeness, fit),
        }
    }
}

impl<'a> Subject<'a> {
    pub(crate) fn new(document: &'a Value, siblings: &'a BTreeSet<String>) -> Self {
        Self {
            document,
            values: scalars(document).into_iter().collect(),
            siblings,
        }
    }

    fn worth(&self, word: &str) -> usize {
        let (metadata, spec) = (&self.document["metadata"], &self.document["spec"]);
        let has_word = |text: &Value| {
            let text = text.as_str().unwrap_or_default();
            format!("-{text}-").contains(&format!("-{word}-"))
        };
        if metadata["name"] == word {
            NAME
        } else if has_word(&metadata["name"]) || spec["destination"]["namespace"] == word {
            PART_OF_NAME
        } else {
            VALUE * usize::from(self.values.contains(word))
        }
    }

    /// Whether a file is named after another document only.
    pub(crate) fn is_foreign(&self, file: &model::RepoPath) -> bool {
        let stem = file.file_name().split('.').next().unwrap_or_default();
        self.siblings.contains(stem)
            && self.worth(stem) == 0
            && !file.as_str().contains("templates/")
    }

    pub(crate) fn guesses(&self, sources: &[Source], change: &Change) -> Guesses {
        let mut guesses = Guesses::default();
        for (at, source) in sources.iter().enumerate() {
            let parts = source.file.as_str().split('/');
            let words = parts.map(|it| it.split('.').next().unwrap_or_default());
            let closeness = words.map(|it| self.worth(it)).sum();
            for (index, document) in source.documents.iter().enumerate() {
                let node = Node {
                    source: at,
                    document: index,
                    path: Vec::new(),
                    value: &document.value,
                    closeness,
                    takes_keys: !document.is_line,
                };
                self.visit(node, false, change, &mut guesses);
            }
        }
        for list in [&mut guesses.lines, &mut guesses.maps] {
            list.sort_by_key(|guess| Reverse(guess.rank));
        }
        guesses
    }

    /// `is_own` says that a map around the node has the document's name.
    fn visit(&self, mut node: Node<'_>, mut is_own: bool, change: &Change, guesses: &mut Guesses) {
        if let Value::Object(fields) = node.value {
            let name = node.value["name"]
                .as_str()
                .or(node.value["metadata"]["name"].as_str());
            if !is_own
                && name.is_some_and(|it| self.siblings.contains(it) && self.worth(it) != NAME)
            {
                return;
            }
            let words = fields.values().filter_map(Value::as_str).chain(name);
            let worth = words.map(|it| self.worth(it)).max().unwrap_or_default();
            if !is_own && worth > VALUE {
                (node.closeness, is_own) = (node.closeness + worth, true);
            }
        }
        guesses.lines.extend(line_guess(&node, change));
        if node.takes_keys {
            let (path, new) = innermost(change);
            guesses
                .maps
                .extend(self.map_guesses(&node, &path, new.as_ref()));
            // Without its only value, a map stays as `{}` unless it is marked as ours.
            let removes_map = new.is_none() && path != change.path;
            if removes_map {
                guesses
                    .maps
                    .extend(self.map_guesses(&node, &change.path, None));
            }
        }

        let inner = nested(node.value);
        let children: Vec<(Step, &Value)> = match node.value {
            Value::Object(fields) => fields
                .iter()
                .map(|(key, it)| (Step::Key(key.clone()), it))
                .collect(),
            Value::Array(items) => items
                .iter()
                .enumerate()
                .map(|(at, it)| (Step::Item(at), it))
                .collect(),
            _ => inner.iter().map(|it| (Step::Text, it)).collect(),
        };
        for (step, value) in children {
            let key = step.key().filter(|_| !is_own);
            let worth = key.map(|it| self.worth(it)).filter(|it| *it > VALUE);
            if worth != Some(NAME) && key.is_some_and(|it| self.siblings.contains(it)) {
                continue;
            }
            let child = Node {
                closeness: node.closeness + worth.unwrap_or_default(),
                path: below(&node.path, step),
                value,
                ..node
            };
            self.visit(child, is_own || worth.is_some(), change, guesses);
        }
    }

    /// Takes a map for each map above the changed path that contains it.
    fn map_guesses(&self, node: &Node<'_>, path: &[Step], new: Option<&Value>) -> Vec<Guess> {
        let is_empty = node.value.is_null() || *node.value == json!({});
        if !node.value.is_object() && !is_empty {
            return Vec::new();
        }
        let own_key = node.path.last().and_then(Step::key);

        let mut guesses = Vec::new();
        for depth in 0..path.len() {
            let (outer, rest) = path.split_at(depth);
            let around = get(self.document, outer).unwrap_or_default();
            let (same, different) = likeness(node.value, &around);
            let outer_key = outer.last().and_then(Step::key);
            let has_same_key = own_key.is_some() && own_key == outer_key;
            // An empty map shows nothing, so its key or its place has to.
            let is_for_values = outer_key == Some("valuesObject") && node.closeness >= PART_OF_NAME;
            let fits = match is_empty {
                true => has_same_key || is_for_values,
                false => same > 0 && different * 4 <= same,
            };
            if fits && rest[0].key().is_some() && !hides_values_text(node.value, rest) {
                let fit = 2 * same + usize::from(has_same_key);
                let places = self.places_in(node.value, (outer, rest), new);
                guesses.extend(
                    places
                        .into_iter()
                        .map(|(rest, new)| node.guess(&rest, new, fit)),
                );
            }
        }
        guesses
    }

    /// Returns the ways to make a change at `rest`, in a map that stands for the one at `outer`.
    fn places_in(
        &self,
        map: &Value,
        (outer, rest): (&[Step], &[Step]),
        new: Option<&Value>,
    ) -> Vec<(Vec<Step>, Option<Value>)> {
        let old = get(self.document, &[outer, rest].concat());
        let Some(missing) = (1..=rest.len()).find(|end| get(map, &rest[..*end]).is_none()) else {
            let held = get(map, rest).unwrap_or_default();
            return vec![(
                rest.to_vec(),
                new.map(|new| rebase(&held, old.as_deref(), new)),
            )];
        };

        let mut places = Vec::new();
        if new.is_some() && rest[missing - 1..].iter().all(|it| it.key().is_some()) {
            places.push((rest.to_vec(), new.cloned()));
        }
        // A list is replaced whole, and so is a map whose key a template prints twice.
        let (above, inside) = rest.split_at(missing);
        if let Some(whole) =
            get(self.document, &[outer, above].concat()).filter(|_| !inside.is_empty())
        {
            let mut whole = whole.into_owned();
            if crate::path::set(&mut whole, inside, new).is_some() {
                places.push((above.to_vec(), Some(whole)));
            }
        }
        places
    }
}

/// Whether a path leads to a `valuesObject` beside `values`, which Argo CD would then ignore.
fn hides_values_text(map: &Value, path: &[Step]) -> bool {
    let position = path.iter().position(|it| it.key() == Some("valuesObject"));
    let helm = position.and_then(|at| get(map, &path[..at]));
    helm.is_some_and(|it| it.get("values").is_some() && it.get("valuesObject").is_none())
}

/// Follows a new or removed map to its only value, because a source may have some of the keys on the way.
fn innermost(change: &Change) -> (Vec<Step>, Option<Value>) {
    let (mut path, mut value) = (
        change.path.clone(),
        change.new.as_ref().or(change.old.as_ref()),
    );
    while change.old.is_some() != change.new.is_some()
        && let Some(Value::Object(fields)) = value
        && let Some((key, inner)) = fields.iter().next().filter(|_| fields.len() == 1)
    {
        path.push(Step::Key(key.clone()));
        value = Some(inner);
    }
    (path, value.filter(|_| change.new.is_some()).cloned())
}

fn line_guess(node: &Node<'_>, change: &Change) -> Option<Guess> {
    let (old, new) = change.old.as_ref().zip(change.new.as_ref())?;
    let keys = node.path.iter().rev().filter_map(Step::key);
    let same_keys = keys
        .zip(change.keys().rev())
        .take_while(|(a, b)| a == b)
        .count();
    let (value, is_whole) = if yaml::same(node.value, old) {
        (new.clone(), true)
    } else {
        let [held, old, new] = [node.value, old, new].map(text_of);
        let (held, old) = held.zip(old)?;
        // The document in such a text is visited too.
        if nested(node.value).is_some() && !old.contains('\n') {
            return None;
        }
        (
            typed_like(node.value, &carry(&held, &old, &new?)?),
            held == old,
        )
    };
    let length = node.value.to_string().len().min(old.to_string().len());
    let fit = 1000 * same_keys + 500 * usize::from(is_whole) + length.min(499);
    Some(node.guess(&[], Some(value), fit))
}

/// Counts the values of a source that a document has too, and those that it has not. A pattern is neither.
fn likeness(held: &Value, rendered: &Value) -> (usize, usize) {
    let sum = |all: &mut dyn Iterator<Item = (usize, usize)>| {
        all.fold((0, 0), |sum, it| (sum.0 + it.0, sum.1 + it.1))
    };
    match held {
        Value::Object(fields) => {
            sum(&mut fields.iter().map(|(key, it)| likeness(it, &rendered[key])))
        }
        Value::Array(items) => sum(&mut items
            .iter()
            .enumerate()
            .map(|(at, it)| likeness(it, &rendered[at]))),
        Value::Null => (0, 0),
        _ if yaml::same(held, rendered) => (1, 0),
        Value::String(text) if is_pattern(text) => (0, 0),
        _ => (0, 1),
    }
}

/// Returns a new list with the source's own text for the items that stay.
fn rebase(held: &Value, old: Option<&Value>, new: &Value) -> Value {
    let (Value::Array(held), Some(Value::Array(old)), Value::Array(items)) = (held, old, new)
    else {
        return new.clone();
    };
    let written = |item: &Value| {
        let position = old.iter().position(|it| it == item);
        let own = position.filter(|_| held.len() == old.len());
        own.map_or(item, |at| &held[at]).clone()
    };
    items.iter().map(written).collect()
}
