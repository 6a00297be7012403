//! Evaluates the entries of `configMapGenerator:` and `secretGenerator:`, and edits their inputs.
//!
//! The caller provides the content of the inputs, merges the result into other objects and adds the hash suffix.
//!
//! Reading order: [`generate`]; `source` (parsing keys and values); [`edit`] (writing them back).

pub mod edit;
mod source;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::Value;
use thiserror::Error;

pub use self::source::{SourceProblem, file_source};
use super::node::{Content, FileId, Node, Site, Supplier};

/// A string from a kustomization, with its position.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Text {
    /// The string.
    pub value: String,
    /// Its position.
    pub site: Site,
}

/// An entry of `configMapGenerator:`.
#[derive(Debug, Clone)]
pub struct GeneratorEntry<'b> {
    /// The position of the entry.
    pub site: Site,
    /// The name of the object.
    pub name: Text,
    /// The namespace of the object.
    pub namespace: Option<Text>,
    /// Items of the form `key=value`.
    pub literals: Vec<Text>,
    /// Files with a key and a value on each line.
    pub envs: Vec<Input<'b>>,
    /// Files whose whole content is one value, optionally with a key before the path.
    pub files: Vec<Input<'b>>,
    /// The entry's own `options:`.
    pub options: GeneratorOptions,
}

/// A file that a generator reads.
#[derive(Debug, Clone)]
pub struct Input<'b> {
    /// The item in the kustomization: a path or, in `files:`, also `key=path`.
    pub spec: Text,
    pub file: FileId,
    /// The content of the file.
    pub bytes: &'b [u8],
}

/// An entry's `options:`, or the global `generatorOptions:`.
#[derive(Debug, Clone, Default)]
pub struct GeneratorOptions {
    /// Labels to add to generated objects.
    pub labels: BTreeMap<String, Text>,
    /// Annotations to add to generated objects.
    pub annotations: BTreeMap<String, Text>,
    /// The position of `immutable: true`, if set.
    pub immutable: Option<Site>,
}

/// A generator problem and its position.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{problem}")]
pub struct GeneratorError {
    /// The position of the cause.
    pub site: Site,
    pub problem: GeneratorProblem,
}

/// Why a generator entry is invalid.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum GeneratorProblem {
    /// The name is empty.
    #[error("an entry of configMapGenerator needs a name")]
    NoName,
    /// Two inputs have the same key.
    #[error("duplicate key `{0}`; remove one of the two")]
    RepeatedKey(String),
    /// An input does not have the form that it needs.
    #[error(transparent)]
    Source(SourceProblem),
}

/// Generates the object of an entry. The entry's own options override the global ones.
///
/// # Errors
/// Returns what kustomize would not generate either.
pub fn generate(
    entry: &GeneratorEntry<'_>,
    global: &GeneratorOptions,
) -> Result<Node, GeneratorError> {
    if entry.name.value.is_empty() {
        return Err(GeneratorError {
            site: entry.name.site,
            problem: GeneratorProblem::NoName,
        });
    }
    let mut object = Fields::default();
    object.put("apiVersion", "v1", Supplier::Synthesised);
    object.put("kind", "ConfigMap", Supplier::Synthesised);
    object.nest("metadata", metadata(entry, global), Supplier::Synthesised);
    let (data, binary_data) = data(entry)?;
    object.nest("data", data, Supplier::Entry(entry.site));
    object.nest("binaryData", binary_data, Supplier::Entry(entry.site));
    if let Some(site) = entry.options.immutable.or(global.immutable) {
        object.put("immutable", true, Supplier::Entry(site));
    }
    Ok(object.into_node(Supplier::Synthesised))
}

/// Generates the Secret of an entry. An error holds only a position, because the input is secret.
pub(crate) fn generate_secret(
    entry: &GeneratorEntry<'_>,
    global: &GeneratorOptions,
    secret_type: Option<&Text>,
) -> Result<Node, Site> {
    let mut data = Fields::default();
    for given in source::pairs(entry).map_err(|error| error.site)? {
        if data.0.contains_key(&given.key) || !source::is_key(&given.key) {
            return Err(given.site);
        }
        data.put(&given.key, STANDARD.encode(given.value), given.supplier);
    }
    let mut object = Fields::default();
    object.put("apiVersion", "v1", Supplier::Synthesised);
    object.put("kind", "Secret", Supplier::Synthesised);
    object.nest("metadata", metadata(entry, global), Supplier::Synthesised);
    match secret_type {
        Some(text) => object.put("type", text.value.as_str(), Supplier::Entry(text.site)),
        None => object.put("type", "Opaque", Supplier::Synthesised),
    }
    object.0.insert(
        "data".to_owned(),
        data.into_node(Supplier::Entry(entry.site)),
    );
    if let Some(site) = entry.options.immutable.or(global.immutable) {
        object.put("immutable", true, Supplier::Entry(site));
    }
    Ok(object.into_node(Supplier::Synthesised))
}

fn metadata(entry: &GeneratorEntry<'_>, global: &GeneratorOptions) -> Fields {
    let mut metadata = Fields::default();
    let name = &entry.name;
    metadata.put("name", name.value.as_str(), Supplier::Entry(name.site));
    let namespace = entry.namespace.as_ref();
    if let Some(namespace) = namespace.filter(|namespace| !namespace.value.is_empty()) {
        let supplier = Supplier::Entry(namespace.site);
        metadata.put("namespace", namespace.value.as_str(), supplier);
    }
    let own = &entry.options;
    let labels = joined(&own.labels, &global.labels, Supplier::Label);
    metadata.nest("labels", labels, Supplier::Synthesised);
    let annotations = joined(&own.annotations, &global.annotations, Supplier::Annotation);
    metadata.nest("annotations", annotations, Supplier::Synthesised);
    metadata
}

fn joined(
    own: &BTreeMap<String, Text>,
    global: &BTreeMap<String, Text>,
    supplier: fn(Site) -> Supplier,
) -> Fields {
    let mut joined = Fields::default();
    for (key, text) in global.iter().chain(own) {
        joined.put(key, text.value.as_str(), supplier(text.site));
    }
    joined
}

/// Splits the values into text and binary data.
fn data(entry: &GeneratorEntry<'_>) -> Result<(Fields, Fields), GeneratorError> {
    let mut data = Fields::default();
    let mut binary_data = Fields::default();
    for given in source::pairs(entry)? {
        if data.0.contains_key(&given.key) || binary_data.0.contains_key(&given.key) {
            return Err(GeneratorError {
                site: given.site,
                problem: GeneratorProblem::RepeatedKey(given.key),
            });
        }
        if !source::is_key(&given.key) {
            return Err(GeneratorError {
                site: given.site,
                problem: GeneratorProblem::Source(SourceProblem::Key(given.key)),
            });
        }
        match str::from_utf8(given.value) {
            Ok(text) if source::is_unbuildable(text) => {
                return Err(GeneratorError {
                    site: given.site,
                    problem: GeneratorProblem::Source(SourceProblem::TabFirst(given.key)),
                });
            }
            Ok(text) => data.put(&given.key, text, given.supplier),
            // Kustomize breaks long lines, which the API server undoes.
            Err(_) => binary_data.put(&given.key, STANDARD.encode(given.value), given.supplier),
        }
    }
    Ok((data, binary_data))
}

/// Builder for the fields of a mapping.
#[derive(Default)]
struct Fields(BTreeMap<String, Node>);

impl Fields {
    fn put(&mut self, key: &str, value: impl Into<Value>, supplier: Supplier) {
        let content = Content::Scalar(value.into());
        self.0.insert(key.to_owned(), Node { supplier, content });
    }

    /// Inserts a mapping, unless it is empty.
    fn nest(&mut self, key: &str, fields: Self, supplier: Supplier) {
        if !fields.0.is_empty() {
            self.0.insert(key.to_owned(), fields.into_node(supplier));
        }
    }

    fn into_node(self, supplier: Supplier) -> Node {
        let content = Content::Mapping(self.0);
        Node { supplier, content }
    }
}
