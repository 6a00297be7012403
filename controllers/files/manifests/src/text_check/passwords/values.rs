//! Judges a value without its name.

use model::fields::MIN_SECRET_LENGTH;

const REFERENCE_PREFIXES: [&str; 17] = [
    "/",
    "./",
    "../",
    "~/",
    "<",
    "!env",
    "!secret ",
    "urn:",
    "$_",
    "ENC[",
    "arn:",
    "env:",
    "file:",
    "os.environ",
    "projects/",
    "ref+",
    "vault:",
];
/// Switches, and the sources of `passwd` in `nsswitch.conf`.
const FLAGS: [&str; 15] = [
    "auto", "compat", "files", "disabled", "enabled", "false", "no", "none", "null", "off", "on",
    "optional", "required", "true", "yes",
];
const FILE_ENDINGS: [&str; 10] = [
    ".conf", ".crt", ".jks", ".json", ".key", ".p12", ".pem", ".txt", ".yaml", ".yml",
];
/// Words of a value in capitals that asks to be replaced.
const INSTRUCTIONS: [&str; 12] = [
    "CHANGE",
    "HERE",
    "INSERT",
    "KEY",
    "PASS",
    "PASSWORD",
    "PLACEHOLDER",
    "REPLACE",
    "SECRET",
    "TOKEN",
    "VALUE",
    "YOUR",
];
/// The length of a short generated key.
const MIN_RANDOM_LENGTH: usize = 16;

/// Returns whether a value is a reference, a path, a flag, a duration or a small number. A URL or a file is searched instead.
pub(super) fn is_harmless(value: &str) -> bool {
    let is_amount = value.starts_with(char::is_numeric)
        && value
            .split(char::is_numeric)
            .all(|unit| ["", ".", "ms", "s", "m", "h", "d", "w", "y"].contains(&unit))
        && (value.len() <= 5 || value.ends_with(char::is_alphabetic));
    // Base64 can begin with a slash, and a password with a sign.
    let may_be_generated = value.contains(char::is_uppercase)
        && value.contains(char::is_numeric)
        && !value.contains([':', '.', ' ', '>', '_']);
    let is_reference = !may_be_generated
        && REFERENCE_PREFIXES
            .iter()
            .any(|prefix| value.starts_with(prefix));

    !value.contains(char::is_alphanumeric)
        || is_amount
        || is_reference
        || is_placeholder(value)
        || value.contains('\n')
        || value.contains("://")
        || value.starts_with("--")
        || value == "-1"
        || FLAGS.contains(&value.to_lowercase().as_str())
        || FILE_ENDINGS.iter().any(|ending| value.ends_with(ending))
}

/// Returns whether something else fills a value in.
pub(super) fn is_placeholder(value: &str) -> bool {
    let is_variable = |name: &str| {
        is_identifier(name) && (name == name.to_uppercase() || name.contains(['.', '_']))
    };
    let in_braces = value
        .strip_prefix('{')
        .map(|rest| rest.trim_end_matches('}'));
    let is_marked = ["__", "%", "@"]
        .iter()
        .filter_map(|mark| value.strip_prefix(mark)?.strip_suffix(mark))
        .any(is_variable);
    // As in `INSERT_TOKEN_HERE`.
    let is_instruction = value
        .chars()
        .all(|letter| letter.is_ascii_uppercase() || letter == '_')
        && (["CHANGEME", "REPLACEME", "SECRET"].contains(&value)
            || (value.contains('_') && value.split('_').any(|word| INSTRUCTIONS.contains(&word))));

    ["${", "$(", "{{"].iter().any(|start| value.contains(start))
        || value
            .strip_prefix('$')
            .or(in_braces)
            .is_some_and(is_variable)
        || is_marked
        || is_instruction
        || value == "%s"
}

/// Returns whether a value is generated, or is mixed as password rules demand.
pub(super) fn looks_like_credential(value: &str) -> bool {
    let has = |class: fn(char) -> bool| value.contains(class);
    let has_sign = value.contains(['!', '#', '%', '&', '*', '@', '^', '$']);
    let has_both_cases = has(char::is_lowercase) && has(char::is_uppercase);
    let is_mixed = has(char::is_numeric)
        && has(char::is_alphabetic)
        && (has_both_cases || has_sign)
        && !value.contains(['/', '(', '[', '{', '=']);

    value.len() >= MIN_SECRET_LENGTH
        && !has(char::is_whitespace)
        && !is_harmless(value)
        && (is_mixed || is_random(value))
}

/// Returns whether a value is a generated key and nothing else.
pub(super) fn is_one_random_word(value: &str) -> bool {
    let is_encoded = |letter: char| letter.is_ascii_alphanumeric() || "+/=_-".contains(letter);
    value.len() >= MIN_RANDOM_LENGTH && value.chars().all(is_encoded) && is_random(value)
}

/// Returns whether letters, digits and cases alternate more often than in names such as `k8s-oauth2-proxy`.
pub(super) fn is_random(value: &str) -> bool {
    let pairs = || value.as_bytes().windows(2).map(|pair| (pair[0], pair[1]));
    let digit_changes = pairs()
        .filter(|(one, next)| one.is_ascii_alphanumeric() && next.is_ascii_alphanumeric())
        .filter(|(one, next)| one.is_ascii_digit() != next.is_ascii_digit())
        .count();
    let case_changes = pairs()
        .filter(|(one, next)| one.is_ascii_lowercase() && next.is_ascii_uppercase())
        .count();

    let changes = digit_changes + case_changes;
    (digit_changes >= 4 && changes * 6 >= value.len())
        || (changes >= 5 && changes * 5 >= value.len())
}

/// Returns whether a value is a name, an address or a URL that nobody generated.
pub(super) fn is_plain(value: &str) -> bool {
    let is_usual = |letter: char| letter.is_ascii_alphanumeric() || "-_.:/".contains(letter);
    value.chars().all(is_usual) && !value.split(['.', ':', '/']).any(looks_like_credential)
}

pub(super) fn is_identifier(text: &str) -> bool {
    text.chars()
        .all(|letter| letter.is_ascii_alphanumeric() || "-_.".contains(letter))
}
