//! An OpenID Connect issuer on loopback, whose tokens the API server verifies itself.

use anyhow::{Context, Result};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use rcgen::{KeyPair, PKCS_ECDSA_P256_SHA256, SigningKey};
use serde_json::{Value, json};

use crate::json_server::JsonServer;

/// The audience of every token.
pub const AUDIENCE: &str = "kubernetes";
/// 1 January 2100.
const EXPIRY: u64 = 4_102_444_800;

/// An issuer that serves discovery and its public key until it is dropped.
#[derive(Debug)]
pub struct Issuer {
    /// The server, for its URL and CA.
    pub server: JsonServer,
    key: KeyPair,
}

impl Issuer {
    /// Starts an issuer with a new ES256 key.
    pub fn start() -> Result<Self> {
        let key = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256)?;
        let (x, y) = key.public_key_raw()[1..].split_at(32);
        let [x, y] = [x, y].map(|part| URL_SAFE_NO_PAD.encode(part));
        let keys = json!({"keys": [{"kty": "EC", "crv": "P-256", "alg": "ES256", "use": "sig", "x": x, "y": y}]});
        let server = JsonServer::start(move |url, _| {
            match url.strip_suffix("/.well-known/openid-configuration") {
                Some(issuer) => json!({"issuer": issuer, "jwks_uri": format!("{issuer}/keys")}),
                None => keys.clone(),
            }
        })?;
        Ok(Self { server, key })
    }

    /// Signs an ID token with these claims; issuer, audience and expiry are added.
    pub fn token(&self, mut claims: Value) -> Result<String> {
        claims["iss"] = json!(self.server.url());
        claims["aud"] = json!(AUDIENCE);
        claims["exp"] = json!(EXPIRY);
        let parts = [json!({"alg": "ES256", "typ": "JWT"}), claims];
        let signed = parts.map(|part| URL_SAFE_NO_PAD.encode(part.to_string()));
        let signed = signed.join(".");
        let signature = fixed_width(&self.key.sign(signed.as_bytes())?);
        let signature = signature.context("not an ECDSA signature")?;
        Ok(format!("{signed}.{}", URL_SAFE_NO_PAD.encode(signature)))
    }
}

/// Converts a DER `SEQUENCE { INTEGER r, INTEGER s }` to the two 32-byte numbers that JWS takes.
fn fixed_width(der: &[u8]) -> Option<Vec<u8>> {
    let mut rest = der.get(2..)?;
    let mut numbers = Vec::new();
    for _ in 0..2 {
        let length = usize::from(*rest.get(1)?);
        let (number, after) = rest.get(2..)?.split_at_checked(length)?;
        numbers.resize(numbers.len() + 32_usize.saturating_sub(length), 0);
        numbers.extend(&number[length.saturating_sub(32)..]);
        rest = after;
    }
    Some(numbers)
}
