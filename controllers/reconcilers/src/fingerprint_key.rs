//! The fingerprint key for encrypted files: 32 random bytes in a Secret in the operator's namespace.
//!
//! A fingerprint shows, without a private key, whether a file is up to date. A new key invalidates every fingerprint,
//! so each encrypted file that the operator cannot decrypt is rewritten once.

use std::collections::BTreeMap;
use std::sync::Arc;

use applier::keep_live::ReadKey;
use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use kube::api::{ObjectMeta, PostParams};
use kube::{Api, Client};
use model::Namespace;
use rand::Rng as _;
use sops::FingerprintKey;
use tokio::sync::OnceCell;

use crate::failure::Failure;

/// The name of the Secret.
const SECRET: &str = model::sanitize::FINGERPRINT_KEY_SECRET;
/// The entry that holds the key.
const ENTRY: &str = "fingerprint.key";

/// Reads the key once per process, and generates it if it is missing.
#[derive(Debug, Clone, Default)]
pub(crate) struct FingerprintKeys {
    key: Arc<OnceCell<FingerprintKey>>,
}

/// Why the key is unavailable.
#[derive(Debug)]
pub(crate) enum KeyError {
    /// Needs user action.
    Unusable(String),
    /// The API request failed and will be retried.
    Api(Failure),
}

impl FingerprintKeys {
    /// Returns the key.
    pub(crate) async fn get(
        &self,
        client: &Client,
        namespace: &Namespace,
    ) -> Result<FingerprintKey, KeyError> {
        let key = self.key.get_or_try_init(|| obtain(client, namespace)).await;
        key.cloned()
    }

    /// Returns the source of the key for the stored protections, which a standby needs too.
    pub(crate) fn for_protections(&self, client: &Client, namespace: &Namespace) -> ReadKey {
        let (keys, client, namespace) = (self.clone(), client.clone(), namespace.clone());
        Arc::new(move || {
            let (keys, client, namespace) = (keys.clone(), client.clone(), namespace.clone());
            Box::pin(async move {
                match keys.get(&client, &namespace).await {
                    Ok(key) => Ok(key.digest_key()),
                    Err(KeyError::Unusable(problem)) => Err(problem),
                    Err(KeyError::Api(_)) => Err(format!("the request for Secret {SECRET} failed")),
                }
            })
        })
    }
}

async fn obtain(client: &Client, namespace: &Namespace) -> Result<FingerprintKey, KeyError> {
    let api: Api<Secret> = Api::namespaced(client.clone(), namespace.as_str());
    if let Some(secret) = api.get_opt(SECRET).await.map_err(failed(namespace))? {
        return read(&secret, namespace);
    }
    let mut bytes = zeroize::Zeroizing::new([0; FingerprintKey::BYTES]);
    rand::rng().fill_bytes(&mut *bytes);
    match api.create(&PostParams::default(), &secret(&*bytes)).await {
        Ok(secret) => read(&secret, namespace),
        // Another replica was faster.
        Err(kube::Error::Api(status)) if status.is_already_exists() => {
            let secret = api.get(SECRET).await.map_err(failed(namespace))?;
            read(&secret, namespace)
        }
        Err(error) => Err(failed(namespace)(error)),
    }
}

fn secret(bytes: &[u8]) -> Secret {
    Secret {
        metadata: ObjectMeta {
            name: Some(SECRET.to_owned()),
            ..ObjectMeta::default()
        },
        data: Some(BTreeMap::from([(
            ENTRY.to_owned(),
            ByteString(bytes.to_vec()),
        )])),
        type_: Some("Opaque".to_owned()),
        ..Secret::default()
    }
}

fn read(secret: &Secret, namespace: &Namespace) -> Result<FingerprintKey, KeyError> {
    let bytes = secret.data.as_ref().and_then(|data| data.get(ENTRY));
    let key = bytes.and_then(|bytes| FingerprintKey::new(&bytes.0));
    key.ok_or_else(|| {
        KeyError::Unusable(format!(
            "Secret {namespace}/{SECRET} has no entry {ENTRY} of {} bytes; delete the Secret, and it will be recreated",
            FingerprintKey::BYTES
        ))
    })
}

fn failed(namespace: &Namespace) -> impl Fn(kube::Error) -> KeyError {
    move |error| match error {
        kube::Error::Api(status) if status.is_forbidden() || status.is_not_found() => {
            KeyError::Unusable(format!(
                "Secret {namespace}/{SECRET} cannot be read or created: {}; give the operator get and create on Secrets there",
                status.message
            ))
        }
        error => KeyError::Api(Failure::api("a request for the fingerprint key")(error)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_without_a_key_says_how_to_get_one() {
        let namespace = Namespace::new("ops").unwrap();
        assert!(read(&secret(&[7; 32]), &namespace).is_ok());
        for bytes in [&[7; 31][..], &[]] {
            let error = read(&secret(bytes), &namespace).unwrap_err();
            let KeyError::Unusable(text) = error else {
                panic!("{error:?}")
            };
            assert!(
                text.contains("ops/gitops-reverser-fingerprint-key"),
                "{text}"
            );
            assert!(text.contains("delete the Secret"), "{text}");
        }
    }
}
