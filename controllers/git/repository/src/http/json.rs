//! One bounded request to a JSON API.

use std::time::{Duration, SystemTime};

use bytes::Bytes;
use reqwest::header::{AUTHORIZATION, CONTENT_TYPE, HeaderMap, LOCATION, USER_AGENT};
use reqwest::{Client, Method, Response, Url};

use super::client::{authorization, from_reqwest};
use super::redirect::{MAX_REDIRECTS, within_origin};
use super::retry_after::{rate_limit_reset, retry_after};
use crate::credential::Credential;
use crate::error::RemoteError;

const AGENT: &str = concat!("gitops-reverser/", env!("CARGO_PKG_VERSION"));
const TIMEOUT: Duration = Duration::from_secs(30);
const MAX_RESPONSE_BYTES: usize = 8 << 20;
const PHASE: &str = "the response of the API";

/// A request to a Git host's API.
#[derive(Debug, Clone)]
pub struct ApiRequest {
    pub method: Method,
    /// The credential is sent here, so a URL from a response must be checked first.
    pub url: Url,
    /// Headers besides `Authorization`, `Content-Type` and `User-Agent`.
    pub headers: Vec<(&'static str, String)>,
    pub body: Option<serde_json::Value>,
}

/// A complete response, of any status.
#[derive(Clone)]
pub struct ApiResponse {
    pub status: u16,
    pub headers: HeaderMap,
    pub body: Bytes,
}

impl ApiResponse {
    /// Returns `Retry-After`, or else the time until an exhausted rate limit is reset; at most an hour.
    pub fn retry_after(&self) -> Option<Duration> {
        let clock = SystemTime::now();
        retry_after(&self.headers, clock).or_else(|| rate_limit_reset(&self.headers, clock))
    }
}

/// Omits the headers and the body, which may contain a token.
impl std::fmt::Debug for ApiResponse {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("ApiResponse").field(&self.status).finish()
    }
}

pub(crate) async fn send(
    client: &Client,
    request: &ApiRequest,
    credential: &Credential,
) -> Result<ApiResponse, RemoteError> {
    let sending = tokio::time::timeout(TIMEOUT, follow_redirects(client, request, credential));
    sending
        .await
        .unwrap_or(Err(RemoteError::TimedOut { phase: PHASE }))
}

async fn follow_redirects(
    client: &Client,
    request: &ApiRequest,
    credential: &Credential,
) -> Result<ApiResponse, RemoteError> {
    let mut url = request.url.clone();
    for _ in 0..=MAX_REDIRECTS {
        let mut builder = client.request(request.method.clone(), url.clone());
        builder = builder.header(USER_AGENT, AGENT);
        for (name, value) in &request.headers {
            builder = builder.header(*name, value.as_str());
        }
        if let Some(value) = authorization(credential)? {
            builder = builder.header(AUTHORIZATION, value);
        }
        if let Some(body) = &request.body {
            builder = builder.header(CONTENT_TYPE, "application/json");
            builder = builder.body(body.to_string());
        }
        let response = builder
            .send()
            .await
            .map_err(|error| from_reqwest(&error, PHASE))?;
        let is_followed = match response.status().as_u16() {
            301 | 307 | 308 => true,
            // These may come after a write has been carried out.
            302 | 303 => request.method == Method::GET,
            _ => false,
        };
        let location = response.headers().get(LOCATION).filter(|_| is_followed);
        let Some(location) = location.and_then(|value| value.to_str().ok()) else {
            return read(response).await;
        };
        url = within_origin(&url, location).map_err(|rule| RemoteError::Redirect { rule })?;
    }
    Err(RemoteError::Redirect {
        rule: "too many redirects",
    })
}

async fn read(mut response: Response) -> Result<ApiResponse, RemoteError> {
    let failed = |error: reqwest::Error| from_reqwest(&error, PHASE);
    let mut body = Vec::new();
    while let Some(chunk) = response.chunk().await.map_err(failed)? {
        if body.len() + chunk.len() > MAX_RESPONSE_BYTES {
            return Err(RemoteError::TooLarge { what: PHASE });
        }
        body.extend_from_slice(&chunk);
    }
    Ok(ApiResponse {
        status: response.status().as_u16(),
        headers: std::mem::take(response.headers_mut()),
        body: body.into(),
    })
}
