//! Recognizes credentials by their key or their form.

use serde_json::Value;

/// The last word of a key whose value describes a credential, or says where it is.
const DESCRIPTIONS: &str = "age algorithm annotation audience backend claim class command config description dir directory driver duration \
    enabled encoding encryption endpoint engine env expiration expiry field file filename format header host id image interval issuer kind label \
    length lifetime limit location manager method mode mount name namespace param path pattern period policy port prefix project property provider \
    ref regex region role scheme scope second selector server service size source store strategy suffix template timeout tokenizer ttl type uri url user \
    username validity var version volume";
/// Words that make a key with `secret` name a Secret.
const REFERENCES: &str =
    "ca cert certificate credential existing external from pull ref reload ssl tls";
const REFERENCE_PREFIXES: [&str; 16] = [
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
    "ref+",
    "vault:",
];
const FLAGS: [&str; 13] = [
    "auto", "disabled", "enabled", "false", "no", "none", "null", "off", "on", "optional",
    "required", "true", "yes",
];
/// Fields with ciphertext, schemas, or the names of a Secret's keys.
const SKIPPED: [&str; 5] = [
    "encryptedData",
    "openAPIV3Schema",
    "secretKeys",
    "secretRef",
    "sops",
];

pub const WARNING: &str =
    "what looks like a credential, in plain text; move it into a Secret before you commit";
pub const REMEDY: &str =
    "put it into a Secret and refer to that; if it is no credential, commit it yourself";

/// Returns whether a key may be that of a credential.
pub fn names_secret(key: &str) -> bool {
    let key = key.to_lowercase().replace(['_', '-'], "");
    ["passw", "pwd", "secret", "token", "apikey"]
        .iter()
        .any(|word| key.contains(word))
}

/// Returns whether a change adds a credential. One that replaces or repeats a readable one does not count.
pub fn is_added(before: &Value, after: &Value) -> bool {
    !added(before, after).is_empty()
}

/// Returns the field and the text of each such credential.
pub fn added<'a>(before: &Value, after: &'a Value) -> Vec<(String, &'a str)> {
    let (known, found) = (find(before), find(after));
    let count = |all: &[(String, &str)], place: &str| {
        all.iter().filter(|(other, _)| other == place).count()
    };
    let added = found.iter().filter(|(place, text)| {
        known.iter().all(|(_, readable)| readable != text)
            && count(&found, place) > count(&known, place)
    });

    // After a space, a place has a part of the value.
    added
        .map(|(place, text)| (place.split(' ').take(1).collect(), *text))
        .collect()
}

/// Returns the place and the text of each credential.
fn find(value: &Value) -> Vec<(String, &str)> {
    let mut found = Vec::new();
    visit("", "", value, &mut found);
    found
}

fn visit<'a>(place: &str, key: &str, value: &'a Value, found: &mut Vec<(String, &'a str)>) {
    match value {
        Value::String(text) if is_credential(key, text) => found.push((place.to_owned(), text)),
        Value::String(text) => found.extend(
            in_text(text)
                .into_iter()
                .map(|(name, credential)| (format!("{place} {name}"), credential)),
        ),
        Value::Object(map) => {
            // An ExternalSecret's `secretKey`, and the like, name a key of the Secret beside them.
            let has_reference = ["remoteRef", "secretName", "existingSecret"]
                .iter()
                .any(|key| map.get(*key).is_some_and(|name| name != ""));
            for (key, below) in map {
                if !(SKIPPED.contains(&key.as_str()) || (has_reference && key.ends_with("Key"))) {
                    let name = value["name"]
                        .as_str()
                        .filter(|_| key == "value")
                        .unwrap_or(key);
                    visit(&format!("{place}.{key}"), name, below, found);
                }
            }
        }
        Value::Array(items) => {
            let mut option = "";
            for item in items {
                visit(
                    &format!("{place}[{}]", item["name"].as_str().unwrap_or(option)),
                    option,
                    item,
                    found,
                );
                option = item
                    .as_str()
                    .filter(|text| is_option(text) && names_secret(text))
                    .unwrap_or_default();
            }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}

/// Returns the credentials inside a text, each after its key: private keys, the passwords of URLs, and settings.
pub(super) fn in_text(text: &str) -> Vec<(&str, &str)> {
    let private_key = text
        .split_once("-----BEGIN ")
        .and_then(|(_, rest)| rest.split_once("PRIVATE KEY"))
        .or(text.split_once("AGE-SECRET-KEY-1"));
    let mut found = Vec::from_iter(
        private_key
            .map(|(_, key)| ("private key", key.split("-----END").next().unwrap_or(key)))
            .filter(|(_, key)| !has_variable(key)),
    );
    found.extend(text.split("://").skip(1).filter_map(url_password));

    for line in text.lines().filter(|line| names_secret(line)) {
        let words = Vec::from_iter(line.split([' ', ';', '&', '?']));
        let options = words
            .windows(2)
            .filter(|pair| is_option(pair[0]))
            .map(|pair| (pair[0], pair[1]));
        let assignments = words.iter().filter_map(|word| word.split_once('='));
        let entries = line.split(',').filter_map(entry);

        for (key, value) in options.chain(assignments).chain(entries) {
            let is_code = !value.trim().starts_with(['"', '\''])
                && (value.trim().contains(' ') || value.ends_with([')', ']', '(']));
            let (key, value) = (unquoted(key), unquoted(value));
            found.extend(
                (is_key(key) && !is_code && is_credential(key, value)).then_some((key, value)),
            );
        }
    }
    found.dedup();
    found
}

/// Splits a line of YAML or INI, or a part of JSON.
fn entry(text: &str) -> Option<(&str, &str)> {
    let text = text.split(" #").next()?;
    let (key, value) = text
        .rsplit_once("\":")
        .or(text.split_once(": "))
        .or(text.split_once("= "))?;
    Some((
        key.rsplit('{').next()?.trim_start_matches([' ', '-']),
        value.trim_end_matches(['}', ' ']),
    ))
}

/// Returns the user and the password of a URL without its scheme.
fn url_password(address: &str) -> Option<(&str, &str)> {
    let authority = address
        .split(|letter: char| letter.is_whitespace() || "/\"".contains(letter))
        .next()?;
    let (user, password) = authority.rsplit_once('@')?.0.split_once(':')?;
    (!password.is_empty() && !has_variable(password) && !password.starts_with('<'))
        .then_some((user, password))
}

fn is_credential(key: &str, value: &str) -> bool {
    // The prefix of an annotation names a tool.
    let (prefix, name) = key.rsplit_once('/').unwrap_or(("", key));
    let value = value.trim();
    if !names_secret(name) || prefix == "checksum" || is_harmless(value) {
        return false;
    }

    let words = words(name);
    let is_among = |list: &str, word: &String| {
        list.split(' ')
            .any(|known| known == word || Some(known) == word.strip_suffix('s'))
    };
    let is_description = words
        .last()
        .is_some_and(|last| is_among(DESCRIPTIONS, last))
        || name.ends_with("asswordKey")
        || name.ends_with("okenKey");
    let may_name_secret =
        name.to_lowercase().contains("secret") && !name.to_lowercase().contains("passw");
    let is_name = value.chars().all(|letter| {
        letter.is_ascii_lowercase() || letter.is_ascii_digit() || "-_.,/".contains(letter)
    });
    let is_reference = may_name_secret
        && is_name
        && value.split(['-', '.', '_']).all(|part| part.len() < 24)
        && (value.ends_with("-credentials")
            || !prefix.is_empty()
            || words.iter().any(|word| is_among(REFERENCES, word)));

    let is_count = value.parse::<u64>().is_ok()
        && words
            .last()
            .is_some_and(|last| last == "tokens" || !(names_secret(last) || last == "key"));

    !is_description && !is_reference && !is_count
}

/// Returns whether a value is a reference, a path, a flag, a duration or a small number. A URL or a file is searched instead.
fn is_harmless(value: &str) -> bool {
    let is_amount = value.starts_with(char::is_numeric)
        && value
            .split(char::is_numeric)
            .all(|unit| ["", ".", "ms", "s", "m", "h", "d", "w", "y"].contains(&unit))
        && (value.len() <= 5 || value.ends_with(char::is_alphabetic));
    // Base64 can begin with a slash, and a password with a sign.
    let is_random = value.contains(char::is_uppercase)
        && value.contains(char::is_numeric)
        && !value.contains([':', '.', ' ', '>', '_']);

    !value.contains(char::is_alphanumeric)
        || is_amount
        || has_variable(value)
        || value.contains('\n')
        || value.contains("://")
        || value.starts_with("--")
        || value == "-1"
        || FLAGS.contains(&value.to_lowercase().as_str())
        || (!is_random
            && REFERENCE_PREFIXES
                .iter()
                .any(|prefix| value.starts_with(prefix)))
}

fn has_variable(value: &str) -> bool {
    let is_variable =
        |name: &str| is_key(name) && (name == name.to_uppercase() || name.contains(['.', '_']));
    ["${", "$(", "{{"].iter().any(|start| value.contains(start))
        || value
            .strip_prefix('$')
            .or(value
                .strip_prefix('{')
                .map(|rest| rest.trim_end_matches('}')))
            .is_some_and(is_variable)
}

fn is_option(word: &str) -> bool {
    word.starts_with('-') && is_key(word)
}

fn is_key(text: &str) -> bool {
    text.chars()
        .all(|letter| letter.is_ascii_alphanumeric() || "-_.".contains(letter))
}

fn unquoted(text: &str) -> &str {
    text.trim().trim_matches(['"', '\''])
}

/// Splits a key at punctuation and camel case.
fn words(key: &str) -> Vec<String> {
    let (mut spaced, mut follows_lowercase) = (String::new(), false);
    for letter in key.chars() {
        spaced.extend((follows_lowercase && letter.is_uppercase()).then_some(' '));
        spaced.push(if letter.is_alphabetic() {
            letter.to_ascii_lowercase()
        } else {
            ' '
        });
        follows_lowercase = letter.is_lowercase();
    }
    spaced.split_whitespace().map(str::to_owned).collect()
}
