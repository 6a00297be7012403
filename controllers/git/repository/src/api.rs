//! An asynchronous client for a Git host's JSON API, with the credential, TLS settings and proxy of an endpoint.

pub use reqwest::header::HeaderMap;
pub use reqwest::{Method, Url};

use crate::credential::Credential;
use crate::endpoint::Endpoint;
use crate::error::RemoteError;
pub use crate::http::json::{ApiRequest, ApiResponse};
use crate::http::{Authenticator, Purpose, build_client, json};

/// The form in which an API takes a password.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AuthScheme {
    /// A password is sent as a bearer token.
    Bearer,
    /// A password is sent with its user, as basic authentication.
    AsGiven,
}

/// A client for the API of one repository. Its clones share a connection pool.
#[derive(Debug, Clone)]
pub struct ApiClient {
    client: reqwest::Client,
    authenticator: Authenticator,
}

impl ApiClient {
    /// Creates the client without connecting. The process's TLS provider must be installed.
    ///
    /// # Errors
    /// Fails if the credential cannot be sent over HTTP, or the certificates cannot be read.
    pub fn new(endpoint: &Endpoint, scheme: AuthScheme) -> Result<Self, String> {
        let credential = match (endpoint.credential.clone(), scheme) {
            (Credential::Basic { password, .. }, AuthScheme::Bearer) => {
                Credential::Bearer(password)
            }
            (credential, _) => credential,
        };
        let authenticator = Authenticator::new(credential, &endpoint.url, Purpose::PullRequests);
        let client = build_client(endpoint, endpoint.trust.client_certificate(), true);
        Ok(Self {
            authenticator: authenticator.map_err(|error| error.to_string())?,
            client: client.map_err(|error| error.to_string())?,
        })
    }

    /// Sends a request, and once more with a new token if a GitHub App's token gets a 401.
    ///
    /// # Errors
    /// Fails if there is no token, no complete response within the limits, or a redirect to another origin. An error
    /// status is not a failure.
    pub async fn send(&self, request: &ApiRequest) -> Result<ApiResponse, RemoteError> {
        let credential = self.authenticator.credential(&self.client).await?;
        let response = json::send(&self.client, request, &credential).await?;
        if response.status != 401 || !self.authenticator.invalidate(&credential) {
            return Ok(response);
        }
        let credential = self.authenticator.credential(&self.client).await?;
        json::send(&self.client, request, &credential).await
    }

    /// Returns a server's text as one short line without credentials.
    pub fn redact(&self, text: &[u8]) -> String {
        self.authenticator.redactor().text(text)
    }
}
