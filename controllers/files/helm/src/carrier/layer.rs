//! The layers of a release's values.

use std::sync::Arc;

use kustomize::change::marker;
use model::{FileTree, FolderPath, ReadError, RepoPath};
use serde_json::Value;
use yaml::{self, Step};

use super::repository::{Object, bytes, read};
use super::values_text::parse;
use super::{Release, Routed};
use crate::ChartSource;

#[derive(Clone)]
pub(super) struct Layer {
    pub(super) place: Place,
    /// A map, which is empty if the layer is absent or hidden.
    pub(super) value: Value,
}

#[derive(Clone)]
pub(super) enum Place {
    /// The `values.yaml` of a chart in Git.
    Defaults {
        path: RepoPath,
        is_writable: bool,
    },
    File(RepoPath),
    /// `valuesInline` of an entry of `helmCharts`.
    Entry {
        file: RepoPath,
        path: Vec<Step>,
    },
    /// A map in an object. It may be absent.
    Map(Field),
    /// A string of YAML in an object.
    Text(Field),
    /// The description of something that is never read.
    Hidden(String),
}

#[derive(Clone)]
pub(super) struct Field {
    pub(super) object: Arc<Object>,
    pub(super) path: Vec<Step>,
}

impl Field {
    pub(super) fn new(object: &Arc<Object>, keys: &[&str]) -> Self {
        let root = Self {
            object: Arc::clone(object),
            path: Vec::new(),
        };
        keys.iter().fold(root, |field, key| field.key(key))
    }

    pub(super) fn key(&self, key: &str) -> Self {
        self.below(Step::Key(key.to_owned()))
    }

    pub(super) fn below(&self, step: Step) -> Self {
        let mut field = self.clone();
        field.path.push(step);
        field
    }

    pub(super) fn get(&self) -> &Value {
        marker::at(&self.object.value, &self.path).unwrap_or(&Value::Null)
    }
}

impl Release {
    pub(super) fn add(&mut self, place: Place, value: &Value) {
        if !value.is_object() && !value.is_null() {
            self.refuse("its inline values are not a map", "write them as a map");
        }
        self.layers.push(Layer {
            place,
            value: value.as_object().cloned().unwrap_or_default().into(),
        });
    }

    pub(super) fn add_hidden(&mut self, description: String) {
        self.add(Place::Hidden(description), &Value::Null);
    }

    pub(super) fn add_text(&mut self, place: Place, description: &str, text: &str) {
        match parse(text).map(Option::unwrap_or_default) {
            Ok(value) if value["sops"].get("mac").is_some() => {
                self.add_hidden(format!("the encrypted {description}"));
            }
            Ok(value) => self.add(place, &value),
            Err(problem) => {
                self.refuse(&format!("{description} {problem}"), "make it one YAML map");
                self.add(place, &Value::Null);
            }
        }
    }

    pub(super) fn add_file(
        &mut self,
        tree: FileTree<'_>,
        path: &RepoPath,
    ) -> Result<(), ReadError> {
        match bytes(tree, path)?.as_deref().map(yaml::encoding::decode) {
            Some(Some(text)) => self.add_text(Place::File(path.clone()), path.as_str(), &text),
            Some(None) => self.refuse(&format!("{path} is not UTF-8"), "store the file as UTF-8"),
            None => self.refuse(
                &format!("{path} is missing, a link or too large"),
                "name a regular file of the repository",
            ),
        }
        Ok(())
    }

    /// Adds the `values.yaml` of a chart in Git.
    pub(super) fn add_defaults(
        &mut self,
        tree: FileTree<'_>,
        is_writable: bool,
    ) -> Result<(), ReadError> {
        if let Some(path) = self.chart_values_file()
            && let Some(Ok(value)) = read(tree, &path)?.as_deref().map(parse)
        {
            self.add(
                Place::Defaults { path, is_writable },
                &value.unwrap_or_default(),
            );
        }
        Ok(())
    }

    /// Whether a layer is a field of its HelmRelease or Application.
    pub(super) fn is_inline(&self, layer: &Layer) -> bool {
        match (&layer.place, &self.object) {
            (Place::Map(field) | Place::Text(field), Some(own)) => Arc::ptr_eq(&field.object, own),
            _ => false,
        }
    }

    /// Whether the planner can edit its HelmRelease or Application.
    pub fn has_own_document(&self) -> bool {
        self.object.as_ref().is_some_and(|object| object.is_own)
    }

    /// Whether it is an Application that a chart or a set gives, as Git renders that.
    pub fn is_generated(&self) -> bool {
        self.routed().is_some_and(|it| it.is_application())
    }

    pub fn routed(&self) -> Option<&Routed> {
        self.object.as_ref()?.routed.as_deref()
    }

    /// Returns the chart whose templates may be edited, if a commit of them is deployed.
    pub fn templates(&self) -> Option<(&FolderPath, ChartSource)> {
        match &self.chart {
            ChartSource::Git(_) if self.waits_for_chart_version => None,
            ChartSource::Git(chart) if self.replaces_defaults => {
                Some((chart, ChartSource::GitTemplates(chart.clone())))
            }
            ChartSource::Git(chart) => Some((chart, self.chart.clone())),
            _ => None,
        }
    }

    /// Returns the path of the `values.yaml` of a chart in Git.
    pub(super) fn chart_values_file(&self) -> Option<RepoPath> {
        match &self.chart {
            ChartSource::Git(chart) => chart.join("values.yaml").ok(),
            _ => None,
        }
    }
}

impl Layer {
    /// Returns the file that has the whole layer. Documents and patches may each give a part of a map.
    pub(super) fn file(&self) -> Option<&RepoPath> {
        match &self.place {
            Place::File(file) | Place::Defaults { path: file, .. } | Place::Entry { file, .. } => {
                Some(file)
            }
            Place::Text(field) => field.object.supplier_of(&field.path),
            Place::Map(_) | Place::Hidden(_) => None,
        }
    }
}

/// Where the value of a parameter is written.
#[derive(Clone)]
pub(super) enum ParameterPlace {
    Object(Field),
    /// An item of the list in the release's `.argocd-source-APP.yaml`.
    SourceFile {
        position: usize,
    },
}
