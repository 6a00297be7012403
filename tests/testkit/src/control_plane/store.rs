//! Direct access to etcd, through its JSON gateway.

use std::collections::BTreeSet;
use std::io::{Read, Write};
use std::net::{Ipv4Addr, TcpStream};

use anyhow::{Context, Result, ensure};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};

/// Puts a value under a key.
pub(super) fn put(port: u16, key: &str, value: &[u8]) -> Result<()> {
    call(
        port,
        "put",
        &json!({"key": STANDARD.encode(key), "value": STANDARD.encode(value)}),
    )
    .map(drop)
}

pub(super) fn delete(port: u16, key: &str) -> Result<()> {
    call(port, "deleterange", &json!({"key": STANDARD.encode(key)})).map(drop)
}

/// Returns the keys of all Kubernetes objects.
pub(super) fn keys(port: u16) -> Result<BTreeSet<String>> {
    let [start, end] = ["/registry/", "/registry0"].map(|key| STANDARD.encode(key));
    let found = call(
        port,
        "range",
        &json!({"key": start, "range_end": end, "keys_only": true}),
    )?;
    let decode = |entry: &Value| {
        let key = entry["key"].as_str().context("an entry has no key")?;
        Ok(String::from_utf8(STANDARD.decode(key)?)?)
    };
    found["kvs"]
        .as_array()
        .context("etcd is empty")?
        .iter()
        .map(decode)
        .collect()
}

fn call(port: u16, method: &str, body: &Value) -> Result<Value> {
    let body = body.to_string();
    let failed = || format!("the request {method} to etcd failed");
    let mut stream = TcpStream::connect((Ipv4Addr::LOCALHOST, port)).with_context(failed)?;
    // With HTTP/1.0, the response ends when the connection closes.
    let request = format!(
        "POST /v3/kv/{method} HTTP/1.0\r\nContent-Type: application/json\r\nContent-Length: {}\r\n\r\n{body}",
        body.len()
    );
    stream.write_all(request.as_bytes()).with_context(failed)?;
    let mut answer = String::new();
    stream.read_to_string(&mut answer).with_context(failed)?;
    let status = answer.lines().next().unwrap_or_default();
    ensure!(status.contains(" 200 "), "{}: {answer}", failed());
    let (_, body) = answer.split_once("\r\n\r\n").with_context(failed)?;
    serde_json::from_str(body).with_context(failed)
}
