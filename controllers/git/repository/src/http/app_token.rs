//! Requests installation tokens of a GitHub App.

use std::time::{Duration, Instant, SystemTime};

use jiff::Timestamp;
use model::Secret;
use reqwest::header::HeaderMap;
use reqwest::{Client, Method};
use serde_json::{Value, json};

use super::json::{ApiRequest, send};
use super::retry_after::until;
use crate::credential::{AppRepository, Credential, GitHubApp};
use crate::error::RemoteError;
use crate::redactor::Redactor;

/// The lifetime of GitHub's tokens.
const MAX_LIFETIME: Duration = Duration::from_secs(3600);

/// The use of a token. Each has its own, so that an App without access to pull requests can still push.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    Git,
    PullRequests,
}

/// Everything that determines a token's rights.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct TokenRequest {
    pub(super) app: GitHubApp,
    pub(super) repository: AppRepository,
    pub(super) purpose: Purpose,
}

#[derive(Debug, Clone)]
pub(super) struct Token {
    pub(super) credential: Credential,
    pub(super) renew_at: Instant,
    pub(super) expires_at: Instant,
}

impl TokenRequest {
    pub(super) async fn send(&self, client: &Client) -> Result<Token, RemoteError> {
        let installation = self.installation(client).await?.to_string();
        let issue = |permissions| self.issue(client, &installation, permissions);
        if self.purpose == Purpose::Git {
            return issue(json!({"contents": "write"})).await;
        }

        // Only a token that reads members can ask a team for a review. GitHub refuses it if the App may not.
        match issue(json!({"contents": "read", "pull_requests": "write", "members": "read"})).await
        {
            Err(RemoteError::AppRefused { .. }) => {
                issue(json!({"contents": "read", "pull_requests": "write"})).await
            }
            result => result,
        }
    }

    async fn issue(
        &self,
        client: &Client,
        installation: &str,
        permissions: Value,
    ) -> Result<Token, RemoteError> {
        let body = json!({"repositories": [self.repository.name], "permissions": permissions});
        let path = ["app", "installations", installation, "access_tokens"];
        let started = Instant::now();
        let (answer, headers) = self.call(client, Method::POST, &path, Some(body)).await?;
        let token = answer["token"].as_str().filter(|token| !token.is_empty());
        let token = token.filter(|token| token.bytes().all(|byte| byte.is_ascii_graphic()));
        let token = Secret::new(token.ok_or_else(|| lacks("token"))?.to_owned());
        let lifetime = answer["expires_at"]
            .as_str()
            .and_then(|expiry| expiry.parse::<Timestamp>().ok())
            .map_or(MAX_LIFETIME, |expiry| {
                until(expiry.into(), &headers, SystemTime::now())
            })
            .min(MAX_LIFETIME);
        Ok(Token {
            credential: match self.purpose {
                Purpose::Git => Credential::token_as_password(token),
                Purpose::PullRequests => Credential::Bearer(token),
            },
            renew_at: started + lifetime * 3 / 4,
            expires_at: started + lifetime,
        })
    }

    /// Looks the installation up for every token, because reinstalling the App changes its ID.
    async fn installation(&self, client: &Client) -> Result<u64, RemoteError> {
        if let Some(id) = self.app.installation() {
            return Ok(id);
        }
        let AppRepository { owner, name, .. } = &self.repository;
        let path = ["repos", owner.as_str(), name.as_str(), "installation"];
        let (answer, _) = self.call(client, Method::GET, &path, None).await?;
        answer["id"].as_u64().ok_or_else(|| lacks("installation"))
    }

    /// Sends a request as the App itself.
    async fn call(
        &self,
        client: &Client,
        method: Method,
        path: &[&str],
        body: Option<Value>,
    ) -> Result<(Value, HeaderMap), RemoteError> {
        let mut url = self.repository.api.clone();
        if let Ok(mut segments) = url.path_segments_mut() {
            segments.pop_if_empty().extend(path);
        }
        let headers = vec![("accept", "application/vnd.github+json".to_owned())];
        let request = ApiRequest {
            method,
            url,
            headers,
            body,
        };
        let jwt = self.app.jwt(Timestamp::now().as_second());
        let jwt = Credential::Bearer(jwt.map_err(|error| RemoteError::AppRefused {
            detail: format!("githubAppPrivateKey cannot be used: {error}"),
        })?);
        let response = send(client, &request, &jwt).await?;
        let answer: Value = serde_json::from_slice(&response.body).unwrap_or_default();
        if (200..300).contains(&response.status) {
            return Ok((answer, response.headers));
        }
        let message = answer["message"].as_str().unwrap_or("no message");
        let message = Redactor::over(&jwt).text(message.as_bytes());
        Err(self.error(response.status, &message, response.retry_after()))
    }

    fn error(&self, status: u16, message: &str, retry_after: Option<Duration>) -> RemoteError {
        let words = format!("no token for the GitHub App: {message}");
        let remedy = match (status, self.purpose) {
            (401, _) => "check githubAppID, githubAppPrivateKey and the node's clock",
            (404, _) => {
                "install the App on the repository, and check githubAppInstallationID and githubAppBaseURL"
            }
            (422, Purpose::Git) => "give the App write access to Contents of the repository",
            (422, Purpose::PullRequests) => {
                "give the App write access to Pull requests and read access to Contents of the repository"
            }
            (403, _) => return RemoteError::Forbidden { words, retry_after },
            _ => {
                return RemoteError::ServerError {
                    status,
                    words,
                    retry_after,
                };
            }
        };
        RemoteError::AppRefused {
            detail: format!("{message} (HTTP {status}); {remedy}"),
        }
    }
}

fn lacks(what: &str) -> RemoteError {
    RemoteError::AppRefused {
        detail: format!("the response contains no {what}; check githubAppBaseURL"),
    }
}
