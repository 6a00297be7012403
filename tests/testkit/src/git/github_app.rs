//! A stub of the endpoints at which a GitHub App gets installation tokens.

use std::collections::BTreeMap;
use std::sync::Mutex;

use anyhow::{Context, Result};
use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use http::StatusCode;
use http::header::AUTHORIZATION;
use http::request::Parts;
use http_body_util::Full;
use jiff::Timestamp;
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{PrivateKeyDer, SubjectPublicKeyInfoDer};
use serde_json::{Value, json};
use webpki::RawPublicKeyEntity;
use webpki::ring::RSA_PKCS1_2048_8192_SHA256;

use super::http::{Access, lock};
use super::ssh::keygen;
use crate::background::Response;

/// The path of the API on GitHub Enterprise Server.
pub(super) const API: &str = "/api/v3/";
const INSTALLATION: u64 = 815;

/// An App with write access to the contents of one repository. See [`super::GitServer::install_app`].
#[derive(Debug)]
pub struct GitHubAppStub {
    /// The private key in the form that GitHub generates: PKCS#1 as PEM.
    pub private_key: String,
    /// The lifetime of its tokens, in seconds.
    pub token_lifetime: i64,
    public_key: SubjectPublicKeyInfoDer<'static>,
    repository: String,
    permissions: Mutex<Vec<&'static str>>,
    tokens: Mutex<Vec<Token>>,
}

#[derive(Debug)]
struct Token {
    value: String,
    expires_at: Timestamp,
    permissions: Value,
}

impl GitHubAppStub {
    /// The ID of every App.
    pub const ID: &str = "4711";

    /// Creates an App with a new key, for the repository `OWNER/NAME`.
    pub fn new(repository: &str) -> Result<Self> {
        let directory = tempfile::tempdir()?;
        let path = directory.path().join("key");
        keygen(
            &["-q", "-t", "rsa", "-b", "2048", "-m", "PEM", "-N", "", "-f"],
            &path,
        )?;
        let private_key = std::fs::read_to_string(&path)?;
        let key = PrivateKeyDer::from_pem_slice(private_key.as_bytes())?;
        let key = rustls::crypto::ring::sign::any_supported_type(&key)?;
        let public_key = key.public_key().context("no public key")?.into_owned();
        Ok(Self {
            private_key,
            token_lifetime: 3600,
            public_key,
            repository: repository.to_owned(),
            permissions: Mutex::new(vec!["contents"]),
            tokens: Mutex::default(),
        })
    }

    /// Returns the data of a Secret with the App's ID and key.
    pub fn secret_data(&self) -> BTreeMap<String, Vec<u8>> {
        let key = self.private_key.as_str();
        let pairs = [("githubAppID", Self::ID), ("githubAppPrivateKey", key)];
        BTreeMap::from(pairs.map(|(name, value)| (name.to_owned(), Vec::from(value))))
    }

    /// Gives the installation another permission.
    pub fn grant(&self, permission: &'static str) {
        lock(&self.permissions).push(permission);
    }

    /// Returns the tokens issued so far.
    pub fn tokens(&self) -> Vec<String> {
        let tokens = lock(&self.tokens);
        tokens.iter().map(|token| token.value.clone()).collect()
    }

    /// Returns the permissions of the newest token.
    pub fn last_permissions(&self) -> Option<Value> {
        Some(lock(&self.tokens).last()?.permissions.clone())
    }

    /// Revokes the tokens issued so far.
    pub fn revoke_tokens(&self) {
        for token in lock(&self.tokens).iter_mut() {
            token.expires_at = Timestamp::UNIX_EPOCH;
        }
    }

    /// Returns the credential of a Git request, if it is a valid token.
    pub(super) fn access_of(&self, request: &Parts) -> Option<Access> {
        let header = request.headers.get(AUTHORIZATION)?.to_str().ok()?;
        lock(&self.tokens)
            .iter()
            .filter(|token| {
                token.permissions["contents"] == "write" && Timestamp::now() < token.expires_at
            })
            .map(|token| Access::basic("x-access-token", &token.value))
            .find(|access| access.header().as_deref() == Some(header))
    }

    pub(super) fn answer(&self, request: &Parts, body: &[u8]) -> Result<Response> {
        let line = format!("{} {}", request.method, request.uri.path());
        let (status, answer) = if self.verify_jwt(request).is_none() {
            (401, json!({"message": "The JSON web token is invalid"}))
        } else if line == format!("GET {API}repos/{}/installation", self.repository) {
            (200, json!({"id": INSTALLATION}))
        } else if line == format!("POST {API}app/installations/{INSTALLATION}/access_tokens") {
            self.issue(&serde_json::from_slice::<Value>(body)?)?
        } else {
            (404, json!({"message": "Not Found"}))
        };
        let mut response = Response::new(Full::from(answer.to_string()));
        *response.status_mut() = StatusCode::from_u16(status)?;
        Ok(response)
    }

    fn verify_jwt(&self, request: &Parts) -> Option<()> {
        let jwt = request.headers.get(AUTHORIZATION)?.to_str().ok()?;
        let (message, signature) = jwt.strip_prefix("Bearer ")?.rsplit_once('.')?;
        let decode = |part: &str| BASE64_URL_SAFE_NO_PAD.decode(part).ok();
        let signature = decode(signature)?;
        RawPublicKeyEntity::try_from(&self.public_key)
            .ok()?
            .verify_signature(RSA_PKCS1_2048_8192_SHA256, message.as_bytes(), &signature)
            .ok()?;
        let (header, claims) = message.split_once('.')?;
        let header: Value = serde_json::from_slice(&decode(header)?).ok()?;
        let claims: Value = serde_json::from_slice(&decode(claims)?).ok()?;
        let now = Timestamp::now().as_second();
        let is_valid = header["alg"] == "RS256"
            && claims["iss"] == Self::ID
            && claims["iat"].as_i64()? <= now
            && (now..now + 600).contains(&claims["exp"].as_i64()?);
        is_valid.then_some(())
    }

    /// Unlike GitHub, requires the request to limit the token's repositories and permissions.
    fn issue(&self, request: &Value) -> Result<(u16, Value)> {
        let name = self.repository.rsplit('/').next();
        let asked = request["permissions"]
            .as_object()
            .context("no permissions")?;
        let granted = lock(&self.permissions).clone();
        if request["repositories"] != json!([name])
            || !asked.keys().all(|key| granted.contains(&key.as_str()))
        {
            return Ok((
                422,
                json!({"message": "The requested access is not granted"}),
            ));
        }
        let token = Token {
            value: format!("ghs_{:032x}", rand::random::<u128>()),
            expires_at: Timestamp::from_second(Timestamp::now().as_second() + self.token_lifetime)?,
            permissions: request["permissions"].clone(),
        };
        let answer = json!({"token": token.value, "expires_at": token.expires_at.to_string()});
        lock(&self.tokens).push(token);
        Ok((201, answer))
    }
}
