//! Parses `spec.encryption` of a GitTarget. Pure.

use std::collections::BTreeSet;

use crds::GitTarget;
use sops::Recipient;

use super::EncryptionError;
use crate::object_key::NamespacedName;

/// The encryption settings of a target.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Asked {
    /// The recipients listed in the spec.
    pub(super) recipients: BTreeSet<Recipient>,
    /// The Secret with the private keys.
    pub(super) secret: Option<NamespacedName>,
    /// Whether the public halves of those keys are recipients too.
    pub(super) extract: bool,
    /// Whether a missing key is generated.
    pub(super) make: bool,
}

/// Parses the settings; `None` if encryption is disabled.
pub(super) fn read(
    object_key: &NamespacedName,
    target: &GitTarget,
) -> Result<Option<Asked>, EncryptionError> {
    let Some(encryption) = &target.spec.encryption else {
        return Ok(None);
    };
    let age = encryption
        .age
        .as_ref()
        .filter(|age| age.enabled == Some(true));
    let Some(age) = age else {
        return Ok(None);
    };
    let wanted = age.recipients.as_ref();
    let is_set = |flag: Option<bool>| flag.unwrap_or(false);
    let extract = is_set(wanted.and_then(|wanted| wanted.extract_from_secret));
    let make = is_set(wanted.and_then(|wanted| wanted.generate_when_missing));
    let secret = encryption.secret_ref.as_ref().and_then(|reference| {
        NamespacedName::named(object_key.namespace.as_str(), &reference.name)
    });
    if make && !extract {
        return Err(EncryptionError::invalid(
            "spec.encryption.age.recipients.generateWhenMissing needs extractFromSecret: set it to true, or remove generateWhenMissing"
                .to_owned(),
        ));
    }
    if extract && secret.is_none() {
        return Err(EncryptionError::invalid(
            "spec.encryption.age.recipients.extractFromSecret needs spec.encryption.secretRef: name the Secret with the age keys"
                .to_owned(),
        ));
    }
    let public_keys = wanted.and_then(|wanted| wanted.public_keys.as_ref());
    Ok(Some(Asked {
        recipients: parse(public_keys.into_iter().flatten())?,
        secret,
        extract,
        make,
    }))
}

fn parse<'a>(
    keys: impl Iterator<Item = &'a String>,
) -> Result<BTreeSet<Recipient>, EncryptionError> {
    let mut recipients = BTreeSet::new();
    for (index, key) in keys.enumerate() {
        let key = key.trim();
        if key.is_empty() {
            continue;
        }
        let recipient = key.parse().map_err(|error: sops::InvalidRecipient| {
            let field = format!("spec.encryption.age.recipients.publicKeys[{index}]");
            EncryptionError::invalid(format!("{field}: {error}"))
        })?;
        recipients.insert(recipient);
    }
    Ok(recipients)
}
