//! A real Redis or Valkey server on loopback, without persistence.

use std::net::{Ipv4Addr, TcpStream};
use std::process::Command;

use anyhow::{Context, Result, ensure};

use crate::pki::Authority;
use crate::workbench::{Process, Workbench};
use crate::{ports, wait};

/// The password of the default user.
pub const PASSWORD: &str = "heron-41d8a2-redis-password";

/// A server that runs until it is stopped or dropped. It listens on one port with TLS and on one without.
#[derive(Debug)]
pub struct Redis {
    process: Option<Process>,
    port: u16,
    tls_port: u16,
    authority: String,
    workbench: Workbench,
}

impl Redis {
    /// Starts `redis-server` or `valkey-server` from the `PATH`.
    pub fn start() -> Result<Self> {
        let workbench = Workbench::new("redis")?;
        let authority = Authority::new("redis-ca")?;
        let keys = authority.issue_server(&["127.0.0.1"])?;
        workbench.write("tls.crt", keys.certificate)?;
        workbench.write("tls.key", keys.key)?;
        let mut redis = Self {
            process: None,
            port: ports::free()?,
            tls_port: ports::free()?,
            authority: authority.certificate(),
            workbench,
        };
        redis.restart()?;
        Ok(redis)
    }

    /// Returns `HOST:PORT` for plain connections.
    pub fn address(&self) -> String {
        format!("127.0.0.1:{}", self.port)
    }

    /// Returns `HOST:PORT` for TLS connections.
    pub fn tls_address(&self) -> String {
        format!("127.0.0.1:{}", self.tls_port)
    }

    /// Returns the CA of the server's certificate as PEM.
    pub fn authority(&self) -> &str {
        &self.authority
    }

    /// Kills the server, which loses its data.
    pub fn stop(&mut self) {
        if let Some(mut process) = self.process.take() {
            process.kill();
        }
    }

    /// Starts the server again on the same ports, and waits until it listens.
    pub fn restart(&mut self) -> Result<()> {
        self.stop();
        let mut command = program("server")?;
        command
            .current_dir(self.workbench.folder())
            .args(["--bind", "127.0.0.1", "--save", ""])
            .args(["--requirepass", PASSWORD])
            .args(["--port", &self.port.to_string()])
            .args(["--tls-port", &self.tls_port.to_string()])
            .args(["--tls-cert-file", "tls.crt", "--tls-key-file", "tls.key"])
            .args(["--tls-auth-clients", "no"]);
        let process = self.workbench.start("redis", &mut command)?;
        wait::until_ok("Redis to listen", wait::GENEROUS, || {
            TcpStream::connect((Ipv4Addr::LOCALHOST, self.port))?;
            Ok(TcpStream::connect((Ipv4Addr::LOCALHOST, self.tls_port))?)
        })
        .with_context(|| process.log_tail())?;
        self.process = Some(process);
        Ok(())
    }

    /// Runs one command through the command-line client and returns what it prints.
    pub fn run(&self, arguments: &[&str]) -> Result<String> {
        let output = program("cli")?
            .args(["-p", &self.port.to_string()])
            .env("REDISCLI_AUTH", PASSWORD)
            .args(arguments)
            .output()?;
        ensure!(output.status.success(), "{arguments:?}: {output:?}");
        Ok(String::from_utf8_lossy(&output.stdout).into_owned())
    }
}

fn program(suffix: &str) -> Result<Command> {
    let names = [format!("redis-{suffix}"), format!("valkey-{suffix}")];
    let installed = |name: &&String| Command::new(name).arg("--version").output().is_ok();
    let name = names.iter().find(installed);
    let name = name.with_context(|| format!("neither of {names:?} is installed"))?;
    Ok(Command::new(name))
}
