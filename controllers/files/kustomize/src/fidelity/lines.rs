//! Carries the live edit of a multi-line string over to that string in Git, which still has its tokens.
//!
//! A token is a variable of Flux, or the reference of a secret injector.

use serde_json::Value;
use similar::{DiffTag, TextDiff};

use super::pattern::{matches, of_template};
use super::references::References;

/// Applies the live edit from `before` to `after` to `with_tokens`, a string field of `document`. The document's kind and
/// annotations decide which references are tokens.
///
/// `None` unless `before` is that string with values in place of tokens, line by line, and the edit leaves those lines alone.
pub fn edit_around_tokens(
    document: &Value,
    with_tokens: &str,
    [before, after]: [&str; 2],
) -> Option<String> {
    let [with_tokens, before, after] =
        [with_tokens, before, after].map(|it| Vec::from_iter(it.split_inclusive('\n')));
    let references = References::of(document);
    let gives = |(with_tokens, live): (&&str, &&str)| {
        with_tokens == live || matches(&of_template(references, with_tokens), &Value::from(*live))
    };
    if with_tokens == before
        || with_tokens.len() != before.len()
        || !with_tokens.iter().zip(&before).all(gives)
    {
        return None;
    }

    let mut text = String::new();
    for step in TextDiff::configure().diff_slices(&before, &after).ops() {
        let (old, new) = (step.old_range(), step.new_range());
        match step.tag() {
            DiffTag::Equal => text.extend(with_tokens[old].iter().copied()),
            _ if with_tokens[old.clone()] == before[old] => text.extend(after[new].iter().copied()),
            _ => return None,
        }
    }
    Some(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_lines_without_a_token_are_edited() {
        let (with_tokens, live) = ("host: ${HOST}\npool: 1\n", "host: db\npool: 1\n");
        for (before, after, expected) in [
            (
                live,
                "host: db\npool: 2\n",
                Some("host: ${HOST}\npool: 2\n"),
            ),
            (
                live,
                "log: all\nhost: db\n",
                Some("log: all\nhost: ${HOST}\n"),
            ),
            (live, "host: standby\npool: 2\n", None),
            (live, "pool: 1\n", None),
            // Git has changed a line, or a value has several.
            ("host: db\npool: 3\n", "host: db\npool: 2\n", None),
            (
                "host: one\ntwo\npool: 1\n",
                "host: one\ntwo\npool: 2\n",
                None,
            ),
        ] {
            let edited = edit_around_tokens(&Value::Null, with_tokens, [before, after]);
            assert_eq!(edited.as_deref(), expected, "{after}");
        }
    }
}
