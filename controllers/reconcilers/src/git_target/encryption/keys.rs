//! Parses a Secret with age keys. Pure.

use std::collections::BTreeSet;

use k8s_openapi::api::core::v1::Secret;
use kube::ResourceExt;
use policy::EncryptionProblem;
use sops::{Identities, Recipient};

use super::EncryptionError;
use super::asked::Asked;
use crate::object_key::NamespacedName;

/// Suffix of the entries with private keys.
pub(super) const SUFFIX: &str = ".agekey";
/// Annotation on a Secret with a generated key, which the user removes after making a backup.
pub(super) const BACKUP_WARNING: &str = "configbutler.ai/backup-warning";
/// The value of that annotation.
pub(super) const REMOVE_AFTER_BACKUP: &str = "REMOVE_AFTER_BACKUP";

/// The recipients, and the private keys for decryption.
#[derive(Debug, Clone)]
pub(super) struct Keys {
    pub(super) recipients: BTreeSet<Recipient>,
    pub(super) identities: Identities,
    /// A reminder of an action that the user still has to take.
    pub(super) reminder: Option<String>,
}

/// The result of parsing a Secret.
#[derive(Debug)]
pub(super) enum Found {
    /// Keys that can be used.
    Keys(Box<Keys>),
    /// No key exists, and one may be generated.
    NoKey,
    /// An error that needs user action.
    Faulty(EncryptionError),
}

/// Returns the keys of a target that names no Secret.
pub(super) fn without_secret(asked: &Asked) -> Result<Keys, EncryptionError> {
    let keys = Keys {
        recipients: asked.recipients.clone(),
        identities: Identities::default(),
        reminder: None,
    };
    keys.require_recipient()
}

/// Reads the keys of a target's Secret.
pub(super) fn read(asked: &Asked, object_key: &NamespacedName, secret: Option<&Secret>) -> Found {
    let Some(secret) = secret else {
        return match asked {
            Asked { make: true, .. } => Found::NoKey,
            Asked { extract: true, .. } => Found::Faulty(EncryptionError {
                kind: EncryptionProblem::SecretCreateDisabled,
                message: format!(
                    "Secret {object_key} does not exist, and generateWhenMissing is not set; create it with an entry \
                     that ends in {SUFFIX}, or set spec.encryption.age.recipients.generateWhenMissing"
                ),
            }),
            _ => Found::Faulty(EncryptionError {
                kind: EncryptionProblem::MissingSecret,
                message: format!(
                    "Secret {object_key} does not exist; create it with an entry that ends in {SUFFIX}, or remove \
                     spec.encryption.secretRef"
                ),
            }),
        };
    };
    let identities = match identities(object_key, secret) {
        Ok(identities) => identities,
        Err(error) => return Found::Faulty(error),
    };
    if identities.is_empty() && asked.make {
        return Found::NoKey;
    }
    if identities.is_empty() && asked.extract {
        return Found::Faulty(EncryptionError::invalid(format!(
            "Secret {object_key} has no entry that ends in {SUFFIX}; add one with an age private key, or set \
             spec.encryption.age.recipients.generateWhenMissing"
        )));
    }
    let mut recipients = asked.recipients.clone();
    if asked.extract {
        recipients.extend(identities.recipients());
    }
    let keys = Keys {
        recipients,
        identities,
        reminder: reminder(object_key, secret),
    };
    match keys.require_recipient() {
        Ok(keys) => Found::Keys(Box::new(keys)),
        Err(error) => Found::Faulty(error),
    }
}

fn identities(object_key: &NamespacedName, secret: &Secret) -> Result<Identities, EncryptionError> {
    let mut all = Identities::default();
    let entries = secret.data.iter().flatten();
    for (name, content) in entries.filter(|(name, _)| name.ends_with(SUFFIX)) {
        let wrong = |problem: String| {
            EncryptionError::invalid(format!(
                "Secret {object_key}, entry {name}: {problem}; correct the entry"
            ))
        };
        let text =
            std::str::from_utf8(&content.0).map_err(|_| wrong("it is not text".to_owned()))?;
        all.extend(Identities::parse(text).map_err(|error| wrong(error.to_string()))?);
    }
    Ok(all)
}

fn reminder(object_key: &NamespacedName, secret: &Secret) -> Option<String> {
    secret.annotations().get(BACKUP_WARNING)?;
    Some(format!(
        "Secret {object_key} holds the only copy of an age private key; without it nothing in Git can be decrypted. \
         Keep a copy elsewhere, then remove the annotation {BACKUP_WARNING}"
    ))
}

impl Keys {
    fn require_recipient(self) -> Result<Self, EncryptionError> {
        if self.recipients.is_empty() {
            return Err(EncryptionError::invalid(
                "spec.encryption names no recipient; list age public keys in age.recipients.publicKeys, or set \
                 extractFromSecret"
                    .to_owned(),
            ));
        }
        Ok(self)
    }

    /// Identifies the keys without revealing a private one.
    pub(super) fn stamp(&self) -> String {
        let list = |recipients: &BTreeSet<Recipient>| {
            let texts: Vec<_> = recipients.iter().map(ToString::to_string).collect();
            texts.join(",")
        };
        format!(
            "for {}; decrypted by {}",
            list(&self.recipients),
            list(&self.identities.recipients())
        )
    }

    /// Returns the condition message.
    pub(super) fn message(&self) -> String {
        let count = match self.recipients.len() {
            1 => "one recipient".to_owned(),
            count => format!("{count} recipients"),
        };
        let mut message = format!("sensitive objects are encrypted for {count}");
        if let Some(reminder) = &self.reminder {
            message = format!("{message}. {reminder}");
        }
        message
    }
}
