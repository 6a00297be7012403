//! The build recipe of each tool: Go module, package, flags and cache key.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result};

use super::Tool;
use super::go::{Go, wanted_version};

/// Leaves out symbols and debug information, which halves the programs.
const STRIP: &str = "-s -w";

/// The source of a [`Tool`].
struct Source {
    /// The directory of the module below `tests`.
    module: &'static str,
    package: &'static str,
    /// The file that pins the versions, `go.mod` unless two sets of versions build one code.
    versions: &'static str,
    /// The files of the module that hold code.
    code: &'static [&'static str],
    /// Go build tags. Setting any also enables cgo.
    tags: Option<&'static str>,
}

fn source(tool: Tool) -> Source {
    let pinned = |module, package| Source {
        module,
        package,
        versions: "go.mod",
        code: &[],
        tags: None,
    };
    let ours = |module, versions, code| Source {
        module,
        package: ".",
        versions,
        code,
        tags: None,
    };
    match tool {
        Tool::Etcd => pinned("controlplane/etcd", "go.etcd.io/etcd/server/v3"),
        Tool::KubeApiserver => pinned(KUBERNETES, "k8s.io/kubernetes/cmd/kube-apiserver"),
        Tool::Kubectl => pinned(KUBERNETES, "k8s.io/kubernetes/cmd/kubectl"),
        Tool::KubeControllerManager => {
            pinned(KUBERNETES, "k8s.io/kubernetes/cmd/kube-controller-manager")
        }
        Tool::Helm => pinned("controlplane/helm", "helm.sh/helm/v4/cmd/helm"),
        Tool::Helm3 => pinned("controlplane/helm-3", "helm.sh/helm/v3/cmd/helm"),
        Tool::Kustomize => pinned(
            "controlplane/kustomize",
            "sigs.k8s.io/kustomize/kustomize/v5",
        ),
        Tool::Sops => pinned("controlplane/sops", "github.com/getsops/sops/v3/cmd/sops"),
        Tool::Gitea => Source {
            // Its database, which is C code.
            tags: Some("sqlite,sqlite_unlock_notify"),
            ..pinned("controlplane/gitea", "code.gitea.io/gitea")
        },
        Tool::SourceController => pinned(
            "controlplane/flux-source",
            "github.com/fluxcd/source-controller",
        ),
        Tool::KustomizeController => pinned(
            "controlplane/flux-kustomize",
            "github.com/fluxcd/kustomize-controller",
        ),
        Tool::HelmController => pinned(
            "controlplane/flux-helm",
            "github.com/fluxcd/helm-controller",
        ),
        Tool::ArgoCd => pinned("controlplane/argocd", "github.com/argoproj/argo-cd/v3/cmd"),
        Tool::Actionlint => pinned(
            "controlplane/actionlint",
            "github.com/rhysd/actionlint/cmd/actionlint",
        ),
        Tool::YamlOracle => ours("oracle", "go.mod", &["main.go"]),
        Tool::KustomizeOracle => ours(KUSTOMIZE_ORACLE, "go.mod", KUSTOMIZE_ORACLE_CODE),
        Tool::KustomizeOracle55 => ours(KUSTOMIZE_ORACLE, "5.5.mod", KUSTOMIZE_ORACLE_CODE),
        Tool::TemplateOracle => ours("oracle/template", "go.mod", &["main.go"]),
        Tool::Informer => Source {
            code: &["informer/main.go"],
            ..pinned(KUBERNETES, "./informer")
        },
    }
}

const KUBERNETES: &str = "controlplane/kubernetes";
const KUSTOMIZE_ORACLE: &str = "oracle/kustomize";
const KUSTOMIZE_ORACLE_CODE: &[&str] = &["main.go", "schema.go"];

/// All inputs of a build.
#[derive(Debug)]
pub(super) struct Recipe {
    /// The directory of the Go module.
    pub(super) folder: PathBuf,
    flags: Vec<String>,
    pub(super) link_flags: String,
    /// Whether cgo is enabled.
    cgo: bool,
    /// The value of `GOEXPERIMENT`.
    experiment: Option<&'static str>,
    /// The package, which is also the name of its module where a test asks for that.
    pub(super) package: &'static str,
    /// The name of the directory in the cache.
    pub(super) cache_name: String,
}

impl Recipe {
    pub(super) fn of(tool: Tool) -> Result<Self> {
        let source = source(tool);
        let folder = tests_folder().join(source.module);
        let versions = folder.join(source.versions);
        let go_mod = read(&versions)?;
        let go_sum = read(&versions.with_extension("sum"))?;
        let go = Go::find(&folder, wanted_version(&go_mod)?)?;
        let link_flags = link_flags(&go_mod)?;

        let mut flags = vec![
            "-trimpath".to_owned(),
            format!("-gcflags=all={}", compiler_flags(tool)),
            format!("-modfile={}", source.versions),
        ];
        flags.extend(source.tags.map(|tags| format!("-tags={tags}")));
        let code: Vec<String> = source
            .code
            .iter()
            .map(|file| read(&folder.join(file)))
            .collect::<Result<_>>()?;
        let parts = [go_mod, go_sum, go.version, go.platform, link_flags.clone()];
        let parts = parts.iter().chain(&flags).chain(&code).map(String::as_str);
        let key = crate::cache_key(parts.chain(experiment(tool)));
        let module = source.module.rsplit('/').next().unwrap_or_default();
        Ok(Self {
            folder,
            flags,
            link_flags,
            cgo: source.tags.is_some(),
            experiment: experiment(tool),
            package: source.package,
            cache_name: format!("{module}-{key}"),
        })
    }

    /// Returns `go VERB` with the build flags, in the module's directory.
    pub(super) fn go(&self, verb: &str) -> Command {
        let mut command = Command::new("go");
        command
            .arg(verb)
            .args(&self.flags)
            .env("CGO_ENABLED", if self.cgo { "1" } else { "0" })
            .env("GOWORK", "off")
            .env("GOEXPERIMENT", self.experiment.unwrap_or_default())
            // Trades the compiler's memory for CPU time.
            .env("GOGC", std::env::var_os("GOGC").unwrap_or("400".into()))
            .current_dir(&self.folder);
        command
    }
}

/// Leaves out the debug information that the linker would strip, and does not optimise large tools that run briefly.
fn compiler_flags(tool: Tool) -> &'static str {
    if matches!(tool, Tool::Helm | Tool::Helm3 | Tool::Sops) {
        "-dwarf=false -N -l"
    } else {
        "-dwarf=false"
    }
}

/// Gives kustomize the JSON encoder of its releases. That of Go 1.27 accepts mapping keys which they reject.
fn experiment(tool: Tool) -> Option<&'static str> {
    let is_kustomize = matches!(
        tool,
        Tool::Kustomize | Tool::KustomizeOracle | Tool::KustomizeOracle55
    );
    is_kustomize.then_some("nojsonv2")
}

fn tests_folder() -> PathBuf {
    crate::repository::root().join("tests")
}

fn read(path: &Path) -> Result<String> {
    fs::read_to_string(path).with_context(|| format!("cannot read {}", path.display()))
}

/// Kubernetes learns its version from the linker; without it, clients take the server for v0.0.0.
fn link_flags(go_mod: &str) -> Result<String> {
    let Some(version) = required_version(go_mod, "k8s.io/kubernetes") else {
        return Ok(STRIP.to_owned());
    };
    let mut numbers = version.trim_start_matches('v').split('.');
    let (Some(major), Some(minor)) = (numbers.next(), numbers.next()) else {
        anyhow::bail!("{version} is not a version of Kubernetes");
    };
    let variable =
        |name: &str, value: &str| format!(" -X k8s.io/component-base/version.{name}={value}");
    Ok([
        STRIP.to_owned(),
        variable("gitVersion", version),
        variable("gitMajor", major),
        variable("gitMinor", minor),
    ]
    .concat())
}

/// Finds the version that a go.mod file requires of a module.
fn required_version<'a>(go_mod: &'a str, module: &str) -> Option<&'a str> {
    go_mod.lines().find_map(|line| {
        let mut words = line
            .trim()
            .trim_start_matches("require ")
            .split_whitespace();
        (words.next() == Some(module))
            .then(|| words.next())
            .flatten()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_version_of_kubernetes_comes_from_its_go_mod() {
        let go_mod = "module x\n\nrequire (\n\tk8s.io/kubernetes v1.36.3 // indirect\n)\n";
        let flags = link_flags(go_mod).unwrap();
        assert_eq!(
            flags,
            "-s -w -X k8s.io/component-base/version.gitVersion=v1.36.3 -X \
             k8s.io/component-base/version.gitMajor=1 -X k8s.io/component-base/version.gitMinor=36"
        );
    }

    #[test]
    fn other_modules_get_no_version() {
        assert_eq!(
            link_flags("module x\nrequire go.etcd.io/etcd v3.6.16\n").unwrap(),
            "-s -w"
        );
    }

    #[test]
    fn go_modules_use_only_pinned_versions() {
        for tool in Tool::ALL {
            let source = source(tool);
            let versions = tests_folder().join(source.module).join(source.versions);
            let go_mod = read(&versions).unwrap();
            for (directive, rest) in directives(&go_mod) {
                let allowed = match directive {
                    "module" | "go" | "tool" => true,
                    "require" => rest.contains(" v"),
                    "replace" => rest
                        .split_once(" => ")
                        .is_some_and(|(_, new)| is_pinned_module(new)),
                    _ => false,
                };
                assert!(allowed, "{tool}: {directive} {rest}");
            }
        }
    }

    /// Returns whether this is a module with a version, and not a directory of the machine.
    fn is_pinned_module(text: &str) -> bool {
        text.split_once(' ').is_some_and(|(module, version)| {
            !module.starts_with(['.', '/']) && version.starts_with('v')
        })
    }

    /// Reads each line of a go.mod file as a directive and its arguments, blocks taken apart.
    fn directives(go_mod: &str) -> Vec<(&str, &str)> {
        let mut block = None;
        let mut directives = Vec::new();
        for line in go_mod
            .lines()
            .map(str::trim)
            .filter(|line| !line.is_empty())
        {
            if let Some(name) = line.strip_suffix(" (") {
                block = Some(name);
            } else if line == ")" {
                block = None;
            } else {
                directives.push(match block {
                    Some(name) => (name, line),
                    None => line.split_once(' ').unwrap_or((line, "")),
                });
            }
        }
        directives
    }
}
