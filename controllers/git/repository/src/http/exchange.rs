//! A smart HTTP session: the ref advertisement, then any number of service calls.

use std::error::Error as _;
use std::time::{Duration, Instant, SystemTime};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use gix_transport::Protocol as GixProtocol;
use gix_transport::client::blocking_io::Transport as GixTransport;
use gix_transport::client::blocking_io::http::Transport as GixHttpTransport;
use reqwest::header::{
    ACCEPT, AUTHORIZATION, CONTENT_TYPE, DATE, HeaderValue, LOCATION, RETRY_AFTER, USER_AGENT,
};
use reqwest::{RequestBuilder, Response, StatusCode, Url};
use tokio::runtime::Handle;
use tokio_util::sync::CancellationToken;

use super::body::ResponseReader;
use super::gix_backend::GixHttp;
use super::redirect::{BaseUrl, MAX_REDIRECTS};
use crate::credential::{Credential, TlsTrust};
use crate::endpoint::{Endpoint, Limits, ProxyPolicy};
use crate::error::RemoteError;
use crate::redactor::Redactor;
use crate::session::{
    CallError, Failure, Protocol, ResponseLimit, Sent, Service, Session, Transport, Waiter,
};
use crate::text;

/// The `User-Agent`. Some hosts serve the Git protocol only to `git/...`.
const AGENT: &str = concat!("git/gitops-reverser-", env!("CARGO_PKG_VERSION"));
/// The longest `Retry-After` delay that is honoured.
const MAX_RETRY_AFTER: Duration = Duration::from_secs(3600);
/// The limit for reading the body of an error response.
const MAX_ERROR_BODY_BYTES: usize = 1024;
/// How long an idle connection is kept; shorter than the usual limit of servers and their proxies.
const POOL_IDLE_TIMEOUT: Duration = Duration::from_secs(30);

/// A Git repository over HTTP(S). Keep it for the life of an endpoint: it and its clones share a connection pool.
#[derive(Debug, Clone)]
pub struct HttpRemote {
    client: reqwest::Client,
    runtime: Handle,
    cancel: CancellationToken,
    base: BaseUrl,
    authorization: Option<HeaderValue>,
    redactor: Redactor,
    limits: Limits,
    end_by: Option<Instant>,
}

/// A session with its own deadline.
pub(crate) struct HttpSession {
    http: HttpRemote,
    service: Service,
    protocol: Protocol,
    base: BaseUrl,
    waiter: Waiter,
    /// The error of a failed response reader.
    pub(super) failure: Failure,
}

impl HttpRemote {
    /// Creates the client without connecting. The process's TLS provider must be installed. Calls block on `runtime`,
    /// so they must not run on its async workers. `cancel` aborts the running call and all later ones.
    ///
    /// # Errors
    /// Fails if the URL is not HTTP(S) or the CA certificates cannot be read.
    pub fn new(
        endpoint: &Endpoint,
        runtime: Handle,
        cancel: CancellationToken,
    ) -> Result<Self, RemoteError> {
        let url = Url::parse(endpoint.url.as_str())
            .ok()
            .filter(|url| matches!(url.scheme(), "https" | "http") && url.has_host())
            .ok_or(RemoteError::Unsupported {
                what: "the URL is not an HTTP URL",
            })?;
        let credential = endpoint
            .credential
            .for_host(url.host_str().unwrap_or_default());
        Ok(Self {
            client: build_client(endpoint, url.scheme() == "https")?,
            runtime,
            cancel,
            base: BaseUrl::new(url),
            authorization: authorization(&credential)?,
            redactor: Redactor::over(&credential),
            limits: endpoint.limits,
            end_by: None,
        })
    }
}

impl Transport for HttpRemote {
    type Session = HttpSession;

    fn limits(&self) -> Limits {
        self.limits.ending_by(self.end_by, Instant::now())
    }

    fn end_by(&mut self, deadline: Option<Instant>) {
        self.end_by = deadline;
    }

    fn redactor(&self) -> &Redactor {
        &self.redactor
    }

    fn begin(
        &mut self,
        service: Service,
        protocol: Protocol,
        timeout: Duration,
    ) -> Result<HttpSession, RemoteError> {
        let (runtime, cancel) = (self.runtime.clone(), self.cancel.clone());
        Ok(HttpSession {
            http: self.clone(),
            service,
            protocol,
            base: self.base.clone(),
            waiter: Waiter::new(runtime, cancel, timeout, self.limits.idle_timeout),
            failure: Failure::default(),
        })
    }
}

impl Session for HttpSession {
    type ResponseStream = ResponseReader;

    /// Requests the ref advertisement, following allowed redirects.
    fn advertise(&mut self) -> Result<ResponseReader, RemoteError> {
        let resource = format!("info/refs?service={}", self.service.as_str());
        for _ in 0..=MAX_REDIRECTS {
            let request = self.http.client.get(self.base.join(&resource));
            let mut response = self.send(request).map_err(|failed| failed.error)?;
            if response.status().is_redirection() {
                let rule = |rule| RemoteError::Redirect { rule };
                let location = response.headers().get(LOCATION);
                let location = location
                    .and_then(|value| value.to_str().ok())
                    .ok_or_else(|| rule("it has no Location header"))?;
                self.base = self.base.redirected(&resource, location).map_err(rule)?;
                continue;
            }
            self.check_status(&mut response)?;
            self.check_content_type(&response, "advertisement")?;
            let limit = self.http.limits.max_advertisement_bytes;
            return Ok(self.reader(response, (limit, "the list of refs")));
        }
        Err(RemoteError::Redirect {
            rule: "too many redirects",
        })
    }

    /// Sends one request to the service. A redirect here means that the service did not run.
    fn call(
        &mut self,
        request: Vec<u8>,
        limit: ResponseLimit,
    ) -> Result<ResponseReader, CallError> {
        let service = self.service.as_str();
        let request = self
            .http
            .client
            .post(self.base.join(service))
            .header(CONTENT_TYPE, format!("application/x-{service}-request"))
            .header(ACCEPT, format!("application/x-{service}-result"))
            .body(request);
        let mut response = self.send(request)?;
        self.check_status(&mut response)
            .map_err(|error| CallError {
                sent: effect_of(response.status()),
                error,
            })?;
        self.check_content_type(&response, "result")
            .map_err(|error| CallError {
                sent: Sent::Unknown,
                error,
            })?;
        Ok(self.reader(response, limit))
    }

    fn failure(&self) -> &Failure {
        &self.failure
    }

    fn is_cancelled(&self) -> bool {
        self.waiter.is_cancelled()
    }

    fn into_gix(self) -> Result<Box<dyn GixTransport>, RemoteError> {
        let address = gix::url::parse(self.base.join("").as_str())
            .map_err(|error| RemoteError::protocol(text::shown(error.to_string().as_bytes())))?;
        let backend = GixHttp::new(self);
        let transport = GixHttpTransport::new_http(backend, address, GixProtocol::V2, false);
        Ok(Box::new(transport))
    }
}

impl HttpSession {
    pub(super) fn max_fetch_bytes(&self) -> u64 {
        self.http.limits.max_fetch_bytes
    }

    fn send(&self, mut request: RequestBuilder) -> Result<Response, CallError> {
        request = request.header(USER_AGENT, AGENT);
        if self.protocol == Protocol::Two {
            request = request.header("Git-Protocol", "version=2");
        }
        if self.base.same_origin(&self.http.base)
            && let Some(authorization) = &self.http.authorization
        {
            request = request.header(AUTHORIZATION, authorization.clone());
        }
        let mut connect_failed = false;
        let sending = async {
            request.send().await.map_err(|error| {
                connect_failed = error.is_connect() || error.is_builder();
                from_reqwest(&error, "the response")
            })
        };
        let result = self.waiter.wait("the response", sending);
        result.map_err(|error| CallError {
            sent: if connect_failed {
                Sent::Nothing
            } else {
                Sent::Unknown
            },
            error,
        })
    }

    fn reader(&self, response: Response, limit: (u64, &'static str)) -> ResponseReader {
        ResponseReader::new(response, self.waiter.clone(), limit, self.failure.clone())
    }

    fn check_status(&self, response: &mut Response) -> Result<(), RemoteError> {
        let status = response.status();
        Err(match status {
            _ if status.is_success() => return Ok(()),
            StatusCode::UNAUTHORIZED => RemoteError::Unauthorized,
            StatusCode::NOT_FOUND | StatusCode::GONE => RemoteError::NotFound,
            _ if status.is_redirection() => RemoteError::Redirect {
                rule: "only the first request of a session may be redirected",
            },
            StatusCode::FORBIDDEN => RemoteError::Forbidden {
                retry_after: retry_after(response),
                words: self.error_body(response),
            },
            _ => RemoteError::ServerError {
                status: status.as_u16(),
                retry_after: retry_after(response),
                words: self.error_body(response),
            },
        })
    }

    /// Reads a plain-text error body, within the size and time limits. HTML pages are ignored.
    fn error_body(&self, response: &mut Response) -> String {
        let kind = response.headers().get(CONTENT_TYPE);
        let kind = kind.and_then(|kind| kind.to_str().ok()).unwrap_or_default();
        if !kind.starts_with("text/plain") {
            return String::new();
        }
        let mut body = Vec::new();
        while body.len() < MAX_ERROR_BODY_BYTES {
            let chunk = async {
                response
                    .chunk()
                    .await
                    .map_err(|e| from_reqwest(&e, "the error body"))
            };
            match self.waiter.wait("the error body", chunk) {
                Ok(Some(chunk)) => body.extend_from_slice(&chunk),
                Ok(None) | Err(_) => break,
            }
        }
        body.truncate(MAX_ERROR_BODY_BYTES);
        text::shown(&body)
    }

    /// Checks the media type, ignoring its parameters. This detects proxy and login pages.
    fn check_content_type(&self, response: &Response, kind: &str) -> Result<(), RemoteError> {
        let wanted = format!("application/x-{}-{kind}", self.service.as_str());
        let got = response.headers().get(CONTENT_TYPE);
        let media_type = got.and_then(|got| got.as_bytes().split(|byte| *byte == b';').next());
        if media_type.is_some_and(|got| got.trim_ascii().eq_ignore_ascii_case(wanted.as_bytes())) {
            return Ok(());
        }
        let got = got.map_or(&b"nothing"[..], HeaderValue::as_bytes);
        Err(RemoteError::NotAGitServer {
            detail: format!("it responds with {}", text::shown(got)),
        })
    }
}

fn build_client(endpoint: &Endpoint, tls: bool) -> Result<reqwest::Client, RemoteError> {
    let mut builder = reqwest::Client::builder()
        .redirect(reqwest::redirect::Policy::none())
        .retry(reqwest::retry::never())
        .referer(false)
        .no_gzip()
        .http1_only()
        .tcp_nodelay(true)
        .pool_idle_timeout(POOL_IDLE_TIMEOUT)
        // A request can start before the previous connection is back in the pool, and then opens a second one. Keeping
        // both avoids a handshake each time.
        .pool_max_idle_per_host(2)
        .connect_timeout(endpoint.limits.connect_timeout);
    if endpoint.proxy == ProxyPolicy::Direct {
        builder = builder.no_proxy();
    }
    if let TlsTrust::SystemAnd(bundle) = &endpoint.trust {
        let config = super::tls::client_config(bundle).map_err(|error| RemoteError::Tls {
            detail: text::shown(error.to_string().as_bytes()),
        })?;
        builder = builder.tls_backend_preconfigured(config);
    } else if !tls {
        // Plain HTTP needs no root certificates, and loading the system's is slow and can fail.
        builder = builder.tls_certs_only([]);
    }
    builder
        .build()
        .map_err(|error| from_reqwest(&error, "the client"))
}

fn authorization(credential: &Credential) -> Result<Option<HeaderValue>, RemoteError> {
    let text = match credential {
        Credential::Anonymous => return Ok(None),
        Credential::Basic { username, password } => {
            let pair = STANDARD.encode(format!("{username}:{}", password.expose()));
            format!("Basic {pair}")
        }
        Credential::Bearer(token) => format!("Bearer {}", token.expose()),
        Credential::SshKey(_) => {
            return Err(RemoteError::Unsupported {
                what: "an SSH key cannot authenticate over HTTP",
            });
        }
    };
    let mut value = HeaderValue::from_str(&text).map_err(|_| RemoteError::Unsupported {
        what: "the token contains characters that are not valid in an HTTP header",
    })?;
    value.set_sensitive(true);
    Ok(Some(value))
}

/// Classifies a failed request: after 3xx or 4xx the service did not run; after 5xx it may have.
fn effect_of(status: StatusCode) -> Sent {
    if status.is_client_error() || status.is_redirection() {
        Sent::Rejected
    } else {
        Sent::Unknown
    }
}

fn retry_after(response: &Response) -> Option<Duration> {
    let text = |name| response.headers().get(name)?.to_str().ok();
    parse_retry_after(text(RETRY_AFTER)?, text(DATE), SystemTime::now())
}

/// Parses `Retry-After`: seconds, or a date relative to the response's `Date` header.
fn parse_retry_after(text: &str, date: Option<&str>, clock: SystemTime) -> Option<Duration> {
    let text = text.trim();
    let wait = match text.parse() {
        Ok(seconds) => Duration::from_secs(seconds),
        Err(_) => {
            let now = date.and_then(|date| httpdate::parse_http_date(date).ok());
            let now = now.unwrap_or(clock);
            let at = httpdate::parse_http_date(text).ok()?;
            at.duration_since(now).unwrap_or_default()
        }
    };
    Some(wait.min(MAX_RETRY_AFTER))
}

/// Converts a client error. Only its causes are reported, because its own message contains the URL.
pub(super) fn from_reqwest(error: &reqwest::Error, phase: &'static str) -> RemoteError {
    let mut cause = error.source();
    let mut detail = None;
    while let Some(current) = cause {
        if let Some(tls) = tls_error(current) {
            return RemoteError::Tls {
                detail: text::shown(tls.to_string().as_bytes()),
            };
        }
        detail = Some(current.to_string());
        cause = current.source();
    }
    if error.is_timeout() {
        let phase = if error.is_connect() {
            "no connection"
        } else {
            phase
        };
        return RemoteError::TimedOut { phase };
    }
    RemoteError::Unreachable {
        detail: text::shown(detail.unwrap_or_else(|| phase.to_owned()).as_bytes()),
    }
}

/// Finds a rustls error, which I/O errors wrap without exposing it as their source.
fn tls_error<'a>(error: &'a (dyn std::error::Error + 'static)) -> Option<&'a rustls::Error> {
    let mut current = error;
    loop {
        if let Some(tls) = current.downcast_ref() {
            return Some(tls);
        }
        current = current.downcast_ref::<std::io::Error>()?.get_ref()?;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retry_after_is_parsed_from_seconds_and_dates() {
        let noon = "Sun, 29 Nov 2026 12:00:00 GMT";
        let later = "Sun, 29 Nov 2026 12:01:30 GMT";
        let clock = httpdate::parse_http_date(noon).unwrap();
        let an_hour_ahead = clock + Duration::from_secs(3600);
        let cases = [
            ("7", None, Some(7)),
            (" 7 ", Some(noon), Some(7)),
            ("999999", None, Some(3600)),
            (later, None, Some(0)),
            (later, Some(noon), Some(90)),
            (noon, Some(later), Some(0)),
            ("soon", Some(noon), None),
            ("-1", None, None),
        ];
        for (text, date, seconds) in cases {
            let wait = parse_retry_after(text, date, an_hour_ahead);
            assert_eq!(wait, seconds.map(Duration::from_secs), "{text:?} {date:?}");
        }
    }
}
