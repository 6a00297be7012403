//! Checks prerequisites before anything starts.

use std::net::{Ipv4Addr, TcpListener};

use anyhow::{Context, Result};
use e2e::installation::Ports;

use super::Arguments;

/// Fails with one line when something is missing.
pub(super) fn check(arguments: &Arguments) -> Result<()> {
    toolchain::machine::require(&[("git", "git")])?;
    arguments.check_files()?;
    if let Some(ports) = ports(arguments)? {
        for port in [ports.api, ports.health, ports.metrics] {
            let free = TcpListener::bind((Ipv4Addr::LOCALHOST, port));
            free.map(drop).with_context(|| {
                format!("port {port} of 127.0.0.1 cannot be used, choose others with --first-port")
            })?;
        }
    }
    Ok(())
}

/// Returns the ports chosen by `--first-port`.
pub(super) fn ports(arguments: &Arguments) -> Result<Option<Ports>> {
    let Some(first) = arguments.first_port else {
        return Ok(None);
    };
    let after = |more: u16| {
        first
            .checked_add(more)
            .with_context(|| format!("there are no two ports after {first}"))
    };
    Ok(Some(Ports {
        api: first,
        health: after(1)?,
        metrics: after(2)?,
    }))
}
