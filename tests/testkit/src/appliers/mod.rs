//! The real controllers of Flux and Argo CD, as processes beside a control plane.

mod argocd;
mod flux;

use std::env;
use std::io::{Read, Write};
use std::net::{Ipv4Addr, TcpStream};
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};

pub use self::argocd::ArgoCd;
pub use self::flux::Flux;
use crate::{ControlPlane, Kubeconfig, Process, Workbench, wait};

/// The user name with which an applier calls the API server.
pub const USER: &str = "applier";

fn identity(control_plane: &ControlPlane) -> Result<Kubeconfig> {
    control_plane.certificate_user(USER, Some("system:masters"))
}

/// Returns a command that sees nothing of our environment but `PATH`, and keeps its files in the workbench.
fn command(program: &Path, workbench: &Workbench, kubeconfig: &Kubeconfig) -> Command {
    let mut command = Command::new(program);
    command
        .current_dir(workbench.folder())
        .env_clear()
        .env("PATH", env::var_os("PATH").unwrap_or_default())
        .env("HOME", workbench.folder())
        .env("TMPDIR", workbench.folder())
        .env("KUBECONFIG", kubeconfig.path());
    command
}

/// Waits until `/healthz` on that port answers with success.
fn wait_healthy(process: &Process, port: u16) -> Result<()> {
    wait::until_ok("/healthz", wait::GENEROUS, || {
        let mut stream = TcpStream::connect((Ipv4Addr::LOCALHOST, port))?;
        stream.set_read_timeout(Some(wait::GENEROUS))?;
        stream.write_all(b"GET /healthz HTTP/1.0\r\n\r\n")?;
        let mut response = String::new();
        stream.read_to_string(&mut response)?;
        ensure!(response.contains(" 200 "), "{response}");
        Ok(())
    })
    .with_context(|| format!("{}:\n{}", process.log_path().display(), process.log_tail()))
}
