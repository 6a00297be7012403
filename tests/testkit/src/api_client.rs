//! A blocking Kubernetes client on pooled connections. A request costs about a hundredth of a kubectl process.

use std::collections::BTreeMap;
use std::sync::{LazyLock, Mutex, PoisonError, mpsc};
use std::time::Duration;
use std::{io, thread};

use anyhow::{Context, Result, bail};
use bytes::Bytes;
use http::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE, RETRY_AFTER, USER_AGENT};
use http::{Method, Request, Response};
use http_body_util::{BodyExt, Full};
use hyper_rustls::HttpsConnector;
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioExecutor;
use rustls::ClientConfig;
use serde_json::Value;
use tokio::runtime::{Builder, Runtime};

use crate::query::{Query, Resource};
use crate::wait;

const JSON: &str = "application/json";
const DISCOVERY: &str = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList";
/// As in client-go, for responses with `Retry-After`.
const MAX_RETRIES: usize = 10;

/// Requests run here, so that a caller may be inside another runtime.
static RUNTIME: LazyLock<io::Result<Runtime>> = LazyLock::new(|| {
    Builder::new_multi_thread()
        .worker_threads(1)
        .enable_all()
        .build()
});

/// The connections of one user to one API server.
#[derive(Debug)]
pub(crate) struct ApiClient {
    url: String,
    token: Option<String>,
    http: Client<HttpsConnector<HttpConnector>, Full<Bytes>>,
    /// Discovered resources by name. Locked because the threads of a test share a client.
    resources: Mutex<BTreeMap<String, Resource>>,
}

impl ApiClient {
    pub(crate) fn new(url: &str, tls: ClientConfig, token: Option<&str>) -> Self {
        let mut tcp = HttpConnector::new();
        tcp.enforce_http(false);
        tcp.set_nodelay(true);
        Self {
            url: url.to_owned(),
            token: token.map(str::to_owned),
            http: Client::builder(TokioExecutor::new()).build((tcp, tls).into()),
            resources: Mutex::default(),
        }
    }

    /// Returns what `kubectl get -o json` prints, or nothing if discovery does not list the resource.
    pub(crate) fn query(&self, query: &Query<'_>) -> Result<Option<Value>> {
        let Some(resource) = self.discover(query.resource)? else {
            return Ok(None);
        };
        let response = serde_json::from_str(&self.get(&query.path(&resource))?)?;
        Ok(Some(query.output(&resource, response)))
    }

    pub(crate) fn get(&self, path: &str) -> Result<String> {
        self.request(&Method::GET, path, "application/json, */*", "")
    }

    pub(crate) fn post(&self, path: &str, body: &str) -> Result<String> {
        self.request(&Method::POST, path, JSON, body)
    }

    fn discover(&self, name: &str) -> Result<Option<Resource>> {
        let resources = || {
            self.resources
                .lock()
                .unwrap_or_else(PoisonError::into_inner)
        };
        if let Some(known) = resources().get(name) {
            return Ok(Some(known.clone()));
        }
        for root in ["/api", "/apis"] {
            let groups = serde_json::from_str(&self.request(&Method::GET, root, DISCOVERY, "")?)?;
            if let Some(found) = Resource::find(&groups, name) {
                resources().insert(name.to_owned(), found.clone());
                return Ok(Some(found));
            }
        }
        Ok(None)
    }

    fn request(&self, method: &Method, path: &str, accept: &str, body: &str) -> Result<String> {
        let mut request = Request::builder()
            .method(method)
            .uri(format!("{}{path}", self.url))
            .header(ACCEPT, accept)
            .header(CONTENT_TYPE, JSON)
            .header(USER_AGENT, "testkit");
        if let Some(token) = &self.token {
            request = request.header(AUTHORIZATION, format!("Bearer {token}"));
        }
        let request = request.body(Full::from(body.to_owned()))?;
        let mut retries = 0..MAX_RETRIES;
        loop {
            let response = self.send(request.clone());
            let (head, body) = response
                .with_context(|| format!("{method} {path} failed"))?
                .into_parts();
            let body = String::from_utf8_lossy(&body);
            if head.status.is_success() {
                return Ok(body.into_owned());
            }
            let (Some(seconds), Some(_)) = (head.headers.get(RETRY_AFTER), retries.next()) else {
                bail!("{method} {path} failed ({}): {body}", head.status);
            };
            thread::sleep(Duration::from_secs(seconds.to_str()?.parse()?));
        }
    }

    fn send(&self, request: Request<Full<Bytes>>) -> Result<Response<Bytes>> {
        let response = self.http.request(request);
        let exchange = async {
            let (head, body) = response.await?.into_parts();
            Ok(Response::from_parts(head, body.collect().await?.to_bytes()))
        };
        let (sender, receiver) = mpsc::channel();
        let task = RUNTIME
            .as_ref()?
            .spawn(async move { sender.send(exchange.await).ok() });
        let received = receiver.recv_timeout(wait::GENEROUS);
        task.abort();
        received.context("no response")?
    }
}
