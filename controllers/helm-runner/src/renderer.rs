//! Renders private copies of charts. Copies and renders are cached by content, so commits and tenants can share them.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::{Arc, Weak};
use std::{env, fs};

use helm::{Chart, Failure, RenderRequest};
use model::{FileTree, FolderPath, ServedType};
use serde_json::Value;

use crate::dependencies::{self, Pull};
use crate::files::{ChartFiles, Location, check_limits};
use crate::process::{self, Helm};
use crate::scratch::{self, Scratch};
use crate::{digest, input, inspect, unavailable, unreadable};

const DISK_BYTES: u64 = 128 << 20;
const BLOCK_BYTES: usize = 4096;
const CACHE_BYTES: usize = 16 << 20;
const UNSHOWN: &str = "its error is not shown, because it may quote values that are not from Git";
/// Helm renders in reverse order of names, so this runs before most templates that change `.Values`.
const VALUES_TEMPLATE: &str = "chart/templates/zz-gitops-reverser";

/// What templates see as `.Capabilities`.
#[derive(Debug, Clone, Default, Hash)]
pub struct Capabilities {
    pub kube_version: Option<String>,
    pub api_versions: Vec<String>,
}

impl Capabilities {
    /// Returns those of a cluster.
    pub fn of(kube_version: String, types: &[ServedType]) -> Self {
        let mut all = BTreeSet::new();
        for served in types {
            let api_version = format!("{}/{}", served.type_id.group, served.version);
            let api_version = api_version.trim_start_matches('/');
            all.extend([
                api_version.to_owned(),
                format!("{api_version}/{}", served.kind),
            ]);
        }
        Self {
            kube_version: Some(kube_version),
            api_versions: all.into_iter().collect(),
        }
    }
}

/// Runs `helm template`.
pub struct Renderer {
    pub(crate) helm: Helm,
    /// By the chart's digest.
    copies: BTreeMap<String, ChartCopy>,
    renders: BTreeMap<String, String>,
}

struct ChartCopy {
    directory: Scratch,
    /// Alive while a plan uses it.
    chart: Weak<Chart>,
    size: u64,
    lacks_defaults: bool,
    skips_schemas: bool,
}

impl Renderer {
    pub(crate) fn new(helm: Helm) -> Self {
        Self {
            helm,
            copies: BTreeMap::new(),
            renders: BTreeMap::new(),
        }
    }

    /// Creates one for the templates of tenants: with tight limits, bounded disk use and no environment.
    pub fn confined(program: PathBuf) -> Self {
        scratch::remove_leftovers();
        Self::new(Helm::new(Some(program), true))
    }

    /// Prepares a packed chart. With `lacks_defaults`, the lowest layer replaces its `values.yaml`.
    ///
    /// # Errors
    /// Fails if it is no chart, or exceeds a limit.
    pub fn load_archive(
        &mut self,
        archive: &[u8],
        lacks_defaults: bool,
    ) -> Result<Arc<Chart>, Failure> {
        let files = ChartFiles::unpack(archive).map_err(|error| unreadable("archive", &error))?;
        self.prepare(files, lacks_defaults)
    }

    /// Prepares a packed chart as Argo CD does. It renders the extracted directory, to which `.helmignore` applies.
    ///
    /// # Errors
    /// Fails if it is no chart, or exceeds a limit.
    pub fn load_extracted(&mut self, archive: &[u8]) -> Result<Arc<Chart>, Failure> {
        let files = ChartFiles::extract(archive).map_err(|error| unreadable("archive", &error))?;
        self.prepare(files, false)
    }

    /// Prepares a chart in Git. `pull` returns the archive for a dependency's repository, name and version.
    ///
    /// # Errors
    /// Fails if it is no chart, exceeds a limit or lacks a dependency.
    pub fn load_folder(
        &mut self,
        tree: FileTree<'_>,
        folder: &FolderPath,
        pull: &Pull<'_>,
        lacks_defaults: bool,
    ) -> Result<Arc<Chart>, Failure> {
        let location = Location::Tree(tree, folder.as_str().to_owned());
        self.prepare(dependencies::complete(&location, pull, 0)?, lacks_defaults)
    }

    /// Removes unused copies first and then the largest, so that large charts only displace each other.
    fn make_room(&mut self, size: u64) {
        while self.copies.values().map(|copy| copy.size).sum::<u64>() + size > DISK_BYTES
            && let Some((digest, _)) = self
                .copies
                .iter()
                .min_by_key(|(_, copy)| (copy.chart.strong_count() > 0, Reverse(copy.size)))
        {
            let digest = digest.clone();
            self.copies.remove(&digest);
        }
    }

    pub(crate) fn prepare(
        &mut self,
        mut files: ChartFiles,
        lacks_defaults: bool,
    ) -> Result<Arc<Chart>, Failure> {
        if lacks_defaults {
            let replaced = files.add("values.yaml", &b"# Replaced by the lowest layer.\n"[..]);
            replaced.map_err(|error| unreadable(&files.name(), &error))?;
        }

        let found = inspect::inspect(&files).map_err(|error| unreadable(&files.name(), &error))?;
        let chart = Arc::new(found.chart);
        if let Some(copy) = self.copies.get_mut(&chart.digest) {
            let chart = copy.chart.upgrade().unwrap_or(chart);
            copy.chart = Arc::downgrade(&chart);
            return Ok(chart);
        }

        let sizes = files
            .iter()
            .map(|(path, bytes)| bytes.len() + BLOCK_BYTES * path.split('/').count());
        let size = (sizes.sum::<usize>() + 2 * BLOCK_BYTES) as u64;
        if self.helm.is_confined {
            check_limits(size, 0).map_err(|error| unreadable(&chart.name, &error))?;
            self.make_room(size);
        }

        let directory = Scratch::new()?;
        // The values files of releases often lie in the chart, and may have passwords.
        let reads_files = chart
            .templates
            .iter()
            .any(|template| template.text.contains(".Files"));
        let is_needed = |path: &str| {
            reads_files
                || path.contains('/')
                || matches!(path, "values.yaml" | "values.schema.json")
                || !["values", "secrets"]
                    .iter()
                    .any(|prefix| path.starts_with(prefix))
        };
        for (path, bytes) in files.iter().filter(|(path, _)| is_needed(path)) {
            directory.write(&format!("chart/{path}"), bytes)?;
        }

        let copy = ChartCopy {
            directory,
            chart: Arc::downgrade(&chart),
            size,
            lacks_defaults,
            skips_schemas: found.skips_schemas,
        };
        self.copies.insert(chart.digest.clone(), copy);
        Ok(chart)
    }

    fn template(
        &self,
        copy: &ChartCopy,
        request: &RenderRequest<'_>,
        values: &Value,
        capabilities: &Capabilities,
        must_stop: &dyn Fn() -> bool,
    ) -> Result<String, Failure> {
        let mut command = self.helm.command()?;
        // The rest of a command's environment stays, for version managers. Templates cannot read it.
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
            .args(["template", "--skip-tests", "--values=-"])
            .args((!request.options.skips_crds).then_some("--include-crds"))
            .arg(format!("--namespace={}", request.release.namespace))
            .args(
                (copy.skips_schemas || request.options.skips_schema)
                    .then_some("--skip-schema-validation"),
            )
            .args(
                capabilities
                    .kube_version
                    .iter()
                    .map(|version| format!("--kube-version={version}")),
            )
            .args(
                capabilities
                    .api_versions
                    .chunks(100)
                    .map(|versions| format!("--api-versions={}", versions.join(","))),
            )
            .args(request.values.arguments().map(input::argument))
            .args(["--", &request.release.name])
            .arg(copy.directory.path("chart"));

        if request.prints_values {
            copy.directory
                .write(VALUES_TEMPLATE, b"effectiveValues: {{ toJson .Values }}\n")?;
        }
        let output =
            process::run_until(command, input::text(values), self.helm.limits(), must_stop);
        if request.prints_values {
            fs::remove_file(copy.directory.path(VALUES_TEMPLATE)).map_err(scratch::failure)?;
        }
        output
    }

    /// Returns the output of `helm template`.
    ///
    /// # Errors
    /// Fails if Helm is missing, rejects the values or exceeds a limit.
    pub fn render(
        &mut self,
        chart: &Chart,
        request: &RenderRequest<'_>,
        capabilities: &Capabilities,
    ) -> Result<String, Failure> {
        self.render_until(chart, request, capabilities, &|| false)
    }

    /// Like [`render`](Self::render), but Helm's time is also up as soon as `must_stop` says so.
    ///
    /// # Errors
    /// Fails if Helm is missing, rejects the values or exceeds a limit.
    pub fn render_until(
        &mut self,
        chart: &Chart,
        request: &RenderRequest<'_>,
        capabilities: &Capabilities,
        must_stop: &dyn Fn() -> bool,
    ) -> Result<String, Failure> {
        let Some(copy) = self.copies.get(&chart.digest) else {
            return Err(Failure {
                is_transient: true,
                ..unavailable(format!(
                    "other charts have displaced the chart {}",
                    chart.name
                ))
            });
        };

        let values = if copy.lacks_defaults {
            input::over_defaults(chart, request.values)
        } else {
            request.values.merged()
        };
        let parameters: Vec<_> = request.values.arguments().map(input::argument).collect();
        let inputs = format!(
            "{} {:?} {capabilities:?} {parameters:?} {values}",
            chart.digest,
            (request.release, request.options)
        );
        let key = digest([inputs.as_bytes()]);
        if let Some(known) = self.renders.get(&key).filter(|_| !request.prints_values) {
            return Ok(known.clone());
        }

        let output = self
            .template(copy, request, &values, capabilities, must_stop)
            .map_err(|failure| Failure {
                message: format!(
                    "cannot render the chart {}: {}",
                    chart.name, failure.message
                ),
                output: failure.output.map(|error| {
                    if request.values.hidden.is_null() {
                        error
                    } else {
                        UNSHOWN.to_owned()
                    }
                }),
                ..failure
            })?;

        if self
            .renders
            .iter()
            .map(|(key, output)| key.len() + output.len())
            .sum::<usize>()
            > CACHE_BYTES
        {
            self.renders.clear();
        }
        if !request.prints_values {
            self.renders.insert(key, output.clone());
        }
        Ok(output)
    }
}
