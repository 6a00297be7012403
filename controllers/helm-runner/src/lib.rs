//! Prepares charts and runs the `helm` program, for [`helm::Program`].
//!
//! `files` reads a chart into memory, `dependencies` completes it, `download` pulls what is missing, and `inspect`
//! describes it. Helm renders a private copy in a `scratch` directory, with the `input` of a request and within the
//! limits of `process`. `renderer` caches the copies and renders. `stored` decodes release Secrets, and [`application`]
//! reads what Argo CD has deployed.

pub mod application;
mod dependencies;
mod download;
#[cfg(test)]
mod download_tests;
mod files;
mod input;
mod inspect;
mod process;
mod renderer;
mod scratch;
mod stored;

use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use helm::{Chart, ChartSource, Failure, Program, ReleaseName, RenderRequest};
use model::{FileTree, Files, FolderPath, IssueKind};
use sha2::{Digest, Sha256};

use self::files::{ChartFiles, Location};
use self::process::Helm;

pub use dependencies::{is_pinned, repositories_of};
pub use download::Remote;
pub use renderer::{Capabilities, Renderer};
pub use scratch::{Scratch, clean_up};
pub use stored::{StoredRelease, decode_release, revision_of};

/// How charts are found and rendered.
#[derive(Debug, Clone, Default)]
pub struct Settings {
    /// Defaults to `helm` from `PATH`.
    pub program: Option<PathBuf>,
    pub capabilities: Capabilities,
    /// Directories and archives that replace the source of a release, by `[NAMESPACE/]NAME`.
    pub charts: BTreeMap<String, PathBuf>,
    pub may_download: bool,
    /// The root of the repository on disk. Without it, charts in Git are read from the tree.
    pub working_copy: Option<PathBuf>,
}

/// Runs Helm for one state of a repository, and caches charts and renders.
pub struct Runner {
    settings: Settings,
    renderer: Renderer,
    /// By origin, and whether the layers replace `values.yaml`.
    loaded: BTreeMap<(Origin, bool), Result<Arc<Chart>, Failure>>,
    /// The files with which each chart in Git was first asked for, and so is loaded.
    first_files: BTreeMap<FolderPath, Files>,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Origin {
    Named(PathBuf),
    Carrier(ChartSource),
}

impl Runner {
    /// Creates a runner. Nothing runs until a chart is needed.
    pub fn new(settings: Settings) -> Self {
        Self {
            renderer: Renderer::new(Helm::new(settings.program.clone(), false)),
            settings,
            loaded: BTreeMap::new(),
            first_files: BTreeMap::new(),
        }
    }

    /// With `is_edited`, a chart in Git is read from the tree, and not from the working copy.
    fn read(
        &self,
        origin: &Origin,
        tree: FileTree<'_>,
        is_edited: bool,
    ) -> Result<ChartFiles, Failure> {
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
            remote.pull(&self.renderer.helm)
        };

        let location = match origin {
            Origin::Named(path) => Location::Disk {
                path: path.clone(),
                root: None,
            },
            Origin::Carrier(ChartSource::Git(folder) | ChartSource::GitTemplates(folder)) => {
                match self.settings.working_copy.as_ref().filter(|_| !is_edited) {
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
            Origin::Carrier(ChartSource::OtherRepository(chart)) => {
                return Err(unavailable(format!("it is on {}", chart.place)));
            }
            Origin::Carrier(ChartSource::Unknown(reason)) => {
                return Err(unavailable(reason.clone()));
            }
        };
        dependencies::complete(&location, &pull, 0)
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
        if let ChartSource::Git(folder) | ChartSource::GitTemplates(folder) = source {
            let first = self.first_files.entry(folder.clone());
            first.or_insert_with(|| tree.files.clone());
        }
        let lacks_defaults = matches!(source, ChartSource::GitTemplates(_));
        let key = (origin, lacks_defaults);
        if let Some(known) = self.loaded.get(&key) {
            return known.clone();
        }
        let chart = self
            .read(&key.0, tree, false)
            .and_then(|files| self.renderer.prepare(files, lacks_defaults))
            .map_err(for_good);
        self.loaded.insert(key, chart.clone());
        chart
    }

    fn load_from(
        &mut self,
        release: &ReleaseName,
        source: &ChartSource,
        tree: FileTree<'_>,
    ) -> Result<Arc<Chart>, Failure> {
        let (ChartSource::Git(folder) | ChartSource::GitTemplates(folder)) = source else {
            return self.load(release, source, tree);
        };
        let first = self.first_files.get(folder);
        if first.is_none_or(|it| tree.files.changes_since_below(it, folder).is_empty()) {
            return self.load(release, source, tree);
        }
        let lacks_defaults = matches!(source, ChartSource::GitTemplates(_));
        let files = self.read(&Origin::Carrier(source.clone()), tree, true);
        let chart = files.and_then(|files| self.renderer.prepare(files, lacks_defaults));
        chart.map_err(for_good)
    }

    fn render(&mut self, chart: &Chart, request: &RenderRequest<'_>) -> Result<String, Failure> {
        self.renderer
            .render(chart, request, &self.settings.capabilities)
            .map_err(for_good)
    }
}

/// Returns the archive of a chart in a tree, with its dependencies.
///
/// # Errors
/// Fails if the chart or a dependency cannot be had, or exceeds a limit.
pub fn package(
    tree: FileTree<'_>,
    path: &str,
    pull: &dependencies::Pull<'_>,
) -> Result<Vec<u8>, Failure> {
    let files = dependencies::complete(&Location::Tree(tree, path.to_owned()), pull, 0)?;
    files.pack().map_err(|error| unreadable(path, &error))
}

/// A command tries nothing again.
fn for_good(failure: Failure) -> Failure {
    Failure {
        issue: match failure.issue {
            IssueKind::HelmTimeLimit => IssueKind::HelmRenderFailed,
            other => other,
        },
        is_transient: false,
        ..failure
    }
}

fn digest<'a>(parts: impl IntoIterator<Item = &'a [u8]>) -> String {
    let mut hash = Sha256::new();
    for part in parts {
        hash.update(part.len().to_be_bytes());
        hash.update(part);
    }
    hex::encode(hash.finalize())
}

fn unavailable(message: String) -> Failure {
    Failure {
        issue: IssueKind::HelmChartUnavailable,
        is_transient: false,
        message,
        remedy: "get the chart with `helm pull` or `helm package`, and name it with --helm-chart RELEASE=PATH".to_owned(),
        output: None,
    }
}

fn unreadable(chart: &str, error: &io::Error) -> Failure {
    unavailable(format!("cannot read the chart {chart}: {error}"))
}

/// Marks a failure that is not the chart's, and so may pass.
fn of_machine(failure: Failure) -> Failure {
    Failure {
        is_transient: true,
        ..failure
    }
}

fn render_failed(message: String, remedy: &str) -> Failure {
    Failure {
        issue: IssueKind::HelmRenderFailed,
        is_transient: false,
        message,
        remedy: remedy.to_owned(),
        output: None,
    }
}
