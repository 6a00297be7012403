//! Reads the credential of a kubeconfig's user, as kubectl does.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use http::HeaderValue;
use kube::config::AuthInfo;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::CertifiedKey;
use secrecy::ExposeSecret;
use zeroize::Zeroizing;

use super::ClientError;
use super::plugin::{self, Attendance};

/// How often a credential in files is read again. The kubelet rotates the token of a Pod in place.
const FILE_RELOAD_INTERVAL: Duration = Duration::from_secs(50);
/// A plugin's credential is renewed this long before it expires.
const EXPIRY_MARGIN: Duration = Duration::from_secs(10);

/// What a client presents to the API server.
pub(super) struct Credential {
    pub(super) authorization: Option<HeaderValue>,
    pub(super) certificate: Option<Arc<CertifiedKey>>,
    /// When to load it again; `None` if it does not expire.
    pub(super) renew_after: Option<Duration>,
}

/// Reads the user's files, and runs its credential plugin unless it has a token, a password or a certificate.
pub(super) async fn load(
    user: &AuthInfo,
    attendance: Attendance,
) -> Result<Credential, ClientError> {
    let files = [&user.token_file, &user.client_certificate, &user.client_key];
    let has_files = files.into_iter().any(|path| given(path).is_some());
    let mut credential = Credential {
        authorization: authorization(user)?,
        certificate: certificate(user)?,
        renew_after: has_files.then_some(FILE_RELOAD_INTERVAL),
    };
    if let (Some(exec), None, None) = (
        &user.exec,
        &credential.authorization,
        &credential.certificate,
    ) {
        let output = match attendance {
            Attendance::Unattended => plugin::run(exec).await?,
            Attendance::Attended => plugin::run_attended(exec).await?,
        };
        if !output.token.is_empty() {
            credential.authorization = Some(bearer(&output.token)?);
        }
        if !output.certificate.is_empty() || !output.key.is_empty() {
            let pair = key_pair(output.certificate.as_bytes(), output.key.as_bytes())?;
            credential.certificate = Some(pair);
        }
        if let Some(lifetime) = output.lifetime {
            credential.renew_after = Some(lifetime.saturating_sub(EXPIRY_MARGIN));
        }
    }
    Ok(credential)
}

/// An empty field counts as absent.
fn given(field: &Option<String>) -> Option<&str> {
    field.as_deref().filter(|text| !text.is_empty())
}

fn authorization(user: &AuthInfo) -> Result<Option<HeaderValue>, ClientError> {
    if let (Some(name), Some(password)) = (given(&user.username), &user.password) {
        let pair = Zeroizing::new(format!("{name}:{}", password.expose_secret()));
        let encoded = Zeroizing::new(BASE64_STANDARD.encode(&*pair));
        return header("Basic", &encoded).map(Some);
    }
    let inline = user.token.as_ref().map(ExposeSecret::expose_secret);
    let inline = inline.filter(|token| !token.trim().is_empty());
    let from_file = given(&user.token_file).map(|path| {
        let content = read("tokenFile", path)?;
        bearer(std::str::from_utf8(&content).map_err(|_| ClientError::Token)?)
    });
    match (from_file, inline) {
        (None | Some(Err(_)), Some(token)) => bearer(token).map(Some),
        (from_file, _) => from_file.transpose(),
    }
}

fn bearer(token: &str) -> Result<HeaderValue, ClientError> {
    match token.trim() {
        "" => Err(ClientError::Token),
        token => header("Bearer", token),
    }
}

fn header(scheme: &str, value: &str) -> Result<HeaderValue, ClientError> {
    let header = HeaderValue::try_from(format!("{scheme} {value}"));
    let mut header = header.map_err(|_| ClientError::Token)?;
    header.set_sensitive(true);
    Ok(header)
}

fn certificate(user: &AuthInfo) -> Result<Option<Arc<CertifiedKey>>, ClientError> {
    let chain = user.client_certificate_data.as_deref();
    let chain = data_or_file("client-certificate", chain, &user.client_certificate)?;
    let key = user.client_key_data.as_ref();
    let key = key.map(ExposeSecret::expose_secret);
    match (chain, data_or_file("client-key", key, &user.client_key)?) {
        (Some(chain), Some(key)) => key_pair(&chain, &key).map(Some),
        (Some(_), None) => Err(ClientError::Data("client-key")),
        // kubectl ignores a key without a certificate.
        (None, _) => Ok(None),
    }
}

fn data_or_file(
    field: &'static str,
    data: Option<&str>,
    path: &Option<String>,
) -> Result<Option<Zeroizing<Vec<u8>>>, ClientError> {
    let Some(data) = data.filter(|data| !data.is_empty()) else {
        return given(path).map(|path| read(field, path)).transpose();
    };
    let unwrapped = Zeroizing::new(data.replace(['\r', '\n'], ""));
    let decoded = BASE64_STANDARD.decode(&*unwrapped);
    Ok(Some(decoded.map_err(|_| ClientError::Data(field))?.into()))
}

/// Blocks, so that renewing the Lease never waits for a thread of the blocking pool. The files are small and local.
fn read(field: &'static str, path: &str) -> Result<Zeroizing<Vec<u8>>, ClientError> {
    let unreadable = |error: io::Error| ClientError::File(field, error.kind());
    std::fs::read(path).map(Zeroizing::new).map_err(unreadable)
}

/// Pairs a certificate chain with its key. The check in rustls is not used, because it cannot parse X.509 version 1.
fn key_pair(chain: &[u8], key: &[u8]) -> Result<Arc<CertifiedKey>, ClientError> {
    let chain: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(chain).collect();
    let chain = chain.map_err(|_| ClientError::Certificate)?;
    let leaf = chain.first().ok_or(ClientError::Certificate)?;
    let (_, leaf) =
        x509_parser::parse_x509_certificate(leaf).map_err(|_| ClientError::Certificate)?;
    let key = PrivateKeyDer::from_pem_slice(key).map_err(|_| ClientError::Key)?;
    let key = rustls::crypto::ring::sign::any_supported_type(&key).map_err(|_| ClientError::Key)?;
    if (key.public_key()).is_some_and(|public| public.as_ref() != leaf.public_key().raw) {
        return Err(ClientError::KeyMismatch);
    }
    Ok(Arc::new(CertifiedKey::new(chain, key)))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};
    use testkit::pki::Authority;

    use super::*;

    async fn loaded(user: Value) -> Result<Credential, ClientError> {
        load(
            &serde_json::from_value(user).unwrap(),
            Attendance::Unattended,
        )
        .await
    }

    #[tokio::test]
    async fn a_token_is_trimmed_and_a_file_wins_while_it_can_be_read() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, "filed\r\n").unwrap();
        for (user, expected) in [
            (json!({"token": "abc\n"}), Some("Bearer abc")),
            (json!({"token": "", "client-key-data": ""}), None),
            (
                json!({"token": "abc", "tokenFile": file.path()}),
                Some("Bearer filed"),
            ),
            (
                json!({"token": "abc", "tokenFile": file.path().join("absent")}),
                Some("Bearer abc"),
            ),
            (
                json!({"username": "a", "password": "b"}),
                Some("Basic YTpi"),
            ),
        ] {
            let header = loaded(user.clone()).await.unwrap().authorization;
            let header = header.as_ref().map(|header| header.to_str().unwrap());
            assert_eq!(header, expected, "{user}");
        }
    }

    #[tokio::test]
    async fn an_unusable_credential_is_named() {
        let authority = Authority::new("test").unwrap();
        let [one, other] = ["one", "other"].map(|name| authority.issue_client(name, None).unwrap());
        let pair = |certificate: &str, key: &str| {
            let [certificate, key] = [certificate, key].map(|pem| BASE64_STANDARD.encode(pem));
            json!({"client-certificate-data": certificate, "client-key-data": key})
        };
        for (user, expected) in [
            (json!({"token": "two\nlines"}), ClientError::Token),
            (pair(&one.certificate, ""), ClientError::Data("client-key")),
            (pair("text", &one.key), ClientError::Certificate),
            (pair(&one.certificate, "text"), ClientError::Key),
            (pair(&one.certificate, &other.key), ClientError::KeyMismatch),
        ] {
            assert_eq!(loaded(user).await.err(), Some(expected));
        }
    }
}
