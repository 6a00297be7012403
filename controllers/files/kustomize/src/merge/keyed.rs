//! Merges lists by merge key.
//!
//! Kustomize compares keys as strings, and its rules for elements that lack one of several keys (a port without a
//! protocol) are surprising: such an element of the base replaces the one of the patch. They are reproduced exactly,
//! because appliers apply what kustomize outputs.

use std::borrow::Cow;

use super::directive::DIRECTIVE;
use super::shape::{Fields, Shape};
use super::text::text;
use super::{MergeError, MergeProblem, Merger, PatchLayer, is_delete, is_empty};
use crate::node::{Content, Node};

/// The key values of an element as strings, in key order.
type Texts = Vec<String>;

/// Merge keys with the values to search for.
struct Wanted<'k> {
    keys: &'k [&'k str],
    texts: Texts,
}

impl Merger<'_> {
    /// Merges the elements of a patch into those of a base: the patch's first, then what else the base has.
    pub(super) fn keyed(
        &mut self,
        mut base: Vec<Node>,
        over: PatchLayer<'_>,
        keys: &[String],
        element: Option<&'static Fields>,
    ) -> Result<Vec<Node>, MergeError> {
        let patch: &[Node] = match over {
            PatchLayer::Patch(patch) => patch.items().unwrap_or_default(),
            PatchLayer::Nothing | PatchLayer::Itself => &[],
        };
        for element in patch.iter().chain(&base) {
            self.check_key(element, keys)?;
        }
        let mut looked_for = distinct(patch.iter().chain(&base), keys);
        if keys.len() > 1 {
            unify(&mut looked_for);
        }
        let used = used_keys(&looked_for, keys);
        let names: Vec<&str> = used.iter().map(|&at| keys[at].as_str()).collect();
        let mut merged = Vec::new();
        let mut patch = Cow::Borrowed(patch);
        for texts in looked_for {
            let wanted = Wanted {
                keys: &names,
                texts: used.iter().map(|&at| texts[at].clone()).collect(),
            };
            let found = wanted.find(&base);
            let patched = wanted.find(&patch);
            let over = match (over, patched) {
                (PatchLayer::Itself, _) => PatchLayer::Itself,
                (_, Some(at)) => PatchLayer::Patch(&patch[at]),
                (_, None) => PatchLayer::Nothing,
            };
            let before = found.map(|at| base[at].clone());
            let replaces = over.replaces();
            let result = self.walk(before, over, element.map(Shape::Object))?;
            let Some(result) = result.filter(|result| !is_empty(result)) else {
                wanted.remove(&mut base);
                // Kustomize consumes the directive, so an element that is found again is added.
                if let Some(at) = patched.filter(|at| is_delete(&patch[*at]))
                    && let Some(fields) = patch.to_mut()[at].fields_mut()
                {
                    fields.remove(DIRECTIVE);
                }
                continue;
            };
            if let Some(at) = found.filter(|_| !replaces) {
                base[at] = result.clone();
            }
            wanted.set(&mut merged, result);
        }
        for element in base {
            append(&mut merged, element, &names);
        }
        Ok(merged)
    }

    /// Refuses an element without a merge key, which kustomize would drop or merge into another one.
    fn check_key(&self, element: &Node, keys: &[String]) -> Result<(), MergeError> {
        let is_missing = |key: &String| match element.get(key) {
            Some(value) => value.is_null() || (keys.first() == Some(key) && text(value).is_empty()),
            None => keys.first() == Some(key),
        };
        let Some(key) = keys.iter().find(|key| is_missing(key)) else {
            return Ok(());
        };
        let problem = match element.get(DIRECTIVE) {
            Some(_) => MergeProblem::NotHonoured(DIRECTIVE.to_owned()),
            None => MergeProblem::NoKey(key.clone()),
        };
        Err(self.fail(element, problem))
    }
}

impl Wanted<'_> {
    /// Finds the first element that matches every non-empty key value.
    fn find(&self, elements: &[Node]) -> Option<usize> {
        let pairs = self.keys.iter().zip(&self.texts);
        let all_empty = self.texts.iter().all(String::is_empty);
        let pairs: Vec<_> = pairs
            .filter(|(_, wanted)| all_empty || !wanted.is_empty())
            .collect();
        elements.iter().position(|element| {
            let agrees = |key: &str, wanted: &str| {
                element.get(key).is_some_and(|value| text(value) == *wanted)
            };
            pairs.iter().all(|(key, wanted)| agrees(key, wanted))
        })
    }

    /// Whether an element has every key with the searched value; an empty value matches any. There may be fewer values
    /// than keys.
    fn covers(&self, element: &Node) -> bool {
        self.keys.iter().zip(&self.texts).all(|(key, wanted)| {
            element
                .get(key)
                .is_some_and(|value| wanted.is_empty() || text(value) == *wanted)
        })
    }

    /// Takes out the elements that are looked for.
    fn remove(&self, elements: &mut Vec<Node>) {
        elements.retain(|element| !self.covers(element));
    }

    /// Puts an element in the place of those that are looked for, or at the end.
    fn set(&self, elements: &mut Vec<Node>, element: Node) {
        let mut found = false;
        for present in elements.iter_mut().filter(|present| self.covers(present)) {
            *present = element.clone();
            found = true;
        }
        if !found {
            elements.push(element);
        }
    }
}

/// Puts an element of the base behind those that are merged, or in the place of the one that it became.
fn append(merged: &mut Vec<Node>, element: Node, keys: &[&str]) {
    let mut texts = Texts::new();
    for key in keys {
        match element.get(key) {
            Some(value) => texts.push(text(value)),
            None => merged.push(element.clone()),
        }
    }
    let wanted = Wanted { keys, texts };
    if keys.len() > 1 {
        wanted.remove(merged);
    }
    wanted.set(merged, element);
}

/// Returns the distinct key values of the elements.
fn distinct<'n>(elements: impl Iterator<Item = &'n Node>, keys: &[String]) -> Vec<Texts> {
    let mut found: Vec<Texts> = Vec::new();
    for element in elements {
        let texts: Texts = keys
            .iter()
            .map(|key| element.get(key).map(text).unwrap_or_default())
            .collect();
        if !found.contains(&texts) {
            found.push(texts);
        }
    }
    found
}

/// Unifies key values that differ only in a key that one of them lacks.
fn unify(found: &mut [Texts]) {
    for one in 0..found.len() {
        // The last match wins, as when a port without a protocol meets both TCP and UDP.
        let original = found[one].clone();
        for other in 0..found.len() {
            if let Some(joined) = joined(&original, &found[other]) {
                found[one].clone_from(&joined);
                found[other] = joined;
            }
        }
    }
}

fn joined(one: &[String], other: &[String]) -> Option<Texts> {
    let pairs = || one.iter().zip(other);
    let agree = pairs().all(|(a, b)| a == b || a.is_empty() || b.is_empty());
    let share = pairs().any(|(a, b)| a == b);
    let longer = |(a, b): (&String, &String)| if a.is_empty() { b.clone() } else { a.clone() };
    (agree && share).then(|| pairs().map(longer).collect())
}

/// Returns which keys any element has a text for, or all where none has.
fn used_keys(found: &[Texts], keys: &[String]) -> Vec<usize> {
    let is_used = |at: &usize| found.iter().any(|texts| !texts[*at].is_empty());
    let used: Vec<usize> = (0..keys.len()).filter(is_used).collect();
    if used.is_empty() {
        (0..keys.len()).collect()
    } else {
        used
    }
}

/// Merges two lists of scalars as sets: the patch's first, then the rest of the base.
pub(super) fn set(base: Vec<Node>, patch: &[Node]) -> Result<Vec<Node>, MergeProblem> {
    let mut merged: Vec<Node> = Vec::new();
    let from_base = base.iter().map(|element| (element, true));
    for (element, of_base) in patch
        .iter()
        .map(|element| (element, false))
        .chain(from_base)
    {
        if !matches!(element.content, Content::Scalar(_)) || element.is_null() {
            return Err(MergeProblem::Element);
        }
        let same = merged.iter_mut().find(|known| text(known) == text(element));
        match same {
            Some(known) if of_base => *known = element.clone(),
            Some(_) => {}
            None => merged.push(element.clone()),
        }
    }
    Ok(merged)
}
