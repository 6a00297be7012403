//! Finds the credentials among the settings of a file, a script, a connection string or a URL's query.

use std::sync::LazyLock;

use regex::Regex;

use super::names::{is_credential, is_credential_option, may_be_credential, names_secret};
use super::values::{is_identifier, is_one_random_word, looks_like_credential};

/// A name with its separator, as in YAML, JSON, INI, a shell, an XML attribute or PHP.
static ASSIGNMENT: LazyLock<Regex> = LazyLock::new(|| {
    pattern(r#"((?:[a-z.]+/)?[A-Za-z_][\w.-]*)[\\"'\]]*([ \t]*(?:=>|:=|=|:)[ \t]*)"#)
});

/// Forms in which more than a separator lies between a name and its value.
static PAIRS: LazyLock<[Regex; 5]> = LazyLock::new(|| {
    [
        r"<([\w.:-]+)(?: [^<>]*)?>\s*(?:<!\[CDATA\[)?([^<>\s]+?)(?:\]\]>)?\s*</",
        r#"(?:name|key)="([\w.:-]+)"(?: value="|>)([^"<>\s]+)"#,
        r"<(?:name|key)>([\w.:-]+)</(?:name|key)>\s*<(?:value|string)>([^<>]+)<",
        r#"\bname"?: *["']?([\w.-]+)["']?,?\s*"?value"?: *["']?([^\s"']+)"#,
        r"([\w.-]+): [|>]-?\n[ \t]+([^\s:]+)(?:\n|$)",
    ]
    .map(pattern)
});

/// Compiles a pattern whose `\w` and `\b` know only ASCII, which keeps it small and fast.
pub(super) fn pattern(text: &str) -> Regex {
    let ascii = text
        .replace(r"\w", "[[:word:]]")
        .replace(r"\b", r"(?-u:\b)");
    Regex::new(&ascii).expect("a valid pattern")
}

/// Returns the name and the text of each credential.
pub(super) fn find(text: &str) -> Vec<(&str, &str)> {
    let pairs = PAIRS.iter().flat_map(|pair| pair.captures_iter(text));
    let pairs = pairs.map(|groups| groups.extract::<2>().1.into());
    let in_lines = text
        .lines()
        .flat_map(|line| assignments(line).chain(spaced(line)));

    let mut found = Vec::from_iter(
        in_lines
            .chain(pairs)
            .filter(|(name, value)| is_credential(name, value)),
    );
    found.dedup();
    found
}

fn assignments(line: &str) -> impl Iterator<Item = (&str, &str)> {
    ASSIGNMENT.captures_iter(line).filter_map(|groups| {
        let (name, separator) = (groups.get(1)?.as_str(), groups.get(2)?);
        let rest = &line[separator.end()..];
        // Compact JSON has no space after the colon.
        let separator = match separator.as_str() {
            ":" if line[..separator.start()].ends_with('"') => ": ",
            other => other,
        };
        let value = quoted(rest).or_else(|| unquoted(separator, rest))?;
        Some((name, value))
    })
}

fn quoted(text: &str) -> Option<&str> {
    let text = text.trim_start_matches('\\');
    let quote = text.chars().next().filter(|first| "\"'".contains(*first))?;
    let (value, _) = text[1..].split_once(quote)?;
    // Otherwise the quote has ended a string, as in `"token=" + token + "&"`.
    (!value.starts_with([' ', ',', ')', '+'])).then(|| value.trim_end_matches('\\'))
}

/// Returns the value at the start of a text, unless it is prose or code.
fn unquoted<'a>(separator: &str, rest: &'a str) -> Option<&'a str> {
    let until = |ends: &[char]| rest.split(ends).next();
    let value = match separator {
        "=" => until(&[' ', '\t', ';', '&', ',', '"', '\'', '<'])?,
        // Names such as ARNs have colons too.
        ":" => until(&[' ', '"', '\'']).filter(|value| is_one_random_word(value))?,
        _ => until(&[',', '"', '\''])?
            .split(" #")
            .next()?
            .trim_end_matches(['}', ';', ' ']),
    };

    // Lists and aliases are YAML's, and only code puts spaces around the sign before another name.
    let (is_yaml, is_code) = (separator.contains(':'), separator.contains(" = "));
    let is_call = value.ends_with([')', ']', '(', '['])
        || value.starts_with(['=', '`'])
        || (is_yaml && value.starts_with('['));
    let is_marked = value.starts_with('$') || (is_yaml && value.starts_with(['*', '&']));
    let is_other_name = is_code && value.contains(['.', '_']) && names_secret(value);
    let is_variable = is_identifier(value.trim_start_matches(['$', '*', '&']))
        && (is_marked || is_other_name)
        && !value.contains(char::is_numeric);
    (!value.contains(' ') && !is_call && !is_variable).then_some(value)
}

/// Returns the options with their arguments, and settings such as `requirepass VALUE`.
fn spaced(line: &str) -> impl Iterator<Item = (&str, &str)> {
    let words = line.split_whitespace();
    let words =
        Vec::from_iter(words.map(|word| word.trim_matches(['"', '\'', ';', ',', '(', ')'])));
    let is_directive = words.len() == 2;

    (1..words.len()).filter_map(move |at| {
        let (name, value) = (words[at - 1], words[at]);
        let is_long_option = name.starts_with("--") && is_credential_option(name);
        // Prose has these names too, so the value must stand out.
        let is_setting = || {
            let is_password = name.ends_with("pass") || name == "masterauth";
            is_identifier(name)
                && name.len() > 2
                && may_be_credential(name)
                && (looks_like_credential(value) || (is_directive && is_password))
        };
        (!value.starts_with('-') && (is_long_option || is_setting())).then_some((name, value))
    })
}
