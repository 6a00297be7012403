//! Renders all that a parent deploys, with what its sets generate.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use kustomize::Cache;
use model::live_appliers::{ChartRelease, Parameters};
use model::{ApplierOwner, FileTree, Files, FolderPath, ReadError, RepoPath};
use serde_json::{Value, json};

use crate::expand::unknown::files_below;
use crate::expand::{Documents, clusters, sets, text};
use crate::index::{APPLICATION_SET, RESOURCE_SET};
use crate::spec::argocd::APPLICATION;
use crate::spec::flux::KUSTOMIZATION;
use crate::spec::type_of;
use crate::{ChartError, ChartRenderer, ChartRequest, OwnSources, Reach, name_of, read_text};

/// The applier, chart or set that deploys the document of a live applier, such as an app of apps.
#[derive(Clone)]
pub struct Parent {
    /// The parent itself. `None` for a set that was applied by hand, and for a chart whose applier is not live.
    pub(crate) live_applier: Option<ApplierOwner>,
    pub(crate) input: Input,
    pub(crate) sources: Arc<OwnSources>,
    /// The live Applications of each ApplicationSet.
    pub(crate) generated_by: Arc<BTreeMap<String, Vec<ApplierOwner>>>,
}

#[derive(Clone)]
pub(crate) enum Input {
    Builds {
        reaches: Vec<Arc<Reach>>,
        /// The appliers and sets in the output of these builds.
        cached_documents: Vec<Documents>,
        /// The files from which `cached_documents` were rendered.
        rendered_from: Files,
    },
    Chart(FolderPath, ChartRelease, Parameters),
    /// The file of a set that somebody has applied by hand. Only its generators read the branch.
    Set(RepoPath),
}

/// A document with its file.
type InFile = (Option<RepoPath>, Value);

/// The output of a parent. Not `Debug`, because it may have passwords.
#[derive(Clone, Default)]
pub struct Given {
    pub objects: Vec<GivenObject>,
}

#[derive(Clone, PartialEq)]
pub struct GivenObject {
    pub value: Value,
    /// The file of its document or of its set's. For the output of a chart, that is its `Chart.yaml`.
    pub file: Option<RepoPath>,
    /// The position of the set that generates it.
    pub set: Option<usize>,
    pub generator_files: Vec<RepoPath>,
    /// Whether it is a set, and not all that it generates is known.
    pub is_inexact: bool,
    /// If a cluster generator gives it, the position of its element. That stands for one Application in each cluster.
    pub element: Option<usize>,
}

impl Given {
    /// Returns the position of an applier's document, if there is exactly one.
    pub fn position(&self, applier: &ApplierOwner) -> Option<usize> {
        let all = self.objects.iter().enumerate();
        let mut found = all.filter(|(_, it)| is_document_of(&it.value, applier));
        let (position, _) = found.next()?;
        found.next().is_none().then_some(position)
    }
}

fn is_document_of(object: &Value, applier: &ApplierOwner) -> bool {
    let metadata = &object["metadata"];
    let has_kind = match applier {
        ApplierOwner::Flux { namespace, .. } => {
            type_of(object) == KUSTOMIZATION
                && ["", namespace].contains(&text(&metadata["namespace"]))
        }
        ApplierOwner::ArgoCd { .. } => type_of(object) == APPLICATION,
        ApplierOwner::HelmRelease { .. } | ApplierOwner::Manager { .. } => false,
    };
    has_kind && metadata["name"] == name_of(applier)
}

impl Parent {
    pub fn chart(&self) -> Option<&FolderPath> {
        match &self.input {
            Input::Chart(chart, ..) => Some(chart),
            Input::Builds { .. } | Input::Set(_) => None,
        }
    }

    /// Returns the values files of a chart, lowest first and without its own.
    pub fn values_files(&self) -> &[RepoPath] {
        match &self.input {
            Input::Chart(_, release, _) => &release.values_files,
            Input::Builds { .. } | Input::Set(_) => &[],
        }
    }

    pub fn is_same(&self, other: &Self) -> bool {
        match (&self.input, &other.input) {
            (Input::Set(one), Input::Set(other)) => one == other,
            _ => self.live_applier.is_some() && self.live_applier == other.live_applier,
        }
    }

    /// Returns a chart without its live inline values, if it has any.
    pub fn without_inline_values(&self) -> Option<Self> {
        let Input::Chart(chart, release, Parameters(helm)) = &self.input else {
            return None;
        };
        let has_values = ["values", "valuesObject", "parameters"]
            .iter()
            .any(|key| !helm[key].is_null());
        has_values.then(|| Self {
            input: Input::Chart(chart.clone(), release.clone(), Parameters(json!({}))),
            ..self.clone()
        })
    }

    /// Whether a change of a file may change the documents that it deploys. Those of generators do not count.
    pub fn reads(&self, file: &RepoPath) -> bool {
        match &self.input {
            Input::Builds { reaches, .. } => reaches.iter().any(|it| it.reads_file(file)),
            Input::Chart(chart, release, _) => {
                chart.contains(file) || release.values_files.contains(file)
            }
            Input::Set(_) => false,
        }
    }

    /// Returns the existing files that the parent's render uses. Unlike [`reads`](Self::reads), this includes the file
    /// of a set that was applied by hand.
    pub fn inputs(&self, files: &Files) -> BTreeSet<RepoPath> {
        let mut inputs = BTreeSet::new();
        match &self.input {
            Input::Builds { reaches, .. } => {
                for reach in reaches {
                    inputs.extend(reach.inputs().cloned());
                    inputs.extend(reach.plain_files(files, &reach.build.path));
                }
            }
            Input::Chart(chart, release, _) => {
                inputs.extend(files_below(files, chart));
                inputs.extend(release.values_files.iter().cloned());
            }
            Input::Set(file) => inputs.extend([file.clone()]),
        }
        inputs.retain(|file| files.get(file).is_some());
        inputs
    }

    /// Returns an applier's document from the parent's cached render, with Flux's variables still as tokens.
    ///
    /// `None` if the parent is a chart or a set, if a file that it reads has changed since, or unless exactly one
    /// document matches.
    pub fn known_document(
        &self,
        applier: &ApplierOwner,
        files: &Files,
    ) -> Option<(&RepoPath, &Value)> {
        let Input::Builds {
            cached_documents,
            rendered_from,
            ..
        } = &self.input
        else {
            return None;
        };
        if files
            .changes_since(rendered_from)
            .iter()
            .any(|it| self.reads(&it.path))
        {
            return None;
        }
        let all = cached_documents.iter().flat_map(|it| it.iter());
        let mut found = all.filter(|it| is_document_of(&it.object, applier));
        let document = found.next().filter(|_| found.next().is_none())?;
        Some((document.file.as_ref()?, &document.object))
    }

    /// Renders it. Flux's variables stay as tokens.
    ///
    /// # Errors
    /// Fails if a file cannot be read. The inner error says why there is no render.
    pub fn render(
        &self,
        tree: FileTree<'_>,
        helm: Option<&mut dyn ChartRenderer>,
        cache: &mut Cache,
    ) -> Result<Result<Given, ChartError>, ReadError> {
        let documents = match self.documents(tree, helm, cache)? {
            Ok(documents) => documents,
            Err(error) => return Ok(Err(error)),
        };
        let mut objects = Vec::from_iter(documents.into_iter().map(|(file, value)| GivenObject {
            value,
            file,
            set: None,
            generator_files: Vec::new(),
            is_inexact: false,
            element: None,
        }));

        for position in 0..objects.len() {
            let set = &mut objects[position];
            let expansion = match type_of(&set.value) {
                APPLICATION_SET => sets::of_application_set(&set.value, tree, &self.sources)?,
                RESOURCE_SET => sets::of_resource_set(&set.value),
                _ => continue,
            };
            let live = self.generated_by.get(text(&set.value["metadata"]["name"]));
            let instances = live.and_then(|it| clusters::instances(&set.value, &expansion, it));
            set.is_inexact = instances.is_none() && !expansion.is_exact();

            let file = set.file.clone();
            let as_expanded = || Vec::from_iter(expansion.objects.into_iter().map(|it| (it, None)));
            objects.extend(instances.unwrap_or_else(as_expanded).into_iter().map(
                |(it, element)| GivenObject {
                    value: it.object,
                    file: file.clone(),
                    set: Some(position),
                    generator_files: it.files,
                    is_inexact: false,
                    element,
                },
            ));
        }

        Ok(Ok(Given { objects }))
    }

    fn documents(
        &self,
        tree: FileTree<'_>,
        helm: Option<&mut dyn ChartRenderer>,
        cache: &mut Cache,
    ) -> Result<Result<Vec<InFile>, ChartError>, ReadError> {
        let failed = |message: String| ChartError {
            message,
            is_transient: false,
        };
        let parsed = |file: Option<RepoPath>, text: &str| {
            let values = yaml::values(text).map_err(|_| failed("it is not valid YAML".to_owned()));
            let objects = values?.into_iter().filter(|it| !it.is_null());
            Ok(objects.map(|it| (file.clone(), it)).collect())
        };

        Ok(match (&self.input, helm) {
            (Input::Set(file), _) => parsed(
                Some(file.clone()),
                &read_text(tree, file)?.unwrap_or_default(),
            ),
            (Input::Chart(..), None) => Err(failed(
                "charts are rendered only where Helm values are edited".to_owned(),
            )),
            (Input::Chart(chart, release, Parameters(inline)), Some(helm)) => {
                let output = ChartRequest::of(tree, chart, release, inline)?.render(tree, helm)?;
                output.and_then(|text| parsed(chart.join("Chart.yaml").ok(), &text))
            }
            (Input::Builds { reaches, .. }, _) => {
                let mut documents = Vec::new();
                for known in reaches {
                    let reach = Reach::of(tree, known.build.clone(), &mut Cache::default())?;
                    let Some(output) = reach.render_whole(tree, cache) else {
                        return Ok(Err(failed(format!("{} cannot be built", reach.build.path))));
                    };
                    let objects = output.objects();
                    documents.extend(objects.map(|(from, it)| (from.map(|it| it.file), it)));
                }
                Ok(documents)
            }
        })
    }
}
