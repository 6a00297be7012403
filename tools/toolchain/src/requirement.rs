//! The versions of each tool that the tests accept, and the check of a ready-made binary against them.

use std::env;
use std::fs::{self, File};
use std::ops::RangeInclusive;
use std::path::Path;
use std::process::{Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};

use crate::go::version_parts;
use crate::{Tool, tail};

const TIMEOUT: Duration = Duration::from_secs(60);

/// The conditions under which a ready-made binary replaces a source build.
#[derive(Debug)]
pub(crate) struct Requirement {
    /// Major and minor versions, from that of conda-forge to the pinned one.
    versions: RangeInclusive<[u32; 2]>,
    /// The arguments that print the version without using the network.
    arguments: &'static [&'static str],
    /// Build tags that have to be printed with the version.
    tags: &'static [&'static str],
    pub(crate) conda_package: Option<&'static str>,
}

impl Requirement {
    /// Returns nothing for a tool that is always built from source.
    pub(crate) fn of(tool: Tool) -> Option<Self> {
        let new = |versions, arguments, package| Self {
            versions,
            arguments,
            tags: &[],
            conda_package: Some(package),
        };
        let kubernetes = [1, 34]..=[1, 36];
        Some(match tool {
            Tool::Etcd => Self {
                versions: [3, 6]..=[3, 6],
                arguments: &["--version"],
                tags: &[],
                // conda-forge has 3.4, which is too old for streaming lists.
                conda_package: None,
            },
            Tool::KubeApiserver | Tool::KubeControllerManager => {
                new(kubernetes, &["--version"], "kubernetes-server=1.34.3")
            }
            Tool::Kubectl => new(
                kubernetes,
                &["version", "--client"],
                "kubernetes-client=1.34.3",
            ),
            Tool::Helm => new(
                [4, 2]..=[4, 2],
                &["version", "--short"],
                crate::helm::IMAGE_PACKAGE,
            ),
            Tool::Helm3 => new(
                [3, 19]..=[3, 22],
                &["version", "--short"],
                "kubernetes-helm=3.19.0",
            ),
            Tool::Kustomize => new([5, 8]..=[5, 8], &["version"], "kustomize=5.8.1"),
            Tool::Sops => new(
                [3, 13]..=[3, 13],
                &["--disable-version-check", "--version"],
                "go-sops=3.13.1",
            ),
            Tool::Gitea => Self {
                tags: &["bindata", "sqlite"],
                ..new([1, 25]..=[1, 26], &["--version"], "gitea=1.25.5")
            },
            Tool::Actionlint => new([1, 7]..=[1, 7], &["--version"], "actionlint=1.7.12"),
            Tool::SourceController
            | Tool::KustomizeController
            | Tool::HelmController
            | Tool::ArgoCd
            | Tool::YamlOracle
            | Tool::KustomizeOracle
            | Tool::KustomizeOracle55
            | Tool::TemplateOracle
            | Tool::Informer => return None,
        })
    }

    /// Runs the binary and returns its version, or the reason why it does not fit.
    ///
    /// Its home directory is `scratch`, so a version manager's shim fails here as it would in a test.
    pub(crate) fn check(&self, program: &Path, scratch: &Path) -> Result<String> {
        let log_path = scratch.join("version.log");
        let log = File::create(&log_path)?;
        let mut child = Command::new(program)
            .args(self.arguments)
            .env_clear()
            .envs(env::var_os("PATH").map(|path| ("PATH", path)))
            .env("HOME", scratch)
            // Some kubectl wrappers ask a cluster first. A directory is unreadable, so they get no default address.
            .env("KUBECONFIG", scratch)
            .current_dir(scratch)
            .stdin(Stdio::null())
            .stdout(log.try_clone()?)
            .stderr(log)
            .spawn()
            .context("it does not start")?;
        let started = Instant::now();
        while child.try_wait()?.is_none() {
            if started.elapsed() > TIMEOUT {
                child.kill()?;
                child.wait()?;
                bail!("it printed no version in {} s", TIMEOUT.as_secs());
            }
            thread::sleep(Duration::from_millis(10));
        }
        let (status, printed) = (child.wait()?, fs::read_to_string(log_path)?);
        ensure!(
            status.success(),
            "it ended with {status}: {}",
            tail(&printed, 1)
        );
        self.accept(&printed)
    }

    fn accept(&self, printed: &str) -> Result<String> {
        let [major, minor, patch] = printed
            .split_whitespace()
            .filter(|word| word.contains('.') && !word.contains(':'))
            .find_map(|word| version_parts(word.trim_start_matches('v')))
            .context("it prints no version")?;
        let version = format!("{major}.{minor}.{patch}");
        let mut range = [self.versions.start(), self.versions.end()]
            .map(|[major, minor]| format!("{major}.{minor}"))
            .to_vec();
        range.dedup();
        ensure!(
            self.versions.contains(&[major, minor]),
            "version {version} is not {}",
            range.join(" to ")
        );
        for tag in self.tags {
            ensure!(printed.contains(tag), "it was built without {tag}");
        }
        Ok(version)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_version_is_accepted_or_refused_with_a_reason() {
        #[rustfmt::skip]
        let cases = [
            (Tool::Etcd, "etcd Version: 3.6.4\nGo Version: go1.23.11", Ok("3.6.4")),
            (Tool::Etcd, "etcd Version: 3.4.16", Err("version 3.4.16 is not 3.6")),
            (Tool::Kubectl, "Client Version: v1.36.0\nKustomize Version: v5.8.1", Ok("1.36.0")),
            (Tool::Helm3, "v3.19.0+conda-forge+g5a0d4fe", Ok("3.19.0")),
            (Tool::Helm3, "v4.2.0", Err("version 4.2.0 is not 3.19 to 3.22")),
            (Tool::Kustomize, "(devel)", Err("it prints no version")),
            (Tool::Gitea, "gitea version 1.25.5 built with go1.25.7 : bindata", Err("it was built without sqlite")),
        ];
        for (tool, printed, expected) in cases {
            let found = Requirement::of(tool).unwrap().accept(printed);
            let found = found.map_err(|error| error.to_string());
            assert_eq!(found.as_deref().map_err(String::as_str), expected);
        }
    }
}
