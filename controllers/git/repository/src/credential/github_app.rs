//! The identity of a GitHub App, and the JWT that proves it.

use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use model::{RepositoryUrl, Scheme, Secret};
use reqwest::Url;
use rustls::SignatureScheme;
use rustls::sign::Signer;
use serde_json::json;
use sha2::{Digest, Sha256};

use super::dialect::{first_present, text};
use super::{CredentialError, SecretData};
use crate::private_key;

const ID: &str = "githubAppID";
const PRIVATE_KEY: &str = "githubAppPrivateKey";
const INSTALLATION: &str = "githubAppInstallationID";
const OWNER: &str = "githubAppInstallationOwner";
/// Flux's name, then Argo CD's.
const BASE_URLS: [&str; 2] = ["githubAppBaseURL", "githubAppEnterpriseBaseUrl"];

/// A GitHub App with its private key, which is never printed.
#[derive(Debug, Clone)]
pub struct GitHubApp {
    settings: Arc<Settings>,
    signer: Arc<dyn Signer>,
}

#[derive(Debug, PartialEq, Eq)]
struct Settings {
    id: String,
    key_digest: Secret<Vec<u8>>,
    installation: Option<u64>,
    owner: Option<String>,
    base_url: Option<Url>,
}

/// A repository in GitHub's API.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct AppRepository {
    pub(crate) api: Url,
    pub(crate) owner: String,
    pub(crate) name: String,
}

impl PartialEq for GitHubApp {
    fn eq(&self, other: &Self) -> bool {
        self.settings == other.settings
    }
}

impl Eq for GitHubApp {}

impl GitHubApp {
    pub(super) fn read(data: &SecretData) -> Result<Option<Self>, CredentialError> {
        let Some(found) = first_present(data, &[ID, PRIVATE_KEY, INSTALLATION]) else {
            return Ok(None);
        };
        let required = |missing: &'static str| -> Result<String, CredentialError> {
            text(data, missing)?.ok_or(CredentialError::Incomplete { found, missing })
        };
        let (id, pem) = (required(ID)?, required(PRIVATE_KEY)?);
        let signer = private_key::read_unencrypted(pem.as_bytes())
            .and_then(|key| key.choose_scheme(&[SignatureScheme::RSA_PKCS1_SHA256]))
            .ok_or(CredentialError::Invalid {
                key: PRIVATE_KEY,
                expected: "the RSA private key that GitHub generates, as PEM",
            })?;
        let installation = text(data, INSTALLATION)?
            .map(|number| number.trim().parse::<u64>())
            .transpose()
            .map_err(|_| CredentialError::Invalid {
                key: INSTALLATION,
                expected: "a number",
            })?;
        let settings = Settings {
            id: id.trim().to_owned(),
            key_digest: Secret::new(Sha256::digest(pem.as_bytes()).to_vec()),
            // To Argo CD, zero means unset.
            installation: installation.filter(|number| *number != 0),
            owner: text(data, OWNER)?,
            base_url: base_url(data)?,
        };
        Ok(Some(Self {
            settings: Arc::new(settings),
            signer: Arc::from(signer),
        }))
    }

    /// Checks that the App can request tokens for the repository.
    ///
    /// # Errors
    /// Fails if the URL does not fit the App, or the request would be sent in clear text.
    pub fn check(&self, url: &RepositoryUrl, allow_http: bool) -> Result<(), CredentialError> {
        if self.repository(url)?.api.scheme() == "http" && !allow_http {
            return Err(CredentialError::PlainHttp);
        }
        Ok(())
    }

    pub(crate) fn repository(&self, url: &RepositoryUrl) -> Result<AppRepository, CredentialError> {
        let path = url.path().trim_matches('/');
        let mut segments = path.strip_suffix(".git").unwrap_or(path).rsplit('/');
        let api = self.settings.base_url.clone().or_else(|| default_api(url));
        let (Some(name), Some(owner), Some(api)) = (segments.next(), segments.next(), api) else {
            return Err(CredentialError::NotAGitHubRepository);
        };
        // Only the installation of a repository's owner can write to it.
        if let Some(given) = &self.settings.owner
            && !given.trim().eq_ignore_ascii_case(owner)
        {
            return Err(CredentialError::Invalid {
                key: OWNER,
                expected: "the owner of the repository",
            });
        }
        Ok(AppRepository {
            api,
            owner: owner.to_owned(),
            name: name.to_owned(),
        })
    }

    pub(crate) fn installation(&self) -> Option<u64> {
        self.settings.installation
    }

    /// Signs a JWT at that Unix time. GitHub accepts ten minutes, and its clock may differ from ours.
    pub(crate) fn jwt(&self, now: i64) -> Result<Secret<String>, rustls::Error> {
        let header = json!({"alg": "RS256", "typ": "JWT"});
        let claims = json!({"iss": self.settings.id, "iat": now - 60, "exp": now + 8 * 60});
        let parts = [header, claims].map(|part| URL_SAFE_NO_PAD.encode(part.to_string()));
        let message = parts.join(".");
        let signature = URL_SAFE_NO_PAD.encode(self.signer.sign(message.as_bytes())?);
        Ok(Secret::new(format!("{message}.{signature}")))
    }
}

fn base_url(data: &SecretData) -> Result<Option<Url>, CredentialError> {
    let Some(key) = first_present(data, &BASE_URLS) else {
        return Ok(None);
    };
    let parse = |given: String| {
        Url::parse(&given)
            .ok()
            .filter(|url| {
                matches!(url.scheme(), "https" | "http") && !given.contains(['@', '?', '#'])
            })
            .ok_or(CredentialError::Invalid {
                key,
                expected: "a URL without user or query, such as https://github.example.com/api/v3",
            })
    };
    text(data, key)?.map(parse).transpose()
}

/// Returns the API of the repository's own host.
fn default_api(url: &RepositoryUrl) -> Option<Url> {
    let host = url.host().to_ascii_lowercase();
    let api = match host.as_str() {
        "github.com" | "www.github.com" | "ssh.github.com" => "https://api.github.com".to_owned(),
        _ if host.ends_with(".ghe.com") => format!("https://api.{host}"),
        _ if url.scheme() == Scheme::Ssh => format!("https://{host}/api/v3"),
        _ => {
            let origin = Url::parse(url.as_str()).ok()?.origin();
            format!("{}/api/v3", origin.ascii_serialization())
        }
    };
    Url::parse(&api).ok()
}

#[cfg(test)]
mod tests {
    use testkit::git::GitHubAppStub;
    use testkit::pki::Authority;

    use super::*;

    #[test]
    fn the_default_api_belongs_to_the_host_of_the_repository() {
        for (url, api) in [
            ("https://GitHub.com/o/r", "https://api.github.com/"),
            (
                "ssh://git@ssh.github.com:443/o/r",
                "https://api.github.com/",
            ),
            ("https://acme.ghe.com/o/r", "https://api.acme.ghe.com/"),
            (
                "https://github.com.test/o/r",
                "https://github.com.test/api/v3",
            ),
            (
                "https://me@git.test:8443/o/r",
                "https://git.test:8443/api/v3",
            ),
            ("ssh://git@git.test:2222/o/r", "https://git.test/api/v3"),
        ] {
            let url = RepositoryUrl::new(url).unwrap();
            assert_eq!(default_api(&url).unwrap().as_str(), api);
        }
    }

    #[test]
    fn a_wrong_setting_is_refused_by_name() {
        let stub = GitHubAppStub::new("acme/app").unwrap();
        let url = RepositoryUrl::new("https://git.test/acme/app.git").unwrap();
        let check = |key: &str, value: &str| -> Result<(), CredentialError> {
            let mut data = stub.secret_data();
            data.insert(key.to_owned(), value.into());
            GitHubApp::read(&data)?.unwrap().check(&url, false)
        };
        assert_eq!(check(OWNER, "ACME\n"), Ok(()));
        for key in BASE_URLS {
            assert_eq!(
                check(key, "http://api.test"),
                Err(CredentialError::PlainHttp)
            );
        }
        let ecdsa = Authority::new("any").unwrap().key();
        for (key, value) in [
            (ID, ""),
            (PRIVATE_KEY, ""),
            (PRIVATE_KEY, "hunter2"),
            (PRIVATE_KEY, ecdsa.as_str()),
            (INSTALLATION, "hunter2"),
            (OWNER, "hunter2"),
            (BASE_URLS[0], "hunter2"),
            (BASE_URLS[1], "https://me:hunter2@api.test"),
        ] {
            let message = check(key, value).unwrap_err().to_string();
            assert!(
                message.contains(key) && !message.contains("hunter2"),
                "{message}"
            );
        }
    }
}
