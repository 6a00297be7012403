//! Runs `git http-backend` as a CGI process.

use std::fs::File;
use std::io::{Seek, Write};
use std::path::Path;
use std::process::Stdio;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use anyhow::{Context, Result};
use bytes::Bytes;
use http::{HeaderName, HeaderValue, StatusCode, request::Parts};
use http_body_util::Full;
use rustix::process::{Pid, WaitId, WaitIdOptions, waitid};
use tokio::io::AsyncReadExt;
use tokio::process::{Child, Command};

use super::program::{GIT, isolate};
use crate::background::Response;
use crate::usage;

/// Total resource usage of a server's finished backend processes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct BackendUsage {
    /// The number of processes, excluding their children.
    pub processes: u64,
    /// CPU time, including their children.
    pub cpu_time: Duration,
}

/// The state shared by all requests of one server.
#[derive(Debug)]
pub(super) struct Backend {
    pub(super) root: std::path::PathBuf,
    pub(super) home: std::path::PathBuf,
    pub(super) log_path: std::path::PathBuf,
    pub(super) backend_usage: Mutex<BackendUsage>,
}

impl Backend {
    /// Runs the backend. If the client disconnects, the backend exits at its next write.
    pub(super) async fn answer(
        &self,
        request: &Parts,
        user: &str,
        body: Bytes,
    ) -> Result<Response> {
        let mut command = self.command(request, user, body.len())?;
        let mut child = command.stdin(body_file(&body)?).spawn()?;
        let mut output = child.stdout.take().context("the backend has no output")?;
        let mut answer = Vec::new();
        let read = output.read_to_end(&mut answer).await;
        read.context("cannot read the backend's output")?;
        let id = child.id().context("the backend was already reaped")?;
        tokio::task::spawn_blocking(move || wait_for_exit(id)).await?;
        self.reap(&mut child)?;
        parse(answer)
    }

    /// Reaps an exited child and records its CPU time. Most take less than one 10 ms tick, so this reads the cumulative
    /// time of all children, whose rounding errors do not add up.
    fn reap(&self, child: &mut Child) -> Result<()> {
        let mut backend_usage = self
            .backend_usage
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        let before = usage::of_ended_children()?;
        child.try_wait().context("cannot wait for the backend")?;
        backend_usage.cpu_time += usage::of_ended_children()?.saturating_sub(before);
        backend_usage.processes += 1;
        Ok(())
    }

    fn command(&self, request: &Parts, user: &str, length: usize) -> Result<Command> {
        let mut command = std::process::Command::new(&*GIT);
        isolate(&mut command, &self.home);
        let header = |name: &str| {
            request
                .headers
                .get(name)
                .and_then(|value| value.to_str().ok())
        };
        command
            .arg("http-backend")
            .env("GIT_PROJECT_ROOT", &self.root)
            .env("GIT_HTTP_EXPORT_ALL", "1")
            .env("GATEWAY_INTERFACE", "CGI/1.1")
            .env("SERVER_PROTOCOL", "HTTP/1.1")
            .env("REQUEST_METHOD", request.method.as_str())
            .env("PATH_INFO", request.uri.path())
            .env("QUERY_STRING", request.uri.query().unwrap_or_default())
            .env("REMOTE_ADDR", "127.0.0.1")
            .env("REMOTE_USER", user)
            .env("CONTENT_LENGTH", length.to_string())
            .env("CONTENT_TYPE", header("content-type").unwrap_or_default());
        if let Some(encoding) = header("content-encoding") {
            command.env("HTTP_CONTENT_ENCODING", encoding);
        }
        if let Some(protocol) = header("git-protocol") {
            command
                .env("GIT_PROTOCOL", protocol)
                .env("HTTP_GIT_PROTOCOL", protocol);
        }
        command
            .stdout(Stdio::piped())
            .stderr(open_log(&self.log_path)?);
        let mut command = Command::from(command);
        command.kill_on_drop(true);
        Ok(command)
    }
}

/// Writes the body to a file for the backend's stdin. A pipe closes early when the client disconnects, and a backend that
/// gets less than `CONTENT_LENGTH` spins forever (git 2.39), even after `git` is killed.
fn body_file(body: &[u8]) -> Result<File> {
    let mut file = tempfile::tempfile().context("cannot keep the body of a request")?;
    file.write_all(body)?;
    file.rewind()?;
    Ok(file)
}

/// Waits for a child to exit, without reaping it.
fn wait_for_exit(id: u32) {
    let id = i32::try_from(id).ok().and_then(Pid::from_raw);
    if let Some(id) = id {
        // An error means that there is nothing to wait for.
        waitid(
            WaitId::Pid(id),
            WaitIdOptions::EXITED | WaitIdOptions::NOWAIT,
        )
        .ok();
    }
}

fn open_log(path: &Path) -> Result<File> {
    File::options()
        .create(true)
        .append(true)
        .open(path)
        .with_context(|| format!("cannot open {}", path.display()))
}

/// Splits what the backend printed into status, headers and body.
fn parse(output: Vec<u8>) -> Result<Response> {
    const END: &[u8] = b"\r\n\r\n";
    let end = output
        .windows(END.len())
        .position(|window| window == END)
        .context("the backend printed no headers")?;
    let head = str::from_utf8(&output[..end]).context("the headers are not text")?;
    let mut response = Response::default();
    for line in head.lines() {
        let (name, value) = line
            .split_once(": ")
            .context("the backend printed a broken header")?;
        if name.eq_ignore_ascii_case("status") {
            let code = value.split(' ').next().unwrap_or_default();
            *response.status_mut() = StatusCode::from_bytes(code.as_bytes())?;
        } else {
            let name = HeaderName::from_bytes(name.as_bytes())?;
            response
                .headers_mut()
                .insert(name, HeaderValue::from_str(value)?);
        }
    }
    let body = Bytes::from(output).slice(end + END.len()..);
    *response.body_mut() = Full::new(body);
    Ok(response)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn status_and_headers_of_the_backend_are_passed_on() {
        let output = b"Status: 404 Not Found\r\nContent-Type: text/plain\r\n\r\nno\r\n\r\n";
        let response = parse(output.to_vec()).unwrap();
        assert_eq!(response.status(), StatusCode::NOT_FOUND);
        assert_eq!(response.headers()["content-type"], "text/plain");
    }

    #[test]
    fn empty_backend_output_is_an_error() {
        assert!(parse(Vec::new()).is_err());
    }
}
