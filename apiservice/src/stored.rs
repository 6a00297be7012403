//! The layout of the serving certificate in a Secret.

use std::collections::BTreeMap;

use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret as SecretObject;
use model::Secret;

use crate::certificate::Material;

const CHAIN: &str = "tls.crt";
const KEY: &str = "tls.key";
const AUTHORITIES: &str = "ca.crt";
const AUTHORITY_KEY: &str = "ca.key";

/// Reads what an earlier run stored; `None` if the Secret lacks any part, as an empty one does.
pub fn read_material(secret: &SecretObject) -> Option<Material> {
    Some(Material {
        authorities: text(secret, AUTHORITIES)?,
        authority_key: Secret::new(text(secret, AUTHORITY_KEY)?),
        chain: text(secret, CHAIN)?,
        key: Secret::new(text(secret, KEY)?),
    })
}

/// An externally managed certificate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Provided {
    /// The chain, PEM.
    pub chain: String,
    /// Its key, PEM.
    pub key: Secret<String>,
    /// The CA bundle, PEM. If absent, the APIService's bundle is left as it is.
    pub authorities: Option<String>,
}

/// Reads an externally managed certificate; `None` if the chain or the key is missing.
pub fn read_provided(secret: &SecretObject) -> Option<Provided> {
    Some(Provided {
        chain: text(secret, CHAIN)?,
        key: Secret::new(text(secret, KEY)?),
        authorities: text(secret, AUTHORITIES),
    })
}

/// Returns the Secret's data with the certificates written to it. Other keys are kept.
pub fn write_material(
    material: &Material,
    existing: Option<BTreeMap<String, ByteString>>,
) -> BTreeMap<String, ByteString> {
    let mut data = existing.unwrap_or_default();
    for (key, value) in [
        (AUTHORITIES, &material.authorities),
        (AUTHORITY_KEY, material.authority_key.expose()),
        (CHAIN, &material.chain),
        (KEY, material.key.expose()),
    ] {
        data.insert(key.to_owned(), ByteString(value.clone().into_bytes()));
    }
    data
}

fn text(secret: &SecretObject, key: &str) -> Option<String> {
    let bytes = &secret.data.as_ref()?.get(key)?.0;
    let text = String::from_utf8(bytes.clone()).ok()?;
    (!text.trim().is_empty()).then_some(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn certificates_round_trip_through_the_secret_and_other_keys_are_kept() {
        let material = Material {
            authorities: "a".to_owned(),
            authority_key: Secret::new("b".to_owned()),
            chain: "c".to_owned(),
            key: Secret::new("d".to_owned()),
        };
        let other = BTreeMap::from([("other".to_owned(), ByteString(vec![1]))]);
        let data = write_material(&material, Some(other));
        assert_eq!(data["other"].0, [1]);
        let secret = SecretObject {
            data: Some(data),
            ..SecretObject::default()
        };
        assert_eq!(read_material(&secret), Some(material));
        assert_eq!(
            read_provided(&secret).unwrap().authorities.as_deref(),
            Some("a")
        );
    }

    #[test]
    fn an_empty_secret_yields_no_certificate() {
        let secret = SecretObject::default();
        assert_eq!(read_material(&secret), None);
        assert_eq!(read_provided(&secret), None);
    }
}
