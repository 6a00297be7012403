//! Has the `sops` program wrap and unwrap data keys, for every key that is not a native age key.
//!
//! Both run `sops updatekeys` on a stub without values. The data key travels encrypted for a throwaway age key.

use model::{RepoPath, Secret};
use serde_json::{Map, Value, json};
use zeroize::Zeroizing;

use crate::age_keys::{Identities, NewIdentity, Recipient, unwrap, wrap};
use crate::ciphertext::DataKey;
use crate::keys::{GROUPS, THRESHOLD, entries, key_names};
use crate::metadata::{BLOCK, FORMAT_VERSION, read_keys};
use crate::random::RandomSource;

/// Answers requests for data keys. It may block.
pub trait KeyService: Send + Sync {
    /// Returns the same answer for the same request.
    ///
    /// # Errors
    /// Returns a message that is safe to show.
    fn answer(&self, request: KeyRequest) -> Result<FileKey, String>;
}

/// A request for a data key.
#[derive(Clone, PartialEq, Eq, Hash)]
pub enum KeyRequest {
    /// The data key in these entries of a `sops` block.
    Unwrap(Map<String, Value>),
    /// A new data key for this creation rule. Each file gets its own.
    Wrap(Value, RepoPath),
}

/// A data key, and the entries of a `sops` block that hold it encrypted.
#[derive(Clone)]
pub struct FileKey {
    pub(crate) key: DataKey,
    pub(crate) entries: Map<String, Value>,
}

/// The inputs of `sops --config CONFIG updatekeys --yes STUB`.
pub struct Call {
    /// The configuration, with one rule.
    pub config: String,
    /// A JSON file that has only a `sops` block.
    pub stub: String,
    /// Lines for `SOPS_AGE_KEY`.
    pub age_keys: Secret<Zeroizing<String>>,
}

impl FileKey {
    pub(crate) fn generate<'a>(
        random: &mut dyn RandomSource,
        recipients: impl IntoIterator<Item = &'a Recipient>,
    ) -> Self {
        let key = DataKey::generate(random);
        let wrapped = recipients.into_iter().map(|it| wrap(&key, it));
        let age = wrapped.map(|it| json!({"recipient": it.recipient, "enc": it.encrypted}));
        let entries = Map::from_iter([("age".to_owned(), age.collect())]);
        Self { key, entries }
    }
}

impl KeyRequest {
    /// Answers the request with one call. `run` returns the stub as sops left it; `identities` may open key groups.
    ///
    /// # Errors
    /// Fails if `run` does, or returns other keys than were asked for.
    pub fn ask(
        &self,
        random: &mut dyn RandomSource,
        identities: &Identities,
        run: impl FnOnce(&Call) -> Result<String, String>,
    ) -> Result<FileKey, String> {
        let throwaway = NewIdentity::generate();
        let update = |mut block: Value, rule: &Value, identities: &Identities| {
            block["lastmodified"] = json!("1970-01-01T00:00:00Z");
            block["mac"] = json!("");
            block["version"] = json!(FORMAT_VERSION);
            let stub = run(&Call {
                config: json!({"creation_rules": [rule]}).to_string(),
                stub: json!({BLOCK: block}).to_string(),
                age_keys: identities.lines(),
            })?;
            let stub: Value = serde_json::from_str(&stub).unwrap_or_default();
            match stub[BLOCK].as_object() {
                Some(block) if key_names(&stub[BLOCK]) == key_names(rule) => Ok(entries(block)),
                _ => Err("sops did not encrypt the data key for the requested keys".to_owned()),
            }
        };
        match self {
            Self::Unwrap(entries) => {
                let rule = json!({"age": throwaway.recipient().as_str()});
                let none = Identities::default();
                let identities = if entries.contains_key(GROUPS) {
                    identities
                } else {
                    &none
                };
                let ours = update(entries.clone().into(), &rule, identities)?;
                let key = unwrap(
                    &read_keys(&ours).unwrap_or_default(),
                    &throwaway.identities(),
                );
                Ok(FileKey {
                    key: key.map_err(|_| "the file's keys hold no whole data key")?,
                    entries: entries.clone(),
                })
            }
            Self::Wrap(rule, _) => {
                let FileKey { key, mut entries } =
                    FileKey::generate(random, [&throwaway.recipient()]);
                // `updatekeys` takes the threshold from the file, and ignores that of the rule.
                entries.extend(
                    rule.get(THRESHOLD)
                        .map(|it| (THRESHOLD.to_owned(), it.clone())),
                );
                let entries = update(entries.into(), rule, &throwaway.identities())?;
                Ok(FileKey { key, entries })
            }
        }
    }
}
