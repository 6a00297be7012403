//! A network namespace with only a loopback interface, for programs that listen on every interface or have cloud clients.

use std::env;
use std::os::unix::process::CommandExt;
use std::process::Command;

use anyhow::{Context, Result};
use toolchain::{Tool, Tools, machine};

/// Set in the environment of a process that [`isolate`] has started.
const ISOLATED: &str = "TESTKIT_NETWORK_ISOLATED";

/// Starts this process again, with the same arguments, in a new network namespace. Returns `Ok` only inside it.
///
/// The tests start over, so call it before anything else, and download whatever they need first.
pub fn isolate() -> Result<()> {
    if is_isolated() {
        return Ok(());
    }
    let ip = machine::install("ip", "iproute2")?;
    let error = unshare()?
        .args(["sh", "-c", r#""$0" link set lo up && exec "$@""#])
        .arg(ip)
        .arg(env::current_exe()?)
        .args(env::args_os().skip(1))
        .env(ISOLATED, "1")
        .exec();
    Err(error).context("cannot restart the tests in a network namespace")
}

/// Returns whether this process runs in the namespace.
pub fn is_isolated() -> bool {
    env::var_os(ISOLATED).is_some()
}

/// Returns a command that runs `sops` without a network.
pub fn offline_sops() -> Result<Command> {
    let mut command = unshare()?;
    command.arg(Tools::ensure(&[Tool::Sops])?.path(Tool::Sops)?);
    Ok(command)
}

fn unshare() -> Result<Command> {
    let mut command = Command::new(machine::install("unshare", "util-linux")?);
    if !rustix::process::geteuid().is_root() {
        command.arg("--map-root-user");
    }
    command.arg("--net");
    Ok(command)
}
