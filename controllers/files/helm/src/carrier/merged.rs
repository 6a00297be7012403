//! Merges the values of a release from another version of its files, to see what some of their lines do.

use kustomize::change::marker;
use model::{FileTree, ReadError, RepoPath};
use serde_json::Value;
use yaml::Step;

use super::layer::{Field, Place};
use super::repository::{documents, read};
use super::values_text::parse;
use super::{Release, text};
use crate::{ChartSource, Values};

/// A field of an object that has a layer of values.
pub struct ValuesField<'r> {
    pub kind: &'r str,
    /// Empty if the files do not give it.
    pub namespace: &'r str,
    pub name: &'r str,
    /// The file of the object's document or generator. A live object has none.
    pub file: Option<&'r RepoPath>,
    path: &'r [Step],
}

impl<'r> ValuesField<'r> {
    fn new(field: &'r Field) -> Self {
        Self {
            kind: text(&field.object.value["kind"]),
            namespace: field.object.namespace(),
            name: field.object.name(),
            file: field.object.file.as_ref(),
            path: &field.path,
        }
    }

    /// Removes it from a version of its object.
    pub fn remove_from(&self, object: &mut Value) {
        super::write::put(object, self.path, None);
    }
}

impl Release {
    pub fn values_fields(&self) -> Vec<ValuesField<'_>> {
        let fields = self.layers.iter().filter_map(|layer| match &layer.place {
            Place::Map(field) | Place::Text(field) => Some(ValuesField::new(field)),
            _ => None,
        });
        fields.collect()
    }

    /// Returns the files that give its values, apart from the inputs of builds.
    pub fn inputs(&self) -> Vec<RepoPath> {
        let fields = self.values_fields().into_iter().filter_map(|it| it.file);
        let files = self.files().into_iter().chain(&self.file).chain(fields);
        let layers = self.layers.iter().filter_map(super::layer::Layer::file);
        files
            .chain(layers)
            .cloned()
            .chain(self.chart_file())
            .collect()
    }

    fn chart_file(&self) -> Option<RepoPath> {
        match &self.chart {
            ChartSource::Git(chart) => chart.join("Chart.yaml").ok(),
            _ => None,
        }
    }

    /// Returns the `appVersion` of a chart in Git.
    ///
    /// # Errors
    /// Fails if the file cannot be read.
    pub fn app_version(&self, tree: FileTree<'_>) -> Result<Option<Value>, ReadError> {
        let Some(file) = self.chart_file() else {
            return Ok(None);
        };
        let chart = documents(tree, &file)?;
        Ok(chart.first().and_then(|it| it.get("appVersion")).cloned())
    }

    /// Returns its post-renderers. `built` is as for [`values_in`](Self::values_in).
    ///
    /// # Errors
    /// Fails if a file cannot be read.
    pub fn post_renderers_in(
        &self,
        tree: FileTree<'_>,
        built: &dyn Fn(&ValuesField<'_>) -> Option<Value>,
    ) -> Result<routes::PostRenderers, ReadError> {
        // The last layer of a HelmRelease is in its own document.
        Ok(match self.layers.last().map(|it| &it.place) {
            Some(Place::Map(field)) => routes::PostRenderers::of(&object_in(tree, field, built)?),
            _ => routes::PostRenderers::default(),
        })
    }

    /// Returns the merged values that Git gives, or `None` if a layer cannot be parsed. `built` returns an object as
    /// these files build it, if it has changed.
    ///
    /// # Errors
    /// Fails if a file cannot be read.
    pub fn values_in(
        &self,
        tree: FileTree<'_>,
        built: &dyn Fn(&ValuesField<'_>) -> Option<Value>,
    ) -> Result<Option<Value>, ReadError> {
        let at =
            |value: &Value, path: &[Step]| marker::at(value, path).cloned().unwrap_or_default();
        let parsed = |text: &str| parse(text).ok().map(Option::unwrap_or_default);
        let mut layers = Vec::new();
        for layer in &self.layers {
            layers.push(match &layer.place {
                Place::File(file) | Place::Defaults { path: file, .. } => {
                    parsed(&read(tree, file)?.unwrap_or_default())
                }
                Place::Entry { file, path } => {
                    documents(tree, file)?.first().map(|it| at(it, path))
                }
                Place::Map(field) => Some(at(&object_in(tree, field, built)?, &field.path)),
                Place::Text(field) => {
                    parsed(text(&at(&object_in(tree, field, built)?, &field.path)))
                }
                Place::Hidden(_) => Some(Value::Null),
            });
        }

        let layers: Option<Vec<Value>> = layers.into_iter().collect();
        Ok(layers.map(|layers| {
            Values {
                layers,
                ..self.values(true)
            }
            .without_hidden()
        }))
    }
}

fn object_in(
    tree: FileTree<'_>,
    field: &Field,
    built: &dyn Fn(&ValuesField<'_>) -> Option<Value>,
) -> Result<Value, ReadError> {
    let object = &field.object;
    let mut found = built(&ValuesField::new(field));
    if let (None, None, Some(file)) = (&found, &object.root, &object.file) {
        let mut documents = documents(tree, file)?.into_iter();
        found = documents.find(|document| object.is_described_by(document));
    }
    Ok(found.unwrap_or_else(|| object.value.clone()))
}
