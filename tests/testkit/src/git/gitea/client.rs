//! A minimal HTTP client, with one connection per request.

use std::collections::BTreeMap;
use std::io::{Read, Write};
use std::net::{Ipv4Addr, TcpStream};
use std::time::Duration;

use anyhow::{Context, Result};
use base64::Engine;
use base64::prelude::BASE64_STANDARD;

const READ_TIMEOUT: Duration = Duration::from_secs(60);

/// A request builder.
pub(super) struct Request<'a> {
    method: &'a str,
    path: &'a str,
    headers: Vec<(&'static str, String)>,
    body: String,
}

impl<'a> Request<'a> {
    pub(super) fn new(method: &'a str, path: &'a str) -> Self {
        Self {
            method,
            path,
            headers: Vec::new(),
            body: String::new(),
        }
    }

    pub(super) fn header(mut self, name: &'static str, value: impl Into<String>) -> Self {
        self.headers.push((name, value.into()));
        self
    }

    pub(super) fn basic(self, user: &str, password: &str) -> Self {
        let pair = BASE64_STANDARD.encode(format!("{user}:{password}"));
        self.header("Authorization", format!("Basic {pair}"))
    }

    pub(super) fn body(mut self, kind: &'static str, body: String) -> Self {
        self.body = body;
        self.header("Content-Type", kind)
    }

    /// Sets a URL-encoded form as the body.
    pub(super) fn form(self, fields: &[(&str, &str)]) -> Self {
        let pairs: Vec<String> = fields
            .iter()
            .map(|(name, value)| format!("{name}={}", percent_encoded(value)))
            .collect();
        self.body("application/x-www-form-urlencoded", pairs.join("&"))
    }

    /// Sends the request to that loopback port.
    pub(super) fn send(&self, port: u16) -> Result<Response> {
        let failed = || format!("{} {} got no answer", self.method, self.path);
        let mut stream = TcpStream::connect((Ipv4Addr::LOCALHOST, port)).with_context(failed)?;
        stream.set_read_timeout(Some(READ_TIMEOUT))?;
        // With HTTP/1.0, the response is not chunked and ends when the connection closes.
        let mut text = format!("{} {} HTTP/1.0\r\n", self.method, self.path);
        text.push_str(&format!("Host: 127.0.0.1:{port}\r\n"));
        text.push_str(&format!("Content-Length: {}\r\n", self.body.len()));
        for (name, value) in &self.headers {
            text.push_str(&format!("{name}: {value}\r\n"));
        }
        text.push_str("\r\n");
        text.push_str(&self.body);
        stream.write_all(text.as_bytes()).with_context(failed)?;
        let mut response = Vec::new();
        stream.read_to_end(&mut response).with_context(failed)?;
        Response::parse(&String::from_utf8_lossy(&response)).with_context(failed)
    }
}

#[derive(Debug)]
pub(super) struct Response {
    pub(super) status: u16,
    head: String,
    pub(super) body: String,
}

impl Response {
    fn parse(text: &str) -> Result<Self> {
        let (head, body) = text
            .split_once("\r\n\r\n")
            .context("the answer has no headers")?;
        let status = head
            .split(' ')
            .nth(1)
            .and_then(|word| word.parse().ok())
            .context("the answer has no status")?;
        Ok(Self {
            status,
            head: head.to_owned(),
            body: body.to_owned(),
        })
    }

    /// Returns the values of a header.
    pub(super) fn header(&self, name: &str) -> impl Iterator<Item = &str> {
        self.head.lines().filter_map(move |line| {
            let (found, value) = line.split_once(": ")?;
            found.eq_ignore_ascii_case(name).then_some(value)
        })
    }

    /// Returns the cookies that the response sets; the last one of a name wins.
    pub(super) fn cookies(&self) -> BTreeMap<&str, &str> {
        let pairs = self.header("set-cookie").map(|cookie| {
            let pair = cookie.split(';').next().unwrap_or_default();
            pair.split_once('=').unwrap_or((pair, ""))
        });
        pairs.collect()
    }
}

fn percent_encoded(text: &str) -> String {
    let mut encoded = String::new();
    for byte in text.bytes() {
        if byte.is_ascii_alphanumeric() {
            encoded.push(char::from(byte));
        } else {
            encoded.push_str(&format!("%{byte:02X}"));
        }
    }
    encoded
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_response_is_parsed_into_status_cookies_and_body() {
        let text = "HTTP/1.0 303 See Other\r\nSet-Cookie: a=1; Path=/\r\nset-cookie: b=2\r\n\
                    Set-Cookie: a=3\r\n\r\nbody\r\n\r\n";
        let response = Response::parse(text).unwrap();
        assert_eq!(response.status, 303);
        assert_eq!(response.cookies(), BTreeMap::from([("a", "3"), ("b", "2")]));
        assert_eq!(response.body, "body\r\n\r\n");
        assert!(Response::parse("no").is_err());
    }

    #[test]
    fn form_values_are_percent_encoded() {
        let call = Request::new("POST", "/").form(&[("key", "a b+/=\n"), ("type", "x")]);
        assert_eq!(call.body, "key=a%20b%2B%2F%3D%0A&type=x");
    }
}
