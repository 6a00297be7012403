//! Kubeconfig files.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context, Result};
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use serde_json::{Value, json};

use crate::api_client::ApiClient;
use crate::https;
use crate::pki::CertifiedKey;
use crate::workbench::replace_file;

/// A self-contained kubeconfig file.
#[derive(Clone, Debug)]
pub struct Kubeconfig {
    path: PathBuf,
    /// Absent when only kubectl understands the file.
    pub(crate) client: Option<Arc<ApiClient>>,
}

impl Kubeconfig {
    /// Refers to an existing file.
    pub fn existing(path: impl Into<PathBuf>) -> Self {
        Self {
            path: path.into(),
            client: None,
        }
    }

    /// Returns the path of the file.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Returns the content of the file.
    pub fn text(&self) -> Result<String> {
        fs::read_to_string(&self.path)
            .with_context(|| format!("cannot read {}", self.path.display()))
    }

    /// Writes a file in which `user` reaches `server`.
    pub(crate) fn write(path: PathBuf, server: &Endpoint<'_>, user: Value) -> Result<Self> {
        let mut cluster = json!({ "server": server.url });
        if let Some(authority) = server.authority {
            cluster["certificate-authority-data"] = encode(authority);
        }
        let content = json!({
            "apiVersion": "v1",
            "kind": "Config",
            "clusters": [{ "name": "testkit", "cluster": cluster }],
            "users": [{ "name": "user", "user": user }],
            "contexts": [{ "name": "testkit", "context": { "cluster": "testkit", "user": "user" } }],
            "current-context": "testkit",
        });
        // JSON is valid YAML.
        replace_file(&path, format!("{content:#}\n").as_bytes())?;
        let client = client(server, &user)?.map(Arc::new);
        Ok(Self { path, client })
    }
}

/// A server's URL, and its CA if it uses TLS.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Endpoint<'a> {
    pub(crate) url: &'a str,
    pub(crate) authority: Option<&'a str>,
}

/// Builds a `user` entry with a client certificate.
pub(crate) fn certificate_user(keys: &CertifiedKey) -> Value {
    json!({
        "client-certificate-data": encode(&keys.certificate),
        "client-key-data": encode(&keys.key),
    })
}

/// Builds a `user` entry with a bearer token.
pub(crate) fn token_user(token: &str) -> Value {
    json!({ "token": token })
}

/// Returns a client for a `user` entry, unless it impersonates or the server has no TLS.
fn client(server: &Endpoint<'_>, user: &Value) -> Result<Option<ApiClient>> {
    let (Some(authority), None) = (server.authority, user.get("as")) else {
        return Ok(None);
    };
    let decode =
        |key: &str| String::from_utf8(BASE64_STANDARD.decode(user[key].as_str()?).ok()?).ok();
    let keys = decode("client-certificate-data").zip(decode("client-key-data"));
    let keys = keys.map(|(certificate, key)| CertifiedKey { certificate, key });
    let tls = https::client_config(authority, keys.as_ref())?;
    Ok(Some(ApiClient::new(
        server.url,
        tls,
        user["token"].as_str(),
    )))
}

fn encode(pem: &str) -> Value {
    Value::String(BASE64_STANDARD.encode(pem))
}
