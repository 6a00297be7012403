//! Parses a kustomization file into its supported fields, with positions, and issues for everything else.
//!
//! The file is read as kustomize reads it: an unknown field or a wrong type refuses it, the case of a field name does
//! not matter, and of two equal keys the last one counts.
//! All problems of a file are reported at once.
//!
//! Reading order: the types here, `reader` (typed fields) with `field_names`, `fields` (top-level fields), `output`
//! (order and build metadata), `entries` (images, replicas,
//! labels), `patch`, `generator`, `replacement` (with vars), `configuration` and `transformer` (files of their own),
//! `expression` (regular expressions).

mod configuration;
mod entries;
mod expression;
mod field_names;
mod fields;
mod generator;
mod output;
mod patch;
mod reader;
mod replacement;
mod transformer;

pub use entries::{ImageEntry, LabelEntry, ReplicaEntry};
pub use generator::{Behavior, ConfigMapEntry, GeneratorOptions};
pub use patch::{Inline, PatchEntry, PatchField, Target};

pub(crate) use configuration::configuration;
pub(crate) use expression::Expression;
pub(crate) use fields::parse;
pub(crate) use replacement::{
    FieldOptions, Replacement, ReplacementEntry, ReplacementSource, ReplacementTarget, Var,
    replacement_file,
};
pub(crate) use transformer::{Transformer, TransformerEntry, inline_transformers, transformers};

use super::issue::Issue;
use super::names::End;

/// The names that a kustomization file may have, in the order in which they are looked for.
pub const FILE_NAMES: [&str; 3] = ["kustomization.yaml", "kustomization.yml", "Kustomization"];

/// A value with its position in the file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Located<T> {
    pub value: T,
    /// Where it starts, in bytes from the start of the file.
    pub at: u32,
    /// Its line, counted from 1.
    pub line: u32,
}

/// String key-value pairs, in file order.
pub type Pairs = Vec<(String, Located<String>)>;

/// A parsed kustomization file.
#[derive(Debug, Clone, Default)]
pub struct Kustomization {
    /// `namespace:`, where it is not empty.
    pub namespace: Option<Located<String>>,
    /// `resources:` and what `bases:` adds to them.
    pub resources: Vec<Located<String>>,
    /// Whether its kind is `Component`.
    pub is_component: bool,
    /// `components:`.
    pub components: Vec<Located<String>>,
    /// The entries of `patchesStrategicMerge:`, `patches:` and `patchesJson6902:`, in that order.
    pub patches: Vec<PatchEntry>,
    /// `labels:`.
    pub labels: Vec<LabelEntry>,
    /// `commonLabels:`.
    pub common_labels: Pairs,
    /// `commonAnnotations:`.
    pub common_annotations: Pairs,
    /// `replicas:`.
    pub replicas: Vec<ReplicaEntry>,
    /// `images:` and what `imageTags:` adds to them.
    pub images: Vec<ImageEntry>,
    /// `configMapGenerator:`.
    pub config_maps: Vec<ConfigMapEntry>,
    /// `secretGenerator:`.
    pub secrets: Vec<ConfigMapEntry>,
    /// `namePrefix:` and `nameSuffix:`, in that order, where they are not empty.
    pub(crate) affixes: Vec<(End, Located<String>)>,
    /// `configurations:`.
    pub(crate) configurations: Vec<Located<String>>,
    /// `transformers:`.
    pub(crate) transformers: Vec<TransformerEntry>,
    /// `generators:`.
    pub(crate) plugins: Vec<Located<String>>,
    /// The lines of the entries of `helmCharts:`.
    pub(crate) charts: Vec<u32>,
    /// `replacements:`.
    pub(crate) replacements: Vec<ReplacementEntry>,
    /// `vars:`.
    pub(crate) vars: Vec<Var>,
    /// `generatorOptions:`.
    pub generator_options: GeneratorOptions,
    /// Tells whether another version differs only in image tags.
    pub(crate) outline: super::outline::Outline,
    /// Whether the file may have a password or a token: in a URL, an inline generator or a chart's values.
    pub(crate) has_credentials: bool,
    /// The strings in fields that are not modelled. Those that are paths may be read by the build.
    pub mentions: Vec<String>,
    /// The issues that prevent rendering. Unreadable values are omitted from the other fields.
    pub issues: Vec<Issue>,
    /// The issues in fields that kustomize reads only in the root of a build.
    pub(crate) root_issues: Vec<Issue>,
}

impl Kustomization {
    /// Returns the entries of `configMapGenerator:` and then those of `secretGenerator:`.
    pub(crate) fn generator_entries(&self) -> impl Iterator<Item = &ConfigMapEntry> {
        self.config_maps.iter().chain(&self.secrets)
    }

    /// Returns the key of the list that has one of these entries, and its position there.
    pub(crate) fn generator_list(&self, index: usize) -> (&'static str, usize) {
        match index.checked_sub(self.config_maps.len()) {
            Some(index) => ("secretGenerator", index),
            None => ("configMapGenerator", index),
        }
    }
}
