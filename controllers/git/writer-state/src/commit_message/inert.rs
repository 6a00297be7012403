//! Keeps text from the cluster from acting on a Git host: no mention, issue reference, trailer or skipped CI.
//!
//! Code spans are not enough. Some hosts read keywords in them, and a squash turns a description into a commit message.

const ZERO_WIDTH_SPACE: char = '\u{200b}';
const MAX_CHARS: usize = 1000;

/// Returns the text on one line, with a zero-width space inside everything that a host would act on.
pub fn text(text: &str) -> String {
    let mut inert = String::new();
    for (at, c) in text.char_indices().take(MAX_CHARS) {
        inert.push(match c {
            '`' => '\'',
            '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}' => ' ',
            c if c.is_control() => ' ',
            c => c,
        });
        if acts(&text[..at], c, &text[at + c.len_utf8()..]) {
            inert.push(ZERO_WIDTH_SPACE);
        }
    }
    inert
}

/// Returns a value if it can be printed exactly, even on a line of its own.
pub(crate) fn value(value: Option<&str>) -> Option<&str> {
    value.filter(|it| text(it) == *it && !it.contains(": ") && !it.to_lowercase().contains("-by:"))
}

fn acts(before: &str, c: char, after: &str) -> bool {
    let is_word = |c: char| c.is_ascii_alphanumeric();
    let is_number = after.starts_with(|c: char| c.is_ascii_digit());
    let is_next = |word: &str| {
        after
            .get(..word.len())
            .is_some_and(|it| it.eq_ignore_ascii_case(word))
    };
    match c {
        // An address or a digest mentions nobody.
        '@' => !(before.ends_with(is_word) && after.starts_with(is_word)),
        '#' | '<' => true,
        '!' => is_number,
        // `[skip ci]` and its variants, but not the keys in a field's path.
        '[' => !after.trim_start_matches(is_word).starts_with(['=', '"']),
        '_' => is_next("ci*"),
        // The URL of an issue.
        '/' => is_number && before.contains("://") && before.ends_with(char::is_alphabetic),
        '-' if is_number => closes_by_key(before),
        '-' => is_next("checks:"),
        _ => false,
    }
}

/// Returns whether a number after this text and a hyphen closes an issue, as in `fixes GH-1` or `closes SHOP-1`.
fn closes_by_key(before: &str) -> bool {
    let lower = before.to_lowercase();
    let key = before.trim_end_matches(|c: char| c.is_ascii_digit() || c == '_');
    (key.ends_with(char::is_uppercase) || lower.ends_with("gh"))
        && ["clos", "fix", "resolv", "implement"]
            .iter()
            .any(|it| lower.contains(it))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_harmless_values_are_printed() {
        for harmless in [
            "ghcr.io/a/web:1.4",
            "jo@example.org",
            "http://10.0.0.1/v1",
            "UTF-8",
            "*/5 * * * *",
            r#"a[name="b"]"#,
        ] {
            assert_eq!(value(Some(harmless)), Some(harmless));
        }
        for acting in [
            "@all",
            "a@{id}",
            "fixes #1",
            "closes !1",
            "fixes gh-1",
            "Resolves SHOP2-1",
            "fix https://x/issues/1",
            "[skip ci]",
            "[ CI SKIP ]",
            "***NO_CI***",
            "skip-checks:true",
            "a\nb",
            "a`b",
            "<!--",
            "Co-authored-by:a",
            "Release-As: 2",
        ] {
            assert_eq!(value(Some(acting)), None);
        }
    }
}
