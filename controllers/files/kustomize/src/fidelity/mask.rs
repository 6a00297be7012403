//! Replaces live values that match a pattern in Git with what Git has, so that they count as unchanged.

use std::collections::BTreeMap;

use serde_json::Value;

use super::pattern::{Segment, matches, of_template};
use super::references::References;
use super::tokens::{loses_token, positions};
use crate::node::{Content, Derivation, Node, PieceSource};
use yaml::same;

/// The places of a value that are patterns.
enum Mask {
    /// The patterns of one value, of which one has to match.
    Leaf(Vec<Vec<Segment>>),
    /// A string with tokens. It is a pattern only if the live value lacks one of them.
    Template(References, Vec<Segment>),
    Fields(BTreeMap<String, Self>),
    Items(BTreeMap<usize, Self>),
}

/// Whether a document has a `${…}` or a reference to a secret in one of its values.
pub fn has_tokens(held: &Value) -> bool {
    Mask::of_value(References::of(held), held).is_some()
}

/// Keeps the tokens of a document wherever the live value matches them.
pub fn keep_tokens(held: &Value, live: &mut Value) {
    if let Some(mask) = Mask::of_value(References::of(held), held) {
        mask.keep(held, live);
    }
}

/// Keeps the content hashes and unknown values of a rendered object wherever the live value matches them.
pub fn keep_derived(rendered: &Node, live: &mut Value) {
    keep_rendered(rendered, live, false);
}

/// Like [`keep_derived`], and for tokens too if asked.
pub fn keep_rendered(rendered: &Node, live: &mut Value, with_tokens: bool) {
    let references = with_tokens.then(|| References::of(&rendered.to_value()));
    if let Some(mask) = Mask::of_node(rendered, references) {
        mask.keep(&rendered.to_value(), live);
    }
}

/// Like [`keep_derived`], but a value that the build cannot know stays the live one.
pub fn keep_known(rendered: &Node, live: &mut Value) {
    if let Some(mut mask) = Mask::of_node(rendered, None) {
        mask.spare_unknown();
        mask.keep(&rendered.to_value(), live);
    }
}

impl Mask {
    fn spare_unknown(&mut self) {
        match self {
            Self::Leaf(patterns) => patterns.retain(|it| !it.contains(&Segment::Any)),
            Self::Template(..) => {}
            Self::Fields(masks) => masks.values_mut().for_each(Self::spare_unknown),
            Self::Items(masks) => masks.values_mut().for_each(Self::spare_unknown),
        }
    }

    fn of_value(references: References, value: &Value) -> Option<Self> {
        let below = |value| Self::of_value(references, value);
        match value {
            Value::String(text) => (!positions(references, text).is_empty())
                .then(|| Self::Template(references, of_template(references, text))),
            Value::Array(items) => Self::of_items(items.iter().map(below)),
            Value::Object(fields) => {
                Self::of_fields(fields.iter().map(|(key, it)| (key, below(it))))
            }
            Value::Null | Value::Bool(_) | Value::Number(_) => None,
        }
    }

    /// Tokens are patterns only if `with_tokens` is set.
    fn of_node(node: &Node, with_tokens: Option<References>) -> Option<Self> {
        if let Some(patterns) = patterns(node, with_tokens) {
            return Some(Self::Leaf(patterns));
        }
        let below = |node| Self::of_node(node, with_tokens);
        match &node.content {
            Content::Scalar(value) => Self::of_value(with_tokens?, value),
            Content::Sequence(items) => Self::of_items(items.iter().map(below)),
            Content::Mapping(fields) => {
                Self::of_fields(fields.iter().map(|(key, it)| (key, below(it))))
            }
        }
    }

    fn of_items(masks: impl Iterator<Item = Option<Self>>) -> Option<Self> {
        let masks: BTreeMap<_, _> = masks
            .enumerate()
            .filter_map(|(at, mask)| Some((at, mask?)))
            .collect();
        (!masks.is_empty()).then_some(Self::Items(masks))
    }

    fn of_fields<'k>(masks: impl Iterator<Item = (&'k String, Option<Self>)>) -> Option<Self> {
        let masks = masks.filter_map(|(key, mask)| mask.map(|mask| (key.clone(), mask)));
        let masks: BTreeMap<_, _> = masks.collect();
        (!masks.is_empty()).then_some(Self::Fields(masks))
    }

    /// Copies the held value of each pattern that matches into the live one. Returns whether all match.
    fn keep(&self, held: &Value, live: &mut Value) -> bool {
        let is_match = match self {
            Self::Leaf(patterns) => {
                same(held, live) || patterns.iter().any(|pattern| matches(pattern, live))
            }
            Self::Template(references, pattern) => {
                let [held, text] = [held, &*live].map(|it| it.as_str().unwrap_or_default());
                if !loses_token(*references, held, text) {
                    return true;
                }
                matches(pattern, live)
            }
            Self::Fields(masks) => {
                let mut keep = |(key, mask): (&String, &Self)| {
                    live.get_mut(key)
                        .is_some_and(|live| mask.keep(&held[key], live))
                };
                return masks.iter().filter(|field| !keep(*field)).count() == 0;
            }
            Self::Items(masks) => {
                let lists = held.as_array().zip(live.as_array_mut());
                return lists.is_some_and(|(held, live)| keep_items(masks, held, live));
            }
        };
        if is_match {
            live.clone_from(held);
        }
        is_match
    }

    /// Whether a live item can be a held one, and if so whether they are then equal.
    fn fit(&self, held: &Value, live: &Value) -> Option<bool> {
        let name = held.get("name").filter(|name| name.is_string());
        let is_pattern = matches!(self, Self::Fields(masks) if masks.contains_key("name"));
        if name.is_some() && !is_pattern && name != live.get("name") {
            return None;
        }
        let mut live = live.clone();
        let all_match = self.keep(held, &mut live);
        let fits = name.map_or(all_match, |name| live.get("name") == Some(name));
        fits.then(|| same(held, &live))
    }
}

/// Returns the patterns of a derived value, if more than one text stands for it.
fn patterns(node: &Node, with_tokens: Option<References>) -> Option<Vec<Vec<Segment>>> {
    let derived = node.derived()?;
    let text = |text: &str| match with_tokens {
        Some(references) => of_template(references, text),
        None => vec![Segment::Text(text.to_owned())],
    };
    let mut patterns = Vec::new();
    if let Derivation::Reference { aliases, .. } = &derived.by {
        for alias in aliases {
            patterns.push(text(&alias.name));
            if alias.may_be_hashed {
                patterns.push([text(&alias.name), text("-"), vec![Segment::Hash]].concat());
            }
        }
    }
    let mut pieces = derived.pieces.iter();
    if patterns.is_empty()
        && !pieces.any(|it| matches!(it.source, PieceSource::Hash | PieceSource::Unknown))
    {
        return None;
    }
    let own = derived.pieces.iter().flat_map(|piece| match piece.source {
        PieceSource::Hash => vec![Segment::Hash],
        PieceSource::Unknown => vec![Segment::Any],
        PieceSource::Input(_) | PieceSource::Fixed | PieceSource::Secret => text(&piece.text),
    });
    patterns.push(own.collect());
    Some(patterns)
}

/// Keeps the patterns of those items whose live counterpart is beyond doubt. A wrong guess would write a substituted
/// value as if it were a new item.
fn keep_items(masks: &BTreeMap<usize, Mask>, held: &[Value], live: &mut [Value]) -> bool {
    let mut is_free = vec![true; live.len()];
    let mut moved = Vec::new();
    for (at, item) in held
        .iter()
        .enumerate()
        .filter(|(at, _)| !masks.contains_key(at))
    {
        match live.get(at).filter(|live| same(item, live)) {
            Some(_) => is_free[at] = false,
            None => moved.push(item),
        }
    }
    for item in moved {
        if let Some(at) = (0..live.len()).find(|at| is_free[*at] && same(item, &live[*at])) {
            is_free[at] = false;
        }
    }
    let mut all_match = true;
    for (at, mask) in masks {
        let free = (0..live.len()).filter(|other| is_free[*other]);
        let mut fitting: Vec<(usize, bool)> = free
            .filter_map(|other| Some((other, mask.fit(&held[*at], &live[other])?)))
            .collect();
        if fitting.iter().any(|(_, is_equal)| *is_equal) {
            fitting.retain(|(_, is_equal)| *is_equal);
        }
        let is_in_place = held.len() == live.len()
            && fitting.iter().any(|(other, _)| other == at)
            && fitting.iter().all(|(other, _)| masks.contains_key(other));
        let counterpart = match fitting[..] {
            [(only, _)] => only,
            _ if is_in_place => *at,
            _ => {
                all_match = false;
                continue;
            }
        };
        is_free[counterpart] = false;
        all_match &= mask.keep(&held[*at], &mut live[counterpart]);
    }
    all_match
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn kept(held: Value, mut live: Value) -> Value {
        keep_tokens(&held, &mut live);
        live
    }

    #[test]
    fn a_token_stays_in_a_list_that_changes_around_it() {
        assert_eq!(
            kept(json!(["--a=${A}", "--b"]), json!(["--new", "--b", "--a=1"])),
            json!(["--new", "--b", "--a=${A}"])
        );
        assert_eq!(
            kept(json!(["${A}", "${B}"]), json!([1, "b"])),
            json!(["${A}", "${B}"])
        );
        assert_eq!(
            kept(
                json!([{"name": "a", "value": "${A}"}]),
                json!([{"name": "new", "value": "n"}, {"name": "a", "value": "1", "more": 2}])
            ),
            json!([{"name": "new", "value": "n"}, {"name": "a", "value": "${A}", "more": 2}])
        );
    }

    #[test]
    fn an_item_that_may_be_either_of_two_is_not_guessed() {
        for (held, live) in [
            (json!(["${A}"]), json!(["new", "secret"])),
            (json!(["${A}", "x"]), json!(["y", "secret"])),
        ] {
            assert_eq!(kept(held, live.clone()), live);
        }
    }

    #[test]
    fn a_token_that_is_live_literally_is_no_pattern() {
        assert_eq!(
            kept(json!("echo ${HOME}"), json!("echo ${HOME} more")),
            json!("echo ${HOME} more")
        );
    }
}
