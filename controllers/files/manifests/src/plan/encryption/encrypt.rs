//! Compares sensitive objects with their documents and encrypts those that differ.
//!
//! Plaintext is passed only to `sops`, which returns [`EncryptedBytes`], the only content that a sensitive document can
//! have.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

use model::{Edit, Millis, RepoPath, ResourceId};
use serde_json::{Map, Value};
use sops::key_service::{FileKey, KeyRequest, KeyService};
use sops::{
    ConfigError, Creation, EncryptError, EncryptedBytes, EncryptedDocument, Encryptor,
    FingerprintKey, FingerprintMatch, Identities, Layout, OpenError, RandomSource, Recipient,
    SopsConfig, key_names, sops_config,
};

use super::sensitive::{self, Token};
use crate::folder::RemovalMark;
use crate::plan::defaults::Defaults;
use crate::plan::edits::Addition;
use crate::plan::outcome::EncryptReason;
use crate::plan::unwritten::Comparison;
use crate::plan::wanted::without_namespace;
use kustomize::fidelity::keep_tokens;

/// A target's encryption recipients and keys.
#[derive(Clone, Default)]
pub struct Encryption {
    /// The recipients of new files, unless a creation rule in the repository applies.
    pub recipients: BTreeSet<Recipient>,
    /// The available private keys.
    pub identities: Arc<Identities>,
    /// The key of the fingerprint, which shows without a private key whether a document is up to date.
    pub fingerprint_key: Option<FingerprintKey>,
    /// Reaches the keys that need the `sops` program. Only the commands have one.
    pub key_service: Option<Arc<dyn KeyService>>,
}

/// The keys, randomness and time that encryption needs.
pub struct EncryptionContext<'a> {
    /// The target's recipients and keys.
    pub encryption: &'a Encryption,
    /// Gives data keys, initialisation vectors and salts.
    pub random: &'a mut dyn RandomSource,
    /// The time that files state as their last change, in milliseconds since 1970 UTC.
    pub now: Millis,
}

/// The result of updating an encrypted document.
pub(in crate::plan) enum Encrypted {
    /// It is up to date.
    Unchanged,
    /// These bytes, for this reason.
    New(EncryptedBytes, EncryptReason),
    /// Not written, because this token would be overwritten.
    Diverged(Token),
    /// Not written, because this field would get a token. Flux substitutes after it has decrypted.
    NewToken(yaml::NodePath),
    /// Not compared, because its data key is unavailable.
    Locked(NotEncrypted),
}

/// Why an object is not encrypted.
pub(in crate::plan) struct NotEncrypted {
    pub(in crate::plan) message: String,
    pub(in crate::plan) remedy: &'static str,
    /// The SOPS configuration, where that is the cause.
    pub(in crate::plan) config: Option<RepoPath>,
}

/// A encrypted document and how its target writes it.
pub(in crate::plan) struct Held<'a> {
    pub(in crate::plan) text: &'a str,
    /// The document as parsed without decrypting it.
    pub(in crate::plan) value: &'a Value,
    pub(in crate::plan) has_namespace: bool,
    /// Whether it is inside the folder. One of an outside base is only compared.
    pub(in crate::plan) is_writable: bool,
    /// Whether the namespace goes when the document is written for another reason.
    pub(in crate::plan) loses_namespace: bool,
    /// Whether tokens that match the live value stay.
    pub(in crate::plan) keeps_tokens: bool,
    /// Whether the folder is shared with an applier that substitutes tokens.
    pub(in crate::plan) is_substituted: bool,
    pub(in crate::plan) defaults: &'a Defaults,
    pub(in crate::plan) path: &'a RepoPath,
    /// The nearest `.sops.yaml`, with its text.
    pub(in crate::plan) config: Option<(&'a RepoPath, &'a str)>,
}

/// Writes encrypted documents the way every document of ours is written.
struct YamlLayout<'a>(Option<&'a RemovalMark>);

impl Layout for YamlLayout<'_> {
    fn write(&self, mapping: &Map<String, Value>) -> String {
        let text = yaml::canonical(mapping);
        match self.0 {
            Some(mark) => mark.add_to(text),
            None => text,
        }
    }

    fn edit(&self, text: &str, value: &Value) -> Option<String> {
        yaml::edit(text, &[(0, value)]).ok()
    }
}

impl EncryptionContext<'_> {
    /// Returns the context for one of several passes.
    pub fn reborrow(&mut self) -> EncryptionContext<'_> {
        EncryptionContext {
            encryption: self.encryption,
            random: &mut *self.random,
            now: self.now,
        }
    }

    fn encryptor(&mut self) -> Encryptor<'_> {
        Encryptor {
            layout: &YamlLayout(None),
            random: self.random,
            now: self.now,
            fingerprint_key: self.encryption.fingerprint_key.as_ref(),
        }
    }

    /// Encrypts an object that has no document yet. `config` is the nearest SOPS configuration.
    pub(in crate::plan) fn create(
        &mut self,
        addition: &Addition,
        value: &Map<String, Value>,
        path: &RepoPath,
        config: Option<(&RepoPath, &str)>,
    ) -> Result<EncryptedBytes, NotEncrypted> {
        let creation = match config {
            Some((at, text)) => SopsConfig::read(at, text).and_then(|config| {
                config.creation(path, &self.encryption.recipients, self.has_sops())
            })?,
            None => Creation::for_recipients(self.encryption.recipients.clone()),
        };
        let key = self.new_key(&creation, path, config.map(|(at, _)| at))?;
        let mut encryptor = Encryptor {
            layout: &YamlLayout(addition.removal_mark.as_ref()),
            ..self.encryptor()
        };
        Ok(encryptor.new_document_for(
            addition.object.id(),
            value,
            key,
            creation.mac_only_encrypted,
        )?)
    }

    pub(in crate::plan) fn has_sops(&self) -> bool {
        self.encryption.key_service.is_some()
    }

    fn new_key(
        &mut self,
        creation: &Creation,
        path: &RepoPath,
        config: Option<&RepoPath>,
    ) -> Result<FileKey, NotEncrypted> {
        let (Some(rule), Some(service)) = (&creation.rule_for_sops, &self.encryption.key_service)
        else {
            return Ok(self.encryptor().new_key(&creation.recipients)?);
        };
        let answer = service.answer(KeyRequest::Wrap(rule.clone(), path.clone()));
        answer.map_err(|message| NotEncrypted {
            message,
            remedy: "give sops access to every key of the creation rule",
            config: config.cloned(),
        })
    }

    /// Updates an encrypted document. With a private key, unchanged values keep their ciphertext. Without one, the
    /// document is encrypted again unless its fingerprint shows that nothing changed.
    pub(in crate::plan) fn update(
        &mut self,
        object: &Edit,
        held: &Held<'_>,
        mut comparison: Comparison<'_>,
    ) -> Result<Encrypted, NotEncrypted> {
        let id = object.id();
        let document = EncryptedDocument::read(held.text).map_err(|error| NotEncrypted {
            message: error.to_string(),
            remedy: error.remedy(),
            config: None,
        })?;
        if !document.is_whole() {
            // A merge by hand: encrypting it again would hide that somebody has to decide.
            return Err(OpenError::MacMismatch.into());
        }
        let mut closed = sensitive::wanted_closed(held.value, object, held.defaults);
        let mut mask = |document: &Value, value: &mut Value| {
            if held.keeps_tokens {
                let literal = value.clone();
                keep_tokens(document, value);
                comparison.masks(&literal, value, || {
                    crate::plan::refuse::substituted(id, held.path)
                });
            }
        };
        mask(held.value, &mut closed);
        let content = |value| {
            let mut content = spelled(value, held.has_namespace);
            if held.is_writable {
                super::annotations::list_omitted(&mut content, object);
            }
            content
        };
        let closed = content(closed);
        let key = self.encryption.fingerprint_key.as_ref();
        let occupant = key.map(|key| document.fingerprint_match(id, &closed, key));
        if occupant == Some(FingerprintMatch::Unchanged) {
            return Ok(Encrypted::Unchanged);
        }
        let open = match document.open(&self.encryption.identities) {
            Ok(open) => Some(open),
            Err(OpenError::NoIdentity) => match self.unwrap_key(&document) {
                Ok(key) => key.map(|key| document.open_with_key(key)).transpose()?,
                Err(why) => return Ok(Encrypted::Locked(why)),
            },
            Err(error) => return Err(error.into()),
        };
        let (before, after) = match &open {
            Some(open) => {
                let before = Value::Object(open.plaintext().expose().clone());
                let mut after = sensitive::wanted_open(&before, object, held.defaults);
                let edited_token = sensitive::lost_tokens(&before, &after).find(|_| {
                    held.is_substituted && crate::plan::appliers::applied::is_edit(object)
                });
                mask(&before, &mut after);
                let after = Value::Object(content(after));
                if yaml::same(&before, &after) {
                    open.check_rule(id).map_err(EncryptError::from)?;
                    return Ok(edited_token.map_or(Encrypted::Unchanged, Encrypted::Diverged));
                }
                (before, after)
            }
            None if sensitive::keeps_ciphertext(held.value, object) => {
                return Err(NotEncrypted {
                    message: "an excluded or controller-written value is encrypted, and cannot be kept without a private key".to_owned(),
                    remedy: "add the private key to spec.encryption.secretRef, or remove the value with sops",
                    config: None,
                });
            }
            None => (held.value.clone(), Value::Object(closed)),
        };
        let lost_token = sensitive::lost_tokens(&before, &after).next();
        comparison.differs(&before, &after, lost_token.is_some());
        if let Some(token) = lost_token {
            return Ok(Encrypted::Diverged(token));
        }
        if held.is_substituted
            && let Some(field) = crate::plan::appliers::substitution::added_token(&before, &after)
        {
            return Ok(Encrypted::NewToken(field));
        }
        check_version(&before, object)?;
        let after = spelled(after, !held.loses_namespace);
        let new_key = self.key_for_changed_rule(held)?;
        if let (Some(open), Some(key)) = (&open, &new_key) {
            if yaml::same(
                &Value::Object(open.plaintext().expose().clone()),
                &Value::Object(after.clone()),
            ) {
                return Ok(Encrypted::Unchanged);
            }
            let encrypted = self.encryptor().change_for(id, open, &after, key.clone())?;
            return Ok(Encrypted::New(encrypted, EncryptReason::Changed));
        }
        if let Some(open) = open {
            let encrypted = self.encryptor().change(id, &open, &after)?;
            return Ok(encrypted.map_or(Encrypted::Unchanged, |new| {
                Encrypted::New(new, EncryptReason::Changed)
            }));
        }
        let reason = match occupant {
            Some(FingerprintMatch::Changed) => EncryptReason::Changed,
            Some(FingerprintMatch::Unchanged | FingerprintMatch::Unknown) | None => {
                EncryptReason::Unproven
            }
        };
        let encrypted = match new_key {
            Some(key) => self.encryptor().rewrite_for(id, &document, &after, key)?,
            None => self.encryptor().rewrite(id, &document, &after)?,
        };
        Ok(Encrypted::New(encrypted, reason))
    }

    /// Asks for a data key that no age identity opens. `None` allows writing the file unread, which never follows a
    /// failure of sops: during an outage that would overwrite tokens and other people's values.
    fn unwrap_key(&self, document: &EncryptedDocument) -> Result<Option<FileKey>, NotEncrypted> {
        match (&self.encryption.key_service, document.other_key_type()) {
            (Some(service), _) => {
                service
                    .answer(document.key_request())
                    .map(Some)
                    .map_err(|message| NotEncrypted {
                        message,
                        remedy: "give sops access to a key of the file, or pass --age-identity",
                        config: None,
                    })
            }
            (None, Some(other)) => Err(EncryptError::OtherKeys(other).into()),
            (None, None) => Ok(None),
        }
    }

    /// Returns a data key for the matching creation rule if the document has other keys. A rule that cannot be followed
    /// changes nothing; one that lacks a recipient of the target is an error, as it is for a new file.
    fn key_for_changed_rule(&mut self, held: &Held<'_>) -> Result<Option<FileKey>, NotEncrypted> {
        let target = &self.encryption.recipients;
        let Some((at, Ok(config))) = held
            .config
            .map(|(at, text)| (at, SopsConfig::read(at, text)))
        else {
            return Ok(None);
        };
        let current = key_names(&held.value["sops"]);
        let expected = config.expected_keys(held.path, &current, target, self.has_sops());
        if expected.is_none_or(|it| it == current) {
            return Ok(None);
        }
        let creation = config.creation(held.path, target, self.has_sops())?;
        self.new_key(&creation, held.path, Some(at)).map(Some)
    }
}

/// Refuses to write an object into a document of another version.
fn check_version(document: &Value, object: &Edit) -> Result<(), NotEncrypted> {
    let version = object.served().api_version();
    if document["apiVersion"].as_str() == Some(&*version) {
        return Ok(());
    }
    Err(NotEncrypted {
        message: format!(
            "its document has a different API version than {version}, in which it was read"
        ),
        remedy: "write the document in the version that the cluster prefers",
        config: None,
    })
}

/// Returns the fields of an object, with its namespace or without.
fn spelled(value: Value, has_namespace: bool) -> Map<String, Value> {
    let value = if has_namespace {
        value
    } else {
        without_namespace(value)
    };
    match value {
        Value::Object(map) => map,
        _ => Map::new(),
    }
}

/// Returns the possible paths of a file's SOPS configuration, nearest first.
pub(in crate::plan) fn config_paths(path: &RepoPath) -> Vec<RepoPath> {
    sops_config::config_paths(path)
}

impl From<OpenError> for NotEncrypted {
    fn from(error: OpenError) -> Self {
        Self {
            message: error.to_string(),
            remedy: error.remedy(),
            config: None,
        }
    }
}

impl From<EncryptError> for NotEncrypted {
    fn from(error: EncryptError) -> Self {
        Self {
            message: error.to_string(),
            remedy: error.remedy(),
            config: None,
        }
    }
}

impl From<ConfigError> for NotEncrypted {
    fn from(error: ConfigError) -> Self {
        Self {
            message: error.to_string(),
            remedy: error.remedy(),
            config: Some(error.path().clone()),
        }
    }
}

impl fmt::Debug for Encryption {
    /// Shows nothing of the keys.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Encryption({} recipients)", self.recipients.len())
    }
}

/// Says whose object a message is about.
pub(in crate::plan) fn about(id: &ResourceId, not_encrypted: &NotEncrypted) -> String {
    format!("{id} cannot be encrypted: {}", not_encrypted.message)
}
