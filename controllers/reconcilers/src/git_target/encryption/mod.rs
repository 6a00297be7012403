//! Resolves the encryption keys of a GitTarget. `asked` parses the spec and `keys` the Secret, both pure; this file
//! fetches the Secret and generates a key if requested.

mod asked;
mod key_secret;
mod keys;
pub(super) mod replaced;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use crds::GitTarget;
use manifests::Encryption;
use policy::{EncryptionGate, EncryptionProblem};
use supervisor::TargetEncryption;

use self::asked::Asked;
use self::keys::{Found, Keys};
use super::admission;
use super::observe::candidate;
use crate::context::Context;
use crate::failure::Failure;
use crate::fingerprint_key::KeyError;
use crate::object_key::{NamespacedName, is_leaving};

/// The resolved encryption state of a target.
#[derive(Debug, Clone)]
pub(super) struct Prepared {
    /// The input for its condition.
    pub(super) gate: EncryptionGate,
    /// The settings for its branch writer.
    pub(super) order: Option<TargetEncryption>,
    /// A reminder of an action that the user still has to take.
    pub(super) reminder: Option<String>,
}

/// Why sensitive objects cannot be encrypted. The text shows no key.
#[derive(Debug, Clone, PartialEq, Eq)]
struct EncryptionError {
    kind: EncryptionProblem,
    message: String,
}

impl Prepared {
    /// Encryption is disabled.
    pub(super) fn off() -> Self {
        Self {
            gate: EncryptionGate::NotRequired,
            order: None,
            reminder: None,
        }
    }

    /// Encryption is enabled, and the target is not admitted.
    pub(super) fn not_checked() -> Self {
        Self {
            gate: EncryptionGate::NotChecked,
            ..Self::off()
        }
    }

    /// The keys could not be read now; those that are in use stay in use.
    pub(super) fn as_before(before: Option<&TargetEncryption>) -> Self {
        let Some(order) = before else {
            return Self::off();
        };
        Self {
            gate: EncryptionGate::Ready {
                message: "the keys could not be read again, so the previous ones are used; see the operator's log"
                    .to_owned(),
            },
            order: Some(order.clone()),
            reminder: None,
        }
    }

    fn faulty(error: EncryptionError) -> Self {
        Self {
            gate: EncryptionGate::Problem {
                kind: error.kind,
                message: error.message,
            },
            order: None,
            reminder: None,
        }
    }
}

/// Reads the keys, generating a missing one if allowed. No Secret is read or written for a target that is not admitted.
pub(super) async fn prepare(
    context: &Context,
    object_key: &NamespacedName,
    target: &Arc<GitTarget>,
) -> Result<Prepared, Failure> {
    let asked = match asked::read(object_key, target) {
        // A Secret that is being deleted together with its target is not recreated.
        Ok(Some(asked)) => Asked {
            make: asked.make && !is_leaving(target.as_ref()),
            ..asked
        },
        Ok(None) => return Ok(Prepared::off()),
        Err(error) => return Ok(Prepared::faulty(error)),
    };
    let subject = candidate(&context.stores, object_key, Arc::clone(target));
    if admission::remote_branch(&context.stores, &subject).is_none() {
        return Ok(Prepared::not_checked());
    }
    let keys = match find_keys(context, &asked).await? {
        Ok(keys) => keys,
        Err(error) => return Ok(Prepared::faulty(error)),
    };
    let own = &context.settings.namespace;
    let fingerprint_key = match context.fingerprint_key.get(&context.client, own).await {
        Ok(key) => key,
        Err(KeyError::Unusable(problem)) => {
            return Ok(Prepared::faulty(EncryptionError::invalid(problem)));
        }
        Err(KeyError::Api(failure)) => return Err(failure),
    };
    let stamp = keys.stamp();
    let gate = EncryptionGate::Ready {
        message: keys.message(),
    };
    let encryption = Encryption {
        recipients: keys.recipients,
        identities: Arc::new(keys.identities),
        fingerprint_key: Some(fingerprint_key),
        key_service: None,
    };
    let encryption = Arc::new(encryption);
    Ok(Prepared {
        gate,
        order: Some(TargetEncryption { stamp, encryption }),
        reminder: keys.reminder,
    })
}

/// Reads the target's Secret; one without a key gets one where the target says so.
async fn find_keys(
    context: &Context,
    asked: &Asked,
) -> Result<Result<Keys, EncryptionError>, Failure> {
    let Some(secret_key) = &asked.secret else {
        return Ok(keys::without_secret(asked));
    };
    let secret = match context.secret(secret_key).await {
        Ok(secret) => secret,
        Err(failure) if failure.is_forbidden() => {
            return Ok(Err(EncryptionError::invalid(format!(
                "Secret {secret_key} cannot be read: forbidden; give the operator get on Secrets in the namespace"
            ))));
        }
        Err(failure) => return Err(failure),
    };
    match keys::read(asked, secret_key, secret.as_ref()) {
        Found::Keys(keys) => Ok(Ok(*keys)),
        Found::Faulty(error) => Ok(Err(error)),
        Found::NoKey => match key_secret::make(context, secret_key, secret).await? {
            Ok(made) => match keys::read(asked, secret_key, Some(&made)) {
                Found::Keys(keys) => Ok(Ok(*keys)),
                Found::Faulty(error) => Ok(Err(error)),
                Found::NoKey => Ok(Err(EncryptionError::invalid(format!(
                    "a key was generated in Secret {secret_key} but is missing from it; check what else modifies the Secret"
                )))),
            },
            Err(error) => Ok(Err(error)),
        },
    }
}

impl EncryptionError {
    fn invalid(message: String) -> Self {
        Self {
            kind: EncryptionProblem::InvalidConfig,
            message,
        }
    }
}
