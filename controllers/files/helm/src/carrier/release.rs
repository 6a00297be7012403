//! A release, and the objects that belong to it.

use std::sync::Arc;

use model::{ApplierOwner, DesiredObject, FileTree, IssueKind, ReadError, RepoPath};
use serde_json::Value;

use super::layer::{Layer, ParameterPlace, Place};
use super::repository::Object;
use super::rewrite::Rewrite;
use super::{PlainRelease, text};
use crate::{Chart, ChartSource, Failure, Parameter, Program, ReleaseName, RenderRequest, Values};

/// Flux shortens a longer name with a hash.
const MAX_NAME_LENGTH: usize = 53;

/// A chart with its values. Not `Debug`, because values may hold passwords.
#[derive(Clone)]
pub struct Release {
    /// The namespace is empty if the files do not give it.
    pub name: ReleaseName,
    pub owner: Option<ApplierOwner>,
    /// Where its release Secrets are, if Helm installs it.
    pub storage_namespace: Option<String>,
    pub chart: ChartSource,
    /// The file of its document or `helmCharts` entry.
    pub file: Option<RepoPath>,
    /// The deployed values that Git does not give, or null.
    pub hidden: Value,
    /// The parameters of a live Application, which are part of `hidden`.
    pub live_parameters: Vec<Parameter>,
    pub options: crate::RenderOptions,
    pub post_renderers: routes::PostRenderers,
    pub(super) object: Option<Arc<Object>>,
    pub(super) sources: Arc<deployed::OwnSources>,
    /// Lowest first.
    pub(super) layers: Vec<Layer>,
    /// Whether the chart's own `values.yaml` is left out.
    pub(super) replaces_defaults: bool,
    /// Whether Flux reads the chart and its values files again only when the chart's version changes.
    pub(super) waits_for_chart_version: bool,
    /// Each with its place, if it can be written.
    pub(super) parameters: Vec<(Parameter, Option<ParameterPlace>)>,
    /// The `.argocd-source-APP.yaml` that has those parameters.
    pub(super) source_file: Option<RepoPath>,
    /// The paths that something unreadable sets above every layer, each with its description.
    pub(super) hidden_paths: Vec<(String, String)>,
    pub(super) rewrites: Vec<Rewrite>,
    /// The text that kustomizations put before the names of its objects.
    pub(super) name_prefix: String,
    /// The text that they put after those names.
    pub(super) name_suffix: String,
    /// Why no edit of it can be proven.
    pub(super) problem: Option<Failure>,
}

impl Release {
    pub(super) fn new(namespace: &str, name: &str, chart: ChartSource) -> Self {
        Self {
            name: ReleaseName {
                namespace: known(namespace),
                name: name.to_owned(),
            },
            owner: None,
            storage_namespace: None,
            chart,
            file: None,
            hidden: Value::Null,
            live_parameters: Vec::new(),
            options: crate::RenderOptions::default(),
            post_renderers: routes::PostRenderers::default(),
            object: None,
            sources: Arc::default(),
            layers: Vec::new(),
            replaces_defaults: false,
            waits_for_chart_version: false,
            parameters: Vec::new(),
            source_file: None,
            hidden_paths: Vec::new(),
            rewrites: Vec::new(),
            name_prefix: String::new(),
            name_suffix: String::new(),
            problem: None,
        }
    }

    pub(super) fn plain(plain: &PlainRelease, tree: FileTree<'_>) -> Result<Self, ReadError> {
        let mut release = Self::new(
            plain.namespace.as_deref().unwrap_or_default(),
            &plain.name,
            plain.chart.clone(),
        );
        release.storage_namespace = Some(release.name.namespace.clone());
        release.add_defaults(tree, plain.values_files.is_empty())?;
        for file in &plain.values_files {
            release.add_file(tree, file)?;
        }
        Ok(release)
    }

    pub(super) fn set_carrier(&mut self, object: &Arc<Object>, owner: ApplierOwner) {
        self.owner = Some(owner);
        self.file.clone_from(&object.file);
        self.object = Some(Arc::clone(object));
        if object.value.get("sops").is_some() {
            self.refuse("its document is encrypted", "make the change with sops");
        }
    }

    pub(super) fn refuse(&mut self, reason: &str, remedy: &str) {
        let message = format!(
            "the values of release {} cannot be edited: {reason}",
            self.name.name
        );
        self.problem.get_or_insert(not_writable(message, remedy));
    }

    /// Whether nothing, such as an invalid values file, keeps its render from being trusted.
    pub fn is_readable(&self) -> bool {
        self.problem.is_none()
    }

    /// Returns its values files.
    pub fn files(&self) -> Vec<&RepoPath> {
        let files = self.layers.iter().filter_map(|layer| match &layer.place {
            Place::File(path) | Place::Defaults { path, .. } => Some(path),
            Place::Entry { .. } | Place::Map(_) | Place::Text(_) | Place::Hidden(_) => None,
        });
        files.collect()
    }

    /// Whether a change of a file may change its render.
    pub fn reads(&self, path: &RepoPath) -> bool {
        let carriers = self.layers.iter().filter_map(|layer| match &layer.place {
            Place::Map(field) | Place::Text(field) => Some(&field.object),
            _ => None,
        });
        self.files().contains(&path)
            || self.file.as_ref() == Some(path)
            || carriers.chain(&self.object).any(|object| {
                object.inputs.contains(path)
                    || object
                        .file
                        .as_ref()
                        .is_some_and(|file| file.parent().contains(path))
            })
            || matches!(&self.chart, ChartSource::Git(chart) if chart.contains(path))
    }

    /// Whether both have the same chart source, values and post-renderers.
    pub fn has_inputs_of(&self, other: &Self) -> bool {
        self.chart == other.chart
            && self.post_renderers == other.post_renderers
            && self.values(true).without_hidden() == other.values(true).without_hidden()
    }

    /// Whether it is an entry of `helmCharts`, whose objects have no mark.
    pub fn is_inflated(&self) -> bool {
        self.owner.is_none() && self.file.is_some()
    }

    /// Whether this is the other release, possibly with other values.
    pub fn is(&self, other: &Self) -> bool {
        (&self.name, &self.owner, &self.file, &self.chart)
            == (&other.name, &other.owner, &other.file, &other.chart)
    }

    pub(super) fn is_named(&self, name: &ReleaseName) -> bool {
        self.name.name == name.name && ["", &name.namespace].contains(&self.name.namespace.as_str())
    }

    /// Whether an object's labels or annotations name this release.
    pub fn marks(&self, object: &DesiredObject) -> bool {
        self.is_marked_by(object.applier(), || {
            installed_as(object).is_some_and(|installed| self.is_named(&installed))
        })
    }

    /// Whether a deleted object, of which only the applier is known, may have been part of it.
    pub fn may_be_of(&self, applier: &ApplierOwner) -> bool {
        self.is_marked_by(Some(applier), || self.owner.is_none())
    }

    fn is_marked_by(&self, applier: Option<&ApplierOwner>, is_named: impl Fn() -> bool) -> bool {
        use ApplierOwner::{ArgoCd, HelmRelease, Manager};
        match (&self.owner, applier) {
            _ if self.is_inflated() => false,
            (
                Some(HelmRelease { namespace, name }),
                Some(HelmRelease {
                    namespace: live,
                    name: live_name,
                }),
            ) => name == live_name && (namespace.is_empty() || namespace == live),
            (Some(ArgoCd { instance }), Some(ArgoCd { instance: live })) => {
                let (namespace, name) = live.split_once('_').unwrap_or(("", live));
                name == instance
                    && self
                        .object
                        .as_ref()
                        .is_some_and(|object| object.is("Application", namespace, name))
            }
            (None, Some(ArgoCd { instance })) => *instance == self.name.name,
            (None | Some(HelmRelease { .. }), None | Some(Manager { .. }))
            | (None, Some(HelmRelease { .. })) => is_named(),
            _ => false,
        }
    }

    /// Returns its name, with what the files leave open taken from one of its objects.
    pub fn name_for(&self, object: &DesiredObject) -> ReleaseName {
        let mut name = self.name.clone();
        let installed = installed_as(object);
        if let Some(installed) = &installed
            && (name.name.len() > MAX_NAME_LENGTH || name.name.contains("${"))
        {
            name.name.clone_from(&installed.name);
        }
        if name.namespace.is_empty() {
            let own = object
                .id()
                .namespace
                .as_ref()
                .map_or("default", |namespace| namespace.as_str());
            name.namespace = installed.map_or(own.to_owned(), |installed| installed.namespace);
        }
        name
    }

    /// Returns the name that a rendered object has in the cluster.
    pub fn live_name(&self, manifest: &Value) -> String {
        [
            &self.name_prefix,
            text(&manifest["metadata"]["name"]),
            &self.name_suffix,
        ]
        .concat()
    }

    /// Names it in a message.
    pub fn title(&self) -> String {
        let place = self.file.as_ref().map(|file| format!(" in {file}"));
        format!("release {}{}", self.name.name, place.unwrap_or_default())
    }

    /// Returns one value for each layer. That of the chart's own file is empty unless it is asked for.
    pub(super) fn values(&self, has_defaults: bool) -> Values {
        let layers = self.layers.iter().map(|layer| match layer.place {
            Place::Defaults { .. } if !has_defaults => Value::Object(serde_json::Map::new()),
            _ => layer.value.clone(),
        });
        Values {
            layers: layers.collect(),
            hidden: self.hidden.clone(),
            parameters: self
                .parameters
                .iter()
                .map(|(parameter, _)| parameter.clone())
                .collect(),
        }
    }

    /// Gets its chart. One whose own values a search changes comes without them.
    ///
    /// # Errors
    /// Fails if the chart cannot be had.
    pub fn load(
        &self,
        program: &mut dyn Program,
        tree: FileTree<'_>,
        name: &ReleaseName,
        writes_defaults: bool,
    ) -> Result<Arc<Chart>, Failure> {
        program.select(self, name);
        match &self.chart {
            ChartSource::Git(path) if self.replaces_defaults || writes_defaults => {
                program.load(name, &ChartSource::GitTemplates(path.clone()), tree)
            }
            source => program.load(name, source, tree),
        }
    }

    /// Renders it as the files have it.
    ///
    /// # Errors
    /// Fails if the chart cannot be had or rendered.
    pub fn render(&self, program: &mut dyn Program, tree: FileTree<'_>) -> Result<String, Failure> {
        let mut name = self.name.clone();
        if name.namespace.is_empty() {
            name.namespace = "default".to_owned();
        }
        self.render_as(program, tree, &name)
    }

    /// Like [`render`](Self::render), with a name from [`name_for`](Self::name_for).
    ///
    /// # Errors
    /// Fails if the chart cannot be had or rendered.
    pub fn render_as(
        &self,
        program: &mut dyn Program,
        tree: FileTree<'_>,
        release: &ReleaseName,
    ) -> Result<String, Failure> {
        let output = self.render_chart(program, tree, release)?;
        crate::post_render(output, &self.post_renderers)
    }

    /// Like [`render_as`](Self::render_as), without our patches among its post-renderers.
    ///
    /// # Errors
    /// Fails if the chart cannot be had or rendered.
    pub fn render_chart(
        &self,
        program: &mut dyn Program,
        tree: FileTree<'_>,
        release: &ReleaseName,
    ) -> Result<String, Failure> {
        let chart = self.load(program, tree, release, false)?;
        self.render_loaded(program, &chart, release)
    }

    /// Like [`render_chart`](Self::render_chart), with a chart in Git as these files have it. Flux's artifact may be of
    /// another commit, so it is only the fallback if those cannot be loaded.
    ///
    /// # Errors
    /// Fails if the chart cannot be had or rendered.
    pub fn render_committed_chart(
        &self,
        program: &mut dyn Program,
        tree: FileTree<'_>,
        release: &ReleaseName,
    ) -> Result<String, Failure> {
        let source = match &self.chart {
            ChartSource::Git(_) if self.waits_for_chart_version => None,
            ChartSource::Git(path) if self.replaces_defaults => {
                Some(ChartSource::GitTemplates(path.clone()))
            }
            ChartSource::Git(_) => Some(self.chart.clone()),
            _ => None,
        };
        program.select(self, release);
        match source.and_then(|it| program.load_from(release, &it, tree).ok()) {
            Some(chart) => self.render_loaded(program, &chart, release),
            None => self.render_chart(program, tree, release),
        }
    }

    fn render_loaded(
        &self,
        program: &mut dyn Program,
        chart: &Chart,
        release: &ReleaseName,
    ) -> Result<String, Failure> {
        program.render(
            chart,
            &RenderRequest {
                release,
                values: &self.values(false),
                options: self.options,
                prints_values: false,
                is_as_in_git: true,
            },
        )
    }
}

/// Returns the release that Helm's annotations name.
pub fn installed_as(object: &DesiredObject) -> Option<ReleaseName> {
    let value = Value::Object(object.value());
    let read = |key: &str| {
        value["metadata"]["annotations"][key]
            .as_str()
            .map(str::to_owned)
    };
    Some(ReleaseName {
        namespace: read("meta.helm.sh/release-namespace")?,
        name: read("meta.helm.sh/release-name")?,
    })
}

/// Returns a namespace, or the empty one if the applier substitutes it.
pub(super) fn known(namespace: &str) -> String {
    if namespace.contains("${") {
        String::new()
    } else {
        namespace.to_owned()
    }
}

pub(super) fn not_writable(message: String, remedy: &str) -> Failure {
    Failure {
        issue: IssueKind::HelmValuesNotWritable,
        is_transient: false,
        message,
        remedy: remedy.to_owned(),
        output: None,
    }
}
