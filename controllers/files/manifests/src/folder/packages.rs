//! Recognizes Helm charts and Jsonnet, whose objects have no documents to edit.
//!
//! A chart is found whether or not its files are ignored, because ignoring `Chart.yaml` does not stop an applier from
//! running Helm. Only ignoring a whole subdirectory takes one out of the folder.

use std::collections::BTreeSet;
use std::iter::successors;

use model::{
    Actor, Content, FileChange, FileEntry, FileTree, Files, FolderPath, IssueKind, ReadError,
    Refusal, RepoPath,
};

use super::index::{AcceptedFolder, Folder};
use super::issue::folder_issue;
use super::role::Part;

const CHART_FILE: &str = "Chart.yaml";
/// The subdirectories of a chart from which Helm takes objects.
const CHART_DIRECTORIES: [&str; 3] = ["templates", "charts", "crds"];
/// The API group of Tanka's `spec.json`, which configures an environment and is never applied.
const TANKA_GROUP: &str = "tanka.dev";

/// The charts and Jsonnet files that concern a folder.
#[derive(Debug, Clone, Default)]
pub(super) struct Packages {
    /// The `Chart.yaml` files in the folder.
    charts: BTreeSet<RepoPath>,
    /// The nearest `Chart.yaml` above the folder whose chart takes objects from it.
    enclosing: Option<RepoPath>,
    jsonnet: BTreeSet<RepoPath>,
}

impl Packages {
    /// Applies the changes of a folder.
    pub(super) fn update(
        &mut self,
        tree: FileTree<'_>,
        folder: &FolderPath,
        changes: &[FileChange],
    ) -> Result<(), ReadError> {
        for FileChange { path, entry } in changes {
            let (set, is_member) = match path.file_name() {
                CHART_FILE => (&mut self.charts, is_chart_file(tree, path)?),
                name if is_jsonnet(name) => (&mut self.jsonnet, entry.is_some()),
                _ => continue,
            };
            if is_member {
                set.insert(path.clone());
            } else {
                set.remove(path);
            }
        }
        self.enclosing = None;
        for path in chart_files_from(folder).skip(1) {
            if is_read_by_chart(folder, &path.parent()) && is_chart_file(tree, &path)? {
                self.enclosing = Some(path);
                break;
            }
        }
        Ok(())
    }

    /// Returns the `Chart.yaml` of each chart that contains a file, innermost first.
    fn charts_of(&self, path: &RepoPath) -> Vec<&RepoPath> {
        let mut charts = Vec::new();
        if !self.charts.is_empty() {
            charts.extend(chart_files_from(&path.parent()).filter_map(|it| self.charts.get(&it)));
        }
        charts.extend(&self.enclosing);
        charts
    }

    fn is_template(&self, path: &RepoPath) -> bool {
        self.charts_of(path).iter().any(|chart| {
            let below = chart.parent().strip(path);
            below.is_some_and(|below| below.starts_with("templates/"))
        })
    }
}

/// Returns the paths that `Chart.yaml` would have in a directory and in each one above it.
fn chart_files_from(directory: &FolderPath) -> impl Iterator<Item = RepoPath> + use<> {
    let parent = |directory: &FolderPath| Some(directory.as_repo_path()?.parent());
    successors(Some(directory.clone()), parent).filter_map(|it| it.join(CHART_FILE).ok())
}

fn is_read_by_chart(folder: &FolderPath, chart: &FolderPath) -> bool {
    let below = folder.as_repo_path().and_then(|path| chart.strip(path));
    let first = below.and_then(|below| below.split('/').next());
    first.is_some_and(|name| CHART_DIRECTORIES.contains(&name))
}

/// Whether a `Chart.yaml` exists and is not the manifest of an object that happens to have this name.
fn is_chart_file(tree: FileTree<'_>, path: &RepoPath) -> Result<bool, ReadError> {
    let Some(FileEntry::Regular { content, .. }) = tree.files.get(path) else {
        return Ok(false);
    };
    let Content::Bytes(bytes) = tree.contents.read(content)? else {
        return Ok(false);
    };
    let values = yaml::values(&String::from_utf8_lossy(&bytes)).unwrap_or_default();
    Ok(!values.iter().any(|value| value["kind"].is_string()))
}

/// Whether a file is a Jsonnet program. Libraries make no objects, and dotfiles configure other tools.
fn is_jsonnet(name: &str) -> bool {
    name.ends_with(".jsonnet") && !name.starts_with('.')
}

impl Folder {
    /// Returns the files of the charts that are skipped.
    pub(super) fn skipped_chart_files(&self) -> Vec<RepoPath> {
        let charts = self.packages.charts.iter().map(RepoPath::parent);
        let is_chart = self.usage.accepts_charts && charts.clone().any(|it| it == self.path);
        let own = CHART_DIRECTORIES.iter().filter(|_| is_chart);
        let own = own.filter_map(|it| FolderPath::new(self.path.join(it).ok()?.as_str()).ok());
        let charts = charts.filter(|it| self.usage.skips_other_files && *it != self.path);
        let mut skipped = Vec::new();
        for directory in charts.chain(own) {
            let files = self
                .files
                .changes_since_below(&Files::default(), &directory);
            let files = files.into_iter().map(|it| it.path);
            skipped.extend(files.filter(|file| !self.is_applied_apart(file, &directory)));
        }
        skipped
    }

    /// Whether an applier takes a file from a subdirectory of a chart, as with an app of apps that keeps each
    /// application beside its templates.
    fn is_applied_apart(&self, file: &RepoPath, chart: &FolderPath) -> bool {
        let appliers = self.appliers.of_file(file);
        let mut paths = appliers
            .iter()
            .map(|(applier, _)| &applier.reach.build.path);
        paths.any(|path| path != chart && path.is_in(chart))
    }

    /// Returns the `Chart.yaml` of each chart that a file is part of, innermost first.
    fn charts_of(&self, file: &RepoPath) -> Vec<&RepoPath> {
        let mut charts = self.packages.charts_of(file);
        charts.retain(|chart| {
            !self.path.contains(chart) || !self.is_applied_apart(file, &chart.parent())
        });
        charts
    }

    /// Replaces the issues of a chart's files with one that names the chart, and refuses a folder that has a chart or
    /// Jsonnet and no manifests.
    pub(super) fn name_packages(&self, issues: &mut Vec<Refusal>) {
        let packages = &self.packages;
        let charts = packages
            .charts
            .iter()
            .filter(|_| !self.usage.accepts_charts);
        let charts = charts.chain(&packages.enclosing);
        let mut charts = charts.filter(|path| self.is_in_effect(path)).peekable();
        let jsonnet = self.jsonnet_file();
        if charts.peek().is_none() && jsonnet.is_none() {
            return;
        }
        let has_manifests = self.has_manifests();
        let mut named: BTreeSet<&RepoPath> = BTreeSet::new();
        if !has_manifests {
            named.extend(charts.filter_map(|path| self.outermost_chart(path)));
        }
        issues.retain(|issue| {
            let Some(path) = content_problem(issue) else {
                return true;
            };
            let may_hold_objects = self.may_hold_objects(path);
            let chart = self.outermost_chart(path).filter(|chart| {
                packages.is_template(path)
                    || !has_manifests
                    || (self.path.contains(chart) && !may_hold_objects)
            });
            named.extend(chart);
            // Ignoring a data file would only lead to the refusal of the folder as a whole.
            chart.is_none() && (has_manifests || may_hold_objects)
        });
        issues.extend(named.into_iter().map(|chart| self.chart_issue(chart)));
        issues.extend(jsonnet.filter(|_| !has_manifests).map(jsonnet_issue));
    }

    /// Returns the topmost Jsonnet program that no kustomization covers and that is not ignored.
    pub fn jsonnet_file(&self) -> Option<&RepoPath> {
        let files = self.packages.jsonnet.iter();
        let is_ignored = |path| self.path.strip(path).is_some_and(|it| self.is_hidden(it));
        let files = files.filter(|path| self.is_in_effect(path) && !is_ignored(path));
        files.min_by_key(|path| path.parts().count())
    }

    /// Whether an applier may act on a package's file: no kustomization takes precedence, and its directory is not ignored.
    fn is_in_effect(&self, path: &RepoPath) -> bool {
        let Some(below) = self.path.strip(path) else {
            return self.builds.graph().get(&self.path).is_none();
        };
        let directory = below.rsplit_once('/').map(|(directory, _)| directory);
        !self.is_governed(path) && !directory.is_some_and(|it| self.rules.is_ignored(it, true))
    }

    /// Returns the `Chart.yaml` of the outermost chart around a file, so that a subchart counts as part of its parent.
    fn outermost_chart(&self, path: &RepoPath) -> Option<&RepoPath> {
        let mut charts = self.charts_of(path).into_iter();
        charts.rfind(|chart| self.is_in_effect(chart))
    }

    /// Whether the folder is no chart itself and has a build, or a document that belongs to neither a chart nor Tanka.
    fn has_manifests(&self) -> bool {
        let mut charts = self.packages.charts.iter();
        if charts.any(|chart| chart.parent() == self.path && self.is_in_effect(chart)) {
            let mut documents = self.documents();
            return documents.any(|it| self.is_applied_apart(&it.path, &self.path));
        }
        let is_of_chart = |path: &RepoPath| {
            let mut charts = self.charts_of(path).into_iter();
            self.packages.is_template(path)
                || charts.any(|chart| self.path.contains(chart) && chart.parent() != self.path)
        };
        self.builds.graph().folders().next().is_some()
            || self
                .documents()
                .any(|it| it.group() != TANKA_GROUP && !is_of_chart(&it.path))
    }

    fn chart_issue(&self, chart: &RepoPath) -> Refusal {
        let directory = chart.parent();
        let subject = if !self.path.contains(chart) {
            format!("the folder is inside the Helm chart {directory}")
        } else if directory == self.path {
            "the folder is a Helm chart".to_owned()
        } else {
            format!("{directory} is a Helm chart")
        };
        folder_issue(
            IssueKind::HelmChart,
            chart,
            None,
            Actor::Author,
            format!("{subject}, and Helm values are edited only with spec.helm or --helm"),
            "change the chart's objects in its values, and point spec.path at plain manifests or a kustomization outside of it",
        )
    }
}

/// Returns the file of an issue that says that its content is not that of a manifest.
fn content_problem(issue: &Refusal) -> Option<&RepoPath> {
    let is_about_content = matches!(
        issue.issue?,
        IssueKind::NonKrmYaml
            | IssueKind::InvalidYaml
            | IssueKind::ImpureManagedFile
            | IssueKind::DuplicateIdentity
    );
    is_about_content.then_some(&issue.at.as_ref()?.path)
}

fn jsonnet_issue(path: &RepoPath) -> Refusal {
    folder_issue(
        IssueKind::Jsonnet,
        path,
        None,
        Actor::Author,
        "the folder has Jsonnet and no manifests, and Jsonnet is neither evaluated nor edited",
        "change its objects in the Jsonnet source, and point spec.path at plain manifests or a kustomization",
    )
}

impl<'a> AcceptedFolder<'a> {
    /// Whether a file is a template of a Helm chart that no kustomization lists as a resource.
    pub(crate) fn is_chart_template(&self, path: &RepoPath) -> bool {
        self.0.packages.is_template(path) && self.0.builds.part(path) == Part::Alone
    }

    /// Returns the `Chart.yaml` of the chart that a new file would become part of. A folder that is accepted inside a
    /// chart has manifests of its own, so something other than Helm applies it.
    pub(crate) fn chart_around(&self, path: &RepoPath) -> Option<&'a RepoPath> {
        let folder = self.0;
        let mut charts = folder.charts_of(path).into_iter();
        let chart = charts.rfind(|it| folder.path.contains(it) && folder.is_in_effect(it));
        chart.filter(|_| !folder.is_governed(path))
    }
}
