//! Runs the credential plugin of a kubeconfig: `exec`, or the deprecated `auth-provider`.
//!
//! The Kubernetes library runs plugins on the calling thread without a deadline, and never renews their certificates.

use std::io::{self, IsTerminal};
use std::process::Stdio;
use std::time::Duration;

use jiff::Timestamp;
use kube::Config;
use kube::client::ConfigExt;
use kube::client::middleware::AuthLayer;
use kube::config::{ExecConfig, ExecInteractiveMode};
use rustix::process::{Pid, Signal, kill_process_group};
use serde::Deserialize;
use serde_json::json;
use tokio::io::AsyncReadExt;
use tokio::process::Command;
use tokio::sync::oneshot;
use zeroize::Zeroizing;

use super::ClientError;

/// Leaves half of a request's deadline for the request.
const TIMEOUT: Duration = Duration::from_secs(30);
const MAX_OUTPUT_BYTES: u64 = 1 << 20;

/// Whether somebody can answer a plugin's prompts.
#[derive(Clone, Copy)]
pub(super) enum Attendance {
    Unattended,
    Attended,
}

/// The credential that a plugin printed. Absent parts are empty.
pub(super) struct Output {
    pub(super) token: Zeroizing<String>,
    pub(super) certificate: String,
    pub(super) key: Zeroizing<String>,
    /// The time until it expires.
    pub(super) lifetime: Option<Duration>,
}

#[derive(Deserialize)]
struct ExecCredential {
    status: Status,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Status {
    token: Option<String>,
    client_certificate_data: Option<String>,
    client_key_data: Option<String>,
    expiration_timestamp: Option<String>,
}

/// Runs an `exec` plugin. At the deadline, or when the future is dropped, it is killed with its children.
pub(super) async fn run(exec: &ExecConfig) -> Result<Output, ClientError> {
    let printed = tokio::time::timeout(TIMEOUT, standard_output(exec)).await;
    let printed = printed.map_err(|_| ClientError::PluginTimeout(TIMEOUT))??;
    parse(&printed).ok_or(ClientError::PluginOutput)
}

/// Runs an `exec` plugin as kubectl does: in the foreground of the terminal, for as long as a login takes.
pub(super) async fn run_attended(exec: &ExecConfig) -> Result<Output, ClientError> {
    let cannot_run = |error: io::Error| ClientError::PluginStart(error.kind());
    let is_interactive =
        io::stdin().is_terminal() && exec.interactive_mode != Some(ExecInteractiveMode::Never);
    let mut command = command(exec, is_interactive)?;
    if is_interactive {
        command.stdin(Stdio::inherit());
    }
    let child = command
        .stderr(Stdio::inherit())
        .spawn()
        .map_err(cannot_run)?;
    let output = child.wait_with_output().await.map_err(cannot_run)?;
    let printed = Zeroizing::new(output.stdout);
    if !output.status.success() {
        return Err(ClientError::PluginFailed(output.status));
    }
    parse(&printed).ok_or(ClientError::PluginOutput)
}

async fn standard_output(exec: &ExecConfig) -> Result<Zeroizing<Vec<u8>>, ClientError> {
    let cannot_run = |error: io::Error| ClientError::PluginStart(error.kind());
    let mut child = command(exec, false)?
        .process_group(0)
        .spawn()
        .map_err(cannot_run)?;
    let mut group = ProcessGroup(child.id().and_then(|id| Pid::from_raw(id.try_into().ok()?)));
    let mut printed = Zeroizing::new(Vec::new());
    let stdout = child.stdout.take().ok_or(ClientError::PluginOutput)?;
    let mut stdout = stdout.take(MAX_OUTPUT_BYTES);
    stdout.read_to_end(&mut printed).await.map_err(cannot_run)?;
    if stdout.limit() == 0 {
        return Err(ClientError::PluginOutput);
    }
    let status = child.wait().await;
    // Once the child is reaped, its id may be reused.
    group.0 = None;
    match status.map_err(cannot_run)? {
        status if status.success() => Ok(printed),
        status => Err(ClientError::PluginFailed(status)),
    }
}

fn command(exec: &ExecConfig, is_interactive: bool) -> Result<Command, ClientError> {
    let program = exec.command.as_deref();
    let mut command = Command::new(program.ok_or(ClientError::Config("exec has no command"))?);
    let variables = exec.env.iter().flatten();
    let mut info = json!({
        "apiVersion": exec.api_version, "kind": "ExecCredential", "spec": {"interactive": is_interactive},
    });
    if let Some(cluster) = &exec.cluster {
        info["spec"]["cluster"] = json!(cluster);
    }
    // A person may need a login prompt. A log must not get it, because it can hold secrets.
    let stderr = match io::stderr().is_terminal() {
        true => Stdio::inherit(),
        false => Stdio::null(),
    };
    command
        .args(exec.args.iter().flatten())
        .envs(variables.filter_map(|entry| Some((entry.get("name")?, entry.get("value")?))))
        .env("KUBERNETES_EXEC_INFO", info.to_string())
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(stderr);
    Ok(command)
}

/// Kills a process group when dropped.
struct ProcessGroup(Option<Pid>);

impl Drop for ProcessGroup {
    fn drop(&mut self) {
        if let Some(leader) = self.0 {
            let _already_gone = kill_process_group(leader, Signal::KILL);
        }
    }
}

/// Parses JSON or YAML, as kubectl does.
fn parse(printed: &[u8]) -> Option<Output> {
    let json = serde_json::from_slice(printed).ok();
    let ExecCredential { status } = json.or_else(|| serde_yaml::from_slice(printed).ok())?;
    let expiry = status.expiration_timestamp.map(|text| text.parse());
    let remaining = |expiry: Timestamp| expiry.duration_since(Timestamp::now()).try_into();
    let output = Output {
        token: status.token.unwrap_or_default().into(),
        certificate: status.client_certificate_data.unwrap_or_default(),
        key: status.client_key_data.unwrap_or_default().into(),
        lifetime: (expiry.transpose().ok()?).map(|expiry| remaining(expiry).unwrap_or_default()),
    };
    (!output.token.is_empty() || !output.certificate.is_empty()).then_some(output)
}

/// Returns the library's layer for an `auth-provider`. Creating it may run a command, block or panic, so it gets a
/// thread outside the runtime.
pub(super) async fn auth_provider(config: &Config) -> Result<Option<AuthLayer>, ClientError> {
    let mut config = config.clone();
    let Some(provider) = &mut config.auth_info.auth_provider else {
        return Ok(None);
    };
    for value in provider.config.values_mut() {
        *value = value.trim().to_owned();
    }
    let (sender, receiver) = oneshot::channel();
    std::thread::Builder::new()
        .spawn(move || drop(sender.send(config.auth_layer())))
        .map_err(|error| ClientError::PluginStart(error.kind()))?;
    match tokio::time::timeout(TIMEOUT, receiver).await {
        Ok(Ok(Ok(layer))) => Ok(layer),
        Ok(_) => Err(ClientError::Config(
            "its auth-provider yields no token; use exec or a token instead",
        )),
        Err(_) => Err(ClientError::PluginTimeout(TIMEOUT)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn script(text: &str) -> ExecConfig {
        let variables = [json!({"name": "GIVEN", "value": "abc"})];
        let exec = json!({"command": "sh", "args": ["-c", text], "env": variables});
        serde_json::from_value(exec).unwrap()
    }

    #[tokio::test]
    async fn a_plugin_gets_its_variables_and_may_print_yaml() {
        let text = r#"case $KUBERNETES_EXEC_INFO in *ExecCredential*) echo "status: {token: $GIVEN}"; esac"#;
        assert_eq!(*run(&script(text)).await.unwrap().token, "abc");
    }

    #[tokio::test]
    async fn a_failure_is_named_without_the_output() {
        for (text, expected) in [
            ("echo hunter2; exit 3", "failed (exit status: 3)"),
            ("echo hunter2", "did not print"),
            ("echo 'status: {}'", "did not print"),
            ("yes hunter2", "did not print"),
        ] {
            let error = run(&script(text)).await.err().unwrap().to_string();
            assert!(
                error.contains(expected) && !error.contains("hunter2"),
                "{error}"
            );
        }
    }

    #[tokio::test]
    async fn a_plugin_that_waits_blocks_no_thread_and_is_killed_with_its_children() {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("child");
        let exec = script(&format!("sleep 600 & echo $! > {}; wait", file.display()));
        // This runtime has one thread.
        let reach_the_deadline = async {
            while !std::fs::read_to_string(&file).is_ok_and(|id| id.ends_with('\n')) {
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
            tokio::time::pause();
        };
        let (result, ()) = tokio::join!(run(&exec), reach_the_deadline);
        assert_eq!(result.err(), Some(ClientError::PluginTimeout(TIMEOUT)));
        let child = std::fs::read_to_string(&file).unwrap();
        testkit::wait::until("the child to end", testkit::wait::GENEROUS, || {
            let command = std::fs::read(format!("/proc/{}/cmdline", child.trim()));
            command.unwrap_or_default().is_empty().then_some(())
        })
        .unwrap();
    }
}
