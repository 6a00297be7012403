//! Prepares charts and runs the `helm` program, for [`helm::Program`].
//!
//! `files` reads a chart into memory, `dependencies` completes it, `download` pulls what is missing, and `inspect`
//! describes it. Helm renders a private copy in a `scratch` directory, with the `input` of a request and within the
//! limits of `process`. `stored` decodes release Secrets.

mod dependencies;
mod download;
#[cfg(test)]
mod download_tests;
mod files;
mod input;
mod inspect;
mod process;
mod scratch;
mod stored;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::{env, fs, io};

use helm::{Chart, ChartSource, Failure, Program, ReleaseName, RenderRequest};
use model::{FileTree, IssueKind};
use serde_json::Value;
use sha2::{Digest, Sha256};

use self::files::{ChartFiles, Location};
use self::process::Helm;
use self::scratch::Scratch;

pub use scratch::clean_up;
pub use stored::{StoredRelease, decode_release};

const CACHE_BYTES: usize = 64 << 20;
/// Helm renders in reverse order of names, so this runs before most templates that change `.Values`.
const VALUES_TEMPLATE: &str = "chart/templates/zz-gitops-reverser";

/// How charts are found and rendered.
#[derive(Debug, Clone, Default)]
pub struct Settings {
    /// Defaults to `helm` from `PATH`.
    pub program: Option<PathBuf>,
    pub kube_version: Option<String>,
    pub api_versions: Vec<String>,
    /// Directories and archives that replace the source of a release, by `[NAMESPACE/]NAME`.
    pub charts: BTreeMap<String, PathBuf>,
    pub may_download: bool,
    /// The root of the repository on disk. Without it, charts in Git are read from the tree.
    pub working_copy: Option<PathBuf>,
}

/// Runs Helm for one state of a repository, and caches charts and renders.
pub struct Runner {
    settings: Settings,
    helm: Helm,
    /// By origin, and whether the layers replace `values.yaml`.
    loaded: BTreeMap<(Origin, bool), Result<Arc<Chart>, Failure>>,
    /// By the chart's digest.
    copies: BTreeMap<String, ChartCopy>,
    renders: BTreeMap<String, String>,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Origin {
    Named(PathBuf),
    Carrier(ChartSource),
}

struct ChartCopy {
    directory: Scratch,
    lacks_defaults: bool,
    skips_schemas: bool,
}

impl Runner {
    /// Creates a runner. Nothing runs until a chart is needed.
    pub fn new(settings: Settings) -> Self {
        Self {
            helm: Helm::new(settings.program.clone()),
            settings,
            loaded: BTreeMap::new(),
            copies: BTreeMap::new(),
            renders: BTreeMap::new(),
        }
    }

    fn read(&self, origin: &Origin, tree: FileTree<'_>) -> Result<ChartFiles, Failure> {
        let pull = |repository: &str, name: &str, version: Option<&str>| {
            let remote = download::Remote {
                repository,
                name,
                version,
            };
            if !self.settings.may_download {
                return Err(unavailable(format!(
                    "{remote} is needed, and this command downloads nothing"
                )));
            }
            remote.pull(&self.helm)
        };
        let location = match origin {
            Origin::Named(path) => Location::Disk {
                path: path.clone(),
                root: None,
            },
            Origin::Carrier(ChartSource::Git(folder) | ChartSource::GitTemplates(folder)) => {
                match &self.settings.working_copy {
                    Some(root) => Location::Disk {
                        path: root.join(folder.as_str()),
                        root: Some(root),
                    },
                    None => Location::Tree(tree, folder.as_str().to_owned()),
                }
            }
            Origin::Carrier(ChartSource::Remote {
                repository,
                name,
                version,
            }) => {
                let archive = pull(repository, name, version.as_deref())?;
                return ChartFiles::unpack(&archive[..]).map_err(|error| unreadable(name, &error));
            }
            Origin::Carrier(ChartSource::Unknown(reason)) => {
                return Err(unavailable(reason.clone()));
            }
        };
        dependencies::complete(&location, &pull, 0)
    }

    fn prepare(
        &mut self,
        mut files: ChartFiles,
        lacks_defaults: bool,
    ) -> Result<Arc<Chart>, Failure> {
        if lacks_defaults {
            let replaced = files.add("values.yaml", &b"# Replaced by the lowest layer.\n"[..]);
            replaced.map_err(|error| unreadable(&files.name(), &error))?;
        }
        let found = inspect::inspect(&files).map_err(|error| unreadable(&files.name(), &error))?;
        if !self.copies.contains_key(&found.chart.digest) {
            let directory = Scratch::new()?;
            // The values files of releases often lie in the chart, and may have passwords.
            let reads_files = found
                .chart
                .templates
                .iter()
                .any(|it| it.1.contains(".Files"));
            let is_needed = |path: &str| {
                reads_files
                    || path.contains('/')
                    || matches!(path, "values.yaml" | "values.schema.json")
                    || !["values", "secrets"].iter().any(|it| path.starts_with(it))
            };
            for (path, bytes) in files.iter().filter(|it| is_needed(it.0)) {
                directory.write(&format!("chart/{path}"), bytes)?;
            }
            let copy = ChartCopy {
                directory,
                lacks_defaults,
                skips_schemas: found.skips_schemas,
            };
            self.copies.insert(found.chart.digest.clone(), copy);
        }
        Ok(Arc::new(found.chart))
    }

    fn template(
        &self,
        copy: &ChartCopy,
        request: &RenderRequest<'_>,
        values: &Value,
    ) -> Result<String, Failure> {
        let mut command = self.helm.command()?;
        // The rest of the environment stays, for version managers. Templates cannot read it.
        for (name, _) in env::vars_os() {
            if name.to_string_lossy().starts_with("HELM_") {
                command.env_remove(name);
            }
        }
        for name in [
            "KUBECONFIG",
            "HELM_CONFIG_HOME",
            "HELM_CACHE_HOME",
            "HELM_DATA_HOME",
        ] {
            command.env(name, copy.directory.path(name));
        }
        command
            .args(["template", "--skip-tests", "--include-crds", "--values=-"])
            .arg(format!("--namespace={}", request.release.namespace))
            .args(copy.skips_schemas.then_some("--skip-schema-validation"))
            .args(
                self.settings
                    .kube_version
                    .iter()
                    .map(|it| format!("--kube-version={it}")),
            )
            .args(
                self.settings
                    .api_versions
                    .chunks(100)
                    .map(|it| format!("--api-versions={}", it.join(","))),
            )
            .args(request.values.parameters.iter().map(input::argument))
            .args(["--", &request.release.name])
            .arg(copy.directory.path("chart"));
        if request.prints_values {
            copy.directory
                .write(VALUES_TEMPLATE, b"effectiveValues: {{ toJson .Values }}\n")?;
        }
        let output = process::run(command, input::text(values), &process::RENDER);
        if request.prints_values {
            fs::remove_file(copy.directory.path(VALUES_TEMPLATE)).map_err(scratch::failure)?;
        }
        output
    }
}

impl Program for Runner {
    fn load(
        &mut self,
        release: &ReleaseName,
        source: &ChartSource,
        tree: FileTree<'_>,
    ) -> Result<Arc<Chart>, Failure> {
        let names = [
            &format!("{}/{}", release.namespace, release.name),
            &release.name,
        ];
        let origin = match names
            .into_iter()
            .find_map(|name| self.settings.charts.get(name))
        {
            Some(path) => Origin::Named(path.clone()),
            None => Origin::Carrier(source.clone()),
        };
        let lacks_defaults = matches!(source, ChartSource::GitTemplates(_));
        let key = (origin, lacks_defaults);
        if let Some(known) = self.loaded.get(&key) {
            return known.clone();
        }
        let chart = self
            .read(&key.0, tree)
            .and_then(|files| self.prepare(files, lacks_defaults));
        self.loaded.insert(key, chart.clone());
        chart
    }

    fn render(&mut self, chart: &Chart, request: &RenderRequest<'_>) -> Result<String, Failure> {
        let Some(copy) = self.copies.get(&chart.digest) else {
            return Err(unavailable(format!(
                "the chart {} is not loaded",
                chart.name
            )));
        };
        let values = if copy.lacks_defaults {
            input::over_defaults(chart, request.values)
        } else {
            request.values.merged()
        };
        let parameters: Vec<_> = request
            .values
            .parameters
            .iter()
            .map(input::argument)
            .collect();
        let inputs = format!(
            "{} {:?} {parameters:?} {values}",
            chart.digest, request.release
        );
        let key = digest([inputs.as_bytes()]);
        if let Some(known) = self.renders.get(&key).filter(|_| !request.prints_values) {
            return Ok(known.clone());
        }
        let output = self
            .template(copy, request, &values)
            .map_err(|failure| Failure {
                message: format!(
                    "cannot render the chart {}: {}",
                    chart.name, failure.message
                ),
                ..failure
            })?;
        if self.renders.values().map(String::len).sum::<usize>() > CACHE_BYTES {
            self.renders.clear();
        }
        if !request.prints_values {
            self.renders.insert(key, output.clone());
        }
        Ok(output)
    }
}

fn digest<'a>(parts: impl IntoIterator<Item = &'a [u8]>) -> String {
    let mut hash = Sha256::new();
    for part in parts {
        hash.update(part.len().to_be_bytes());
        hash.update(part);
    }
    hash.finalize()
        .iter()
        .map(|byte| format!("{byte:02x}"))
        .collect()
}

fn unavailable(message: String) -> Failure {
    Failure {
        issue: IssueKind::HelmChartUnavailable,
        message,
        remedy: "get the chart with `helm pull` or `helm package`, and name it with --helm-chart RELEASE=PATH".to_owned(),
        output: None,
    }
}

fn unreadable(chart: &str, error: &io::Error) -> Failure {
    unavailable(format!("cannot read the chart {chart}: {error}"))
}

fn render_failed(message: String, remedy: &str) -> Failure {
    Failure {
        issue: IssueKind::HelmRenderFailed,
        message,
        remedy: remedy.to_owned(),
        output: None,
    }
}
