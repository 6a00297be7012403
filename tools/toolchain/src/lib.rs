//! The binaries that tests run: ready-made where a fitting version can be had, or else built from source and cached.
//!
//! `requirement` says which versions fit, and `ready_made` searches for one. `module` and `build` compile a [`Tool`] from
//! a Go module in `tests/controlplane` that only pins versions, or from `tests/oracle`. The cache is outside the clone,
//! keyed by the module's files, the Go version and the build flags. Concurrent processes build a tool only once.
//!
//! [`expected_failures`] is here because both the tests and their runner read it.
#![allow(
    clippy::disallowed_methods,
    reason = "this crate runs Go, cargo and the package manager for the tests"
)]

mod build;
mod conda;
pub mod expected_failures;
mod go;
pub mod helm;
pub mod key_servers;
pub mod machine;
mod module;
pub mod node;
mod ready_made;
pub mod repository;
mod requirement;
mod rust_program;
mod sources;

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fmt;
use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};
use std::str::FromStr;
use std::{env, fs};

use anyhow::{Context, Error, Result, bail};
use sha2::{Digest, Sha256};

use self::module::Recipe;
use self::ready_made::Search;

pub use rust_program::RustProgram;
pub use sources::{module_folder, module_folders};

/// A program that can be built.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Tool {
    /// The store of the API server.
    Etcd,
    /// The Kubernetes API server.
    KubeApiserver,
    /// The command line client.
    Kubectl,
    /// The Kubernetes controllers.
    KubeControllerManager,
    /// The package manager that installs our chart, in the major version of the image.
    Helm,
    /// The previous major version, which Argo CD runs.
    Helm3,
    /// The reference for rendering.
    Kustomize,
    /// The reference for encrypted files.
    Sops,
    /// A complete Git host.
    Gitea,
    /// Flux's controller for GitRepositories.
    SourceController,
    /// Flux's controller for Kustomizations.
    KustomizeController,
    /// Flux's controller for HelmReleases.
    HelmController,
    /// Argo CD. The name that it is started under selects the component.
    ArgoCd,
    /// The oracle for how Kubernetes parses YAML.
    YamlOracle,
    /// The oracle for kustomize builds, using the library of [`Tool::Kustomize`].
    KustomizeOracle,
    /// The same program with the library of kustomize 5.5.0.
    KustomizeOracle55,
    /// The oracle for commit message templates, using Go's `text/template`.
    TemplateOracle,
    /// A client-go informer that prints its cache.
    Informer,
    /// The linter for GitHub workflows.
    Actionlint,
}

impl Tool {
    /// Every tool, in an order that brings a control plane up first.
    pub const ALL: [Self; 19] = [
        Self::Etcd,
        Self::KubeApiserver,
        Self::Kubectl,
        Self::KubeControllerManager,
        Self::Helm,
        Self::Helm3,
        Self::Kustomize,
        Self::Sops,
        Self::Gitea,
        Self::SourceController,
        Self::KustomizeController,
        Self::HelmController,
        Self::ArgoCd,
        Self::YamlOracle,
        Self::KustomizeOracle,
        Self::KustomizeOracle55,
        Self::TemplateOracle,
        Self::Informer,
        Self::Actionlint,
    ];

    /// Returns whether only a named suite needs the tool, and builds it.
    pub fn is_for_suite(self) -> bool {
        matches!(self, Self::Gitea | Self::Helm3 | Self::ArgoCd)
    }

    fn file_name(self) -> &'static str {
        if self == Self::Helm3 {
            Self::Helm.name()
        } else {
            self.name()
        }
    }

    /// Returns the name of the tool in messages and on the command line.
    pub fn name(self) -> &'static str {
        match self {
            Self::Etcd => "etcd",
            Self::KubeApiserver => "kube-apiserver",
            Self::Kubectl => "kubectl",
            Self::KubeControllerManager => "kube-controller-manager",
            Self::Helm => "helm",
            Self::Helm3 => "helm-3",
            Self::Kustomize => "kustomize",
            Self::Sops => "sops",
            Self::Gitea => "gitea",
            Self::SourceController => "source-controller",
            Self::KustomizeController => "kustomize-controller",
            Self::HelmController => "helm-controller",
            Self::ArgoCd => "argocd",
            Self::YamlOracle => "yaml-oracle",
            Self::KustomizeOracle => "kustomize-oracle",
            Self::KustomizeOracle55 => "kustomize-oracle-5.5",
            Self::TemplateOracle => "template-oracle",
            Self::Informer => "informer",
            Self::Actionlint => "actionlint",
        }
    }
}

impl fmt::Display for Tool {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl FromStr for Tool {
    type Err = Error;

    fn from_str(name: &str) -> Result<Self> {
        match Self::ALL.into_iter().find(|tool| tool.name() == name) {
            Some(tool) => Ok(tool),
            None => bail!(
                "no tool is called {name}; there are {}",
                Self::ALL.map(Self::name).join(", ")
            ),
        }
    }
}

/// The paths of tools.
#[derive(Clone, Debug)]
pub struct Tools {
    paths: BTreeMap<Tool, PathBuf>,
}

impl Tools {
    /// Finds, installs or builds `wanted`, and returns where everything is.
    ///
    /// Progress goes to standard error; nothing is printed when nothing has to be built.
    pub fn ensure(wanted: &[Tool]) -> Result<Self> {
        let mut paths = BTreeMap::new();
        for &tool in wanted {
            let path = Self::ready_made(tool)?.map_or_else(|| build::ensure(tool), Ok)?;
            paths.insert(tool, path);
        }
        Ok(Self { paths })
    }

    /// Like [`Self::ensure`], but takes nothing ready-made, for output that depends on the exact version.
    pub fn pinned(wanted: &[Tool]) -> Result<Self> {
        let built = wanted.iter().map(|&tool| Ok((tool, build::ensure(tool)?)));
        built.collect::<Result<_>>().map(|paths| Self { paths })
    }

    /// Returns the ready-made binary that [`Self::ensure`] takes, if there is one.
    pub fn ready_made(tool: Tool) -> Result<Option<PathBuf>> {
        Ok(Search::from_environment()?.choose(tool, || false)?.program)
    }

    /// Returns whether an earlier run has compiled a tool.
    pub fn has_compiled(tool: Tool) -> bool {
        build::is_cached(tool)
    }

    /// Prints where each of `wanted` comes from, and returns those that come from source. Builds nothing.
    pub fn announce(wanted: &[Tool]) -> Result<Vec<Tool>> {
        let search = Search::from_environment()?;
        let mut from_source = Vec::new();
        for &tool in wanted {
            // A download that failed last time is cheaper to repeat than a build.
            let choice = search.choose(tool, || !build::is_cached(tool))?;
            choice.report.lines().for_each(build::log_progress);
            if choice.program.is_none() {
                build::log_progress(&format!("{tool} from source"));
                from_source.push(tool);
            }
        }
        Ok(from_source)
    }

    /// Returns the path of a tool, or fails when it was not among the wanted ones.
    pub fn path(&self, tool: Tool) -> Result<&Path> {
        let path = self.paths.get(&tool);
        path.map(PathBuf::as_path)
            .with_context(|| format!("{tool} was not asked for"))
    }

    /// Returns every tool with its path.
    pub fn iter(&self) -> impl Iterator<Item = (Tool, &Path)> {
        self.paths
            .iter()
            .map(|(tool, path)| (*tool, path.as_path()))
    }

    /// Returns the value of `PATH` that finds these tools first.
    pub fn search_path(&self) -> Result<OsString> {
        let mut folders: Vec<PathBuf> = self
            .paths
            .values()
            .filter_map(|path| path.parent())
            .map(Path::to_owned)
            .collect();
        folders.dedup();
        if let Some(inherited) = env::var_os("PATH") {
            folders.extend(env::split_paths(&inherited));
        }
        env::join_paths(folders).context("a folder of PATH has a colon in its name")
    }
}

/// Fails unless the installed Go can build these tools.
pub fn check_go(tools: &[Tool]) -> Result<()> {
    tools
        .iter()
        .try_for_each(|&tool| Recipe::of(tool).map(drop))
}

/// Returns `go vet` for a tool, with the flags of its build, so that no package is compiled again.
pub fn go_vet(tool: Tool) -> Result<Command> {
    let recipe = Recipe::of(tool)?;
    let mut command = recipe.go("vet");
    command.arg(recipe.package);
    Ok(command)
}

/// Returns the last lines of a log.
pub fn tail(text: &str, lines: usize) -> String {
    let all: Vec<&str> = text.lines().collect();
    all[all.len().saturating_sub(lines)..].join("\n")
}

/// Turns the outcome of a development command into its exit code, and prints an error on one line.
pub fn exit_code(outcome: Result<ExitCode>) -> ExitCode {
    outcome.unwrap_or_else(|error| {
        eprintln!("error: {error:#}");
        ExitCode::FAILURE
    })
}

/// Returns the cache directory, which has a subdirectory for each cache key.
fn cache_folder() -> Result<PathBuf> {
    let base = match env::var_os("XDG_CACHE_HOME").filter(|value| !value.is_empty()) {
        Some(folder) => PathBuf::from(folder),
        None => env::home_dir()
            .context("there is no home directory to keep the built tools in; set XDG_CACHE_HOME")?
            .join(".cache"),
    };
    let folder = base.join("gitops-reverser").join("controlplane");
    fs::create_dir_all(&folder).with_context(|| format!("cannot create {}", folder.display()))?;
    Ok(folder)
}

fn cache_key<'a>(parts: impl Iterator<Item = &'a str>) -> String {
    let mut key = Sha256::new();
    for part in parts {
        key.update(part.len().to_be_bytes());
        key.update(part);
    }
    let key = key.finalize();
    key[..8].iter().map(|byte| format!("{byte:02x}")).collect()
}

/// Locks a directory of the cache until the returned file is closed, which also happens when the process is killed.
fn lock(directory: &Path) -> Result<File> {
    let failed = || format!("cannot lock {}", directory.display());
    let file = File::create(directory.with_added_extension("lock")).with_context(failed)?;
    file.lock().with_context(failed)?;
    Ok(file)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_tool_is_found_by_its_name() {
        for tool in Tool::ALL {
            assert_eq!(tool.name().parse::<Tool>().unwrap(), tool);
        }
        let error = "docker".parse::<Tool>().unwrap_err().to_string();
        assert!(error.contains("kube-apiserver"), "{error}");
    }
}
