//! The `sops` block of a document.

use serde_json::{Map, Value};

use crate::age_keys::WrappedKey;
use crate::keys::{groups, is_entry, other_type};
use crate::rule::{Rule, RuleError};
use crate::timestamp;

/// The key that holds the block.
pub(crate) const BLOCK: &str = "sops";

/// The key of our fingerprint in the block. sops ignores it when reading and drops it when writing.
pub(crate) const FINGERPRINT: &str = "gitops_reverser";

/// The release of sops whose format a new block states.
pub(crate) const FORMAT_VERSION: &str = "3.13.3";

/// A block that cannot be used.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum MetadataError {
    /// The document has no block.
    #[error("the document has no sops block")]
    Missing,
    /// A field of the block is missing or has the wrong type.
    #[error("sops.{field} is missing or is not in the format that sops writes")]
    Field {
        /// The field.
        field: &'static str,
    },
    /// The encryption rule is invalid or unsupported.
    #[error(transparent)]
    Rule(#[from] RuleError),
}

/// A parsed `sops` block.
#[derive(Clone)]
pub(crate) struct Metadata {
    pub(crate) fields: Map<String, Value>,
    /// The age entries that the block was read with.
    pub(crate) keys: Vec<WrappedKey>,
    /// What else it was read with.
    pub(crate) other_type: Option<&'static str>,
    pub(crate) rule: Rule,
    pub(crate) mac: String,
    /// The time of the last change as sops authenticates it.
    pub(crate) last_modified: String,
    pub(crate) fingerprint: Option<String>,
}

impl Metadata {
    /// Makes the block of a new document. What depends on the content is set later.
    pub(crate) fn new(entries: Map<String, Value>, rule: Rule, now: model::Millis) -> Self {
        let (field, value) = rule.field();
        let mut fields = entries;
        fields.insert(field.to_owned(), Value::String(value));
        if rule.mac_only_encrypted {
            fields.insert("mac_only_encrypted".to_owned(), Value::Bool(true));
        }
        fields.insert("version".to_owned(), Value::from(FORMAT_VERSION));
        Self {
            fields,
            keys: Vec::new(),
            other_type: None,
            rule,
            mac: String::new(),
            last_modified: timestamp::format(now),
            fingerprint: None,
        }
    }

    /// Reads the block of a document.
    pub(crate) fn read(document: &Value) -> Result<Self, MetadataError> {
        let Some(block) = document.get(BLOCK) else {
            return Err(MetadataError::Missing);
        };
        let Value::Object(fields) = block else {
            return Err(MetadataError::Field { field: "" });
        };
        let groups = groups(block).map_err(|field| MetadataError::Field { field })?;
        let (keys, other_type) = (read_keys(fields)?, other_type(&groups));
        if keys.is_empty() && other_type.is_none() {
            return Err(MetadataError::Field { field: "age" });
        }
        let text = |field| {
            let text = fields.get(field).and_then(Value::as_str);
            text.ok_or(MetadataError::Field { field })
        };
        Ok(Self {
            keys,
            other_type,
            rule: Rule::of_file(fields)?,
            mac: text("mac")?.to_owned(),
            last_modified: timestamp::whole_seconds(text("lastmodified")?).ok_or(
                MetadataError::Field {
                    field: "lastmodified",
                },
            )?,
            fingerprint: fields
                .get(FINGERPRINT)
                .and_then(Value::as_str)
                .map(str::to_owned),
            fields: fields.clone(),
        })
    }

    /// Returns the block as it goes into a document.
    pub(crate) fn block(&self) -> Value {
        let mut fields = self.fields.clone();
        fields.insert("mac".to_owned(), Value::from(self.mac.as_str()));
        fields.insert(
            "lastmodified".to_owned(),
            Value::from(self.last_modified.as_str()),
        );
        match &self.fingerprint {
            Some(fingerprint) => {
                fields.insert(FINGERPRINT.to_owned(), Value::from(fingerprint.as_str()));
            }
            None => {
                fields.remove(FINGERPRINT);
            }
        }
        Value::Object(fields)
    }

    /// Replaces the entries of the data key.
    pub(crate) fn set_entries(&mut self, entries: Map<String, Value>) {
        self.fields.retain(|field, value| !is_entry(field, value));
        self.fields.extend(entries);
    }

    /// Notes that the document changes at this time.
    pub(crate) fn touch(&mut self, now: model::Millis) {
        self.last_modified = timestamp::format(now);
        self.mac.clear();
        self.fingerprint = None;
    }
}

pub(crate) fn read_keys(fields: &Map<String, Value>) -> Result<Vec<WrappedKey>, MetadataError> {
    let wrong = || MetadataError::Field { field: "age" };
    let listed = fields.get("age").and_then(Value::as_array);
    listed
        .into_iter()
        .flatten()
        .map(|key| {
            let text = |field| key.get(field).and_then(Value::as_str).map(str::to_owned);
            Ok(WrappedKey {
                recipient: text("recipient").ok_or_else(wrong)?,
                encrypted: text("enc").ok_or_else(wrong)?,
            })
        })
        .collect()
}

/// Returns whether a field is non-empty. Older sops releases write empty lists.
pub(crate) fn says_something(value: &Value) -> bool {
    match value {
        Value::Null => false,
        Value::Array(items) => !items.is_empty(),
        Value::Object(map) => !map.is_empty(),
        Value::String(text) => !text.is_empty(),
        Value::Bool(_) | Value::Number(_) => true,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn block(extra: Value) -> Value {
        let mut block = json!({
            "age": [{"recipient": "age1x", "enc": "file"}], "kms": [], "pgp": null,
            "lastmodified": "2024-01-02T03:04:05Z", "mac": "ENC[x]", "version": "3.8.0",
            "encrypted_regex": "^data$",
        });
        for (key, value) in extra.as_object().unwrap() {
            block[key] = value.clone();
        }
        json!({"kind": "Secret", "sops": block})
    }

    #[test]
    fn an_unchanged_sops_block_round_trips_with_unknown_fields() {
        let document = block(json!({"unknown": {"a": 1}, "gitops_reverser": "f"}));
        let metadata = Metadata::read(&document).unwrap();
        assert_eq!(metadata.block(), document["sops"]);
        assert_eq!(metadata.fingerprint.as_deref(), Some("f"));
    }

    #[test]
    fn a_malformed_sops_block_is_rejected() {
        for (extra, message) in [
            (
                json!({"hc_vault": [{}]}),
                "sops.hc_vault is missing or is not in the format that sops writes",
            ),
            (
                json!({"age": []}),
                "sops.age is missing or is not in the format that sops writes",
            ),
            (
                json!({"mac": null}),
                "sops.mac is missing or is not in the format that sops writes",
            ),
            (
                json!({"lastmodified": "today"}),
                "sops.lastmodified is missing or is not in the format that sops writes",
            ),
        ] {
            let error = Metadata::read(&block(extra)).err().unwrap();
            assert_eq!(error.to_string(), message);
        }
        let error = Metadata::read(&json!({"kind": "Secret"})).err().unwrap();
        assert_eq!(error, MetadataError::Missing);
    }
}
