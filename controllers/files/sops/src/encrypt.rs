//! Creates and updates encrypted documents.
//!
//! Every path ends in [`Encryptor::finish`], which formats the encrypted tree, computes the MAC in the resulting
//! key order, and verifies the final text by parsing and decrypting it.

use std::collections::BTreeSet;

use model::{Millis, ResourceId};
use serde_json::{Map, Value};

use crate::age_keys::{InvalidRecipient, Recipient};
use crate::ciphertext::{DataKey, encrypt};
use crate::comments;
use crate::document::{Encrypted, EncryptedDocument, OpenDocument};
use crate::encrypted_bytes::EncryptedBytes;
use crate::encryption::{Encryption, OutOfRange};
use crate::fingerprint::{self, Covered, FingerprintKey};
use crate::key_service::FileKey;
use crate::layout::Layout;
use crate::metadata::{BLOCK, Metadata};
use crate::plaintext::same_objects;
use crate::random::RandomSource;
use crate::rule::{Rule, RuleError};
use crate::scalar::Scalar;
use crate::sops_config::Creation;
use crate::tree::Path;

/// The dependencies of encryption.
pub struct Encryptor<'a> {
    /// Formats the YAML.
    pub layout: &'a dyn Layout,
    /// The source of data keys, IVs and salts.
    pub random: &'a mut dyn RandomSource,
    /// The `lastmodified` time, in Unix milliseconds.
    pub now: Millis,
    /// The key for the fingerprint. Without it, documents get no fingerprint.
    pub fingerprint_key: Option<&'a FingerprintKey>,
}

/// An encryption failure. It never contains values.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum EncryptError {
    /// The rule of the file does not fit the object.
    #[error(transparent)]
    Rule(#[from] RuleError),
    /// The file has an unsupported recipient, and without a private key it needs a new data key for all recipients.
    #[error(transparent)]
    Recipient(#[from] InvalidRecipient),
    /// A new data key would lock out the file's other keys.
    #[error("the file is encrypted with {0}, and no available age key opens it")]
    OtherKeys(&'static str),
    /// There are no recipients.
    #[error("there is no recipient to encrypt for")]
    NoRecipients,
    /// A number is outside the range that sops supports.
    #[error("{path} is a number outside the range that sops supports")]
    Number {
        /// The path of the value.
        path: String,
    },
    /// The formatted text failed verification.
    #[error("cannot produce YAML that parses back to the encrypted object")]
    NotExpressible,
}

impl EncryptError {
    /// Returns the remedy for the user.
    pub fn remedy(&self) -> &'static str {
        match self {
            Self::Rule(rule) => rule.remedy(),
            Self::Recipient(_) => {
                "replace the recipient, or give the target a private key that decrypts the file"
            }
            Self::OtherKeys(_) => {
                "give the target a private age key that opens the file alone, or use `kubectl reverser pull` or `plan --sops`"
            }
            Self::NoRecipients => "give the target a recipient in spec.encryption",
            Self::Number { .. } => "write the number as a string",
            Self::NotExpressible => "write the file once with sops itself",
        }
    }
}

impl Encryptor<'_> {
    /// Encrypts an object as a new document.
    ///
    /// # Errors
    /// Fails if the object cannot be encrypted. The error contains none of its values.
    pub fn new_document(
        &mut self,
        id: &ResourceId,
        object: &Map<String, Value>,
        creation: &Creation,
    ) -> Result<EncryptedBytes, EncryptError> {
        let key = self.new_key(&creation.recipients)?;
        self.new_document_for(id, object, key, creation.mac_only_encrypted)
    }

    /// Makes a data key for age recipients.
    ///
    /// # Errors
    /// Fails if there are none.
    pub fn new_key(&mut self, recipients: &BTreeSet<Recipient>) -> Result<FileKey, EncryptError> {
        if recipients.is_empty() {
            return Err(EncryptError::NoRecipients);
        }
        Ok(FileKey::generate(self.random, recipients))
    }

    /// Like [`new_document`](Self::new_document), with a given data key.
    ///
    /// # Errors
    /// Fails if the object cannot be encrypted. The error contains none of its values.
    pub fn new_document_for(
        &mut self,
        id: &ResourceId,
        object: &Map<String, Value>,
        FileKey { key, entries }: FileKey,
        mac_only_encrypted: bool,
    ) -> Result<EncryptedBytes, EncryptError> {
        let mut rule = Rule::for_object(&id.type_id, object)?;
        rule.mac_only_encrypted = mac_only_encrypted;
        rule.check(&id.type_id, object)?;
        let metadata = Metadata::new(entries, rule, self.now);
        let unproved = self.encrypt(id, object, metadata, key, Vec::new())?;
        self.finish(unproved, None)
    }

    /// Updates a decrypted document, or returns `None` if it is up to date. The data key, unchanged ciphertext, key
    /// order and comments are kept.
    ///
    /// # Errors
    /// Fails if the object cannot be encrypted. The error contains none of its values.
    pub fn change(
        &mut self,
        id: &ResourceId,
        open: &OpenDocument<'_>,
        object: &Map<String, Value>,
    ) -> Result<Option<EncryptedBytes>, EncryptError> {
        if same_objects(open.plaintext.expose(), object) {
            return Ok(None);
        }
        let mut metadata = open.document.metadata.clone();
        metadata.rule.check(&id.type_id, object)?;
        metadata.touch(self.now);
        let mut unproved =
            self.encrypt(id, object, metadata, open.key.clone(), open.stash.clone())?;
        comments::restore_items(&open.document.text, &mut unproved.values);
        self.finish(unproved, Some(&open.document.text)).map(Some)
    }

    /// Rewrites a document that cannot be decrypted, with a new data key. Its recipients, rule, key order and
    /// comments are kept.
    ///
    /// # Errors
    /// Fails if the object cannot be encrypted. The error contains none of its values.
    pub fn rewrite(
        &mut self,
        id: &ResourceId,
        document: &EncryptedDocument,
        object: &Map<String, Value>,
    ) -> Result<EncryptedBytes, EncryptError> {
        document.metadata.rule.check(&id.type_id, object)?;
        if let Some(other) = document.other_key_type() {
            return Err(EncryptError::OtherKeys(other));
        }
        let recipients = document
            .recipients()
            .map(str::parse)
            .collect::<Result<Vec<Recipient>, _>>()?;
        let key = FileKey::generate(self.random, &recipients);
        self.rewrite_for(id, document, object, key)
    }

    /// Like [`rewrite`](Self::rewrite), for other recipients. The new data key keeps a removed recipient from reading
    /// the new values with the old one.
    ///
    /// # Errors
    /// Returns why the object cannot be encrypted; nothing of it is in the error.
    pub fn rewrite_for(
        &mut self,
        id: &ResourceId,
        document: &EncryptedDocument,
        object: &Map<String, Value>,
        key: FileKey,
    ) -> Result<EncryptedBytes, EncryptError> {
        let unproved = self.encrypt_for(id, document, object, key)?;
        self.finish(unproved, Some(&without_encrypted_comments(&document.text)))
    }

    /// Like [`rewrite_for`](Self::rewrite_for), for a decrypted document, whose encrypted comments are kept.
    ///
    /// # Errors
    /// Fails if the object cannot be encrypted. The error contains none of its values.
    pub fn change_for(
        &mut self,
        id: &ResourceId,
        open: &OpenDocument<'_>,
        object: &Map<String, Value>,
        key: FileKey,
    ) -> Result<EncryptedBytes, EncryptError> {
        let mut unproved = self.encrypt_for(id, open.document, object, key)?;
        let text = comments::for_key(open, &unproved.key, self.random);
        comments::restore_items(&text, &mut unproved.values);
        self.finish(unproved, Some(&text))
    }

    fn encrypt_for<'o>(
        &mut self,
        id: &'o ResourceId,
        document: &EncryptedDocument,
        object: &'o Map<String, Value>,
        FileKey { key, entries }: FileKey,
    ) -> Result<Unproved<'o>, EncryptError> {
        let mut metadata = document.metadata.clone();
        metadata.rule.check(&id.type_id, object)?;
        metadata.touch(self.now);
        metadata.set_entries(entries);
        self.encrypt(id, object, metadata, key, Vec::new())
    }

    fn encrypt<'o>(
        &mut self,
        id: &'o ResourceId,
        object: &'o Map<String, Value>,
        metadata: Metadata,
        key: DataKey,
        stash: Vec<Encrypted>,
    ) -> Result<Unproved<'o>, EncryptError> {
        let mut encryption = Encryption {
            rule: &metadata.rule,
            key: &key,
            stash,
            random: self.random,
        };
        let values = encryption.object(object, &mut Path::default());
        Ok(Unproved {
            id,
            object,
            values: values.map_err(|OutOfRange { path }| EncryptError::Number { path })?,
            metadata,
            key,
        })
    }

    /// Formats a document, by editing the old text where possible.
    fn finish(
        &mut self,
        unproved: Unproved<'_>,
        before: Option<&str>,
    ) -> Result<EncryptedBytes, EncryptError> {
        if let Some(before) = before
            && let Ok(encrypted) = self.lay_out(unproved.clone(), Some(before))
        {
            return Ok(encrypted);
        }
        self.lay_out(unproved, None)
    }

    fn lay_out(
        &mut self,
        mut unproved: Unproved<'_>,
        before: Option<&str>,
    ) -> Result<EncryptedBytes, EncryptError> {
        // The MAC depends on the key order in the file, so the first pass only determines that order.
        let unsigned = read_back(&unproved.text(self.layout, before)?)?;
        let decrypted = unsigned
            .decrypt(&unproved.key)
            .map_err(|_| EncryptError::NotExpressible)?;
        let mac = Scalar::text(decrypted.mac.as_str());
        unproved.metadata.mac = encrypt(
            &unproved.key,
            &mac,
            &unproved.metadata.last_modified,
            self.random,
        );
        if let Some(key) = self.fingerprint_key {
            let mut ciphertext = unsigned.ciphertext();
            ciphertext.pop();
            ciphertext.push(unproved.metadata.mac.clone());
            let covered = Covered {
                id: unproved.id,
                object: unproved.object,
                ciphertext: &ciphertext,
            };
            unproved.metadata.fingerprint = Some(fingerprint::make(key, &covered, self.random));
        }
        let text = unproved.text(self.layout, before)?;
        prove(&unproved, &text)?;
        Ok(EncryptedBytes::proved(text))
    }
}

/// An encrypted document that is not yet formatted and verified.
#[derive(Clone)]
struct Unproved<'a> {
    id: &'a ResourceId,
    object: &'a Map<String, Value>,
    /// The object with encrypted values.
    values: Map<String, Value>,
    metadata: Metadata,
    key: DataKey,
}

impl Unproved<'_> {
    fn text(&self, layout: &dyn Layout, before: Option<&str>) -> Result<String, EncryptError> {
        let block = self.metadata.block();
        match before {
            None => {
                let block = Map::from_iter([(BLOCK.to_owned(), block)]);
                Ok(layout.write(&self.values) + &layout.write(&block))
            }
            Some(before) => {
                let mut whole = self.values.clone();
                whole.insert(BLOCK.to_owned(), block);
                layout
                    .edit(before, &Value::Object(whole))
                    .ok_or(EncryptError::NotExpressible)
            }
        }
    }
}

fn read_back(text: &str) -> Result<EncryptedDocument, EncryptError> {
    EncryptedDocument::read(text).map_err(|_| EncryptError::NotExpressible)
}

/// Verifies that a text is the encrypted object: the `sops` block is as intended, every value under the rule is
/// encrypted, the MAC matches, and it decrypts to the object.
fn prove(unproved: &Unproved<'_>, text: &str) -> Result<(), EncryptError> {
    let document = read_back(text)?;
    let opened = document
        .open_with(unproved.key.clone())
        .map_err(|_| EncryptError::NotExpressible)?;
    let holds = document.metadata.block() == unproved.metadata.block()
        && same_objects(opened.plaintext.expose(), unproved.object);
    if holds {
        Ok(())
    } else {
        Err(EncryptError::NotExpressible)
    }
}

/// Takes out the comments that sops encrypted: with another data key nobody can read them.
fn without_encrypted_comments(text: &str) -> String {
    const START: &str = "#ENC[AES256_GCM,data:";
    text.split_inclusive('\n')
        .filter_map(|line| match line.find(START) {
            None => Some(line.to_owned()),
            Some(at) if line[..at].trim().is_empty() => None,
            Some(at) if line[..at].ends_with(' ') => {
                let end = if line.ends_with("\r\n") { "\r\n" } else { "\n" };
                Some(format!("{}{end}", line[..at].trim_end()))
            }
            Some(_) => Some(line.to_owned()),
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_encrypted_comments_are_removed() {
        assert_eq!(
            without_encrypted_comments(
                "# top\ndata:\n    #ENC[AES256_GCM,data:x]\n    a: b #ENC[AES256_GCM,data:x]\n    c: d # e\n"
            ),
            "# top\ndata:\n    a: b\n    c: d # e\n"
        );
        assert_eq!(
            without_encrypted_comments("a: b #ENC[AES256_GCM,data:x]\r\n"),
            "a: b\r\n"
        );
    }
}
