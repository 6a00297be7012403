//! Proxy settings from the environment. Each case runs in a child process with its own variables.
#![allow(
    clippy::unwrap_used,
    clippy::panic,
    clippy::disallowed_methods,
    clippy::print_stdout,
    reason = "a test reports a failure by panicking, and reads the output of a child process"
)]

use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::thread;

use crate::support::{Fixture, endpoint};
use repository::{Endpoint, HttpRemote, ProxyPolicy, Remote, SecretData, TlsTrust};
use testkit::GitServer;
use tokio_util::sync::CancellationToken;

/// The repository URL. It is set only in the child process.
const ROLE: &str = "PROXY_TEST_URL";
const AUTHORITY: &str = "PROXY_TEST_CA";
/// `user:secret` as a proxy authorization header.
const AUTHORIZATION: &str = "proxy-authorization: Basic dXNlcjpzZWNyZXQ=";

/// The child process: runs ls-remote and prints the result.
fn ls_remote(url: &str) {
    tls_provider::install();
    let authority = std::env::var(AUTHORITY).unwrap();
    let data = SecretData::from([("ca.crt".to_owned(), authority.into_bytes())]);
    let endpoint = Endpoint {
        trust: TlsTrust::from_secret_data(&data).unwrap(),
        proxy: ProxyPolicy::FromEnvironment,
        ..endpoint(url)
    };
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(1)
        .enable_all()
        .build()
        .unwrap();
    let handle = runtime.handle().clone();
    let mut remote = HttpRemote::new(&endpoint, handle, CancellationToken::new()).unwrap();
    match remote.ls_remote() {
        Ok(_) => println!("\nsucceeded"),
        Err(error) => println!("\nfailed: {error}"),
    }
}

/// A CONNECT proxy that requires a password and counts its tunnels.
struct Proxy {
    port: u16,
    tunnels: Arc<AtomicUsize>,
    stop: Arc<AtomicBool>,
    thread: Option<thread::JoinHandle<()>>,
}

impl Proxy {
    fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        let (tunnels, stop) = (
            Arc::new(AtomicUsize::new(0)),
            Arc::new(AtomicBool::new(false)),
        );
        let thread = thread::spawn({
            let (tunnels, stop) = (Arc::clone(&tunnels), Arc::clone(&stop));
            move || {
                for client in listener.incoming() {
                    if stop.load(Ordering::SeqCst) {
                        break;
                    }
                    serve(client.unwrap(), &tunnels);
                }
            }
        });
        Self {
            port,
            tunnels,
            stop,
            thread: Some(thread),
        }
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::SeqCst);
        // Wakes the thread up; when that fails it is gone already.
        drop(TcpStream::connect(("127.0.0.1", self.port)));
        self.thread.take().unwrap().join().unwrap();
    }
}

fn serve(mut client: TcpStream, tunnels: &AtomicUsize) {
    let mut head = Vec::new();
    let mut byte = [0];
    while !head.ends_with(b"\r\n\r\n") {
        if client.read(&mut byte).unwrap_or(0) == 0 {
            return;
        }
        head.push(byte[0]);
    }
    let head = String::from_utf8(head).unwrap();
    let target = head
        .strip_prefix("CONNECT ")
        .and_then(|rest| rest.split(' ').next());
    let is_known = head
        .lines()
        .any(|line| line.eq_ignore_ascii_case(AUTHORIZATION));
    let (Some(target), true) = (target, is_known) else {
        let answer = "HTTP/1.1 407 Proxy Authentication Required\r\ncontent-length: 0\r\n\r\n";
        client.write_all(answer.as_bytes()).unwrap();
        return;
    };
    tunnels.fetch_add(1, Ordering::SeqCst);
    let mut server = TcpStream::connect(target).unwrap();
    client.write_all(b"HTTP/1.1 200 Connected\r\n\r\n").unwrap();
    let (mut from_client, mut to_server) =
        (client.try_clone().unwrap(), server.try_clone().unwrap());
    let there = thread::spawn(move || {
        // Either side may close the connection first.
        drop(std::io::copy(&mut from_client, &mut to_server));
        drop(to_server.shutdown(std::net::Shutdown::Write));
    });
    drop(std::io::copy(&mut server, &mut client));
    drop(client.shutdown(std::net::Shutdown::Both));
    there.join().unwrap();
}

#[test]
fn https_proxy_is_used_with_its_credentials_unless_no_proxy_matches() {
    if let Ok(url) = std::env::var(ROLE) {
        return ls_remote(&url);
    }
    let server = GitServer::builder().tls().start().unwrap();
    let origin = server.create_repository("app").unwrap();
    origin.seed(&[("a.yaml", "a: 1\n")]).unwrap();
    let fixture = Fixture::with(server, origin);
    let url = fixture.server.url("app");
    let authority = fixture.server.authority().unwrap();
    let proxy = Proxy::start();
    let right = format!("http://user:secret@127.0.0.1:{}", proxy.port);
    let wrong = format!("http://user:mistaken@127.0.0.1:{}", proxy.port);
    let host = url
        .split("//")
        .nth(1)
        .unwrap()
        .split([':', '/'])
        .next()
        .unwrap();
    let cases = [
        (&right, "", "succeeded", true),
        (&right, "example.com,10.0.0.0/8", "succeeded", true),
        (&right, host, "succeeded", false),
        (&right, "10.0.0.0/8,127.0.0.0/8", "succeeded", false),
        (&wrong, "", "failed: the host cannot be reached", false),
    ];
    for (address, except, expected, is_used) in cases {
        let before = proxy.tunnels.load(Ordering::SeqCst);
        let child = Command::new(std::env::current_exe().unwrap())
            .args([
                "--exact",
                "proxy::https_proxy_is_used_with_its_credentials_unless_no_proxy_matches",
                "--nocapture",
            ])
            .env(ROLE, &url)
            .env(AUTHORITY, &authority)
            .env("HTTPS_PROXY", address)
            .env("NO_PROXY", except)
            .output()
            .unwrap();
        let printed = String::from_utf8(child.stdout).unwrap();
        assert!(printed.contains(expected), "{address} {except}: {printed}");
        assert!(
            !printed.contains("secret") && !printed.contains("mistaken"),
            "{printed}"
        );
        // A second request may open a connection of its own before the first one's is free again.
        let used = proxy.tunnels.load(Ordering::SeqCst) > before;
        assert_eq!(used, is_used, "{address} {except}");
    }
}
