//! Decides from the name of a setting how much its value must look like a credential.

use super::values;

/// The last word of a name whose value describes a credential, or says where it is.
const DESCRIPTIONS: &str = "account addr address age algorithm annotation arn attribute audience backend bucket claim class command config \
    database db dbname description dir directory domain driver duration enabled encoder encoding encryption endpoint engine env environment \
    expiration expiry field file filename format hasher header host hostname id image interval issuer kind label length lifetime limit \
    location manager message method mode model mount name namespace param path pattern period placeholder policy port prefix project prompt \
    property provider ref regex region role schedule scheme scope second selector server service size source store strategy suffix template \
    timeout title ttl type uri url user username validator validity var version volume";
/// Those of them that may instead say whose credential it is, as in `PASSWORD_DB`.
const OWNERS: &str = "account database db";
/// Those that do so less often, as in `TOKEN_SERVICE`.
const POSSIBLE_OWNERS: &str = "domain header project server service";
/// Last words that only tell several credentials apart.
const VARIANTS: &str = "base dev new old prod production staging value";
/// Words that make a name with `secret` name a Secret.
const REFERENCES: &str =
    "ca cert certificate credential existing external from pull ref reload ssl tls";
/// The last word of the usual names of Secrets.
const SECRET_NAMES: &str = "auth ca cert certificate config cred credential env tls";
/// The word before `secret`, if that is the credential itself.
const SHARED_SECRETS: &str =
    "api app client consumer cookie hmac jwt session shared signing token webhook";
/// Last words that often name something else than a credential.
const AMBIGUOUS: &str = "auth authorization bearer cookie cred credential hmac jwt key licence license login pat pepper psk salt sas \
    seed sig signature totp";
/// The word before `key`, if that is published or identifies data.
const PUBLIC_KEYS: &str = "cache dedup group hash host idempotency index label object partition primary pub public publishable \
    routing row shard site sort topology";
/// The word before `pass`, if that is a step or a forwarding.
const OTHER_PASSES: &str = "by com fastcgi first grpc last multi must one over proxy render scgi second single sur to two uwsgi";

/// What a name says about its value.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Hint {
    None,
    /// The name is common, so only a generated value counts.
    Faint,
    /// A value counts if it looks like a credential.
    Ambiguous,
    /// Any literal value counts.
    Certain,
}

/// Returns whether a text has a word that is about credentials, in whatever role.
pub fn names_secret(text: &str) -> bool {
    has_stem(&text.to_lowercase().replace(['_', '-'], ""))
}

fn has_stem(lowercase: &str) -> bool {
    let stems = ["passw", "passphrase", "pwd", "secret", "token", "apikey"];
    let unrelated = ["passwordless", "secretar", "tokenis", "tokeniz"];
    let count = |words: &[&str]| words.iter().flat_map(|it| lowercase.matches(it)).count();
    count(&stems) > count(&unrelated)
}

/// Returns whether some value would be a credential under this name.
pub(super) fn may_be_credential(name: &str) -> bool {
    matches!(hint(name), Hint::Ambiguous | Hint::Certain)
}

pub(super) fn is_description(name: &str) -> bool {
    words(name)
        .last()
        .is_some_and(|last| is_among(DESCRIPTIONS, last))
}

/// Returns whether the argument after this one may be a credential.
pub(super) fn is_credential_option(argument: &str) -> bool {
    argument.starts_with('-') && values::is_identifier(argument) && hint(argument) != Hint::None
}

pub(super) fn is_credential(name: &str, value: &str) -> bool {
    // The prefix of an annotation names a tool.
    let (prefix, name) = name.rsplit_once('/').unwrap_or(("", name));
    let value = value.trim();
    let is_enough = match hint(name) {
        Hint::None => false,
        Hint::Faint => values::is_one_random_word(value),
        Hint::Ambiguous => values::looks_like_credential(value),
        Hint::Certain => true,
    };
    is_enough
        && prefix != "checksum"
        && !values::is_harmless(value)
        && !is_name_of_secret(prefix, name, value)
        && !is_count(name, value)
}

fn hint(name: &str) -> Hint {
    // The short options for a password of database clients and the like.
    if matches!(name, "-a" | "-p" | "-P" | "-w") {
        return Hint::Ambiguous;
    }
    let words = words(name);
    let (before, last) = match &words[..] {
        [] => return Hint::None,
        [last] => ("", last.as_str()),
        [.., before, last] => (before.as_str(), last.as_str()),
    };
    let joined = words.concat();

    if (before, last) == ("secret", "id") {
        return Hint::Faint;
    }
    let names_entry = name.ends_with("asswordKey") || name.ends_with("okenKey");
    let is_about_secret = has_stem(&joined);
    if is_about_secret && is_among(POSSIBLE_OWNERS, last) {
        return Hint::Ambiguous;
    }
    let names_owner = is_about_secret && is_among(OWNERS, last);
    if (is_among(DESCRIPTIONS, last) && !names_owner) || names_entry {
        return Hint::None;
    }

    let is_variant = is_among(VARIANTS, last) && (has_stem(before) || before == "key");
    if is_about_secret && is_variant {
        return Hint::Certain;
    }
    if has_stem(last) || (is_about_secret && (last == "key" || joined.contains("passw"))) {
        return Hint::Certain;
    }
    if let Some(start) = last.strip_suffix("pass") {
        let qualifier = if start.is_empty() { before } else { start };
        return match qualifier {
            "" => Hint::Ambiguous,
            other if is_among(OTHER_PASSES, other) => Hint::None,
            _ => Hint::Certain,
        };
    }
    if let Some(start) = last.strip_suffix("key").or(last.strip_suffix("keys")) {
        return match if start.is_empty() { before } else { start } {
            "" => Hint::Faint,
            public if is_among(PUBLIC_KEYS, public) => Hint::None,
            _ => Hint::Ambiguous,
        };
    }

    match last {
        "masterauth" | "passcode" | "pw" => Hint::Certain,
        _ if is_about_secret || is_among(AMBIGUOUS, last) => Hint::Ambiguous,
        // As in `DB_PASS_STAGING` and `SIGNING_KEY_BASE64`.
        _ if before == "pass" => Hint::Ambiguous,
        _ if before == "key" && !joined.contains("pub") => Hint::Faint,
        _ => Hint::None,
    }
}

/// Returns whether a setting such as `tlsSecret: web-cert` refers to a Secret.
fn is_name_of_secret(prefix: &str, name: &str, value: &str) -> bool {
    let lowercase = name.to_lowercase();
    let may_refer = lowercase.contains("secret") && !lowercase.contains("passw");
    let is_object_name = value.chars().all(|letter| {
        letter.is_ascii_lowercase() || letter.is_ascii_digit() || "-_.,/".contains(letter)
    }) && value.split(['-', '.', '_']).all(|part| part.len() < 24);
    let has_usual_ending = value
        .rsplit_once('-')
        .is_some_and(|(_, last)| is_among(SECRET_NAMES, last));
    let words = words(name);
    let has_reference_word = words.iter().any(|word| is_among(REFERENCES, word));
    // Custom resources and charts have such fields. A variable, which is in capitals, has the credential itself.
    let is_field_for_a_name = name.contains(char::is_lowercase)
        && matches!(&words[..], [.., before, last] if last == "secret" && !is_among(SHARED_SECRETS, before))
        && value.contains('-')
        && !values::is_random(value);

    is_object_name
        && (is_field_for_a_name
            || (may_refer && (has_usual_ending || has_reference_word || !prefix.is_empty())))
}

fn is_count(name: &str, value: &str) -> bool {
    let is_secret_word =
        |last: &String| last != "tokens" && (has_stem(last) || last == "key" || last == "pass");
    value.parse::<u64>().is_ok() && !words(name).last().is_some_and(is_secret_word)
}

/// Returns whether a list has a word or its singular.
fn is_among(list: &str, word: &str) -> bool {
    list.split(' ')
        .any(|known| known == word || Some(known) == word.strip_suffix('s'))
}

/// Splits a name at punctuation, digits and camel case.
fn words(name: &str) -> Vec<String> {
    let (mut spaced, mut follows_lowercase) = (String::new(), false);
    for letter in name.chars() {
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
