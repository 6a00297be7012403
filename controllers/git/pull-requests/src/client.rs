//! JSON requests below one repository's API URL: errors, rate limits and conditional requests.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use repository::api::{ApiClient, ApiRequest, ApiResponse, AuthScheme, Method, Url};
use repository::{Endpoint, RemoteError};
use serde_json::Value;

use crate::cache::{Cache, Cached};
use crate::error::{HostError, HostErrorKind, Result};
use crate::json;
use crate::location::join;

/// The pause after a rate limit whose end the host does not give.
const DEFAULT_PAUSE: Duration = Duration::from_secs(60);
const MIN_PAUSE: Duration = Duration::from_secs(1);
const MAX_PAUSE: Duration = Duration::from_secs(3600);
const TOKEN_REMEDY: &str = "; check that the token is valid and may write pull requests";

type Headers = &'static [(&'static str, &'static str)];

pub(crate) const ACCEPT_JSON: (&str, &str) = ("accept", "application/json");

pub(crate) struct Client {
    http: ApiClient,
    repository: Url,
    headers: Headers,
    /// What an error says about a credential that the host does not know.
    login_remedy: &'static str,
    paused_until: Mutex<Instant>,
    cache: Mutex<Cache>,
}

/// One page of a list.
pub(crate) struct Page {
    pub(crate) items: Vec<Value>,
    pub(crate) next: Option<Url>,
}

impl Page {
    /// Takes only the query of the link to the next page. Paging thus stays on the API's origin, and works when the
    /// host links to its public address while we use an internal one.
    pub(crate) fn new(items: Value, mut url: Url, link: Option<&str>) -> Result<Self> {
        let link = link.map(|link| url.join(link)).transpose();
        let link =
            link.map_err(|_| HostError::unexpected("the link to the next page is invalid"))?;
        let next = link.map(|link| {
            url.set_query(link.query());
            url
        });
        Ok(Self {
            items: json::list(items)?,
            next,
        })
    }
}

impl Client {
    pub(crate) fn new(
        endpoint: &Endpoint,
        scheme: AuthScheme,
        repository: Url,
        headers: Headers,
    ) -> Result<Self, String> {
        Ok(Self {
            http: ApiClient::new(endpoint, scheme)?,
            repository,
            headers,
            login_remedy: TOKEN_REMEDY,
            paused_until: Mutex::new(Instant::now()),
            cache: Mutex::default(),
        })
    }

    pub(crate) fn with_login_remedy(self, login_remedy: &'static str) -> Self {
        Self {
            login_remedy,
            ..self
        }
    }

    /// Reads the repository's settings.
    pub(crate) async fn repository(&self) -> Result<Value> {
        self.get(self.repository.clone()).await
    }

    /// Returns a URL below the repository. Users' text belongs in `query`.
    pub(crate) fn url(&self, path: &str, query: &[(&str, &str)]) -> Url {
        let mut url = join(&self.repository, path.split('/'));
        if !query.is_empty() {
            url.query_pairs_mut().extend_pairs(query);
        }
        url
    }

    pub(crate) async fn get(&self, url: Url) -> Result<Value> {
        let request = self.request(Method::GET, url, None);
        let response = self.send(&request).await?;
        self.body(&request, &response)
    }

    pub(crate) async fn write(&self, method: Method, path: &str, body: Value) -> Result<Value> {
        let request = self.request(method, self.url(path, &[]), Some(body));
        let response = self.send(&request).await?;
        self.body(&request, &response)
    }

    /// Returns `None` for what does not exist.
    pub(crate) async fn get_optional(&self, url: Url) -> Result<Option<Value>> {
        let request = self.request(Method::GET, url, None);
        let response = self.send(&request).await?;
        match response.status {
            404 | 410 => Ok(None),
            _ => self.body(&request, &response).map(Some),
        }
    }

    /// Returns `None` for HTTP 400 with an error at the JSON pointer `rejection`.
    pub(crate) async fn try_put(
        &self,
        path: &str,
        body: Value,
        rejection: &str,
    ) -> Result<Option<Value>> {
        let request = self.request(Method::PUT, self.url(path, &[]), Some(body));
        let response = self.send(&request).await?;
        if response.status == 400
            && parse(&response.body).is_ok_and(|it| it.pointer(rejection).is_some())
        {
            return Ok(None);
        }
        self.body(&request, &response).map(Some)
    }

    /// Reads a list that is paged by the `Link` header.
    pub(crate) async fn page(&self, url: Url) -> Result<Page> {
        let request = self.request(Method::GET, url, None);
        let response = self.send(&request).await?;
        let items = self.body(&request, &response)?;
        let next = response
            .headers
            .get_all("link")
            .iter()
            .filter_map(|header| header.to_str().ok())
            .flat_map(|header| header.split('<'))
            .filter_map(|link| link.split_once('>'))
            .find(|(_, parameters)| parameters.contains("rel=\"next\""));
        Page::new(items, request.url, next.map(|(link, _)| link))
    }

    /// Reads a pull request, if it exists, with a conditional request.
    pub(crate) async fn pull_request(
        &self,
        collection: &str,
        number: u64,
    ) -> Result<Option<Value>> {
        let url = self.url(&format!("{collection}/{number}"), &[]);
        let mut request = self.request(Method::GET, url, None);
        let cached = lock(&self.cache).get(number);
        if let Some(cached) = &cached {
            request.headers.push(("if-none-match", cached.etag.clone()));
        }
        let response = self.send(&request).await?;
        match (response.status, cached) {
            (304, Some(cached)) => return parse(&cached.body).map(Some),
            (404 | 410, _) => return Ok(None),
            _ => {}
        }
        let value = self.body(&request, &response)?;
        if let Some(etag) = response.headers.get("etag")
            && let Ok(etag) = etag.to_str()
        {
            let (etag, body) = (etag.to_owned(), response.body.to_vec());
            lock(&self.cache).insert(number, Cached { etag, body });
        }
        Ok(Some(value))
    }

    fn request(&self, method: Method, url: Url, body: Option<Value>) -> ApiRequest {
        let headers = self
            .headers
            .iter()
            .map(|&(name, value)| (name, value.to_owned()))
            .collect();
        ApiRequest {
            method,
            url,
            headers,
            body,
        }
    }

    async fn send(&self, request: &ApiRequest) -> Result<ApiResponse> {
        let pause = lock(&self.paused_until).saturating_duration_since(Instant::now());
        if !pause.is_zero() {
            return Err(HostError::rate_limited(pause));
        }
        let response = self
            .http
            .send(request)
            .await
            .map_err(|error| self.send_error(&error))?;
        let wait = response.retry_after();
        if is_rate_limit(response.status, wait, &response.body) {
            return Err(HostError::rate_limited(self.pause(wait)));
        }
        // The last request within a limit succeeds, and announces the wait.
        if response.status < 400 && wait.is_some_and(|wait| !wait.is_zero()) {
            self.pause(wait);
        }
        Ok(response)
    }

    fn pause(&self, wait: Option<Duration>) -> Duration {
        let wait = wait.unwrap_or(DEFAULT_PAUSE).clamp(MIN_PAUSE, MAX_PAUSE);
        let mut until = lock(&self.paused_until);
        *until = (Instant::now() + wait).max(*until);
        wait
    }

    /// Converts a failure of the connection, or of the request for a GitHub App's token.
    fn send_error(&self, error: &RemoteError) -> HostError {
        let retry_after = error.asked_wait();
        let (status, words) = match error {
            RemoteError::Unauthorized | RemoteError::AppRefused { .. } => (401, ""),
            RemoteError::Forbidden { words, .. } => (403, words.as_str()),
            RemoteError::ServerError { status, words, .. } => (*status, words.as_str()),
            _ => return HostError::failed(error.to_string()),
        };
        if is_rate_limit(status, retry_after, words.as_bytes()) {
            return HostError::rate_limited(self.pause(retry_after));
        }
        HostError {
            kind: error_kind(status),
            message: error.to_string(),
            retry_after,
            is_refusal: false,
        }
    }

    fn body(&self, request: &ApiRequest, response: &ApiResponse) -> Result<Value> {
        let status = response.status;
        let kind = error_kind(status);
        let remedy = match (status, kind) {
            (200 | 201, _) => return parse(&response.body),
            (404, _) => {
                "; check spec.url, spec.pullRequests.apiURL and the token's access to the repository"
            }
            (401, _) => self.login_remedy,
            (_, HostErrorKind::Unauthorized) => TOKEN_REMEDY,
            _ => "",
        };
        let (method, path) = (&request.method, request.url.path());
        let words = match is_html(response) {
            true => String::new(),
            false => self.http.redact(&response.body),
        };
        let colon = if words.is_empty() { "" } else { ": " };
        Err(HostError {
            kind,
            message: format!("{method} {path} returned HTTP {status}{colon}{words}{remedy}"),
            retry_after: response.retry_after().map(|wait| wait.min(MAX_PAUSE)),
            is_refusal: matches!(status, 400 | 403 | 404 | 422),
        })
    }
}

/// An error page is unreadable in a condition, and its request id would change that with each attempt.
fn is_html(response: &ApiResponse) -> bool {
    let content_type = response.headers.get("content-type");
    content_type.is_some_and(|it| it.as_bytes().starts_with(b"text/html"))
        || response.body.trim_ascii_start().starts_with(b"<")
}

fn error_kind(status: u16) -> HostErrorKind {
    match status {
        // Azure DevOps serves its sign-in page with 203.
        203 | 401 | 403 => HostErrorKind::Unauthorized,
        _ => HostErrorKind::Failed,
    }
}

/// GitHub also uses 403, and may announce a secondary rate limit only in the message.
fn is_rate_limit(status: u16, wait: Option<Duration>, body: &[u8]) -> bool {
    match status {
        429 => true,
        403 => wait.is_some() || String::from_utf8_lossy(body).contains("rate limit"),
        _ => false,
    }
}

fn parse(body: &[u8]) -> Result<Value> {
    serde_json::from_slice(body).map_err(|_| HostError::unexpected("the body is not JSON"))
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
