//! Recognizes credentials by their name or their form.
//!
//! This module walks an object. `names` and `values` judge one setting, `settings` finds the settings inside a text,
//! and `formats` knows the credentials that need no name.

mod formats;
mod names;
mod settings;
#[cfg(test)]
mod tests;
mod values;

use model::FieldPath;
use serde_json::Value;

use names::is_credential;
pub use names::names_secret;

/// Fields with a key's public ID, ciphertext, schemas, or the names of a Secret's keys.
const SKIPPED: [&str; 6] = [
    "accessKeyID",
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
/// For the changes that stay out with a credential.
pub const REMEDY_BESIDE: &str = "commit the reference to the Secret together with the other changes, by hand or with kubectl reverser pull";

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

/// Returns whether the value of a setting is a credential, or has one inside.
pub fn is_in(name: &str, text: &str) -> bool {
    is_credential(name, text) || !in_text(text).is_empty()
}

/// Returns the `env`, `data` or Helm values that a field is in. Its changes stay out with a credential, because a new host
/// without its password is an outage.
pub fn settings_around(field: &FieldPath) -> Option<FieldPath> {
    std::iter::successors(Some(field.clone()), FieldPath::parent)
        .filter(|outer| {
            matches!(
                outer.key(),
                Some("env" | "data" | "values" | "valuesObject")
            )
        })
        .last()
}

/// Returns whether an entry of a Secret only says where or who, such as `host: db.shop`. Other fields may repeat that.
pub fn is_public_entry(key: &str, text: &str) -> bool {
    names::is_description(key) && !names_secret(key) && values::is_plain(text)
}

/// Returns the texts of Helm values that may be secret. Domains and the like are often hidden too, and are left out.
pub fn possible_secrets(values: &Value) -> Vec<&str> {
    let mut found = Vec::new();
    walk("", "", values, &mut |_, name, text| {
        let may_be_secret = names::may_be_credential(name) || values::looks_like_credential(text);
        found.extend(may_be_secret.then_some(text));
        found.extend(in_text(text).into_iter().map(|(_, credential)| credential));
    });
    found
}

/// Returns the credentials inside a text, each after its name or kind.
pub(super) fn in_text(text: &str) -> Vec<(&str, &str)> {
    let mut found = settings::find(text);
    for (kind, credential) in formats::find(text) {
        if !found.iter().any(|(_, known)| *known == credential) {
            found.push((kind, credential));
        }
    }
    found
}

/// Returns the place and the text of each credential.
fn find(value: &Value) -> Vec<(String, &str)> {
    let mut found = Vec::new();
    walk("", "", value, &mut |place, name, text| {
        if is_credential(name, text) {
            found.push((place.to_owned(), text));
        } else {
            let inside = in_text(text).into_iter();
            found.extend(inside.map(|(name, credential)| (format!("{place} {name}"), credential)));
        }
    });
    found
}

/// Visits each string with its place, and with the name that it is the value of.
fn walk<'a>(place: &str, name: &str, value: &'a Value, visit: &mut dyn FnMut(&str, &str, &'a str)) {
    match value {
        Value::String(text) => visit(place, name, text),
        Value::Object(map) => {
            // An ExternalSecret's `secretKey`, and the like, name a key of the Secret beside them.
            let has_reference = ["remoteRef", "secretName", "existingSecret"]
                .iter()
                .any(|key| map.get(*key).is_some_and(|name| name != ""));
            let pair_name = value["name"].as_str().or(value["key"].as_str());

            for (key, below) in map {
                if SKIPPED.contains(&key.as_str()) || (has_reference && key.ends_with("Key")) {
                    continue;
                }
                let name = match key.as_str() {
                    "value" => pair_name.unwrap_or(name),
                    key => key,
                };
                walk(&format!("{place}.{key}"), name, below, visit);
            }
        }
        Value::Array(items) => {
            let mut option = "";
            for item in items {
                let place = format!("{place}[{}]", item["name"].as_str().unwrap_or(option));
                let is_generated = item.as_str().is_some_and(values::is_one_random_word);
                let name = match option {
                    "" if is_generated => name,
                    option => option,
                };
                walk(&place, name, item, visit);
                option = item
                    .as_str()
                    .filter(|text| names::is_credential_option(text))
                    .unwrap_or_default();
            }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}
