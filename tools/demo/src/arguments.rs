//! The demo's command line. `xtask` compiles this file too.

use std::path::PathBuf;

use anyhow::{Result, ensure};
use clap::Parser;
use toolchain::Tool;

/// Show the product at work: a cluster, a Git server, the operator, and edits by two people.
#[derive(Debug, Parser)]
#[command(bin_name = "cargo xtask demo")]
pub(crate) struct Arguments {
    /// Verify the commits and exit after the edits.
    #[arg(long)]
    pub(crate) once: bool,
    /// Use the cluster of this kubeconfig, and leave nothing behind in it.
    #[arg(long, value_name = "FILE")]
    pub(crate) kubeconfig: Option<PathBuf>,
    /// Let the operator take this port and the two after it, instead of free ones.
    #[arg(long, value_name = "PORT")]
    pub(crate) first_port: Option<u16>,
    /// Run this `gitops-reverser` binary instead of building one.
    #[arg(long, value_name = "FILE")]
    pub(crate) program: Option<PathBuf>,
    /// Make the run of `cargo xtask record` instead, and write it to this file.
    #[arg(long, hide = true, exclusive = true, value_name = "FILE")]
    pub(crate) cast: Option<PathBuf>,
    /// Run what was built last.
    #[arg(long, hide = true)]
    pub(crate) no_build: bool,
}

impl Arguments {
    /// Returns the tools that the demo runs.
    pub(crate) fn tools(&self) -> &'static [Tool] {
        match self.kubeconfig {
            Some(_) => &[Tool::Kubectl, Tool::Helm],
            None => &[Tool::Etcd, Tool::KubeApiserver, Tool::Kubectl, Tool::Helm],
        }
    }

    /// Fails when a flag names a file that does not exist.
    pub(crate) fn check_files(&self) -> Result<()> {
        for (flag, file) in [("kubeconfig", &self.kubeconfig), ("program", &self.program)] {
            if let Some(file) = file {
                ensure!(file.is_file(), "there is no {flag} {}", file.display());
            }
        }
        Ok(())
    }
}
