//! Requests and responses of the stubs: credentials, paging and ETags.

use std::hash::{DefaultHasher, Hash, Hasher};

use anyhow::{Context, Result};
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use http::HeaderMap;
use http_body_util::{BodyExt, Full};
use serde_json::{Value, json};
use url::Url;

use crate::background::{Request, Response};

pub(super) struct Call {
    pub(super) method: String,
    pub(super) url: Url,
    /// `null` unless it is declared as JSON.
    pub(super) body: Value,
    headers: HeaderMap,
}

impl Call {
    pub(super) async fn read(request: Request) -> Result<Self> {
        let (head, body) = request.into_parts();
        let body = body.collect().await?.to_bytes();
        let host = head.headers.get("host").context("no Host")?.to_str()?;
        let url = Url::parse(&format!("http://{host}{}", head.uri))?;
        let mut call = Self {
            method: head.method.to_string(),
            url,
            body: Value::Null,
            headers: head.headers,
        };
        if call
            .header("content-type")
            .is_some_and(|kind| kind.starts_with("application/json"))
        {
            call.body = serde_json::from_slice(&body)?;
        }
        Ok(call)
    }

    /// Returns the path segments after a prefix, still percent-encoded.
    pub(super) fn below(&self, prefix: &str) -> Option<Vec<&str>> {
        Some(self.url.path().strip_prefix(prefix)?.split('/').collect())
    }

    pub(super) fn header(&self, name: &str) -> Option<&str> {
        self.headers.get(name)?.to_str().ok()
    }

    pub(super) fn bearer(&self) -> Option<String> {
        Some(
            self.header("authorization")?
                .strip_prefix("Bearer ")?
                .to_owned(),
        )
    }

    /// Returns the password of basic authentication.
    pub(super) fn password(&self) -> Option<String> {
        let encoded = self.header("authorization")?.strip_prefix("Basic ")?;
        let pair = String::from_utf8(BASE64_STANDARD.decode(encoded).ok()?).ok()?;
        Some(pair.split_once(':')?.1.to_owned())
    }

    /// Returns every value of a query parameter.
    pub(super) fn values(&self, name: &str) -> Vec<String> {
        let pairs = self.url.query_pairs().filter(|(key, _)| key == name);
        pairs.map(|(_, value)| value.into_owned()).collect()
    }

    pub(super) fn query(&self, name: &str, default: &str) -> String {
        self.values(name)
            .pop()
            .unwrap_or_else(|| default.to_owned())
    }

    pub(super) fn number(&self, name: &str, default: usize) -> usize {
        self.query(name, "").parse().unwrap_or(default)
    }

    /// Returns whether a query parameter is absent or has that value.
    pub(super) fn allows(&self, name: &str, value: &str) -> bool {
        self.query(name, value) == value
    }

    /// Returns the items of the requested `page`, and the URL of the next one.
    pub(super) fn page(&self, items: &[Value], size: usize) -> (Vec<Value>, Option<String>) {
        let page = self.number("page", 1).max(1);
        let next = (items.len() > page * size).then(|| {
            let mut url = self.url.clone();
            let others = self.url.query_pairs().filter(|(key, _)| key != "page");
            url.query_pairs_mut()
                .clear()
                .extend_pairs(others)
                .append_pair("page", &(page + 1).to_string());
            url.to_string()
        });
        let items = items.iter().skip((page - 1) * size).take(size);
        (items.cloned().collect(), next)
    }
}

pub(super) struct Reply {
    pub(super) status: u16,
    headers: Vec<(&'static str, String)>,
    body: String,
}

impl Reply {
    pub(super) fn new(status: u16, content_type: &str, body: String) -> Self {
        let headers = vec![("content-type", content_type.to_owned())];
        Self {
            status,
            headers,
            body,
        }
    }

    pub(super) fn json(status: u16, body: &Value) -> Self {
        Self::new(status, "application/json; charset=utf-8", body.to_string())
    }

    pub(super) fn message(status: u16, message: &str) -> Self {
        Self::json(status, &json!({"message": message}))
    }

    /// Returns a page of `per_page` items, at most 100, with a `Link` to the next one.
    pub(super) fn linked_page(call: &Call, items: &[Value], default_size: usize) -> Self {
        let (items, next) = call.page(items, call.number("per_page", default_size).min(100));
        let mut reply = Self::json(200, &Value::Array(items));
        let link = next.map(|next| ("link", format!("<{next}>; rel=\"next\"")));
        reply.headers.extend(link);
        reply
    }

    /// Adds an ETag to a successful GET, and answers 304 if the client has it.
    pub(super) fn conditional(mut self, call: &Call) -> Self {
        if call.method == "GET" && self.status == 200 {
            let mut hasher = DefaultHasher::new();
            self.body.hash(&mut hasher);
            let etag = format!("W/\"{:x}\"", hasher.finish());
            if call.header("if-none-match") == Some(etag.as_str()) {
                self.status = 304;
                self.headers.clear();
                self.body.clear();
            }
            self.headers.push(("etag", etag));
        }
        self
    }

    pub(super) fn into_response(self) -> Result<Response> {
        let mut response = http::Response::builder().status(self.status);
        for (name, value) in self.headers {
            response = response.header(name, value);
        }
        Ok(response.body(Full::from(self.body))?)
    }
}
