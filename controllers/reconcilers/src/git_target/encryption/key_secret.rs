//! Generates a missing age key for a target that requests it.

use std::collections::BTreeMap;

use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use kube::api::{ObjectMeta, PostParams};
use kube::{Api, ResourceExt};
use sops::NewIdentity;

use super::EncryptionError;
use super::keys::{BACKUP_WARNING, REMOVE_AFTER_BACKUP, SUFFIX};
use crate::context::Context;
use crate::convert::times;
use crate::failure::Failure;
use crate::generated_keys::check_writable;
use crate::object_key::NamespacedName;

/// Annotation with the generated public key, for users. Never read: whoever can write it could otherwise choose the
/// recipients.
const RECIPIENT: &str = "configbutler.ai/age-recipient";

/// HTTP status for an update of an immutable Secret.
const INVALID: u16 = 422;

/// Creates the Secret, or adds an entry to the one that is there, and returns it.
pub(super) async fn make(
    context: &Context,
    object_key: &NamespacedName,
    secret: Option<Secret>,
) -> Result<Result<Secret, EncryptionError>, Failure> {
    let cannot = |problem: &str| {
        EncryptionError::invalid(format!(
            "cannot generate an age key in Secret {object_key}: {problem}; allow it, or create the Secret yourself"
        ))
    };
    if let Some(secret) = &secret
        && let Err(problem) = check_writable(secret, |name| name.ends_with(SUFFIX))
    {
        return Ok(Err(cannot(&problem)));
    }
    let identity = NewIdentity::generate();
    let entry = format!("{}.agekey", times::compact_date(context.wall()));
    let api: Api<Secret> = context.api(object_key);
    let parameters = PostParams::default();
    let written = match secret {
        None => {
            let secret = with_key(new_secret(object_key), &entry, &identity);
            api.create(&parameters, &secret).await
        }
        Some(secret) => {
            let secret = with_key(secret, &entry, &identity);
            api.replace(object_key.name.as_str(), &parameters, &secret)
                .await
        }
    };
    match written {
        Ok(secret) => {
            let recipient = identity.recipient();
            tracing::info!(secret = %object_key, %recipient, "generated an age key");
            Ok(Ok(secret))
        }
        Err(kube::Error::Api(status)) if status.is_forbidden() || status.code == INVALID => {
            Ok(Err(cannot(&status.message)))
        }
        Err(error) => Err(Failure::api("a request to store a new age key")(error)),
    }
}

fn new_secret(object_key: &NamespacedName) -> Secret {
    Secret {
        metadata: ObjectMeta {
            name: Some(object_key.name.to_string()),
            namespace: Some(object_key.namespace.to_string()),
            ..ObjectMeta::default()
        },
        type_: Some("Opaque".to_owned()),
        ..Secret::default()
    }
}

/// Adds the key and its annotations.
fn with_key(mut secret: Secret, entry: &str, identity: &NewIdentity) -> Secret {
    let data = secret.data.get_or_insert_with(BTreeMap::new);
    let text = identity.entry();
    data.insert(
        entry.to_owned(),
        ByteString(text.expose().as_bytes().to_vec()),
    );
    let annotations = secret.annotations_mut();
    annotations.insert(RECIPIENT.to_owned(), identity.recipient().to_string());
    annotations.insert(BACKUP_WARNING.to_owned(), REMOVE_AFTER_BACKUP.to_owned());
    secret
}
