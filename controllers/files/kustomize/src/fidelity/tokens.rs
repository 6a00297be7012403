//! Compares the substitution tokens of a document with the live object.

use std::collections::BTreeMap;
use std::ops::Range;

use serde_json::Value;

use super::references::References;
use yaml::{NodePath, Way};

/// A token whose field is different or missing in the live object.
#[derive(Debug, Clone, PartialEq)]
pub struct Divergence<'a> {
    /// The field of the document.
    pub field: NodePath,
    /// The value in the document.
    pub held: &'a Value,
    /// The value in the live object.
    pub live: Option<&'a Value>,
    /// The outermost ancestor field that the live object lacks, if it has no value.
    pub missing: Option<NodePath>,
    /// Whether a reference to a secret is lost.
    pub is_reference: bool,
    /// Whether a `${…}` is lost.
    pub is_variable: bool,
}

/// Returns the tokens of a document that the live object does not hold literally, in the order of the fields.
pub fn divergences<'a>(document: &'a Value, live: &'a Value) -> Vec<Divergence<'a>> {
    let mut found = Vec::new();
    let (references, way) = (References::of(document), Way::default());
    compare(references, (document, Some(live)), way, None, &mut found);
    found
}

fn compare<'a>(
    references: References,
    (held, live): (&'a Value, Option<&'a Value>),
    way: Way<'_>,
    missing: Option<Way<'_>>,
    found: &mut Vec<Divergence<'a>>,
) {
    let missing = missing.or(live.is_none().then_some(way));
    match held {
        Value::String(text) => {
            let live_text = live.and_then(Value::as_str).unwrap_or_default();
            if loses_token(references, text, live_text) {
                let field = way.path();
                let missing = missing.map(|way| way.path());
                found.push(Divergence {
                    field,
                    held,
                    live,
                    missing,
                    is_reference: loses_reference(references, text, live_text),
                    is_variable: loses_variable(text, live_text),
                });
            }
        }
        Value::Array(items) => {
            let live = live
                .and_then(Value::as_array)
                .map_or(&[][..], Vec::as_slice);
            // By their key where the items have one, and by alignment otherwise.
            let counterparts = yaml::counterparts(live, items);
            for (index, (item, counterpart)) in items.iter().zip(counterparts).enumerate() {
                let live = counterpart.and_then(|at| live.get(at));
                compare(references, (item, live), way.item(index), missing, found);
            }
        }
        Value::Object(map) => {
            for (key, held) in map {
                let way = way.key(key);
                let live = live.and_then(|live| live.get(key));
                if !tokens(key).is_empty() && live.is_none() {
                    let field = way.path();
                    let missing = Some(missing.unwrap_or(way).path());
                    found.push(Divergence {
                        field,
                        held,
                        live,
                        missing,
                        is_reference: false,
                        is_variable: true,
                    });
                } else {
                    compare(references, (held, live), way, missing, found);
                }
            }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}

/// Whether the live text lacks a token of the document's.
pub(super) fn loses_token(references: References, held: &str, live: &str) -> bool {
    held != live && (loses_variable(held, live) || loses_reference(references, held, live))
}

/// One reference may replace another: many injectors leave the reference in the object, where users edit it.
fn loses_reference(references: References, held: &str, live: &str) -> bool {
    references.positions(held).len() > references.positions(live).len()
}

/// Whether a `${…}` occurs less often in the live text than in the document's.
fn loses_variable(held: &str, live: &str) -> bool {
    let held = tokens(held);
    if held.is_empty() {
        return false;
    }
    let live = tokens(live);
    held.iter()
        .any(|(token, count)| live.get(token).is_none_or(|left| left < count))
}

/// Whether a text contains a `${…}`.
pub fn has_variable(text: &str) -> bool {
    variables(text).next().is_some()
}

/// Returns the name in the first `${…}` of a text, without its default.
pub fn first_variable(text: &str) -> Option<&str> {
    let token = text[variables(text).next()?].strip_prefix("${")?;
    let mut parts = token.split(|letter: char| !letter.is_alphanumeric() && letter != '_');
    parts.next().filter(|name| !name.is_empty())
}

/// Whether a document has a reference to a secret that the live object lacks.
pub fn has_reference(document: &Value, live: &Value) -> bool {
    divergences(document, live).iter().any(|it| it.is_reference)
}

/// Whether a field of a document contains a `${…}` or a reference to a secret.
pub fn has_token_at(document: &Value, field: &model::FieldPath) -> bool {
    let mut found = Vec::new();
    if let Some(held) = field.get(document) {
        compare(
            References::of(document),
            (held, None),
            Way::default(),
            None,
            &mut found,
        );
    }
    !found.is_empty()
}

/// Returns the tokens of a text in order. Of two that overlap, the first one counts.
pub(super) fn positions(references: References, text: &str) -> Vec<Range<usize>> {
    let mut all = references.positions(text);
    all.extend(variables(text));
    all.sort_by_key(|range| range.start);
    all.dedup_by(|later, earlier| later.start < earlier.end);
    all
}

fn tokens(text: &str) -> BTreeMap<&str, usize> {
    let mut counts = BTreeMap::new();
    for range in variables(text) {
        *counts.entry(&text[range]).or_default() += 1;
    }
    counts
}

/// Finds each `${…}` without nested braces. `$(…)` is not a token: Kubernetes expands it itself. Leading dollar signs
/// are part of a token, because an applier turns `$${X}` into `${X}`.
fn variables(text: &str) -> impl Iterator<Item = Range<usize>> {
    text.match_indices("${").filter_map(|(at, _)| {
        let inside = at + 2;
        let end = inside + text[inside..].find(['{', '}'])?;
        let start = text[..at].trim_end_matches('$').len();
        text[end..].starts_with('}').then_some(start..end + 1)
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn fields(document: Value, live: Value) -> Vec<String> {
        divergences(&document, &live)
            .into_iter()
            .map(|divergence| divergence.field.to_string())
            .collect()
    }

    #[test]
    fn a_token_that_is_not_literally_live_diverges() {
        assert_eq!(
            fields(
                json!({"data": {"host": "a.${DOMAIN}", "b": "${X}"}}),
                json!({"data": {"host": "a.example.com"}})
            ),
            ["data.b", "data.host"]
        );
        assert_eq!(
            fields(
                json!({"spec": {"replicas": "${COUNT}"}}),
                json!({"spec": {"replicas": 3}})
            ),
            ["spec.replicas"]
        );
        assert_eq!(
            fields(
                json!({"metadata": {"labels": {"app.kubernetes.io/name": "${NAME}"}}}),
                json!({})
            ),
            ["metadata.labels[\"app.kubernetes.io/name\"]"]
        );
    }

    #[test]
    fn a_literal_token_and_other_expansions_do_not() {
        for text in ["${X}", "$(HOME)", "$X", "${", "${a{b}", "$ {x}"] {
            let same = json!({"data": {"a": text}});
            assert_eq!(fields(same.clone(), same), [""; 0]);
        }
        for text in ["$(HOME)", "$X", "${", "${a{b}", "$ {x}"] {
            let other = json!({"data": {"a": "other"}});
            assert_eq!(fields(json!({"data": {"a": text}}), other), [""; 0]);
        }
    }

    #[test]
    fn the_text_around_a_literal_token_may_change() {
        for (held, live, diverges) in [
            ("echo ${HOME}\nsleep 1", "echo ${HOME}\nsleep 2", false),
            ("${A} ${B}", "${B} ${A} ${A} ${C}", false),
            ("${A} ${A}", "${A} a", true),
            ("${A} ${B}", "${A} ${A}", true),
            ("echo $${HOME}", "echo ${HOME}", true),
        ] {
            let of = |text: &str| json!({"a": text, "args": ["-c", text]});
            let expected: &[&str] = if diverges { &["a", "args[1]"] } else { &[] };
            assert_eq!(fields(of(held), of(live)), expected, "{held}");
        }
    }

    #[test]
    fn a_reference_may_be_replaced_by_another_but_not_by_a_value() {
        let of = |text: &str| json!({"a": text});
        let held = || of("vault:kv/mail#password");
        assert_eq!(fields(held(), of("vault:kv/chat#password")), [""; 0]);
        assert_eq!(fields(held(), of("heron-41")), ["a"]);
        assert_eq!(
            fields(of("<path:a#u>:<path:a#p>"), of("<path:a#u>:heron")),
            ["a"]
        );
    }

    #[test]
    fn a_reference_is_noticed_beside_or_inside_a_variable() {
        for held in ["<path:a#p>@${HOST}", "db://${vault:kv/db#pw}@db"] {
            assert!(has_reference(&json!({"a": held}), &json!({"a": "heron"})));
        }
    }

    #[test]
    fn a_reference_that_a_container_resolves_is_plain_text_in_a_workload() {
        let of = |text: &str| json!({"kind": "Deployment", "a": text});
        assert_eq!(fields(of("vault:kv/mail#password"), of("off")), [""; 0]);
        assert_eq!(fields(of("<path:kv/mail#password>"), of("off")), ["a"]);
    }

    #[test]
    fn lists_are_compared_by_their_keys_and_otherwise_by_position() {
        let document =
            json!({"c": [{"name": "a", "image": "x:${TAG}"}, {"name": "b", "image": "y:1"}]});
        let turned =
            json!({"c": [{"name": "b", "image": "y:1"}, {"name": "a", "image": "x:${TAG}"}]});
        assert_eq!(fields(document.clone(), turned), [""; 0]);
        let filled = json!({"c": [{"name": "b", "image": "y:1"}, {"name": "a", "image": "x:1"}]});
        assert_eq!(fields(document, filled), ["c[0].image"]);
        assert_eq!(
            fields(json!({"args": ["a", "${B}"]}), json!({"args": ["a", "b"]})),
            ["args[1]"]
        );
        assert_eq!(
            fields(json!({"args": [["${B}"]]}), json!({"args": []})),
            ["args[0][0]"]
        );
    }
}
