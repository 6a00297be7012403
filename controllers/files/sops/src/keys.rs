//! Names the keys of a `sops` block or a creation rule, so that the two can be compared.

use std::collections::BTreeSet;

use serde_json::{Map, Value};

use crate::metadata::says_something;

pub(crate) const GROUPS: &str = "key_groups";
pub(crate) const THRESHOLD: &str = "shamir_threshold";
pub(crate) const AGE: &str = "age";

/// The key types other than age, by their fields in blocks, rules and key groups.
const OTHER_TYPES: [(&str, &str); 8] = [
    ("kms", "AWS KMS"),
    ("gcp_kms", "Google Cloud KMS"),
    ("hckms", "Huawei Cloud KMS"),
    ("azure_keyvault", "Azure Key Vault"),
    ("azure_kv", "Azure Key Vault"),
    ("hc_vault", "HashiCorp Vault"),
    ("hc_vault_transit_uri", "HashiCorp Vault"),
    ("pgp", "PGP"),
];

/// The type and the name of a key.
type Key = (&'static str, String);

/// Returns a name for each key of a block or rule, and for its threshold. See also [`is_age_name`].
pub fn key_names(holder: &Value) -> BTreeSet<String> {
    let groups = groups(holder).unwrap_or_default();
    let count = groups.len();
    let mut names = BTreeSet::new();
    for (index, group) in groups.into_iter().enumerate() {
        names.extend(group.into_iter().map(|key| match key {
            (AGE, name) if count == 1 => name,
            (kind, name) => format!("{index}:{kind}:{name}"),
        }));
    }
    if count > 1 {
        let threshold = holder[THRESHOLD].as_u64().filter(|it| *it > 0);
        names.insert(format!("threshold:{}", threshold.unwrap_or(count as u64)));
    }
    names
}

/// Whether one of [`key_names`] is an age recipient that opens the file alone.
pub fn is_age_name(name: &str) -> bool {
    !name.contains(':')
}

/// Returns the key groups of a block or rule, or its malformed field.
pub(crate) fn groups(holder: &Value) -> Result<Vec<Vec<Key>>, &'static str> {
    match holder[GROUPS].as_array().filter(|it| !it.is_empty()) {
        Some(groups) => groups.iter().map(group).collect(),
        None => Ok(vec![group(holder)?]),
    }
}

/// Says what the groups use besides age.
pub(crate) fn other_type(groups: &[Vec<Key>]) -> Option<&'static str> {
    match groups {
        [group] => group.iter().map(|key| key.0).find(|kind| *kind != AGE),
        _ => Some("key groups"),
    }
}

/// Returns the fields of a block that hold the data key.
pub(crate) fn entries(block: &Map<String, Value>) -> Map<String, Value> {
    let mut entries = block.clone();
    entries.retain(|field, value| is_entry(field, value));
    entries
}

pub(crate) fn is_entry(field: &str, value: &Value) -> bool {
    says_something(value)
        && ([AGE, GROUPS, THRESHOLD].contains(&field) || OTHER_TYPES.iter().any(|it| it.0 == field))
}

fn group(holder: &Value) -> Result<Vec<Key>, &'static str> {
    let mut keys = Vec::new();
    for merged in holder["merge"].as_array().into_iter().flatten() {
        keys.extend(group(merged)?);
    }
    for (field, kind) in OTHER_TYPES.into_iter().chain([(AGE, AGE)]) {
        let items = match &holder[field] {
            Value::Null => &[],
            Value::Array(items) => items.as_slice(),
            one => std::slice::from_ref(one),
        };
        for item in items {
            let text = spelled(item).ok_or(field)?;
            let names = text.split(',').map(str::trim).filter(|it| !it.is_empty());
            keys.extend(names.map(|name| (kind, normalized(field, name))));
        }
    }
    Ok(keys)
}

/// Returns a key as a rule without groups writes it.
fn spelled(key: &Value) -> Option<String> {
    let any = |fields: &[&str]| fields.iter().find_map(|field| key[*field].as_str());
    if let Some(address) = any(&["vault_address"]) {
        Some(format!(
            "{address}/v1/{}/keys/{}",
            any(&["engine_path"])?,
            any(&["key_name"])?
        ))
    } else if let Some(address) = any(&["vault_url", "vaultUrl"]) {
        Some(format!(
            "{}/keys/{}",
            address.trim_end_matches('/'),
            any(&["name", "key"])?
        ))
    } else {
        key.as_str()
            .or_else(|| any(&["recipient", "fp", "arn", "resource_id", "key_id"]))
            .map(str::to_owned)
    }
}

/// Drops what does not tell keys apart: an AWS role, an Azure version, the comment of an SSH key.
fn normalized(field: &str, name: &str) -> String {
    let first =
        |count, separator: &str| Vec::from_iter(name.split(separator).take(count)).join(separator);
    match field {
        "pgp" => name.replace(' ', "").to_uppercase(),
        "kms" => first(1, "+arn:").replace(' ', ""),
        "azure_keyvault" => first(5, "/"),
        AGE if name.starts_with("ssh-") => first(2, " "),
        _ => name.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_rule_names_the_same_keys_as_its_files_and_no_others() {
        let groups = json!([{"pgp": ["A"]}, {"pgp": ["B"]}, {"pgp": ["C"]}]);
        #[rustfmt::skip]
        let pairs = [
            (json!({"pgp": "ab 12,\nCD"}), json!({"pgp": [{"fp": "CD"}, {"fp": "AB12"}], "kms": []})),
            (json!({"age": "ssh-rsa AA ada"}), json!({"age": [{"recipient": "ssh-rsa AA"}]})),
            (json!({"kms": "arn:k+arn:r"}), json!({"kms": [{"arn": "arn:k", "role": "arn:r"}]})),
            (json!({"gcp_kms": "k"}), json!({"gcp_kms": [{"resource_id": "k"}]})),
            (json!({"hckms": ["k"]}), json!({"hckms": [{"key_id": "k"}]})),
            (json!({"azure_keyvault": "https://v/keys/k/"}), json!({"azure_kv": [{"vault_url": "https://v", "name": "k", "version": "1"}]})),
            (json!({"hc_vault_transit_uri": "http://v/v1/t/keys/k"}), json!({"hc_vault": [{"vault_address": "http://v", "engine_path": "t", "key_name": "k"}]})),
            (json!({GROUPS: groups}), json!({GROUPS: groups, THRESHOLD: 3})),
            (json!({GROUPS: groups, THRESHOLD: 2}), json!({GROUPS: groups, THRESHOLD: 2})),
        ];
        for (rule, own) in &pairs {
            for (_, block) in &pairs {
                assert_eq!(
                    key_names(rule) == key_names(block),
                    block == own,
                    "{rule} {block}"
                );
            }
        }
    }
}
