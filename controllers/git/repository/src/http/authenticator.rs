//! The source of the credential that a request carries.

use std::sync::Arc;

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
            return Ok(Self::Fixed(credential));
        };
        let repository = app
            .repository(url)
            .map_err(|error| RemoteError::AppRefused {
                detail: error.to_string(),
            })?;
        Ok(Self::App(TokenCache::shared(TokenRequest {
            app,
            repository,
            purpose,
        })))
    }

    /// Returns the credential for the next request.
    pub(crate) async fn credential(&self, client: &Client) -> Result<Credential, RemoteError> {
        match self {
            Self::Fixed(credential) => Ok(credential.clone()),
            Self::App(tokens) => tokens.get(client).await,
        }
    }

    /// Reports a credential that got a 401. Returns whether the next one will differ.
    pub(crate) fn invalidate(&self, rejected: &Credential) -> bool {
        let Self::App(tokens) = self else {
            return false;
        };
        tokens.invalidate(rejected);
        true
    }

    pub(crate) fn redactor(&self) -> Redactor {
        match self {
            Self::Fixed(credential) => Redactor::over(credential),
            Self::App(tokens) => tokens.redactor(),
        }
    }
}
