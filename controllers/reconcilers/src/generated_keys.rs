//! Decides which existing Secrets may receive a generated key. Pure.
//!
//! Whoever writes a GitTarget or GitProvider chooses the Secret's name, and may have no right to change that Secret.

use k8s_openapi::api::core::v1::Secret;
use kube::ResourceExt;

/// Annotation with which the owner of a Secret lets the operator add a key beside other entries.
const ALLOW_KEY_GENERATION: &str = "configbutler.ai/allow-key-generation";

/// Checks that a Secret is meant for the key: it is `Opaque` and has only entries that belong to the key, or its owner
/// has opted in. The error is a message with the remedy.
pub(crate) fn check_writable(
    secret: &Secret,
    belongs_to_key: impl Fn(&str) -> bool,
) -> Result<(), String> {
    let annotation = secret.annotations().get(ALLOW_KEY_GENERATION);
    let mut entries = secret.data.iter().flatten();
    let is_dedicated = secret.type_.as_deref().is_none_or(|it| it == "Opaque")
        && entries.all(|(name, _)| belongs_to_key(name));
    if is_dedicated || annotation.is_some_and(|value| value == "true") {
        return Ok(());
    }
    Err(format!(
        "it has other entries or is not of type Opaque, and lacks the annotation {ALLOW_KEY_GENERATION}=true"
    ))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn a_key_is_generated_only_in_a_secret_that_allows_it() {
        let is_writable = |secret: Value| {
            let secret = serde_json::from_value(secret).unwrap();
            check_writable(&secret, |name| name == "passphrase").is_ok()
        };
        let annotated = |value: &str| json!({"metadata": {"annotations": {ALLOW_KEY_GENERATION: value}}, "data": {"password": "eA=="}});
        assert!(is_writable(json!({"type": "Opaque"})));
        assert!(is_writable(json!({"data": {"passphrase": "eA=="}})));
        assert!(is_writable(annotated("true")));
        assert!(!is_writable(annotated("false")));
        assert!(!is_writable(
            json!({"data": {"passphrase": "eA==", "password": "eA=="}})
        ));
        assert!(!is_writable(json!({"type": "example.com/token"})));
    }
}
