//! The source of the credential that a request carries.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use model::RepositoryUrl;
use reqwest::Client;

use super::app_token::{Purpose, TokenRequest};
use super::client::authorization;
use super::token_cache::TokenCache;
use crate::credential::Credential;
use crate::error::RemoteError;
use crate::redactor::Redactor;

#[derive(Debug, Clone)]
pub(crate) enum Authenticator {
    Fixed(Credential),
    /// A bearer token for Git. GitLab and GitHub Enterprise take it only as a password, and no name shows such a host.
    Token {
        bearer: Credential,
        basic: Credential,
        uses_basic: Arc<AtomicBool>,
    },
    App(Arc<TokenCache>),
}

impl Authenticator {
    pub(crate) fn new(
        credential: Credential,
        url: &RepositoryUrl,
        purpose: Purpose,
    ) -> Result<Self, RemoteError> {
        let Credential::GitHubApp(app) = credential else {
            authorization(&credential)?;
            return Ok(match (&credential, purpose) {
                (Credential::Bearer(token), Purpose::Git) => Self::Token {
                    basic: Credential::token_as_password(token.clone()),
                    bearer: credential,
                    uses_basic: Arc::default(),
                },
                _ => Self::Fixed(credential),
            });
        };
        let repository = app
            .repository(url)
            .map_err(|error| RemoteError::AppRefused {
                detail: error.to_string(),
            })?;
        Ok(Self::App(TokenCache::for_request(TokenRequest {
            app,
            repository,
            purpose,
        })))
    }

    /// Returns the credential for the next request.
    pub(crate) async fn credential(&self, client: &Client) -> Result<Credential, RemoteError> {
        match self {
            Self::Fixed(credential) => Ok(credential.clone()),
            Self::Token {
                basic, uses_basic, ..
            } if uses_basic.load(Ordering::Relaxed) => Ok(basic.clone()),
            Self::Token { bearer, .. } => Ok(bearer.clone()),
            Self::App(tokens) => tokens.get(client).await,
        }
    }

    /// Reports a credential that got a 401. Returns whether the next one will differ.
    pub(crate) fn invalidate(&self, rejected: &Credential) -> bool {
        match self {
            Self::Fixed(_) => return false,
            Self::Token {
                bearer, uses_basic, ..
            } => uses_basic.store(rejected == bearer, Ordering::Relaxed),
            Self::App(tokens) => tokens.invalidate(rejected),
        }
        true
    }

    pub(crate) fn redactor(&self) -> Redactor {
        match self {
            Self::Fixed(credential)
            | Self::Token {
                basic: credential, ..
            } => Redactor::over(credential),
            Self::App(tokens) => tokens.redactor(),
        }
    }
}
