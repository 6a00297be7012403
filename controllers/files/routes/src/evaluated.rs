//! Recognizes the text that Helm, Flux, a set or a secret injector would evaluate.
//!
//! Nothing is escaped, because it is not known how many levels of templates a value passes.

use kustomize::fidelity::has_reference;
use manifests::text_check::all_text;
use serde_json::Value;

/// What opens an action, a token or an escape, each with what closes it.
const DELIMITERS: [(&str, &str); 4] = [("{{", "}}"), ("${", "}"), ("$$", ""), ("<<", ">>")];

pub(crate) const REASON: &str =
    "it has a new {{, ${, $$, << or reference to a secret, which a parent could evaluate";

/// Whether a change adds or alters something that would be evaluated.
pub fn has_new_action(old: &Value, new: &Value) -> bool {
    has_reference(new, old) || gains_action(&all_text(old), &all_text(new))
}

pub(crate) fn gains_action(old: &str, new: &str) -> bool {
    let mut known = actions(old);
    actions(new).into_iter().any(|action| {
        let position = known.iter().position(|it| *it == action);
        position.map(|at| known.swap_remove(at)).is_none()
    })
}

/// An action without an end runs to the end of its line.
fn actions(text: &str) -> Vec<&str> {
    let of_kind = |(open, close): (&'static str, &'static str)| {
        text.match_indices(open).map(move |(start, _)| {
            let rest = &text[start..];
            // `all_text` puts a NUL between two values.
            let line = rest.split(['\n', '\0']).next().unwrap_or(rest);
            let inner = &line[open.len()..];
            // A quote or a comment may hide the end.
            let end = match inner.contains(['"', '`', '*']) {
                true => inner
                    .rfind(close)
                    .filter(|_| !close.is_empty())
                    .or(inner.find(close)),
                false => inner.find(close),
            };
            end.map_or(line, |end| &line[..open.len() + end + close.len()])
        })
    };
    DELIMITERS.into_iter().flat_map(of_kind).collect()
}

/// Whether a value stays one piece of text wherever Flux, a template or a shell puts it.
pub(crate) fn is_plain_word(value: &str) -> bool {
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "._:/@+-".contains(letter);
    !value.is_empty() && value.chars().all(is_plain)
}
