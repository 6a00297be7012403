//! The commit signing key of a GitProvider. `key_secret` parses and fills the Secret; this file calls the API server
//! and lets branch writers fetch the key before they commit.

mod key_secret;
#[cfg(test)]
mod tests;

use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwapOption;
use crds::GitProvider;
use k8s_openapi::api::core::v1::Secret;
use kube::api::PostParams;
use kube::{Api, Client};
use repository::SigningKeyError;
use supervisor::{BranchSigning, SigningSource};
use writer::SigningKey;

use crate::context::Context;
use crate::failure::Failure;
use crate::generated_keys::check_writable;
use crate::object_key::{NamespacedName, is_leaving};

/// How long a branch writer waits for its Secret before it goes on with the key that it knows.
const READ_TIMEOUT: Duration = Duration::from_secs(10);
/// HTTP status for an update of an immutable Secret.
const INVALID: u16 = 422;

/// A cached key and the version of its Secret. Decrypting a key is slow, so it is done once.
#[derive(Debug, Clone)]
pub(crate) struct KnownKey {
    version: String,
    pub(crate) key: Arc<SigningKey>,
}

/// Why commits cannot be signed. Messages contain no key material.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum SigningError {
    #[error("spec.commit.signing.secretRef is not a valid Secret name; correct the name")]
    BadReference,
    #[error(
        "commit signing is enabled but Secret {0} does not exist; create it with an entry signing.key, or set \
         spec.commit.signing.generateWhenMissing"
    )]
    SecretNotFound(NamespacedName),
    #[error(
        "commit signing is enabled but Secret {0} has no entry signing.key; add a private key, or set \
         spec.commit.signing.generateWhenMissing"
    )]
    KeyNotFound(NamespacedName),
    #[error(
        "commit signing is enabled but the key in entry {entry} of Secret {secret} cannot be used: {problem}"
    )]
    Unusable {
        secret: NamespacedName,
        entry: &'static str,
        problem: String,
    },
    #[error(
        "cannot generate a signing key in Secret {secret}: {problem}; allow it, or create the Secret yourself"
    )]
    CannotMake {
        secret: NamespacedName,
        problem: String,
    },
}

/// Reads the key of a GitProvider, generating a missing one if requested; `None` if signing is off. `known` is the key
/// from the previous reconcile.
pub(crate) async fn prepare(
    context: &Context,
    object_key: &NamespacedName,
    provider: &GitProvider,
    known: &mut Option<KnownKey>,
) -> Result<Option<Result<KnownKey, SigningError>>, Failure> {
    let Some(signing) = provider
        .spec
        .commit
        .as_ref()
        .and_then(|commit| commit.signing.as_ref())
    else {
        *known = None;
        return Ok(None);
    };
    let Some(secret_key) = secret_of(object_key, provider) else {
        return Ok(Some(Err(SigningError::BadReference)));
    };
    let secret = context.secret(&secret_key).await?;
    // A Secret that is being deleted together with its provider is not recreated.
    let may_make = signing.generate_when_missing == Some(true) && !is_leaving(provider);
    let secret = match secret {
        Some(secret) if !(may_make && key_secret::lacks_key(&secret)) => Some(secret),
        secret if may_make => match make(context, &secret_key, secret).await? {
            Ok(secret) => Some(secret),
            Err(error) => return Ok(Some(Err(error))),
        },
        secret => secret,
    };
    let found = read(&secret_key, secret, known.as_ref()).await;
    known.clone_from(&found.as_ref().ok().cloned());
    Ok(Some(found))
}

/// Describes what the commits of a provider's branches are signed with; `None` leaves them unsigned.
pub(crate) fn order(
    client: &Client,
    object_key: &NamespacedName,
    provider: &GitProvider,
) -> Option<BranchSigning> {
    provider.spec.commit.as_ref()?.signing.as_ref()?;
    let secret = secret_of(object_key, provider);
    let stamp = secret.as_ref().map(ToString::to_string).unwrap_or_default();
    let source = source(client.clone(), secret);
    Some(BranchSigning { stamp, source })
}

/// Returns a key source that reads the Secret on every call, so a rotated or removed key takes effect at the next
/// commit. The cached key is used only while the API server is unavailable.
fn source(client: Client, secret: Option<NamespacedName>) -> SigningSource {
    let runtime = tokio::runtime::Handle::current();
    let known: Arc<ArcSwapOption<KnownKey>> = Arc::default();
    Arc::new(move || {
        let object_key = secret.as_ref().ok_or(SigningError::BadReference);
        let object_key = object_key.map_err(|error| error.to_string())?;
        let before = known.load_full();
        let answer = runtime.block_on(async {
            let api: Api<Secret> = Api::namespaced(client.clone(), object_key.namespace.as_str());
            let reading = api.get_opt(object_key.name.as_str());
            match tokio::time::timeout(READ_TIMEOUT, reading).await {
                Ok(Ok(secret)) => Ok(read(object_key, secret, before.as_deref()).await),
                Ok(Err(error)) => Err(Failure::api("a request for a Secret")(error).to_string()),
                Err(_) => Err("the API server does not answer".to_owned()),
            }
        });
        match (answer, before) {
            (Ok(found), _) => {
                known.store(found.as_ref().ok().cloned().map(Arc::new));
                found
                    .map(|found| found.key)
                    .map_err(|error| error.to_string())
            }
            (Err(problem), Some(before)) => {
                tracing::warn!(secret = %object_key, "cannot read the signing key again; using the previous one: {problem}");
                Ok(Arc::clone(&before.key))
            }
            (Err(problem), None) => Err(format!(
                "commit signing is enabled but Secret {object_key} cannot be read: {problem}"
            )),
        }
    })
}

/// Reads the key of a Secret, unless it is known from the same version of it.
async fn read(
    object_key: &NamespacedName,
    secret: Option<Secret>,
    known: Option<&KnownKey>,
) -> Result<KnownKey, SigningError> {
    let secret = secret.ok_or_else(|| SigningError::SecretNotFound(object_key.clone()))?;
    let version = key_secret::version(&secret);
    if let Some(known) = known.filter(|known| known.version == version) {
        return Ok(known.clone());
    }
    // On a blocking thread: decrypting with a passphrase is slow by design.
    let found = tokio::task::spawn_blocking(move || key_secret::read(&secret)).await;
    let unusable = |entry, problem: String| SigningError::Unusable {
        secret: object_key.clone(),
        entry,
        problem,
    };
    match found {
        Ok(Ok(Some(key))) => Ok(KnownKey {
            version,
            key: Arc::new(key),
        }),
        Ok(Ok(None)) => Err(SigningError::KeyNotFound(object_key.clone())),
        Ok(Err((entry, error))) => Err(unusable(entry, error.to_string())),
        Err(_) => Err(unusable(
            key_secret::KEY,
            SigningKeyError::Unreadable.to_string(),
        )),
    }
}

/// Creates the Secret, or adds the key to the one that is there, and returns it.
async fn make(
    context: &Context,
    object_key: &NamespacedName,
    secret: Option<Secret>,
) -> Result<Result<Secret, SigningError>, Failure> {
    let is_new = secret.is_none();
    let secret = secret.unwrap_or_else(|| key_secret::empty(object_key));
    let cannot = |problem: String| SigningError::CannotMake {
        secret: object_key.clone(),
        problem,
    };
    if let Err(problem) = check_writable(&secret, key_secret::belongs_to_key) {
        return Ok(Err(cannot(problem)));
    }
    let made = tokio::task::spawn_blocking(move || key_secret::with_new_key(secret)).await;
    let (secret, public_key) = match made {
        Ok(Ok(made)) => made,
        Ok(Err(error)) => return Ok(Err(cannot(error.to_string()))),
        Err(_) => return Ok(Err(cannot(SigningKeyError::Unreadable.to_string()))),
    };
    let api: Api<Secret> = context.api(object_key);
    let parameters = PostParams::default();
    let written = if is_new {
        api.create(&parameters, &secret).await
    } else {
        // Carries the version that was read, so a key that somebody added meanwhile is not replaced.
        api.replace(object_key.name.as_str(), &parameters, &secret)
            .await
    };
    match written {
        Ok(secret) => {
            tracing::info!(secret = %object_key, %public_key, "generated a signing key");
            Ok(Ok(secret))
        }
        Err(kube::Error::Api(status)) if status.is_forbidden() || status.code == INVALID => {
            Ok(Err(cannot(status.message.clone())))
        }
        Err(error) => Err(Failure::api("a request to store a new signing key")(error)),
    }
}

fn secret_of(object_key: &NamespacedName, provider: &GitProvider) -> Option<NamespacedName> {
    let signing = provider.spec.commit.as_ref()?.signing.as_ref()?;
    NamespacedName::named(object_key.namespace.as_str(), &signing.secret_ref.name)
}
